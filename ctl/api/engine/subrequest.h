/* Makes the calls to engines that a handler needs to build its answer: to one host, or to all at
 * once. They use the API version of the client's request, and end when the client disconnects. */
#ifndef SKEP_CTL_API_ENGINE_SUBREQUEST_H
#define SKEP_CTL_API_ENGINE_SUBREQUEST_H

#include "ctl/api/http/api.h"

struct subrequest {
    const char *node; /* NULL: the node that the client's request is for */
    const char *method, *path;
    const json_t *body; /* or NULL */
    uint32_t limit_ms;  /* 0: no time limit */
};

/* Calls one engine. A status of 400 or more gives -ERR_* with the engine's message. The caller owns
 * *ret, which is NULL for an empty answer; ret may be NULL. */
int subrequest_send(struct api_request *r, const struct subrequest *q, json_t **ret,
                    struct err *e) MUST_CHECK;

struct host_reply {
    const char *node_id, *node_name;
    int rc; /* as from subrequest_send() */
    const char *error;
    json_t *json;
};
struct host_replies {
    struct host_reply *items;
    size_t count;
};

/* Calls the engines of all hosts that are up, or only the local one with r->of_host. Fails only
 * when the hosts cannot be listed. */
int subrequest_send_all(struct api_request *r, const struct subrequest *q, struct host_replies *ret,
                        struct err *e) MUST_CHECK;
void host_replies_deinit(struct host_replies *replies);
/* Builds "PATH?filters=...&..." from filters of the form "key=value" and the request's parameters,
 * without those named in `omit` (NULL-terminated). */
const char *subrequest_path(struct api_request *r, const char *path, const struct strings *filters,
                            const char *const omit[]);

#endif
