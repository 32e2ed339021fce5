/* What the copy of a drill may contain, what its removal may hit, and when a drill is due. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "managerd/backups/core/internal.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_use.h"
#include "managerd/volumes/core/inventory.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define CONTAINER "spec.task.container."
#define COPY "drill-abcdefghijkl_"

static struct fixture f;
static Skep__NodeHealth *health;
static struct core_env env;
static struct backup_pass pass;

static void *with(void *message, const char *assignments)
{
    spec_set_all(message, &f.arena, assignments);
    return message;
}

static void add(void *object, const char *assignments)
{
    ck_assert_msg(fixture_add(&f, with(object, assignments)) == 0, "%s", f.e.message);
}

static void add_service(const char *name, const char *assignments)
{
    Skep__Service *service = fixture_service(&f, name, name, 1);

    service->spec->endpoint = MESSAGE_NEW(&f.arena, endpoint_spec);
    add(with(service, CONTAINER "image=app spec.annotations.labels[0].key=" STACK_LABEL
                                " spec.annotations.labels[0].value=shop"),
        assignments);
}

static void add_volume(const char *name, const char *assignments)
{
    Skep__Volume v = volume_draft(&f.arena, &f.prng, name, store_node(f.s, "n0"));

    add(with(&v, "seen_on=n0 mark.identity=old mark.filled=true"), assignments);
}

static const Skep__NodeHealth *heartbeat(void *ctx, const char *node_id, uint64_t *ret_heard_ms)
{
    (void)ctx, (void)node_id;
    *ret_heard_ms = 0;
    return health;
}

static void setup(void)
{
    fixture_init(&f, 1);
    store_tx_create(f.tx, &fixture_cluster(&f, "cluster")->base);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    store_tx_raise(f.tx, LEVEL_8);
    add(fixture_node(&f, "n0", "n0"), "description.feature_level=8 description.engine.version=1 "
                                      "description.resources.memory_bytes=1000");
    add_service("db",
                CONTAINER "mounts[0].type=VOLUME " CONTAINER "mounts[0].source=data " CONTAINER
                          "mounts[0].target=/data spec.task.log_driver.name=syslog "
                          "spec.endpoint.ports[0].target_port=80 spec.backup.dump=x");
    add_volume("data", "claims[0].service=db claims[0].slot=1");
    health =
        with(MESSAGE_NEW(&f.arena, node_health), "usage.memory_bytes=100 disk.free_bytes=1000");
}

static void teardown(void)
{
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static void begin_pass(void)
{
    static const struct backups_core core;

    env = (struct core_env){ .store = f.s, .wall_ns = 1, .prng = &f.prng, .heartbeat = heartbeat };
    pass = (struct backup_pass){ .env = &env, .arena = &f.arena, .tx = f.tx, .core = &core };
    pass.all = backup_items_find(&f.arena, f.s);
    pass.run = with(MESSAGE_NEW(&f.arena, backup_run),
                    "id=abcdefghijklm type=DRILL drill.stack=shop steps[0].state=DONE");
}

/* Returns the verdict. The backup has only the named volume. */
static Skep__BackupDrill__Outcome plan(const char *volume)
{
    Skep__BackupSnapshot *snapshot =
        with(MESSAGE_NEW(&f.arena, backup_snapshot),
             arena_printf(&f.arena, "size_bytes=100 item.type=VOLUME item.path=/skep/volumes/%s",
                          volume));

    begin_pass();
    drill_plan(&pass, (struct restore_range){ &snapshot, 1 });
    ck_assert_msg(fixture_add(&f, pass.run) == 0, "%s", f.e.message);
    return pass.run->drill->outcome;
}

