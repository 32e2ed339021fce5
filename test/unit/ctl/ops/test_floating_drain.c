/* Which floating address keeps a drained host from being switched off. */
#include "ctl/ops/floating.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define HOOK "spec.floating.hook=h "

static const struct {
    const char *cluster;
    bool held, needed;
} rows[] = {
    { HOOK "floating[0].node_id=here floating[0].arrived=true", true, true },
    { HOOK "floating[0].former_node_id=here", false, true },
    { HOOK "floating[0].former_node_id=here floating[0].arrived=true", true, false },
    { HOOK "floating[0].former_node_id=other", true, true },
    { HOOK "floating[0].former_node_id=other", false, false },
    { "floating[0].former_node_id=here", true, false },
};

TEST_LOOP(a_host_is_needed_until_the_hook_has_succeeded, 0, ARRAY_LEN(rows))
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__Node node = SKEP__NODE__INIT;

    spec_set_all(&node.base, &a, "id=here description.floating.statuses[0].address=192.0.2.9");
    node.description->floating->statuses[0]->held = rows[_i].held;
    spec_set(&cluster.base, &a, "floating[0].address=192.0.2.9");
    spec_set_all(&cluster.base, &a, rows[_i].cluster);
    ck_assert_int_eq(floating_routed_to(&cluster, &node) != NULL, rows[_i].needed);
}
