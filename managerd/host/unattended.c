/* Runs `swarm init` or `swarm join` because of managerd's own options, for hosts without an
 * operator. --init and --join are tried until this host belongs to a cluster, and never again. */
#include "common/backoff.h"
#include "common/message.h"
#include "managerd/host/internal.h"
#include "proto/control.pb-c.h"

enum { RETRY_MS = 2000, RETRY_MS_MAX = 30 * 1000 };

/* Calls a handler as an operator would. incoming_fail() logs a failure. */
static void call(struct host *host, host_call_fn *handler, const ProtobufCMessage *req)
{
    struct incoming *in = xcalloc(1, sizeof(*in));

    in->request = message_clone(req);
    handler(host, in);
}

static void call_init(struct host *host)
{
    Skep__SwarmInitRequest req = SKEP__SWARM_INIT_REQUEST__INIT;

    req.force_new_cluster = host->options.force_new_cluster;
    call(host, host_init_call, &req.base);
}

static void call_join(struct host *host)
{
    Skep__SwarmJoinRequest req = SKEP__SWARM_JOIN_REQUEST__INIT;

    req.token = (char *)host->options.join.token; /* only copied */
    req.remotes = (char **)host->options.join.managers;
    req.n_remotes = host->options.join.count;
    call(host, host_join_call, &req.base);
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    struct host *host = ctx;
    uint32_t pause_ms =
        backoff_elapsed_ms(now_ms - host->unattended_began_ms, RETRY_MS, RETRY_MS_MAX);

    if (host->identity != NULL)
        return;
    loop_timer_set(host->loop, &host->unattended_timer, now_ms + pause_ms, on_timer, host);
    if (host->swarm != NULL)
        return;
    if (host->options.init)
        call_init(host);
    else
        call_join(host);
}

void host_start_unattended(struct host *host)
{
    host->unattended_began_ms = loop_now_ms(host->loop);
    if (host->options.force_new_cluster)
        call_init(host);
    else if (host->options.init || host->options.join.count > 0)
        on_timer(host, loop_now_ms(host->loop));
}