TEST(the_copy_has_nothing_of_production)
{
    ck_assert_msg(plan("data") == DRILL_OUTCOME(UNKNOWN), "%s", pass.run->drill->error);
    const Skep__Service *copy = store_service_named(f.s, COPY "db");
    const Skep__TaskSpec *task = copy->spec->task;
    const ProtobufCMessage *network =
        store_get(f.s, SKEP__KIND__KIND_NETWORK, task->networks[0]->target);

    ck_assert(copy->run_state == SKEP__RUN_STATE__RUN_STOPPED && copy->spec->backup == NULL);
    ck_assert(task->n_networks == 1 && ((const Skep__Network *)network)->spec->internal);
    ck_assert_uint_eq(copy->spec->endpoint->n_ports, 0);
    ck_assert_str_eq(task->log_driver->name, "json-file");
    ck_assert_str_eq(task->container->mounts[0]->source, COPY "data");
    ck_assert(drill_owns(f.s, COPY "db") && !drill_owns(f.s, "drill-applications_db"));
}

TEST(what_reaches_its_host_is_left_out_with_its_dependents)
{
    add_service("a", "spec.depends_on[0].service=b");
    add_service("b", CONTAINER "privileged=true");
    add_service("c",
                CONTAINER "mounts[0].source=/run/docker.sock " CONTAINER "mounts[0].target=/s");
    ck_assert(plan("data") == DRILL_OUTCOME(UNKNOWN));
    ck_assert_uint_eq(pass.run->n_notes, 3);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_SERVICE), 5);
}

TEST(a_drill_does_not_pass_without_a_check_that_the_file_asks_for)
{
    add_service("web", CONTAINER "privileged=true spec.backup.check=true");
    ck_assert(plan("data") == DRILL_OUTCOME(UNTRIED));
}

static const Skep__ContainerSpec *copy_of(const char *name)
{
    const Skep__Service *copy = store_service_named(f.s, arena_printf(&f.arena, COPY "%s", name));

    return copy != NULL ? copy->spec->task->container : NULL;
}

#define UNNAMED CONTAINER "mounts[0].type=VOLUME " CONTAINER "mounts[0].target=/x "

TEST(no_unnamed_mount_is_dropped_silently)
{
    add_service("scratch", UNNAMED);
    add_service("nfs", UNNAMED CONTAINER "mounts[0].volume_driver.name=nfs");
    add_service("global", "volumes[0].name=x volumes[0].target=/x volumes[0].node_id=n0");
    ck_assert(plan("data") == DRILL_OUTCOME(UNKNOWN));
    ck_assert_uint_eq(copy_of("scratch")->n_mounts, 1);
    ck_assert(copy_of("nfs") == NULL && copy_of("global") == NULL);
}

TEST(a_named_volume_that_a_replica_has_inherited_is_data)
{
    add_service("web", "volumes[0].name=kept volumes[0].target=/x volumes[0].slot=1");
    add_volume("kept", "claims[0].service=web claims[0].slot=1");
    ck_assert(plan("data") == DRILL_OUTCOME(FAILED));
    ck_assert_ptr_nonnull(strstr(pass.run->drill->error, "lacks kept"));
}

TEST(a_service_without_logs_has_none_in_the_copy)
{
    add_service("web", "spec.task.log_driver.name=none");
    (void)plan("data");
    ck_assert_str_eq(store_service_named(f.s, COPY "web")->spec->task->log_driver->name, "none");
}

TEST_LOOP(only_a_current_list_records_a_volume_of_the_copy, 0, 2)
{
    (void)plan("data");
    Skep__VolumeInventoryRequest *list =
        with(MESSAGE_NEW(&f.arena, volume_inventory_request), "volumes[0].name=" COPY "data");
    struct inventory in = { .node_id = "n0", .request = list };

    list->since = store_version(f.s) - (uint64_t)_i;
    ck_assert_int_eq(inventory_record(&env, &in, f.tx, &f.e), 0);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert((volume_first_named(f.s, COPY "data") == NULL) == (_i == 1));
}

TEST(no_service_starts_without_its_data)
{
    ck_assert(plan("other") == DRILL_OUTCOME(FAILED));
    ck_assert_ptr_nonnull(strstr(pass.run->drill->error, "lacks data"));
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_SERVICE), 1);
}

TEST(a_full_node_says_nothing_about_the_backup)
{
    health->disk->free_bytes = 150;
    ck_assert(plan("data") == DRILL_OUTCOME(UNTRIED));
}

