/* Parses the filters of lists. Pure. */
#ifndef SKEP_CTL_OPS_FILTER_H
#define SKEP_CTL_OPS_FILTER_H

#include "ctl/client/objects.h"

/* "key=value" of --filter. keys ends with NULL. -ERR_INVALID "invalid filter …". In a. */
int filter_parse(struct arena *a, const char *text, const char *const keys[], const char **ret_key,
                 const char **ret_value, struct err *e) MUST_CHECK;
/* Adds a filter that the managers apply: id, label, node.label, mode, or else a name. */
int filter_add(struct arena *a, Skep__ObjectFilter *f, const char *key, const char *value,
               struct err *e) MUST_CHECK;
/* Fills f from c->filters, for a list that has only such keys. */
int filter_fill(struct context *c, const char *const keys[], Skep__ObjectFilter *f,
                struct err *e) MUST_CHECK;

#endif
