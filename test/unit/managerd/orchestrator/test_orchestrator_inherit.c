/* Tests which container and which anonymous volumes a replica of a Compose project passes on. */
#include <stdlib.h>
#include <string.h>

#include "common/model/level.h"
#include "common/message.h"
#include "managerd/store/anonymous.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_world.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define NEW_IMAGE "task.container.image=db:2 "
#define FORCED "task.force_update=1 "
#define FIRST "db.1-data-00000001"
#define SECOND "db.1-data-00000002"

static struct world *w;
static struct arena arena;

static void *changed(const void *message, const char *assignments)
{
    ProtobufCMessage *copy = message_clone_arena(&arena, message);

    spec_set_all(copy, &arena, assignments);
    return copy;
}

/* The tests report in the agent's place, because the world's agents know no volumes. */
static void create(uint32_t level, const char *settings)
{
    w = ARENA_NEW(&arena, struct world);
    world_init(w, 1);
    world_raise_level(w, level);
    world_node_add(w, "n");
    world_node_silence(w, "n");
    store_tx_update(w->tx, changed(store_node(w->store, "n"), "description.feature_level=5"), 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    const Skep__ServiceSpec *spec = spec_service(&arena, "db", SPEC_OF_PROJECT "update.monitor=2s");

    ck_assert_int_eq(world_service_create(w, changed(spec, settings)), 0);
    world_run_ms(w, 500);
}

static void teardown(void)
{
    world_deinit(w);
    arena_deinit(&arena);
}

static const Skep__Service *db(void)
{
    return world_service(w, "db");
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

static void set_stopped(bool stopped)
{
    ck_assert_int_eq(world_service_run(w, "db", stopped), 0);
    world_run_ms(w, 500);
}

/* Returns a copy of the newest task; of several slots, that of the highest. */
static const Skep__Task *newest(void)
{
    struct store_iter it;
    const Skep__Task *found = store_service_tasks(w->store, db()->id, &it);

    for (const Skep__Task *t = found; t != NULL; t = store_iter_next(&it)) {
        if (t->attempt >= found->attempt)
            found = t;
    }
    return changed(found, "");
}

static void send_status(const Skep__Task *t, Skep__TaskStatus *status)
{
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

    status->timestamp = status->applied_at = w->wall_ns;
    delta.task_id = t->id;
    delta.status = status;
    store_tx_task(w->tx, &delta);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    world_run_ms(w, 500);
}

/* Reports a container that has the task's id, and the volume at /data unless that is NULL. */
static const Skep__Task *report(const Skep__Task *t, Skep__TaskState state, const char *volume)
{
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.state = state;
    spec_set(&status.base, &arena, arena_printf(&arena, "container.container_id=%s", t->id));
    if (volume != NULL)
        spec_set_all(&status.base, &arena,
                     arena_printf(&arena, "volumes[0].key=/data volumes[0].value=%s", volume));
    send_status(t, &status);
    return t;
}

static const char *inherited_volume(void)
{
    return newest()->n_volumes == 1 ? newest()->volumes[0]->value : "";
}

static void complete_update(const Skep__Task *old, const char *volume)
{
    report(newest(), STATE(READY), NULL);
    report(old, STATE(SHUTDOWN), FIRST);
    report(newest(), STATE(RUNNING), volume);
    world_run_ms(w, 5000);
    ck_assert_int_eq(db()->update_status->state, SKEP__UPDATE_STATUS__STATE__COMPLETED);
}

#define MOUNT(source, target)                                                                      \
    "task.container.mounts[0].type=VOLUME task.container.mounts[0].source=" source                 \
    " task.container.mounts[0].target=" target

static const struct {
    const char *settings, *options, *volume;
    bool same_container;
} updates[] = {
    { FORCED, "restart=true", FIRST, true },
    { FORCED, "", FIRST, false },
    { FORCED NEW_IMAGE, "restart=true", FIRST, false },
    { FORCED, "renew_volumes=true", "", false },
    { MOUNT("named", "/other"), "", FIRST, false },
    { MOUNT("named", "/data"), "", "", false },
    { MOUNT(FIRST, "/other"), "", "", false },
};

FIXTURE(NULL, teardown);

TEST_LOOP(an_update_keeps_what_compose_keeps, 0, ARRAY_LEN(updates))
{
    create(LEVEL_5, "");
    const Skep__Task *old = report(newest(), STATE(RUNNING), FIRST);

    update(updates[_i].settings, updates[_i].options);
    ck_assert_uint_eq(newest()->attempt, 2);
    ck_assert_str_eq(inherited_volume(), updates[_i].volume);
    ck_assert_str_eq(newest()->former_container_id, updates[_i].same_container ? old->id : "");
}

TEST(a_successor_is_replaced_when_volumes_are_reported_late)
{
    create(LEVEL_5, "");
    const Skep__Task *old = report(newest(), STATE(STARTING), NULL);

    update(NEW_IMAGE, "");
    report(old, STATE(SHUTDOWN), FIRST);
    ck_assert_str_eq(inherited_volume(), FIRST);
}

TEST(a_rollback_does_not_return_to_a_forgotten_volume)
{
    create(LEVEL_5, "");
    const Skep__Task *old = report(newest(), STATE(RUNNING), FIRST);

    update(FORCED, "renew_volumes=true");
    complete_update(old, SECOND);
    ck_assert_uint_eq(db()->n_volumes, 1);
    ck_assert_ptr_null(store_task(w->store, old->id)); /* its container would block a prune */
    update("", "rollback=true");
    ck_assert_str_eq(inherited_volume(), SECOND);
}

/* The managers write such a status when a node no longer meets the constraints. */
TEST(a_rejection_by_the_managers_keeps_the_volume)
{
    create(LEVEL_5, "");
    const Skep__Task *old = report(newest(), STATE(RUNNING), FIRST);

    update(NEW_IMAGE, "");
    complete_update(old, FIRST);
    report(newest(), STATE(REJECTED), NULL);
    ck_assert_uint_eq(newest()->attempt, 3);
    ck_assert_str_eq(inherited_volume(), FIRST);
}

TEST_LOOP(an_upgrade_keeps_the_data_of_the_task_that_survived_an_update, 0, 2)
{
    create(LEVEL_4, "update.order=ORDER_START_FIRST update.failure_action=FAILURE_ROLLBACK");
    const Skep__Task *old = report(newest(), STATE(RUNNING), FIRST);

    update(FORCED, "");
    report(newest(), STATE(FAILED), SECOND);
    world_raise_level(w, LEVEL_5);
    world_run_ms(w, 500);
    if (_i == 0) {
        report(old, STATE(FAILED), FIRST);
        ck_assert_str_eq(newest()->former_container_id, old->id);
    } else {
        set_stopped(true);
        report(old, STATE(SHUTDOWN), FIRST);
        set_stopped(false);
    }
    ck_assert_str_eq(inherited_volume(), FIRST);
}

/* Without the project's label, scaling down keeps the replica that runs, as release 0.3.0 did. */
TEST(a_stopped_replica_keeps_its_number)
{
    create(LEVEL_5, "replicated.replicas=2");
    const Skep__Task *second = report(newest(), STATE(RUNNING), FIRST);

    update("replicated.replicas=1 annotations.labels[0].key=other", "");
    update(SPEC_OF_PROJECT, "");
    set_stopped(true);
    report(second, STATE(SHUTDOWN), FIRST);
    set_stopped(false);
    ck_assert_uint_eq(newest()->slot, 2);
    ck_assert_str_eq(inherited_volume(), FIRST);
}

TEST_LOOP(an_unhealthy_task_fails_an_update_unless_it_is_a_migration, 0, 2)
{
    const char *dependency =
        _i == 0 ? "" : "depends_on[0].service=db depends_on[0].condition=COMPLETED";

    create(LEVEL_5, "task.restart.condition=RESTART_NONE task.restart.may_exit=true");
    ck_assert_int_eq(world_service_create(w, spec_service(&arena, "app", dependency)), 0);
    report(newest(), STATE(COMPLETE), NULL);
    update(NEW_IMAGE, "");
    send_status(newest(), changed(newest()->status, "state=TASK_STARTING unhealthy=true"));
    ck_assert_int_eq(db()->update_status->state, _i == 0 ? SKEP__UPDATE_STATUS__STATE__PAUSED
                                                         : SKEP__UPDATE_STATUS__STATE__UPDATING);
}

TEST_LOOP(a_named_volume_is_not_recorded, 0, 2)
{
    create(LEVEL_5, "");
    report(newest(), STATE(RUNNING), _i == 0 ? "db.data" : "other.1-data-00000001");
    ck_assert_uint_eq(db()->n_volumes, 0);
}

TEST(reports_cannot_fill_the_store)
{
    create(LEVEL_5, "");
    const Skep__Task *t = newest();

    for (int i = 0; i <= ANONYMOUS_NODE_VOLUMES_MAX; i++) {
        report(t, STATE(RUNNING), NULL);
        report(t, STATE(RUNNING), arena_printf(&arena, "db.1-data-%08d", i));
    }
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_VOLUME), ANONYMOUS_NODE_VOLUMES_MAX);
}
