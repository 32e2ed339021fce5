/* Measures JSON text before it is parsed: a parsed value takes up to a hundred times the memory of
 * its text. Pure. */
#ifndef SKEP_CTL_JSON_SIZE_H
#define SKEP_CTL_JSON_SIZE_H

#include <stddef.h>

#include "common/err.h"

enum { JSON_VALUES_MAX = 1 << 17 }; /* more than any object that a manager accepts has */

/* Refuses text with more than JSON_VALUES_MAX values: -ERR_INVALID names the longest list or object
 * around the place where the limit is reached. Leaves syntax errors to the parser. */
int json_check_size(const char *text, size_t size, struct err *e) MUST_CHECK;

#endif
