/* A mirror's former side stays until its successor is current, and a failover can take it. */
#include "managerd/consensus/core/roles.h"
#include "test/lib/status_text.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

/* The mirror goes from n0 and n1 to n0 and n2, whose link does not work yet. */
static void begin_move(void)
{
    setup();
    drbd_set_link(d, 2, false);
    ck_assert_int_eq(move_to("n2"), 0);
    run_ms(10000);
    ck_assert_str_eq(mirror_standby_side(mirror())->node_id, "n2");
    ck_assert_str_eq(mirror_former_copy(mirror())->node_id, "n1");
}

FIXTURE(begin_move, teardown);

TEST(it_is_deleted_when_its_successor_is_current)
{
    ck_assert_uint_eq(drbd_disk_count(d, 1), 1);
    drbd_set_link(d, 2, true);
    run_ms(20000);
    expect_safe("n2", "n0");
    ck_assert_uint_eq(drbd_disk_count(d, 1), 0);
    ck_assert_uint_eq(mirror()->n_former_sides, 0);
}

/* The active host is off, was removed, or has lost its disk. */
TEST_LOOP(a_failover_takes_it_with_consent, 0, 3)
{
    const int64_t parted_at = mirror_former_copy(mirror())->since;

    if (_i == 2)
        drbd_lose_disks(d, 0);
    else
        power(0, false);
    run_ms(30000);
    if (_i == 1)
        world_node_remove(w, "n0");
    drbd_set_link(d, 2, true);
    ck_assert_int_eq(mirrors_fallback(w->store, mirror())->since, parted_at);
    refused(fail_over(""), "the copy on n1 lacks the writes since");
    contains(w->e.message, "--from n1");
    ck_assert_int_eq(fail_over("n1"), 0);
    (void)drbd_accept_loss(d, 1, "m1");
    run_ms(30000);
    expect_serving("n1");
    if (_i == 0)
        power(0, true);
    run_ms(60000);
    ck_assert_str_eq(mirror_safety_str(safety()), "two copies");
    ck_assert_uint_eq(
        drbd_disk_count(d, 1) + drbd_disk_count(d, 2) + (_i != 1 ? drbd_disk_count(d, 0) : 0), 2);
}

/* A disconnected host is usually back within seconds, with its newer copy. */
TEST_LOOP(it_is_preferred_to_a_whole_successor_only_if_that_host_is_down, 0, 2)
{
    Skep__Mirror *m = copy_of(&mirror()->base);
    Skep__Node *node = copy_of(&store_node(w->store, "n2")->base);

    ((Skep__MirrorSide *)mirror_standby_side(m))->whole = true;
    node->status->state =
        _i == 0 ? SKEP__NODE_STATE__NODE_DISCONNECTED : SKEP__NODE_STATE__NODE_DOWN;
    put(&node->base);
    ck_assert_str_eq(mirrors_fallback(w->store, m)->node_id, _i == 0 ? "n2" : "n1");
}

TEST(it_catches_up_again_if_its_successor_never_does)
{
    const char *disk = arena_strdup(&arena, mirror_former_copy(mirror())->disk_id);

    power(2, false);
    run_ms(KEEPER_REPLACE_MS + 60000);
    expect_safe("n0", "n1");
    ck_assert_str_eq(mirror_standby_side(mirror())->disk_id, disk);
}

TEST_LOOP(it_gives_way_on_a_full_disk_only_while_the_active_host_is_there, 0, 2)
{
    Skep__Node *node = copy_of(&store_node(w->store, "n1")->base);

    power(0, _i == 0);
    run_ms(30000);
    node->description->disk_full = (char *)"data";
    put(&node->base);
    run_ms(3000);
    ck_assert_uint_eq(drbd_disk_count(d, 1), (size_t)_i);
}

