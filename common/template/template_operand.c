/* Parses the inside of an action: words, operands, commands and pipelines. */
#include <inttypes.h>
#include <string.h>

#include "common/template/template_parser.h"
#include "common/text.h"
#include "common/utf8.h"

bool template_is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

static bool is_word(char c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

/* ---- characters and words of an action ---- */

void template_skip_space(struct template_parser *p)
{
    while (p->at < p->end && template_is_space(*p->at))
        p->at++;
}

bool template_take(struct template_parser *p, const char *text)
{
    size_t size = strlen(text);

    if ((size_t)(p->end - p->at) < size || memcmp(p->at, text, size) != 0)
        return false;
    p->at += size;
    return true;
}

bool template_take_keyword(struct template_parser *p, const char *word)
{
    const char *start = p->at;

    if (template_take(p, word) && (p->at == p->end || !is_word(*p->at)))
        return true;
    p->at = start;
    return false;
}

static const char *read_word(struct template_parser *p)
{
    const char *start = p->at;

    while (p->at < p->end && is_word(*p->at))
        p->at++;
    return arena_printf(p->arena, "%.*s", (int)(p->at - start), start);
}

/* ---- operands ---- */

static int read_fields(struct template_parser *p, struct operand *o)
{
    while (template_take(p, ".")) {
        const char **fields = arena_array(p->arena, o->field_count + 1, sizeof(*fields));

        if (p->at == p->end || !is_word(*p->at))
            return template_parse_fail(p, "a field name is missing after '.'");
        if (o->field_count == TEMPLATE_DEPTH_MAX)
            return template_parse_fail(p, "more than %d fields in a chain", TEMPLATE_DEPTH_MAX);
        for (size_t i = 0; i < o->field_count; i++)
            fields[i] = o->fields[i];
        fields[o->field_count++] = read_word(p);
        o->fields = fields;
    }
    return 0;
}

static int unescape(struct template_parser *p, char *ret)
{
    static const char from[] = "\\\"'nrtabfv", to[] = "\\\"'\n\r\t\a\b\f\v";
    const char *found = memchr(from, *p->at, sizeof(from) - 1);

    if (found == NULL)
        return template_parse_fail(p, "there is no escape '\\%c' here", *p->at);
    *ret = to[found - from];
    p->at++;
    return 0;
}

/* find_end() has made sure that it ends. */
int template_read_text(struct template_parser *p, struct operand *o)
{
    char quote = *p->at++;
    char *text = arena_alloc(p->arena, (size_t)(p->end - p->at) + 1);
    int rc = 0;

    o->type = OPERAND_TEXT;
    o->text = text;
    while (*p->at != quote && rc == 0) {
        if (quote != '`' && template_take(p, "\\"))
            rc = unescape(p, &text[o->size++]);
        else
            text[o->size++] = *p->at++;
    }
    p->at++;
    return rc;
}

/* Parses a character constant such as 'b', whose value is the number of its code point. */
static int read_character(struct template_parser *p, struct operand *o)
{
    int rc = template_read_text(p, o);
    uint32_t value = 0;

    if (rc < 0)
        return rc;
    if (o->size == 1) /* such as '\xff' */
        value = (unsigned char)o->text[0];
    else if (o->size == 0 || utf8_decode(o->text, o->size, &value) != o->size)
        return template_parse_fail(p, "malformed character constant '%.40s'", o->text);
    o->type = OPERAND_CONST;
    o->text = arena_printf(p->arena, "%" PRIu32, value);
    o->size = strlen(o->text);
    return 0;
}

/* Parses a number and rewrites it for JSON, which has no other bases (0x10), no 1_000 and no +1. */
static int read_number(struct template_parser *p, struct operand *o)
{
    const char *start = p->at;
    char *text = arena_alloc(p->arena, (size_t)(p->end - start) + 1), *to = text;
    uint64_t number;
    json_t *value;

    for (; p->at < p->end && (is_word(*p->at) || strchr("+-.", *p->at) != NULL); p->at++)
        if (*p->at != '_' && (p->at > start || *p->at != '+'))
            *to++ = *p->at;
    o->type = OPERAND_CONST;
    o->text = text_parse_based(text + (*text == '-'), &number, NULL) < 0
                  ? text
                  : arena_printf(p->arena, "%s%" PRIu64, *text == '-' ? "-" : "", number);
    o->size = strlen(o->text);
    value = json_loadb(o->text, o->size, JSON_DECODE_ANY, NULL);
    json_decref(value);
    return value != NULL ? 0 : template_parse_fail(p, "bad number %.40s", text);
}

/* The name after '$'; the latest of that name is meant. */
static int find_variable(struct template_parser *p, const char *name, size_t *ret_var)
{
    for (size_t i = p->var_count; i-- > 0;) {
        *ret_var = i;
        if (strcmp(p->vars[i], name) == 0)
            return 0;
    }
    return template_parse_fail(p, "undefined variable \"$%.40s\"", name);
}

static int read_parens(struct template_parser *p, struct operand *o)
{
    int rc;

    if (p->depth == TEMPLATE_DEPTH_MAX)
        return template_parse_fail(p, "nested more than %d times", TEMPLATE_DEPTH_MAX);
    p->depth++;
    o->type = OPERAND_PARENS;
    rc = template_read_pipeline(p, &o->inner);
    p->depth--;
    if (rc < 0)
        return rc;
    return template_take(p, ")") ? read_fields(p, o)
                                 : template_parse_fail(p, "unclosed left paren: ')' is missing");
}

static const struct template_function *find_function(const struct template_function *f,
                                                     const char *name)
{
    while (f != NULL && f->name != NULL && strcmp(f->name, name) != 0)
        f++;
    return f != NULL && f->name != NULL ? f : NULL;
}

static int read_name(struct template_parser *p, struct operand *o)
{
    const char *name = read_word(p);

    o->type = OPERAND_CONST;
    o->text = strcmp(name, "nil") == 0 ? "null" : name;
    o->size = strlen(o->text);
    if (strcmp(name, "true") == 0 || strcmp(name, "false") == 0 || strcmp(name, "nil") == 0)
        return 0;
    o->type = OPERAND_CALL;
    o->function = find_function(p->functions, name);
    if (o->function == NULL)
        o->function = find_function(template_functions, name);
    return o->function != NULL ? 0 : template_parse_fail(p, "function \"%.40s\" not defined", name);
}

static int read_operand(struct template_parser *p, struct operand *o)
{
    char c = *p->at;

    if (c == '"' || c == '`')
        return template_read_text(p, o);
    if (c == '\'')
        return read_character(p, o);
    if (template_take(p, "("))
        return read_parens(p, o);
    if (template_take(p, "$")) {
        o->type = OPERAND_VAR;
        int rc = find_variable(p, read_word(p), &o->var);
        return rc == 0 ? read_fields(p, o) : rc;
    }
    if (c == '.') {
        o->type = OPERAND_DOT;
        if (p->at + 1 < p->end && is_word(p->at[1]))
            return read_fields(p, o);
        p->at++;
        return 0;
    }
    if ((c >= '0' && c <= '9') || c == '-' || c == '+')
        return read_number(p, o);
    return is_word(c) ? read_name(p, o) : template_parse_fail(p, "unexpected '%c' in command", c);
}

/* ---- pipelines ---- */

static int read_command(struct template_parser *p, struct command *c)
{
    struct operand **tail = &c->first;

    for (template_skip_space(p); p->at < p->end && *p->at != '|' && *p->at != ')';
         template_skip_space(p)) {
        int rc;

        if (c->count++ > TEMPLATE_ARGS_MAX)
            return template_parse_fail(p, "more than %d arguments", TEMPLATE_ARGS_MAX);
        *tail = ARENA_NEW(p->arena, struct operand);
        rc = read_operand(p, *tail);
        if (rc < 0)
            return rc;
        tail = &(*tail)->next;
    }
    return c->count > 0 ? 0 : template_parse_fail(p, "missing value for command");
}

/* "$x :=", "$i, $v :=" or "$x =" before a pipeline. Leaves p alone when there is none. */
static size_t read_targets(struct template_parser *p, const char *names[2], bool *ret_new)
{
    const char *start = p->at;
    size_t count = 0;

    do {
        template_skip_space(p);
        if (!template_take(p, "$"))
            break;
        names[count++] = read_word(p);
        template_skip_space(p);
    } while (count < 2 && template_take(p, ","));
    *ret_new = template_take(p, ":=");
    if (count > 0 && (*ret_new || (count == 1 && template_take(p, "="))))
        return count;
    p->at = start;
    return 0;
}

/* After the pipeline was read, which cannot use them yet. */
static int set_targets(struct template_parser *p, struct pipeline *pl, const char *names[2],
                       bool is_new)
{
    for (size_t i = 0; i < pl->var_count; i++) {
        if (!is_new)
            return find_variable(p, names[i], &pl->vars[i]);
        if (p->var_count == TEMPLATE_VARS_MAX)
            return template_parse_fail(p, "more than %d variables", TEMPLATE_VARS_MAX);
        p->vars[p->var_count] = names[i];
        pl->vars[i] = p->var_count++;
    }
    return 0;
}

int template_read_pipeline(struct template_parser *p, struct pipeline **ret)
{
    struct pipeline *pl = ARENA_NEW(p->arena, struct pipeline);
    struct command **tail = &pl->first;
    const char *names[2];
    bool is_new;

    *ret = pl;
    pl->var_count = read_targets(p, names, &is_new);
    do {
        *tail = ARENA_NEW(p->arena, struct command);
        int rc = read_command(p, *tail);

        if (rc < 0)
            return rc;
        tail = &(*tail)->next;
    } while (template_take(p, "|"));
    return set_targets(p, pl, names, is_new);
}
