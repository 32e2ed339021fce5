/* Decides which services the orchestrator reconciles, and when. */
#include "managerd/tasks/core/orchestrator/orchestrator.h"

#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "managerd/model/hostnames.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_moves.h"
#include "managerd/tasks/core/orchestrator/modes/arrivals.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"
#include "managerd/tasks/core/orchestrator/modes/rebalancings.h"

enum {
    /* Rate-limits passes for node changes to this many tasks per millisecond: thousands of nodes
     * may come back one by one. */
    NODES_TASKS_PER_MS = 50,
    /* Rate-limits passes for a service's task changes likewise: thousands may end one by one. */
    SERVICE_TASKS_PER_MS = 200,
    /* Estimates how many new tasks a busy leader gets running per millisecond. */
    WAVE_TASKS_PER_MS = 12,
    RETURN_MS = 2000, /* for the scheduler to use a node that has returned */
    /* A new leader marks the nodes that it has not heard from within this many heartbeat periods.
     */
    NEW_LEADER_BEATS = 3,
};

/* ---- nodes ---- */

/* Returns when a new leader knows which of the nodes are there. */
static uint64_t nodes_known_ms(const struct core_env *env)
{
    const Skep__Cluster *c = store_cluster(env->store);

    if (c == NULL || c->spec == NULL || store_count(env->store, SKEP__KIND__KIND_NODE) == 0)
        return 0;
    return env->now_ms + NEW_LEADER_BEATS * (uint64_t)(c->spec->heartbeat_period / 1000000);
}

/* A task was given to a node that went out of use, or away, meanwhile. Or tasks on an unfit node
 * can follow it now. */
static void check_assignment(struct orchestrator *o, const struct store_event *ev)
{
    const Skep__Task *from = (const Skep__Task *)ev->before, *to = (const Skep__Task *)ev->after;

    if (to == NULL || to->node_id[0] == '\0' ||
        (from != NULL && strcmp(from->node_id, to->node_id) == 0))
        return;
    if (!nodes_is_well(o, to->node_id))
        queue_touch_node(o, to->node_id);
    nodes_touch_unfit(o);
}

/* The global tasks of a drained node wait for its other tasks, and a drain keeps a replica only
 * while it serves. So may an unfit node, whose tasks also leave with those that they follow. */
static void check_drain(struct orchestrator *o, const struct store_event *ev)
{
    const Skep__Task *from = (const Skep__Task *)ev->before, *to = (const Skep__Task *)ev->after;

    if (from != NULL && (nodes_is_drained(o, from->node_id) || nodes_is_unfit(o, from->node_id)) &&
        !task_over(from) &&
        (to == NULL || task_over(to) || task_serves(to) != task_serves(from) ||
         (nodes_is_unfit(o, from->node_id) && task_is_wanted(to) != task_is_wanted(from))))
        queue_touch_node(o, from->node_id);
}

/* ---- events ---- */

static void on_service(struct orchestrator *o, const struct store_event *ev)
{
    const Skep__Service *before = (const Skep__Service *)ev->before;
    struct watched *w = queue_watch(o, ev->after != NULL ? object_id(ev->after) : before->id);

    w->bookmark = (struct bookmark){ 0 };
    o->watching_due = true;
    rebalancings_on_service(o->rebalancings, ev);
}

/* Tells whether a held-back task has come to a point at which the old task may be stopped. */
static bool successor_advanced(const Skep__Task *from, const Skep__Task *to)
{
    return to->desired_state == SKEP__TASK_STATE__TASK_READY &&
           (task_lacks_address(to) || !task_is_assigned(from) != !task_is_assigned(to) ||
            (from->status->state < SKEP__TASK_STATE__TASK_READY &&
             to->status->state >= SKEP__TASK_STATE__TASK_READY));
}

/* Tells whether a task event needs a pass over its service. Progress towards RUNNING does not,
 * except while an update waits for it, or when the task replaces another: the older task may be
 * waiting to be stopped, even after the update has ended. */
