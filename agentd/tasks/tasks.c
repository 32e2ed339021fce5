#include "agentd/tasks/tasks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/logs/keeper.h"
#include "agentd/logs/relay.h"
#include "agentd/networks/attached/attached.h"
#include "agentd/tasks/builds.h"
#include "agentd/tasks/executor/executor.h"
#include "agentd/tasks/faults.h"
#include "agentd/tasks/fence.h"
#include "agentd/tasks/files/files.h"
#include "agentd/tasks/core/networks.h"
#include "agentd/tasks/core/volume.h"
#include "agentd/tasks/ready/ready.h"
#include "agentd/tasks/requests.h"
#include "agentd/tasks/usage.h"
#include "agentd/session/core/plain.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/model/legacy_text.h"

enum {
    EXCUSED_LOOK_MS = 1000,
    THAWED_SPARE_MS = 60 * 1000, /* for a health check to pass again after a mirror was frozen */
};

struct tasks {
    struct agent *ag;
    struct usage *usage;
    struct builds *builds;
    struct loop_timer retry_timer, excused_timer;
    uint64_t retry_at_ms;
    bool draining;
    char *started_dir; /* has an empty file for each task that was started during this boot */
    bool knows_starts; /* false if an agent without that folder was the first of this boot */
};

static void tasks_reconcile(struct tasks *t);

/* ---- starts during this boot ---- */

static char *started_path(const struct tasks *t, const struct task_entry *en)
{
    return xasprintf("%s/%s", t->started_dir, en->id);
}

/* Notes a first start before it happens, so that no failure of the container is blamed on the boot.
 * A container that has exited keeps its old exit until it runs again. */
static void note_start(const struct tasks *t, struct task_entry *en)
{
    const struct task *task = &en->task;
    bool starts = task->op == TASK_OP_START && task->container.phase == CONTAINER_CREATED;

    if (en->start_noted || en->assignment == NULL ||
        !(starts || task->container.phase == CONTAINER_RUNNING))
        return;
    CLEANUP_FREE char *path = started_path(t, en);

    (void)mknod(path, S_IFREG | 0600, 0); /* without it, the task is at worst restarted once more */
    en->start_noted = true;
}

static void forget_start(const struct tasks *t, const struct task_entry *en)
{
    CLEANUP_FREE char *path = started_path(t, en);

    (void)unlink(path);
}

/* Tells whether an exit of the task's container would date from before this boot. The managers may
 * never have heard of its start, but an inherited container may show its predecessor's exit. */
static bool is_cut_short(const struct tasks *t, const struct task_entry *en)
{
    CLEANUP_FREE char *path = started_path(t, en);

    return t->knows_starts && !task_is_terminal(en->task.state) &&
           (en->task.state >= SKEP__TASK_STATE__TASK_STARTING || !en->task.inherits) &&
           access(path, F_OK) < 0;
}

/* ---- tasks ---- */

static const char *state_str(Skep__TaskState state)
{
    const ProtobufCEnumValue *v =
        protobuf_c_enum_descriptor_get_value(&skep__task_state__descriptor, (int)state);

    return v == NULL ? "?" : v->name + (strncmp(v->name, "TASK_", 5) == 0 ? 5 : 0);
}

static void retry_fired(void *ctx, uint64_t now_ms)
{
    struct tasks *t = ctx;

    (void)now_ms;
    t->retry_at_ms = 0;
    tasks_feed_all(t, TASK_EV_TIMER);
}

/* Moves the timer that all task machines share to the earliest retry. When the timer fires, each
 * machine checks its own retry time. */
static void retry_plan(struct tasks *t, const struct task_entry *en)
{
    uint64_t at_ms = en->task.retry_at_ms;

    if (at_ms == 0 || en->task.op != TASK_OP_NONE ||
        (t->retry_at_ms != 0 && t->retry_at_ms <= at_ms))
        return;
    t->retry_at_ms = at_ms;
    loop_timer_set(t->ag->loop, &t->retry_timer, at_ms, retry_fired, t);
}

static void retry_soon(struct tasks *t)
{
    t->retry_at_ms = loop_now_ms(t->ag->loop);
    loop_timer_set(t->ag->loop, &t->retry_timer, t->retry_at_ms, retry_fired, t);
}

static void check_drained(struct tasks *t)
{
    if (!t->draining || t->ag->table.count > 0 || !t->ag->engine_state->listed)
        return;
    t->draining = false;
    PARTS_EACH_BACKWARDS(t->ag, on_drained);
}

