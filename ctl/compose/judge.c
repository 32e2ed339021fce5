#include "ctl/compose/judge.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

static Skep__TaskState state_of(const Skep__Task *t)
{
    if (t->status != NULL && t->status->unready) /* as if it had not been ready yet */
        return MIN(t->status->state, SKEP__TASK_STATE__TASK_STARTING);
    return t->status != NULL ? t->status->state : SKEP__TASK_STATE__TASK_NEW;
}

static bool is_wanted(const Skep__Task *t)
{
    return t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
}

static bool is_alive(const struct judged_task *j)
{
    return state_of(j->task) <= SKEP__TASK_STATE__TASK_RUNNING && !j->node_down;
}

static bool has_failed(const Skep__Task *t)
{
    return (state_of(t) == SKEP__TASK_STATE__TASK_FAILED && !t->status->evicted) ||
           state_of(t) == SKEP__TASK_STATE__TASK_REJECTED;
}

static bool changed_after(const Skep__Task *t, uint64_t version)
{
    return t->meta != NULL && t->meta->version > version;
}

static bool is_job(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

static bool is_global(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

/* Tells whether a task that exits with 0 is not restarted. */
static bool may_complete(const Skep__ServiceSpec *spec)
{
    const Skep__RestartPolicy *r = spec->task != NULL ? spec->task->restart : NULL;

    return is_job(spec) || (r != NULL && r->condition != SKEP__RESTART_CONDITION__RESTART_ANY);
}

/* Tells whether a node is working on the task: it pulls, starts or stops it. */
static bool is_moving(const struct judged_task *j)
{
    const Skep__Task *t = j->task;

    if (!is_alive(j) || state_of(t) < SKEP__TASK_STATE__TASK_ASSIGNED)
        return false;
    bool has_process = t->status->container != NULL && t->status->container->pid != 0;
    return !is_wanted(t) ||
           (state_of(t) == SKEP__TASK_STATE__TASK_STARTING &&
            (has_process || t->status->unready)) ||
           (state_of(t) < MIN(t->desired_state, SKEP__TASK_STATE__TASK_RUNNING) &&
            t->status->error[0] == '\0');
}

/* ---- one replica: its tasks, oldest first ---- */

struct replica {
    const struct judged_task *newest; /* of the current spec */
    const Skep__Task *ended;          /* the last of the current spec that ended too early */
    bool moving;
    bool outdated; /* a task of another spec is still wanted */
    bool wanted;
    bool excused;
};

static bool serves(const struct judged_task *j)
{
    return j != NULL && state_of(j->task) == SKEP__TASK_STATE__TASK_RUNNING && is_wanted(j->task) &&
           is_alive(j);
}

static struct replica survey(const struct judged_service *s, const struct judged_task *tasks,
                             size_t count)
{
    struct replica r = { 0 };

    for (const struct judged_task *j = tasks; j < tasks + count; j++) {
        bool exited = state_of(j->task) == SKEP__TASK_STATE__TASK_COMPLETE;

        r.moving |= is_moving(j);
        if (j->task->desired_state >= SKEP__TASK_STATE__TASK_REMOVE)
            continue;
        r.wanted |= is_wanted(j->task) && is_alive(j);
        r.outdated |= is_wanted(j->task) && is_alive(j) && !j->current && !s->held;
        r.excused = s->excuses && j->current &&
                    (r.excused || (j->task->status != NULL && j->task->status->error[0] != '\0'));
        if (s->held ? serves(r.newest) : !j->current)
            continue;
        r.newest = j;
        if (has_failed(j->task) || (exited && !may_complete(s->service->spec)))
            r.ended = j->task;
    }
    return r;
}

static struct verdict judge_failure(const struct judged_service *s, const struct replica *r)
{
    const Skep__Task *t = r->ended;
    /* A successor is made in the transaction that shuts the failed task down. */
    bool given_up = t == r->newest->task && !is_wanted(t);
    bool hopeless = given_up || state_of(t) == SKEP__TASK_STATE__TASK_REJECTED ||
                    (t->restarts + 1 >= JUDGE_ATTEMPTS && changed_after(t, s->calm_since));

    if (hopeless && changed_after(t, s->since))
        return (struct verdict){ .state = VERDICT_FAILED, .task = t };
    if (!given_up &&
        s->service->spec->task->restart->condition == SKEP__RESTART_CONDITION__RESTART_NONE)
        return (struct verdict){ .state = VERDICT_WAITING,
                                 .task = t }; /* for the leader to give up */
    return (struct verdict){ .state = given_up ? VERDICT_WAITING : VERDICT_RETRYING, .task = t };
}

static struct verdict judge_replica(const struct judged_service *s, const struct replica *r)
{
    const Skep__Task *t = r->newest != NULL ? r->newest->task : NULL;
    struct verdict v = { .state = r->moving ? VERDICT_STARTING : VERDICT_WAITING, .task = t };

    if (t == NULL)
        return v;
    bool runs = serves(r->newest);
    bool placed = state_of(t) >= SKEP__TASK_STATE__TASK_ASSIGNED;

    if (r->excused && !runs)
        return (struct verdict){ .state = VERDICT_COMPLETED };
    if (state_of(t) == SKEP__TASK_STATE__TASK_COMPLETE && may_complete(s->service->spec))
        v.state = VERDICT_COMPLETED;
    else if (placed && t->status->unhealthy && is_wanted(t) && is_alive(r->newest) &&
             !s->must_complete)
        v.state = VERDICT_UNHEALTHY;
    else if (runs && !s->must_complete)
        v.state = r->outdated ? VERDICT_STARTING : VERDICT_RUNNING;
    else if (r->ended != NULL && placed &&
             (r->ended == t || t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED))
        return judge_failure(s, r);
    else if (runs)
        v.state = VERDICT_STARTING;
    return v;
}

/* ---- the service ---- */

static int compare_attempts(const Skep__Task *a, const Skep__Task *b)
{
    return a->attempt < b->attempt ? -1 : a->attempt > b->attempt;
}

static int compare_slots(const void *a, const void *b)
{
    const Skep__Task *x = ((const struct judged_task *)a)->task;
    const Skep__Task *y = ((const struct judged_task *)b)->task;

    return x->slot != y->slot ? (x->slot < y->slot ? -1 : 1) : compare_attempts(x, y);
}

static int compare_nodes(const void *a, const void *b)
{
    const Skep__Task *x = ((const struct judged_task *)a)->task;
    const Skep__Task *y = ((const struct judged_task *)b)->task;
    int order = strcmp(x->node_id, y->node_id);

    return order != 0 ? order : compare_attempts(x, y);
}

static size_t replica_end(const struct judged_service *s, size_t at)
{
    const Skep__Task *first = s->tasks[at].task;
    bool global = is_global(s->service->spec);

    while (at < s->task_count && (global ? strcmp(s->tasks[at].task->node_id, first->node_id) == 0
                                         : s->tasks[at].task->slot == first->slot))
        at++;
    return at;
}

/* Returns the number of replicas; for a global service, the least. */
static uint64_t replicas_of(const Skep__ServiceSpec *spec)
{
    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return spec->replicated->replicas;
    return is_global(spec) ? 1 : spec->replicated_job->total_completions;
}

/* Tells whether the managers have paused the update or taken it back. */
static bool update_failed(const struct judged_service *s)
{
    const Skep__UpdateStatus *u = s->service->update_status;
    bool replaced = s->service->meta->spec_version != s->spec_version;

    return u != NULL && (u->state == SKEP__UPDATE_STATUS__STATE__PAUSED ||
                         (replaced && u->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED));
}

static const Skep__Task *last_failure(const struct judged_service *s)
{
    const Skep__Task *last = NULL;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i].task;

        if (t->status != NULL && t->status->error[0] != '\0' &&
            changed_after(t, last != NULL ? last->meta->version : s->since))
            last = t;
    }
    return last;
}

