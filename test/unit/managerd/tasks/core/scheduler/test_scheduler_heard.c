/* A new leader's scheduler and nodes that come back one by one. */
#include <stdlib.h>

#include "test/lib/scheduler_rig.h"
#include "test/lib/unit.h"

FIXTURE(scheduler_rig_setup, scheduler_rig_teardown);

/* A new leader gives nothing to a node that it has not heard itself, and waits a moment for all. */
TEST(new_leaders_place_where_they_are_heard)
{
    scheduler_listen(scheduler);
    add_nodes(3);
    core_rig_start(&rig);
    core_rig_add(&rig, service("web"));
    add_tasks("web", 1, 2);
    scheduler_hear(scheduler, "n2");
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-1"), ""); /* n1 and n3 may be on their way */
    scheduler_hear(scheduler, "n3");
    rig.now_ms += SCHEDULER_SETTLE_MS;
    (void)core_rig_run(&rig);
    ck_assert_str_ne(node_of("web-1"), node_of("web-2"));
    ck_assert_str_ne(node_of("web-1"), "n1");
    ck_assert_str_ne(node_of("web-2"), "n1");

    add_tasks("web", 3, 1); /* n1 is free, and comes late */
    scheduler_hear(scheduler, "n1");
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-3"), "n1");
}
