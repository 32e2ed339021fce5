#include "common/model/expression.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/pattern.h"

#define DIGITS "0123456789"
enum { NUMBER_BYTES_MAX = 128 };

/* ---- numbers and versions ---- */

static bool is_number(const char *s)
{
    s += *s == '-';
    size_t whole = strspn(s, DIGITS);
    size_t fraction = s[whole] == '.' ? strspn(s + whole + 1, DIGITS) : 0;

    return whole > 0 && s[whole + (fraction > 0 ? fraction + 1 : 0)] == '\0';
}

static const char *skip_v(const char *s)
{
    return s + (*s == 'v' || *s == 'V');
}

/* Returns where the parts of a version such as v1.2.3 end; NULL when s starts with none. */
static const char *version_end(const char *s)
{
    s = skip_v(s);
    if (!isdigit((unsigned char)*s))
        return NULL;
    while (isdigit((unsigned char)*s) || (*s == '.' && isdigit((unsigned char)s[1])))
        s++;
    return s;
}

/* Compares two runs of digits of any length, and moves past them and a dot. No digit is 0. */
static int compare_integers(const char **a, const char **b)
{
    *a += strspn(*a, "0");
    *b += strspn(*b, "0");
    size_t a_size = strspn(*a, DIGITS), b_size = strspn(*b, DIGITS);
    int order = a_size != b_size ? (a_size < b_size ? -1 : 1) : memcmp(*a, *b, a_size);

    *a += a_size + ((*a)[a_size] == '.');
    *b += b_size + ((*b)[b_size] == '.');
    return (order > 0) - (order < 0);
}

static bool is_negative(const char *number)
{
    return *number == '-' && strpbrk(number, "123456789") != NULL;
}

static int compare_numbers(const char *a, const char *b)
{
    int sign = is_negative(a) ? -1 : 1;

    if (is_negative(a) != is_negative(b))
        return sign;
    a += *a == '-';
    b += *b == '-';
    int order = compare_integers(&a, &b);

    while (order == 0 && (*a != '\0' || *b != '\0')) {
        int x = *a != '\0' ? *a++ : '0', y = *b != '\0' ? *b++ : '0';

        order = x - y;
    }
    return sign * order;
}

bool expression_compare(const char *value, const char *operand, int *ret_order)
{
    if (strnlen(value, NUMBER_BYTES_MAX + 1) > NUMBER_BYTES_MAX)
        return false;
    if (is_number(value) && is_number(operand)) {
        *ret_order = compare_numbers(value, operand);
        return true;
    }
    const char *end = version_end(value);
    int order = 0;

    /* A suffix as in 6.1.0-18-amd64 is ignored. A unit as in 16GB makes the value no number. */
    if (end == NULL || version_end(operand) == NULL || strchr("-+~_", *end) == NULL)
        return false;
    value = skip_v(value);
    operand = skip_v(operand);
    while (order == 0 && (isdigit((unsigned char)*value) || isdigit((unsigned char)*operand)))
        order = compare_integers(&value, &operand);
    *ret_order = order;
    return true;
}

/* ---- parsing ---- */

struct parser {
    const char *text, *at;
    char *out; /* each string takes at most twice the bytes that it has in the text */
    struct err *e;
};

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static bool is_key_char(char c)
{
    return isalnum((unsigned char)c) || c == '.' || c == '-' || c == '_';
}

/* Skips blanks, and returns the column of what follows. */
static size_t next_column(struct parser *p)
{
    while (is_blank(*p->at))
        p->at++;
    return (size_t)(p->at - p->text) + 1;
}

static int expected(const struct parser *p, const char *what)
{
    return err_set(p->e, ERR_INVALID, "column %zu: expected %s", (size_t)(p->at - p->text) + 1,
                   what);
}

/* Moves past a symbol or a whole word, if it comes next. */
static bool take(struct parser *p, const char *token)
{
    size_t size = strlen(token);

    (void)next_column(p);
    if (strncasecmp(p->at, token, size) != 0 || (is_key_char(*token) && is_key_char(p->at[size])))
        return false;
    p->at += size;
    return true;
}

static void keep(struct parser *p, const char *from)
{
    size_t size = (size_t)(p->at - from);

    memcpy(p->out, from, size);
    p->out[size] = '\0';
    p->out += size + 1;
}

static bool is_value_char(char c, char quote, enum term_test test)
{
    if (iscntrl((unsigned char)c))
        return false;
    if (quote != '\0')
        return c != quote;
    return c != ' ' && (test == TERM_PATTERN || strchr(",()=!<>~&\"'", c) == NULL);
}

