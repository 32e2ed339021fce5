/* Tells the stories of accidents with volumes, of what only looks like one, and of scaling. The
 * rules of test/sim/cluster_data.h hold throughout. */
#include "managerd/model/volume_identity.h"
#include "test/lib/disks_rig.h"

#define WAIT " volume_policy=VOLUME_POLICY_WAIT"
#define FRESH " volume_policy=VOLUME_POLICY_FRESH"
#define READ_ONLY " task.container.mounts[0].read_only=true"

/* Creates the service db on n0. Its standby copy, if any, is on n1. */
static void create_db(const char *settings)
{
    CLEANUP_FREE char *spec = xasprintf("%s" DATA "data", settings);

    create("db", spec);
    run_ms(20000);
}

static int update_db(const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };
    ProtobufCMessage *spec = message_clone_arena(&a, &world_service(w, "db")->spec->base);

    spec_set_all(spec, &a, assignments);
    return world_service_update(w, "db", (Skep__ServiceSpec *)spec);
}

static void switch_on(const char *host)
{
    world_node_connect(w, disks_node(d, host), true);
    run_ms(20000);
}

static void move_to(const char *host)
{
    ck_assert_msg(disks_move(d, "data", host) == 0, "%s", w->e.message);
    run_ms(10000);
}

static void follow_advice(const char *part)
{
    contains(waiting_for("db"), part);
    accident_follow_advice(d, waiting_for("db"));
    run_ms(10000);
}

static void begin_with_old_version(void)
{
    teardown();
    begin(1, LEVEL_4);
}

#define assert_runs_on(host) ck_assert_str_eq(disks_writer(d, "data"), host)

/* ---- accidents ---- */

FIXTURE(setup, teardown);

TEST_LOOP(the_rules_notice_a_lost_disk_without_identities, 0, 2)
{
    begin_with_old_version();
    create_db("volume_standby=5s");
    accident_lose_disk(d, "n0");
    disks_add_foreign(d, "n0", "data");
    if (_i == 1)
        scale("db", 0);
    world_node_connect(w, "n0", true);
    contains(disks_run_ms(d, 30000), _i == 0 ? "V1" : "V4");
}

TEST_LOOP(a_host_without_its_data_leads_to_the_copy, 0, 3)
{
    create_db("volume_standby=5s");
    accident_lose_disk(d, "n0");
    if (_i == 1)
        disks_describe(d, "n0", "host_id=new");
    if (_i == 2)
        accident_join_again(d, "n0", true);
    switch_on("n0");
    refused(disks_move(d, "data", "n2"), "'ctl volume failover");
    follow_advice("standby copy on n1");
    assert_runs_on("n1");
}

TEST_LOOP(a_sharer_with_the_policy_fresh_does_not_give_up_the_data, 0, 2)
{
    create_db("");
    create("reader", _i == 0 ? "global=" READ_ONLY DATA "data" : FRESH READ_ONLY DATA "data");
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    accident_unmount(d, "n0");
    switch_on("n0");
    run_ms(60000);
    accident_mount(d, "n0");
    switch_on("n0");
    assert_runs_on("n0");
}

TEST(a_disk_that_is_unmounted_under_a_running_agent_is_noticed)
{
    create_db("volume_standby=5s");
    scale("db", 0);
    run_ms(3000);
    struct folder *f = disks_folder(d, "n0", "data", "");

    f->content.last_write = 0;
    f->content.has_files = false;
    f->other_inode = true;
    run_ms(30000);
    ck_assert(volume("data")->missing);
}

TEST(a_snapshot_is_noticed_right_after_a_refresh)
{
    create_db("volume_standby=30s");
    accident_take_snapshot(d, "n0");
    w->flight_ticks_max = 8;
    for (uint64_t before = disks_stats(d).refreshes; disks_stats(d).refreshes == before;) {
        run_ms(WORLD_TICK_MS);
    }
    accident_set_back(d, "n0");
    switch_on("n0");
    contains(waiting_for("db"), "earlier state");
}

