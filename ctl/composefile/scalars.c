/* Reads numbers, booleans, sizes, durations and command lines. The expand functions check them as
 * Compose does, and spell them as it does. Pure. */
#include "ctl/composefile/project_internal.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/text.h"

enum { NUMBER_CHARS_MAX = 64, DOUBLE_DIGITS_MAX = 17 };

const char *compose_bool(const char *text)
{
    static const char *const words[] = { "no", "yes", "off", "on", "n", "y" };
    bool value;

    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (strcasecmp(words[i], text) == 0)
            return i % 2 == 1 ? "true" : "false";
    }
    return text_parse_bool(text, &value, NULL) < 0 ? text : value ? "true" : "false";
}

/* YAML allows 1_000. */
static const char *without_underscores(struct arena *a, const char *text)
{
    char *copy = arena_alloc(a, strlen(text) + 1), *to = copy;

    for (; *text != '\0'; text++) {
        if (*text != '_')
            *to++ = *text;
    }
    return copy;
}

/* Returns an integer in decimal; NULL if v is no integer. */
static const char *integer_text(struct arena *a, const struct value *v, bool any_base)
{
    bool negative = v->text[0] == '-';
    const char *digits = v->text + (negative || v->text[0] == '+');
    uint64_t number;

    if (v->plain)
        digits = without_underscores(a, digits);
    if ((any_base ? text_parse_based : text_parse_u64)(digits, &number, NULL) < 0)
        return NULL;
    return arena_printf(a, "%s%" PRIu64, negative ? "-" : "", number);
}

const struct value *compose_number(struct arena *a, const struct value *v, bool is_mode)
{
    const char *number = integer_text(a, v, v->plain || is_mode);

    return value_plain(a, number != NULL ? number : v->text);
}

/* Returns a decimal fraction with the fewest digits that keep its value, as Go's %v prints it; NULL
 * if text is no such number. */
static const char *real_text(struct arena *a, const char *text)
{
    char *end = NULL;
    char mem[NUMBER_CHARS_MAX];
    int decimals = 0;

    if (text[strspn(text, "0123456789+-.eE")] != '\0')
        return NULL;
    double number = strtod(text, &end);

    if (end == text || *end != '\0' || !isfinite(number))
        return NULL;
    for (; decimals < DOUBLE_DIGITS_MAX; decimals++) {
        (void)snprintf(mem, sizeof(mem), "%.*e", decimals, number);
        if (strtod(mem, NULL) == number)
            break;
    }
    long exponent = strtol(mem + strcspn(mem, "e") + 1, NULL, 10);

    if (exponent < -4 || exponent >= 6)
        return arena_strdup(a, mem);
    return arena_printf(a, "%.*f", (int)MAX(decimals - exponent, 0), number);
}

const struct value *scalar_typed(struct arena *a, const struct value *v)
{
    static const char *const words[] = { "false", "true", "False", "True", "FALSE", "TRUE" };

    if (v->kind != VALUE_TEXT || !v->plain)
        return v;
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (strcmp(words[i], v->text) == 0)
            return value_plain(a, words[i % 2]);
    }
    if (strlen(v->text) >= NUMBER_CHARS_MAX || v->text[0] == '_')
        return value_text(a, v->text);
    const char *number = integer_text(a, v, true);

    if (number == NULL)
        number = real_text(a, without_underscores(a, v->text));
    else if (strcmp(number, "-0") == 0)
        number = "0";
    return number != NULL ? value_plain(a, number) : value_text(a, v->text);
}

static int invalid(const struct member *m, const char *what, struct err *e)
{
    if (m->value->kind != VALUE_TEXT)
        return err_set(e, ERR_INVALID, "must be %s", what);
    return err_set(e, ERR_INVALID, "\"%.40s\" is not %s", m->value->text, what);
}

int expand_bool(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    const char *text = compose_bool(m->value->text);

    if (strcmp(text, "true") != 0 && strcmp(text, "false") != 0)
        return invalid(m, "true or false", e);
    *ret = value_plain(c->arena, text);
    return 0;
}

int expand_integer(struct compose *c, const struct member *m, const struct value **ret,
                   struct err *e)
{
    int64_t number;

    if (text_parse_i64(scalar_typed(c->arena, m->value)->text, &number, NULL) < 0)
        return invalid(m, "a whole number", e);
    *ret = value_plain(c->arena, arena_printf(c->arena, "%" PRId64, number));
    return 0;
}

int expand_count(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    if (strcasecmp(m->value->text, "all") != 0)
        return expand_integer(c, m, ret, e);
    *ret = value_plain(c->arena, "-1");
    return 0;
}

int expand_real(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    const char *text = real_text(c->arena, m->value->text);

    if (text == NULL)
        return invalid(m, "a number", e);
    *ret = value_plain(c->arena, text);
    return 0;
}

int expand_size(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    const char *text = scalar_typed(c->arena, m->value)->text;
    int64_t bytes;

    if (text_parse_i64(text, &bytes, NULL) < 0 && text_parse_bytes(text, &bytes, NULL) < 0)
        return invalid(m, "a size such as 512m", e);
    *ret = value_text(c->arena, arena_printf(c->arena, "%" PRId64, bytes));
    return 0;
}

