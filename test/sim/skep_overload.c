/* Checks that overload only slows a cluster down. The rules use what the simulator delivered, and
 * none of the dispatcher's records. SL1 always holds. For the others, the leader of a cluster that
 * has converged is overloaded, so that no other fault explains what happens.
 *
 *   SL1  A node whose heartbeats arrive at the leader's host is never Down.
 *   SL2  A leader's slowness ends no session and replaces no task.
 *   SL3  A dead host becomes Down, also while the leader is slow.
 *   SL4  The cluster converges after the overload, with all nodes Ready. */
#include <string.h>

#include "test/sim/skep.h"

enum {
    SILENCE_US_MIN = 14 * SIM_S, /* three heartbeat periods on the fastest clock */
    SILENCE_US_MAX = 20 * SIM_S, /* and on the slowest, with time to notice */
    PROMPT_US = SIM_S / 2,       /* a lag that delays no verdict */
    OVERLOAD_US_MIN = 20 * SIM_S,
    OVERLOAD_US_MAX = 60 * SIM_S,
    AFTERMATH_US = 3 * SIM_S, /* SL2 holds this much longer */
    COMMIT_WRITES = 20,       /* generous for a few commits */
};

static bool has_state(const Skep__Node *node, Skep__NodeState state)
{
    return node != NULL && node->status != NULL && node->status->state == state;
}

static const struct skep_agent *agent_of(const struct skep *w, const char *node_id)
{
    for (uint32_t i = 0; i < w->agent_count; i++) {
        if (strcmp(w->agents[i].node_id, node_id) == 0)
            return &w->agents[i];
    }
    return NULL;
}

/* ---- SL1 ---- */

/* An agent may be waiting for the answer to its last call. So its silence begins when the
 * leader reads a call, and ends when the next one arrives. */
static void check_down(struct skep *w, uint32_t leader, const Skep__Node *node)
{
    const struct replica *m = w->s->nodes[leader].machine;
    const struct skep_agent *a = agent_of(w, node->id);

    if (a == NULL || !has_state(node, SKEP__NODE_STATE__NODE_DOWN) ||
        has_state(store_node(m->store, node->id), SKEP__NODE_STATE__NODE_DOWN))
        return;
    uint64_t from_us = MAX(a->read_us[leader], w->elected_us[leader]);
    uint64_t to_us = MAX(from_us, skep_slow_unread_since_us(w, leader, a->index));

    if (to_us - from_us < SILENCE_US_MIN)
        sim_fail(w->s, "SL1: node %u marks agent %u Down, which was silent for %u ms", leader,
                 a->index, (unsigned)((to_us - from_us) / SIM_MS));
}

/* Judges proposals, not commits: a node may return while its entry is being committed. */
void skep_overload_proposing(struct sim *s, uint32_t node, const struct raft_data *data)
{
    Skep__Transaction *tx = skep__transaction__unpack(NULL, data->size, data->bytes);

    for (size_t i = 0; tx != NULL && i < tx->n_actions; i++) {
        const Skep__StoreAction *action = tx->actions[i];

        if (action->action_case == SKEP__STORE_ACTION__ACTION_UPDATE &&
            action->update->object_case == SKEP__OBJECT__OBJECT_NODE)
            check_down(skep_of(s), node, action->update->node);
    }
    skep__transaction__free_unpacked(tx, NULL);
}

/* ---- SL2 ---- */

/* Long stalls and slow disks cost a leader its office, and sessions end with that. */
static bool keeps_leader(const struct skep *w)
{
    return skep_leader(w) == (int)w->overload.leader &&
           w->s->oracle.leader_changes == w->overload.leader_changes;
}

static bool is_protected(const struct skep *w, const struct skep_agent *a)
{
    return w->overload.stage == SKEP_OVERLOAD_RUNS && a != NULL && w->overload.healthy[a->index] &&
           keeps_leader(w);
}

void skep_overload_session_ends(const struct skep_agent *a, int rc)
{
    if (is_protected(skep_of(a->s), a))
        sim_fail(a->s, "SL2: the session of agent %u ends under a slow leader: %s", a->index,
                 rc == 0 ? "it opened another" : err_str(rc));
}