static void entry_gone(struct tasks *t, struct task_entry *en)
{
    bool sweep = en->assignment != NULL && en->assignment->n_networks > 0;

    log_info("task.gone", "task=%s container=%.12s", en->id, en->task.container.id);
    forget_start(t, en);
    task_table_remove(&t->ag->table, en);
    if (sweep)
        executor_sweep_networks(t->ag->executor);
    check_drained(t);
}

/* The engine sends no further event while a container stays unhealthy. */
static void look_at_excused(void *ctx, uint64_t now_ms)
{
    struct tasks *t = ctx;
    const struct task_table *table = &t->ag->table;
    const struct task_event hint = { .type = TASK_EV_HINT, .now_ms = now_ms };

    for (size_t i = table->count; i-- > 0;) { /* as tasks_feed_all() goes through them */
        if (i < table->count && table->entries[i]->task.container.excused &&
            table->entries[i]->task.op == TASK_OP_NONE)
            tasks_feed(t, table->entries[i], &hint);
    }
}

static bool is_stopping(const struct task *task)
{
    return task->op == TASK_OP_STOP || task->op == TASK_OP_KILL;
}

/* Returns why a mirror of the task cannot be used now, or NULL. */
static const char *mirror_wait(const struct tasks *t, const struct task_entry *en)
{
    for (size_t i = 0; en->assignment != NULL && i < en->assignment->n_volumes; i++) {
        const char *id = en->assignment->volumes[i]->mirror_id;

        if (id[0] != '\0' && !mirrors_is_usable(t->ag->mirrors, id))
            return "waiting for its mirror to be mounted on this host; 'ctl status' shows the "
                   "mirror's state";
        if (id[0] != '\0' && mirrors_is_frozen(t->ag->mirrors, id))
            return "waiting for its mirror, which has lost its other host and takes no writes "
                   "until the leader has decided";
    }
    return NULL;
}

/* A restart would not help a program whose writes wait, and could harm its data. */
static void note_mirrors(const struct tasks *t, struct task_entry *en, uint64_t now_ms)
{
    bool waited = en->mirror_wait != NULL;

    en->mirror_wait = mirror_wait(t, en);
    if ((waited || en->mirror_wait != NULL) && en->task.has_run)
        en->spared_until_ms = now_ms + THAWED_SPARE_MS;
}

/* Runs a step of a task's machine, with regard to the pauses of its container and its mirrors. */
static void step(struct tasks *t, struct task_entry *en, struct task_event ev,
                 struct task_effects *ret_fx)
{
    struct task *task = &en->task;
    const struct container_facts *c = &task->container;
    bool was_stopping = is_stopping(task), was_frozen = task->health.frozen;
    struct container_facts facts;

    note_mirrors(t, en, ev.now_ms);
    if (ev.facts != NULL) {
        facts = *ev.facts;
        pauses_excuse(t->ag->pauses, &facts);
        if (facts.health == HEALTH_UNHEALTHY && ev.now_ms < en->spared_until_ms) {
            facts.excused = true;
            facts.health = HEALTH_STARTING;
            facts.error[0] = '\0';
        }
        ev.facts = &facts;
    }
    struct task_inputs in = task_table_inputs(&t->ag->table, en, !link_is_live(t->ag->link),
                                              task_asks_for_requests(task, ev.now_ms) &&
                                                  requests_are_open(t->ag->networks, en));

    in.requests_are_held = requests_are_held(t->ag->networks, en);
    task_step(task, &in, &ev, ret_fx);
    if (is_stopping(task) != was_stopping)
        pauses_set_stopping(t->ag->pauses, c->id, !was_stopping);
    task->health.frozen = pauses_is_stuck(t->ag->pauses, c->id);
    ret_fx->report |= task->health.frozen != was_frozen && !task->unassigned;
    if (c->excused && c->phase == CONTAINER_RUNNING && !loop_timer_armed(&t->excused_timer))
        loop_timer_set(t->ag->loop, &t->excused_timer, ev.now_ms + EXCUSED_LOOK_MS, look_at_excused,
                       t);
}

