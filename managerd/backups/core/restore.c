/* Takes a restore through its phases. Each pass derives the phase from the stored steps, so a new
 * leader continues where the former one stopped. states.h lists the transitions of a step.
 *
 *   FETCHING   -> ACTIVATING   all data is fetched or given up, and some is to take its place
 *   FETCHING   -> FINISHING    there are only images, or all data is given up
 *   ACTIVATING -> FINISHING    each activation has ended or is given up
 *   FINISHING  -> ENDED        the data is recorded or discarded, and the services are started or
 * held
 */
#include "managerd/backups/core/restore.h"

#include <string.h>

#include "common/assert.h"
#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "managerd/backups/core/hostnames.h"
#include "managerd/backups/core/restore_planner.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/protected.h"
#include "managerd/model/way_back.h"
#include "managerd/store/each.h"
#include "managerd/requests/core/rollback.h"
#include "managerd/store/revisions.h"

enum phase {
    FETCHING,   /* the nodes put the data beside the present data, while the services run */
    ACTIVATING, /* the services are stopped, and the fetched data takes its place */
    FINISHING,
    ENDED,
};

static const bool transitions[ENDED + 1][ENDED + 1] = {
    [FETCHING] = { [ACTIVATING] = true, [FINISHING] = true },
    [ACTIVATING] = { [FINISHING] = true },
    [FINISHING] = { [ENDED] = true },
};

struct pass {
    const struct core_env *env;
    struct arena *arena;
    Skep__BackupRun *run;
    struct store_tx *tx;
};

/* ---- steps ---- */

static Skep__BackupStep *add_step(struct pass *p, Skep__BackupStep__Action action)
{
    Skep__BackupStep *step = MESSAGE_NEW(p->arena, backup_step);

    step->action = action;
    LIST_ADD(p->arena, p->run->n_steps, p->run->steps, step);
    return step;
}

/* Iterates over the steps of one action, beginning with *at == 0. */
static Skep__BackupStep *next_step(const struct pass *p, Skep__BackupStep__Action action,
                                   size_t *at)
{
    while (*at < p->run->n_steps) {
        Skep__BackupStep *step = p->run->steps[(*at)++];

        if (step->action == action)
            return step;
    }
    return NULL;
}

static bool names_service(const Skep__BackupStep *step, const char *id)
{
    return text_list_has(step->service_ids, step->n_service_ids, id);
}

/* Returns the STOP or START step of a service, and adds it if there is none. */
static Skep__BackupStep *service_step(struct pass *p, Skep__BackupStep__Action action,
                                      const char *id)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, action, &at)) != NULL;) {
        if (names_service(step, id))
            return step;
    }
    step = add_step(p, action);
    restore_list_add(p->arena, &step->service_ids, &step->n_service_ids, id);
    return step;
}

static Skep__BackupStep *data_step(const struct pass *p, Skep__BackupStep__Action action,
                                   const char *copy_id)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, action, &at)) != NULL;) {
        if (strcmp(step->copy_id, copy_id) == 0)
            break;
    }
    return step;
}

/* Tells whether an action is in a state for data that succeeds or fails together with that of
 * `like`. NULL stands for all data. */
static bool has_step(const struct pass *p, const Skep__BackupStep *like,
                     Skep__BackupStep__Action action, enum step_state state)
{
    bool all = like == NULL || p->run->type == SKEP__BACKUP_RUN__TYPE__RESTORE;
    const Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, action, &at)) != NULL;) {
        if (backup_step_state(step) == state && (all || strcmp(step->group, like->group) == 0))
            return true;
    }
    return false;
}

static bool has_open(const struct pass *p, Skep__BackupStep__Action action)
{
    return has_step(p, NULL, action, STEP_WAITING) || has_step(p, NULL, action, STEP_RUNNING);
}

static enum phase phase_of(const struct pass *p)
{
    if (backup_run_state(p->run) != RUN_UNDER_WAY)
        return ENDED;
    if (has_open(p, ACTION(FETCH)))
        return FETCHING;
    return has_open(p, ACTION(ACTIVATE)) ? ACTIVATING : FINISHING;
}

/* Returns the phase that the steps show after a change in the phase `from`. */
static enum phase phase_after(const struct pass *p, enum phase from)
{
    enum phase to = phase_of(p);

    ASSERT(to == from || transitions[from][to]);
    return to;
}

static void begin(const struct pass *p, Skep__BackupStep *step)
{
    backup_step_enter(step, STEP_RUNNING);
    step->started_at = p->env->wall_ns;
}

