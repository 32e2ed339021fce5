/* Tests that a replica of a Compose project passes its hostname and address on to its next task,
 * and that it was healthy. */
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "common/model/reason.h"
#include "common/model/task.h"
#include "managerd/model/hostnames.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_world.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define NEW_IMAGE "task.container.image=db:2 "

static struct world *w;
static struct arena arena;
static uint64_t container_count;

static void *changed(const void *message, const char *assignments)
{
    ProtobufCMessage *copy = message_clone_arena(&arena, message);

    spec_set_all(copy, &arena, assignments);
    return copy;
}

static const Skep__Service *db(void)
{
    return world_service(w, "db");
}

/* The tests report in the agents' place, because the world's containers have no ids. */
static void create(uint32_t level, const char *settings)
{
    w = ARENA_NEW(&arena, struct world);
    world_init(w, 1);
    world_use_allocator(w);
    world_raise_level(w, level);
    for (const char *const *node = (const char *[]){ "a", "b", NULL }; *node != NULL; node++) {
        world_node_add(w, *node);
        world_node_silence(w, *node);
    }
    ck_assert_int_eq(world_network_create(w, "back", ""), 0);
    const Skep__ServiceSpec *spec = spec_service(
        &arena, "db", SPEC_OF_PROJECT "update.monitor=2s task.networks[0].target=back");

    ck_assert_int_eq(world_service_create(w, changed(spec, settings)), 0);
    world_run_ms(w, 500);
}

static void teardown(void)
{
    world_deinit(w);
    arena_deinit(&arena);
}

static void update(const char *settings, const char *options)
{
    Skep__ServiceUpdateRequest req = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    req.id = db()->id;
    req.spec_version = db()->meta->spec_version;
    req.spec = changed(db()->spec, settings);
    ck_assert_msg(world_change(w, control_service_update, changed(&req, options)) == 0, "%s",
                  w->e.message);
    world_run_ms(w, 500);
}

/* Returns a copy of the slot's newest task. */
static const Skep__Task *newest(uint64_t slot)
{
    struct store_iter it;
    const Skep__Task *found = NULL;

    for (const Skep__Task *t = store_service_tasks(w->store, db()->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->slot == slot && (found == NULL || t->attempt >= found->attempt))
            found = t;
    }
    ck_assert_ptr_nonnull(found);
    return changed(found, "");
}

/* Reports a state, with a new container unless the task has one. Returns a copy of the task. */
static const Skep__Task *report(const Skep__Task *t, Skep__TaskState state)
{
    const Skep__Task *stored = store_task(w->store, t->id);
    Skep__TaskStatus *status = changed(stored->status, "");
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

    if (status->container == NULL)
        spec_set(
            &status->base, &arena,
            arena_printf(&arena, "container.container_id=%012" PRIx64 "ff", ++container_count));
    status->state = state;
    status->timestamp = status->applied_at = w->wall_ns;
    delta.task_id = t->id;
    delta.status = status;
    store_tx_task(w->tx, &delta);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    t = changed(store_task(w->store, t->id), "");
    world_run_ms(w, 500);
    return t;
}

static const Skep__Task *run_newest(uint64_t slot)
{
    return report(newest(slot), STATE(RUNNING));
}

static const char *hostname_of(const Skep__Task *t)
{
    return hostnames_of_task(&arena, t);
}

static const Skep__Task *complete_update(const Skep__Task *old)
{
    report(newest(1), STATE(READY));
    report(old, STATE(SHUTDOWN));
    const Skep__Task *next = run_newest(1);

    world_run_ms(w, 5000);
    return next;
}

static void crash(const Skep__Task *t)
{
    report(t, STATE(FAILED));
}

