/* Declares what the files of this folder share. */
#ifndef SKEP_AGENTD_EXCHANGE_INTERNAL_H
#define SKEP_AGENTD_EXCHANGE_INTERNAL_H

#include "agentd/exchange/core/execs.h"
#include "agentd/exchange/exchange.h"
#include "agentd/networks/reach/reach.h"
#include "common/rpc/exchange_end.h"

enum {
    EXCHANGE_LINKS_MAX = 16,  /* managers that carry exchanges */
    EXCHANGE_CALLS_MAX = 512, /* concurrent calls to the engine */
    EXCHANGE_REACHES_MAX = 4, /* concurrent tests of services; each has up to 40 sockets */
    EXCHANGE_PAUSED_MS = 100, /* between two looks at a paused container */
    EXCHANGE_KEEPALIVE_MS = 3000,
    EXCHANGE_IDLE_MS = 60 * 1000,    /* until a link without exchanges is closed */
    EXCHANGE_ENGINE_BYTES = 1 << 20, /* buffer towards the engine: one RPC's data and a head */
    EXCHANGE_ENGINE_READ = 64 << 10,
};

struct exchange {
    struct agent *ag;
    struct net *net; /* NULL: this host has no overlay networks */
    struct image_policy image_policy;
    struct exchange_link *links; /* connections to managers that carry calls */
    uint32_t call_count, reach_count;
    int listener_fd; /* listening socket for local programs; 0: closed */
    char *listener_path;
    struct local_call *local_calls;
    struct exchange_backup *backups;
    unsigned api_min; /* the engine's oldest API version, as a minor number; 0: not known */
    struct engine_call *version_call;
    struct execs execs;
};

/* exchange_listener.c */
int exchange_listener_open(struct exchange *x, struct err *e) MUST_CHECK;
void exchange_listener_close(struct exchange *x);

struct exchange_call_options {
    struct exchange *x;
    struct rpc_client *client;        /* connection to the manager, unless socket is set */
    int socket;                       /* connection to a local program; owned; 0: none */
    const Skep__ExchangeOffer *offer; /* borrowed */
    bool full;                        /* too many calls are open: refuse this one */
    void (*done)(void *ctx);          /* called when the call has ended and is freed */
    void *ctx;
};
struct exchange_call;
/* Starts the offered call to the engine. done() may run before this returns. */
struct exchange_call *exchange_call_start(const struct exchange_call_options *o);
/* Ends a call without done(). */
void exchange_call_free(struct exchange_call *c);

/* Start and end a call whose request has `archive`, like the two functions above
 * (exchange_backup.c). Such calls come only through managers. */
struct exchange_backup *exchange_backup_start(const struct exchange_call_options *o);
void exchange_backup_free(struct exchange_backup *b);
/* Waits for the programs of the calls that were ended. */
void exchange_backups_reap(struct exchange *x);

/* Start and end a connection to a task's port, likewise (exchange_forward.c). */
struct exchange_forward *exchange_forward_start(const struct exchange_call_options *o,
                                                const char *container);
void exchange_forward_free(struct exchange_forward *f);

/* Build the path and check the body for the API versions of this host's engine, as
 * agentd/exchange/core/api_range.h describes (exchange_range.c). The caller frees *ret. */
int exchange_range_path(const struct exchange *x, const Skep__ExchangeRequest *r, const char *path,
                        char **ret, struct err *e) MUST_CHECK;
int exchange_range_body(const struct exchange *x, struct buf *body, struct err *e) MUST_CHECK;
/* Appends a request's head (exchange_head.c). rewritten: its body may get another length. */
int exchange_head_write(struct buf *to, const Skep__ExchangeRequest *r, const char *path,
                        bool rewritten, bool *ret_chunked) MUST_CHECK;
/* Appends the answer for EXCHANGE_OVERLAYS_PATH (exchange_overlays.c). */
int exchange_overlays(const struct exchange *x, struct buf *to, struct err *e) MUST_CHECK;

/* Appends the answer for EXCHANGE_SERVICE_PATH; ids is the rest of the path (exchange_service.c).
 */
int exchange_service(const struct exchange *x, const char *ids, struct buf *to,
                     struct err *e) MUST_CHECK;
/* Carries out EXCHANGE_CHECK_PATH; ids is the rest of the path. */
int exchange_check(const struct exchange *x, const char *ids, struct err *e) MUST_CHECK;
/* Starts the test for EXCHANGE_REACH_PATH; rest is the rest of the path. Returns NULL with e set if
 * it cannot. The test must be freed with exchange_reach_free(), which allows NULL. */
struct reach *exchange_reach_start(struct exchange *x, const char *rest,
                                   void (*done)(void *ctx, const char *json), void *ctx,
                                   struct err *e);
void exchange_reach_free(struct exchange *x, struct reach *r);

/* Creates a filter that completes a response about containers and writes it to end
 * (exchange_filter.c). Returns NULL when the call needs none. */
struct exchange_filter *exchange_filter_new(struct exchange *x, const char *method,
                                            const char *path, struct exchange_end *end);
void exchange_filter_free(struct exchange_filter *s);
void exchange_filter_feed(struct exchange_filter *s, const char *data, size_t size);
/* Flushes the filter at the end of the response. s may be NULL. */
void exchange_filter_finish(struct exchange_filter *s);

#endif