static void fail(Skep__BackupStep *step, const char *error)
{
    backup_step_enter_because(step, STEP_FAILED, error);
}

static void add_note(struct pass *p, const char *note)
{
    restore_list_add(p->arena, &p->run->notes, &p->run->n_notes, note);
}

/* ---- a new run ---- */

static void add_fetch(struct pass *p, const struct restore_part *part)
{
    Skep__BackupStep *step = add_step(p, ACTION(FETCH));
    const struct id copy_id = id_from_prng(p->env->prng);

    step->copy_id = arena_strdup(p->arena, copy_id.s);
    step->snapshot = (Skep__BackupSnapshot *)part->snapshot;
    step->node_id = (char *)part->node_id;
    step->volume_id = (char *)(part->volume_id != NULL ? part->volume_id : "");
    step->group =
        part->group != NULL && part->group[0] != '\0' ? (char *)part->group : step->copy_id;
    step->service_ids = part->service_ids;
    step->n_service_ids = part->service_count;
}

static void add_data_steps(struct pass *p, Skep__BackupStep__Action action)
{
    const Skep__BackupStep *fetch;

    for (size_t at = 0; (fetch = next_step(p, ACTION(FETCH), &at)) != NULL;) {
        if (fetch->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__IMAGE)
            continue;
        Skep__BackupStep *step = add_step(p, action);

        *step = *fetch;
        step->action = action;
    }
}

Skep__BackupRun *restore_new_run(const struct core_env *env, struct arena *a,
                                 const struct restore_plan *plan)
{
    struct pass p = { .env = env, .arena = a, .run = MESSAGE_NEW(a, backup_run) };
    const struct id id = id_from_prng(env->prng);

    p.run->id = arena_strdup(a, id.s);
    p.run->type = plan->type;
    p.run->started_at = env->wall_ns;
    for (size_t i = 0; i < plan->part_count; i++)
        add_fetch(&p, &plan->parts[i]);
    for (size_t i = 0; i < plan->part_count; i++) {
        const struct restore_part *part = &plan->parts[i];

        for (size_t k = 0; k < part->service_count; k++) {
            if (part->snapshot->item->type != SKEP__BACKUP_ITEM__TYPE__IMAGE &&
                !text_list_has(plan->start_ids, plan->start_count, part->service_ids[k]))
                (void)service_step(&p, ACTION(STOP), part->service_ids[k]);
        }
    }
    add_data_steps(&p, ACTION(ACTIVATE));
    add_data_steps(&p, ACTION(DISCARD));
    for (size_t i = 0; i < plan->start_count; i++)
        (void)service_step(&p, ACTION(START), plan->start_ids[i]);
    return p.run;
}

/* ---- fetching, and giving up ---- */

/* Once a part of a group is being activated, only going on makes the group consistent again. */
static bool must_go_on(const struct pass *p, const Skep__BackupStep *step)
{
    return has_step(p, step, ACTION(ACTIVATE), STEP_RUNNING) ||
           has_step(p, step, ACTION(ACTIVATE), STEP_DONE);
}

/* Fails a waiting activation if its data cannot take its place. */
static void fail_if_blocked(const struct pass *p, Skep__BackupStep *step)
{
    const Skep__Volume *v = restore_volume_of(p->env->store, step);
    const Skep__Node *node = store_node(p->env->store, step->node_id);

    /* A node that is down during a job gets the time for a reboot. */
    if (node == NULL || (node_is_down(node) && !has_open(p, ACTION(FETCH)) && !must_go_on(p, step)))
        fail(step, backup_node_blocker(p->arena, node));
    else if (v != NULL && volume_moving(v) != NULL && !volume_is_change_of_sides(v->operation))
        fail(step, "the volume is being moved; restore it when that has ended");
}

static bool is_given_up(const struct pass *p, const Skep__BackupStep *step)
{
    if (has_step(p, step, ACTION(FETCH), STEP_FAILED) ||
        has_step(p, step, ACTION(ACTIVATE), STEP_FAILED))
        return true;
    return p->run->cancelled && !must_go_on(p, step);
}

/* What was fetched or activated on a mirror goes with it to its next host, which repeats the job.
 */
