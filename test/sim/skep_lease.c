/* Runs --stop-after-disconnect: the leases of agentd/tasks/core/lease.h, wired as
 * agentd/tasks/fence.c and managerd/tasks/lease_calls.c do it. Checks rule W1: such a task never
 * runs twice. */
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/task_lease.h"
#include "managerd/tasks/core/dispatcher/leases.h"
#include "test/sim/skep.h"

/* ---- the agent ---- */

static void settle(struct skep_agent *a)
{
    skep_agent_arm(a, leases_wake_ms(&a->leases));
    if (!a->leases.changed)
        return;
    a->leases.changed = false;
    free(a->saved_leases);
    a->saved_leases = leases_save(&a->leases);
}

void skep_lease_track(struct skep_agent *a, struct task_entry *en)
{
    leases_track(&a->leases, en, skep_agent_now_ms(a));
    settle(a);
}

/* A lost message stands for a broken connection, which ends the call after this time. */
enum { BROKEN_MS = 2000 };

static void ask(struct skep_agent *a)
{
    struct skep *w = skep_of(a->s);
    struct skep_parcel like = { .what = SKEP_LEASE_RESPONSE,
                                .who = a->index,
                                .life = a->life,
                                .number = a->leases.asked_ms,
                                .rc = -ERR_TIMEOUT };

    if (a->session.phase != SESSION_LIVE || a->manager < 0) {
        (void)leases_answered(&a->leases, NULL, skep_agent_now_ms(a));
        return;
    }
    uint64_t deadline_ms =
        skep_is_slow(w, (uint32_t)a->manager) ? (uint64_t)LEASE_CALL_MS : (uint64_t)BROKEN_MS;

    skep_post(a->s, deadline_ms * SIM_MS, -1, skep_parcel_new(&like, NULL, 0));
    like.what = SKEP_LEASE_REQUEST;
    if (!a->cut && !skep_loses(w))
        skep_post(a->s, skep_delay(w), a->manager, skep_parcel_new(&like, NULL, 0));
}

void skep_lease_timer(struct skep_agent *a)
{
    struct lease due;

    while (leases_next_due(&a->leases, &a->table, skep_agent_now_ms(a), &due)) {
        struct skep_container *c = skep_engine_find(a, due.task_id);
        struct task_entry *en = task_table_find(&a->table, due.task_id);
        const struct task_event hint = { .type = TASK_EV_HINT };

        SIM_TRACE(a->s, "agent %u: lease of %.25s is %d", a->index, due.task_id, (int)due.stage);
        if (due.stage != LEASE_KILLED || c == NULL || c->phase != CONTAINER_RUNNING)
            continue;
        c->phase = CONTAINER_EXITED;
        c->exit_code = 137;
        if (en != NULL)
            skep_agent_feed(a, en, &hint);
    }
    if (leases_ask(&a->leases, skep_agent_now_ms(a)))
        ask(a);
    settle(a);
}

void skep_lease_response(struct skep_agent *a, const struct skep_parcel *p)
{
    Skep__TaskLeasesResponse *m = NULL;

    if (!a->up || p->life != a->life || p->number != a->leases.asked_ms || (a->cut && p->rc == 0))
        return;
    if (p->rc == 0)
        m = skep__task_leases_response__unpack(NULL, p->size, p->bytes);
    if (leases_answered(&a->leases, m, skep_agent_now_ms(a)))
        skep_agent_arm(a, skep_agent_now_ms(a));
    if (m != NULL)
        skep__task_leases_response__free_unpacked(m, NULL);
    settle(a);
}

void skep_lease_start(struct skep_agent *a)
{
    if (a->saved_leases != NULL)
        leases_load(&a->leases, a->saved_leases, strlen(a->saved_leases), skep_agent_now_ms(a));
    skep_lease_timer(a);
}

void skep_lease_stop(struct skep_agent *a, bool host)
{
    leases_deinit(&a->leases);
    if (host)
        free(TAKE_PTR(a->saved_leases));
}

/* ---- the manager ---- */

struct lease_call {
    struct sim_full *f;
    struct replica *m;
    struct skep_parcel *request;
};