void tasks_feed(struct tasks *t, struct task_entry *en, const struct task_event *ev)
{
    struct task_effects fx;
    Skep__TaskState before = en->task.state;
    bool was_leaving = task_entry_is_leaving(en);
    char quotable[PLAIN_QUOTABLE_MAX], error[TASK_ERROR_BYTES_MAX];

    fence_track(t->ag->fence, en);
    step(t, en, *ev, &fx);
    note_start(t, en);
    if (ev->facts != NULL) /* as after a start, or the engine's event of a kill */
        (void)usage_measure(t->usage, en);
    if (before >= SKEP__TASK_STATE__TASK_STARTING && !task_is_terminal(before) &&
        task_is_terminal(en->task.state))
        usage_note_end(t->usage, en);
    fence_track(t->ag->fence, en);
    keeper_track(t->ag, en);
    ready_track(t->ag->ready, en);
    if (was_leaving && !task_entry_is_leaving(en))
        retry_soon(t); /* the task's successor may start now */
    /* A container at its gate has written nothing, and a report with its pid would say that it
     * runs. */
    if (fx.report || (en->mounted_is_news && en->task.state >= SKEP__TASK_STATE__TASK_RUNNING)) {
        en->mounted_is_news = false;
        task_entry_touch(en, clock_wall_ns());
        task_reported_error(&en->task, error);
        log_info("task.state", "task=%s from=%s to=%s container=%.12s error=\"%s\"", en->id,
                 state_str(before), state_str(en->task.state), en->task.container.id,
                 plain_quotable(quotable, error));
        link_report(t->ag->link);
        relay_task_changed(t->ag->relay, en);
    }
    if (en->task.networks && task_is_terminal(en->task.state) && !task_is_terminal(before))
        networks_detach(t->ag->networks, en);
    if (ev->type == TASK_EV_DONE && ev->facts != NULL)
        networks_hold(t->ag->networks, en);
    if (fx.cancel)
        executor_cancel(t->ag->executor, en);
    retry_plan(t, en);
    if (fx.gone)
        entry_gone(t, en);
    else if (fx.op != TASK_OP_NONE)
        executor_start(t->ag->executor, en,
                       fx.op); /* last: it may end at once, and the entry with it */
}

static void feed_type(struct tasks *t, struct task_entry *en, enum task_event_type type)
{
    struct task_event ev = { .type = type, .now_ms = loop_now_ms(t->ag->loop) };

    tasks_feed(t, en, &ev);
}

void tasks_feed_all(struct tasks *t, enum task_event_type type)
{
    /* Iterates backwards, since removing an entry moves only those already seen. One event can
     * remove several entries, hence the second check of the count. */
    for (size_t i = t->ag->table.count; i-- > 0;) {
        if (i >= t->ag->table.count)
            continue;
        feed_type(t, t->ag->table.entries[i], type);
    }
}

/* ---- mirrors ---- */

/* Lets tasks go on whose mirror has become usable. */
static void tasks_follow_mirrors(struct agent *ag)
{
    struct tasks *t = ag->tasks;
    const struct task_table *table = &ag->table;

    for (size_t i = table->count; i-- > 0;) /* as tasks_feed_all() goes through them */
        if (i < table->count && table->entries[i]->mirror_wait != mirror_wait(t, table->entries[i]))
            feed_type(t, table->entries[i], TASK_EV_TIMER);
}

/* Kills the tasks that have started on a mirror, which then end as evicted. */
static void tasks_let_go(struct agent *ag, const char *mirror_id)
{
    for (size_t i = 0; i < ag->table.count; i++) {
        struct task_entry *en = ag->table.entries[i];

        if (en->task.state >= SKEP__TASK_STATE__TASK_STARTING &&
            volume_mirror_is_named(en->assignment, mirror_id))
            en->mirror_lost = true;
    }
    tasks_feed_all(ag->tasks, TASK_EV_TIMER);
}

/* ---- assignments ---- */

static const struct container_entry *found_container(const struct tasks *t, const char *task_id)
{
    const struct engine_state *state = t->ag->engine_state;

    for (size_t i = 0; i < state->found_count; i++)
        if (strcmp(state->found[i].task_id, task_id) == 0)
            return &state->found[i];
    return NULL;
}