/* Parses Go's notation, after weeks and days, which Compose takes too. */
static int parse_long_duration(const char *text, int64_t *ret_ns)
{
    enum { DAYS_MAX = 10000 };
    size_t digits = strspn(text, "0123456789");
    int64_t rest = 0;

    if (digits == 0 || (text[digits] != 'd' && text[digits] != 'w'))
        return text_parse_duration(text, ret_ns, NULL);
    int64_t days = MIN(strtol(text, NULL, 10), DAYS_MAX + 1) * (text[digits] == 'w' ? 7 : 1);
    const char *next = text + digits + 1;
    int rc = 0;

    if (*next != '\0')
        rc = text[digits] == 'w' && strchr(next, 'w') == NULL
                 ? parse_long_duration(next, &rest)
                 : text_parse_duration(next, &rest, NULL);
    if (rc < 0 || days > DAYS_MAX || rest < 0 || rest > INT64_MAX / 2)
        return -ERR_INVALID;
    *ret_ns = days * 86400 * TEXT_NS_PER_S + rest;
    return 0;
}

int expand_duration(struct compose *c, const struct member *m, const struct value **ret,
                    struct err *e)
{
    char mem[TEXT_SHORT_MAX];
    int64_t ns = 0;

    if (parse_long_duration(m->value->text, &ns) < 0)
        return invalid(m, "a duration such as 1m30s", e);
    *ret = value_text(c->arena, text_format_duration(mem, ns));
    return 0;
}

/* A mode in quotes is octal. Without quotes it is a YAML number, so 440 is decimal. */
int expand_mode(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    const char *text = m->value->text;
    const char *warning = m->value->plain ? parse_mode_warning(c->arena, text) : NULL;
    uint64_t mode;

    if (!m->value->plain && text[0] != '0')
        text = arena_printf(c->arena, "0%s", text);
    if (m->value->text[0] == '\0' || text_parse_based(text, &mode, NULL) < 0)
        return invalid(m, "a file mode such as 0440", e);
    if (warning != NULL)
        compose_warn(c, m, "%s", warning);
    *ret = value_text(c->arena, arena_printf(c->arena, "0%" PRIo64, mode));
    return 0;
}

/* Spells the unquoted values of a mapping as Compose passes them on: 1.50 becomes 1.5. */
int expand_pairs(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    struct value *to = value_copy(c->arena, m->value);

    (void)e;
    for (size_t i = 0; to->kind == VALUE_MAP && i < to->count; i++)
        to->members[i].value = scalar_typed(c->arena, to->members[i].value);
    *ret = to;
    return 0;
}

/* ---- command lines ---- */

struct splitter {
    char *word;
    size_t size;
    bool started;      /* the word exists, even if it is empty */
    char quote;        /* the open quotation mark, or 0 */
    bool substitution; /* within `...` or $(...), which stay one word */
};

/* Adds the character at p to the word. Returns the last character that it used; NULL if p is a
 * separator. */
static const char *split_character(struct splitter *s, const char *p)
{
    char c = *p;

    if (c == '\\' && s->quote != '\'' && p[1] != '\0') {
        c = *++p;
        c = (char)(c == 'n' ? '\n' : c == 't' ? '\t' : c);
    } else if (s->quote != 0 ? c == s->quote : (c == '"' || c == '\'') && !s->substitution) {
        s->quote = (char)(s->quote != 0 ? 0 : c);
        s->started = true;
        return p;
    } else if (s->quote == 0 && c == '`') {
        s->substitution = !s->substitution;
    } else if (s->quote == 0 && c == '(' && s->size > 0 && s->word[s->size - 1] == '$') {
        s->substitution = true;
    } else if (s->quote == 0 && c == ')') {
        s->substitution = false;
    } else if (s->quote == 0 && !s->substitution && strchr(" \t\r\n;&|<>", c) != NULL) {
        return NULL;
    }
    s->word[s->size++] = c;
    s->started = true;
    return p;
}

/* Splits a command line into words. Like Compose, it ends the command at a shell operator, but it
 * warns of that. */
int expand_words(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    struct value *words = value_new(c->arena, VALUE_LIST);
    struct splitter s = { .word = arena_alloc(c->arena, strlen(m->value->text) + 1) };
    const char *p = m->value->text;

    *ret = m->value->kind == VALUE_TEXT ? words : m->value;
    for (;; p++) {
        const char *used = *p != '\0' ? split_character(&s, p) : NULL;

        if (used != NULL) {
            p = used;
            continue;
        }
        s.word[s.size] = '\0';
        if (s.started && !(*p == '>' && isdigit((unsigned char)s.word[0])))
            value_append(c->arena, words, value_text(c->arena, s.word), m);
        s.size = 0;
        s.started = false;
        if (words->count > PARSE_WORDS_MAX)
            return err_set(e, ERR_INVALID, "more than %d words", PARSE_WORDS_MAX);
        if (!isspace((unsigned char)*p))
            break;
    }
    if (s.quote != 0 || s.substitution)
        return err_set(e, ERR_INVALID, "unclosed quote in \"%.80s\"", m->value->text);
    if (*p != '\0')
        compose_warn(c, m,
                     "%s ends before \"%c\", as in Compose, because no shell "
                     "runs it; write sh -c '...' to use one",
                     m->key, *p);
    return 0;
}
