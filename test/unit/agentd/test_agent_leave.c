/* A host that leaves its swarm: what becomes of its containers. */
#include <stdlib.h>

#include "common/identity/identity.h"
#include "test/lib/agent_rig.h"
#include "test/lib/unit.h"

enum { RUNNING = SKEP__TASK_STATE__TASK_RUNNING };

FIXTURE(rig_start, rig_teardown);

TEST(leaving_removes_everything)
{
    struct err e;

    assign_task(1);
    assign_task(2);
    UNTIL(state(1) == RUNNING && state(2) == RUNNING);
    ck_assert_int_eq(identity_remove(options.state_dir, &e), 0);
    UNTIL(fake_engine_existing(fake) == 0);
    fake_manager_enrol(manager, options.state_dir); /* and back again */
    UNTIL(fake_manager_stats(manager).sessions == 2);
}

/* Told to renew while it has not seen yet that its identity is gone: that must not come back. */
TEST(leaving_wins_over_renewing)
{
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    ck_assert_int_eq(identity_remove(options.state_dir, NULL), 0);
    fake_manager_renew(manager, TLS_ROLE_WORKER);
    UNTIL(fake_engine_existing(fake) == 0);
    ck_assert_uint_eq(identity_stamp(options.state_dir), 0);
}

static void on_stop(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    agent_stop(ctx);
}

/* `ctl swarm leave`, and the package is removed: nobody would stop the containers later. */
TEST(it_does_not_end_before_them)
{
    struct loop_timer timer = { 0 };
    struct err e;

    assign_task(1);
    assign_task(2);
    UNTIL(state(1) == RUNNING && state(2) == RUNNING);
    ck_assert_int_eq(identity_remove(options.state_dir, &e), 0);
    loop_timer_set(loop, &timer, loop_now_ms(loop), on_stop, agent);
    ck_assert_int_eq(loop_run(loop, &e), 0);
    ck_assert_uint_eq(fake_engine_existing(fake), 0);
}

/* An update or a restart of the daemon is nothing to containers. */
TEST(otherwise_they_stay)
{
    struct loop_timer timer = { 0 };
    struct err e;

    assign_task(1);
    UNTIL(state(1) == RUNNING);
    loop_timer_set(loop, &timer, loop_now_ms(loop), on_stop, agent);
    ck_assert_int_eq(loop_run(loop, &e), 0);
    ck_assert(container(1)->running);
}
