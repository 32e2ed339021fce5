/* Checks the limits of updates: canaries and the progress deadline; and the restart back-off. */
#include <string.h>

#include "common/message.h"
#include "common/text.h"
#include "managerd/model/release.h"
#include "test/sim/cluster_internal.h"

/* A new leader waits for reports, and decisions take a while to be applied. */
#define SLACK_NS (20 * TEXT_NS_PER_S)

static bool same_slot(const Skep__Task *a, const Skep__Task *b)
{
    return a->slot == b->slot && (a->slot != 0 || strcmp(a->node_id, b->node_id) == 0);
}

static bool has_new_spec(const struct world *w, const Skep__Service *s, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(w->store, t);

    return t->spec_version > s->previous_spec_version && r != NULL &&
           message_equal(&r->spec->task->base, &s->spec->task->base) &&
           message_equal(&r->spec->endpoint->base, &s->spec->endpoint->base);
}

/* O15: before its promotion, an update gives new tasks to at most `canary` slots. */
int cluster_rules_canary(const struct world *w, const struct store_event *ev, struct err *e)
{
    const Skep__Task *t = (const Skep__Task *)ev->after, *counted = NULL;
    struct store_iter it;
    uint64_t others = 0;

    if (ev->kind != SKEP__KIND__KIND_TASK || ev->action != STORE_CREATE)
        return 0;
    const Skep__Service *s = store_service(w->store, t->service_id);

    if (s == NULL || s->update_status == NULL || !s->update_status->canary_pending ||
        t->spec_version != s->meta->spec_version)
        return 0;
    const Skep__Revision *proven = release_proven(w->store, s);

    if (t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED &&
        !release_can_run(w->store, proven != NULL ? proven->spec : s->previous_spec))
        return 0; /* the operator has destroyed what the proven version needs */
    for (const Skep__Task *o = store_service_tasks(w->store, s->id, &it); o != NULL;
         o = store_iter_next(&it)) {
        if (o == t)
            continue;
        if (same_slot(o, t) && o->spec_version > s->previous_spec_version)
            return 0; /* the slot is no further canary */
        if (o->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN && has_new_spec(w, s, o) &&
            (counted == NULL || !same_slot(o, counted))) {
            counted = o;
            others++;
        }
    }
    return others < s->spec->update->canary
               ? 0
               : err_set(e, ERR_INTERNAL, "O15: task %s is one canary too many", t->id);
}

static bool is_overdue(const struct world *w, const Skep__Service *s, const Skep__Task *t)
{
    int64_t since = MAX(t->meta->created_at, s->update_status->started_at);

    return t->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED && !t->awaits_dependencies &&
           t->spec_version == s->meta->spec_version && t->running_at == 0 &&
           t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN &&
           w->wall_ns - since > s->spec->update->progress_deadline + SLACK_NS;
}

/* O16: an update that tolerates no failure does not outlast a task that has missed its deadline. */
int cluster_rules_deadline(const struct world *w, struct err *e)
{
    for (const ProtobufCMessage *m = store_first(w->store, SKEP__KIND__KIND_SERVICE); m != NULL;
         m = store_next(w->store, m)) {
        const Skep__Service *s = (const Skep__Service *)m;
        const Skep__UpdateConfig *u = s->spec->update;
        struct store_iter it;

        if (s->update_status == NULL ||
            s->update_status->state != SKEP__UPDATE_STATUS__STATE__UPDATING ||
            s->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
            s->spec->n_depends_on > 0 || s->spec->task->network_of[0] != '\0' ||
            u->progress_deadline == 0 ||
            u->failure_action == SKEP__UPDATE_FAILURE_ACTION__FAILURE_CONTINUE)
            continue;
        for (const Skep__Task *t = store_service_tasks(w->store, s->id, &it); t != NULL;
             t = store_iter_next(&it)) {
            if (is_overdue(w, s, t))
                return err_set(e, ERR_INTERNAL, "O16: the update still waits for task %s", t->id);
        }
    }
    return 0;
}

static bool has_default_restarts(const Skep__Service *s)
{
    const Skep__RestartPolicy *r = s->spec->task->restart;

    return r->delay == 5 * TEXT_NS_PER_S && !s->spec->fixed_restart_delay && r->max_attempts == 0;
}

static bool failed_soon(const Skep__Task *t)
{
    return (t->status->state == SKEP__TASK_STATE__TASK_FAILED ||
            t->status->state == SKEP__TASK_STATE__TASK_REJECTED) &&
           (t->running_at == 0 || t->status->applied_at - t->running_at < SLACK_NS);
}

/* Counts the tasks of t's version that failed soon after their start, directly before t. */
static uint32_t failures_before(const struct world *w, const Skep__Task *t)
{
    struct store_iter it;
    uint32_t count = 0;

    for (const Skep__Task *o = store_service_tasks(w->store, t->service_id, &it); o != NULL;) {
        if (same_slot(o, t) && o->attempt + 1 == t->attempt && o->spec_version == t->spec_version &&
            t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED && failed_soon(o)) {
            count++;
            t = o;
            o = store_service_tasks(w->store, t->service_id, &it);
        } else {
            o = store_iter_next(&it);
        }
    }
    return count;
}

/* B1: with the default delay, a task starts no sooner than 5, 10, 20, 40 or 60 seconds after the
 * failures in a row before it. */
int cluster_rules_backoff(const struct world *w, const struct store_event *ev, struct err *e)
{
    static const int64_t delays_s[] = { 0, 5, 10, 20, 40, 60 };
    const Skep__Task *before = (const Skep__Task *)ev->before, *t = (const Skep__Task *)ev->after;

    if (ev->kind != SKEP__KIND__KIND_TASK || ev->action != STORE_UPDATE ||
        before->desired_state != SKEP__TASK_STATE__TASK_READY ||
        t->desired_state != SKEP__TASK_STATE__TASK_RUNNING)
        return 0;
    const Skep__Service *s = store_service(w->store, t->service_id);

    if (s == NULL || t->spec_version != s->meta->spec_version || !has_default_restarts(s))
        return 0;
    uint32_t failures = MIN(failures_before(w, t), (uint32_t)ARRAY_LEN(delays_s) - 1);

    /* Leaders' clocks differ, so the first delays are too short to be judged. */
    if (delays_s[failures] * TEXT_NS_PER_S <= SLACK_NS ||
        w->wall_ns - t->meta->created_at >= delays_s[failures] * TEXT_NS_PER_S - SLACK_NS)
        return 0;
    return err_set(e, ERR_INTERNAL, "B1: task %s starts too soon after %u failures", t->id,
                   failures);
}

int world_service_promote(struct world *w, const char *name, bool force)
{
    Skep__ServicePromoteRequest request = SKEP__SERVICE_PROMOTE_REQUEST__INIT;

    request.ref = (char *)name;
    request.force = force;
    return world_change(w, control_service_promote, &request.base);
}
