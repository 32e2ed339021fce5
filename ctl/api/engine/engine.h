/* Proxies requests to engines and streams their answers back. A container is looked for on all
 * hosts; a request about one engine goes to this host's engine, or to the node that the path names
 * (/node/w3/…). */
#ifndef SKEP_CTL_API_ENGINE_ENGINE_H
#define SKEP_CTL_API_ENGINE_ENGINE_H

#include "ctl/api/http/api.h"
#include "ctl/client/exchange.h"

enum {
    ENGINE_ID_CHARS_MIN = 12,         /* length of Docker's short container ids */
    ENGINE_EXEC_ID_CHARS = 64,        /* an engine's exec id; the node id is appended */
    ENGINE_LIST_BYTES_MAX = 64 << 20, /* one host's container list */
    ENGINE_LIMIT_MS = 5000,           /* wait for an engine's part of a list, then omit it */
};

#define NODE_LABEL "com.docker.swarm.node.name" /* container label: the node's name */

/* Finds the node that r is for: the node in the path, or this host. *ret lives in r's arena. */
int engine_node(struct api_request *r, const char **ret, struct err *e) MUST_CHECK;
/* container_view.c: rewrites an engine's list of containers as Docker would show it. */
void containers_show(struct api_request *r, json_t *list);
/* Forwards r with its whole body to the engine of engine_node(), whose answer becomes r's. */
int engine_pass(struct api_request *r, struct api_answer *a, struct err *e) MUST_CHECK;
/* Opens an exchange in r's API version. With r->of_host it goes to the local engine, whichever node
 * q names. */
int engine_start(struct api_request *r, const struct exchange_request *q, struct exchange **ret,
                 struct err *e) MUST_CHECK;
/* container_find.c: inspects a container on whichever host has it. The caller owns *ret. */
int container_find(struct api_request *r, const char *name, json_t **ret, struct err *e) MUST_CHECK;
/* Opens r->exchange with r's headers. When container is NULL, the request goes to node. */
int engine_open_for(struct api_request *r, const char *node, const char *container,
                    const char *path, struct err *e) MUST_CHECK;
/* Streams the engine's answer to the client unchanged. */
int engine_answer(struct api_request *r, struct api_answer *a, struct err *e) MUST_CHECK;
/* Reads the whole body as JSON; the caller owns *ret, which is NULL for an empty body. Returns
 * -ERR_TOO_BIG beyond ENGINE_LIST_BYTES_MAX. */
int engine_read_json(struct exchange *x, json_t **ret, struct err *e) MUST_CHECK;
/* Reads the answer to GET /info, and frees x. The caller owns the result, which is NULL when the
 * engine refuses, or hangs for ENGINE_LIMIT_MS. */
json_t *engine_take_info(struct exchange *x);

#endif
