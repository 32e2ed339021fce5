/* managerd/mirrors/core/unfit.c: mirrors obey the verdicts on their hosts. */
#include "common/model/task.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

#define HANGS " task.container.image=stubborn-9999"
#define UNFIT(fault) "fitness.verdict=NO_TASKS fitness.reason=broken fitness.fault=" #fault
#define RECOVERING " fitness.recovering=true"
#define REPORTED(fault) "fitness.reason=broken fitness.fault=" #fault
#define ALSO(type, source)                                                                         \
    " task.container.mounts[1].target=/more task.container.mounts[1].type=" #type                  \
    " task.container.mounts[1].source=" source
#define LARGE " task.resources.reservations.memory_bytes=6GiB"

static const char *const verdicts[] = { UNFIT(PATH), UNFIT(DISK), UNFIT(ENGINE) };

static void set_up(void)
{
    begin(1);
    run_ms(3000);
}

static void create(const char *name, const char *spec)
{
    ck_assert_msg(world_service_create(w, spec_service(&arena, name, spec)) == 0, "%s",
                  w->e.message);
    run_ms(5000);
}

static void judge(const char *id, const char *assignments)
{
    Skep__Node *node = copy_of(&store_node(w->store, id)->base);

    node->fitness = NULL;
    spec_set_all(&node->base, &arena, assignments);
    put(&node->base);
}

static bool has_failed_over(void)
{
    return mirror_side_on(mirror(), "n0")->interrupted_at >
           world_service(w, "db")->meta->created_at;
}

FIXTURE(set_up, teardown);

TEST_LOOP(the_mirror_leaves_and_the_former_side_recovers, 0, 3)
{
    create("db", _i == 0 ? DB : DB HANGS);
    judge("n0", verdicts[_i]);
    run_ms(5000);
    expect_serving(_i == 2 ? "n0" : "n1");
    run_ms(KEEPER_ENGINE_MS);
    expect_serving("n1");
    ck_assert_int_eq(has_failed_over(), _i != 0);
    ck_assert_int_eq(safety(), MIRROR_NO_FAILOVER);
    judge("n0", "");
    run_ms(5000);
    expect_safe("n1", "n0");
}

TEST_LOOP(a_planned_change_that_does_not_end_is_forced, 0, 2)
{
    create("db", _i == 0 ? DB HANGS : DB);
    drbd_set_busy(d, 0, _i == 1);
    judge("n0", UNFIT(PATH));
    run_ms(KEEPER_CUT_MS - 1000);
    ck_assert(mirror_holds_tasks(mirror()));
    refused(move_to(NULL), _i == 0 ? "n0 is unfit" : "too late");
    run_ms(6000);
    expect_serving("n1");
}

/* A program that saves its data when it stops would lose it in a failover. */
TEST_LOOP(a_task_gets_its_whole_grace_period, 0, 2)
{
    create("db", arena_printf(&arena, "%s task.container.stop_grace_period=60s",
                              _i == 0 ? DB " task.container.image=stubborn-55" : DB HANGS));
    judge("n0", UNFIT(PATH));
    run_ms(70000);
    expect_serving("n1");
    ck_assert_int_eq(has_failed_over(), _i == 1);
}

TEST_LOOP(a_longer_heartbeat_delays_the_failover, 0, 2)
{
    Skep__Cluster *cluster = copy_of(&store_cluster(w->store)->base);

    spec_set_all(&cluster->base, &arena, "spec.heartbeat_period=10s");
    put(&cluster->base);
    create("db", DB HANGS);
    judge("n0", _i == 0 ? UNFIT(PATH) : UNFIT(ENGINE));
    run_ms(2 * (_i == 0 ? KEEPER_CUT_MS : KEEPER_ENGINE_MS) - 1000);
    ck_assert(!has_failed_over());
    run_ms(6000);
    expect_serving("n1");
}

TEST(a_planned_change_outlasts_the_fault)
{
    create("db", DB " task.container.image=stubborn-5");
    judge("n0", UNFIT(PATH));
    run_ms(2000);
    judge("n0", UNFIT(PATH) RECOVERING);
    run_ms(10000);
    expect_serving("n1");
    ck_assert(!has_failed_over());
}

