/* Tests claims, moves and failovers together with dependencies and shared networks. */
#include "common/message.h"
#include "managerd/model/control.h"
#include "managerd/model/volume_identity.h"
#include "test/lib/disks_rig.h"

/* ---- ways out ---- */

FIXTURE(setup, teardown);

TEST(a_node_cannot_take_over_the_volumes_of_its_neighbour)
{
    create("db", DATA "data");
    w->wall_ns += INT64_C(3600) * 1000000000;
    lose("n0");
    disks_describe(d, "n1", "host_id=engine0 hostname=n0");
    disks_restart_agent(d, "n1");
    run_ms(1000);
    ck_assert_str_eq(volume("data")->holder->node_id, "n0");
}

TEST(a_released_volume_is_not_taken_for_its_successor_on_a_new_host_of_the_same_name)
{
    create("db", "volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    const struct id old = id_from_str(volume("data")->id);
    const struct id identity = id_from_str(volume_mark_of(volume("data")).identity);
    const char *standby = standby_node(); /* its copy keeps the released volume's record */

    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    lose(standby);
    world_node_remove(w, standby);
    accident_lose_disk(d, "n0");
    accident_join_again(d, "n0", true);
    run_ms(20 * 1000);
    contains(waiting_for("db"), "ctl volume release data@n0");
    accident_follow_advice(d, waiting_for("db"));
    run_ms(60 * 1000);
    ck_assert_str_eq(volume("data")->holder->node_id, disks_node(d, "n0"));
    const Skep__Volume *released = volume_on_node(w->store, "data", "n0");

    ck_assert_ptr_nonnull(released);
    ck_assert_str_eq(released->id, old.s);
    ck_assert_str_eq(volume_mark_of(released).identity, identity.s);
}

TEST(a_released_volume_does_not_block_a_failover)
{
    Skep__VolumeReleaseRequest release = SKEP__VOLUME_RELEASE_REQUEST__INIT;

    create("db", "task.container.mounts[0].volume_standby=1h" DATA "data" SECOND "cache");
    run_ms(20 * 1000);
    lose("n0");
    refused(disks_failover(d, "data"), "run 'ctl volume release cache@n0'");
    release.ref = (char *)"cache";
    ck_assert_int_eq(world_change(w, control_volume_release, &release.base), 0);
    ck_assert_msg(disks_failover(d, "data") == 0, "%s", w->e.message);
}

TEST(no_backup_under_a_wrong_clock_seems_to_follow_a_forced_failover)
{
    Skep__VolumeBackupRequest backup = SKEP__VOLUME_BACKUP_REQUEST__INIT;
    Skep__VolumeFailoverRequest failover = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    const int64_t hour_ns = INT64_C(3600) * 1000000000;

    create("db", DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_ms(20 * 1000);
    backup.ref = failover.ref = (char *)"data";
    failover.from = (char *)"n0";
    w->wall_ns += hour_ns;
    ck_assert_int_eq(world_change(w, control_volume_backup, &backup.base), 0);
    w->wall_ns -= hour_ns;
    ck_assert_int_eq(world_change(w, control_volume_failover, &failover.base), 0);
    run_ms(20 * 1000);
    ck_assert(volume("data")->last_move->forced);
    ck_assert_int_lt(volume("data")->backed_up_at, volume("data")->last_move->ended_at);
}

TEST(fresh_does_not_wait_for_a_drain_that_keeps_failing)
{
    create("db", "volume_policy=VOLUME_POLICY_FRESH" DATA "data");
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        disks_set_full(d, nodes[i], true);
    world_node_availability(w, "n0", DRAIN);
    run_ms(60 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    disks_power_off(d, "n0");
    world_node_connect(w, "n0", true);
    contains(disks_run_ms(d, 120 * 1000), "without its last writes");
}

/* In the second case the task has run, so there is data. */
TEST_LOOP(a_rejected_task_is_not_bound_to_a_volume_that_never_existed, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };

    create("db", _i == 0 ? "task.restart.delay=3s task.container.image=reject:1" DATA "data"
                         : "task.restart.delay=3s" DATA "data");
    if (_i == 1)
        ck_assert_int_eq(
            world_service_update(
                w, "db", spec_service(&a, "db", "task.container.image=reject:1" DATA "data")),
            0);
    run_ms(10 * 1000);
    ck_assert_int_eq(volume_on_node(w->store, "data", "n1") != NULL, _i == 0);
}

/* The second task is created for a number of replicas that has changed again meanwhile. */
TEST_LOOP(a_replica_that_is_already_surplus_claims_no_volume_of_another, 0, 8)
{
    teardown();
    begin((uint64_t)_i, LEVEL_NEWEST);
    create("db", "volume_policy=VOLUME_POLICY_WAIT" DATA "data");
    w->flight_ticks_max = 3;
    scale("db", 2);
    run_ms(100);
    scale("db", 1);
    run_ms(3000);
    ck_assert_uint_eq(volume_on_node(w->store, "data", "n0")->n_claims, 1);
}

/* ---- dependencies ---- */

#define ONE_SHOT "task.restart.condition=RESTART_NONE task.restart.may_exit=true"
#define AFTER_MIGRATE "depends_on[0].service=migrate depends_on[0].condition=COMPLETED"

TEST_LOOP(a_move_does_not_repeat_a_migration, 0, 2)
{
    create("migrate", ONE_SHOT " task.container.image=exit-1:1" DATA "data");
    create("db", AFTER_MIGRATE DATA "data");
    run_ms(3000);
    if (_i == 0)
        ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    else
        world_node_availability(w, "n0", DRAIN);
    settle(10 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
    ck_assert_uint_eq(store_service_task_count(w->store, world_service(w, "migrate")->id), 1);
}

/* The update waits for a migration that does not exist. In the second case it has another volume.
 */
TEST_LOOP(a_version_that_waits_for_its_update_moves_with_its_volume, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *next = _i == 0 ? AFTER_MIGRATE " task.container.image=db:2" DATA "data"
                               : AFTER_MIGRATE DATA "other";

    create("db", DATA "data");
    ck_assert_int_eq(world_service_update(w, "db", spec_service(&a, "db", next)), 0);
    run_ms(3000);
    world_node_availability(w, "n0", DRAIN);
    settle(10 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
}

/* ---- sidecars: services that join another's network ---- */

static void create_sidecar(const char *more)
{
    CLEANUP_FREE char *spec = xasprintf("task.network_of=vpn%s" DATA "data", more);

    create("vpn", "");
    create("db", spec);
    create("load", "replicated.replicas=3");
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
}

TEST(an_owner_returns_to_the_volume_of_its_sidecar)
{
    create_sidecar("");
    lose("n0");
    run_ms(30 * 1000);
    world_node_connect(w, "n0", true);
    settle(15 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
}

TEST_LOOP(an_owner_follows_the_volume_of_its_sidecar, 0, 3)
{
    create_sidecar(" volume_standby=1h");
    run_ms(20 * 1000);
    const char *second = standby_node();

    if (_i == 0) {
        ck_assert_int_eq(disks_move(d, "data", second), 0);
    } else if (_i == 1) {
        disks_set_full(d, second, true);
        world_node_availability(w, "n0", DRAIN);
        run_ms(3000);
        ck_assert_str_eq(disks_writer(d, "data"), "n0");
    } else {
        lose("n0");
        run_ms(30 * 1000);
        ck_assert_int_eq(disks_failover(d, "data"), 0);
    }
    run_ms(30 * 1000);
    ck_assert_str_ne(volume("data")->holder->node_id, "n0");
    ck_assert_str_eq(disks_writer(d, "data"), volume("data")->holder->node_id);
}

TEST_LOOP(the_volumes_of_an_owner_and_its_sidecar_move_together, 0, 2)
{
    create("vpn", DATA "keys");
    create("db", "task.network_of=vpn" DATA "data");
    ck_assert_int_eq(disks_move(d, _i == 0 ? "keys" : "data", "n2"), 0);
    settle(15 * 1000);
    ck_assert_str_eq(disks_writer(d, "keys"), "n2");
    ck_assert_str_eq(disks_writer(d, "data"), "n2");
}

/* The successor is created on the source, where it waits for the end of the move. */
TEST(a_task_that_only_waits_does_not_hold_up_a_move)
{
    create("vpn", "");
    create("db", "task.network_of=vpn replicated.replicas=2" DATA "data{{.Task.Slot}}");
    ck_assert_int_eq(disks_move(d, "data2", "n2"), 0);
    run_ms(15 * 1000);
    ck_assert_ptr_null(volume("data2")->operation);
}

TEST(a_sidecar_finds_an_owner_whose_first_slot_is_gone)
{
    create("vpn", "volume_policy=VOLUME_POLICY_FRESH" DATA "keys{{.Task.Slot}}");
    scale("vpn", 2);
    run_ms(3000);
    lose("n0");
    run_ms(1000);
    scale("vpn", 1);
    run_ms(3000);
    create("db", "task.network_of=vpn" DATA "data");
    run_ms(3000);
    ck_assert_str_eq(disks_writer(d, "data"), volume("keys2")->holder->node_id);
}

TEST(a_follower_stays_when_a_failed_move_brings_its_neighbour_back)
{
    struct store_iter it;

    create("db", DATA "data");
    create("web", "update.order=ORDER_START_FIRST task.placement.affinities[0]=service==db");
    run_ms(3000);
    const struct id web =
        id_from_str(store_service_tasks(w->store, world_service(w, "web")->id, &it)->id);

    world_node_availability(w, "n0", DRAIN);
    run_until(SKEP__VOLUME_OPERATION__PHASE__STOPPING);
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        lose(nodes[i]);
    run_ms(8000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_int_eq(store_task(w->store, web.s)->desired_state, SKEP__TASK_STATE__TASK_RUNNING);
    world_node_connect(w, "n3", true);
    run_ms(30000);
    ck_assert_int_eq(store_task(w->store, web.s)->desired_state, SKEP__TASK_STATE__TASK_SHUTDOWN);
}

/* A failover to a copy without it would make another volume of the data. */
TEST_LOOP(the_first_standby_copy_has_the_identity_of_its_volume, 16, 21)
{
    CLEANUP_ARENA struct arena a = { 0 };

    teardown();
    begin((uint64_t)_i, LEVEL_NEWEST);
    w->flight_ticks_max = 3; /* the copy may begin before or after an inventory */
    ck_assert_int_eq(
        world_service_create(
            w, spec_service(&a, "db",
                            "task.container.image=slow-2:1 volume_standby=600s" DATA "data")),
        0);
    run_ms(10000);
    ck_assert_uint_eq(count_copies("data", SKEP__VOLUME_COPY__ROLE__STANDBY), 1);
    ck_assert_str_eq(volume("data")->copies[0]->identity, volume("data")->mark->identity);
}

/* A full disk cannot be marked, so its copies keep a generation below that of the former holder. */
TEST(a_standby_copy_beats_what_was_superseded_before_it)
{
    create("db", "volume_standby=3s" DATA "data");
    run_ms(10000);
    disks_set_full(d, standby_node(), true);
    run_ms(5000);
    lose("n0");
    ck_assert_int_eq(disks_failover(d, "data"), 0);
    run_ms(10000);
    ck_assert_int_eq(volume_best_copy(w->store, volume("data"))->role,
                     SKEP__VOLUME_COPY__ROLE__STANDBY);
}

/* A move keeps the generation too, if it comes before the new holder is marked. */
TEST(so_does_a_copy_that_a_move_has_left)
{
    CLEANUP_ARENA struct arena a = { 0 };

    create("db", "volume_standby=3s" DATA "data");
    run_ms(10000);
    disks_set_full(d, standby_node(), true);
    run_ms(5000);
    lose("n0");
    ck_assert_int_eq(disks_failover(d, "data"), 0);
    run_ms(10000);
    Skep__Volume *v = (Skep__Volume *)message_clone_arena(&a, &volume("data")->base);
    Skep__VolumeCopy *left = (Skep__VolumeCopy *)volume_best_copy(w->store, v);

    left->role = SKEP__VOLUME_COPY__ROLE__MOVED_AWAY;
    ck_assert_ptr_eq(volume_best_copy(w->store, v), left);
}

/* ---- jobs ---- */

#define SECONDS(n) (INT64_C(1000000000) * (n))
#define JOB_OF_25_S                                                                                \
    " replicated_job.max_concurrent=1 task.container.image=exit-25:1 "                             \
    "task.restart.condition=RESTART_NONE task.container.mounts[0].read_only=true" DATA

#define IN_SHOP "annotations.labels[0].key=" STACK_LABEL " annotations.labels[0].value=shop "

static void protect_shop(void)
{
    Skep__ProjectProtectRequest req = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    req.name = (char *)"shop";
    req.protect = true;
    ck_assert_int_eq(world_change(w, control_project_protect, &req.base), 0);
}

static void start_report(const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };

    create("report", arena_printf(&a, IN_SHOP "schedule.expression=@yearly%s", assignments));
    ck_assert_int_eq(world_service_trigger(w, "report"), 0);
    run_ms(2000);
}

static size_t task_count(const char *name)
{
    return store_service_task_count(w->store, world_service(w, name)->id);
}

static const Skep__ScheduleRun *first_run(void)
{
    return world_service(w, "report")->schedule_status->runs[0];
}

/* The job may need the project's database too. Other volumes do not wait for it. */
TEST(a_drain_with_a_deadline_lets_a_job_finish_before_its_volume_moves)
{
    create("shop_web", SPEC_OF_PROJECT " task.container.image=web:1" DATA "att");
    create("shop_db", SPEC_OF_PROJECT " task.container.image=db:1" DATA "data");
    create("other", DATA "other");
    protect_shop();
    start_report(JOB_OF_25_S "att");
    world_node_drain_within(w, "n0", SECONDS(120));
    run_ms(18 * 1000);
    ck_assert_str_ne(volume("other")->holder->node_id, "n0");
    ck_assert_str_eq(disks_writer(d, "att"), "n0");
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    run_ms(20 * 1000);
    ck_assert_int_eq(first_run()->state, SKEP__SCHEDULE_RUN__STATE__SUCCEEDED);
    ck_assert_uint_eq(task_count("report"), 1);
    ck_assert_str_ne(volume("att")->holder->node_id, "n0");
    ck_assert_str_ne(volume("data")->holder->node_id, "n0");
}

/* The cases are a move, a drain, and a drain whose deadline is too short. */
TEST_LOOP(a_move_does_not_repeat_a_run_without_restarts, 0, 3)
{
    create("db", "task.restart.condition=RESTART_NONE" DATA "data");
    protect_shop();
    start_report(JOB_OF_25_S "data");
    if (_i == 0)
        ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    else if (_i == 1)
        world_node_availability(w, "n0", DRAIN);
    else
        world_node_drain_within(w, "n0", SECONDS(10));
    run_ms(60 * 1000);
    ck_assert_uint_eq(task_count("report"), 1);
    ck_assert_int_eq(first_run()->state, SKEP__SCHEDULE_RUN__STATE__FAILED);
    ck_assert_str_eq(first_run()->error, "it was stopped for the move of a volume");
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
}

/* Scripts of 0.6.0 expect the drain to end before its deadline, and the run to succeed. */
TEST(a_drain_moves_an_unprotected_run_at_once_and_starts_it_again)
{
    create("db", DATA "data");
    start_report(JOB_OF_25_S "data");
    world_node_drain_within(w, "n0", SECONDS(120));
    run_ms(10 * 1000);
    ck_assert_str_ne(volume("data")->holder->node_id, "n0");
    run_ms(40 * 1000);
    ck_assert_uint_eq(task_count("report"), 2);
    ck_assert_int_eq(first_run()->state, SKEP__SCHEDULE_RUN__STATE__SUCCEEDED);
}

/* Compose's `no` promises less than the condition none. */
TEST_LOOP(a_move_repeats_a_job_only_if_its_policy_allows_that, 0, 3)
{
    static const char *const policies[] = { "may_exit=false", "may_exit=true",
                                            "condition=RESTART_ON_FAILURE" };
    CLEANUP_ARENA struct arena a = { 0 };

    create("db", DATA "data");
    protect_shop();
    create("job", arena_printf(&a,
                               IN_SHOP "replicated_job.total_completions=1" JOB_OF_25_S
                                       "data task.restart.%s",
                               policies[_i]));
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_ms(60 * 1000);
    ck_assert_uint_eq(task_count("job"), _i == 0 ? 1 : 2);
}