static bool task_matters(const struct watched *w, const struct store_event *ev)
{
    const Skep__Task *from = (const Skep__Task *)ev->before, *to = (const Skep__Task *)ev->after;

    if (from == NULL)
        return false; /* it was decided here */
    if (to == NULL)
        return true;
    if (from->desired_state != to->desired_state || successor_advanced(from, to))
        return true;
    if (to->status->n_volumes != from->status->n_volumes ||
        to->status->unhealthy != from->status->unhealthy)
        return true;
    if (to->keeps_volumes && to->hostname[0] == '\0' && to->slot <= REPLICAS_KEPT_MAX &&
        from->running_at == 0 && to->running_at != 0)
        return true; /* its hostname is recorded, so that a backup has it */
    if (to->move != NULL && !task_is_assigned(to) && to->status->error[0] != '\0')
        return true; /* the move finds no node */
    if ((to->awaits_dependencies || to->resumes) &&
        to->status->state == SKEP__TASK_STATE__TASK_READY)
        return true; /* its agent's report has replaced the text that says what it waits for */
    if (task_has_ended(to))
        return !task_has_ended(from) || from->status->state != to->status->state;
    return (w->updating || to->cause != SKEP__TASK_CAUSE__CAUSE_CREATED) &&
           task_serves(to) != task_serves(from);
}

/* Requests a sweep when a task of a removed service can be deleted now, or has to be stopped first.
 * A task's deletion matters only when it was the last. */
static void note_orphan(struct watched *w, const struct store_event *ev)
{
    const Skep__Task *to = (const Skep__Task *)ev->after;

    w->sweep |= to != NULL && (ev->before == NULL || task_over(to));
}

static void on_task(struct orchestrator *o, const struct store_event *ev)
{
    const Skep__Task *t = (const Skep__Task *)(ev->after != NULL ? ev->after : ev->before);
    struct watched *w = queue_find(o, t->service_id);

    if (task_is_attached(t))
        return; /* the agent of its node manages the task */
    check_assignment(o, ev);
    check_drain(o, ev);
    if (w != NULL && w->awaited) {
        w->awaited = false;
        o->watching_due = true;
    }
    if (w == NULL) { /* created while its service was removed */
        if (ev->after != NULL)
            (void)queue_watch(o, t->service_id);
    } else if (w->gone || task_matters(w, ev)) {
        note_orphan(w, ev);
        if (o->ran_ms >= w->next_ms)
            queue_set_due(o, w);
        else if (w->timer.heap_index == 0 || w->timer.at_ms > w->next_ms)
            timer_set(&o->timers, &w->timer, w->next_ms);
    }
}

/* Heartbeats and addresses decide nothing. */
static bool node_matters(const struct store_event *ev)
{
    const Skep__Node *from = (const Skep__Node *)ev->before, *to = (const Skep__Node *)ev->after;

    if (from == NULL || to == NULL)
        return true;
    return from->role != to->role || from->drain_deadline != to->drain_deadline ||
           !message_equal((const ProtobufCMessage *)from->fitness,
                          (const ProtobufCMessage *)to->fitness) ||
           !message_equal((const ProtobufCMessage *)from->spec,
                          (const ProtobufCMessage *)to->spec) ||
           !message_equal((const ProtobufCMessage *)from->status,
                          (const ProtobufCMessage *)to->status) ||
           !message_equal((const ProtobufCMessage *)from->description,
                          (const ProtobufCMessage *)to->description);
}

static void on_node(struct orchestrator *o, const struct store_event *ev)
{
    arrivals_on_node(o->arrivals, ev);
    if (ev->after != NULL)
        nodes_note(o, (const Skep__Node *)ev->after);
    else
        nodes_forget(o, object_id(ev->before));
    if (!node_matters(ev))
        return;
    queue_touch_node(o, object_id(ev->after != NULL ? ev->after : ev->before));
    o->globals_due = o->watching_due = true;
}

