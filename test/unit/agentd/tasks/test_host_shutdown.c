/* Tests what the leader and the agent do when a host shuts down in order. */
#include "test/lib/disks_rig.h"

#include "agentd/tasks/core/shutdown.h"
#include "common/model/host_shutdown.h"
#include "managerd/requests/core/requests.h"

/* ---- the leader ---- */

static void announce(const char *node)
{
    disks_describe(d, node, "shutting_down=true");
    world_node_shut_down(w, node);
}

static void boot(const char *node)
{
    disks_describe(d, node, "shutting_down=false");
    world_node_connect(w, node, true);
}

/* Counts the running tasks of a service on a node, or with "" on all nodes. */
static size_t running(const char *service, const char *node)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, service)->id, &it);
         t != NULL; t = store_iter_next(&it))
        count +=
            t->status->state == SKEP__TASK_STATE__TASK_RUNNING && strstr(t->node_id, node) != NULL;
    return count;
}

FIXTURE(setup, teardown);

TEST(replicas_move_together_and_then_data_and_global_tasks_stop)
{
    create("web", "replicated.replicas=4 update.parallelism=1 update.delay=60s "
                  "task.container.image=stubborn-3:1");
    create("db", "task.container.image=stubborn-3:1" DATA "data");
    create("logs", "global=");
    announce("n0");
    for (int tick = 0; tick < 100; tick++) {
        run_ms(WORLD_TICK_MS);
        ck_assert_uint_ge(running("web", ""), 4);
        ck_assert(running("web", "n0") == 0 || running("db", "n0") == 1);
        ck_assert(running("db", "n0") == 0 || running("logs", "n0") == 1);
    }
    ck_assert_uint_eq(running("web", "n0") + running("db", "") + running("logs", "n0"), 0);
    contains(waiting_for("db"), "which is shutting down");
    lose("n0");
    run_ms(60000);
    boot("n0");
    settle(10000);
    ck_assert_uint_eq(running("db", "n0") + running("logs", "n0"), 2);
    ck_assert_uint_eq(disks_stats(d).moves, 0);
}

TEST(a_database_in_a_folder_of_its_project_outlasts_its_clients)
{
    create("app", "task.container.image=stubborn-5:1");
    create("db", SPEC_OF_PROJECT
           " task.container.mounts[0].type=BIND task.container.mounts[0].source=/n0 "
           "task.container.mounts[0].target=/data");
    announce("n0");
    run_ms(3000);
    ck_assert_uint_eq(running("db", "n0"), 1);
    run_ms(5000);
    ck_assert_uint_eq(running("db", "n0"), 0);
}

TEST(only_a_replacement_that_makes_progress_delays_the_shutdown)
{
    create("slow", "replicated.replicas=2 task.container.image=slow-50:1");
    create("pinned", "replicated.replicas=2 task.placement.constraints[0].key=node.hostname "
                     "task.placement.constraints[0].value=n0");
    run_ms(60000);
    announce("n0");
    run_ms(5000);
    ck_assert_uint_eq(running("pinned", ""), 0);
    ck_assert_uint_eq(running("slow", "n0"), 2);
    disks_change_leader(d);
    run_ms(HOST_HANDOVER_MS);
    ck_assert_uint_eq(running("slow", "n0"), 0);
}

TEST(data_with_the_default_policy_fresh_waits_out_a_reboot_but_a_cache_does_not)
{
    create("files", "replicated.replicas=2" DATA "data");
    create("cache", "volume_policy=VOLUME_POLICY_FRESH" DATA "cache");
    announce("n0");
    world_run_ms(w, 5000);
    ck_assert_uint_eq(running("cache", "") - running("cache", "n0"), 1);
    lose("n0");
    world_run_ms(w, HOST_REBOOT_MS - 5000);
    ck_assert_uint_eq(running("files", ""), 0);
    world_run_ms(w, 10000);
    ck_assert_uint_eq(running("files", ""), 2);
}

static void begin_patch_turn(const char *node)
{
    Skep__ClusterUpdateRequest request = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__PatchTurn turn = SKEP__PATCH_TURN__INIT;

    turn.node_id = (char *)node;
    request.begin_patch_turn = &turn;
    ck_assert_int_eq(world_change(w, control_cluster_update, &request.base), 0);
}

/* Only an orderly shutdown in the host's own turn is waited for longer. */
TEST_LOOP(a_slow_reboot_by_cluster_patch_gives_up_no_data, 0, 3)
{
    create("files", "replicated.replicas=2" DATA "files");
    create("db", "volume_standby=5s" FAILOVER DATA "data");
    run_ms(20000);
    begin_patch_turn(_i == 1 ? "n1" : "n0");
    if (_i != 2)
        announce("n0");
    world_run_ms(w, 5000);
    lose("n0");
    (void)disks_run_ms(d, HOST_PATCH_MS - 10000);
    ck_assert_uint_eq(running("files", "") - running("files", "n0"), _i == 0 ? 0 : 2);
    ck_assert_uint_eq(running("db", "") - running("db", "n0"), _i == 0 ? 0 : 1);
    (void)disks_run_ms(d, 60000);
    ck_assert_uint_eq(running("files", "") - running("files", "n0"), 2);
    ck_assert_uint_eq(running("db", "") - running("db", "n0"), 1);
}

