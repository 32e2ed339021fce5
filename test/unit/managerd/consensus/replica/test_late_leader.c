/* Tests that the deadlines of other cores leave the leader's own lateness out. */
#include "test/lib/disks_rig.h"

FIXTURE(setup, teardown);

static void update_image(const char *image)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&a, &world_service(w, "web")->spec->base);

    spec->task->container->image = (char *)image;
    ck_assert_int_eq(world_service_update(w, "web", spec), 0);
}

static size_t count_running(const char *node)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_node_tasks(w->store, node, &it); t != NULL;
         t = store_iter_next(&it))
        count += t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
    return count;
}

TEST(a_volume_does_not_fail_over_while_its_host_may_be_unheard)
{
    create("db", "volume_standby=5s" FAILOVER DATA "data");
    run_ms(20000);
    lose("n0");
    run_behind(150, 10000);
    ck_assert_uint_eq(disks_stats(d).failovers, 0);
    run_behind(130, 0);
    ck_assert_uint_eq(disks_stats(d).failovers, 1);
}

TEST_LOOP(an_update_gets_its_whole_time, 0, 2)
{
    create("web", _i == 0 ? "update.progress_deadline=60s" : "update.monitor=5s");
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    update_image("next");
    run_behind(100, 10000);
    if (_i == 0)
        run_behind(40, 0);
    ck_assert_int_eq(world_service(w, "web")->update_status->state,
                     SKEP__UPDATE_STATUS__STATE__UPDATING);
    run_behind(100, 0);
    ck_assert_int_eq(world_service(w, "web")->update_status->state,
                     SKEP__UPDATE_STATUS__STATE__PAUSED);
}

/* A crash that is stored after 12 s may have happened after 2 s if the leader is 10 s behind. */
TEST_LOOP(a_crash_that_is_stored_late_fails_the_update, 0, 2)
{
    create("web", "update.monitor=5s");
    update_image("crash-12");
    run_behind(30, _i == 0 ? 10000 : 0);
    ck_assert_int_eq(world_service(w, "web")->update_status->state,
                     _i == 0 ? SKEP__UPDATE_STATUS__STATE__PAUSED
                             : SKEP__UPDATE_STATUS__STATE__COMPLETED);
}

TEST(an_update_completes_under_permanent_lag)
{
    create("web", "update.monitor=5s");
    update_image("next");
    run_behind(35, 2000);
    ck_assert_int_eq(world_service(w, "web")->update_status->state,
                     SKEP__UPDATE_STATUS__STATE__COMPLETED);
}

TEST(a_scheduled_run_gets_its_whole_time)
{
    create("job",
           "replicated_job.total_completions=1 schedule.expression=@yearly schedule.deadline=20s");
    ck_assert_int_eq(world_service_trigger(w, "job"), 0);
    run_behind(60, 10000);
    ck_assert_int_ne(world_service(w, "job")->schedule_status->runs[0]->state,
                     SKEP__SCHEDULE_RUN__STATE__TIMED_OUT);
    run_behind(30, 0);
    ck_assert_int_eq(world_service(w, "job")->schedule_status->runs[0]->state,
                     SKEP__SCHEDULE_RUN__STATE__TIMED_OUT);
}

TEST(a_drain_keeps_a_task_while_its_successor_may_be_unheard)
{
    create("web", "task.container.image=slow-100 update.order=ORDER_START_FIRST "
                  "update.progress_deadline=20s");
    run_ms(105000);
    ck_assert_uint_eq(count_running("n0"), 1);
    world_node_availability(w, "n0", DRAIN);
    run_behind(50, 10000);
    ck_assert_uint_eq(count_running("n0"), 1);
    run_behind(80, 0);
    ck_assert_uint_eq(count_running("n0"), 0);
}

/* The leader may have renewed the lease at the end of the time in which it was stalled. */
TEST(a_stall_does_not_count_towards_the_end_of_a_lease)
{
    create("web", "task.stop_after_disconnect=30s task.container.stop_grace_period=10s");
    lose("n0");
    run_behind(30, 30000);
    run_behind(40, 0);
    ck_assert_uint_eq(count_running("n1") + count_running("n2") + count_running("n3"), 0);
    run_behind(20, 0);
    ck_assert_uint_eq(count_running("n1") + count_running("n2") + count_running("n3"), 1);
}