static void on_read_ready(void *ctx, int rc, uint64_t index)
{
    CLEANUP_FREE struct lease_call *c = ctx;
    CLEANUP_FREE struct skep_parcel *like = c->request;
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__TaskLeasesResponse answer;
    char node_id[ID_CHARS + 1];

    (void)index;
    if (rc < 0 || c->f->dying || skep_loses(skep_of(c->f->s)))
        return;
    dispatcher_leases(c->m->store, skep_agent_id(like->who, node_id), &arena, &answer);
    like->what = SKEP_LEASE_RESPONSE;
    like->rc = 0;
    skep_post(c->f->s, skep_delay(skep_of(c->f->s)), -1, skep_parcel_pack(like, &answer.base));
}

void skep_lease_call(struct sim *s, uint32_t node, const struct skep_parcel *p)
{
    struct lease_call *c = xcalloc(1, sizeof(*c));
    struct sim_full *f = s->nodes[node].full;

    *c = (struct lease_call){ f, s->nodes[node].machine, skep_parcel_new(p, NULL, 0) };
    sim_full_enter(f);
    raft_node_read(f->raft, on_read_ready, c);
    sim_full_leave(f);
}

/* ---- a long outage ---- */

static bool runs_leased_task(const struct skep_agent *a)
{
    for (uint32_t k = 0; k < SKEP_CONTAINERS_MAX; k++) {
        if (a->containers[k].phase == CONTAINER_RUNNING && a->containers[k].place[0] != '\0')
            return true;
    }
    return false;
}

/* The random faults are mostly over before a lease ends. So an agent with such a task is cut off
 * once more when the cluster has recovered, and may restart in the middle of that. */
uint64_t skep_lease_outage(struct skep *w)
{
    enum { RECOVERY_S = 5, HALF_S_MAX = 45 };

    if (w->s->hosts != NULL)
        return 0;
    if (w->repairs < SKEP_SERVICES + SKEP_AGENTS_MAX)
        return SIM_S;
    uint32_t step = w->outage_steps++;

    if (step == 0)
        return (uint64_t)RECOVERY_S * SIM_S;
    for (uint32_t i = 0; i < w->agent_count && step <= 2; i++) {
        struct skep_agent *a = &w->agents[i];

        if (step == 1 ? !runs_leased_task(a) : !a->cut)
            continue;
        SIM_TRACE(w->s, "agent %u is cut off for long", a->index);
        a->cut = true;
        if (step == 2 && prng_below(&w->agent_prng, 2) == 0) {
            skep_agent_stop(a, false);
            skep_agent_start(a);
        }
        return prng_range(&w->agent_prng, SIM_S, (uint64_t)HALF_S_MAX * SIM_S);
    }
    for (uint32_t i = 0; i < w->agent_count; i++)
        w->agents[i].cut = false;
    return 0;
}

/* ---- W1 ---- */

void skep_lease_name_place(struct skep_container *c, const struct task_entry *en)
{
    const Skep__TaskAssignment *as = en != NULL ? en->assignment : NULL;

    /* Slot 0 is also that of every task of a global service. */
    if (as != NULL && as->task->slot != 0 && task_lease_terms(as->spec).stop_ms != 0)
        (void)snprintf(c->place, sizeof(c->place), "%s.%u", as->service_name,
                       (unsigned)as->task->slot); /* fits */
}

/* The managers wait at least this much longer than a lease lasts. */
enum { MARGIN_US = 2 * SIM_S };

/* Tells whether a slow agent's last turn was longer ago than the managers allow for. */
static bool is_frozen(const struct skep_agent *a)
{
    uint64_t now_us = a->s->now_us;

    return now_us < a->slow_until_us &&
           a->turn_us - (a->slow_until_us - now_us) % a->turn_us > MARGIN_US;
}

void skep_lease_check_start(struct skep_agent *a, const struct skep_container *c)
{
    const struct skep *w = skep_of(a->s);

    for (uint32_t i = 0; c->place[0] != '\0' && i < w->agent_count; i++) {
        const struct skep_agent *b = &w->agents[i];

        /* Nothing stops a container while its agent is not running. The wait after a node's removal
         * counts from a stored wall-clock time, and these clocks jump by years. */
        if (!b->up || is_frozen(b) || store_node(w->view.store, b->node_id) == NULL)
            continue;
        for (uint32_t k = 0; k < SKEP_CONTAINERS_MAX; k++) {
            const struct skep_container *other = &b->containers[k];

            if (other != c && other->phase == CONTAINER_RUNNING &&
                strcmp(other->place, c->place) == 0)
                sim_fail(a->s, "W1: task %s starts on agent %u while task %s runs on agent %u",
                         c->task_id, a->index, other->task_id, b->index);
        }
    }
}