static void follow_mirrors(struct pass *p)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < p->run->n_steps; i++) {
        Skep__BackupStep *step = p->run->steps[i];
        const Skep__Volume *v = store_volume(s, step->volume_id);
        const Skep__Mirror *m = v != NULL ? mirrors_get(s, v->mirror_id) : NULL;

        if (m == NULL || mirrors_is_lost(s, m) || strcmp(step->node_id, v->holder->node_id) == 0)
            continue;
        step->node_id = arena_strdup(p->arena, v->holder->node_id);
        step->attempts++;
    }
}

static void advance_fetches(struct pass *p)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, ACTION(ACTIVATE), &at)) != NULL;) {
        if (backup_step_state(step) == STEP_WAITING && !is_given_up(p, step))
            fail_if_blocked(p, step);
    }
    for (size_t at = 0; (step = next_step(p, ACTION(ACTIVATE), &at)) != NULL;) {
        if (backup_step_state(step) == STEP_WAITING && is_given_up(p, step))
            backup_step_enter(step, STEP_SKIPPED);
        if (backup_step_state(step) == STEP_DONE &&
            store_node(p->env->store, step->node_id) == NULL)
            fail(step, "its node was removed");
    }
    for (size_t at = 0; (step = next_step(p, ACTION(FETCH), &at)) != NULL;) {
        if (backup_step_is_open(step) && is_given_up(p, step))
            backup_step_enter(step, STEP_SKIPPED);
        else if (backup_step_state(step) == STEP_WAITING)
            begin(p, step);
    }
}

/* ---- stopping and activating ---- */

/* A protected project's migration gets no further attempt, unless the restore has interrupted it.
 */
static bool is_ended_migration(const struct store *s, const Skep__Service *service)
{
    const Skep__Task *last = NULL;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (last == NULL || t->meta->created_at > last->meta->created_at)
            last = t;
    }
    return last != NULL && task_ended_itself(last) && protected_service(s, service->spec) != NULL &&
           way_back_runs_once(s, service, service->previous_spec_version);
}

static void set_run_state(struct pass *p, const Skep__Service *old, Skep__RunState state)
{
    Skep__Service service = *old;

    service.run_state = state;
    if (state == SKEP__RUN_STATE__RUN_ACTIVE && !is_ended_migration(p->env->store, old))
        service.start_count++;
    store_tx_update(p->tx, &service.base, old->meta->version, 0);
}

/* Adds the services that have begun to use the data since the run was planned. Returns whether any
 * task uses it, which may be one of a removed service. */
static bool find_users(struct pass *p, Skep__BackupStep *step)
{
    const struct store *s = p->env->store;
    struct store_iter it;
    bool used = false;

    for (const Skep__Task *t = store_node_tasks(s, step->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!restore_task_uses(s, t, step->snapshot->item))
            continue;
        restore_list_add(p->arena, &step->service_ids, &step->n_service_ids, t->service_id);
        used = true;
    }
    return used;
}

static bool has_tasks(const struct store *s, const char *service_id)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!task_has_ended(t) && (task_is_wanted(t) || !node_is_down(store_node(s, t->node_id))))
            return true;
    }
    return false;
}

static bool is_rolled_back(const struct pass *p, const Skep__Service *service)
{
    return p->run->stack[0] != '\0' &&
           same(compose_label(service->spec, STACK_LABEL), p->run->stack);
}

/* Returns whether the services of all data that is yet to be activated are at rest. */
static bool stop_services(struct pass *p)
{
    Skep__BackupStep *step;
    char **ids = NULL;
    size_t count = 0;
    bool at_rest = true;

    for (size_t at = 0; (step = next_step(p, ACTION(ACTIVATE), &at)) != NULL;) {
        if (backup_step_state(step) == STEP_SKIPPED || backup_step_state(step) == STEP_FAILED)
            continue;
        if (find_users(p, step))
            at_rest = false;
        for (size_t i = 0; i < step->n_service_ids; i++)
            restore_list_add(p->arena, &ids, &count, step->service_ids[i]);
    }
    /* Also a service without data can write, through a database. */
    EACH_OBJECT (Skep__Service, service, p->env->store, SKEP__KIND__KIND_SERVICE) {
        if (is_rolled_back(p, service))
            restore_list_add(p->arena, &ids, &count, service->id);
    }
    for (size_t i = 0; i < count; i++) {
        const Skep__Service *service = store_service(p->env->store, ids[i]);
        bool active = service != NULL && service->run_state != SKEP__RUN_STATE__RUN_STOPPED;

        if (active || has_tasks(p->env->store, ids[i]))
            at_rest = false;
        if (!active || store_tx_full(p->tx))
            continue;
        set_run_state(p, service, SKEP__RUN_STATE__RUN_STOPPED);
        begin(p, service_step(p, ACTION(STOP), ids[i]));
        /* A start would repeat the command of a `compose run`. */
        if (compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) == NULL)
            (void)service_step(p, ACTION(START), ids[i]);
    }
    return at_rest;
}

