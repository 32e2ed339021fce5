/* Fits an operator's request to the API versions that this host's engine speaks. The request keeps
 * its client's version where the engine has it, and gets the nearest one otherwise. An engine
 * ignores what it does not know, so whatever it is too old for is translated or refused. Versions
 * are minor numbers: 41 for API 1.41. Pure. */
#ifndef SKEP_AGENTD_EXCHANGE_CORE_API_RANGE_H
#define SKEP_AGENTD_EXCHANGE_CORE_API_RANGE_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

struct api_range {
    unsigned min, max; /* 0: not known yet */
};

/* Parses "1.41" as 41. Returns 0 for anything else. */
unsigned api_range_parse(const char *text);
/* Builds the path for the engine, which the caller frees. asked is the client's version; 0 means
 * the newest. Returns -ERR_INVALID for a query parameter that the engine would ignore. */
int api_range_path(struct api_range r, unsigned asked, const char *path, char **ret,
                   struct err *e) MUST_CHECK;
/* Checks the body of a container's create, or of a network's create or connect, and may rewrite it.
 * Returns 1 if it did, else 0, or -ERR_INVALID for a member that the engine would ignore. */
int api_range_body(struct api_range r, json_t *body, struct err *e) MUST_CHECK;

#endif
