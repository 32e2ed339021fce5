/* Sends requests about registries to the engine of this host, which has the mirrors, certificates
 * and proxies that reach them. */
#ifndef SKEP_CTL_SPEC_LOCAL_ENGINE_H
#define SKEP_CTL_SPEC_LOCAL_ENGINE_H

#include <jansson.h>
#include <stdbool.h>

#include "common/arena.h"

enum { LOCAL_ENGINE_SECONDS_MAX = 20 };

struct local_engine_request {
    const char *path;
    const char *registry_auth; /* X-Registry-Auth; NULL or "": none */
    const char *body;          /* JSON to POST; NULL: a GET */
};
struct local_engine_answer {
    json_t *json;      /* the caller owns it; NULL after an error, or if the answer is not JSON */
    const char *error; /* one line, in the arena; NULL: none */
    bool no_engine;    /* no engine runs here, which is not an error */
};
struct local_engine_answer local_engine_call(struct arena *a, const struct local_engine_request *r);

#endif