TEST(a_standby_host_that_was_set_back_is_not_taken_for_recent)
{
    create_db("volume_standby=5s" FAILOVER);
    accident_take_snapshot(d, "n1");
    run_ms(120000);
    lose("n0");
    accident_set_back(d, "n1");
    switch_on("n1");
    run_ms(150000);
    follow_advice("copy on n1");
    assert_runs_on("n1");
}

TEST(an_old_copy_is_taken_only_by_an_operator)
{
    create_db("volume_standby=10s" FAILOVER);
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        disks_set_full(d, nodes[i], true);
    run_ms(90000);
    lose("n0");
    run_ms(200000);
    contains(volume("data")->standby_error, "older than 3 standby intervals");
    follow_advice("copy on n1");
    assert_runs_on("n1");
}

/* The next refresh is not due for an hour. */
TEST(a_new_leader_ends_the_refusal_of_a_failover_when_the_host_is_back)
{
    create_db("volume_standby=1h" FAILOVER);
    world_node_availability(w, "n1", PAUSE);
    lose("n0");
    run_ms(200000);
    contains(volume("data")->standby_error, "no failover");
    world_change_leader(w);
    run_ms(5000);
    contains(volume("data")->standby_error, "no failover");
    switch_on("n0");
    ck_assert_str_eq(volume("data")->standby_error, "");
}

TEST(a_standby_copy_that_has_left_the_cluster_vouches_for_no_older_one)
{
    create_db("volume_standby=5s" FAILOVER);
    move_to("n2"); /* n0 has the standby copy now, and n1 an earlier one */
    run_ms(120000);
    lose("n0");
    lose("n2");
    world_node_remove(w, "n0");
    run_ms(200000);
    ck_assert_str_eq(volume("data")->holder->node_id, "n2");
    contains(volume("data")->standby_error, "older than 3 standby intervals");
    follow_advice("copy on n1");
    assert_runs_on("n1");
}

TEST(a_recent_copy_stands_in_for_a_standby_copy_that_has_left_the_cluster)
{
    create_db("volume_standby=300s" FAILOVER);
    move_to("n2"); /* n0 has the standby copy now, and n1 an earlier one */
    lose("n0");
    lose("n2");
    world_node_remove(w, "n0");
    run_ms(200000);
    assert_runs_on("n1");
}

TEST(volumes_whose_copies_are_apart_fail_over_one_at_a_time)
{
    create_db("task.container.mounts[0].volume_standby=5s" SECOND "wal");
    move_to("n2");
    move_to("n3");
    lose("n2");
    run_ms(20000);
    switch_on("n2");
    ck_assert_str_eq(standby_node(), "n0"); /* it has the oldest copy of wal */
    lose("n3");
    run_ms(20000);
    follow_advice("failover data");
    follow_advice("failover wal");
    follow_advice("move wal");
    assert_runs_on("n0");
}

TEST_LOOP(a_replaced_standby_copy_stays_if_it_has_become_the_last, 0, 2)
{
    create_db("volume_standby=5s");
    lose("n1");
    run_ms(20000);
    ck_assert_str_eq(standby_node(), "n2");
    accident_lose_disk(d, "n0");
    accident_lose_disk(d, "n2");
    switch_on("n0");
    if (_i == 0)
        switch_on("n2");
    else
        lose("n2");
    switch_on("n1");
    switch_on("n2");
    follow_advice("copy on n1");
    assert_runs_on("n1");
}

TEST(a_last_pass_that_the_leader_has_not_heard_of_is_kept)
{
    create_db("");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(SYNCING));
    run_ms(WORLD_TICK_MS);
    world_node_silence(w, "n1");
    run_ms(2000);
    accident_lose_disk(d, "n0");
    lose("n0");
    run_ms(2000);
    switch_on("n1");
    follow_advice("copy on n1");
    assert_runs_on("n1");
}