TEST(a_hanging_engine_is_left_when_a_task_ends)
{
    struct store_iter it;

    create("db", DB);
    judge("n0", UNFIT(ENGINE));
    run_ms(1000);
    world_task_end(w, store_node_tasks(w->store, "n0", &it)->id, SKEP__TASK_STATE__TASK_FAILED);
    run_ms(2000);
    ck_assert_str_eq(mirror()->active_node_id, "n1");
    run_ms(8000);
    expect_serving("n1");
}

TEST(an_unfit_host_does_not_go_on_alone)
{
    create("db", DB);
    judge("n0", UNFIT(ENGINE));
    drbd_set_link(d, 0, false);
    run_ms(10000);
    expect_serving("n1");
}

static const struct {
    const char *spec, *active, *standby;
} stays[] = {
    { DB, UNFIT(DISK) RECOVERING, "" },
    { DB, REPORTED(DISK), "" },
    { DB, REPORTED(PATH) " fitness.verdict=NO_VISITORS", "" },
    { DB, UNFIT(DISK), UNFIT(PATH) },
    { DB, UNFIT(DISK), REPORTED(ENGINE) },
    { DB, UNFIT(DISK), "spec.availability=AVAILABILITY_PAUSE" },
    { DB ALSO(VOLUME, "cache") " task.container.mounts[1].volume_unmirrored=true "
                               "volume_policy=VOLUME_POLICY_FRESH",
      UNFIT(DISK), "" },
    { DB ALSO(BIND, "/srv/files"), UNFIT(DISK), "" },
    { DB ALSO(VOLUME, "more") " task.container.mounts[1].volume_unmirrored=true", UNFIT(PATH), "" },
};

TEST_LOOP(the_mirror_stays, 0, ARRAY_LEN(stays))
{
    create("db", stays[_i].spec);
    judge("n1", stays[_i].standby);
    judge("n0", stays[_i].active);
    run_ms(KEEPER_ENGINE_MS + 5000);
    expect_serving("n0");
}

TEST(a_stale_copy_catches_up_first)
{
    create("db", DB);
    drbd_set_link(d, 1, false);
    run_ms(5000);
    judge("n0", UNFIT(PATH));
    run_ms(KEEPER_CUT_MS + 5000);
    expect_serving("n0");
    drbd_set_link(d, 1, true);
    run_ms(10000);
    expect_serving("n1");
    ck_assert(!has_failed_over());
}

TEST_LOOP(stateless_tasks_give_way, 0, 2)
{
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        judge(nodes[i], "description.resources.memory_bytes=8GiB");
    create("db", DB LARGE);
    create("web", "replicated.replicas=2" LARGE);
    judge("n0", verdicts[_i]);
    run_ms(10000);
    expect_serving("n1");
}

TEST_LOOP(an_unfit_second_host_is_not_safe_but_takes_over, 0, 2)
{
    create("db", DB);
    judge("n1", _i == 0 ? UNFIT(PATH) : REPORTED(PATH));
    run_ms(3000);
    ck_assert_int_eq(safety(), MIRROR_NO_FAILOVER);
    contains(mirror()->obstacle, "n1 has a fault");
    power(0, false);
    run_ms(10000);
    expect_serving("n1");
}

TEST(a_host_without_visitors_can_take_over)
{
    create("db", DB);
    judge("n1", REPORTED(PROXY) " fitness.verdict=NO_VISITORS");
    run_ms(3000);
    expect_safe("n0", "n1");
}

TEST(only_a_fit_host_gets_a_new_copy)
{
    create("db", DB);
    judge("n1", UNFIT(ENGINE));
    judge("n2", UNFIT(ENGINE));
    run_ms(KEEPER_REPLACE_MS + 5000);
    ck_assert_str_eq(mirror_standby_side(mirror())->node_id, "n1");
    judge("n2", "");
    run_ms(10000);
    expect_safe("n0", "n2");
}

TEST_LOOP(an_operator_may_choose_an_unfit_host, 1, 3)
{
    create("db", DB);
    judge(nodes[_i], UNFIT(PATH) RECOVERING);
    ck_assert_int_eq(move_to(nodes[_i]), 0);
    run_ms(30000);
    expect_serving(nodes[_i]);
}

TEST_LOOP(a_drain_takes_an_unfit_host_last, 0, 2)
{
    create("db", DB);
    judge("n1", UNFIT(PATH));
    judge("n2", _i == 0 ? "" : UNFIT(PATH));
    judge("n0", "spec.availability=AVAILABILITY_DRAIN");
    run_ms(30000);
    expect_serving(_i == 0 ? "n2" : "n1");
}
