/* The plans and phases of restores. The tests take the parts of the agents and the orchestrator. */
#include <string.h>

#include "common/model/level.h"
#include "managerd/backups/core/restore.h"
#include "managerd/model/protected.h"
#include "managerd/model/release.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/store/revisions.h"
#include "managerd/volumes/core/plan.h"
#include "test/lib/catalog_of.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define ACTION(name) SKEP__BACKUP_STEP__ACTION__##name
#define STATE(name) SKEP__BACKUP_STEP__STATE__##name

static struct fixture f;
static Skep__BackupSnapshot *snapshots[8];
static size_t snapshot_count;
static Skep__BackupRun *run;

static struct core_env env(void)
{
    return (struct core_env){ .store = f.s, .wall_ns = f.wall_ns, .prng = &f.prng };
}

static void add(void *object, const char *assignments)
{
    spec_set_all(object, &f.arena, assignments);
    ck_assert_msg(fixture_add(&f, object) == 0, "%s", f.e.message);
}

static void change(Skep__Kind kind, const char *id, const char *assignments)
{
    void *object = fixture_edit(&f, kind, id);

    spec_set_all(object, &f.arena, assignments);
    ck_assert_int_eq(fixture_update(&f, object), 0);
}

/* Its id and that of its task are its name. */
static void add_service(const char *name)
{
    add(fixture_service(&f, name, name, 1),
        "waits_by_default=true spec.task.container.mounts[0].type=VOLUME "
        "spec.task.container.mounts[0].source=data spec.task.container.mounts[1].type=VOLUME "
        "spec.task.container.mounts[1].source=wal");
    add(fixture_task(&f, name, name, 1), "node_id=n0 status.state=TASK_RUNNING");
}

static void add_volume(const char *name)
{
    const struct id id = volume_new_id(name, &f.prng);

    add(MESSAGE_NEW(&f.arena, volume),
        arena_printf(&f.arena,
                     "id=%s spec.annotations.name=%s holder.node_id=n0 holder.hostname=n0 "
                     "seen_on=n0 claims[0].service=db claims[0].slot=1 mark.identity=old",
                     id.s, name));
}

static void add_snapshot(const char *name, int time)
{
    snapshots[snapshot_count] = MESSAGE_NEW(&f.arena, backup_snapshot);
    spec_set_all(&snapshots[snapshot_count++]->base, &f.arena,
                 arena_printf(&f.arena,
                              "run_id=run%d taken_at=%d item.type=VOLUME item.name=%s "
                              "item.path=/skep/volumes/%s item.service=db item.slot=1",
                              time, time, name, name));
}

static void setup(void)
{
    fixture_init(&f, 1);
    store_tx_create(f.tx, &fixture_cluster(&f, "cluster")->base);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    store_tx_raise(f.tx, LEVEL_5);
    add(fixture_node(&f, "n0", "n0"), "description.feature_level=5");
    add(fixture_node(&f, "n1", "n1"), "description.feature_level=5");
    add_service("db");
    add_volume("data");
    add_volume("wal");
    snapshot_count = 0;
    add_snapshot("data", 3);
    for (int time = 2; time > 0; time--) {
        add_snapshot("data", time);
        add_snapshot("wal", time);
    }
}

static void teardown(void)
{
    fixture_deinit(&f);
}

static int plan(const char *assignments)
{
    Skep__BackupRestoreRequest request = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    const struct restore_query q = { .request = &request,
                                     .catalog = catalog_of(&f.arena, snapshots, snapshot_count) };
    const struct core_env now = env();

    spec_set_all(&request.base, &f.arena, assignments);
    return restore_plan_request(&now, &f.arena, &q, &run, &f.e);
}

/* Nothing but the stored run survives a pass, as after an election. */
static void advance(void)
{
    const struct core_env now = env();
    const char *id = run->id;

    for (int i = 0; i < 2 && run->ended_at == 0; i++) {
        restore_advance(&now, &f.arena, run, f.tx);
        ck_assert_msg(fixture_update(&f, run) == 0, "%s", f.e.message);
        run = fixture_edit(&f, SKEP__KIND__KIND_BACKUP_RUN, id);
    }
}