static void task_added(struct tasks *t, struct task_entry *en)
{
    const struct container_entry *c = found_container(t, en->id);
    const Skep__TaskStatus *known = en->assignment->task->status;
    /* The list is filtered by name and misses a renamed container, but the engine still knows its
     * id. */
    bool reported =
        known != NULL && known->container != NULL && known->container->container_id[0] != '\0';
    enum container_phase phase = c != NULL || reported || !t->ag->engine_state->listed
                                     ? CONTAINER_UNKNOWN
                                     : CONTAINER_ABSENT;

    task_init(&en->task, en->assignment->task->status, phase, c == NULL ? "" : c->id);
    task_configure(&en->task, en->assignment);
    en->task.networks = networks_has_overlay(en->assignment);
    en->task.cut_short = is_cut_short(t, en);
    en->mounts_refused =
        known != NULL && (known->mounts_refused || legacy_mounts_refused(known->error));
    if (c != NULL)
        log_info("task.adopted", "task=%s container=%.12s state=%s", en->id, c->id,
                 state_str(en->task.state));
}

static void tell_desired(struct tasks *t, struct task_entry *en)
{
    struct task_event ev = { .type = TASK_EV_DESIRED,
                             .now_ms = loop_now_ms(t->ag->loop),
                             .desired = en->assignment->task->desired_state };

    tasks_feed(t, en, &ev);
}

static void tasks_apply(struct tasks *t, const Skep__AssignmentsResponse *resp)
{
    struct arena a = { 0 };
    struct task_table_change *changes;
    size_t count;
    bool was_complete = t->ag->table.complete, was_completing = t->ag->table.completing;

    task_table_apply(&t->ag->table, resp, &a, &changes, &count);
    log_debug("assignments", "complete=%d tasks=%zu removed=%zu changes=%zu", resp->complete,
              resp->n_tasks, resp->n_removed_tasks, count);
    for (size_t i = 0; i < count; i++)
        if (changes[i].type == TASK_TABLE_ADDED)
            task_added(t, changes[i].entry);
    for (size_t i = 0; i < count; i++) {
        /* Feeding one entry never removes another that was just assigned or is yet to be fed:
         * only an unassigned entry can go, and each occurs once as GONE. */
        if (changes[i].type == TASK_TABLE_GONE)
            feed_type(t, changes[i].entry, TASK_EV_UNASSIGNED);
        else
            tell_desired(t, changes[i].entry);
    }
    arena_deinit(&a);
    /* A leader that was restored may lack statuses that an earlier one had acknowledged. */
    if ((resp->complete || was_completing) && task_table_has_reports(&t->ag->table))
        link_report(t->ag->link);
    if (was_completing && !t->ag->table.completing)
        retry_soon(t); /* starts were held back until the set was complete */
    if (!was_complete && t->ag->table.complete)
        tasks_reconcile(t);
}

/* Starts over for a new identity: nothing is removed before its complete set of assignments. */
static void tasks_join(struct agent *ag)
{
    ag->table.complete = false;
}

/* Stops and removes a task that the managers do not know. */
static void tasks_revoke(struct agent *ag, const char *task_id)
{
    struct tasks *t = ag->tasks;
    struct task_entry *en = task_table_find(&ag->table, task_id);

    if (en == NULL || en->task.unassigned)
        return;
    log_info("task.unknown", "task=%s next=remove", en->id);
    feed_type(t, en, TASK_EV_UNASSIGNED);
}

/* Applies an empty set of assignments: the node was removed from the cluster. */
static void tasks_revoke_all(struct agent *ag)
{
    Skep__AssignmentsResponse none = SKEP__ASSIGNMENTS_RESPONSE__INIT;

    none.complete = true;
    tasks_apply(ag->tasks, &none);
}

/* Stops and removes all tasks, and lets tasks_reconcile() remove every other container of this
 * node. */
static void tasks_drain(struct agent *ag)
{
    ag->tasks->draining = true;
    tasks_feed_all(ag->tasks, TASK_EV_UNASSIGNED);
    watch_list(ag->watch); /* its answer finds containers that had no task here */
    tasks_reconcile(ag->tasks);
}

/* ---- hints ---- */

/* Has a task inspect its container after an event of the engine. */
static void tasks_hint(struct agent *ag, const char *container_id, const char *task_id)
{
    struct tasks *t = ag->tasks;
    struct task_entry *en = task_table_find(&ag->table, task_id);

    if (en == NULL)
        return; /* not ours yet or any more: the next list tells */
    const char *known = en->task.container.id;

    if (known[0] == '\0' || strcmp(known, container_id) == 0)
        feed_type(t, en, TASK_EV_HINT);
}

static int compare_task_id(const void *task_id, const void *entry)
{
    return strcmp(task_id, ((const struct container_entry *)entry)->task_id);
}