TEST(restored_managers_do_not_delete_one_that_serves_again)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    power(0, false);
    run_ms(30000);
    ck_assert_int_eq(fail_over("n1"), 0);
    (void)drbd_accept_loss(d, 1, "m1");
    power(0, true);
    run_ms(60000);
    restore(backup);
    run_ms(60000);
    expect_safe("n1", "n0");
    ck_assert_uint_eq(mirror()->n_former_sides, 0);
}

/* The mirror has gone on to n1 and n2, and n0 is off. The backup has never heard of n0's disk. In
 * the second case it has no sides at all. */
TEST_LOOP(restored_managers_delete_one_that_their_backup_lacks, 0, 2)
{
    drbd_set_link(d, 2, true);
    run_ms(20000);
    power(0, false);
    run_ms(30 * 60 * 1000);
    expect_safe("n2", "n1");
    Skep__Mirror *backup = copy_of(&mirror()->base);

    backup->n_former_sides = 0;
    if (_i == 1) {
        backup->n_sides = backup->epoch = 0;
        backup->formatted = false;
        backup->active_node_id = (char *)"";
    }
    restore(backup);
    restore(backup); /* this world begins below the first generation */
    run_ms(30000);
    expect_safe("n2", "n1");
    ck_assert_uint_eq(drbd_disk_count(d, 0), 1);
    power(0, true);
    run_ms(30000);
    expect_safe("n2", "n1");
    ck_assert_uint_eq(drbd_disk_count(d, 0), 0);
    ck_assert_uint_eq(mirror()->n_former_sides, 0);
}

TEST(restored_managers_offer_none_that_may_have_been_deleted)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    drbd_set_link(d, 2, true);
    run_ms(20000);
    power(0, false);
    power(2, false);
    run_ms(30000);
    restore(backup);
    run_ms(30000);
    refused(fail_over(""), "no host that is ready has a whole copy");
    ck_assert_int_lt(fail_over("n1"), 0);
}

/* After the backup, n0 fails and an operator goes on with n1, which is a former side or a stale
 * one. Then n0 is the first to report to the restored managers. */
static void restore_after_failover(bool stale)
{
    power(2, false); /* or it would tell of the failover */
    if (stale) {
        run_ms(KEEPER_REPLACE_MS + 60000);
        power(1, false);
        run_ms(5000);
    }
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    power(0, false);
    power(1, true);
    run_ms(30000);
    ck_assert_int_eq(fail_over("n1"), 0);
    (void)drbd_accept_loss(d, 1, "m1");
    run_ms(60000);
    ck_assert_msg(writes() && strcmp(task_node(), "n1") == 0, "n1 does not serve");
    power(1, false);
    restore(backup);
    (void)drbd_accept_loss(d, 0, "m1"); /* from now on, the rules follow its writes */
    drbd_set_link(d, 2, true);
    power(0, true);
    power(2, true);
    run_ms(60000);
    ck_assert(writes());
}

TEST_LOOP(restored_managers_keep_the_writes_of_a_failover_that_they_missed, 0, 8)
{
    const size_t choice = _i / 2 % 2;

    restore_after_failover(_i % 2 == 1);
    if (_i >= 4) /* that replaces a stale side */
        run_ms(KEEPER_REPLACE_MS + 60000);
    change_leader();
    power(1, true);
    run_ms(60000);
    ck_assert_msg(drbd_disk_count(d, 1) == 1, "n1's copy was deleted");
    ck_assert_msg(!drbd_host_has_all(d, 1, "m1"), "n1's copy was overwritten");
    ck_assert_int_eq(safety(), MIRROR_UNAVAILABLE);
    contains(status_text(&arena, w->store, w->wall_ns), "The copy on n1 has the missing writes");
    for (size_t i = 0; i < 2 * ARRAY_LEN(nodes); i++) { /* no reboot ends that */
        power(i / 2, i % 2 == 1);
        run_ms(30000);
        ck_assert_int_eq(safety(), MIRROR_UNAVAILABLE);
    }
    const char *chosen = choice == 1 ? "n1" : arena_strdup(&arena, mirror()->active_node_id);

    ck_assert_int_eq(fail_over(chosen), 0);
    (void)drbd_accept_loss(d, (size_t)(chosen[1] - '0'), "m1");
    run_ms(60000);
    expect_serving(chosen);
    ck_assert_str_eq(mirror_safety_str(safety()), "two copies");
    ck_assert_uint_eq(drbd_disk_count(d, 0) + drbd_disk_count(d, 1) + drbd_disk_count(d, 2), 2);
}