static void begin(void)
{
    ck_assert_msg(plan("volume=data") == 0, "%s", f.e.message);
    ck_assert_int_eq(fixture_add(&f, run), 0);
    run = fixture_edit(&f, SKEP__KIND__KIND_BACKUP_RUN, run->id);
    advance();
}

/* Ends one job, and returns whether there was one. */
static bool end_job(Skep__BackupStep__Action action, Skep__BackupStep__State state)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (run->steps[i]->action == action && run->steps[i]->state == STATE(RUNNING)) {
            run->steps[i]->state = state;
            advance();
            return true;
        }
    }
    return false;
}

static bool is_stopped(const char *name)
{
    return store_service(f.s, name)->run_state == SKEP__RUN_STATE__RUN_STOPPED;
}

/* Ends the task of a stopped service, and returns whether there was one. */
static bool end_task(const char *name)
{
    if (!is_stopped(name) || store_task(f.s, name) == NULL)
        return false;
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_TASK, name), 0);
    advance();
    return true;
}

enum { FETCHED = 2, STOPPED = 3, HALF_ACTIVATED = 4, ALL = 100 };

static void succeed(int events)
{
    for (int i = 0; i < events && run->ended_at == 0; i++)
        ck_assert(end_job(ACTION(FETCH), STATE(DONE)) || end_task("db") ||
                  end_job(ACTION(ACTIVATE), STATE(DONE)) || end_job(ACTION(DISCARD), STATE(DONE)));
}

static bool is_new(const char *name)
{
    return strcmp(volume_first_named(f.s, name)->mark->identity, "old") != 0;
}

static bool may_start_db(void)
{
    return restore_check_start(f.s, store_service(f.s, "db"), &f.e) == 0;
}

FIXTURE(setup, teardown);

TEST(a_group_comes_from_the_newest_backup_that_has_all_of_it)
{
    ck_assert_int_eq(plan("volume=data"), 0);
    ck_assert_str_eq(run->steps[0]->snapshot->run_id, "run2");
    ck_assert_str_eq(run->steps[1]->snapshot->run_id, "run2");
    ck_assert_int_eq(plan("volume=data at=1"), 0);
    ck_assert_str_eq(run->steps[1]->snapshot->run_id, "run1");
    ck_assert_int_eq(plan("volume=data run_id=run"), -ERR_INVALID);
    ck_assert_int_eq(plan("volume=wal run_id=run3"), -ERR_NOT_FOUND);
    ck_assert_int_eq(plan("volume=data@n1"), -ERR_NOT_FOUND);
}

TEST(tags_do_not_choose_what_is_replaced)
{
    snapshots[1]->item->name = fixture_str(&f, "other");
    ck_assert_int_eq(plan("volume=data run_id=run2"), 0);
    ck_assert_str_eq(run->steps[0]->snapshot->item->name, "data");
}

TEST(the_service_stops_only_for_the_activation)
{
    change(SKEP__KIND__KIND_VOLUME, volume_first_named(f.s, "data")->id,
           "copies[0].id=standby copies[0].role=STANDBY copies[0].host.node_id=n1");
    begin();
    succeed(1);
    ck_assert(!is_stopped("db"));
    succeed(1);
    ck_assert(is_stopped("db") && !may_start_db());
    ck_assert(!end_job(ACTION(ACTIVATE), STATE(DONE)));
    succeed(ALL);
    ck_assert(!is_stopped("db") && is_new("data") && is_new("wal"));
    const Skep__Volume *v = volume_first_named(f.s, "data");

    ck_assert_ptr_null(volume_standby(v));
    ck_assert_uint_eq(v->n_copies, 2);
    ck_assert_str_eq(v->copies[1]->identity, "old");
}

TEST(what_was_set_aside_together_comes_back_together)
{
    begin();
    succeed(ALL);
    const struct core_env now = env();
    struct plan back = plan_gather(&now, &f.arena, volume_first_named(f.s, "data"));

    back.from = back.volumes[0]->copies[0];
    ck_assert_msg(plan_failover(&back, &f.e) == 0, "%s", f.e.message);
    ck_assert_uint_eq(back.volume_count, 2);
}

