/* Two tasks of one slot on one host: the second starts when the first has ended, whatever the
 * managers thought of this node meanwhile. */
#include <stdlib.h>
#include <string.h>

#include "test/lib/agent_rig.h"
#include "test/lib/unit.h"

static char stop_path[128];

/* Does not stop before its time: the engine is asked, and does not answer. */
static void make_stubborn(unsigned number)
{
    struct fake_rule rule = { .match = stop_path, .how = FAKE_HANG };

    (void)snprintf(stop_path, sizeof(stop_path), "POST /containers/%s/stop", container(number)->id);
    fake_engine_rule(fake, &rule);
}

static void assign(unsigned number, unsigned slot, const char *service)
{
    struct fake_task_options o = { .service = service, .number = number, .image = "box:1" };
    Skep__TaskAssignment *a = fake_manager_make_task(manager, &o);

    a->task->slot = slot;
    fake_manager_assign(manager, a);
    free(a);
}

enum { RUNNING = SKEP__TASK_STATE__TASK_RUNNING, READY = SKEP__TASK_STATE__TASK_READY };

FIXTURE(rig_start, rig_teardown);

/* The node was cut off and given up. When it is back, its old task and the replacement come in one
 * answer: stop this, run that. */
TEST(a_successor_waits)
{
    assign(1, 7, "db");
    UNTIL(state(1) == RUNNING);
    make_stubborn(1);
    fake_manager_down(manager);
    turns(5);
    fake_manager_desire(manager, 1, SKEP__TASK_STATE__TASK_SHUTDOWN);
    assign(2, 7, "db");
    assign(3, 8, "db"); /* another slot */
    assign(4, 7, "web");
    fake_manager_up(manager);
    UNTIL(state(3) == RUNNING && state(4) == RUNNING && state(2) == READY);
    turns(40);
    ck_assert(container(1)->running);
    ck_assert_uint_eq(container(2)->starts, 0);
    fake_engine_exit(fake, container(1), 0);
    UNTIL(state(2) == RUNNING);
    ck_assert_uint_eq(container(2)->starts, 1);
}

/* `stack rm` and `stack deploy` right after: another service, the same name and the same volumes.
 */
TEST(so_does_a_service_of_the_same_name)
{
    assign(1, 1, "db");
    UNTIL(state(1) == RUNNING);
    make_stubborn(1);
    fake_manager_remove(manager, 1);
    assign(2, 1, "db");
    UNTIL(state(2) == READY);
    turns(40);
    ck_assert_uint_eq(container(2)->starts, 0);
    fake_engine_exit(fake, container(1), 0);
    UNTIL(state(2) == RUNNING);
}

/* The host lost its identity and joined again: nobody knows the old one's containers. */
TEST(so_does_one_on_a_host_that_joined_again)
{
    const char *cluster = fake_manager_cluster_id(manager);
    struct fake_container *former;

    agent_crash();
    former =
        fake_engine_leftover(fake, fake_manager_task_id(9), cluster, "other00000000000000000000");
    (void)snprintf(stop_path, sizeof(stop_path), "POST /containers/%s/stop", former->id);
    fake_engine_rule(fake, &(struct fake_rule){ .match = stop_path, .status = 500, .body = "{}" });
    assign(1, 7, "db");
    assign(2, 8, "db");
    agent_start();
    UNTIL(state(2) == RUNNING && state(1) == READY);
    turns(40);
    ck_assert_uint_eq(container(1)->starts, 0);
    fake_engine_exit(fake, former, 0);
    UNTIL(state(1) == RUNNING);
}

/* A start-first update wants both, until the new one runs. */
TEST(wanted_ones_run_side_by_side)
{
    assign(1, 1, "web");
    UNTIL(state(1) == RUNNING);
    assign(2, 1, "web");
    UNTIL(state(2) == RUNNING);
    ck_assert(container(1)->running);
}
