/* Works out what the tasks of a slot amount to, before a mode acts on the slot. */
#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* Tells whether up-to-date task a is kept rather than b: the more advanced task stays, or the newer
 * one on a tie. */
static bool better(const Skep__Task *a, const Skep__Task *b)
{
    if (b != NULL && task_serves(a) != task_serves(b))
        return task_serves(a);
    return b == NULL || a->status->state >= b->status->state;
}

/* A global slot whose task was stopped or given up with its node starts again when the node is
 * back. DEVIATION: SwarmKit's restart condition "none" then leaves the node without a task. */
static bool slot_finished(struct pass *p, const struct slot *s)
{
    const Skep__Task *t = NULL;

    for (size_t i = s->task_count; t == NULL && i-- > 0;) {
        if (s->tasks[i]->desired_state < SKEP__TASK_STATE__TASK_REMOVE)
            t = s->tasks[i];
    }
    if (t == NULL || task_stopped_before_start(p, t) || !restart_finished(p, s, t))
        return false;
    return s->node_id == NULL || task_ended_itself(t);
}

void slot_judge(struct pass *p, struct slot *s)
{
    size_t living_count = 0;

    if (s->task_count > 0 && resume_excuses(p, slot_newest(s)))
        s->excused = slot_newest(s);
    s->prompt = resume_skips_delay(p, s) ? slot_newest(s) : NULL;
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (!task_is_wanted(t))
            continue;
        s->wanted_count++;
        drain_watch(p, t);
        living_count += !task_has_ended(t);
        if (task_has_ended(t)) {
            if (!restart_hold_over(p, s, t))
                s->parked = t;
        } else if (task_lost(p, t)) {
            if (living_count == 1 && handover_may_return(p, t))
                s->unreachable = t;
            continue;
        } else if (service_task_stale(p, t)) {
            s->stale_count++;
        } else if (better(t, s->clean)) {
            s->clean = t;
        }
        s->running |= task_serves(t);
    }
    s->finished = s->wanted_count == 0 && slot_finished(p, s);
}