TEST_LOOP(a_cancel_leaves_all_old_or_all_new, 0, HALF_ACTIVATED + 1)
{
    begin();
    succeed(_i);
    run->cancelled = true;
    advance();
    succeed(ALL);
    ck_assert(!is_stopped("db"));
    ck_assert(is_new("data") == (_i >= STOPPED) && is_new("wal") == (_i >= STOPPED));
    ck_assert_str_eq(run->error, _i >= STOPPED ? "" : "the restore was cancelled");
}

TEST(a_failed_fetch_changes_nothing)
{
    uint64_t version = store_service(f.s, "db")->meta->version;

    begin();
    succeed(1);
    ck_assert(end_job(ACTION(FETCH), STATE(FAILED)));
    ck_assert(end_job(ACTION(DISCARD), STATE(DONE)) && end_job(ACTION(DISCARD), STATE(DONE)));
    ck_assert_str_eq(run->error, "cannot restore wal: ");
    ck_assert_uint_eq(store_service(f.s, "db")->meta->version, version);
}

TEST_LOOP(a_mixed_group_stays_stopped_until_it_is_restored_again, STOPPED, HALF_ACTIVATED + 1)
{
    begin();
    succeed(_i);
    ck_assert(end_job(ACTION(ACTIVATE), STATE(FAILED)));
    succeed(ALL);
    ck_assert(is_stopped("db") == (_i == HALF_ACTIVATED));
    ck_assert(may_start_db() == (_i == STOPPED));
    begin();
    succeed(ALL);
    ck_assert(!is_stopped("db") && is_new("wal"));
}

enum { ENDED_MIGRATION, UNPROTECTED, INTERRUPTED, CRASHED_SERVER };

TEST_LOOP(only_an_ended_protected_migration_gets_no_new_attempt, 0, CRASHED_SERVER + 1)
{
    store_tx_raise(f.tx, LEVEL_7);
    add_service("once");
    change(SKEP__KIND__KIND_SERVICE, "once",
           "spec.task.restart.condition=RESTART_NONE spec.annotations.labels[0].value=shop "
           "spec.annotations.labels[0].key=com.docker.stack.namespace");
    if (_i != UNPROTECTED)
        add(MESSAGE_NEW(&f.arena, project),
            arena_printf(&f.arena, "id=%s name=shop", protected_id("shop").s));
    if (_i != CRASHED_SERVER)
        change(SKEP__KIND__KIND_SERVICE, "db",
               "spec.depends_on[0].service=once spec.depends_on[0].condition=COMPLETED");
    begin();
    succeed(FETCHED);
    ck_assert(end_task("once"));
    add(fixture_task(&f, "last", "once", 1),
        _i == INTERRUPTED ? "status.state=TASK_SHUTDOWN" : "status.state=TASK_FAILED");
    succeed(ALL);
    ck_assert(!is_stopped("db") && !is_stopped("once") && is_new("data"));
    ck_assert_uint_eq(store_service(f.s, "once")->start_count, _i != ENDED_MIGRATION);
}

TEST(a_service_that_was_stopped_stays_so)
{
    change(SKEP__KIND__KIND_SERVICE, "db", "run_state=RUN_STOPPED");
    begin();
    succeed(ALL);
    ck_assert(is_stopped("db") && is_new("data") && may_start_db());
}

TEST(a_service_that_was_stopped_does_not_start_on_mixed_data)
{
    change(SKEP__KIND__KIND_SERVICE, "db", "run_state=RUN_STOPPED");
    begin();
    succeed(HALF_ACTIVATED);
    ck_assert(end_job(ACTION(ACTIVATE), STATE(FAILED)));
    succeed(ALL);
    ck_assert(!may_start_db());
    begin();
    succeed(ALL);
    ck_assert(may_start_db());
}

TEST(a_service_that_arrives_meanwhile_is_stopped_too)
{
    begin();
    succeed(FETCHED);
    add_service("late");
    ck_assert(end_task("db"));
    ck_assert(!end_job(ACTION(ACTIVATE), STATE(DONE)));
    ck_assert(end_task("late"));
    succeed(ALL);
    ck_assert(!is_stopped("late"));
}

