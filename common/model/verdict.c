#include "common/model/verdict.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/legacy_text.h"
#include "common/text.h"

/* The managers' longest back-off. A task that has run for this long has recovered. */
#define RECOVERED_NS (60 * TEXT_NS_PER_S)
#define MARGIN_NS (5 * TEXT_NS_PER_S)

struct revision {
    struct revision *next;
    uint64_t spec_version;
    bool outdated;
};

struct judge {
    struct arena *arena;
    const struct verdict_input *in;
    const Skep__Service *service;
    struct revision *revisions;
    struct verdict v;
};

const char *verdict_state_name(enum verdict_state state)
{
    static const char *const names[VERDICT_STATE_COUNT] = {
        "stopped",  "running", "completed",        "scheduled", "rolled-back",   "starting",
        "updating", "waiting", "awaits-promotion", "degraded",  "update-failed", "failed",
    };

    return names[state];
}

enum verdict_health verdict_health(enum verdict_state state)
{
    if (state >= VERDICT_DEGRADED)
        return HEALTH_FAULTY;
    if (state >= VERDICT_STARTING)
        return HEALTH_PENDING;
    return state == VERDICT_STOPPED ? HEALTH_STOPPED : HEALTH_OK;
}

/* ---- one task ---- */

static struct cause cause_of(Skep__Reason reason, const char *text, int64_t since_ns)
{
    return (struct cause){ .reason = reason,
                           .text = text[0] != '\0' ? text : reason_sentence(reason),
                           .since_ns = since_ns };
}

static int64_t changed_at(const Skep__Task *t)
{
    if (t->status != NULL && t->status->applied_at != 0)
        return t->status->applied_at;
    return t->meta != NULL ? t->meta->created_at : 0;
}

static struct cause cause_of_task(const Skep__Task *t)
{
    Skep__Reason reason = task_reason(t);

    if (reason == REASON(NONE) && task_has_ended(t))
        reason = task_completed(t) ? REASON(COMPLETED) : REASON(EVICTED);
    else if (reason == REASON(NONE) && !task_serves(t))
        reason = REASON(STARTING);
    struct cause cause = cause_of(reason, task_error(t), changed_at(t));

    cause.task = t;
    return cause;
}

static bool is_lost(const struct judge *j, const Skep__Task *t)
{
    return t->node_id[0] != '\0' && node_is_lost(j->in->find_node(j->in->data, t->node_id));
}

static bool revision_is_outdated(const struct judge *j, const Skep__Task *t)
{
    const Skep__ServiceSpec *now = j->service->spec, *then = j->in->find_spec(j->in->data, t);

    if (then == NULL || !service_specs_agree(then, now))
        return true;
    /* Only the end of the update tells whether a task may stay under a new placement. */
    return service_update_state(j->service) == SKEP__UPDATE_STATUS__STATE__UPDATING &&
           !message_equal((const ProtobufCMessage *)then->task->placement,
                          (const ProtobufCMessage *)now->task->placement);
}

static bool is_outdated(struct judge *j, const Skep__Task *t)
{
    const Skep__Service *s = j->service;
    struct revision *r = j->revisions;

    if (t->spec_version == s->meta->spec_version || service_is_job(s->spec))
        return false;
    /* A one-shot task runs again only for an update, and a new version of a secret starts none. */
    if (task_completed(t) && s->update_status == NULL && service_may_exit(s->spec) &&
        service_may_complete(s->spec))
        return false;
    while (r != NULL && r->spec_version != t->spec_version)
        r = r->next;
    if (r == NULL) {
        r = ARENA_NEW(j->arena, struct revision);
        *r = (struct revision){ j->revisions, t->spec_version, revision_is_outdated(j, t) };
        j->revisions = r;
    }
    return r->outdated;
}

/* Tells whether a node is working on the task: it pulls, starts or stops it. */
static bool is_moving(const Skep__Task *t)
{
    if (!task_is_on_node(t) || (task_is_wanted(t) && (task_serves(t) || t->status->unhealthy)))
        return false;
    return !task_is_wanted(t) || task_started(t) || t->status->unready ||
           (t->status->state < t->desired_state && t->status->error[0] == '\0');
}

