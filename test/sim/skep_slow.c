/* Makes managers and agents slow. A slow manager's calls wait in a queue while its timers still
 * fire, its answers leave late, and its loop stalls. A slow agent runs only now and then. Slowness
 * loses no message. */
#include <stdlib.h>
#include <utlist.h>

#include "test/sim/skep.h"

enum {
    SHORT_LAG_US_MAX = 1500 * SIM_MS,
    LONG_LAG_US_MAX = 40 * SIM_S,
    ANSWER_US_MAX = 2 * SIM_S,
    SHORT_STALL_US_MAX = 300 * SIM_MS, /* starts no election */
    LONG_STALL_US_MAX = 20 * SIM_S,
    AWAKE_US_MAX = 100 * SIM_MS,    /* between two stalls */
    AGENT_TURN_US_MAX = 16 * SIM_S, /* long enough for Disconnected and for Down */
    FAULT_US_MAX = 45 * SIM_S,
    FAULT_ONE_IN = 6,
};

struct skep_unread {
    struct skep_parcel *parcel;
    uint64_t life; /* of the manager */
    uint64_t arrived_us, due_us;
    struct skep_unread *prev, *next;
};

static bool one_in(struct skep *w, uint64_t n)
{
    return prng_below(&w->slow_prng, n) == 0;
}

bool skep_is_slow(const struct skep *w, uint32_t node)
{
    return w->s->now_us < w->slow[node].until_us;
}

static void wake_later(struct skep *w, enum skep_what what, uint32_t node, uint64_t delay_us)
{
    const struct skep_parcel like = { .what = what };
    const struct sim_event e = { .type = SIM_EV_WORKLOAD_AT,
                                 .node = node,
                                 .mem = skep_parcel_new(&like, NULL, 0) };

    sim_schedule(w->s, delay_us, &e);
}

/* ---- a manager's queue ---- */

static bool is_heartbeat(const struct skep_parcel *p)
{
    return p->what == SKEP_AGENT_REQUEST && p->kind == SESSION_CALL_BEAT;
}

static uint64_t lag_us(const struct skep *w, uint32_t node, const struct skep_parcel *p)
{
    const struct skep_slow *slow = &w->slow[node];

    if (!skep_is_slow(w, node) || (slow->heartbeats_first && is_heartbeat(p)))
        return 0;
    /* R20 counts the operators' calls in the calm, while an overload may still last. */
    if (w->s->calm && p->what == SKEP_OPERATOR_REQUEST)
        return 0;
    return MIN(slow->lag_us, slow->until_us - w->s->now_us);
}

void skep_slow_arrive(struct skep *w, uint32_t node, const struct skep_parcel *p)
{
    const struct sim_node *n = &w->s->nodes[node];
    uint64_t now_us = w->s->now_us;
    uint64_t due_us = MAX(now_us + lag_us(w, node, p), n->paused_until_us);
    struct skep_unread *u = xcalloc(1, sizeof(*u));

    *u = (struct skep_unread){ .parcel = skep_parcel_new(p, p->bytes, p->size),
                               .life = n->life,
                               .arrived_us = now_us,
                               .due_us = due_us };
    DL_APPEND(w->unread[node], u);
    if (due_us == now_us)
        skep_slow_read(w, node);
    else /* The timers of a stalled loop fire before it reads. */
        wake_later(w, SKEP_MANAGER_READ, node, due_us - now_us + 1);
}

/* The request goes back with the handshake, and comes again if the agent still wants a session. */
static void answer_handshake(struct skep *w, const struct skep_parcel *p)
{
    struct skep_parcel *answer = skep_parcel_new(p, p->bytes, p->size);

    answer->what = SKEP_AGENT_RESPONSE;
    answer->rc = 0;
    skep_slow_answer(w, answer);
}

static void handle(struct sim *s, uint32_t node, const struct skep_parcel *p)
{
    if (p->handshake)
        answer_handshake(skep_of(s), p);
    else if (p->what == SKEP_AGENT_REQUEST)
        skep_manager_agent_call(s, node, p);
    else if (p->what == SKEP_LEASE_REQUEST)
        skep_lease_call(s, node, p);
    else
        skep_operator_call(s, node, p);
}

void skep_slow_read(struct skep *w, uint32_t node)
{
    const struct sim_node *n = &w->s->nodes[node];
    struct skep_unread *u, *next;

    DL_FOREACH_SAFE(w->unread[node], u, next)
    {
        if (u->due_us > w->s->now_us)
            continue;
        DL_DELETE(w->unread[node], u);
        if (n->up && n->life == u->life)
            handle(w->s, node, u->parcel);
        free(u->parcel);
        free(u);
    }
}

uint64_t skep_slow_unread_ms(const struct skep *w, uint32_t node)
{
    const struct sim_node *n = &w->s->nodes[node];

    for (const struct skep_unread *u = w->unread[node]; u != NULL; u = u->next) {
        if (u->life == n->life)
            return 1 + (w->s->now_us - u->arrived_us) / SIM_MS *
                           (uint64_t)(1000000 + n->clock_ppm) / 1000000;
    }
    return 0;
}