static int parse_value(struct parser *p, struct term *t)
{
    size_t column = next_column(p);
    char quote = '\0';

    if (*p->at == '"' || *p->at == '\'')
        quote = *p->at++;
    const char *from = p->at;

    if (t->value_count++ == 0)
        t->value_column = column + (quote != '\0');
    while (is_value_char(*p->at, quote, t->test))
        p->at++;
    if (quote != '\0' && *p->at != quote)
        return expected(p, "a closing quote");
    if (p->at == from)
        return expected(p, t->test == TERM_PATTERN ? "a regular expression" : "a value");
    keep(p, from);
    p->at += quote != '\0';
    return 0;
}

static int parse_list(struct parser *p, struct term *t)
{
    if (!take(p, "("))
        return expected(p, "a list such as (a,b)");
    do {
        if (parse_value(p, t) < 0)
            return -ERR_INVALID;
    } while (take(p, ","));
    return take(p, ")") ? 0 : expected(p, "\",\" or \")\"");
}

static int parse_operand(struct parser *p, struct term *t)
{
    int rc = parse_value(p, t);

    if (rc < 0 || (t->test != TERM_LESS && t->test != TERM_GREATER) || is_number(t->values))
        return rc;
    const char *end = version_end(t->values);

    if (end != NULL && *end == '\0')
        return 0;
    p->at = p->text + t->value_column - 1;
    return expected(p, "a number such as 2.5 or a version such as v1.10");
}

static int parse_term(struct parser *p, struct term *t)
{
    static const struct {
        const char *symbol;
        enum term_test test;
        bool negated;
    } operators[] = {
        { "==", TERM_IN, false },     { "!=", TERM_IN, true },      { "=~", TERM_PATTERN, false },
        { "!~", TERM_PATTERN, true }, { "<=", TERM_GREATER, true }, { ">=", TERM_LESS, true },
        { "<", TERM_LESS, false },    { ">", TERM_GREATER, false },
    };

    *t = (struct term){ .key = p->out, .key_column = next_column(p) };
    const char *from = p->at;

    if ((!isalpha((unsigned char)*from) && *from != '_') || !is_key_char(from[1]))
        return expected(p, "a key such as node.labels.zone");
    while (is_key_char(*p->at))
        p->at++;
    keep(p, from);
    t->values = p->out;
    (void)next_column(p);
    for (size_t i = 0; i < ARRAY_LEN(operators); i++) {
        if (*p->at == operators[i].symbol[0] && take(p, operators[i].symbol)) {
            t->test = operators[i].test;
            t->negated = operators[i].negated;
            return parse_operand(p, t);
        }
    }
    t->negated = take(p, "not");
    if (take(p, "in"))
        return parse_list(p, t);
    t->test = TERM_EXISTS;
    if (take(p, "exists"))
        return 0;
    return expected(p, t->negated ? "\"in\" or \"exists\""
                                  : "one operator from ==, !=, =~, !~, <, <=, >, >=, in, not in, "
                                    "exists, not exists");
}

int expression_parse(const char *text, size_t start, struct expression *ret, struct err *e)
{
    struct parser p = { .text = text, .at = text + start, .out = ret->strings, .e = e };

    ret->term_count = 0;
    if (strnlen(p.at, EXPRESSION_BYTES_MAX + 1) > EXPRESSION_BYTES_MAX)
        return err_set(e, ERR_INVALID, "column %zu: expected the end after at most %d bytes",
                       start + EXPRESSION_BYTES_MAX + 1, EXPRESSION_BYTES_MAX);
    do {
        if (ret->term_count == EXPRESSION_TERMS_MAX)
            return err_set(e, ERR_INVALID, "column %zu: expected at most %d alternatives",
                           next_column(&p), EXPRESSION_TERMS_MAX);
        if (parse_term(&p, &ret->terms[ret->term_count++]) < 0)
            return -ERR_INVALID;
    } while (take(&p, "or"));
    if (*p.at == '\0')
        return 0;
    return expected(&p, take(&(struct parser){ .text = text, .at = p.at }, "and")
                            ? "\"or\" or the end; instead of \"and\", give two constraints"
                            : "\"or\" or the end; put a value with special characters in quotes");
}

int expression_check(const char *text, size_t start, struct expression *ret, struct err *e)
{
    int rc = expression_parse(text, start, ret, e);

    for (size_t i = 0; rc == 0 && i < ret->term_count; i++) {
        const struct term *t = &ret->terms[i];
        size_t offset = 0;

        if (t->test == TERM_PATTERN && pattern_check(t->values, &offset, e) < 0)
            rc = err_wrap(e, -ERR_INVALID, "column %zu: expected a regular expression",
                          t->value_column + offset);
    }
    return rc;
}