TEST_LOOP(a_second_restore_does_not_forget_the_missed_failover, 0, 2)
{
    restore_after_failover(_i == 1);
    restore(copy_of(&mirror()->base));
    run_ms(60000);
    power(1, true);
    run_ms(60000);
    ck_assert_msg(drbd_disk_count(d, 1) == 1, "n1's copy was deleted");
    ck_assert_msg(!drbd_host_has_all(d, 1, "m1"), "n1's copy was overwritten");
    ck_assert_int_eq(safety(), MIRROR_UNAVAILABLE);
}

static void describe_holders(Skep__MirrorSupport *support)
{
    for (size_t i = 0; i < ARRAY_LEN(nodes); i += 2) {
        Skep__Node *node = copy_of(&store_node(w->store, nodes[i])->base);

        node->description->mirrors = support;
        put(&node->base);
    }
}

/* The backup has the mirror without sides, or on n1 alone. It has gone on to n0 and n2, which
 * lacked DRBD at that time, or whose agents have just started and have yet to look. */
TEST_LOOP(restored_managers_wait_for_hosts_that_may_have_got_a_disk_since, 0, 4)
{
    Skep__Mirror *backup = copy_of(&mirror()->base);
    Skep__MirrorSupport *able = copy_of(&store_node(w->store, "n0")->description->mirrors->base);
    Skep__MirrorSupport unable = *able;

    drbd_set_link(d, 2, true);
    run_ms(20000);
    const char *disk = arena_strdup(&arena, mirror_active_side(mirror())->disk_id);

    backup->sides[0] = backup->former_sides[0];
    backup->sides[0]->state = MIRROR_STATE(CURRENT);
    backup->n_former_sides = 0;
    backup->formatted = _i >= 2;
    backup->n_sides = backup->epoch = backup->formatted;
    backup->active_node_id = (char *)(backup->formatted ? "n1" : "");
    backup->wished_node_id = (char *)"";
    unable.lack = (char *)"the kernel's module drbd is not loaded";
    power(0, false);
    power(2, false);
    describe_holders(_i % 2 == 0 ? &unable : NULL);
    restore(backup);
    roles_new_generation(w->store, 2, "n1", w->tx);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    run_ms(10000);
    ck_assert(mirror()->in_doubt);
    describe_holders(able);
    power(0, true);
    power(2, true);
    run_ms(60000);
    expect_safe("n2", "n0");
    ck_assert_str_eq(mirror_active_side(mirror())->disk_id, disk);
}

/* The host has the disk, or has neither that nor a record of it. */
TEST_LOOP(an_older_agent_deletes_it_at_once, 0, 2)
{
    if (_i == 1)
        drbd_wipe(d, 1);
    drbd_start_agent(d, 1, true);
    run_ms(10000);
    ck_assert_uint_eq(drbd_disk_count(d, 1), 0);
    ck_assert_uint_eq(mirror()->n_former_sides, 0);
}

/* The lost disk is given up while the active host is away, and may go as soon as that is back. */
TEST(its_record_is_deleted_too_if_the_disk_was_lost)
{
    power(0, false);
    run_ms(30000);
    drbd_lose_disks(d, 1);
    run_ms(3000);
    ck_assert_uint_eq(mirror()->n_former_sides, 1);
    ck_assert_uint_eq(drbd_disk_count(d, 1), 1);
    power(0, true);
    run_ms(10000);
    ck_assert_uint_eq(drbd_disk_count(d, 1), 0);
}
