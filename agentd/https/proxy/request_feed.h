/* Reads the log of each of HAProxy's workers over its runtime socket. A worker writes to a ring in
 * its memory and never waits for the agent. A new connection gets the whole ring, so a restarted
 * agent has the current worker's latest lines again. Loop thread, unless stated otherwise. */
#ifndef SKEP_AGENTD_HTTPS_PROXY_REQUEST_FEED_H
#define SKEP_AGENTD_HTTPS_PROXY_REQUEST_FEED_H

#include "agentd/https/core/request.h"
#include "agentd/https/proxy/haproxy.h"
#include "common/loop.h"

struct request_feed_options {
    struct loop *loop;
    struct haproxy *haproxy;
    void (*request)(void *ctx, struct proxy_request *r);
    void (*dropped)(void *ctx, uint32_t count);
    void *ctx;
};

struct request_feed;
struct request_feed *request_feed_new(const struct request_feed_options *o);
void request_feed_free(struct request_feed *f);

/* A connection keeps an old worker alive, so these three find out when it has no clients left. They
 * are called before, in and after each pass. The second one blocks, on the proxy's thread. `worker`
 * is the current one's process ID, or 0. */
void request_feed_begin_pass(struct request_feed *f);
void request_feed_ask_workers(struct request_feed *f, int worker);
void request_feed_end_pass(struct request_feed *f, int worker);
/* Lets all workers go, because HAProxy is about to stop. */
void request_feed_release(struct request_feed *f);

#endif
