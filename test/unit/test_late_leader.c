/* Tests that the deadlines of other cores leave the leader's own lateness out. */
#include "managerd/store/lag.h"
#include "test/lib/disks_rig.h"

FIXTURE(setup, teardown);

static void run_behind(uint64_t seconds, uint64_t behind_ms)
{
    static struct lag lag;

    if (w->lag == NULL)
        lag_init(&lag, w->now_ms);
    w->lag = &lag;
    for (uint64_t i = 0; i < seconds; i++) {
        run_ms(1000);
        lag_note(&lag, w->now_ms, behind_ms);
    }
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
    CLEANUP_ARENA struct arena a = { 0 };

    create("web", _i == 0 ? "update.progress_deadline=60s" : "update.monitor=5s");
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&a, &world_service(w, "web")->spec->base);

    spec->task->force_update++;
    ck_assert_int_eq(world_service_update(w, "web", spec), 0);
    run_behind(100, 10000);
    if (_i == 0)
        run_behind(40, 0);
    ck_assert_int_eq(world_service(w, "web")->update_status->state,
                     SKEP__UPDATE_STATUS__STATE__UPDATING);
    run_behind(100, 0);
    ck_assert_int_eq(world_service(w, "web")->update_status->state,
                     SKEP__UPDATE_STATUS__STATE__PAUSED);
}
