/* Runs `swarm init` or `swarm join` because of managerd's own options, for hosts without an
 * operator. --init and --join are tried until this host belongs to a cluster, and never again. */
#include "common/message.h"
#include "managerd/calls/calls.h"
#include "managerd/host/host.h"
#include "proto/control.pb-c.h"

enum { RETRY_MS = 2000 };

/* Calls a handler as an operator would. incoming_fail() logs a failure. */
static void call(struct manager *m, handler_fn *handler, const ProtobufCMessage *req)
{
    struct incoming *in = xcalloc(1, sizeof(*in));

    in->manager = m;
    in->request = message_clone(req);
    handler(in);
}

static void call_init(struct manager *m)
{
    Skep__SwarmInitRequest req = SKEP__SWARM_INIT_REQUEST__INIT;

    req.force_new_cluster = m->options.force_new_cluster;
    call(m, swarm_init_call, &req.base);
}

static void call_join(struct manager *m)
{
    Skep__SwarmJoinRequest req = SKEP__SWARM_JOIN_REQUEST__INIT;

    req.token = (char *)m->options.join.token; /* only copied */
    req.remotes = (char **)m->options.join.managers;
    req.n_remotes = m->options.join.count;
    call(m, swarm_join_call, &req.base);
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    struct manager *m = ctx;

    if (m->identity != NULL)
        return;
    loop_timer_set(m->loop, &m->host->unattended_timer, now_ms + RETRY_MS, on_timer, m);
    if (m->host->swarm != NULL)
        return;
    if (m->options.init)
        call_init(m);
    else
        call_join(m);
}

void unattended_start(struct manager *m)
{
    if (m->options.force_new_cluster)
        call_init(m);
    else if (m->options.init || m->options.join.count > 0)
        on_timer(m, loop_now_ms(m->loop));
}