static void end_stops(struct pass *p)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, ACTION(STOP), &at)) != NULL;) {
        if (backup_step_is_open(step))
            backup_step_enter(step,
                              backup_step_state(step) == STEP_RUNNING ? STEP_DONE : STEP_SKIPPED);
    }
}

/* A group activates one part at a time, so that a failure changes as little as possible. */
static void begin_activations(struct pass *p)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, ACTION(ACTIVATE), &at)) != NULL;) {
        if (backup_step_state(step) != STEP_WAITING ||
            has_step(p, step, ACTION(ACTIVATE), STEP_RUNNING))
            continue;
        const struct id aside = id_from_prng(p->env->prng);

        if (step->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME)
            step->aside = arena_strdup(p->arena, aside.s);
        begin(p, step);
    }
}

/* ---- recording and starting ---- */

static void record(struct pass *p, Skep__BackupStep *activation)
{
    const Skep__BackupItem *item = activation->snapshot->item;

    if (!id_valid(activation->aside)) /* it comes from the agent */
        activation->aside = (char *)"";
    const Skep__VolumeCopy *former = restore_record_volume(p->env, p->arena, activation, p->tx);

    if (former != NULL && former->in_engine)
        add_note(p,
                 arena_printf(p->arena,
                              "Node %s keeps its data of volume %s as the superseded copy %.12s.",
                              former->host->hostname, item->name, former->id));
    else if (former != NULL && p->run->stack[0] != '\0')
        add_note(p, arena_printf(p->arena,
                                 "'ctl volume failover %s --from %.12s' brings back the data that "
                                 "was set aside. It needs the newer version.",
                                 item->name, former->id));
}

/* Records the activated volumes, and has all other remains removed. Until then the volumes' records
 * have their former identities, so no agent starts a task on a group that is only partly new. */
static void settle_data(struct pass *p)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, ACTION(DISCARD), &at)) != NULL;) {
        if (backup_step_state(step) != STEP_WAITING || store_tx_full(p->tx))
            continue;
        Skep__BackupStep *activation = data_step(p, ACTION(ACTIVATE), step->copy_id);

        if (activation != NULL && backup_step_state(activation) == STEP_DONE &&
            step->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME) {
            backup_step_enter(step, STEP_SKIPPED);
            record(p, activation);
        } else if (node_is_down(store_node(p->env->store, step->node_id))) {
            backup_step_enter(step, STEP_SKIPPED);
        } else {
            begin(p, step);
        }
    }
}

/* Tells whether a task could find other data than before. A failed activation may have replaced
 * the data all the same, which the agent notices only in a volume that has an identity. */
static bool may_have_changed(const struct pass *p, const Skep__BackupStep *activation)
{
    const Skep__Volume *v = restore_volume_of(p->env->store, activation);

    if (backup_step_state(activation) != STEP_FAILED || activation->started_at == 0)
        return backup_step_state(activation) == STEP_DONE;
    return v == NULL || volume_mark_of(v).identity[0] == '\0';
}

/* A service starts on data that is all new, or that is all as it was when this run stopped it. New
 * data also needs the revision that the run still owes. */
static bool may_start(const struct pass *p, const char *id)
{
    bool whole_run = p->run->type == SKEP__BACKUP_RUN__TYPE__RESTORE;
    bool all_new = true, all_old = true, has_run = false;

    for (size_t i = 0; i < p->run->n_steps; i++) {
        const Skep__BackupStep *step = p->run->steps[i];

        if (step->action == ACTION(STOP) && names_service(step, id))
            has_run = true;
        if ((step->action != ACTION(FETCH) && step->action != ACTION(ACTIVATE)) ||
            (!whole_run && !names_service(step, id)))
            continue;
        if (backup_step_state(step) != STEP_DONE)
            all_new = false;
        if (step->action == ACTION(ACTIVATE) && may_have_changed(p, step))
            all_old = false;
    }
    return (all_new && p->run->revision == 0) || (all_old && has_run);
}

/* A service that was stopped beforehand has no START step. It needs a failed one if its data is
 * mixed, because that is what refuses a later start. */
