/* Judges one slot in a rolling update: it has to be replaced, is on its way, stood the test, or
 * failed. A slot stood the test when a task of the new spec stayed up for the monitor period,
 * whatever created that task: the replacement of a task that was drained, or lost with its node, is
 * monitored like its predecessor.
 *
 * Waiting for a node says something of the spec only where the update took a task away for it. What
 * else finds none (a replica more than there is room for, a node that was drained) is not waited
 * for without end, but shows nothing either. */
#include "managerd/model/spec.h"
#include "managerd/model/volume_moves.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"

#define UNPLACED_NS ((int64_t)ORCHESTRATOR_UNPLACED_MS * 1000000)

static bool ended_early(const struct pass *p, const struct rollout *r, const Skep__Task *t)
{
    int64_t ran_ns = t->status->applied_at - t->running_at; /* negative: the clock went back */

    return task_ended_itself(t) &&
           (t->running_at == 0 ||
            (ran_ns >= 0 &&
             !pass_lasted(p, t->running_at, t->status->applied_at, r->config->monitor)));
}

/* A task that is only reported as unhealthy fails an update as one that is stopped for it would. A
 * migration does not: it often has the image of a server, and with it a check that cannot pass. */
static bool sickened_early(const struct pass *p, const struct rollout *r, const Skep__Task *t)
{
    return t->status->unhealthy &&
           (t->running_at == 0 ||
            !pass_lasted(p, t->running_at, t->unready_at, r->config->monitor)) &&
           !dependency_must_complete(p);
}

/* Tells whether t ended by itself after the monitor period. Stopped tasks do not count: the time at
 * which they stopped is unknown, e.g. when their node was cut off. */
static bool ended_late(const struct pass *p, const struct rollout *r, const Skep__Task *t)
{
    return task_ended_itself(t) && t->running_at != 0 &&
           pass_lasted(p, t->running_at, t->status->applied_at, r->config->monitor);
}

/* Tells whether t has waited too long for a node. Allows time for the old task to release its
 * resources; a task left by the previous update gets the full time again. */
static bool unplaced(struct pass *p, const struct rollout *r, const Skep__Task *t)
{
    int64_t wait = MAX(r->config->monitor, UNPLACED_NS) + service_stop_limit_ns(p->service->spec);
    const Skep__UpdateStatus *status = p->service->update_status;

    if (task_is_assigned(t) || !task_is_wanted(t))
        return false;
    /* Each by itself: of two times by different clocks the later one says nothing. */
    bool late = r->config->progress_deadline != 0
                    ? deadline_missed(p, r->config, t)
                    : pass_waited(p, t->meta->created_at, wait) &&
                          (status == NULL || pass_waited(p, status->started_at, wait));

    if (!late || !volume_moves_for(p->env->store, t))
        return late;
    if (!p->env->no_scheduled_runs) /* a plan would poll a stalled move without end */
        p->wake_ms = MIN(p->wake_ms, p->env->now_ms + ORCHESTRATOR_UNPLACED_MS);
    return false;
}

/* Returns the newest task that the update made. */
static const Skep__Task *updated_task(struct pass *p, const struct slot *s)
{
    for (size_t i = s->task_count; i-- > 0;) {
        if (s->tasks[i]->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED &&
            service_task_in_update(p, s->tasks[i]))
            return s->tasks[i];
    }
    return NULL;
}

static bool has_version(struct pass *p, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        if (service_task_in_update(p, s->tasks[i]))
            return true;
    }
    return false;
}

/* Tells whether a task of this version has ended in s after the monitor period. */
static bool has_stood(struct pass *p, const struct rollout *r, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        if (service_task_in_update(p, s->tasks[i]) && ended_late(p, r, s->tasks[i]))
            return true;
    }
    return false;
}

static bool is_done(const struct pass *p, const Skep__Task *t)
{
    return t->status->state == SKEP__TASK_STATE__TASK_COMPLETE &&
           service_may_exit(p->service->spec);
}

static const Skep__Task *early_failure(struct pass *p, const struct rollout *r,
                                       const struct slot *s, const Skep__Task *updated)
{
    const Skep__Task *failure = NULL;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (service_task_in_update(p, t) && !is_done(p, t) && ended_early(p, r, t) &&
            (r->whole || (updated != NULL && t->attempt >= updated->attempt)))
            failure = t;
    }
    if (failure != NULL || s->clean == NULL)
        return failure;
    if (sickened_early(p, r, s->clean) && !has_stood(p, r, s))
        return s->clean;
    if (task_is_assigned(s->clean))
        return !has_stood(p, r, s) && deadline_missed(p, r->config, s->clean) ? s->clean : NULL;
    return s->clean->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED && unplaced(p, r, s->clean) ? s->clean
                                                                                          : NULL;
}

/* Tells whether the slot's running task, or an ended task of this version, stayed up for the
 * monitor period. A completed task that is not stale, and that the restart policy leaves finished,
 * also counts: it has done its work. */