TEST_LOOP(reboots_during_drains_and_refreshes_lose_no_write, 0, 10)
{
    struct prng dice;

    prng_init(&dice, (uint64_t)_i + 1);
    create("db", "volume_standby=5s" FAILOVER DATA "data");
    for (int round = 0; round < 6; round++) {
        const char *holder = nodes[volume("data")->holder->node_id[1] - '0'];
        const char *node =
            prng_below(&dice, 2) == 0 ? holder : nodes[prng_below(&dice, DISKS_HOSTS)];

        world_node_availability(w, holder, prng_below(&dice, 2) == 0 ? DRAIN : ACTIVE);
        run_ms(prng_below(&dice, 3000));
        announce(node);
        if (prng_below(&dice, 2) == 0)
            disks_change_leader(d);
        run_ms(3000);
        ck_assert_uint_eq(running("db", node), 0);
        lose(node);
        run_ms(prng_below(&dice, 20000));
        boot(node);
        world_node_availability(w, holder, ACTIVE);
        run_ms(20000);
        ck_assert_uint_eq(running("db", ""), 1);
    }
    ck_assert_uint_eq(disks_stats(d).failovers, 0);
}

#define SLOW_ROLLOUT                                                                               \
    "replicated.replicas=4 update.parallelism=1 update.delay=60s update.order=ORDER_START_FIRST "  \
    "rollback.parallelism=1 rollback.delay=60s rollback.order=ORDER_START_FIRST "                  \
    "task.container.image="

static void update_web(const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert_int_eq(world_service_update(w, "web", spec_service(&a, "web", assignments)), 0);
}

static Skep__UpdateStatus__State update_state(void)
{
    return world_service(w, "web")->update_status->state;
}

static void web_leaves_n0_without_a_gap(void)
{
    ck_assert_uint_ge(running("web", "n0"), 3);
    announce("n0");
    for (int tick = 0; tick < 100; tick++) {
        run_ms(WORLD_TICK_MS);
        ck_assert_uint_ge(running("web", ""), 4);
    }
    ck_assert_uint_eq(running("web", "n0"), 0);
    lose("n0");
    run_ms(300000);
    ck_assert_uint_eq(running("web", ""), 4);
}

TEST(replicas_of_a_paused_update_move_with_the_version_that_works)
{
    create("web", SLOW_ROLLOUT "web:1");
    update_web(SLOW_ROLLOUT "fail:2");
    run_ms(10000);
    ck_assert_int_eq(update_state(), SKEP__UPDATE_STATUS__STATE__PAUSED);
    web_leaves_n0_without_a_gap();
    ck_assert_int_eq(update_state(), SKEP__UPDATE_STATUS__STATE__PAUSED);
}

TEST(replicas_do_not_wait_for_their_turn_in_a_rollback)
{
    create("web", SLOW_ROLLOUT "web:1");
    update_web(SLOW_ROLLOUT "web:2 task.placement.constraints[0].key=node.hostname "
                            "task.placement.constraints[0].value=n0");
    run_ms(300000);
    ck_assert_int_eq(world_service_update(w, "web", NULL), 0);
    run_ms(5000);
    ck_assert_int_eq(update_state(), SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED);
    web_leaves_n0_without_a_gap();
    ck_assert_int_eq(update_state(), SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED);
}

TEST(replicas_do_not_wait_for_their_turn_in_an_update)
{
    create("web", SLOW_ROLLOUT "web:1");
    update_web(SLOW_ROLLOUT "web:2");
    run_ms(5000);
    web_leaves_n0_without_a_gap();
    ck_assert_int_eq(update_state(), SKEP__UPDATE_STATUS__STATE__COMPLETED);
}

/* ---- the agent ---- */

/* Advances the time to the next step that is not a wait. */
static enum shutdown_step await(struct shutdown *s, const struct task_table *table,
                                struct shutdown_facts *f)
{
    enum shutdown_step step;

    while ((step = shutdown_next(s, table, f)) == SHUTDOWN_WAIT)
        f->now_ms += 1000;
    return step;
}

TEST_LOOP(the_agent_waits_for_the_grace_period_and_no_longer, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    struct task_entry entry = { .assignment = &assignment }, *entries = &entry;
    const struct task_table table = { .entries = &entries, .count = 1, .complete = true };
    struct shutdown_facts f = { .has_leader = _i == 1, .leader_knows = true };
    struct shutdown s = shutdown_begin(0);

    assignment.spec = spec_service(&a, "db", "task.container.stop_grace_period=180s");
    task_init(&entry.task, NULL, CONTAINER_RUNNING, "c");
    ck_assert_int_eq(await(&s, &table, &f), SHUTDOWN_STOP_TASKS);
    ck_assert_uint_eq(f.now_ms, f.has_leader ? 35000 : 5000);
    ck_assert_int_eq(await(&s, &table, &f), SHUTDOWN_GIVE_UP);
    ck_assert_uint_eq(f.now_ms - s.stopped_ms, 195000);

    s = shutdown_begin(f.now_ms);
    entry.task.state = SKEP__TASK_STATE__TASK_SHUTDOWN;
    entry.task.container.phase = CONTAINER_EXITED;
    entry.report_seq++;
    ck_assert_int_eq(shutdown_next(&s, &table, &f), f.has_leader ? SHUTDOWN_WAIT : SHUTDOWN_DONE);
    entry.acked_seq++;
    ck_assert_int_eq(shutdown_next(&s, &table, &f), SHUTDOWN_DONE);
}
