/* Takes a drill through its phases, which follow from the stored steps and the verdict. Its steps
 * are PREPARE, those of a restore, an AWAIT for each service of the copy, a TEST for each check,
 * and REMOVE, whose service_ids list all that the drill creates, by id or as a volume's name. A
 * failed service adds LOGS, whose group is the container to read. The service_ids of PREPARE are
 * production's services that were active when the drill began. */
#include "managerd/backups/core/internal.h"

#include "common/assert.h"
#include "common/model/node.h"
#include "common/model/task.h"
#include "common/utf8.h"
#include "managerd/model/discard.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

#define DRILL_STEADY_NS (10 * TEXT_NS_PER_S) /* for a service without a health or ready check */
#define DRILL_GRACE_NS (45 * TEXT_NS_PER_S)  /* to recover once the other services have started */
#define DRILL_STEP_NS (HOUR_NS / 4)          /* for a start, a check or the removal */

enum { LOG_LINES_MAX = 5, LOG_LINE_BYTES_MAX = 120 }; /* they must fit into a problem */
enum phase { CHOOSING, RESTORING, TRYING, READING_LOGS, REMOVING };

#define EACH_STEP(step, run)                                                                       \
    for (Skep__BackupStep **at_ = (run)->steps, *(step) = NULL;                                    \
         at_ < (run)->steps + (run)->n_steps && ((step) = *at_) != NULL; at_++)

static Skep__BackupStep *find_step(const Skep__BackupRun *run, Skep__BackupStep__Action action,
                                   bool only_open)
{
    EACH_STEP (step, run) {
        if (step->action == action && (!only_open || backup_step_is_open(step)))
            return step;
    }
    return NULL;
}

static enum phase phase_of(const Skep__BackupRun *run)
{
    if (find_step(run, ACTION(PREPARE), true) != NULL)
        return CHOOSING;
    if (find_step(run, ACTION(DISCARD), true) != NULL) /* the last steps of a restore */
        return RESTORING;
    if (run->drill->outcome == DRILL_OUTCOME(UNKNOWN))
        return TRYING;
    return find_step(run, ACTION(LOGS), true) != NULL ? READING_LOGS : REMOVING;
}

static void begin(const struct backup_pass *p, Skep__BackupStep *step)
{
    backup_step_enter(step, STEP_RUNNING);
    step->started_at = p->env->wall_ns;
}

static bool has_taken(const struct backup_pass *p, int64_t since_ns, int64_t limit_ns)
{
    return llabs(p->env->wall_ns - since_ns) >= limit_ns;
}

void drill_decide(struct backup_pass *p, Skep__BackupDrill__Outcome outcome, const char *error)
{
    if (p->run->drill->outcome != DRILL_OUTCOME(UNKNOWN))
        return;
    p->run->drill->outcome = outcome;
    p->run->drill->error = (char *)error;
    p->run->drill->ended_at = p->env->wall_ns;
    EACH_STEP (step, p->run) {
        if (backup_step_is_open(step) &&
            (step->action == ACTION(PREPARE) || step->action == ACTION(AWAIT) ||
             step->action == ACTION(TEST)))
            backup_step_enter_because(step, STEP_SKIPPED, "");
    }
}

