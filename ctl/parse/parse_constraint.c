/* Parses and prints placement constraints. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/expression.h"
#include "ctl/parse/parse.h"

static bool constraint_key_valid(const char *key)
{
    if ((!isalpha((unsigned char)key[0]) && key[0] != '_') || key[1] == '\0')
        return false;
    for (const char *p = key; *p != '\0'; p++) {
        if (!isalnum((unsigned char)*p) && strchr("-_.", *p) == NULL)
            return false;
    }
    return true;
}

static bool constraint_value_valid(const char *value)
{
    for (const char *p = value; *p != '\0'; p++) {
        if (!isalnum((unsigned char)*p) && strchr(":-_. *()?+[]\\^$|/", *p) == NULL)
            return false;
    }
    return value[0] != '\0';
}

/* Parses Docker's form; returns false when text does not have it. */
static bool parse_equality(struct arena *a, const char *text, Skep__Constraint *c)
{
    const char *equal = strstr(text, "=="), *op = equal != NULL ? equal : strstr(text, "!=");

    if (op == NULL)
        return false;
    char *key = parse_trimmed(a, text, (size_t)(op - text));
    char *value = parse_trimmed(a, op + 2, strlen(op + 2));

    if (!constraint_key_valid(key) || !constraint_value_valid(value))
        return false;
    c->key = key;
    c->value = value;
    c->not_equal = equal == NULL;
    c->spaced = op > text && op[-1] == ' ' && op[2] == ' ';
    return true;
}

static int parse_from(struct arena *a, const char *text, size_t start, Skep__Constraint **ret,
                      struct err *e)
{
    Skep__Constraint *c = MESSAGE_NEW(a, constraint);
    struct expression x;

    if (!parse_equality(a, text + start, c)) {
        if (expression_check(text, start, &x, e) < 0)
            return err_wrap(e, -ERR_INVALID, "constraint \"%.80s\"", text);
        c->expression = parse_trimmed(a, text + start, strlen(text + start));
    }
    *ret = c;
    return 0;
}

int parse_constraint(struct arena *a, const char *text, Skep__Constraint **ret, struct err *e)
{
    return parse_from(a, text, 0, ret, e);
}

int parse_soft_constraint(struct arena *a, const char *text, Skep__Constraint **ret, struct err *e)
{
    size_t digits = strspn(text, "0123456789");
    unsigned long weight = digits > 0 ? strtoul(text, NULL, 10) : EXPRESSION_WEIGHT_DEFAULT;

    if (weight < 1 || weight > EXPRESSION_WEIGHT_MAX)
        return err_set(e, ERR_INVALID,
                       "constraint \"%.80s\": column 1: expected a weight from 1 to %d", text,
                       EXPRESSION_WEIGHT_MAX);
    if (digits > 0 && text[digits] != ':')
        return err_set(e, ERR_INVALID,
                       "constraint \"%.80s\": column %zu: expected \":\" after the weight", text,
                       digits + 1);
    int rc = parse_from(a, text, digits + (digits > 0), ret, e);

    if (rc == 0)
        (*ret)->weight = (uint32_t)weight;
    return rc;
}

const char *constraint_text(struct arena *a, const Skep__Constraint *c)
{
    const char *blank = c->spaced ? " " : "";
    const char *weight = c->weight > 0 && c->weight != EXPRESSION_WEIGHT_DEFAULT
                             ? arena_printf(a, "%u:", c->weight)
                             : "";

    if (c->expression[0] != '\0')
        return arena_printf(a, "%s%s", weight, c->expression);
    return arena_printf(a, "%s%s%s%s%s%s", weight, c->key, blank, c->not_equal ? "!=" : "==", blank,
                        c->value);
}

const char *constraint_warning(struct arena *a, const Skep__Constraint *c)
{
    const char *word = strcasestr(c->value, " or ");

    if (word == NULL)
        return NULL;
    return arena_printf(a,
                        "constraint \"%s\" compares %s with the one value \"%s\", as Docker does. "
                        "For alternatives, use \"in (a,b)\", or put the first value in quotes",
                        constraint_text(a, c), c->key, c->value);
}