/* A volume decides whether the tasks on its node may stay there. */
static void on_volume(struct orchestrator *o, const struct store_event *ev)
{
    const Skep__Volume *from = (const Skep__Volume *)ev->before;

    o->unsettled_count += volume_is_unsettled((const Skep__Volume *)ev->after);
    o->unsettled_count -= volume_is_unsettled(from);
    if (from != NULL && (volume_is_unsettled((const Skep__Volume *)ev->after) ||
                         !nodes_is_well(o, from->holder->node_id)))
        queue_touch_node(o, from->holder->node_id);
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct orchestrator *o = core;

    if (o->stamps == NULL)
        return; /* not leading */
    file_rollouts_on_event(&o->file_rollouts, ev);
    if (ev->kind == SKEP__KIND__KIND_SERVICE) {
        on_service(o, ev);
    } else if (ev->kind == SKEP__KIND__KIND_TASK) {
        on_task(o, ev);
    } else if (ev->kind == SKEP__KIND__KIND_NODE) {
        on_node(o, ev);
    } else if (ev->kind == SKEP__KIND__KIND_VOLUME) {
        on_volume(o, ev);
    } else if (ev->kind == SKEP__KIND__KIND_BACKUP_RUN || ev->kind == SKEP__KIND__KIND_PROJECT) {
        o->watching_due = true; /* a restore may have left a dependency stopped, or a trial ended */
    } else if (ev->kind == SKEP__KIND__KIND_CLUSTER) {
        o->all_due = true; /* the history limit */
    }
}

/* ---- running ---- */

static void mark_services(struct orchestrator *o)
{
    for (struct tree_node *n = tree_first(&o->services); n != NULL; n = tree_next(n)) {
        struct watched *w = CONTAINER_OF(n, struct watched, by_id);

        if (o->all_due || w->global)
            queue_set_due(o, w);
    }
    o->all_due = o->globals_due = false;
}

static void mark_watching(struct orchestrator *o)
{
    for (struct tree_node *n = o->watching_count > 0 ? tree_first(&o->services) : NULL; n != NULL;
         n = tree_next(n)) {
        struct watched *w = CONTAINER_OF(n, struct watched, by_id);

        if (w->watching)
            queue_set_due(o, w);
    }
    o->watching_due = false;
}

static void mark_rebalancing(struct orchestrator *o, const struct core_env *env)
{
    const struct store *s = env->store;
    const char *id;

    o->asks_left = REBALANCINGS_RUN_ASKS;
    for (size_t i = 0;
         i < o->asks_left && (id = rebalancings_take(o->rebalancings, env->now_ms)) != NULL; i++)
        (void)queue_watch(o, id);
    if (!arrivals_run(o->arrivals, env->now_ms))
        return;
    o->arrival_version = store_version(s);
    for (const ProtobufCMessage *m = store_first(s, SKEP__KIND__KIND_SERVICE); m != NULL;
         m = store_next(s, m)) {
        if (((const Skep__Service *)m)->spec->rebalance == SKEP__REBALANCE_MODE__REBALANCE_AUTO)
            (void)queue_watch(o, object_id(m));
    }
}

/* Marks the services whose tasks are on a node that changed. Returns the number of those tasks. */
static size_t mark_node(struct orchestrator *o, const struct core_env *env, const char *node_id)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_node_tasks(env->store, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        struct watched *w = queue_find(o, t->service_id);

        count++;
        if (w == NULL)
            continue;
        w->sweep |= store_node(env->store, node_id) == NULL;
        queue_set_due(o, w);
    }
    return count;
}