TEST(a_failed_move_keeps_its_copy_until_the_source_has_shown_its_data)
{
    create_db("");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(STOPPING));
    world_node_silence(w, "n0");
    ck_assert_int_eq(disks_move(d, "data", NULL), 0);
    run_ms(10000);
    ck_assert_uint_eq(count_copies("data", VOLUME_ROLE(INCOMING)), 1);
    switch_on("n0");
    settle(3000);
    ck_assert_uint_eq(count_copies("data", VOLUME_ROLE(INCOMING)), 0);
}

TEST(other_data_on_a_former_holder_is_not_taken_for_its_copy)
{
    create_db("volume_standby=5s");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(ACTIVATING));
    accident_lose_disk(d, "n0");
    disks_add_foreign(d, "n0", "data");
    switch_on("n0");
    ck_assert(disks_has_volume(d, "n0", "data"));
}

TEST_LOOP(a_moved_disk_is_better_than_the_standby_copy, 0, 2)
{
    create_db("volume_standby=5s" FAILOVER);
    lose("n0");
    accident_clone(d, "n3", "n0");
    switch_on("n3");
    scale("db", 1 + (uint64_t)_i);
    run_ms(150000);
    refused(disks_failover(d, "data@n0"), "'ctl node rm");
    world_node_remove(w, "n0");
    run_ms(20000);
    assert_runs_on("n3");
}

TEST_LOOP(restored_managers_find_the_latest_data, 0, 2)
{
    create_db("");
    accident_back_up_managers(d);
    move_to("n1");
    ck_assert_int_eq(disks_move(d, "data", "n2"), 0);
    run_until(VOLUME_PHASE(ACTIVATING));
    if (_i == 1) { /* n1 keeps its former data as a volume, and reports first */
        lose("n1");
        disks_folder(d, "n1", "data", "")->left = true;
    }
    run_ms(10000);
    lose("n2");
    accident_restore_managers(d);
    switch_on("n1");
    switch_on("n2");
    assert_runs_on("n2");
}

/* The move has failed after the backup, or in the second case succeeded. */
TEST_LOOP(restored_managers_do_not_resume_a_move, 0, 2)
{
    create_db("");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(ACTIVATING));
    accident_back_up_managers(d);
    if (_i == 0)
        lose("n1");
    run_ms(5000);
    switch_on("n1");
    accident_restore_managers(d);
    run_ms(30000);
    assert_runs_on(nodes[_i]);
}

TEST(restored_managers_find_the_data_in_place_of_a_former_replica)
{
    create_db(WAIT);
    scale("db", 2);
    run_ms(5000);
    scale("db", 1);
    run_ms(5000);
    accident_back_up_managers(d);
    move_to("n1");
    accident_restore_managers(d);
    settle(20000);
    assert_runs_on("n1");
}

TEST(a_message_names_another_volume_before_a_backup)
{
    create_db("");
    accident_lose_disk(d, "n0");
    disks_add_foreign(d, "n2", "data");
    disks_restart_agent(d, "n2");
    switch_on("n0");
    contains(waiting_for("db"), "volume of that name on n2");
}

/* The node with the standby copy knows the identity. It reports a later copy, a later volume, or
 * a later empty volume. */
TEST_LOOP(a_worker_cannot_outbid_a_healthy_holder, 0, 3)
{
    create_db("volume_standby=1h");
    struct folder *f = disks_folder(d, "n1", "data", volume_standby(volume("data"))->id);

    f->content.generation = INT64_MAX - 1;
    f->content.has_files = _i != 2;
    if (_i > 0)
        f->copy = id_from_str("");
    disks_restart_agent(d, "n1");
    run_ms(10000);
    lose("n0");
    switch_on("n0");
    assert_runs_on("n0");
}

/* ---- no accidents ---- */

