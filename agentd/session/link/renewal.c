/* Renews this node's certificate in time, through the manager of the session. */
#include "agentd/session/link/internal.h"

#include "common/clock.h"
#include "common/identity/renew.h"
#include "common/log.h"

enum { RENEW_RETRY_MS = 60 * 1000 };

static void renewed(void *ctx, int rc, const struct err *e)
{
    struct link *l = ctx;

    l->renewing = false;
    if (rc == 0) {
        log_info("certificate.renewed", "node=%s", l->ag->ids->node.s);
        l->renew_at_ms = UINT64_MAX; /* until membership.c has loaded it */
        return;
    }
    if (rc == -ERR_CONFLICT) { /* managerd was faster; membership.c plans anew from what is there */
        membership_reload(l->ag->membership);
        return;
    }
    log_warn("certificate.renew", "error=\"%s\" next=retry", err_message(e, rc));
    l->renew_at_ms =
        loop_now_ms(l->ag->loop) + RENEW_RETRY_MS / 2 + prng_below(&l->prng, RENEW_RETRY_MS);
}

void renewal_plan(struct link *l)
{
    const struct identity *id = membership_identity(l->ag->membership);
    int64_t life_ms = MAX((int64_t)0, id->tls.not_after_ns - id->not_before_ns) / 1000000;
    int64_t past_ms = (clock_wall_ns() - id->not_before_ns) / 1000000;
    int64_t at_ms = life_ms / 2 + (int64_t)prng_below(&l->prng, (uint64_t)(life_ms * 3 / 10) + 1);

    l->renew_at_ms = loop_now_ms(l->ag->loop) + (uint64_t)MAX((int64_t)0, at_ms - past_ms) + 1;
}

void renewal_check(struct link *l, uint64_t now_ms)
{
    const struct identity *id = membership_identity(l->ag->membership);
    struct err e = { 0 };
    int rc;

    /* The plan may stem from a clock that was wrong: with a fifth of its life left, it is time. */
    if (id != NULL && l->renew_at_ms != 0 &&
        clock_wall_ns() > id->tls.not_after_ns - (id->tls.not_after_ns - id->not_before_ns) / 5)
        l->renew_at_ms = MIN(l->renew_at_ms, now_ms + 2 * RENEW_RETRY_MS);
    if (l->renewing || l->renew_at_ms == 0 || now_ms < l->renew_at_ms ||
        l->connection.client == NULL || l->session.phase != SESSION_LIVE || id == NULL)
        return;
    if (identity_stamp(l->ag->o.state_dir) == 0)
        return; /* the host has left the swarm; membership.c will notice */
    l->renewing = true;
    rc = renew_start(l->connection.client, l->ag->o.state_dir, id, renewed, l, &e);
    if (rc < 0)
        renewed(l, rc, &e);
}