/* ---- one replica ---- */

static bool ended_early(const Skep__Task *t, int64_t *ret_lived_ns)
{
    *ret_lived_ns = t->running_at != 0 ? changed_at(t) - t->running_at : 0;
    return *ret_lived_ns < RECOVERED_NS;
}

/* Tells whether t has yet to show that it does better than the task before it. */
static bool repeats(const Skep__Task *t, const Skep__Task *before, int64_t now_ns)
{
    int64_t lived_ns;

    if (before == NULL || t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED ||
        !task_ended_itself(before))
        return false;
    if (task_state(t) < SKEP__TASK_STATE__TASK_RUNNING)
        return true;
    return t->restarts > 1 && ended_early(before, &lived_ns) &&
           now_ns - t->running_at < lived_ns + MARGIN_NS;
}

static enum replica_state state_of_waiting(Skep__Reason reason)
{
    bool passes = reason == REASON(DEPENDENCY_AWAITED) || reason == REASON(VOLUME_MOVING) ||
                  reason == REASON(DEPENDENCY_UNPROMOTED) || reason == REASON(AWAITS_NODES);

    return passes ? REPLICA_WAITING : REPLICA_BLOCKED;
}

static enum replica_state state_of_ended(const struct judge *j, const Skep__Task *t)
{
    if (task_completed(t) && service_may_complete(j->service->spec))
        return REPLICA_COMPLETED;
    /* A successor is made in the transaction that shuts a task down, or never. */
    if (!task_is_wanted(t))
        return REPLICA_FAILED;
    return task_ended_itself(t) ? REPLICA_RESTARTING : REPLICA_STARTING;
}

static enum replica_state state_of(const struct judge *j, const Skep__Task *t,
                                   const Skep__Task *before)
{
    if (task_has_ended(t))
        return state_of_ended(j, t);
    if (reason_is_dependency(task_reason(t)) || (!task_is_assigned(t) && task_error(t)[0] != '\0'))
        return state_of_waiting(task_reason(t));
    if (is_lost(j, t))
        return REPLICA_LOST;
    if (!task_is_wanted(t))
        return REPLICA_STARTING;
    if (t->status != NULL &&
        (t->status->unhealthy || (t->status->unready && t->status->ready_failure[0] != '\0')))
        return REPLICA_UNHEALTHY;
    if (repeats(t, before, j->in->now_ns))
        return REPLICA_RESTARTING;
    if (task_serves(t))
        return REPLICA_RUNNING;
    return task_error(t)[0] != '\0' ? REPLICA_WAITING : REPLICA_STARTING;
}

struct verdict_replica verdict_of_task(const struct verdict_input *in, const Skep__Task *t,
                                       const Skep__Task *before)
{
    const struct judge j = { .in = in, .service = in->service };
    struct verdict_replica r = { .state = state_of(&j, t, before), .task = t, .before = before };

    r.cause = cause_of_task(r.state == REPLICA_RESTARTING && !task_has_ended(t) ? before : t);
    if (r.state == REPLICA_LOST) {
        const Skep__Node *node = in->find_node(in->data, t->node_id);

        r.cause.reason = REASON(NODE_DOWN);
        if (node != NULL && node->status != NULL)
            r.cause.since_ns = MAX(r.cause.since_ns, node->status->since);
        r.cause.text =
            reason_sentence(node_lacks_engine(node) ? node_reason(node) : r.cause.reason);
    }
    return r;
}

