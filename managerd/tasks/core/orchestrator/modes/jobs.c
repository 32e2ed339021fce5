/* Orchestrates jobs, whose tasks run to completion once per iteration. Every change of the service
 * begins a new iteration; running tasks of older iterations are removed, ended ones become history.
 * swarmkit manager/orchestrator/jobs.
 *
 * DEVIATION: the history of a slot, or of a node, is as long as that of other services; SwarmKit
 * keeps that of replicated jobs for ever, and none of global ones. DEVIATION: a slot whose attempts
 * are used up is not made good for by another slot, so a job never runs more often than completions
 * plus allowed failures; the limit also holds for global jobs.
 */
#include <string.h>

#include "managerd/tasks/core/orchestrator/modes/modes.h"

static const struct task_plan first_try = { .cause = SKEP__TASK_CAUSE__CAUSE_CREATED,
                                            .desired = SKEP__TASK_STATE__TASK_COMPLETE };

static bool is_current(const struct pass *p, const Skep__Task *t)
{
    return t->job_iteration == p->service->job_iteration && !task_stopped_before_start(p, t) &&
           t->desired_state < SKEP__TASK_STATE__TASK_REMOVE;
}

/* Takes the tasks of older iterations out of s. The last `limit` that have ended stay in the store,
 * with their logs. So does a migration's last completion, as in the reaper. */
static void hide_old(struct pass *p, struct slot *s, size_t limit, bool slot_exists)
{
    size_t old = 0, current = 0, completions = 0;

    for (size_t i = s->task_count; i-- > 0 && pass_room(p);) {
        const Skep__Task *t = s->tasks[i];
        bool ended = task_has_ended(t) && t->desired_state < SKEP__TASK_STATE__TASK_REMOVE;
        bool last_completion = task_completed(t) && completions++ == 0;

        if (is_current(p, t))
            continue;
        if (!ended || !slot_exists ||
            (++old > limit && !(last_completion && dependency_must_complete(p))))
            reaper_discard(p, t);
    }
    s->attempts_before = s->task_count > 0 ? slot_newest(s)->attempt : 0;
    for (size_t i = 0; i < s->task_count; i++) {
        if (is_current(p, s->tasks[i]))
            s->tasks[current++] = s->tasks[i];
    }
    s->task_count = current;
}

/* Completed once is enough, also when another task was already on its way: the node of the first
 * was thought to be lost. */
static void stop_others(struct pass *p, struct slot *s)
{
    for (size_t i = 0; i < s->task_count && pass_room(p); i++) {
        if (task_is_wanted(s->tasks[i]) && !task_has_ended(s->tasks[i]))
            pass_desire(p, s->tasks[i], SKEP__TASK_STATE__TASK_SHUTDOWN);
    }
}

/* Something in it runs or will. */
static bool slot_active(const struct slot *s)
{
    return s->clean != NULL || s->parked != NULL || s->stale_count > 0 || s->unreachable != NULL;
}

/* ---- replicated jobs ---- */

/* Restarts what failed; returns how many slots are at work after that. */
static size_t tend_slots(struct pass *p)
{
    uint64_t total = p->service->spec->replicated_job->total_completions;
    size_t active = 0, limit = reaper_limit(p);

    for (size_t i = 0; i < p->slot_count; i++) {
        struct slot *s = &p->slots[i];

        hide_old(p, s, limit, s->number < total);
        slot_judge(p, s);
        if (slot_completed_task(s) != NULL) {
            stop_others(p, s);
            continue;
        }
        replace_ended(p, s);
        active += slot_active(s) || s->touched;
    }
    return active;
}

void replicated_job_pass(struct pass *p)
{
    const Skep__ReplicatedJobMode *job = p->service->spec->replicated_job;
    size_t at = 0;

    slots_gather(p, false);
    size_t active = tend_slots(p);
    for (uint64_t number = 0; number < job->total_completions && active < job->max_concurrent;
         number++) {
        struct slot fresh = { .number = number };

        while (at < p->slot_count && p->slots[at].number < number)
            at++;
        bool known = at < p->slot_count && p->slots[at].number == number;
        if (known && p->slots[at].task_count > 0)
            continue; /* at work, completed, or given up */
        if (!pass_room(p) || !pace_admit(p))
            return;
        new_task(p, known ? &p->slots[at] : &fresh, &first_try);
        active++;
    }
    reaper_slots(p);
}

/* ---- global jobs ---- */

static bool node_ready(const struct pass *p, const Skep__Node *node)
{
    return node_is_ready(node) &&
           node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE &&
           service_fits_node(p, node);
}

/* Discards the slot's incomplete tasks: the node gets a new task when it is back. */
static void give_up(struct pass *p, struct slot *s)
{
    s->touched = true;
    for (size_t i = 0; i < s->task_count && pass_room(p); i++) {
        if (s->tasks[i]->status->state != SKEP__TASK_STATE__TASK_COMPLETE)
            reaper_discard(p, s->tasks[i]);
    }
}

static void tend_node(struct pass *p, struct slot *s, const Skep__Node *node)
{
    if (slot_completed_task(s) != NULL)
        stop_others(p, s);
    else if ((s->unreachable != NULL || (s->clean != NULL && drain_keeps(p, s->clean))) &&
             service_fits_node(p, node))
        return; /* the task may come back with its host, or finish before the drain's deadline */
    else if (!node_usable(node) || !service_fits_node(p, node))
        give_up(p, s);
    else if (s->task_count > 0)
        replace_ended(p, s);
    else if (node_ready(p, node) && pass_room(p) && pace_admit(p))
        new_task(p, s, &first_try);
}

void global_job_pass(struct pass *p)
{
    const struct store *store = p->env->store;
    const ProtobufCMessage *o = store_first(store, SKEP__KIND__KIND_NODE);
    size_t at = 0, limit = reaper_limit(p);

    slots_gather(p, true);
    for (size_t i = 0; i < p->slot_count; i++) {
        struct slot *s = &p->slots[i];

        hide_old(p, s, limit, store_node(p->env->store, s->node_id) != NULL);
        slot_judge(p, s);
    }
    while ((o != NULL || at < p->slot_count) && pass_room(p)) {
        struct slot *s = at < p->slot_count ? &p->slots[at] : NULL;
        int order = o == NULL ? -1 : s == NULL ? 1 : strcmp(s->node_id, object_id(o));
        struct slot fresh = { .node_id = o != NULL ? object_id(o) : NULL };

        if (order <= 0)
            at++;
        if (order < 0) {
            reaper_discard_slot(p, s);
            continue;
        }
        tend_node(p, order > 0 ? &fresh : s, (const Skep__Node *)o);
        o = store_next(store, o);
    }
    reaper_slots(p);
}