void skep_overload_change(struct skep *w, const struct store_event *ev)
{
    const Skep__Task *before = (const Skep__Task *)ev->before;
    const Skep__Task *after = (const Skep__Task *)ev->after;

    if (ev->kind != SKEP__KIND__KIND_TASK || before == NULL ||
        before->desired_state != SKEP__TASK_STATE__TASK_RUNNING ||
        (after != NULL && after->desired_state == before->desired_state))
        return;
    const struct skep_agent *a = agent_of(w, before->node_id);

    /* A task that has ended is replaced, also if its lease ran out. */
    if (before->status->state == SKEP__TASK_STATE__TASK_RUNNING && is_protected(w, a))
        sim_fail(w->s, "SL2: task %s on agent %u is replaced under a slow leader", before->id,
                 a->index);
}

/* ---- the overload, SL3 and SL4 ---- */

static void kill_host(struct skep *w, struct skep_agent *a)
{
    const struct skep_slow *slow = &w->slow[w->overload.leader];
    uint64_t now_us = w->s->now_us;

    skep_agent_stop(a, true);
    w->overload.dead = a;
    /* The leader's deadlines stretch with its lag, until the overload ends. */
    uint64_t late_us = slow->lag_us + 2 * slow->stall_us;
    uint64_t stretched_us = SILENCE_US_MAX * MAX(late_us, (uint64_t)PROMPT_US) / PROMPT_US;

    w->overload.down_by_us = MIN(now_us + stretched_us, slow->until_us + SILENCE_US_MAX) +
                             COMMIT_WRITES * (uint64_t)w->s->rates.disk_us;
}

static void begin(struct skep *w, uint32_t leader)
{
    struct skep_overload *o = &w->overload;
    uint64_t duration_us = prng_range(&w->slow_prng, OVERLOAD_US_MIN, OVERLOAD_US_MAX);
    struct skep_agent *victim = &w->agents[prng_below(&w->slow_prng, w->agent_count)];
    uint64_t fate = prng_below(&w->slow_prng, 4);

    *o = (struct skep_overload){ .stage = SKEP_OVERLOAD_RUNS,
                                 .leader = leader,
                                 .leader_changes = w->s->oracle.leader_changes };
    skep_slow_manager(w, leader, duration_us);
    if (fate == 0 && store_node(w->view.store, victim->node_id) != NULL)
        kill_host(w, victim);
    if (fate == 1)
        skep_slow_agent(w, victim, duration_us);
    for (uint32_t i = 0; i < w->agent_count; i++) {
        const struct skep_agent *a = &w->agents[i];

        o->healthy[i] = a->up && a->manager == (int)leader && a->broken_until_us < w->s->now_us &&
                        a->slow_until_us < w->s->now_us &&
                        store_node(w->view.store, a->node_id) != NULL;
    }
}

bool skep_overload_runs(struct skep *w)
{
    struct skep_overload *o = &w->overload;

    if (o->stage != SKEP_OVERLOAD_RUNS)
        return false;
    if (o->dead != NULL &&
        !has_state(store_node(w->view.store, o->dead->node_id), SKEP__NODE_STATE__NODE_DOWN)) {
        /* A new leader counts anew, and has as long as the cluster has to converge. */
        if (w->s->now_us > o->down_by_us && keeps_leader(w))
            sim_fail(w->s, "SL3: the dead host of agent %u is not Down in time", o->dead->index);
        return true;
    }
    if (w->s->now_us < w->slow[o->leader].until_us + AFTERMATH_US)
        return true;
    SIM_TRACE(w->s, "the overload is over%s", keeps_leader(w) ? "" : ", after an election");
    o->stage = SKEP_OVERLOAD_OVER;
    if (o->dead != NULL)
        skep_agent_start(o->dead);
    return false;
}

bool skep_overload_settled(struct skep *w, struct err *e)
{
    int leader = skep_leader(w);

    for (uint32_t i = 0; i < w->agent_count; i++) {
        const struct skep_agent *a = &w->agents[i];
        const Skep__Node *node = store_node(w->view.store, a->node_id);

        if (node != NULL && (leader < 0 || a->manager != leader ||
                             !has_state(node, SKEP__NODE_STATE__NODE_READY))) {
            (void)err_set(e, ERR_INTERNAL, "SL4: agent %u is not Ready with the leader", i);
            return false;
        }
    }
    if (w->overload.stage != SKEP_OVERLOAD_DUE)
        return true;
    if (leader >= 0 && w->slow[leader].until_us + AFTERMATH_US < w->s->now_us)
        begin(w, (uint32_t)leader);
    return false;
}
