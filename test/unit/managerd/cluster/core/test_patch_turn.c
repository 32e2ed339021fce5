/* The turn of `cluster patch`, as several runs begin and end it. */
#include "test/lib/disks_rig.h"

#include "managerd/requests/core/requests.h"
#include "managerd/model/patch_turn.h"

static int request_turn(const char *end, const char *node, const char *fault)
{
    Skep__ClusterUpdateRequest request = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__PatchTurn turn = SKEP__PATCH_TURN__INIT;

    turn.node_id = (char *)node;
    turn.known_faults = (char **)&fault;
    turn.n_known_faults = 1;
    request.end_patch_turn = (char *)end;
    request.begin_patch_turn = node != NULL ? &turn : NULL;
    return world_change(w, control_cluster_update, &request.base);
}

static struct id begin_turn(const char *node)
{
    ck_assert_int_eq(request_turn("", node, node), 0);
    return id_from_str(patch_turn_of(w->store)->id);
}

FIXTURE(setup, teardown);

TEST(a_second_run_finds_the_turn_of_the_first)
{
    const struct id first = begin_turn("n0");

    disks_change_leader(d);
    const struct id second = begin_turn("n1");

    ck_assert_str_eq(second.s, first.s);
    ck_assert_str_eq(patch_turn_of(w->store)->node_id, "n0");
    ck_assert_str_eq(patch_turn_of(w->store)->known_faults[0], "n0");
}

TEST(a_late_run_cannot_end_a_later_turn)
{
    const struct id first = begin_turn("n0");

    ck_assert_int_eq(request_turn(first.s, NULL, ""), 0);
    ck_assert_ptr_null(patch_turn_of(w->store));
    const struct id second = begin_turn("n0");

    ck_assert_int_eq(request_turn(first.s, NULL, ""), 0);
    ck_assert_int_eq(request_turn("", NULL, ""), 0);
    ck_assert_str_eq(patch_turn_of(w->store)->id, second.s);
}

TEST(the_turn_of_a_removed_node_is_void)
{
    (void)begin_turn("n3");
    world_node_remove(w, "n3");
    ck_assert_ptr_null(patch_turn_of(w->store));
    (void)begin_turn("n1");
    ck_assert_str_eq(patch_turn_of(w->store)->node_id, "n1");
}

TEST(bad_turns_are_refused)
{
    static char large[64 << 10];

    memset(large, 'x', sizeof(large) - 1);
    refused(request_turn("", "n9", ""), "not found");
    refused(request_turn("", "n0", large), "too many problems");
    ck_assert_ptr_null(patch_turn_of(w->store));
}