uint64_t skep_slow_unread_since_us(const struct skep *w, uint32_t node, uint32_t agent)
{
    for (const struct skep_unread *u = w->unread[node]; u != NULL; u = u->next) {
        const struct skep_parcel *p = u->parcel;

        if (u->life == w->s->nodes[node].life && p->what == SKEP_AGENT_REQUEST && p->who == agent &&
            !p->handshake)
            return u->arrived_us;
    }
    return w->s->now_us;
}

void skep_slow_deinit(struct skep *w)
{
    struct skep_unread *u, *next;

    for (uint32_t node = 0; node < SIM_NODES_MAX; node++) {
        DL_FOREACH_SAFE(w->unread[node], u, next)
        {
            free(u->parcel);
            free(u);
        }
    }
}

/* ---- a manager's answers and timers ---- */

void skep_slow_answer(struct skep *w, struct skep_parcel *p)
{
    const struct skep_slow *slow = &w->slow[p->node];
    uint64_t now_us = w->s->now_us;
    uint64_t at_us = now_us + skep_delay(w);

    if (skep_is_slow(w, p->node))
        at_us += MIN(slow->answer_us, slow->until_us - now_us);
    skep_post(w->s, at_us - now_us, -1, p);
}

void skep_slow_stall(struct skep *w, uint32_t node)
{
    const struct skep_slow *slow = &w->slow[node];
    uint64_t now_us = w->s->now_us;

    /* R20 allows few elections, so the stalls of the safety phase end with it. */
    if (now_us >= slow->until_us || slow->stall_us == 0 || slow->calm != w->s->calm)
        return;
    uint64_t stall_us = MIN(slow->stall_us, slow->until_us - now_us);

    w->s->nodes[node].paused_until_us = now_us + stall_us;
    wake_later(w, SKEP_MANAGER_STALL, node,
               stall_us + prng_range(&w->slow_prng, SIM_MS, AWAKE_US_MAX));
}

void skep_slow_manager(struct skep *w, uint32_t node, uint64_t duration_us)
{
    struct skep_slow *slow = &w->slow[node];

    *slow = (struct skep_slow){ .until_us = w->s->now_us + duration_us, .calm = w->s->calm };
    slow->lag_us = prng_below(&w->slow_prng, one_in(w, 4) ? SHORT_LAG_US_MAX : LONG_LAG_US_MAX);
    slow->heartbeats_first = one_in(w, 4);
    if (one_in(w, 2))
        slow->answer_us = prng_below(&w->slow_prng, ANSWER_US_MAX);
    if (one_in(w, 2))
        slow->stall_us =
            prng_below(&w->slow_prng, one_in(w, 3) ? LONG_STALL_US_MAX : SHORT_STALL_US_MAX);
    SIM_TRACE(w->s, "%u> is slow for %u ms: calls%s wait %u ms, answers %u ms, timers %u ms", node,
              (unsigned)(duration_us / SIM_MS), slow->heartbeats_first ? " but heartbeats" : "",
              (unsigned)(slow->lag_us / SIM_MS), (unsigned)(slow->answer_us / SIM_MS),
              (unsigned)(slow->stall_us / SIM_MS));
    wake_later(w, SKEP_MANAGER_STALL, node, 0);
}

/* ---- agents ---- */

void skep_slow_agent(struct skep *w, struct skep_agent *a, uint64_t duration_us)
{
    a->slow_until_us = w->s->now_us + duration_us;
    a->turn_us = prng_range(&w->slow_prng, SIM_S / 2, AGENT_TURN_US_MAX);
    SIM_TRACE(w->s, "agent %u is slow for %u ms: it runs every %u ms", a->index,
              (unsigned)(duration_us / SIM_MS), (unsigned)(a->turn_us / SIM_MS));
}

bool skep_slow_postpones(struct skep *w, const struct skep_parcel *p)
{
    if (p->what != SKEP_AGENT_TIMER && p->what != SKEP_AGENT_RESPONSE &&
        p->what != SKEP_LEASE_RESPONSE)
        return false;
    const struct skep_agent *a = &w->agents[p->who];
    uint64_t now_us = w->s->now_us;
    uint64_t wait_us = now_us < a->slow_until_us ? (a->slow_until_us - now_us) % a->turn_us : 0;

    if (wait_us > 0)
        skep_post(w->s, wait_us, -1, skep_parcel_new(p, p->bytes, p->size));
    return wait_us > 0;
}

/* ---- among the other faults ---- */

void skep_slow_fault(struct skep *w)
{
    if (!w->slow_faults)
        return;
    struct skep_agent *a = &w->agents[prng_below(&w->slow_prng, w->agent_count)];
    int leader = skep_leader(w);

    if (leader >= 0 && !skep_is_slow(w, (uint32_t)leader) && one_in(w, FAULT_ONE_IN))
        skep_slow_manager(w, (uint32_t)leader, prng_below(&w->slow_prng, FAULT_US_MAX));
    if (a->slow_until_us < w->s->now_us && one_in(w, FAULT_ONE_IN))
        skep_slow_agent(w, a, prng_below(&w->slow_prng, FAULT_US_MAX));
}
