/* Parses the values of --since and --until, which depend on this host's time zone. */
#ifndef SKEP_CTL_OPS_WHEN_H
#define SKEP_CTL_OPS_WHEN_H

#include <stdint.h>

#include "common/err.h"
#include "common/mem.h"

/* A duration back from now, or a time; a date without a zone is the user's, as for docker. */
int parse_when(const char *text, int64_t now_ns, int64_t *ret_ns, struct err *e) MUST_CHECK;

#endif