TEST(the_volumes_of_a_lost_host_get_another_one)
{
    change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_DOWN");
    begin();
    succeed(ALL);
    const Skep__Volume *v = volume_on_node(f.s, "wal", "n1");

    ck_assert(v != NULL && v->copies[v->n_copies - 1]->in_engine);
}

TEST(a_removed_volume_joins_the_others_of_its_service)
{
    ck_assert_int_eq(
        fixture_remove(&f, SKEP__KIND__KIND_VOLUME, volume_first_named(f.s, "data")->id), 0);
    snapshots[0]->item->hostname = fixture_str(&f, "n1");
    begin();
    succeed(ALL);
    const Skep__Volume *v = volume_on_node(f.s, "data", "n0");

    ck_assert(v != NULL && volume_has_claim(v, "db", 1) && is_new("wal"));
}

TEST(volumes_that_were_all_removed_come_back_together)
{
    for (const ProtobufCMessage *o; (o = store_first(f.s, SKEP__KIND__KIND_VOLUME)) != NULL;)
        ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_VOLUME, object_id(o)), 0);
    begin();
    succeed(ALL);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_VOLUME), 2);
}

TEST(a_reboot_between_two_activations_does_not_divide_the_group)
{
    begin();
    succeed(STOPPED);
    change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_DOWN");
    advance();
    change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_READY");
    succeed(ALL);
    ck_assert(!is_stopped("db") && is_new("wal"));
}

TEST(a_group_stays_one_after_its_service_is_removed)
{
    add(MESSAGE_NEW(&f.arena, backup_repository),
        "id=cluster records[0].item.path=/skep/volumes/data "
        "records[1].item.path=/skep/volumes/wal");
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_SERVICE, "db"), 0);
    ck_assert_int_eq(plan("volume=data"), 0);
    ck_assert_str_eq(run->steps[1]->snapshot->item->name, "wal");
}

#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define BUILT "skep.internal/db:latest@sha256:" HEX

TEST(an_image_is_fetched_only_if_its_keepers_are_lost)
{
    add(MESSAGE_NEW(&f.arena, image), "id=image name=db:latest keepers[0]=n0 reference=" BUILT);
    change(SKEP__KIND__KIND_SERVICE, "db", "spec.task.container.image=" BUILT);
    spec_set_all(&snapshots[0]->base, &f.arena, "item.type=IMAGE item.path=/skep/images/" HEX);
    ck_assert_int_eq(plan("volume=data"), 0);
    ck_assert_int_eq(run->steps[2]->action, ACTION(STOP));
    change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_DOWN");
    ck_assert_int_eq(plan("volume=data"), 0);
    ck_assert_int_eq(run->steps[2]->action, ACTION(FETCH));
    ck_assert_str_eq(run->steps[2]->snapshot->item->name, BUILT);
}

TEST(an_image_that_tasks_cannot_get_is_fetched_or_warned_of)
{
    add(MESSAGE_NEW(&f.arena, image), "id=image name=db:latest keepers[0]=n0 reference=" BUILT);
    change(SKEP__KIND__KIND_SERVICE, "db", "spec.task.container.image=" BUILT);
    change(SKEP__KIND__KIND_TASK, "db", "status.state=TASK_REJECTED");
    ck_assert_int_eq(plan("volume=data run_id=run2"), 0);
    ck_assert(run->misfit && strstr(run->notes[run->n_notes - 1], "is in no backup") != NULL);
    spec_set_all(&snapshots[0]->base, &f.arena, "item.type=IMAGE item.path=/skep/images/" HEX);
    ck_assert_int_eq(plan("volume=data"), 0);
    ck_assert_int_eq(run->steps[2]->action, ACTION(FETCH));
}

TEST(a_mixed_group_is_not_continued_from_a_backup_that_lacks_a_part)
{
    begin();
    succeed(HALF_ACTIVATED);
    ck_assert(end_job(ACTION(ACTIVATE), STATE(FAILED)));
    succeed(ALL);
    ck_assert_int_eq(plan("volume=data run_id=run3"), -ERR_PRECONDITION);
    ck_assert_int_eq(plan("volume=data run_id=run1"), 0);
}