/* Returns false when tx is full, or when this run has looked at enough tasks. */
static bool run_nodes(struct orchestrator *o, const struct core_env *env, struct store_tx *tx)
{
    struct tree_node *next;
    size_t seen = 0;
    bool spent = false; /* the matcher has reached its limit */

    for (struct tree_node *n = tree_first(&o->nodes); n != NULL; n = next) {
        struct touched *t = CONTAINER_OF(n, struct touched, by_id);
        size_t before = store_tx_action_count(tx);
        uint64_t deferrals = matcher_deferral_count(env->matcher);

        next = tree_next(n);
        if (seen >= ORCHESTRATOR_RUN_TASKS)
            return false;
        if (t->deferred && spent)
            continue;
        if (!t->deferred)
            seen += mark_node(o, env, t->id);
        bool done = enforcer_node(env, tx, t->id);

        t->deferred = matcher_deferral_count(env->matcher) != deferrals;
        spent |= t->deferred;
        if (!done && !t->deferred)
            return false;
        if (done && store_tx_action_count(tx) == before)
            queue_forget_node(o, t); /* else it is looked at again after the result */
    }
    return true;
}

static void run_mode(struct pass *p)
{
    settings_read(p);
    p->stops_first |= inherit_restarts(p);
    switch (p->service->spec->mode_case) {
    case SKEP__SERVICE_SPEC__MODE_REPLICATED:
        replicated_pass(p);
        break;
    case SKEP__SERVICE_SPEC__MODE_GLOBAL:
        global_pass(p);
        break;
    case SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB:
        (p->service->spec->schedule != NULL ? runs_pass : replicated_job_pass)(p);
        break;
    case SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB:
        global_job_pass(p);
        break;
    case SKEP__SERVICE_SPEC__MODE__NOT_SET: /* validation fills it in */
    case _SKEP__SERVICE_SPEC__MODE__CASE_IS_INT_SIZE:
        break;
    }
}

static void run_active(struct pass *p)
{
    if (!order_begin(p)) {
        rebalance_end_idle(p);
    } else if (!p->frozen || service_is_matched(p, p->service)) {
        run_mode(p);
        order_end(p);
    }
}

/* Delays the service's next pass, so that task changes are handled in batches. */
static void delay_next_pass(const struct core_env *env, struct watched *w)
{
    uint64_t pause_ms = store_service_task_count(env->store, w->id) / SERVICE_TASKS_PER_MS;

    w->next_ms = env->now_ms + MAX(pause_ms, env->batch_ms);
}

/* Cleans up the tasks of a removed service. Returns false when tx is full. */
static bool run_gone(struct orchestrator *o, struct pass *p, struct watched *w)
{
    if (store_service_task_count(p->env->store, w->id) == 0) {
        queue_forget(o, w);
        return true;
    }
    w->paced = false;
    if (!w->gone || (w->sweep && !w->sweeping)) {
        w->gone = w->sweeping = true;
        w->sweep = false;
        w->slot = 0;
    }
    if (w->sweeping)
        w->sweeping = reaper_orphans(p, &w->slot);
    if (!w->sweeping) {
        queue_set_done(o, w);
        delay_next_pass(p->env, w);
    }
    timer_cancel(&o->timers, &w->timer);
    if (!w->sweeping && w->sweep)
        timer_set(&o->timers, &w->timer, w->next_ms);
    return !p->full;
}

/* Returns when to revisit a big service after a pass of action_count actions. Scaling up leaves
 * nothing to decide, so that revisit keeps out of the way of the new tasks. */
static uint64_t revisit_ms(const struct pass *p, const struct watched *w, size_t action_count)
{
    size_t count = store_service_task_count(p->env->store, w->id);
    bool scaled_up = !w->updating && p->started_count == action_count;

    uint64_t pause_ms = scaled_up ? count / WAVE_TASKS_PER_MS : 2 * (count / SERVICE_TASKS_PER_MS);

    return p->env->now_ms + MAX(pause_ms, p->env->batch_ms);
}

static void run_in_state(struct pass *p)
{
    if (p->service->spec->task == NULL) {
        rebalance_end_idle(p);
    } else if (p->service->run_state != SKEP__RUN_STATE__RUN_ACTIVE) {
        stopped_pass(p);
        rebalance_end_idle(p);
    } else if (service_is_matched(p, p->service)) {
        run_active(p);
    }
}