static const struct container_entry *search_list(const struct engine_state *state,
                                                 const char *task_id)
{
    if (state->found_count == 0)
        return NULL;
    return bsearch(task_id, state->found, state->found_count, sizeof(*state->found),
                   compare_task_id);
}

/* Returns whether a container's listed state differs from what its task machine knows, as after a
 * missed event. */
static bool differs(const struct container_facts *known, const struct container_entry *seen)
{
    if (seen == NULL)
        return known->phase != CONTAINER_ABSENT;
    return known->phase != seen->phase ||
           (seen->health != HEALTH_NONE && known->health != seen->health);
}

/* Has all tasks inspect their container whose state differs from the engine's new list. */
static void tasks_hint_differences(struct tasks *t)
{
    for (size_t i = t->ag->table.count; i-- > 0;) {
        struct task_entry *en = t->ag->table.entries[i];

        if (en->task.op == TASK_OP_NONE &&
            differs(&en->task.container, search_list(t->ag->engine_state, en->id)))
            feed_type(t, en, TASK_EV_HINT);
    }
}

/* Has all tasks inspect their container whose interfaces agentd/networks/overlay does not manage
 * yet. */
static void tasks_hint_unheld(struct tasks *t)
{
    const struct task_table *table = &t->ag->table;

    for (size_t i = table->count; i-- > 0;) /* as tasks_feed_all() goes through them */
        if (i < table->count && networks_wants_holding(table->entries[i]))
            feed_type(t, table->entries[i], TASK_EV_HINT); /* its pid may be old */
}

/* ---- containers without a task ---- */

/* Stops and removes a container of this node that belongs to no task. */
static void adopt_orphan(struct tasks *t, const struct container_entry *found)
{
    struct task_entry *en = task_table_add_orphan(&t->ag->table, found->task_id, found->name);

    if (en == NULL)
        return; /* TASK_TABLE_TASKS_MAX: a later list finds it again */
    log_info("task.orphan", "task=%s container=%.12s next=remove", found->task_id, found->id);
    task_init(&en->task, NULL, CONTAINER_UNKNOWN, found->id);
    feed_type(t, en, TASK_EV_UNASSIGNED);
}

static bool keep_files(void *ctx, const char *task_id)
{
    const struct tasks *t = ctx;

    return task_table_find(&t->ag->table, task_id) != NULL || found_container(t, task_id) != NULL ||
           attached_has(t->ag->attached, task_id);
}

/* Removes containers, files and networks without a task, once both the engine's list and the
 * assignments are complete. */
static void tasks_reconcile(struct tasks *t)
{
    const struct engine_state *state = t->ag->engine_state;

    if (!state->listed || !(t->ag->table.complete || t->draining))
        return;
    for (size_t i = 0; i < state->found_count; i++) {
        const struct container_entry *c = &state->found[i];

        if (c->attached[0] != '\0')
            continue; /* not a task's: runs in an attachable network (attached/) */
        if (c->task_id[0] == '\0')
            log_warn("task.orphan", "container=%.12s error=\"no task id\" next=leave_alone", c->id);
        else if (task_table_find(&t->ag->table, c->task_id) == NULL)
            adopt_orphan(t, c);
    }
    files_sweep(t->ag->files_dir, keep_files, t);
    if (networks_adopt(t->ag->networks, keep_files, t))
        executor_sweep_networks(t->ag->executor);
    check_drained(t);
}

/* ---- life ---- */

static void on_volumes_changed(void *ctx)
{
    struct agent *ag = ctx;

    PARTS_EACH(ag, on_volumes_changed);
}

static void on_task_event(void *ctx, struct task_entry *en, const struct task_event *ev)
{
    struct agent *ag = ctx;

    tasks_feed(ag->tasks, en, ev);
}

static struct executor *new_executor(struct agent *ag)
{
    const struct executor_options o = {
        .on_lost_volume = on_volumes_changed,
        .loop = ag->loop,
        .engine = ag->engine,
        .engine_state = ag->engine_state,
        .ids = ag->ids,
        .table = &ag->table,
        .description = ag->description,
        .networks = ag->networks,
        .images = ag->images,
        .sharing = ag->sharing,
        .keeper = ag->keeper,
        .mirrors = ag->mirrors,
        .state_dir = ag->o.state_dir,
        .run_dir = ag->o.run_dir,
        .engine_socket = ag->o.engine_socket,
        .files_dir = ag->files_dir,
        .pull_only_missing = ag->o.pull == AGENT_PULL_MISSING,
        .image_policy = host_policy_images(&ag->o.policy),
        .allow_engine_access = ag->o.allow_engine_access,
        .task_api = ag->o.task_api != AGENT_API_NONE,
        .task_api_writes = ag->o.task_api == AGENT_API_ALL,
        .on_event = on_task_event,
        .ctx = ag,
    };

