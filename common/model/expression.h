/* Parses the placement constraints that Docker lacks (docs/reference/placement.md):
 *
 *   expression = term { "or" term }
 *   term       = KEY ( "==" | "!=" | "=~" | "!~" | "<" | "<=" | ">" | ">=" ) VALUE
 *              | KEY [ "not" ] "in" "(" VALUE { "," VALUE } ")"
 *              | KEY [ "not" ] "exists"
 *
 * A text that is valid in Docker's form, KEY==VALUE or KEY!=VALUE, is never stored as an
 * expression: its value may contain blanks, parentheses and the word "or". */
#ifndef SKEP_COMMON_MODEL_EXPRESSION_H
#define SKEP_COMMON_MODEL_EXPRESSION_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

enum {
    EXPRESSION_BYTES_MAX = 1024,
    EXPRESSION_TERMS_MAX = 32,
    EXPRESSION_WEIGHT_DEFAULT = 1, /* of a soft constraint */
    EXPRESSION_WEIGHT_MAX = 100,
};

enum term_test {
    TERM_IN, /* == and != are lists of one value */
    TERM_PATTERN,
    TERM_EXISTS,
    TERM_LESS,    /* negated: >= */
    TERM_GREATER, /* negated: <= */
};

struct term {
    enum term_test test;
    bool negated;
    const char *key;
    const char *values; /* value_count strings, one after the other */
    size_t value_count;
    size_t key_column, value_column; /* from 1; of the first value */
};

/* Its terms point into it, so it cannot be copied. */
struct expression {
    size_t term_count;
    struct term terms[EXPRESSION_TERMS_MAX];
    char strings[2 * EXPRESSION_BYTES_MAX];
};

/* Parses text from the byte `start` on, without allocating. An error names the column in text and
 * what was expected there. Regular expressions are not compiled. */
int expression_parse(const char *text, size_t start, struct expression *ret,
                     struct err *e) MUST_CHECK;
/* Works like expression_parse(), and also checks the regular expressions. */
int expression_check(const char *text, size_t start, struct expression *ret,
                     struct err *e) MUST_CHECK;

/* Compares a node's value with the operand of < or >, and sets *ret_order as strcmp() would. Two
 * decimal numbers are compared as numbers, anything else as versions. Returns false when the value
 * is neither. */
bool expression_compare(const char *value, const char *operand, int *ret_order);

#endif