TEST_LOOP(a_fetched_copy_that_was_not_discarded_is_recorded_for_removal, 0, 2)
{
    begin();
    succeed(FETCHED);
    if (_i == 0)
        change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_DOWN");
    else
        run->cancelled = true;
    advance();
    ck_assert(_i == 0 || end_job(ACTION(DISCARD), STATE(FAILED)));
    succeed(ALL);
    const Skep__Volume *v = volume_first_named(f.s, "data");

    ck_assert_uint_eq(v->n_copies, 1);
    ck_assert_str_eq(v->copies[0]->id, run->steps[0]->copy_id);
    ck_assert(v->copies[0]->removing && !v->copies[0]->in_engine);
    ck_assert_uint_eq(volume_first_named(f.s, "wal")->n_copies, _i == 0 ? 1 : 0);
}

TEST(what_a_lost_node_may_have_set_aside_is_recorded_and_kept)
{
    begin();
    succeed(STOPPED);
    change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_DOWN");
    ck_assert(end_job(ACTION(ACTIVATE), STATE(FAILED)));
    const Skep__Volume *v = volume_first_named(f.s, "data");

    ck_assert_uint_eq(v->n_copies, 2);
    ck_assert_str_eq(v->copies[1]->identity, "old");
    ck_assert(v->copies[1]->absent && !v->copies[1]->removing && !v->copies[1]->in_engine);
}

/* ---- mirrors ---- */

static void put_on_mirror(const char *node)
{
    for (size_t i = 0; i < 2; i++)
        change(SKEP__KIND__KIND_VOLUME, volume_first_named(f.s, i == 0 ? "data" : "wal")->id,
               arena_printf(&f.arena, "mirror_id=m holder.node_id=%s", node));
}

static void add_mirror(void)
{
    store_tx_raise(f.tx, LEVEL_6);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    add(MESSAGE_NEW(&f.arena, mirror),
        "id=m spec.annotations.name=db formatted=true active_node_id=n0 sides[0].node_id=n0 "
        "sides[0].state=CURRENT used_bytes=100 free_bytes=100");
    put_on_mirror("n0");
}

TEST(a_mirror_needs_room_for_both_versions)
{
    add_mirror();
    snapshots[1]->size_bytes = snapshots[2]->size_bytes = 60;
    ck_assert_int_lt(plan("volume=data"), 0);
    ck_assert_ptr_nonnull(strstr(f.e.message, "beside the present data"));
}

TEST_LOOP(a_restore_follows_a_failover_of_the_mirror, 1, HALF_ACTIVATED + 1)
{
    add_mirror();
    begin();
    succeed(_i);
    put_on_mirror("n1");
    advance();
    succeed(ALL);
    ck_assert_str_eq(run->error, "");
    const Skep__Volume *v = volume_first_named(f.s, "data");

    ck_assert(is_new("data") && is_new("wal"));
    ck_assert_str_eq(v->holder->node_id, "n1");
    ck_assert_str_eq(v->mirror_id, "m");
    ck_assert_str_eq(v->copies[0]->mirror_id, "m");
}

TEST(a_change_of_sides_does_not_end_a_restore_halfway)
{
    add_mirror();
    begin();
    succeed(STOPPED);
    change(SKEP__KIND__KIND_VOLUME, volume_first_named(f.s, "wal")->id,
           "operation.target_mirror_id=m operation.source.node_id=n0 operation.target.node_id=n1");
    advance();
    succeed(ALL);
    ck_assert_str_eq(run->error, "");
    ck_assert(is_new("data") && is_new("wal"));
}

TEST(a_restore_leaves_a_mirror_only_when_its_hosts_are_removed)
{
    add_mirror();
    change(SKEP__KIND__KIND_NODE, "n0", "status.state=NODE_DOWN");
    ck_assert_int_lt(plan("volume=data"), 0);
    ck_assert_ptr_nonnull(strstr(f.e.message, "ctl node rm"));
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_NODE, "n0"), 0);
    begin();
    succeed(ALL);
    ck_assert_str_eq(volume_first_named(f.s, "data")->holder->node_id, "n1");
    ck_assert_str_eq(volume_first_named(f.s, "data")->mirror_id, "");
}