    return executor_new(&o);
}

static struct ready *new_ready(struct agent *ag)
{
    const struct ready_options o = {
        .loop = ag->loop,
        .engine = ag->engine,
        .pauses = ag->pauses,
        .table = &ag->table,
        .on_event = on_task_event,
        .ctx = ag,
    };

    return ready_new(&o);
}

static void on_leases(struct agent *ag)
{
    tasks_feed_all(ag->tasks, TASK_EV_TIMER);
}

static void init(struct agent *ag)
{
    struct tasks *t = xcalloc(1, sizeof(*t));

    t->ag = ag;
    t->usage = usage_new(ag->loop, &ag->table);
    ag->tasks = t;
    ag->executor = new_executor(ag);
    ag->fence = fence_new(ag, on_leases);
    ag->ready = new_ready(ag);
    t->started_dir = xasprintf("%s/started", ag->o.run_dir);
    if (link_host_booted(ag->link)) /* no agent starts a task before its first session */
        (void)mkdir(t->started_dir, 0700);
    t->knows_starts = link_host_booted(ag->link) || access(t->started_dir, F_OK) == 0;
}

/* Leaves the table and the containers as they are. */
static void tasks_destroy(struct agent *ag)
{
    struct tasks *t = ag->tasks;

    loop_timer_cancel(ag->loop, &t->retry_timer);
    loop_timer_cancel(ag->loop, &t->excused_timer);
    usage_free(t->usage);
    builds_free(t->builds);
    free(t->started_dir);
    free(t);
    ready_free(ag->ready);
    fence_free(ag->fence);
    executor_free(ag->executor);
}

/* ---- the part ---- */

static void on_drained(struct agent *ag)
{
    executor_sweep_networks(ag->executor);
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    bool was_complete = ag->table.complete;

    tasks_apply(ag->tasks, resp);
    if (!was_complete && ag->table.complete)
        link_describe(ag->link); /* sends a heartbeat now, because `ctl status` waits for it */
}

static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    faults_report(&ag->table, ag->pauses, loop_now_ms(ag->loop), a, health);
    usage_report(ag->tasks->usage, a, health);
}

static void on_networks_changed(struct agent *ag)
{
    tasks_feed_all(ag->tasks, TASK_EV_NETWORKS);
    tasks_hint_unheld(ag->tasks);
}

static void on_engine_info(struct agent *ag, const char *info, size_t size)
{
    (void)info;
    (void)size;
    builds_watch(&ag->tasks->builds, ag->loop, ag->engine_state->engine_paths.root);
}

static void on_engine_ready(struct agent *ag)
{
    tasks_feed_all(ag->tasks, TASK_EV_ENGINE_BACK);
}

static void on_engine_lost(struct agent *ag)
{
    tasks_feed_all(ag->tasks, TASK_EV_ENGINE_LOST);
}

/* Marks the tasks again: an engine that shuts down may still have shown them running. */
static void on_engine_stream(struct agent *ag, bool was_lost)
{
    if (was_lost) {
        tasks_feed_all(ag->tasks, TASK_EV_ENGINE_LOST);
        tasks_feed_all(ag->tasks, TASK_EV_HINT);
    }
}

static void on_listed(struct agent *ag)
{
    tasks_hint_differences(ag->tasks);
    tasks_reconcile(ag->tasks);
}

const struct agent_part agent_tasks_part = {
    .init = init,
    .deinit = tasks_destroy,
    .on_join = tasks_join,
    .drain = tasks_drain,
    .on_drained = on_drained,
    .on_removed = tasks_revoke_all,
    .on_assignments = on_assignments,
    .on_unknown_task = tasks_revoke,
    .fill_heartbeat = fill_heartbeat,
    .on_networks_changed = on_networks_changed,
    .on_engine_ready = on_engine_ready,
    .on_engine_lost = on_engine_lost,
    .on_engine_stream = on_engine_stream,
    .on_engine_info = on_engine_info,
    .on_container = tasks_hint,
    .on_listed = on_listed,
    .on_mirrors_changed = tasks_follow_mirrors,
    .let_go = tasks_let_go,
};