TEST(a_program_may_empty_its_volume)
{
    create_db("volume_standby=1h");
    disks_truth(d, "data")->keeps_no_file = true;
    run_ms(1000);
    disks_change_leader(d);
    run_ms(1000);
    lose("n0");
    switch_on("n0");
    assert_runs_on("n0");
}

TEST(a_program_may_empty_its_volume_in_a_new_data_root)
{
    create_db("");
    lose("n0");
    disks_folder(d, "n0", "data", "")->other_inode = true;
    switch_on("n0");
    disks_truth(d, "data")->keeps_no_file = true;
    run_ms(1000);
    lose("n0");
    switch_on("n0");
    assert_runs_on("n0");
}

TEST(fresh_takes_a_volume_that_was_replaced_by_hand)
{
    create_db(FRESH);
    create("load", "replicated.replicas=3 task.placement.constraints[0].key=node.hostname "
                   "task.placement.constraints[0].value=n0");
    accident_lose_disk(d, "n0");
    disks_add_foreign(d, "n0", "data");
    disks_truth(d, "data")->takes_any = true;
    switch_on("n0");
    assert_runs_on("n0");
}

/* The service is scaled to 0 or removed. It is back before or after the agent has reported. */
TEST_LOOP(an_operator_resets_the_data, 0, 4)
{
    create_db("");
    if (_i < 2)
        scale("db", 0);
    else
        ck_assert_int_eq(world_service_remove(w, "db"), 0);
    run_ms(3000);
    disks_delete(d, "n0", "data");
    disks_truth(d, "data")->takes_any = true;
    run_ms(_i % 2 == 0 ? 3000 : 0);
    if (_i < 2)
        scale("db", 1);
    else
        create("db", DATA "data");
    run_ms(10000);
    assert_runs_on("n0");
}

TEST(empty_volumes_are_no_reason_to_wait)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        disks_add_foreign(d, nodes[i], "data");
        disks_folder(d, nodes[i], "data", "")->content.has_files = false;
    }
    run_ms(1000);
    create_db("");
    assert_runs_on("n0");
}

TEST(an_update_runs_on_a_paused_node_and_follows_a_constraint)
{
    create_db("");
    world_node_availability(w, "n0", PAUSE);
    ck_assert_int_eq(update_db("task.force_update=1"), 0);
    settle(20000);
    assert_runs_on("n0");
    ck_assert_int_eq(update_db(NOT_ON "n0"), 0);
    settle(20000);
    assert_runs_on("n1");
}

TEST(a_volume_can_be_removed_during_a_refresh)
{
    Skep__VolumeRemoveRequest request = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    create_db("volume_standby=1s");
    disks_set_steps(d, 100000, 0);
    run_ms(3000);
    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    run_ms(3000);
    ck_assert_ptr_nonnull(volume("data")->operation);
    disks_set_steps(d, 1, 0);
    disks_truth(d, "data")->given_up = SIZE_MAX;
    disks_delete(d, "n0", "data");
    run_ms(1000);
    request.ref = (char *)"data";
    ck_assert_int_eq(world_change(w, control_volume_remove, &request.base), 0);
    settle(5000);
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_VOLUME), 0);
}

TEST(the_volume_of_a_container_that_never_started_is_anonymous)
{
    create("db", SPEC_OF_PROJECT "task.container.image=fail:1");
    disks_add_foreign(d, "n0", "db.1-data-3f9a1c2e");
    disks_add_foreign(d, "n0", "dump.1-data-20241231");
    disks_restart_agent(d, "n0");
    run_ms(1000);
    ck_assert(volume_first_named(w->store, "db.1-data-3f9a1c2e")->anonymous);
    ck_assert(!volume_first_named(w->store, "dump.1-data-20241231")->anonymous);
}

/* ---- versions ---- */

static void upgrade(void)
{
    world_raise_level(w, LEVEL_5);
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        disks_set_level(d, nodes[i], LEVEL_5);
        run_ms(10000);
    }
}

