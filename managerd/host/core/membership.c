/* Implements the states of membership.h: one function per kind of event. */
#include "managerd/host/core/membership.h"

#include <stdio.h>

#include "common/assert.h"
#include "common/backoff.h"
#include "common/err.h"

/* ---- phases ---- */

static void enter(struct membership *s, enum membership_phase to)
{
    static const bool allowed[][4] = {
        [MEMBERSHIP_OUT] = { [MEMBERSHIP_OUT] = true,
                             [MEMBERSHIP_JOINING] = true,
                             [MEMBERSHIP_LOCKED] = true,
                             [MEMBERSHIP_ACTIVE] = true },
        [MEMBERSHIP_JOINING] = { [MEMBERSHIP_OUT] = true, [MEMBERSHIP_ACTIVE] = true },
        [MEMBERSHIP_LOCKED] = { [MEMBERSHIP_OUT] = true,
                                [MEMBERSHIP_JOINING] = true,
                                [MEMBERSHIP_LOCKED] = true,
                                [MEMBERSHIP_ACTIVE] = true },
        [MEMBERSHIP_ACTIVE] = { [MEMBERSHIP_OUT] = true },
    };

    ASSERT(allowed[s->phase][to]);
    s->phase = to;
}

bool membership_takes_part(const struct membership *s)
{
    return s->phase == MEMBERSHIP_JOINING || s->phase == MEMBERSHIP_ACTIVE;
}

bool membership_certificate_valid(const struct membership *s, int64_t wall_ns)
{
    return s->certificate.role != MEMBERSHIP_NOBODY && wall_ns >= s->certificate.from_ns &&
           wall_ns < s->certificate.until_ns;
}

bool membership_let_go(const struct membership *s, const struct membership_view *v)
{
    return membership_takes_part(s) && v->worker_wished && !v->leader_known;
}

bool membership_is_lost(const struct membership *s, uint64_t now_ms)
{
    return s->leaderless_ms != 0 && now_ms - s->leaderless_ms >= MEMBERSHIP_LEADERLESS_MS;
}

/* A manager without a leader asks for votes at least once in two election timeouts. */
static uint64_t round_ms(uint32_t election_ms)
{
    return 3 * (uint64_t)election_ms;
}

bool membership_is_turned_away(const struct membership *s, uint64_t now_ms, uint32_t election_ms)
{
    return s->turned_away_ms != 0 && now_ms - s->turned_away_ms < round_ms(election_ms);
}

bool membership_has_asked(const struct membership *s, uint64_t now_ms, uint32_t election_ms,
                          bool stood)
{
    return now_ms - s->active_ms >= round_ms(election_ms) &&
           (stood || (s->leaderless_ms != 0 && now_ms - s->leaderless_ms >= election_ms));
}

static void stop(struct membership *s, bool wipe, const char *reason, struct membership_effects *fx)
{
    enter(s, MEMBERSHIP_OUT);
    fx->stop = true;
    fx->wipe = wipe;
    fx->reason = reason;
}

/* ---- the identity directory ---- */

/* Recognises a worker's certificate from before this host was a manager: somebody restored an old
 * file. */
static bool is_old(const struct membership_certificate *c, const struct membership_view *v)
{
    return c->role == MEMBERSHIP_WORKER && v->data && c->issued_ns < v->data_since_ns;
}

static void on_read(struct membership *s, const struct membership_event *ev,
                    struct membership_effects *fx)
{
    const struct membership_certificate *c = ev->certificate;