/* ---- a rollback with data ---- */

#define WORKER "worker0000000000000000000"

static void release(const char *name, const char *image)
{
    Skep__Service *service = fixture_edit(&f, SKEP__KIND__KIND_SERVICE, name);

    service->previous_spec = store_service(f.s, name)->spec;
    spec_set_all(&service->base, &f.arena,
                 arena_printf(&f.arena,
                              "spec.annotations.labels[0].key=com.docker.stack.namespace "
                              "spec.annotations.labels[0].value=shop spec.task.container.image=%s",
                              image));
    store_tx_update(f.tx, &service->base, 0, 0);
}

/* Revision 1 has the image "old". The worker has no data of its own. */
static void begin_rollback(void)
{
    store_tx_raise(f.tx, LEVEL_8);
    add(fixture_service(&f, WORKER, "worker", 1), "waits_by_default=true");
    release("db", "old");
    release(WORKER, "old");
    ck_assert_msg(fixture_apply(&f, NULL, NULL) == 0, "%s", f.e.message);
    store_tx_backup(f.tx, "run2");
    release(WORKER, "new");
    ck_assert_msg(fixture_apply(&f, NULL, NULL) == 0, "%s", f.e.message);
    ck_assert_int_eq(plan("stack=shop revision=2"), -ERR_NOT_FOUND);
    ck_assert_msg(plan("stack=shop revision=1") == 0, "%s", f.e.message);
    ck_assert_int_eq(fixture_add(&f, run), 0);
    run = fixture_edit(&f, SKEP__KIND__KIND_BACKUP_RUN, run->id);
    advance();
}

static void finish_rollback(void)
{
    for (int i = 0; i < ALL && run->ended_at == 0; i++) {
        if (!end_job(ACTION(FETCH), STATE(DONE)) && !end_task("db") &&
            !end_job(ACTION(ACTIVATE), STATE(DONE)) && !end_job(ACTION(DISCARD), STATE(DONE)))
            advance();
    }
    ck_assert_int_ne(run->ended_at, 0);
}

static bool has_image(const char *name, const char *image)
{
    return strcmp(store_service(f.s, name)->spec->task->container->image, image) == 0;
}

TEST(a_rollback_stops_the_whole_stack_and_leaves_no_way_to_the_new_version)
{
    begin_rollback();
    ck_assert_int_lt(restore_check_stack(f.s, "shop", &f.e), 0);
    ck_assert(!is_stopped(WORKER) && !restore_has_stopped_stack(f.s, "shop"));
    succeed(FETCHED);
    ck_assert(is_stopped(WORKER) && restore_has_stopped_stack(f.s, "shop"));
    finish_rollback();
    const Skep__Service *worker = store_service(f.s, WORKER);

    ck_assert(!is_stopped(WORKER) && has_image(WORKER, "old") && is_new("data"));
    ck_assert(worker->previous_spec == NULL && !release_is_pending(worker));
    ck_assert_int_eq(restore_check_stack(f.s, "shop", &f.e), 0);
}

TEST_LOOP(a_cancelled_rollback_leaves_code_and_data_together, 0, HALF_ACTIVATED + 1)
{
    begin_rollback();
    succeed(_i);
    run->cancelled = true;
    advance();
    finish_rollback();
    ck_assert(!is_stopped("db") && !is_stopped(WORKER) && is_new("data") == (_i >= STOPPED));
    ck_assert(has_image(WORKER, _i >= STOPPED ? "old" : "new"));
}

TEST(a_rollback_that_replaces_half_of_the_data_starts_nothing)
{
    begin_rollback();
    succeed(HALF_ACTIVATED);
    ck_assert(end_job(ACTION(ACTIVATE), STATE(FAILED)));
    finish_rollback();
    ck_assert(is_stopped("db") && is_stopped(WORKER) && !may_start_db());
}

TEST(a_rollback_that_has_lost_its_revision_starts_nothing)
{
    begin_rollback();
    run->revision = 99;
    finish_rollback();
    ck_assert(is_new("data") && is_stopped("db") && is_stopped(WORKER) && !may_start_db());
    ck_assert_str_ne(run->error, "");
}