static void drain(const Skep__Task *t)
{
    world_node_availability(w, t->node_id, SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
}

static void lose_host(const Skep__Task *t)
{
    world_node_connect(w, t->node_id, false);
}

static void restart(const Skep__Task *t)
{
    (void)t;
    update("task.force_update=1", "restart=true");
}

static void stop_and_start(const Skep__Task *t)
{
    ck_assert_int_eq(world_service_run(w, "db", true), 0);
    world_run_ms(w, 500);
    report(t, STATE(SHUTDOWN));
    world_change_leader(w);
    ck_assert_int_eq(world_service_run(w, "db", false), 0);
}

static void (*const events[])(const Skep__Task *t) = { crash, drain, lose_host, restart,
                                                       stop_and_start };

FIXTURE(NULL, teardown);

TEST_LOOP(a_replica_stays_itself, 0, ARRAY_LEN(events))
{
    create(LEVEL_6, "");
    const Skep__Task *old = run_newest(1);

    events[_i](old);
    world_run_ms(w, 1000);
    const Skep__Task *next = newest(1);

    ck_assert_str_ne(next->id, old->id);
    ck_assert_str_eq(next->hostname, hostname_of(old));
    ck_assert_str_eq(next->networks[0]->replica_address, db()->endpoint->virtual_ips[0]->address);
}

/* A backup may be made before the first replacement. */
TEST(the_name_is_recorded_once_when_the_task_runs)
{
    create(LEVEL_6, "");
    run_newest(1);
    ck_assert_uint_eq(db()->n_hostnames, 1);
    uint64_t version = store_version(w->store);

    world_change_leader(w);
    world_run_ms(w, 5000);
    ck_assert_uint_eq(store_version(w->store), version);
}

TEST(a_new_container_has_a_new_name_and_a_rollback_returns_to_the_former)
{
    create(LEVEL_6, "");
    const Skep__Task *old = run_newest(1);

    update(NEW_IMAGE, "");
    ck_assert_str_eq(newest(1)->hostname, "");
    ck_assert_str_eq(newest(1)->networks[0]->replica_address, old->networks[0]->replica_address);
    complete_update(old);
    ck_assert_uint_eq(db()->n_hostnames, 2);
    update("", "rollback=true");
    ck_assert_str_eq(newest(1)->hostname, hostname_of(old));
}

TEST(a_removed_replica_loses_its_name_unless_all_are_removed)
{
    create(LEVEL_6, "replicated.replicas=2");
    const Skep__Task *first = run_newest(1), *second = run_newest(2);

    update("replicated.replicas=1", "");
    report(second, STATE(SHUTDOWN));
    update("replicated.replicas=0", "");
    report(first, STATE(SHUTDOWN));
    update("replicated.replicas=2", "");
    ck_assert_str_eq(newest(1)->hostname, hostname_of(first));
    ck_assert_str_eq(newest(2)->hostname, "");
}

TEST(the_raise_records_the_name_of_a_task_that_runs)
{
    create(LEVEL_5, "");
    const Skep__Task *old = run_newest(1);

    ck_assert_uint_eq(db()->n_hostnames, 0);
    world_raise_level(w, LEVEL_6);
    world_run_ms(w, 500);
    ck_assert_str_eq(newest(1)->id, old->id);
    ck_assert(task_is_live(newest(1)));
    drain(old);
    world_run_ms(w, 1000);
    ck_assert_str_eq(newest(1)->hostname, hostname_of(old));
}

/* The successor was created without a name, so the data will be under that of its container. */
TEST(a_container_that_is_reported_late_does_not_name_the_replica)
{
    create(LEVEL_6, "");
    const Skep__Task *late = newest(1);

    drain(late);
    world_run_ms(w, 1000);
    ck_assert_str_ne(newest(1)->id, late->id);
    report(late, STATE(SHUTDOWN));
    const Skep__Task *next = run_newest(1);

    crash(next);
    ck_assert_str_eq(newest(1)->hostname, hostname_of(next));
}

/* ---- early checks ---- */

TEST_LOOP(only_what_skep_starts_again_is_checked_early, 0, ARRAY_LEN(events))
{
    create(LEVEL_8, "");
    ck_assert(!newest(1)->was_healthy);
    events[_i](run_newest(1));
    world_run_ms(w, 1000);
    ck_assert_uint_eq(newest(1)->attempt, 2);
    ck_assert_int_eq(newest(1)->was_healthy, events[_i] != restart && events[_i] != stop_and_start);
}

/* _i == 1: the task has passed only an early check. */
TEST_LOOP(a_version_that_was_never_healthy_is_not, 0, 2)
{
    create(LEVEL_8, "");
    if (_i == 1) {
        Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

        delta.task_id = run_newest(1)->id;
        delta.status = changed(newest(1)->status, "unconfirmed=true");
        store_tx_task(w->tx, &delta);
        ck_assert_int_eq(world_apply(w, w->tx), 0);
    }
    report(newest(1), STATE(FAILED));
    ck_assert(newest(1)->attempt == 2 && !newest(1)->was_healthy);
}

TEST(a_crash_loop_is_not_checked_early)
{
    create(LEVEL_8, "task.restart.delay=0s");
    report(run_newest(1), STATE(FAILED));
    report(run_newest(1), STATE(FAILED));
    ck_assert(newest(1)->attempt == 3 && !newest(1)->was_healthy);
    run_newest(1);
    world_run_ms(w, 61 * 1000);
    report(newest(1), STATE(FAILED));
    ck_assert(newest(1)->attempt == 4 && newest(1)->was_healthy);
}

TEST(a_rollback_is_checked_early_but_no_update)
{
    create(LEVEL_8, "update.failure_action=FAILURE_ROLLBACK");
    const Skep__Task *old = run_newest(1);

    update(NEW_IMAGE, "");
    ck_assert(newest(1)->attempt == 2 && !newest(1)->was_healthy);
    report(newest(1), STATE(READY));
    report(old, STATE(SHUTDOWN));
    report(newest(1), STATE(FAILED));
    world_run_ms(w, 1000);
    ck_assert(newest(1)->attempt > 2 && newest(1)->was_healthy);
    for (size_t i = 0; i < 2; i++) { /* the check may be what has ended it */
        const uint64_t attempt = newest(1)->attempt;

        if (i == 0)
            report(newest(1), STATE(FAILED));
        else
            drain(newest(1));
        world_run_ms(w, 10 * 1000);
        ck_assert(newest(1)->attempt > attempt && !newest(1)->was_healthy);
    }
}

static void fail_newest(const char *assignments)
{
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus *status = changed(newest(1)->status, assignments);

    status->state = STATE(FAILED);
    delta.task_id = newest(1)->id;
    delta.status = status;
    store_tx_task(w->tx, &delta);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    world_run_ms(w, 10 * 1000);
}

/* _i == 1: the first task fails to start, which `up` reports. */
TEST_LOOP(a_replacement_that_cannot_start_is_tried_again_without_a_restart_policy, 0, 2)
{
    create(LEVEL_8, "task.restart.condition=RESTART_NONE task.restart.may_exit=true");
    if (_i == 0) {
        run_newest(1);
        fail_newest("evicted=true");
    }
    fail_newest(arena_printf(&arena, "reason=%d error=timeout", REASON(START_FAILED)));
    ck_assert_uint_eq(newest(1)->attempt, _i == 0 ? 3 : 1);
    if (_i == 1)
        return;
    run_newest(1);
    fail_newest(arena_printf(&arena, "reason=%d error=exit", REASON(EXITED)));
    ck_assert_uint_eq(newest(1)->attempt, 3);
}
