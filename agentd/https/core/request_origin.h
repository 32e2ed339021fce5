/* Finds the route and the task of a logged request. Doing that here costs HAProxy nothing. Pure. */
#ifndef SKEP_AGENTD_HTTPS_CORE_REQUEST_ORIGIN_H
#define SKEP_AGENTD_HTTPS_CORE_REQUEST_ORIGIN_H

#include "agentd/https/core/backend.h"
#include "agentd/https/core/request.h"
#include "common/map.h"

/* Zero-initialise. */
struct request_origins {
    struct arena arena; /* of the names */
    struct map names;
    struct map tasks; /* the last one at each address, because its requests end after it has left */
};

void request_origins_deinit(struct request_origins *o);
/* Replaces the routes. NULL is allowed. */
void request_origins_set_routes(struct request_origins *o, const Skep__RoutesResponse *routes);
void request_origins_add_task(struct request_origins *o, const struct proxy_backend *b,
                              int64_t now_ns);
/* Adds texts to the request that are valid until the next change. */
void request_origins_find(const struct request_origins *o, struct proxy_request *r);
/* Tells whether a path begins with the whole segments of `start`. */
bool request_path_within(const char *path, const char *start);

#endif
