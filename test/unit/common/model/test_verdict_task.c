/* common/model/verdict.c for one task. test/lib/situations.c has the verdicts of whole services. */
#include "common/model/verdict.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static const Skep__Node *find_node(const void *node, const char *id)
{
    (void)id;
    return node;
}

TEST(a_lost_replica_is_missing_since_its_node_is_down)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Node *node = MESSAGE_NEW(&a, node);
    Skep__Task *task = MESSAGE_NEW(&a, task);
    const struct verdict_input in = { .find_node = find_node, .data = node };

    spec_set_all(&node->base, &a, "status.state=NODE_DOWN status.since=20");
    spec_set_all(&task->base, &a,
                 "node_id=n desired_state=TASK_RUNNING status.state=TASK_RUNNING "
                 "status.applied_at=10");
    const struct verdict_replica r = verdict_of_task(&in, task, NULL);

    ck_assert_int_eq(r.state, REPLICA_LOST);
    ck_assert_int_eq(r.cause.since_ns, 20);
}
