/* Calls a node's engine over exchanges, for ctl's own commands: sends and receives JSON, words
 * errors as docker does, and opens the stream of a command in a container. */
#ifndef SKEP_CTL_CLIENT_ENGINE_H
#define SKEP_CTL_CLIENT_ENGINE_H

#include <jansson.h>

#include "ctl/client/exchange.h"

enum { ENGINE_JSON_BYTES_MAX = 32 << 20, ENGINE_ERROR_BYTES_MAX = 16 << 10 };

struct engine_request {
    const char *node, *container; /* as in struct exchange_request */
    const char *method, *path;
    const char *registry_auth; /* X-Registry-Auth; NULL or "": none */
    const char *lookup_image;  /* as in struct exchange_request */
    json_t *body;              /* NULL: none; the call takes ownership */
    uint32_t limit_ms;         /* time limit for the engine; 0: none */
};
/* Opens an exchange, sends the request and waits for the response headers. A status of 400 or more
 * gives -ERR_* with the engine's message. The caller frees *ret. */
int engine_open(struct client *c, const struct engine_request *r, bool upgrade,
                struct exchange **ret, struct err *e) MUST_CHECK;
/* Sends the request and parses the whole response as JSON. The caller owns *ret, which is NULL for
 * an empty body. ret may be NULL. */
int engine_json(struct client *c, const struct engine_request *r, json_t **ret,
                struct err *e) MUST_CHECK;
/* Reads the response after engine_open(), as engine_json() does, and frees x. */
int engine_take_json(struct exchange *x, json_t **ret, struct err *e) MUST_CHECK;
/* Waits for the response headers. A status of 400 or more gives -ERR_* with the engine's
 * message. */
int engine_check(struct exchange *x, struct err *e) MUST_CHECK;
/* Makes a node's engine pull an image, which must have a tag or a digest. */
int engine_pull(struct client *c, const char *node, const char *image, const char *registry_auth,
                struct err *e) MUST_CHECK;
/* Makes a node's engine push an image, which must have a tag. */
int engine_push(struct client *c, const char *node, const char *image, const char *registry_auth,
                struct err *e) MUST_CHECK;
/* Percent-encodes text for a path or a query value. The result lives in a. */
struct arena;
const char *engine_quote(struct arena *a, const char *text);

#endif