/* Returns the index of the task that stands for a replica. The tasks are sorted oldest first. */
static size_t find_standing(struct judge *j, const Skep__Task **tasks, size_t count)
{
    const Skep__Task *newest = tasks[count - 1];
    bool given_up = task_ended_itself(newest) &&
                    newest->desired_state == SKEP__TASK_STATE__TASK_SHUTDOWN &&
                    newest->move == NULL;

    for (size_t i = count; i-- > 0;) {
        if (!task_is_wanted(tasks[i]))
            continue;
        /* A task that must be replaced does not hide that its successor has failed. */
        if (given_up && !is_outdated(j, newest) &&
            (is_outdated(j, tasks[i]) || is_lost(j, tasks[i])))
            break;
        return i;
    }
    return count - 1;
}

/* Tells whether the replica for which t stands is not meant to exist, or gets a fresh start. */
static bool is_history(struct judge *j, const Skep__Task *t)
{
    const Skep__Service *s = j->service;
    bool completed = task_completed(t) && service_may_complete(s->spec);

    if (t->desired_state >= SKEP__TASK_STATE__TASK_REMOVE)
        return true;
    if (s->spec->schedule != NULL)
        return !task_is_live(t);
    if (t->job_iteration != s->job_iteration)
        return true;
    if (service_is_global(s->spec) && !(completed && service_is_job(s->spec))) {
        const Skep__Node *node = j->in->find_node(j->in->data, t->node_id);

        if (node_is_down(node) ||
            (!task_is_wanted(t) && (!task_ended_itself(t) || node_is_drained(node))))
            return true;
    }
    if (task_is_wanted(t) || completed)
        return false;
    return t->start_count != s->start_count || (is_outdated(j, t) && !service_is_paused(s)) ||
           (s->run_state != SKEP__RUN_STATE__RUN_ACTIVE && !task_ended_itself(t));
}

static void note_failure(struct judge *j, const Skep__Task *t)
{
    if (j->v.last_failure == NULL || changed_at(t) >= changed_at(j->v.last_failure))
        j->v.last_failure = t;
}

/* Counts the tasks of one replica. Returns how many of them are wanted, alive and outdated. */
static size_t count_tasks(struct judge *j, const Skep__Task **tasks, size_t count)
{
    const Skep__Service *s = j->service;
    size_t wanted = 0, outdated = 0;

    for (size_t i = 0; i < count; i++) {
        const Skep__Task *t = tasks[i];
        bool restarted = i + 1 < count && tasks[i + 1]->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED;

        if (task_failed(t) || (restarted && task_completed(t)))
            note_failure(j, t);
        if (task_completed(t) && t->job_iteration == s->job_iteration)
            j->v.completed++;
        if ((task_has_ended(t) && (!task_is_wanted(t) || service_is_job(s->spec))) || is_lost(j, t))
            continue;
        j->v.moving |= is_moving(t);
        if (!task_is_wanted(t))
            continue;
        /* A task of a global service may be held back beside the one that it will replace. */
        if (wanted == 0 || t->slot != 0 || t->desired_state != SKEP__TASK_STATE__TASK_READY)
            wanted++;
        j->v.running += task_serves(t);
        outdated += !task_has_ended(t) && is_outdated(j, t);
    }
    j->v.desired += wanted;
    return outdated;
}

static void add_replica(struct judge *j, const Skep__Task **tasks, size_t count)
{
    uint64_t running_before = j->v.running;
    size_t outdated_count = count_tasks(j, tasks, count);
    size_t at = find_standing(j, tasks, count);
    const Skep__Task *t = tasks[at];

    if (is_history(j, t))
        return;
    struct verdict_replica r = verdict_of_task(j->in, t, at > 0 ? tasks[at - 1] : NULL);
    bool runs = task_serves(t) && task_is_wanted(t) && r.state != REPLICA_LOST;

    r.outdated = is_outdated(j, t);
    r.serves = j->v.running > running_before;
    r.ready = (runs || r.state == REPLICA_COMPLETED) && !r.outdated && outdated_count == 0;
    if (service_is_job(j->service->spec) && r.state != REPLICA_COMPLETED)
        r.ready = false;
    j->v.replicas[j->v.replica_count++] = r;
}

/* ---- all replicas ---- */

static int compare_attempts(const Skep__Task *x, const Skep__Task *y)
{
    if (x->attempt != y->attempt)
        return x->attempt < y->attempt ? -1 : 1;
    return strcmp(x->id, y->id);
}

