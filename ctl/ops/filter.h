/* Parses the filters of lists. Pure. */
#ifndef SKEP_CTL_OPS_FILTER_H
#define SKEP_CTL_OPS_FILTER_H

#include "common/arena.h"
#include "common/err.h"

/* "key=value" of --filter. keys ends with NULL. -ERR_INVALID "invalid filter …". In a. */
int filter_parse(struct arena *a, const char *text, const char *const keys[], const char **ret_key,
                 const char **ret_value, struct err *e) MUST_CHECK;

#endif
