#include "managerd/plans/core/sandbox.h"

#include "managerd/model/rebalance.h"
#include "managerd/model/spec.h"
#include "managerd/plans/core/agents.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "managerd/volumes/core/plan.h"

enum {
    STEP_MS = 100, /* that an agent takes to act */
    /* Outlasts the cores' own pauses, so that a service without changes for so long is at rest. */
    QUIET_MS = MOVER_PLANNED_FAILOVER_MS + 5000,
};
/* Ten years. A longer update delay could overflow the wall clock. */
#define TIME_MS_MAX (UINT64_C(3650) * 24 * 3600 * 1000)

/* In the order of managerd/parts.c. */
enum { ORCHESTRATOR, ALLOCATOR, SCHEDULER, KEEPER, MOVER, CORE_COUNT };

struct core_slot {
    const struct core_ops *ops;
    void *core;
    uint64_t wake_ms;
};

struct sandbox {
    struct sandbox_setup setup;
    struct sandbox_observer observer;
    struct store *store;
    struct store_tx *tx;
    struct prng prng;
    struct core_slot cores[CORE_COUNT];
    struct ideal_agents *agents;
    uint64_t now_ms;
    uint64_t quiet_ms; /* playing goes on at least until then */
    size_t new_task_count;
    bool playing;
};

static char *unschedulable(void *ctx, const Skep__Service *service, const Skep__Node *node)
{
    return scheduler_unschedulable(ctx, service, node->id);
}

struct core_env sandbox_env(struct sandbox *b)
{
    return (struct core_env){ .store = b->store,
                              .now_ms = b->now_ms,
                              .wall_ns = b->setup.wall_ns + (int64_t)b->now_ms * 1000000,
                              .prng = &b->prng,
                              .load_zone = b->setup.load_zone,
                              .no_scheduled_runs = true,
                              .batch_ms = STEP_MS,
                              .matcher = scheduler_matcher(b->cores[SCHEDULER].core),
                              .unschedulable = unschedulable,
                              .obstacle = scheduler_obstacle,
                              .reconsiders = scheduler_reconsiders,
                              .suggest = scheduler_suggest,
                              .scheduler_ctx = b->cores[SCHEDULER].core };
}

const struct store *sandbox_store(const struct sandbox *b)
{
    return b->store;
}

struct scheduler *sandbox_scheduler(const struct sandbox *b)
{
    return b->cores[SCHEDULER].core;
}

void sandbox_observe(struct sandbox *b, const struct sandbox_observer *observer)
{
    b->observer = *observer;
}

bool sandbox_must_stop(const struct sandbox *b)
{
    return b->setup.must_stop != NULL && b->setup.must_stop(b->setup.ctx, b->playing);
}

static bool matters(const struct sandbox *b, const char *service_id)
{
    return b->observer.matters == NULL || b->observer.matters(b->observer.ctx, service_id);
}

/* ---- transactions ---- */

/* The reason for which a task waits is no progress, because periodic work can change it for ever.
 */
static bool has_progressed(const Skep__Task *before, const Skep__Task *t)
{
    return before == NULL || before->status->state != t->status->state ||
           before->desired_state != t->desired_state;
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct sandbox *b = ctx;

    for (size_t i = 0; i < CORE_COUNT; i++) {
        b->cores[i].ops->on_event(b->cores[i].core, ev);
        b->cores[i].wake_ms = 0;
    }
    if (b->observer.on_event != NULL)
        b->observer.on_event(b->observer.ctx, ev);
    /* Only a move's progress counts, because one to a Disconnected node stands still for ever. */
    if (ev->kind == SKEP__KIND__KIND_VOLUME && ev->after != NULL &&
        volume_moving((const Skep__Volume *)ev->after) != NULL)
        sandbox_wait(b, 0);
    if (ev->kind != SKEP__KIND__KIND_TASK || ev->after == NULL)
        return;
    const Skep__Task *t = (const Skep__Task *)ev->after;

    b->new_task_count += ev->action == STORE_CREATE;
    ideal_agents_notice(b->agents, t);
    if (b->quiet_ms < b->now_ms + QUIET_MS && has_progressed((const Skep__Task *)ev->before, t) &&
        matters(b, t->service_id))
        b->quiet_ms = b->now_ms + QUIET_MS;
}

int sandbox_apply(struct sandbox *b, ProtobufCBinaryData packed, struct err *e)
{
    const struct store_listener to = { on_event, b };

    return store_apply_packed(b->store, store_version(b->store) + 1, packed, &to, e);
}

static int commit(struct sandbox *b)
{
    const struct store_listener to = { on_event, b };
    struct err e = { 0 };
    int rc = store_tx_fit(b->tx, level_of_cluster(b->store), &e);
    Skep__Transaction t = *store_tx_message(b->tx);

    t.wall_ns = sandbox_env(b).wall_ns;
    if (rc == 0)
        rc = store_apply(b->store, store_version(b->store) + 1, &t, &to, &e);
    store_tx_clear(b->tx);
    return rc;
}

/* ---- playing ---- */

/* Returns true when the core has changed something. */
static bool run_core(struct sandbox *b, struct core_slot *slot)
{
    struct core_env env = sandbox_env(b);

    if (slot->wake_ms > b->now_ms)
        return false;
    slot->wake_ms = slot->ops->run(slot->core, &env, b->tx);
    if (store_tx_action_count(b->tx) == 0)
        return false;
    if (slot == &b->cores[ORCHESTRATOR])
        (void)scheduler_place(b->cores[SCHEDULER].core, &env, b->tx); /* the result is immediate */
    int rc = commit(b);

    slot->ops->on_result(slot->core, rc);
    slot->wake_ms = 0;
    return true;
}