static void hold_stopped_services(struct pass *p)
{
    const Skep__BackupStep *stop;

    for (size_t at = 0; (stop = next_step(p, ACTION(STOP), &at)) != NULL;) {
        const Skep__Service *service = store_service(p->env->store, stop->service_ids[0]);

        if (service != NULL && compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) == NULL &&
            !may_start(p, service->id))
            (void)service_step(p, ACTION(START), service->id);
    }
}

static bool stays_stopped(const struct pass *p, const char *name)
{
    const Skep__Service *service = store_service_named(p->env->store, name);
    const Skep__BackupStep *step;

    if (service == NULL || service->run_state != SKEP__RUN_STATE__RUN_STOPPED)
        return false;
    for (size_t at = 0; (step = next_step(p, ACTION(START), &at)) != NULL;) {
        if (names_service(step, service->id))
            return backup_step_state(step) == STEP_FAILED || !may_start(p, service->id);
    }
    return false;
}

/* Returns the name of a required service that this run cannot start, or NULL. */
static const char *held_dependency(const struct pass *p, const Skep__ServiceSpec *spec)
{
    const char *owner = spec->task->network_of;

    for (size_t i = 0; i < spec->n_depends_on; i++) {
        if (!spec->depends_on[i]->optional && stays_stopped(p, spec->depends_on[i]->service))
            return spec->depends_on[i]->service;
    }
    return owner[0] != '\0' && stays_stopped(p, owner) ? owner : NULL;
}

static void hold_dependents(struct pass *p)
{
    Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, ACTION(START), &at)) != NULL;) {
        const Skep__Service *service = store_service(p->env->store, step->service_ids[0]);

        if (service == NULL || !backup_step_is_open(step))
            continue;
        const char *held = held_dependency(p, service->spec);

        if (held == NULL)
            continue;
        fail(step, arena_printf(
                       p->arena,
                       "service %s stays stopped, because it depends on %s; run the restore again",
                       object_name(&service->base), held));
        at = 0; /* an earlier service may depend on this one */
    }
}

static void start_services(struct pass *p)
{
    Skep__BackupStep *step;

    if (p->run->type == SKEP__BACKUP_RUN__TYPE__RESTORE)
        hold_stopped_services(p);
    else
        hold_dependents(p);
    for (size_t at = 0; (step = next_step(p, ACTION(START), &at)) != NULL;) {
        if (!backup_step_is_open(step) || store_tx_full(p->tx))
            continue;
        const Skep__Service *service = store_service(p->env->store, step->service_ids[0]);

        if (service == NULL || service->run_state != SKEP__RUN_STATE__RUN_STOPPED) {
            backup_step_enter(step, STEP_SKIPPED);
        } else if (may_start(p, service->id)) {
            set_run_state(p, service, SKEP__RUN_STATE__RUN_ACTIVE);
            backup_step_enter(step, is_ended_migration(p->env->store, service) ? STEP_SKIPPED
                                                                               : STEP_DONE);
        } else {
            fail(step, arena_printf(p->arena,
                                    "service %s stays stopped, because its data is not completely "
                                    "restored; see the error about that data",
                                    object_name(&service->base)));
        }
    }
}

/* Leaves the copies that this run could not discard to managerd/volumes/core, which removes them
 * when their nodes are back. Returns false if the transaction had no room for all of them. */
static bool record_leftovers(struct pass *p)
{
    const Skep__BackupStep *step;

    for (size_t at = 0; (step = next_step(p, ACTION(DISCARD), &at)) != NULL;) {
        const Skep__BackupStep *activation = data_step(p, ACTION(ACTIVATE), step->copy_id);

        if (backup_step_state(step) == STEP_DONE || activation == NULL ||
            backup_step_state(activation) == STEP_DONE)
            continue;
        if (store_tx_full(p->tx))
            return false;
        restore_record_leftover(p->env, p->arena, activation, p->tx);
    }
    return true;
}