    if (ev->rc == -ERR_NOT_FOUND) {
        /* Keeps Raft's data: only an operator's call may remove it. */
        if (s->certificate.role != MEMBERSHIP_NOBODY)
            stop(s, false, "the identity is gone", fx);
        s->certificate = (struct membership_certificate){ 0 };
        s->retry_ms = 0;
        fx->adopt = true;
        return;
    }
    if (ev->rc < 0)
        return; /* the files are damaged or readable by others: keep the old identity */
    if (membership_takes_part(s) && !id_equal(&c->node, &s->certificate.node)) {
        fx->other_identity = true;
        return;
    }
    fx->old_identity = is_old(c, &ev->view);
    if (fx->old_identity && membership_takes_part(s))
        return;
    s->certificate = *c;
    s->retry_ms = 0;
    s->expired = false;
    fx->adopt = true;
    /* Removes Raft's data. Else two managers that were demoted while they were off, and promoted
     * again, could form a majority with their old data. */
    if (c->role == MEMBERSHIP_WORKER && !fx->old_identity &&
        (membership_takes_part(s) || ev->view.data))
        stop(s, true, "the certificate is a worker's", fx);
    else if (c->role == MEMBERSHIP_MANAGER && !membership_takes_part(s))
        fx->start = ev->view.data ? MEMBERSHIP_EXISTING : MEMBERSHIP_JOIN;
}

static void on_started(struct membership *s, const struct membership_event *ev)
{
    if (ev->rc == 0) {
        enter(s, ev->member ? MEMBERSHIP_ACTIVE : MEMBERSHIP_JOINING);
        s->active_ms = ev->view.now_ms;
        s->leaderless_ms = s->expelled_ms = s->retry_ms = 0;
        s->expired = false;
        return;
    }
    enter(s, ev->locked ? MEMBERSHIP_LOCKED : MEMBERSHIP_OUT);
    s->expired = !ev->locked && !membership_certificate_valid(s, ev->view.wall_ns);
    s->retry_ms = ev->locked || s->expired ? 0 : ev->view.now_ms + MEMBERSHIP_RETRY_MS;
}

/* ---- what other managers say ---- */

/* Decides whether to believe a manager that says this host is no manager any more. A forced new
 * cluster, or a restored one, says so to all former managers. While those have a majority they go
 * on without it, and an election among them changes nothing. But a host that has just started
 * believes it: else former managers that start together would form a second cluster. */
static bool believes(const struct membership *s, uint64_t now_ms)
{
    return s->phase != MEMBERSHIP_ACTIVE || now_ms - s->active_ms < MEMBERSHIP_YOUNG_MS ||
           membership_is_lost(s, now_ms);
}

static void on_answered(struct membership *s, const struct membership_event *ev)
{
    s->turned_away_ms = ev->view.now_ms;
    if (ev->rc == -ERR_PERMISSION && believes(s, ev->view.now_ms)) {
        s->demoted = true;
        (void)snprintf(s->demoted_by, sizeof(s->demoted_by), "%s", ev->address);
    }
    if (ev->rc == -ERR_NOT_FOUND)
        s->expelled_ms = ev->view.now_ms;
}

/* Detects that the leader does not know this member. It was demoted and promoted again before it
 * heard of either, so its Raft id is gone and no leader will ever contact it. A leader that is
 * behind says the same of a new member, but soon the up-to-date leader is heard: so only a lasting
 * silence counts. */
static bool is_expelled(struct membership *s, const struct membership_view *v)
{
    if (s->phase != MEMBERSHIP_ACTIVE)
        return false;
    if (v->leader || s->leaderless_ms == 0)
        s->leaderless_ms = v->leader ? 0 : v->now_ms;
    return membership_is_lost(s, v->now_ms) && s->expelled_ms != 0 &&
           v->now_ms - s->expelled_ms <= MEMBERSHIP_EXPELLED_MS;
}

/* ---- renewal ---- */

static uint64_t renew_interval(const struct membership *s)
{
    enum { RETRY_MS_MAX = 4000, TRIES_PER_DOUBLING = 10 }; /* each try asks another manager */

    if (s->certificate.role != MEMBERSHIP_MANAGER)
        return MEMBERSHIP_ROLE_INTERVAL_MS;
    return backoff_ms(s->renew_failures / TRIES_PER_DOUBLING, MEMBERSHIP_RENEW_RETRY_MS,
                      RETRY_MS_MAX);
}

/* Decides whether to ask for a certificate now. A worker without agentd learns of its promotion
 * only by a new certificate, so it renews all the time. */