static int compare_slots(const void *a, const void *b)
{
    const Skep__Task *x = *(const Skep__Task *const *)a, *y = *(const Skep__Task *const *)b;

    if (x->slot != y->slot)
        return x->slot < y->slot ? -1 : 1;
    if (x->job_iteration != y->job_iteration)
        return x->job_iteration < y->job_iteration ? -1 : 1;
    return compare_attempts(x, y);
}

static int compare_nodes(const void *a, const void *b)
{
    const Skep__Task *x = *(const Skep__Task *const *)a, *y = *(const Skep__Task *const *)b;
    int order = strcmp(x->node_id, y->node_id);

    return order != 0 ? order : compare_slots(a, b);
}

static void gather_replicas(struct judge *j)
{
    const Skep__Task **tasks = j->in->tasks;
    size_t count = j->in->task_count, first = 0;
    bool global = service_is_global(j->service->spec);

    j->v.replicas = arena_array(j->arena, count + 1, sizeof(*j->v.replicas));
    if (count > 1)
        qsort(tasks, count, sizeof(const Skep__Task *), global ? compare_nodes : compare_slots);
    for (size_t i = 1; i <= count; i++) {
        if (i < count && (global ? strcmp(tasks[i]->node_id, tasks[first]->node_id) == 0
                                 : tasks[i]->slot == tasks[first]->slot))
            continue;
        add_replica(j, tasks + first, i - first);
        first = i;
    }
}

/* Scaling down may leave the earlier tasks of a slot behind, which never end on a down node. */
static void drop_surplus(struct verdict *v, enum replica_state least)
{
    size_t surplus = v->replica_count - MIN(v->replica_count, v->replicas_desired), kept = 0;

    for (size_t i = 0; i < v->replica_count; i++) {
        if (surplus > 0 && v->replicas[i].state >= least && !task_is_wanted(v->replicas[i].task))
            surplus--;
        else
            v->replicas[kept++] = v->replicas[i];
    }
    v->replica_count = kept;
}

static void sum_replicas(struct verdict *v, const Skep__ServiceSpec *spec)
{
    v->replicas_desired = v->replica_count;
    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED) {
        v->desired = v->replicas_desired = spec->replicated->replicas;
    } else if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB &&
               spec->schedule == NULL) {
        v->desired = spec->replicated_job->max_concurrent;
        v->replicas_desired = spec->replicated_job->total_completions;
    }
    drop_surplus(v, REPLICA_STARTING);
    drop_surplus(v, REPLICA_COMPLETED);
    v->ended = v->replica_count > 0 && spec->schedule == NULL;
    for (const struct verdict_replica *r = v->replicas; r < v->replicas + v->replica_count; r++) {
        bool completed = r->ready && r->state == REPLICA_COMPLETED;
        int64_t lived_ns;

        v->replicas_ready += r->ready;
        v->replicas_completed += completed;
        v->ended &= completed || (r->state == REPLICA_FAILED && !r->serves);
        v->crash_loop |= r->state == REPLICA_RESTARTING &&
                         r->cause.task->restarts + 1 >= VERDICT_CRASH_LOOP &&
                         ended_early(r->cause.task, &lived_ns);
        if (v->worst == NULL || r->state > v->worst->state)
            v->worst = r;
    }
    /* A job that has failed may never create its other replicas. */
    if (v->ended && v->replica_count < v->replicas_desired)
        v->ended = service_is_job(spec) && v->worst->state == REPLICA_FAILED;
    v->converged = v->replicas_ready == v->replicas_desired &&
                   v->replica_count == v->replicas_desired &&
                   (v->replica_count > 0 || !service_is_global(spec));
}

/* ---- the update and the schedule ---- */

static enum update_verdict judge_update(const Skep__Service *s)
{
    Skep__Reason reason = update_reason(s->update_status);