TEST(the_removal_hits_only_what_the_drill_has_created)
{
    (void)plan("data");
    add_volume(COPY "data", "size_bytes=1");
    add_volume(COPY "mine", "size_bytes=1");
    pass.run->ended_at = 1;
    for (int i = 0; i < 2; i++) {
        drill_advance(&pass);
        ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    }
    ck_assert(store_service_named(f.s, "db") != NULL &&
              store_service_named(f.s, COPY "db") == NULL);
    ck_assert(volume_first_named(f.s, COPY "data")->copies[0]->named);
    ck_assert_uint_eq(volume_first_named(f.s, COPY "mine")->n_copies, 0);
    ck_assert_uint_eq(volume_first_named(f.s, "data")->n_copies, 0);
}

static Skep__BackupSnapshot *snapshot_of(const char *run_id, const char *volume)
{
    return with(
        MESSAGE_NEW(&f.arena, backup_snapshot),
        arena_printf(&f.arena,
                     "run_id=%s item.type=VOLUME item.stack=shop item.path=/skep/volumes/%s",
                     run_id, volume));
}

TEST(a_newer_backup_of_only_a_part_is_passed_over)
{
    Skep__BackupSnapshot *all[] = { snapshot_of("new", "other"), snapshot_of("full", "data"),
                                    snapshot_of("old", "data") };

    begin_pass();
    drill_plan(&pass, (struct restore_range){ all, ARRAY_LEN(all) });
    ck_assert(pass.run->drill->outcome == DRILL_OUTCOME(UNKNOWN));
    ck_assert_str_eq(pass.run->drill->backup_id, "full");
}

TEST(volumes_of_one_name_on_two_nodes_stay_apart)
{
    add(fixture_node(&f, "n1", "n1"), "description.feature_level=8");
    add_service("web", CONTAINER "mounts[0].type=VOLUME " CONTAINER
                                 "mounts[0].source=data " CONTAINER "mounts[0].target=/data");
    Skep__Volume v = volume_draft(&f.arena, &f.prng, "data", store_node(f.s, "n1"));

    add(&v, "seen_on=n1 mark.identity=other mark.filled=true claims[0].service=web "
            "claims[0].slot=1");
    begin_pass();
    Skep__BackupSnapshot *all[2];
    size_t count = 0;

    for (size_t i = 0; i < pass.all.count; i++) {
        if (pass.all.items[i].volume != NULL) {
            all[count] = snapshot_of("full", "data");
            all[count++]->item = pass.all.items[i].item;
        }
    }
    drill_plan(&pass, (struct restore_range){ all, count });
    ck_assert_msg(fixture_add(&f, pass.run) == 0, "%s", f.e.message);
    ck_assert_str_ne(copy_of("db")->mounts[0]->source, copy_of("web")->mounts[0]->source);
    ck_assert(pass.run->steps[2]->action == ACTION(FETCH));
}

static void record(const char *assignments)
{
    drill_records_put(&pass, with(MESSAGE_NEW(&f.arena, backup_drill), assignments));
}

static bool is_due_at(int64_t hours)
{
    env.wall_ns = hours * HOUR_NS;
    return drill_records_due(&pass) != NULL;
}

TEST(an_untried_drill_is_repeated_and_keeps_the_verdict)
{
    add_service("web", "spec.backup.drill=@daily");
    begin_pass();
    pass.repository = MESSAGE_NEW(&f.arena, backup_repository);
    ck_assert(!is_due_at(1) && !is_due_at(23) && is_due_at(24));
    record("stack=shop outcome=FAILED ended_at=25h");
    ck_assert(!is_due_at(47) && is_due_at(48));
    record("stack=shop outcome=UNTRIED ended_at=48h");
    ck_assert(!is_due_at(48) && is_due_at(49));
    ck_assert(drill_record(pass.repository, "shop", false)->outcome == DRILL_OUTCOME(FAILED));
    record("stack=gone outcome=FAILED");
    record("stack=shop outcome=PASSED ended_at=49h");
    ck_assert(!is_due_at(51) && pass.repository->n_drills == 1);
    record("stack=shop outcome=PASSED ended_at=9000h");
    ck_assert(is_due_at(52));
}

