/* Declares the requests, answers and handlers of the Docker Engine API that `ctl api` serves for
 * the whole cluster. Handlers talk to managers through ctl/client/client.h as every command does,
 * and know nothing of the HTTP transport: server.c has that (libmicrohttpd, a thread per
 * connection), and tests call api_answer_request() as server.c does. A request's data lives in the
 * arena of its struct context.
 *
 * Paths, bodies, filters, statuses and error texts are those of dockerd (API 1.24 to 1.51). */
#ifndef SKEP_CTL_API_HTTP_API_H
#define SKEP_CTL_API_HTTP_API_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/buf.h"
#include "common/err.h"
#include "ctl/client/exchange.h"
#include "ctl/client/objects.h"
#include "ctl/parse/parse.h"

enum {
    API_VERSION_MIN = 24, /* minor version: API 1.24 */
    API_VERSION_MAX = 51,
    API_SEGMENTS_MAX = 32, /* segments in a path */
    API_PARAMS_MAX = 64,
    API_BODY_BYTES_MAX = 4 << 20, /* the most that a manager accepts in one call */
};

struct api_param {
    const char *name, *value;
};

/* A parsed HTTP request. */
struct api_request {
    struct context *c;
    const char *method;
    uint32_t version;     /* minor API version; API_VERSION_MAX when the path names none */
    struct strings path;  /* decoded segments after the version */
    const char *tail;     /* the raw path after the version, with the query string */
    struct strings names; /* the segments that the route's wildcards matched */
    size_t param_count;
    struct api_param *params;
    const char *registry_auth; /* X-Registry-Auth header; "" when absent */
    const void *body;
    size_t body_size;
    bool read_only; /* arrived on a read-only socket */
    bool refused;   /* for that reason */
    bool deployer;  /* the managers would refuse, and record, a look at a whole engine */
    bool host_only; /* arrived on a socket that shows only this host's containers */
    struct json_cache *json_cache;    /* cache of serialized services, or NULL */
    struct response_cache *responses; /* cache of answers, or NULL */
    const void *requester;            /* identifies the client's connection */
    const char *agent_socket;         /* the local agent's socket, used on workers; or NULL */

    /* For requests that an engine answers (engine.h): */
    const char *node; /* the node of a path like /node/w3/containers/json, or NULL */
    const struct exchange_header *headers; /* as received */
    size_t header_count;
    bool has_body, upgrade;
    int fd;                    /* the client's socket, watched for a hangup; 0: none */
    bool needs_no_manager;     /* after api_begin_request(): no manager call follows */
    struct exchange *exchange; /* owned by the request until the answer takes it; or NULL */
    bool of_host;              /* goes to the local engine: on a worker, or with host_only */
};

enum {
    API_STREAM_END = -1,    /* the body is complete */
    API_STREAM_BROKEN = -2, /* the body is incomplete; the client gets an unexpected EOF */
};

/* A response body that is produced while it is sent. */
struct api_stream {
    /* Waits for bytes to send. Returns the number written to data, 0 for none yet (the caller
     * checks that the client is still connected, and calls again), or API_STREAM_*. */
    ssize_t (*read)(struct api_stream *s, void *data, size_t size);
    void (*free)(struct api_stream *s);
    /* Makes read() return soon; called from another thread when the client is gone. NULL when
     * read() never blocks for long. */
    void (*cancel)(struct api_stream *s);
};

struct api_header {
    const char *name, *value;
};

enum { API_HEADERS_MAX = 16, API_LIST_BYTES_MAX = 1 << 30 };

/* A JSON text, with its final newline, that several answers may send at once. */
struct api_shared {
    _Atomic size_t refs;
    struct buf text;
};
/* answer.c: drops a reference to s, which may be NULL. */
void api_shared_unref(struct api_shared *s);

struct api_answer {
    int status;                /* HTTP status; 0 until the request is answered */
    json_t *json;              /* the body as a JSON tree; owned */
    struct buf list;           /* or the body as serialized JSON */
    struct api_shared *shared; /* or as a text that is shared; one reference is owned */
    const char *text;          /* or the body as text/plain */
    const void *file;          /* or a body of `size` bytes that is never freed */
    const char *type;          /* Content-Type of any other body */
    struct api_stream *stream;
    uint64_t size; /* length of the file or the stream in bytes; 0: a stream's is unknown */
    struct api_header headers[API_HEADERS_MAX];
    size_t header_count;
    bool upgraded; /* a raw stream follows between the client and r->exchange */
};

/* request.c: parses a request target into r, whose method and c must be set. Returns -ERR_INVALID
 * for a malformed target. Pure. */
int api_request_parse(struct api_request *r, const char *uri, struct err *e) MUST_CHECK;
/* Returns a query parameter's value, "" when it is absent. */
const char *api_param(const struct api_request *r, const char *name);
/* Reads a boolean parameter as Docker does: true for anything but "", 0, no, false, none. */
bool api_param_true(const struct api_request *r, const char *name);
/* Parses the body as a JSON object, or returns -ERR_INVALID. The caller owns *ret. */
int api_body(const struct api_request *r, json_t **ret, struct err *e) MUST_CHECK;
/* Reads the object version that an update is based on. what ("service") names the object in
 * errors. */
int api_param_version(const struct api_request *r, const char *what, uint64_t *ret,
                      struct err *e) MUST_CHECK;

/* Free what the request and the answer still own. */
void api_request_deinit(struct api_request *r);
void api_answer_deinit(struct api_answer *a);

/* answer.c: fills a with an error in dockerd's form. e may come from a manager. */
void api_answer_error(struct api_answer *a, struct arena *arena, int rc, const struct err *e);
/* Fills a with a status and a message. Returns 0, so that a handler can end with this call. */
int api_answer_message(struct api_answer *a, int status, const char *format, ...) PRINTF(3, 4);
/* Fills a with a status and a JSON body, and takes ownership of body. Returns 0. */
int api_answer_json(struct api_answer *a, int status, json_t *body);
/* Appends item to the answer's list, and takes ownership of item. Serializes it at once: building
 * the whole list as a tree would take most of the request's time. */
void api_list_add(struct api_answer *a, json_t *item);
/* Begins the next list item, whose text the caller appends to a->list. May return -ERR_TOO_BIG,
 * without a message. */
int api_list_next(struct api_answer *a) MUST_CHECK;
/* Closes the list and sets status 200. Returns 0, or -ERR_TOO_BIG. */
int api_list_end(struct api_answer *a);
/* Adds a response header. name and value must live as long as the request. */
void api_answer_header(struct api_answer *a, const char *name, const char *value);

/* Handles a route's requests. Returns 0 with a filled in, or -ERR_* with e set. */
typedef int api_handler(struct api_request *r, struct api_answer *a, struct err *e);

/* Parses the parameter `filters`, {"k":{"v":true}} or {"k":["v"]}, into a list of "k=v". Filters
 * whose key is in `own` (NULL-terminated; may be NULL) go to *ret_own instead. */
int api_filters(const struct api_request *r, const char *const own[], struct strings *ret,
                struct strings *ret_own, struct err *e) MUST_CHECK;

api_handler api_metrics; /* limits.c */

#endif