/* The copy is planned from the services that are left, and would pass without the others. */
static bool has_lost_original(const struct store *s, const Skep__BackupStep *choice)
{
    for (size_t i = 0; choice != NULL && i < choice->n_service_ids; i++) {
        const Skep__Service *service = store_service(s, choice->service_ids[i]);

        if (service == NULL || service->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
            return true;
    }
    return false;
}

static void give_way(struct backup_pass *p)
{
    const struct store *s = p->env->store;
    const Skep__BackupStep *removal = find_step(p->run, ACTION(REMOVE), false);

    if (p->run->cancelled || p->repository == NULL)
        drill_decide(p, DRILL_OUTCOME(UNTRIED), "it was cancelled");
    else if (has_taken(p, p->run->started_at, 12 * HOUR_NS))
        drill_decide(p, DRILL_OUTCOME(UNTRIED), "it took over 12 hours");
    else if (restore_under_way(s) != NULL)
        drill_decide(p, DRILL_OUTCOME(UNTRIED), "it gave way to a restore");
    else if (has_lost_original(s, find_step(p->run, ACTION(PREPARE), true)))
        drill_decide(p, DRILL_OUTCOME(UNTRIED),
                     "a service was stopped or removed before the copy was made");
    else if (removal != NULL && !drill_has_room(p->env, store_node(s, removal->node_id), 0))
        drill_decide(p, DRILL_OUTCOME(UNTRIED),
                     "it gave way, because its node is down, drained or short of room or memory");
}

static void restore(struct backup_pass *p)
{
    Skep__BackupRun view = SKEP__BACKUP_RUN__INIT;

    view.cancelled = p->run->drill->outcome != DRILL_OUTCOME(UNKNOWN);
    EACH_STEP (step, p->run) {
        if (step->action >= ACTION(FETCH) && step->action <= ACTION(DISCARD))
            LIST_ADD(p->arena, view.n_steps, view.steps, step);
    }
    restore_advance(p->env, p->arena, &view, p->tx);
}

static const Skep__Task *last_task(const struct store *s, const Skep__Service *service, bool ended)
{
    const Skep__Task *last = NULL;
    struct store_iter it;

    for (const Skep__Task *t = service != NULL ? store_service_tasks(s, service->id, &it) : NULL;
         t != NULL; t = store_iter_next(&it)) {
        if ((!ended || task_has_ended(t)) && (last == NULL || t->attempt > last->attempt))
            last = t;
    }
    return last;
}

static bool is_well(const struct backup_pass *p, const Skep__Service *service)
{
    const Skep__Task *t = last_task(p->env->store, service, false);

    if (t == NULL || t->status->container == NULL || service->spec->task->restart->may_exit)
        return t != NULL && task_completed(t);
    return task_serves(t) && !task_is_provisional(t) && !t->status->unhealthy &&
           (t->status->container->has_health_check || has_taken(p, t->running_at, DRILL_STEADY_NS));
}

static bool is_failing(const struct store *s, const Skep__Service *service, uint64_t ends)
{
    const Skep__Task *t = last_task(s, service, false), *ended = last_task(s, service, true);

    return (ended != NULL && ended->attempt >= ends) || (t != NULL && t->status->unhealthy);
}

/* Without depends_on, a service may fail until another one has started. */
static bool may_recover(const struct backup_pass *p, const Skep__BackupStep *failing)
{
    EACH_STEP (step, p->run) {
        if (step->action == ACTION(AWAIT) && step->state == STATE(RUNNING) &&
            !is_failing(p->env->store, store_service(p->env->store, step->service_ids[0]), 1))
            return true;
    }
    return !has_taken(p, failing->started_at, DRILL_GRACE_NS);
}

static void accept_service(struct backup_pass *p, Skep__BackupStep *step, bool is_checked)
{
    backup_step_enter_because(step, STEP_DONE, is_checked ? "" : "unchecked: it only kept running");
    if (!is_checked)
        restore_list_add(p->arena, &p->run->drill->unchecked, &p->run->drill->n_unchecked,
                         step->snapshot->item->name);
    EACH_STEP (other, p->run) {
        if (other->action == ACTION(AWAIT) && other->state == STATE(RUNNING))
            other->started_at = p->env->wall_ns; /* its grace begins anew */
    }
}

/* Returns whether the service is well. One that has been may fail again. */
static bool await_service(struct backup_pass *p, Skep__BackupStep *step, Skep__Service service)
{
    const struct store *s = p->env->store;
    const Skep__Task *t = last_task(s, &service, false), *ended = last_task(s, &service, true);

    if (step->state == STATE(WAITING)) {
        for (size_t i = 0; i < service.spec->n_depends_on; i++) {
            if (!is_well(p, store_service_named(s, service.spec->depends_on[i]->service)))
                return false;
        }
        service.run_state = SKEP__RUN_STATE__RUN_ACTIVE;
        service.start_count++;
        store_tx_update(p->tx, &service.base, service.meta->version, 0);
        begin(p, step);
    } else if (is_well(p, &service)) {
        if (step->state == STATE(RUNNING))
            accept_service(p, step,
                           task_completed(t) || t->status->container->has_health_check ||
                               service.spec->task->container->ready_check != NULL ||
                               service.spec->backup != NULL);
        return true;
    } else if ((is_failing(s, &service, 3) && !may_recover(p, step)) ||
               has_taken(p, step->started_at, DRILL_STEP_NS)) {
        backup_step_enter_because(
            step, STEP_FAILED,
            ended != NULL && ended->attempt >= 3
                ? arena_printf(p->arena, "it keeps ending (%.200s)",
                               task_completed(ended) ? "exit 0" : task_error(ended))
                : "it does not become healthy");
    }
    return false;
}

static void try_copy(struct backup_pass *p)
{
    Skep__BackupStep *test = find_step(p->run, ACTION(TEST), true);
    bool are_well = true;

    EACH_STEP (step, p->run) {
        if (step->action != ACTION(AWAIT) || step->state == STATE(SKIPPED))
            continue;
        const Skep__Service *service = store_service(p->env->store, step->service_ids[0]);

        if (service == NULL)
            drill_decide(p, DRILL_OUTCOME(UNTRIED), "a service of its copy was removed");
        are_well &= service != NULL && await_service(p, step, *service);
    }
    if (test == NULL && are_well)
        drill_decide(p, DRILL_OUTCOME(PASSED), "");
    else if (test != NULL && test->state == STATE(WAITING) && are_well)
        begin(p, test);
    else if (test != NULL && test->state == STATE(RUNNING) &&
             has_taken(p, test->started_at, DRILL_STEP_NS))
        backup_step_enter_because(test, STEP_FAILED, "its check has not ended");
}

/* A fetch takes no lock, so that it delays no backup. A prune may take its data away. */
static bool has_met_prune(const struct backup_pass *p)
{
    EACH_OBJECT (Skep__BackupRun, run, p->env->store, SKEP__KIND__KIND_BACKUP_RUN) {
        const Skep__BackupStep *prune = find_step(run, ACTION(PRUNE), false);

        if (prune != NULL && prune->started_at != 0 &&
            (run->ended_at == 0 || run->ended_at >= p->run->started_at))
            return true;
    }
    return false;
}

/* Gives the verdict for a failed step. A task that never had a container has not met the data. */
static void blame(struct backup_pass *p, const Skep__BackupStep *step)
{
    const struct store *s = p->env->store;
    const bool of_service = step->action == ACTION(AWAIT) || step->action == ACTION(TEST);
    const Skep__Service *service = of_service ? store_service(s, step->service_ids[0]) : NULL;
    const Skep__Task *t = last_task(s, service, false);
    char *name = step->snapshot->item->name;

    if (t == NULL || !task_started(t))
        t = last_task(s, service, true);
    const bool has_run = t != NULL && t->status->container != NULL &&
                         task_state(t) != SKEP__TASK_STATE__TASK_REJECTED;

    drill_decide(p,
                 has_run || (step->action == ACTION(FETCH) && !has_met_prune(p))
                     ? DRILL_OUTCOME(FAILED)
                     : DRILL_OUTCOME(UNTRIED),
                 arena_printf(p->arena, "%s: %s", name, step->error));
    if (!has_run)
        return;
    Skep__BackupStep *logs = drill_new_step(p->arena, ACTION(LOGS), name);

    p->run->drill->service = name;
    logs->node_id = step->node_id;
    logs->group = t->status->container->container_id;
    LIST_ADD(p->arena, p->run->n_steps, p->run->steps, logs);
    begin(p, logs);
}

static void read_logs(struct backup_pass *p)
{
    Skep__BackupStep *step = p->run->steps[p->run->n_steps - 1];
    const struct listed_job *job = backup_job_of(p->core, p->run, p->run->n_steps - 1);
    Skep__BackupDrill *d = p->run->drill;
    const size_t count = job != NULL && job->status != NULL ? job->status->n_log_lines : 0;

    for (size_t i = count - MIN(count, (size_t)LOG_LINES_MAX); i < count; i++)
        LIST_ADD(p->arena, d->n_log_lines, d->log_lines,
                 utf8_clean_head(p->arena, job->status->log_lines[i], LOG_LINE_BYTES_MAX));
    if (count > 0 || has_taken(p, step->started_at, DRILL_GRACE_NS))
        backup_step_enter(step, count > 0 ? STEP_DONE : STEP_SKIPPED);
}

static const Skep__Kind created_kinds[] = { SKEP__KIND__KIND_SERVICE, SKEP__KIND__KIND_NETWORK,
                                            SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG };

bool drill_has_remains(const struct store *s, const Skep__BackupRun *run)
{
    const Skep__BackupStep *removal = find_step(run, ACTION(REMOVE), false);
    bool found = false;

    for (size_t i = 0; removal != NULL && i < removal->n_service_ids; i++) {
        found |= volume_first_named(s, removal->service_ids[i]) != NULL ||
                 store_service_task_count(s, removal->service_ids[i]) > 0;
        for (size_t k = 0; k < ARRAY_LEN(created_kinds); k++)
            found |= store_get(s, created_kinds[k], removal->service_ids[i]) != NULL;
    }
    return found;
}

/* Does what `volume rm` and `volume prune --deleted` do to a protected volume, because then the
 * leader has the host delete the data, also when it is back after a long time. */
static void remove_volume(struct backup_pass *p, const Skep__Volume *old)
{
    const struct store *s = p->env->store;
    Skep__Volume v = *old;
    bool changed = !old->missing;

    if (volume_moving(old) != NULL || volume_settings_of(s, old).in_use)
        return;
    if (store_node(s, v.holder->node_id) == NULL || (v.missing && v.n_copies == 0)) {
        store_tx_remove(p->tx, SKEP__KIND__KIND_VOLUME, v.id, v.meta->version);
        return;
    }
    volume_edit_copies(p->arena, &v);
    if (!v.missing)
        (void)volume_supersede(p->env, p->arena, &v, old);
    for (size_t i = 0; i < v.n_copies; i++) {
        changed |= !v.copies[i]->named;
        v.copies[i]->kept_until = p->env->wall_ns;
        discard_named_copy(v.copies[i]);
    }
    v.n_claims = 0;
    v.released = v.missing = true;
    v.seen_on = v.holder->node_id;
    if (changed)
        volume_commit(p->tx, &v);
}

static void remove_created(struct backup_pass *p, const Skep__BackupStep *removal)
{
    const struct store *s = p->env->store;
    bool runs = false; /* its containers must not meet a later network that has the same number */

    for (char **id = removal->service_ids; id < removal->service_ids + removal->n_service_ids; id++)
        runs |= store_service(s, *id) != NULL || store_service_task_count(s, *id) > 0;
    for (size_t i = 0; i < removal->n_service_ids && !store_tx_full(p->tx); i++) {
        const char *id = removal->service_ids[i];

        for (size_t k = 0; k < ARRAY_LEN(created_kinds); k++) {
            if (store_get(s, created_kinds[k], id) != NULL &&
                !(runs && created_kinds[k] == SKEP__KIND__KIND_NETWORK))
                store_tx_remove(p->tx, created_kinds[k], id, 0);
        }
        for (const Skep__Volume *v = volume_first_named(s, id); v != NULL;
             v = volume_next_named(s, v))
            remove_volume(p, v);
    }
}

/* Fetched data that a lost node could not discard has no volume yet that would remember it. */
static void record_fetched(struct backup_pass *p, const Skep__Node *node)
{
    EACH_STEP (step, p->run) {
        if (step->action != ACTION(DISCARD) || step->state == STATE(DONE) ||
            restore_volume_of(p->env->store, step) != NULL)
            continue;
        Skep__Volume v = volume_draft(p->arena, p->env->prng, step->snapshot->item->name, node);
        Skep__VolumeCopy *copy = volume_add_copy(p->env, p->arena, &v, v.holder);

        copy->id = step->copy_id;
        discard_supersede_copy(copy);
        v.released = v.missing = true;
        volume_commit(p->tx, &v);
    }
}

static void remove_copy(struct backup_pass *p)
{
    Skep__BackupStep *removal = find_step(p->run, ACTION(REMOVE), true);
    const Skep__Node *node = removal != NULL ? store_node(p->env->store, removal->node_id) : NULL;

    if (removal != NULL && removal->state == STATE(WAITING)) {
        begin(p, removal);
        if (node != NULL)
            record_fetched(p, node);
    } else if (removal != NULL && !drill_has_remains(p->env->store, p->run)) {
        backup_step_enter(removal, STEP_DONE);
    } else if (removal != NULL) {
        remove_created(p, removal);
        if (store_tx_action_count(p->tx) == 0 &&
            (node_is_down(node) || has_taken(p, removal->started_at, DRILL_STEP_NS)))
            backup_step_enter_because(removal, STEP_SKIPPED, "the rest goes when its node can");
    } else {
        p->run->error = p->run->drill->error;
        p->run->ended_at = p->env->wall_ns;
        if (p->repository != NULL)
            drill_records_put(p, p->run->drill);
    }
}

void drill_advance(struct backup_pass *p)
{
    const enum phase before = phase_of(p->run);
    Skep__BackupStep *choice = p->run->steps[0];

    if (p->run->ended_at != 0) {
        remove_created(p, find_step(p->run, ACTION(REMOVE), false));
        return;
    }
    give_way(p);
    const struct listed_job *job = backup_job_of(p->core, p->run, 0);

    if (before == READING_LOGS)
        read_logs(p);
    backup_take_results(p);
    p->run->n_interrupted_hosts = 0; /* a drill takes no lock */
    EACH_STEP (step, p->run) {
        if (step->state == STATE(FAILED) && step->action != ACTION(DISCARD) &&
            p->run->drill->outcome == DRILL_OUTCOME(UNKNOWN)) {
            blame(p, step);
            break;
        }
    }
    if (choice->state == STATE(WAITING))
        begin(p, choice);
    else if (job != NULL && choice->state == STATE(DONE))
        drill_plan(p, (struct restore_range){ job->status->snapshots, job->status->n_snapshots });
    else if (phase_of(p->run) == RESTORING)
        restore(p);
    else if (phase_of(p->run) == TRYING && before == TRYING)
        try_copy(p);
    else if (phase_of(p->run) == REMOVING)
        remove_copy(p);
    ASSERT(phase_of(p->run) >= before);
}