/* Plans a copy of db and web, and takes it to the start of its services. */
static void start_copy(void)
{
    add_service("web", "spec.task.container.dir=/");
    ck_assert(plan("data") == DRILL_OUTCOME(UNKNOWN));
    for (size_t i = 0; i < pass.run->n_steps; i++) {
        if (pass.run->steps[i]->action < ACTION(AWAIT))
            pass.run->steps[i]->state = STATE(DONE);
    }
    pass.repository = MESSAGE_NEW(&f.arena, backup_repository);
    drill_advance(&pass);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
}

static void add_task(const char *id, const char *service, const char *assignments)
{
    add(with(fixture_task(&f, id, store_service_named(f.s, service)->id, 1), "node_id=n0"),
        assignments);
}

static Skep__BackupDrill__Outcome outcome_after(int64_t seconds)
{
    env.wall_ns += seconds * TEXT_NS_PER_S;
    for (int i = 0; i < 2 && pass.run->drill->outcome == DRILL_OUTCOME(UNKNOWN); i++)
        drill_advance(&pass);
    return pass.run->drill->outcome;
}

#define HAS_RUN "status.container.container_id=c "
#define HEALTHY HAS_RUN "attempt=4 status.state=TASK_RUNNING status.container.has_health_check=true"

TEST_LOOP(a_service_may_fail_until_the_others_have_started, 0, 2)
{
    start_copy();
    add_task("t1", COPY "web", HAS_RUN "attempt=3 status.state=TASK_FAILED");
    ck_assert(outcome_after(300) == DRILL_OUTCOME(UNKNOWN));
    add_task("t2", COPY "db", HEALTHY);
    ck_assert(outcome_after(1) == DRILL_OUTCOME(UNKNOWN));
    if (_i == 1)
        add_task("t3", COPY "web", HEALTHY);
    ck_assert(outcome_after(60) == (_i == 1 ? DRILL_OUTCOME(PASSED) : DRILL_OUTCOME(FAILED)));
    ck_assert_str_eq(pass.run->drill->service, _i == 1 ? "" : "web");
}

TEST(a_task_that_its_host_rejects_says_nothing_about_the_backup)
{
    start_copy();
    add_task("t1", COPY "web", "attempt=3 status.state=TASK_REJECTED");
    add_task("t2", COPY "db", HEALTHY);
    (void)outcome_after(1);
    ck_assert(outcome_after(60) == DRILL_OUTCOME(UNTRIED));
}

TEST(the_network_stays_until_the_tasks_are_gone)
{
    start_copy();
    add_task("t1", COPY "db", HEALTHY);
    pass.run->ended_at = 1;
    drill_advance(&pass);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    drill_advance(&pass);
    store_tx_remove(f.tx, SKEP__KIND__KIND_TASK, "t1", 0);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_NETWORK), 1);
    drill_advance(&pass);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert_uint_eq(store_count(f.s, SKEP__KIND__KIND_NETWORK), 0);
}

TEST_LOOP(a_drill_does_not_go_on_with_the_rest_of_a_project_that_is_taken_down, 0, 3)
{
    add_service("web", "");
    begin_pass();
    pass.repository = MESSAGE_NEW(&f.arena, backup_repository);
    backup_new_drill(&pass, "shop", "", 0);
    Skep__Service web = *store_service_named(f.s, "web");

    web.run_state = _i == 0 ? web.run_state : SKEP__RUN_STATE__RUN_STOPPED;
    if (_i == 2)
        store_tx_remove(f.tx, SKEP__KIND__KIND_SERVICE, web.id, 0);
    else
        store_tx_update(f.tx, &web.base, 0, 0);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert(outcome_after(1) == (_i == 0 ? DRILL_OUTCOME(UNKNOWN) : DRILL_OUTCOME(UNTRIED)));
}

TEST(the_copy_gives_way_when_memory_is_short)
{
    start_copy();
    health->usage->memory_bytes = 950;
    ck_assert(outcome_after(1) == DRILL_OUTCOME(UNTRIED));
}
