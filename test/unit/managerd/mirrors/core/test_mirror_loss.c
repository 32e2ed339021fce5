/* Follows the advice for a mirror that has no whole copy left. */
#include "managerd/model/mirrors.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

FIXTURE(setup, teardown);

static void lose_both_copies(void)
{
    drbd_lose_disks(d, 0);
    drbd_lose_disks(d, 1);
    run_ms(5000);
}

static void promote(const char *id)
{
    Skep__Node *node = copy_of(&store_node(w->store, id)->base);

    node->spec->desired_role = SKEP__NODE_ROLE__ROLE_MANAGER;
    put(&node->base);
}

TEST(a_mirror_whose_last_disk_is_gone_can_be_given_up)
{
    drbd_wipe(d, 0);
    drbd_wipe(d, 1);
    world_node_remove(w, "n1");
    run_ms(5000);
    ck_assert(!mirrors_is_lost(w->store, mirror())); /* the disk may only be unmounted */
    refused(fail_over(""), "run 'ctl node rm --force n0'");
    power(0, false);
    world_node_remove(w, "n0");
    join_again(0);
    ck_assert(mirrors_is_lost(w->store, mirror()));
}

TEST(the_second_node_is_named_after_the_first_was_removed)
{
    lose_both_copies();
    refused(fail_over(""), "good, run 'ctl node rm --force n0'");
    power(0, false);
    world_node_remove(w, "n0");
    join_again(0);
    refused(fail_over(""), "run 'ctl node rm --force n1'");
    world_node_remove(w, "n1");
    ck_assert(mirrors_is_lost(w->store, mirror()));
}

TEST(a_manager_is_to_become_a_worker_before_its_removal)
{
    lose_both_copies();
    promote("n0");
    refused(fail_over(""), "promote another node, demote this one, run 'ctl node rm --force n0', "
                           "rejoin it and see 'ctl status'");
    promote("n2");
    refused(fail_over(""), "good, demote it, run 'ctl node rm --force n0'");
}

TEST_LOOP(restored_managers_ask_for_the_host_that_may_have_the_mirror, 0, 2)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    power(2, false);
    drbd_wipe(d, 0);
    drbd_wipe(d, 1);
    restore(backup);
    run_ms(3000);
    contains(mirror_safety_cause(&arena, mirror(), NULL, NULL), "node n0 has reported no copy");
    refused(fail_over(""), "start node n2, or remove it");
    if (_i == 0)
        power(2, true);
    else
        world_node_remove(w, "n2");
    run_ms(3000);
    ck_assert(!mirror()->in_doubt);
}