static bool stood_test(struct pass *p, const struct rollout *r, const struct slot *s)
{
    const Skep__Task *up = s->clean;

    if (up != NULL && up->running_at != 0 && !up->status->unready &&
        pass_overdue(p, up->running_at, r->config->monitor))
        return true;
    if (has_stood(p, r, s))
        return true;
    return s->finished && slot_newest(s)->status->state == SKEP__TASK_STATE__TASK_COMPLETE &&
           !service_task_stale(p, slot_newest(s));
}

/* Tells whether the slot has a task of an older spec (alive, dead or finished), and neither has a
 * task of the current spec nor gets one by a restart. */
static bool slot_stale(struct pass *p, const struct slot *s, const Skep__Task *updated)
{
    if (s->touched || s->clean != NULL || (s->successor != NULL && !s->successor->move->heals))
        return false;
    if (s->finished)
        return service_task_stale(p, slot_newest(s));
    bool stale = false;
    for (size_t i = 0; i < s->task_count; i++) {
        if (!task_is_wanted(s->tasks[i]))
            continue;
        if (!service_task_stale(p, s->tasks[i]) && (s->stale_count == 0 || updated != NULL))
            return false; /* the restart supervisor's: it died, or lost its node */
        stale |= service_task_stale(p, s->tasks[i]);
    }
    return stale;
}

/* Returns when the task started running, or else when it ended; 0: neither yet. */
static int64_t settled_at(const Skep__Task *t)
{
    if (t->running_at != 0)
        return t->running_at;
    return task_has_ended(t) ? t->status->applied_at : 0;
}

/* Keeps a slot that failed or stood the test busy for the rest of the update delay. Times count
 * from `made`, the task that the update made: counting from its successors would never end if each
 * of them exits after a while. */
static void wait_out(struct pass *p, const struct rollout *r, const Skep__Task *made,
                     struct progress *g)
{
    int64_t at = made != NULL ? settled_at(made) : 0;

    g->busy = at != 0 && !pass_elapsed(p, at, r->config->delay);
    g->watched = at != 0 && !pass_elapsed(p, at, r->config->monitor);
}

/* Tells whether the last task that has ended in s had the current spec, and failed. */
static bool failed_last(struct pass *p, const struct slot *s)
{
    for (size_t i = s->task_count; i-- > 0;) {
        const Skep__Task *t = s->tasks[i];

        if (task_has_ended(t))
            return task_ended_itself(t) && !is_done(p, t) && !service_task_stale(p, t);
    }
    return false;
}

/* Judges a slot in which no task has failed and none has stayed up long enough yet. */
static void look_on(struct pass *p, const struct rollout *r, const struct slot *s, bool made,
                    struct progress *g)
{
    const Skep__Task *t = s->clean, *last = slot_newest(s);

    if (t != NULL && unplaced(p, r, t))
        g->missing = t;
    else if (t == NULL && (s->away || s->unreachable != NULL) &&
             pass_waited(p, last->status->applied_at, UNPLACED_NS))
        g->missing = last;
    g->watched = g->missing == NULL;
    g->busy = g->watched && made && !s->away &&
              (t == NULL || t->running_at == 0 || t->status->unready ||
               !pass_elapsed(p, t->running_at, r->config->delay));
    g->failing = g->watched && !made && !s->away && failed_last(p, s);
}

/* Tells whether a drain has taken the update's task away, and is done with the slot. */
static bool was_withdrawn(const struct pass *p, const struct slot *s, const Skep__Task *updated)
{
    const Skep__Task *old = handover_serving(p, s);

    return s->wanted_count == 1 && old != NULL && !drain_keeps(p, old) &&
           !unfit_hands_over(p, old) && !task_ended_itself(updated);
}

struct progress slot_progress(struct pass *p, const struct rollout *r, const struct slot *s)
{
    const Skep__Task *updated = updated_task(p, s), *made = updated;
    struct progress g = { .concerned = updated != NULL };

    /* In the middle of an update only the scale may have changed: its tasks go on being counted. */
    if (made == NULL && s->clean != NULL && s->clean->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED)
        made = s->clean;
    if (made == NULL && !r->whole) {
        g.stale = !s->away && slot_stale(p, s, NULL);
        return g;
    }
    if (s->away && (!r->whole || !has_version(p, s)))
        return (struct progress){ 0 }; /* the update has not touched this slot */
    g.failure = early_failure(p, r, s, updated);
    g.stood = g.failure == NULL && stood_test(p, r, s);
    if (g.failure != NULL || g.stood) {
        wait_out(p, r, made, &g);
        return g;
    }
    if (!s->away && (r->active || updated == NULL || was_withdrawn(p, s, updated)))
        g.stale = slot_stale(p, s, updated) || (r->whole && s->finished && !s->touched);
    if (!g.stale)
        look_on(p, r, s, made != NULL, &g);
    return g;
}