TEST_LOOP(an_upgrade_gives_a_volume_and_its_copy_an_identity, 0, 2)
{
    begin_with_old_version();
    create_db(_i == 0 ? "volume_standby=1s" : "volume_standby=24h");
    upgrade();
    ck_assert_str_ne(volume("data")->mark->identity, "");
    /* The upgrade itself leaves the copy as it is. */
    ck_assert_str_eq(volume_standby(volume("data"))->identity,
                     _i == 0 ? volume("data")->mark->identity : "");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
}

TEST(a_volume_leaves_an_agent_that_was_downgraded)
{
    create_db("");
    disks_set_level(d, "n0", LEVEL_4);
    move_to("n1");
    assert_runs_on("n1");
}

/* ---- drains and moves ---- */

TEST(a_drain_finds_the_node_with_the_bind_source)
{
    create_db("task.container.mounts[0].type=VOLUME task.container.mounts[1].source=/n0/n3 "
              "task.container.mounts[1].target=/conf");
    world_node_availability(w, "n0", DRAIN);
    run_ms(3000);
    contains(volume("data")->last_move->error, "bind source");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
    run_ms(60000);
    assert_runs_on("n3");
}

TEST_LOOP(a_task_returns_to_its_full_disk_after_a_failed_move, 0, 2)
{
    create_db(_i == 0 ? "" : FRESH);
    disks_describe(d, "n0", "disk_full=data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(SYNCING));
    lose("n1");
    run_ms(10000);
    assert_runs_on("n0");
}

TEST_LOOP(the_copy_that_a_move_left_can_be_used, 0, 2)
{
    create_db(_i == 0 ? "" : "volume_standby=1h");
    move_to("n1");
    lose("n1");
    run_ms(20000);
    follow_advice("copy on n0");
    assert_runs_on("n0");
}

/* ---- scaling ---- */

TEST(scaling_down_keeps_the_first_replica_and_its_failover)
{
    create_db("volume_standby=1h");
    create("backup",
           "replicated_job.total_completions=1 task.container.image=exit-1:1" READ_ONLY DATA
           "data");
    scale("db", 2);
    run_ms(10000);
    ck_assert(disks_has_volume(d, "n1", "data"));
    lose("n0");
    run_ms(1000);
    scale("db", 1);
    run_ms(20000);
    ck_assert_msg(disks_failover(d, "data") == 0, "%s", w->e.message);
    run_ms(10000);
    assert_runs_on("n1");
}

TEST(a_new_replica_stays_off_the_target_of_a_move)
{
    create_db(WAIT);
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(ACTIVATING));
    scale("db", 2);
    run_ms(20000);
    assert_runs_on("n1");
    ck_assert(disks_has_volume(d, "n2", "data"));
}

TEST(a_replica_does_not_return_to_a_volume_that_another_has_taken)
{
    create_db(WAIT);
    scale("db", 2);
    run_ms(5000);
    scale("db", 1);
    accident_lose_disk(d, "n0");
    switch_on("n0");
    follow_advice("volume of that name on n1");
    scale("db", 2);
    run_ms(10000);
    assert_runs_on("n1");
}

TEST_LOOP(scaling_warns_if_it_ends_the_default_policy, 0, 3)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *policy = _i == 0 ? "" : _i == 1 ? WAIT : FRESH;
    Skep__ServiceUpdateRequest request = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    struct control_subject subject = { .warning_count = 0 };

    create_db(policy);
    struct core_env core = world_env(w);
    const struct control_env env = { .core = &core, .arena = &a };

    request.id = (char *)"db";
    request.spec =
        spec_service(&a, "db", arena_printf(&a, "replicated.replicas=2%s" DATA "data", policy));
    ck_assert_int_eq(control_service_update(&env, &request.base, w->tx, &subject, &w->e), 0);
    ck_assert_uint_eq(subject.warning_count, _i == 0);
}

TEST(a_negative_wait_for_a_failover_is_refused)
{
    create_db("");
    refused(update_db("volume_failover_after=-1"), "volume_failover_after");
}