static void plan_next_pass(struct pass *p, struct watched *w, size_t action_count)
{
    const struct core_env *env = p->env;
    bool bookmarked = p->postponed.slot != 0;
    bool sweeping = bookmarked && p->postponed.missing == 0;
    /* Revisits a small changed service right after the result, and a big one later: its new tasks
     * are still on their way to their nodes. */
    bool later =
        env->batch_ms > 0 || store_service_task_count(env->store, w->id) >= SERVICE_TASKS_PER_MS;
    bool only_grows = bookmarked && p->started_count == action_count;

    w->bookmark = p->postponed;
    w->paced = p->paced;
    if (!p->full && !sweeping && (later || !p->changed))
        queue_set_done(p->o, w);
    if (p->resumed.missing == 0 && (!w->due || bookmarked))
        delay_next_pass(env, w);
    if (p->changed && !only_grows && (!w->due || bookmarked))
        p->wake_ms = MIN(p->wake_ms, revisit_ms(p, w, action_count));
    if (w->sweep && p->resumed.slot != 0) /* slots behind the bookmark may have changed */
        p->wake_ms = MIN(p->wake_ms, w->next_ms);
    w->sweep = false;
    timer_cancel(&p->o->timers, &w->timer);
    if (p->wake_ms != CORE_NEVER)
        timer_set(&p->o->timers, &w->timer, p->wake_ms);
}

/* False when tx is full. w may be gone afterwards. */
static bool run_service(struct orchestrator *o, const struct core_env *env, struct store_tx *tx,
                        struct watched *w)
{
    struct pass p = { .o = o,
                      .env = env,
                      .tx = tx,
                      .service_id = w->id,
                      .service = store_service(env->store, w->id),
                      .resumed = w->bookmark,
                      .wake_ms = CORE_NEVER };
    size_t before = store_tx_action_count(tx);

    arena_reset(&o->scratch);
    o->pass_count++;
    w->global = p.service != NULL && service_is_global(p.service->spec);
    w->updating = p.service != NULL && service_is_updating(p.service);
    if (!pass_room(&p))
        return false;
    copy_id(o->turn, w->id);
    w->bookmark = (struct bookmark){ 0 };
    if (p.service == NULL)
        return run_gone(o, &p, w);
    if (p.resumed.slot != 0) { /* what the earlier slots wait for still holds */
        p.watches_others = w->watching;
        p.wake_ms = w->timer.heap_index != 0 ? w->timer.at_ms : CORE_NEVER;
    }
    if (!folder_host_track(&p) && !inherit_record(&p))
        run_in_state(&p);
    o->watching_count = o->watching_count - w->watching + p.watches_others;
    w->watching = p.watches_others;
    plan_next_pass(&p, w, store_tx_action_count(tx) - before);
    return !p.full;
}

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct orchestrator *o = core;
    size_t seen = 0;
    struct timer *t;

    ASSERT(o->stamps != NULL);
    o->ran_ms = env->now_ms;
    if (o->node_returned)
        o->returning_ms = MAX(o->returning_ms, env->now_ms + RETURN_MS);
    o->node_returned = false;
    matcher_run(env->matcher);
    pace_begin(o, env);
    mark_rebalancing(o, env);
    if (file_rollouts_run(o, env, tx))
        return env->now_ms;
    while ((t = timer_pop_due(&o->timers, env->now_ms)) != NULL)
        queue_set_due(o, CONTAINER_OF(t, struct watched, timer));
    bool changed = o->nodes.count > 0 && env->now_ms >= o->nodes_next_ms;
    if (o->all_due || (o->globals_due && changed))
        mark_services(o);
    if (o->watching_due)
        mark_watching(o);
    bool room = !changed || run_nodes(o, env, tx);
    /* Each at most once, and no more tasks than a loop iteration should take. */
    for (size_t left = o->due.count; left > 0 && room && seen < ORCHESTRATOR_RUN_TASKS; left--) {
        struct watched *w = queue_next_due(o);

        seen += 1 + (w->bookmark.missing > 0 ? 0 : store_service_task_count(env->store, w->id));
        room = run_service(o, env, tx, w);
    }
    if (changed)
        o->nodes_next_ms = env->now_ms + seen / NODES_TASKS_PER_MS;
    if (o->due.count > 0)
        return env->now_ms;
    t = timer_first(&o->timers);
    uint64_t wake_ms = MIN(t != NULL ? t->at_ms : CORE_NEVER, o->file_rollouts.wake_ms);
    wake_ms = MIN(wake_ms, pace_wake_ms(o));
    if (env->suggest != NULL)
        wake_ms = MIN(wake_ms, arrivals_wake_ms(o->arrivals));
    wake_ms = MIN(wake_ms, MAX(env->now_ms, rebalancings_wake_ms(o->rebalancings)));
    return o->nodes.count > 0 ? MIN(wake_ms, MAX(env->now_ms, o->nodes_next_ms)) : wake_ms;
}