static void end_run(struct pass *p)
{
    Skep__BackupRun *run = p->run;

    bool is_cut_short = run->cancelled && (has_step(p, NULL, ACTION(ACTIVATE), STEP_SKIPPED) ||
                                           has_step(p, NULL, ACTION(FETCH), STEP_SKIPPED));

    run->ended_at = p->env->wall_ns;
    for (size_t i = 0; i < run->n_steps && run->error[0] == '\0'; i++) {
        const Skep__BackupStep *step = run->steps[i];

        /* What was known to be lacking from the start does not explain a cancelled run. */
        if (backup_step_state(step) == STEP_FAILED && step->snapshot != NULL &&
            (!is_cut_short || step->copy_id[0] != '\0'))
            run->error =
                arena_printf(p->arena, "cannot %s %s: %s",
                             step->action == ACTION(DISCARD) ? "clean up after" : "restore",
                             step->snapshot->item->name, step->error);
    }
    run->access = NULL;
    if (!run->cancelled && run->error[0] == '\0' && run->n_gaps > 0)
        run->error = arena_printf(p->arena, "the other data is back, but %s is not: %s",
                                  run->gaps[0]->item->name, run->gaps[0]->reason);
    if (!run->cancelled || run->error[0] != '\0')
        return;
    if (is_cut_short)
        run->error = (char *)"the restore was cancelled";
    else
        add_note(p, "The restore was completed, because it had begun to replace data when it was "
                    "cancelled.");
}

int restore_roll_back(const struct core_env *env, struct arena *a, const Skep__BackupRun *run,
                      struct store_tx *tx, struct err *e)
{
    const Skep__History *h = revisions_assemble(env->store, run->stack, a);

    store_tx_backup(tx, run->steps[0]->snapshot->run_id);
    return h == NULL
               ? err_set(e, ERR_NOT_FOUND, "the stack was removed")
               : rollback_release(&(struct control_env){ .core = env, .arena = a }, h,
                                  &(struct rollback_choice){ .number = run->revision }, tx, e);
}

/* Gives the stack its revision in a transaction of its own, which also strikes it from the run.
 * Returns whether the start must wait. */
static bool return_to_revision(struct pass *p)
{
    struct err e = { 0 };

    if (p->run->revision == 0 || p->run->error[0] != '\0' || is_given_up(p, p->run->steps[0]))
        return false;
    if (store_tx_action_count(p->tx) > 0)
        return true;
    if (restore_roll_back(p->env, p->arena, p->run, p->tx, &e) == 0) {
        p->run->revision = 0;
        return true;
    }
    store_tx_clear(p->tx);
    p->run->error =
        arena_printf(p->arena, "the data is back, but the services stay stopped: %s", e.message);
    return false;
}

/* Ends the stopped services' rollbacks, and their ways back: a rollback that waits or fails would
 * start the version that it leaves. Returns whether the start must wait. */
static bool forget_left_versions(struct pass *p)
{
    bool any = false;

    EACH_OBJECT (Skep__Service, old, p->env->store, SKEP__KIND__KIND_SERVICE) {
        if (p->run->revision != 0 || !is_rolled_back(p, old) || store_tx_full(p->tx) ||
            old->run_state != SKEP__RUN_STATE__RUN_STOPPED ||
            (old->previous_spec == NULL && old->rolled_back_version == 0))
            continue;
        Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;
        Skep__Service service = *old;

        status.state = SKEP__UPDATE_STATUS__STATE__COMPLETED;
        status.message = (char *)"rolled back with its data";
        status.started_at = status.completed_at = p->env->wall_ns;
        service.update_status = old->update_status != NULL ? &status : NULL;
        service.previous_spec = service.replaced_spec = NULL;
        service.previous_spec_version = service.rolled_back_version = 0;
        store_tx_update(p->tx, &service.base, old->meta->version, 0);
        any = true;
    }
    return any;
}

static void finish(struct pass *p)
{
    end_stops(p);
    if (restore_hostnames(p->env->store, p->arena, p->run, p->tx))
        return;
    settle_data(p);
    if (return_to_revision(p) || forget_left_versions(p))
        return;
    start_services(p);
    if (!has_open(p, ACTION(DISCARD)) && !has_open(p, ACTION(START)) && record_leftovers(p))
        end_run(p);
}

void restore_advance(const struct core_env *env, struct arena *a, Skep__BackupRun *run,
                     struct store_tx *tx)
{
    struct pass p = { .env = env, .arena = a, .run = run, .tx = tx };
    enum phase phase = phase_of(&p);

    ASSERT(phase != ENDED);
    follow_mirrors(&p);
    advance_fetches(&p); /* in every phase, because it also gives up what cannot be activated */
    phase = phase_after(&p, phase);
    switch (phase) {
    case FETCHING:
        break;
    case ACTIVATING:
        if (stop_services(&p)) {
            end_stops(&p);
            begin_activations(&p);
        }
        break;
    case FINISHING:
        finish(&p);
        break;
    case ENDED:
        UNREACHABLE();
    }
    (void)phase_after(&p, phase);
}