static bool renewal_due(const struct membership *s, const struct membership_view *v)
{
    if (s->certificate.role == MEMBERSHIP_NOBODY || s->renewing || s->expired ||
        v->now_ms < s->renew_retry_ms)
        return false;
    if (s->certificate.role == MEMBERSHIP_WORKER)
        return !v->agent;
    return v->wall_ns >= s->certificate.renew_at_ns || s->demoted || v->roots_wanted ||
           (membership_takes_part(s) && v->worker) || membership_let_go(s, v);
}

static void on_renewed(struct membership *s, const struct membership_event *ev)
{
    s->renewing = false;
    if (ev->rc == 0 || ev->rc == -ERR_CONFLICT) { /* ERR_CONFLICT: agentd has renewed it */
        s->renew_failures = 0;
        return;
    }
    /* Asks the new cluster first. After a forced new cluster, former managers still issue managers'
     * certificates to each other. */
    if (++s->renew_failures % MEMBERSHIP_DEMOTER_TRIES == 0)
        s->demoted_by[0] = '\0';
    s->renew_retry_ms = ev->view.now_ms + renew_interval(s);
}

/* ---- time ---- */

static void on_tick(struct membership *s, const struct membership_view *v,
                    struct membership_effects *fx)
{
    /* A host that was removed while it joined, and added again, reads both in the log. */
    if (s->removed && !v->member) {
        s->demoted = true;
        stop(s, true, "no longer a manager", fx);
    }
    s->removed = false;
    if (v->identity_changed) {
        s->demoted = false;
        s->demoted_by[0] = '\0';
        fx->read = true;
    }
    if (s->expired && membership_certificate_valid(s, v->wall_ns))
        fx->read = true; /* the clock was corrected */
    if (s->retry_ms != 0 && v->now_ms >= s->retry_ms && !v->busy) {
        s->retry_ms = v->now_ms + MEMBERSHIP_RETRY_MS;
        fx->read = true;
    }
    if (is_expelled(s, v)) {
        /* This host may have been demoted, or managers that are behind refuse its certificate. */
        s->demoted = true;
        s->leaderless_ms = s->expelled_ms = 0;
        s->retry_ms = v->now_ms + MEMBERSHIP_RETRY_MS;
        stop(s, true, "the leader does not know this member any more", fx);
        fx->read = true;
    }
    if (fx->read)
        return; /* the next step depends on the directory */
    /* Asks managers whether this host is still a member, because it has moved, or was removed while
     * it was off. Followers do not tell by themselves. */
    fx->ask = s->phase == MEMBERSHIP_ACTIVE && !v->leader &&
              (v->fenced || membership_is_lost(s, v->now_ms));
    fx->renew = renewal_due(s, v);
    if (fx->renew) {
        s->renewing = true;
        s->renew_retry_ms = v->now_ms + renew_interval(s);
        fx->renew_from = s->demoted ? s->demoted_by : "";
    }
}

void membership_step(struct membership *s, const struct membership_event *ev,
                     struct membership_effects *ret_fx)
{
    *ret_fx = (struct membership_effects){ .renew_from = "" };
    switch (ev->type) {
    case MEMBERSHIP_EV_TICK:
        on_tick(s, &ev->view, ret_fx);
        break;
    case MEMBERSHIP_EV_READ:
        on_read(s, ev, ret_fx);
        break;
    case MEMBERSHIP_EV_STARTED:
        on_started(s, ev);
        break;
    case MEMBERSHIP_EV_STOPPED:
        enter(s, MEMBERSHIP_OUT);
        break;
    case MEMBERSHIP_EV_CONFIGURED:
        if (s->phase == MEMBERSHIP_JOINING)
            enter(s, MEMBERSHIP_ACTIVE);
        break;
    case MEMBERSHIP_EV_REMOVED:
        s->removed = true;
        break;
    case MEMBERSHIP_EV_ANSWERED:
        on_answered(s, ev);
        break;
    case MEMBERSHIP_EV_RENEWED:
        on_renewed(s, ev);
        break;
    case MEMBERSHIP_EV_GIVEN:
        s->certificate = *ev->certificate;
        s->demoted = s->expired = s->removed = false;
        s->demoted_by[0] = '\0';
        s->retry_ms = 0;
        break;
    }
}
