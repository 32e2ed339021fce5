/* Parses env files with Compose's syntax: quotes, comments, `export`, and variables in values.
 * Pure. Errors never quote a value, which may be a secret. */
#include "ctl/composefile/project_internal.h"

#include <ctype.h>
#include <string.h>

#include "common/utf8.h"

#define NO_BREAK_SPACE "\xc2\xa0"

struct parser {
    struct loader *loader;
    struct scope *to;
    char *p;
    struct member place; /* of the statement at hand */
    unsigned line;       /* of p */
};

/* Returns a copy of text in which every line ends with LF. A lone CR ends lines only in a file
 * without LF. */
static char *with_unix_lines(struct arena *a, const char *text)
{
    bool has_lf = strchr(text, '\n') != NULL;
    char *copy = arena_alloc(a, strlen(text) + 1), *to = copy;

    for (; *text != '\0'; text++) {
        if (*text != '\r' || text[1] != '\n')
            *to++ = (char)(*text == '\r' && !has_lf ? '\n' : *text);
    }
    return copy;
}

static void skip_blanks(struct parser *s)
{
    for (;;) {
        s->p += strspn(s->p, " \t\v\f\r");
        if (text_after(s->p, NO_BREAK_SPACE) == NULL)
            return;
        s->p += strlen(NO_BREAK_SPACE);
    }
}

/* Returns the rest of the line, and leaves p at its end. */
static char *take_line(struct parser *s)
{
    size_t size = strcspn(s->p, "\n");
    char *line = arena_alloc(s->loader->arena, size + 1);

    memcpy(line, s->p, size);
    s->p += size;
    return line;
}

static const char *expanded(struct parser *s, const char *text)
{
    struct variables *v = &s->loader->reader.variables;
    const struct scope *before = v->scope;
    const char *value = "";
    struct err e = { 0 };

    v->scope = s->to;
    int rc = interpolate_text(s->loader->arena, text, v, &value, &e);

    v->scope = before;
    if (rc < 0 && v->malformed)
        loader_error(
            s->loader, &s->place, "",
            "the value has an invalid ${...}; put it in single quotes to keep it as it is");
    else if (rc < 0)
        loader_error(s->loader, &s->place, "", "%s", e.message);
    return value;
}

/* Writes what the backslash before *p stands for in double quotes. Returns the new end of out. */
static char *unescape(char **p, char *out)
{
    static const char letters[] = "abfnrtv\"\\", meanings[] = "\a\b\f\n\r\t\v\"\\";
    const char *letter = strchr(letters, **p);
    char *at = *p;

    if (letter != NULL) {
        *out++ = meanings[letter - letters];
    } else if (at[0] == '0' && strspn(at + 1, "01234567") >= 3 && at[1] < '2' &&
               strncmp(at, "0000", 4) != 0) {
        *out++ = (char)((at[1] - '0') * 64 + (at[2] - '0') * 8 + (at[3] - '0'));
        *p += 3;
    } else {
        *out++ = *at == '$' ? '$' : '\\';
        *out++ = *at;
    }
    return out;
}

/* Reads a value in quotes, which may span lines. It is unescaped in place: it only gets shorter. */
static const char *quoted_value(struct parser *s)
{
    const char quote = *s->p;
    char *value = s->p++, *out = value;

    for (; *s->p != quote; s->p++) {
        if (*s->p == '\0') {
            loader_error(s->loader, &s->place, "", "the value's closing %c is missing", quote);
            return "";
        }
        if (*s->p != '\\' || s->p[1] == '\0') {
            *out++ = *s->p;
        } else if (*++s->p == quote) {
            *out++ = quote;
        } else if (quote == '"') {
            out = unescape(&s->p, out);
        } else {
            *out++ = '\\';
            *out++ = *s->p;
        }
        s->line += *s->p == '\n';
    }
    s->p++;
    *out = '\0';
    return quote == '"' ? expanded(s, value) : value;
}

static const char *read_value(struct parser *s)
{
    skip_blanks(s);
    if (*s->p == '"' || *s->p == '\'')
        return quoted_value(s);
    char *value = take_line(s), *end = strstr(value, " #");

    if (end == NULL)
        end = value + strlen(value);
    for (*end = '\0'; end > value; *end = '\0') {
        if (isspace((unsigned char)end[-1]))
            end--;
        else if (end - value >= 2 && strcmp(end - 2, NO_BREAK_SPACE) == 0)
            end -= 2;
        else
            break;
    }
    return expanded(s, value);
}

static const char *read_name(struct parser *s)
{
    if (text_after(s->p, "export ") != NULL || text_after(s->p, "export\t") != NULL) {
        s->p += strlen("export");
        skip_blanks(s);
    }
    const char *start = s->p;

    while (isalnum((unsigned char)*s->p) || strspn((char[]){ *s->p, '\0' }, "_.-[]") > 0 ||
           ((unsigned char)*s->p >= 0x80 && text_after(s->p, NO_BREAK_SPACE) == NULL))
        s->p++;
    size_t size = (size_t)(s->p - start);
    char *name = arena_alloc(s->loader->arena, size + 1);

    memcpy(name, start, size);
    skip_blanks(s);
    return name;
}

static void read_statement(struct parser *s, bool raw)
{
    const char *name = read_name(s), *value = NULL;

    if (*s->p == '\n' || *s->p == '\0') {
        value = s->to->first != NULL ? scope_get(s->to->first, name) : NULL;
    } else if (name[0] == '\0' || (*s->p != '=' && *s->p != ':')) {
        loader_error(s->loader, &s->place, "", "%s; write NAME=value, or begin a comment with #",
                     text_after(s->p, "```") != NULL ? "this is a Markdown fence"
                                                     : "the line does not set a variable");
        (void)take_line(s);
    } else {
        s->p++;
        value = raw ? take_line(s) : read_value(s);
    }
    if (value != NULL &&
        (!utf8_is_valid(name, strlen(name)) || !utf8_is_valid(value, strlen(value))))
        loader_error(s->loader, &s->place, "", "the line is not UTF-8; save the file as UTF-8");
    else if (value != NULL)
        kv_set(s->loader->arena, &s->to->count, &s->to->items, name, value);
}

void dotenv_parse(struct loader *l, const char *name, const char *text, bool raw, struct scope *to)
{
    struct parser s = { .loader = l, .to = to, .p = with_unix_lines(l->arena, text), .line = 1 };

    for (size_t count = 0; *s.p != '\0';) {
        skip_blanks(&s);
        s.place.at = (struct place){ name, s.line };
        if (*s.p == '\n') {
            s.p++;
            s.line++;
        } else if (*s.p == '#') {
            s.p += strcspn(s.p, "\n");
        } else if (++count > PARSE_WORDS_MAX) {
            loader_error(l, &s.place, "", "more than %d variables", PARSE_WORDS_MAX);
            return;
        } else if (!loader_spend(l, &s.place, to->count / 8)) {
            return;
        } else if (*s.p != '\0') {
            read_statement(&s, raw);
        }
    }
}