    if (service_is_paused(s))
        return service_awaits_promotion(s) ? UPDATE_CANARY : UPDATE_FAILED;
    if (!service_is_updating(s))
        return service_rolled_back(s) && reason != REASON(ROLLBACK_REQUESTED) ? UPDATE_ROLLED_BACK
                                                                              : UPDATE_NONE;
    if (reason_is_dependency(reason))
        return state_of_waiting(reason) == REPLICA_WAITING ? UPDATE_WAITING : UPDATE_BLOCKED;
    return service_in_rollback(s) ? UPDATE_ROLLING_BACK : UPDATE_ROLLING;
}

/* The status names the task that has ended the update. A later failure stands for it only if it
 * is one of the same version. */
static const Skep__Task *culprit_of_update(struct judge *j, const Skep__UpdateStatus *u)
{
    const Skep__Task *last = j->v.last_failure;

    if (last == NULL || changed_at(last) < u->started_at)
        return NULL;
    for (size_t i = 0; i < j->in->task_count; i++) {
        const Skep__Task *t = j->in->tasks[i];

        if (u->failed_task_id[0] != '\0' ? strcmp(u->failed_task_id, t->id) != 0
                                         : !legacy_update_blames(u->message, t->id))
            continue;
        if (t->spec_version == last->spec_version)
            return last;
        return task_failed(t) ? t : NULL;
    }
    return j->v.update == UPDATE_FAILED && is_outdated(j, last) ? NULL : last;
}

static struct cause cause_of_update(struct judge *j, const Skep__UpdateStatus *u)
{
    const struct verdict *v = &j->v;

    if (v->update == UPDATE_NONE)
        return cause_of(REASON(NONE), "", 0);
    Skep__Reason reason = update_reason(u);
    struct cause cause = cause_of(reason != REASON(NONE) ? reason : REASON(UPDATING), u->message,
                                  MAX(u->started_at, u->completed_at));

    if (v->update == UPDATE_FAILED || v->update == UPDATE_ROLLED_BACK)
        cause.task = culprit_of_update(j, u);
    return cause;
}

static void judge_schedule(struct judge *j, const Skep__ScheduleStatus *status)
{
    const Skep__ScheduleRun *last = NULL, *ended = NULL;
    struct verdict *v = &j->v;
    bool active = false;

    for (size_t i = 0; i < status->n_runs; i++) {
        last = status->runs[i];
        active |= last->state <= SKEP__SCHEDULE_RUN__STATE__RUNNING;
        if (last->state >= SKEP__SCHEDULE_RUN__STATE__SUCCEEDED &&
            last->state <= SKEP__SCHEDULE_RUN__STATE__TIMED_OUT)
            ended = last;
        if (last->state == SKEP__SCHEDULE_RUN__STATE__SUCCEEDED)
            v->last_success_ns = MAX(v->last_success_ns, last->ended_at);
    }
    bool skipped = last != NULL && last->state == SKEP__SCHEDULE_RUN__STATE__SKIPPED;
    bool failed = ended != NULL && ended->state != SKEP__SCHEDULE_RUN__STATE__SUCCEEDED;

    if (status->error[0] != '\0') {
        v->schedule = SCHEDULE_UNPLANNED;
        v->schedule_cause = cause_of(REASON(SCHEDULE_INVALID), status->error, status->handled_at);
    } else if (skipped && (active || !failed)) {
        const char *text = active ? "" : "the last scheduled time was skipped: a run had not ended";

        v->schedule = active ? SCHEDULE_HUNG : SCHEDULE_SKIPPED;
        v->schedule_cause = cause_of(REASON(RUN_SKIPPED), text, last->scheduled_at);
    } else if (failed) {
        bool late = ended->state == SKEP__SCHEDULE_RUN__STATE__TIMED_OUT;
        const char *text =
            arena_printf(j->arena, "the last run %s%s%s", late ? "timed out" : "failed",
                         ended->error[0] != '\0' ? ": " : "", ended->error);

        v->schedule = SCHEDULE_FAILED;
        v->schedule_cause = cause_of(REASON(RUN_FAILED), text, ended->ended_at);
        if (v->last_failure != NULL && strcmp(v->last_failure->id, ended->task_id) == 0)
            v->schedule_cause.task = v->last_failure;
    } else if (last != NULL && last->state == SKEP__SCHEDULE_RUN__STATE__MISSED) {
        v->schedule = SCHEDULE_MISSED;
        v->schedule_cause = cause_of(REASON(RUN_MISSED), "", last->scheduled_at);
    }
}