/* ---- life ---- */

static void core_stop(void *core)
{
    struct orchestrator *o = core;
    struct tree_node *n;

    while ((n = tree_first(&o->services)) != NULL)
        queue_forget(o, CONTAINER_OF(n, struct watched, by_id));
    while ((n = tree_first(&o->nodes)) != NULL)
        queue_forget_node(o, CONTAINER_OF(n, struct touched, by_id));
    nodes_forget_all(o);
    free(o->stamps);
    o->stamps = NULL;
    arrivals_free(o->arrivals);
    o->arrivals = NULL;
    rebalancings_free(TAKE_PTR(o->rebalancings));
    o->arrival_version = 0;
    o->all_due = o->globals_due = false;
    o->nodes_next_ms = 0;
    o->pace = (struct pace){ 0 };
    o->file_rollouts = (struct file_rollouts){ 0 };
    o->turn[0] = '\0';
}

static void core_start(void *core, const struct core_env *env)
{
    struct orchestrator *o = core;

    core_stop(o);
    o->stamps = xcalloc(STAMP_CACHE_SIZE, sizeof(*o->stamps));
    o->start_ms = env->now_ms;
    o->returning_ms = nodes_known_ms(env);
    o->start_version = store_version(env->store);
    o->arrivals = arrivals_new(env);
    o->rebalancings = rebalancings_new(env->store);
    o->unsettled_count = 0;
    for (const ProtobufCMessage *v = store_first(env->store, SKEP__KIND__KIND_VOLUME); v != NULL;
         v = store_next(env->store, v))
        o->unsettled_count += volume_is_unsettled((const Skep__Volume *)v);
    taskinit_watch_all(o, env->store);
}

/* Makes services due after a failed transaction: removed ones for another sweep, growing ones for a
 * whole pass, and all that wait for a timer, which may be a late revisit. Other changed services
 * are still due anyway. */
static void core_on_result(void *core, int rc)
{
    struct orchestrator *o = core;

    for (struct tree_node *n = rc != 0 ? tree_first(&o->services) : NULL; n != NULL;
         n = tree_next(n)) {
        struct watched *w = CONTAINER_OF(n, struct watched, by_id);

        w->sweep |= w->gone;
        if (w->gone || w->bookmark.slot != 0 || w->timer.heap_index != 0)
            queue_set_due(o, w);
    }
}

const struct core_ops orchestrator_ops = {
    .name = "orchestrator",
    .start = core_start,
    .load_task = taskinit_load,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct orchestrator *orchestrator_new(void)
{
    return xcalloc(1, sizeof(struct orchestrator));
}

void orchestrator_set_pace(struct orchestrator *o, size_t unreported_max)
{
    o->unreported_max = unreported_max;
}

void orchestrator_continue(struct orchestrator *o)
{
    o->start_version = 0;
}

void orchestrator_free(struct orchestrator *o)
{
    if (o == NULL)
        return;
    core_stop(o);
    timer_heap_deinit(&o->timers);
    arena_deinit(&o->scratch);
    free(o);
}