static void judge_replicas(const struct judged_service *s, struct verdict *all)
{
    uint64_t done = 0, wanted = replicas_of(s->service->spec);

    for (size_t at = 0, end; at < s->task_count; at = end) {
        end = replica_end(s, at);
        struct replica r = survey(s, s->tasks + at, end - at);
        struct verdict v = judge_replica(s, &r);
        const Skep__Task *t = r.newest != NULL ? r.newest->task : NULL;

        all->ended &= !r.wanted && (t == NULL || !is_wanted(t) || v.state == VERDICT_COMPLETED);
        if (t != NULL && t->status != NULL && t->status->container != NULL)
            all->exit_code =
                MAX(all->exit_code, MAX(t->status->container->exit_code, has_failed(t)));
        /* Ignores the history of a replica that was scaled away, or of a node that is gone. */
        if (!r.wanted && v.state != VERDICT_COMPLETED && (t == NULL || r.ended != t))
            continue;
        done += v.state <= VERDICT_UNHEALTHY;
        if (v.state > all->state || (v.state == all->state && all->task == NULL)) {
            all->state = v.state;
            all->task = v.task;
        }
    }
    if (all->state <= VERDICT_UNHEALTHY &&
        (done < wanted || (done > wanted && !is_global(s->service->spec)))) {
        *all = (struct verdict){ .state = VERDICT_WAITING };
        for (size_t i = 0; i < s->task_count; i++) {
            if (is_moving(&s->tasks[i]) && !s->tasks[i].task->status->unhealthy)
                all->state = VERDICT_STARTING;
        }
    }
}

struct verdict judge(const struct judged_service *s)
{
    const Skep__UpdateStatus *u = s->service->update_status;
    struct verdict v = { .state = VERDICT_COMPLETED, .ended = s->task_count > 0 };

    if (s->service->spec->schedule != NULL) /* its runs are no part of a start */
        return (struct verdict){ .state = VERDICT_COMPLETED };
    if (s->task_count > 1)
        qsort(s->tasks, s->task_count, sizeof(*s->tasks),
              is_global(s->service->spec) ? compare_nodes : compare_slots);
    judge_replicas(s, &v);
    if (update_failed(s) && !s->only_starts && !s->held &&
        (last_failure(s) != NULL || s->service->meta->version > s->since)) {
        v.state = VERDICT_FAILED;
        v.task = last_failure(s);
    } else if ((v.state == VERDICT_UNHEALTHY || (v.state == VERDICT_RUNNING && s->verify)) &&
               !s->held && u != NULL && u->state == SKEP__UPDATE_STATUS__STATE__UPDATING) {
        v.state = VERDICT_STARTING;
    } else if (v.state == VERDICT_UNHEALTHY && (s->verify || s->must_be_healthy)) {
        v.state = VERDICT_FAILED;
    }
    return v;
}