/* ---- the service ---- */

/* Of several findings with the same state, the first gives the cause. */
static void consider(struct verdict *v, enum verdict_state state, struct cause cause)
{
    if (state > v->state) {
        v->state = state;
        v->cause = cause;
    }
}

static void conclude(struct verdict *v, const Skep__Service *s)
{
    static const enum verdict_state of_update[] = {
        [UPDATE_NONE] = VERDICT_RUNNING,          [UPDATE_ROLLING] = VERDICT_UPDATING,
        [UPDATE_ROLLING_BACK] = VERDICT_UPDATING, [UPDATE_ROLLED_BACK] = VERDICT_ROLLED_BACK,
        [UPDATE_WAITING] = VERDICT_WAITING,       [UPDATE_BLOCKED] = VERDICT_DEGRADED,
        [UPDATE_CANARY] = VERDICT_CANARY,         [UPDATE_FAILED] = VERDICT_UPDATE_FAILED,
    };
    enum verdict_state fault = v->running > 0 ? VERDICT_DEGRADED : VERDICT_FAILED;
    enum replica_state worst = v->worst != NULL ? v->worst->state : REPLICA_COMPLETED;
    int64_t changed_ns = s->meta->updated_at;

    consider(v, of_update[v->update], v->update_cause);
    if (v->update == UPDATE_FAILED)
        return;
    if (s->endpoint != NULL && s->endpoint->error[0] != '\0')
        consider(v, fault, cause_of(REASON(NO_ADDRESS), s->endpoint->error, changed_ns));
    if (worst >= REPLICA_UNHEALTHY)
        consider(v, fault, v->worst->cause);
    else if (worst >= REPLICA_STARTING)
        consider(v, worst == REPLICA_WAITING ? VERDICT_WAITING : VERDICT_STARTING, v->worst->cause);
    if (v->schedule != SCHEDULE_OK)
        consider(v, v->schedule >= SCHEDULE_FAILED ? VERDICT_FAILED : VERDICT_DEGRADED,
                 v->schedule_cause);
    if (s->spec->schedule != NULL)
        consider(v, VERDICT_SCHEDULED, cause_of(REASON(NONE), "", 0));
    else if (v->converged && worst == REPLICA_COMPLETED)
        consider(v, VERDICT_COMPLETED, cause_of(REASON(NONE), "", 0));
    else if (v->replica_count == 0 && service_is_global(s->spec))
        consider(v, VERDICT_WAITING, cause_of(REASON(NO_SUITABLE_NODE), "", changed_ns));
    else if (!v->converged && !(service_is_job(s->spec) && worst == REPLICA_RUNNING))
        consider(v, VERDICT_STARTING, cause_of(REASON(STARTING), "", changed_ns));
}

struct verdict verdict_of(struct arena *a, const struct verdict_input *in)
{
    const Skep__Service *s = in->service;
    struct judge j = { .arena = a, .in = in, .service = s };

    gather_replicas(&j);
    sum_replicas(&j.v, s->spec);
    j.v.update = judge_update(s);
    j.v.update_cause = cause_of_update(&j, s->update_status);
    j.v.schedule_cause = cause_of(REASON(NONE), "", 0);
    if (s->spec->schedule != NULL && s->schedule_status != NULL)
        judge_schedule(&j, s->schedule_status);
    j.v.cause = cause_of(REASON(STOPPED), "", s->meta->updated_at);
    if (s->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
        (s->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED || j.v.replicas_desired > 0))
        conclude(&j.v, s);
    return j.v;
}