/* Returns true when the agents have done something. Standby copies are refreshed without end, so
 * that work does not prolong a plan. */
static bool run_agents(struct sandbox *b)
{
    struct core_env env = sandbox_env(b);
    bool acted = ideal_agents_move_volumes(b->cores[MOVER].core, &env);

    if (acted)
        b->cores[MOVER].wake_ms = 0;
    if (acted && b->now_ms + STEP_MS > b->quiet_ms) {
        b->cores[MOVER].wake_ms = b->now_ms + STEP_MS;
        acted = false;
    }
    if (ideal_agents_keep_mirrors(b->cores[KEEPER].core, b->store)) {
        b->cores[KEEPER].wake_ms = 0;
        acted = true;
    }
    ideal_agents_report(b->agents, &env, b->tx);
    return (store_tx_action_count(b->tx) > 0 && commit(b) == 0) || acted;
}

/* Tells whether the service may be waiting out a delay, of its update or of a restart. */
static bool may_be_delayed(const struct store *s, const Skep__Service *service)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->desired_state == SKEP__TASK_STATE__TASK_READY)
            return true;
    }
    return service_is_updating(service) || rebalance_is_running(service);
}

static bool any_delayed(const struct sandbox *b)
{
    for (const ProtobufCMessage *o = store_first(b->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(b->store, o)) {
        if (matters(b, object_id(o)) && may_be_delayed(b->store, (const Skep__Service *)o))
            return true;
    }
    return false;
}

/* Moves the clock to the next moment at which something happens. Returns false when nothing more
 * will. Long waits follow only the orchestrator: the other cores have periodic work without end. */
static bool advance(struct sandbox *b, bool agents_acted)
{
    uint64_t next_ms = agents_acted ? b->now_ms + STEP_MS : CORE_NEVER;

    for (size_t i = 0; i < CORE_COUNT && !agents_acted; i++)
        next_ms = MIN(next_ms, b->cores[i].wake_ms);
    if (next_ms > b->quiet_ms) {
        if (!agents_acted)
            next_ms = b->cores[ORCHESTRATOR].wake_ms;
        if (next_ms > TIME_MS_MAX || !any_delayed(b))
            return false;
        b->quiet_ms = next_ms + QUIET_MS;
    }
    b->now_ms = MAX(b->now_ms, next_ms);
    return true;
}

void sandbox_wait(struct sandbox *b, uint64_t ms)
{
    b->quiet_ms = MAX(b->quiet_ms, b->now_ms + MIN(ms, TIME_MS_MAX) + QUIET_MS);
}

void sandbox_skip(struct sandbox *b, uint64_t ms)
{
    b->now_ms += ms;
}

enum sandbox_end sandbox_play(struct sandbox *b)
{
    sandbox_wait(b, 0);
    b->playing = true;
    ideal_agents_begin(b->agents, b->store);
    for (size_t step = 0; step < SANDBOX_STEPS_MAX && !sandbox_must_stop(b); step++) {
        bool changed = false;

        if (b->new_task_count > SANDBOX_NEW_TASKS_MAX)
            return SANDBOX_TOO_MANY_TASKS;
        for (size_t i = 0; i < CORE_COUNT; i++)
            changed |= run_core(b, &b->cores[i]);
        if (!changed && !advance(b, run_agents(b)))
            return SANDBOX_AT_REST;
    }
    return SANDBOX_STOPPED;
}

/* ---- life ---- */

struct sandbox *sandbox_new(const struct sandbox_setup *setup)
{
    struct sandbox *b = xcalloc(1, sizeof(*b));

    b->setup = *setup;
    b->setup.snapshot = NULL;
    b->store = store_from_snapshot(setup->snapshot);
    store_skip_stack_histories(b->store);
    b->tx = store_tx_new();
    b->agents = ideal_agents_new();
    b->now_ms = 1; /* cores take 0 for "never" */
    prng_init(&b->prng, setup->seed);
    b->cores[ORCHESTRATOR] = (struct core_slot){ &orchestrator_ops, orchestrator_new(), 0 };
    b->cores[ALLOCATOR] = (struct core_slot){ &allocator_ops, allocator_new(), 0 };
    b->cores[SCHEDULER] = (struct core_slot){ &scheduler_ops, scheduler_new(), 0 };
    b->cores[KEEPER] = (struct core_slot){ &keeper_ops, keeper_new(), 0 };
    b->cores[MOVER] = (struct core_slot){ &mover_ops, mover_new(), 0 };
    struct core_env env = sandbox_env(b);

    for (size_t i = 0; i < CORE_COUNT; i++)
        core_load(b->cores[i].ops, b->cores[i].core, &env);
    orchestrator_continue(b->cores[ORCHESTRATOR].core);
    return b;
}

void sandbox_free(struct sandbox *b)
{
    if (b == NULL)
        return;
    orchestrator_free(b->cores[ORCHESTRATOR].core);
    allocator_free(b->cores[ALLOCATOR].core);
    scheduler_free(b->cores[SCHEDULER].core);
    keeper_free(b->cores[KEEPER].core);
    mover_free(b->cores[MOVER].core);
    ideal_agents_free(b->agents);
    store_tx_free(b->tx);
    store_free(b->store);
    free(b);
}
