#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/assert.h"
#include "managerd/consensus/disk/raft_disk.h"
#include "managerd/consensus/disk/raft_node_internal.h"
#include "test/lib/raftcluster.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

/* The shell with real disks and threads: what it promises is kept across restarts, lost leaders,
 * full and failing disks. Times are real but short; nothing waits for a time, only for a state. */

static struct cluster c;

TEST(one_member_keeps_what_it_acknowledged)
{
    cluster_begin(&c, 1);
    for (uint64_t round = 0; round < 4; round++) {
        ck_assert(cluster_write(&c, round * 100, 50));
        ck_assert_uint_eq(c.nodes[0].value_count, (round + 1) * 50);
        cluster_restart(&c, 0);
        ck_assert(cluster_run(&c, cluster_has_leader, NULL, 5000));
    }
    cluster_check_even(&c);
    ck_assert_uint_eq(c.nodes[0].value_count, 200);
    ck_assert_uint_eq(c.nodes[0].values[199], 349);
    cluster_deinit(&c);
}

TEST(three_members_survive_a_lost_leader)
{
    cluster_begin(&c, 3);
    ck_assert(cluster_write(&c, 0, 100));
    cluster_check_even(&c);
    size_t old = cluster_leader(&c);
    cluster_stop(&c, old);
    ck_assert(cluster_write(&c, 1000, 100));
    ck_assert_uint_ne(cluster_leader(&c), old);
    ck_assert_int_eq(cluster_start(&c, old, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert(cluster_write(&c, 2000, 10));
    cluster_check_even(&c);
    ck_assert_uint_eq(c.nodes[old].value_count, 210);
    for (size_t i = 0; i < 3; i++) /* all at once: a cold start */
        cluster_stop(&c, i);
    for (size_t i = 0; i < 3; i++)
        ck_assert_int_eq(cluster_start(&c, i, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert(cluster_write(&c, 3000, 1));
    cluster_check_even(&c);
    ck_assert_uint_eq(c.nodes[old].value_count, 211);
    cluster_deinit(&c);
}

static bool result_known(struct cluster *unused, void *result)
{
    (void)unused;
    return *(int *)result != CLUSTER_RESULT_OPEN;
}

/* A leader cut off from the others tells that the end of its proposals is unknown, and counts it.
 */
TEST(a_cut_off_leader_answers_unknown)
{
    struct raft_node_stats before, after;
    int result, late;

    cluster_begin(&c, 3);
    ck_assert(cluster_write(&c, 0, 5));
    size_t old = cluster_leader(&c);
    raft_node_stats(c.nodes[old].node, &before);
    ck_assert_uint_ge(before.proposals_committed, 5);
    for (size_t i = 0; i < 3; i++)
        cluster_link(&c, old, i, i == old);
    cluster_propose(&c, old, 777, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, -ERR_UNAVAILABLE);
    cluster_propose(&c, old, 778, &late);
    ck_assert(cluster_run(&c, result_known, &late, 5000));
    ck_assert_int_eq(late, -ERR_NOT_LEADER);
    for (size_t i = 0; i < 3; i++)
        cluster_link(&c, old, i, true);
    ck_assert(cluster_write(&c, 100, 5));
    cluster_check_even(&c);
    ck_assert_uint_eq(c.nodes[old].value_count, 10); /* 777 is gone: another leader came */
    raft_node_stats(c.nodes[old].node, &after);
    ck_assert_uint_eq(after.proposals_failed, before.proposals_failed + 2);
    ck_assert_uint_gt(after.elections, before.elections);
    ck_assert_uint_gt(after.log.sync_count, before.log.sync_count);
    cluster_deinit(&c);
}

static int hang(void *ctx, const struct disk_call *call, uint64_t *write_size)
{
    const atomic_bool *hangs = ctx;

    (void)call;
    (void)write_size;
    while (atomic_load(hangs))
        (void)usleep(1000);
    return 0;
}

static bool has_another_leader(struct cluster *cl, void *old)
{
    size_t leader = cluster_leader(cl);

    return leader != CLUSTER_NODES_MAX && leader != *(size_t *)old;
}

/* Nothing fails and nothing is silent, and yet a leader is not worth having without a disk. */
TEST(a_leader_whose_disk_hangs_hands_over)
{
    atomic_bool hangs[3] = { false, false, false };
    int result;

    cluster_begin(&c, 3);
    c.options.disk_hook = hang;
    for (size_t i = 0; i < 3; i++) {
        cluster_stop(&c, i);
        c.options.disk_hook_ctx = &hangs[i];
        ck_assert_int_eq(cluster_start(&c, i, RAFT_NODE_EXISTING, NULL), 0);
    }
    ck_assert(cluster_write(&c, 0, 5));
    size_t old = cluster_leader(&c);
    atomic_store(&hangs[old], true);
    cluster_propose(&c, old, 777, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000)); /* by the disks of the others */
    ck_assert_int_eq(result, 0);
    ck_assert(cluster_run(&c, has_another_leader, &old, 20000));
    ck_assert(cluster_write(&c, 100, 5));
    atomic_store(&hangs[old], false);
    ck_assert(cluster_write(&c, 200, 5));
    cluster_check_even(&c);
    ck_assert_uint_eq(c.nodes[old].value_count, 16);
    cluster_deinit(&c);
}

/* Proposals wait while leadership is being handed over, and go on when that comes to nothing, also
 * if nothing else happens then. */
TEST(proposals_outlive_a_failed_transfer)
{
    int first, second;

    cluster_begin(&c, 3);
    size_t leader = cluster_leader(&c), target = (leader + 1) % 3;
    cluster_link(&c, leader, target, false);
    ck_assert_int_eq(raft_node_transfer(c.nodes[leader].node, c.nodes[target].raft_id), 0);
    cluster_propose(&c, leader, 1, &first);
    for (int i = 0; i < 3; i++) /* refused for now */
        ck_assert_int_eq(loop_run_once(c.loop, 0, NULL), 0);
    cluster_propose(&c, leader, 2, &second);
    ck_assert(cluster_run(&c, result_known, &first, 1000));
    ck_assert(cluster_run(&c, result_known, &second, 1000));
    ck_assert_int_eq(first, 0);
    ck_assert_int_eq(second, 0);
    cluster_deinit(&c);
}

static bool read_done(struct cluster *unused, void *result)
{
    return result_known(unused, result);
}

static void on_read(void *ctx, int rc, uint64_t index)
{
    (void)index;
    *(int *)ctx = rc;
}

/* What waits for the core is bounded in bytes, too. */
TEST(large_proposals_find_an_end)
{
    enum { BYTES = 200 << 10, COUNT = 400 };
    static int results[COUNT];
    struct raft_status s;

    cluster_begin(&c, 1);
    raft_node_status(c.nodes[0].node, &s);
    for (size_t i = 0; i < COUNT; i++) {
        results[i] = CLUSTER_RESULT_OPEN;
        raft_node_propose(c.nodes[0].node, s.term, xcalloc(1, BYTES), BYTES, on_read, &results[i]);
    }
    ck_assert(cluster_run(&c, result_known, &results[COUNT - 1], 5000));
    ck_assert_int_eq(results[COUNT - 1], -ERR_BUSY);
    ck_assert(cluster_run(&c, result_known, &results[0], 5000));
    ck_assert_int_eq(results[0], 0);
    cluster_deinit(&c);
}

/* Reads on every member see what was acknowledged before they began. */
TEST(reads_see_acknowledged_writes)
{
    int result;

    cluster_begin(&c, 3);
    for (uint64_t round = 1; round <= 10; round++) {
        ck_assert(cluster_write(&c, round, 1));
        for (size_t i = 0; i < 3; i++) {
            result = CLUSTER_RESULT_OPEN;
            raft_node_read(c.nodes[i].node, on_read, &result);
            ck_assert_int_eq(result, CLUSTER_RESULT_OPEN); /* never inside the call */
            ck_assert(cluster_run(&c, read_done, &result, 5000));
            ck_assert_int_eq(result, 0);
            ck_assert_uint_eq(c.nodes[i].value_count, round);
        }
    }
    cluster_deinit(&c);
}

/* Proposals are refused when no segment can be made, removals a little longer; reads go on; and
 * it heals by itself. */
TEST(full_disk_refuses_and_recovers)
{
    int result = CLUSTER_RESULT_OPEN;

    cluster_init(&c, 1, tmpdir_new());
    c.nodes[0].crash = crash_disk_new();
    c.options.segment_bytes = 16384;
    ck_assert(cluster_form(&c));
    crash_disk_fail_op(c.nodes[0].crash, DISK_ALLOCATE, 1, ENOSPC, true);
    for (uint64_t i = 0; i < 400 && result != -ERR_NO_SPACE; i++) {
        cluster_propose(&c, 0, i, &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
        ck_assert_msg(result == 0 || result == -ERR_NO_SPACE, "%d", result);
    }
    ck_assert_int_eq(result, -ERR_NO_SPACE);
    result = CLUSTER_RESULT_OPEN;
    raft_node_read(c.nodes[0].node, on_read, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, 0);
    struct raft_status s;
    raft_node_status(c.nodes[0].node, &s);
    result = CLUSTER_RESULT_OPEN;
    raft_node_propose_essential(c.nodes[0].node, s.term, xcalloc(1, 50), 50, on_read, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, 0);

    crash_disk_fail(c.nodes[0].crash, 0, 0, false, 0);
    result = -ERR_NO_SPACE;
    for (int tries = 0; tries < 400 && result == -ERR_NO_SPACE; tries++) {
        cluster_propose(&c, 0, 4711, &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
        (void)cluster_run(&c, NULL, NULL, 10);
    }
    ck_assert_int_eq(result, 0);
    size_t count = c.nodes[0].value_count;
    cluster_restart(&c, 0);
    ck_assert(cluster_run(&c, cluster_has_leader, NULL, 5000));
    ck_assert_uint_eq(c.nodes[0].value_count, count);
    cluster_deinit(&c);
}

/* Recording a level takes a new file, while the log has room of its own. */
TEST(a_new_level_on_a_full_disk_does_not_stall_the_log)
{
    int result;

    cluster_init(&c, 1, tmpdir_new());
    c.nodes[0].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    struct raft_node *n = c.nodes[0].node;

    crash_disk_fail_op(c.nodes[0].crash, DISK_CREATE, 1, ENOSPC, true);
    raft_node_set_level(n, 2);
    cluster_propose(&c, 0, 1, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, 0);
    crash_disk_fail(c.nodes[0].crash, 0, 0, false, 0);
    for (int i = 0; i < 20; i++) {
        (void)cluster_run(&c, NULL, NULL, SPACE_RETRY_MS / 10);
        raft_node_set_level(n, 2);
    }
    cluster_propose(&c, 0, 2, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    cluster_restart(&c, 0);
    ck_assert_uint_eq(c.nodes[0].node->level, 2);
    cluster_deinit(&c);
}

/* Segments are so small here that one entry too many may come before that. */
static bool knows_its_room(struct cluster *cl, void *i)
{
    const struct raft_node *n = cl->nodes[*(size_t *)i].node;

    return n->writing == NULL && !n->maintain_due &&
           (n->space != WAL_SPACE_OK || n->room == UINT64_MAX);
}

static bool was_elected(struct cluster *cl, void *i)
{
    struct raft_status s;

    raft_node_status(cl->nodes[*(size_t *)i].node, &s);
    return s.state == RAFT_LEADER;
}

/* A member whose log has no room for an entry still votes: the entry is not taken, else the vote
 * would wait behind it. */
TEST(a_full_disk_votes_though_entries_are_large)
{
    struct raft_status s;
    int result;

    cluster_init(&c, 3, tmpdir_new());
    c.options.segment_bytes = 16384;
    for (size_t i = 0; i < 3; i++)
        c.nodes[i].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    size_t leader = cluster_leader(&c), full = (leader + 1) % 3;
    crash_disk_fail_op(c.nodes[full].crash, DISK_ALLOCATE, 1, ENOSPC, true);
    for (int i = 0; i < 12; i++) {
        result = CLUSTER_RESULT_OPEN;
        raft_node_status(c.nodes[leader].node, &s);
        raft_node_propose(c.nodes[leader].node, s.term, xcalloc(1, 7000), 7000, on_read, &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
        ck_assert_int_eq(result, 0);
        ck_assert(cluster_run(&c, knows_its_room, &full, 5000));
    }
    ck_assert_int_ne(c.nodes[full].node->space, WAL_SPACE_OK);
    cluster_stop(&c, leader);
    ck_assert(cluster_run(&c, was_elected, &(size_t){ 3 - leader - full }, 10000));
    crash_disk_fail(c.nodes[full].crash, 0, 0, false, 0);
    ck_assert_int_eq(cluster_start(&c, leader, RAFT_NODE_EXISTING, NULL), 0);
    cluster_check_even(&c);
    cluster_deinit(&c);
}

static bool joiner_used_its_disk(struct cluster *cl, void *calls_before)
{
    return crash_disk_calls(cl->nodes[1].crash) > *(unsigned *)calls_before;
}

/* A shortage that is not the log's is asked about now and then as well, not all the time. */
TEST(a_joiner_out_of_files_waits)
{
    struct raft_ev_config_change add = { .change = RAFT_CHANGE_ADD_LEARNER,
                                         .address = "host1:2377" };

    cluster_init(&c, 2, tmpdir_new());
    struct cluster_node *joiner = &c.nodes[1];
    joiner->crash = crash_disk_new();
    ck_assert_int_eq(cluster_start(&c, 0, RAFT_NODE_BOOTSTRAP, NULL), 0);
    ck_assert_int_eq(cluster_start(&c, 1, RAFT_NODE_JOIN, NULL), 0);
    add.raft_id = joiner->raft_id;
    add.incarnation = raft_node_incarnation(joiner->node);
    add.node_id = joiner->node_id;
    crash_disk_fail_op(joiner->crash, DISK_CREATE, 1, EMFILE, true);
    unsigned before = crash_disk_calls(joiner->crash);
    ck_assert(cluster_change(&c, &add));
    ck_assert(cluster_run(&c, joiner_used_its_disk, &before, 5000));
    (void)cluster_run(&c, NULL, NULL, 500);
    ck_assert_uint_lt(crash_disk_calls(joiner->crash), before + 20);
    crash_disk_fail(joiner->crash, 0, 0, false, 0);
    cluster_check_even(&c);
    cluster_deinit(&c);
}

/* And where others have room, the cluster goes on writing. */
TEST(a_leader_whose_disk_is_full_hands_over)
{
    int result = 0;

    cluster_init(&c, 3, tmpdir_new());
    c.options.segment_bytes = 16384;
    for (size_t i = 0; i < 3; i++)
        c.nodes[i].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    size_t old = cluster_leader(&c);
    crash_disk_fail_op(c.nodes[old].crash, DISK_ALLOCATE, 1, ENOSPC, true);
    for (uint64_t i = 0; i < 400 && result == 0; i++) {
        cluster_propose(&c, old, i, &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
    }
    ck_assert_int_ne(result, 0);
    ck_assert(cluster_run(&c, has_another_leader, &old, 5000));
    ck_assert(cluster_write(&c, 1000, 5));
    cluster_deinit(&c);
}

TEST(a_leader_spares_the_reserves_of_its_peers_and_stays)
{
    struct raft_status s;
    int result;

    cluster_init(&c, 3, tmpdir_new());
    c.options.segment_bytes = 16384;
    for (size_t i = 0; i < 3; i++)
        c.nodes[i].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    size_t leader = cluster_leader(&c);
    struct raft_node *n = c.nodes[leader].node;

    raft_node_status(n, &s);
    raft_node_set_peers_short(n, true);
    cluster_propose(&c, leader, 1, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, -ERR_NO_SPACE);
    crash_disk_fail_op(c.nodes[leader].crash, DISK_ALLOCATE, 1, ENOSPC, true);
    while (n->space == WAL_SPACE_OK) {
        result = CLUSTER_RESULT_OPEN;
        raft_node_propose_essential(n, s.term, xcalloc(1, 1000), 1000, on_read, &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
        ck_assert_int_eq(result, 0);
    }
    ck_assert_uint_eq(n->hand_over_ms, 0);
    cluster_deinit(&c);
}

/* Two full disks do not hand leadership back and forth. */
TEST(leadership_comes_to_who_has_room)
{
    int result;

    cluster_init(&c, 5, tmpdir_new());
    c.options.segment_bytes = 16384;
    for (size_t i = 0; i < 5; i++)
        c.nodes[i].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    for (size_t i = 0; i < 2; i++)
        crash_disk_fail_op(c.nodes[i].crash, DISK_ALLOCATE, 1, ENOSPC, true);
    for (uint64_t written = 0, refused = 0; written < 400; written += result == 0) {
        ck_assert(cluster_run(&c, cluster_has_leader, NULL, 5000));
        cluster_propose(&c, cluster_leader(&c), written, &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
        refused += result != 0;
        ck_assert_uint_lt(refused, 200);
        if (result != 0)
            (void)cluster_run(&c, NULL, NULL, 50);
    }
    ck_assert_uint_gt(cluster_leader(&c), 1);
    cluster_deinit(&c);
}

/* The leader's disk is well, but those of both others are full: what waits for them hangs, and who
 * asks later hears why. */
TEST(most_disks_are_full)
{
    int waits = 0, result;

    cluster_init(&c, 3, tmpdir_new());
    c.options.segment_bytes = 16384;
    for (size_t i = 0; i < 3; i++)
        c.nodes[i].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    size_t leader = cluster_leader(&c);
    for (size_t i = 0; i < 3; i++) {
        if (i != leader)
            crash_disk_fail_op(c.nodes[i].crash, DISK_ALLOCATE, 1, ENOSPC, true);
    }
    for (uint64_t i = 0; i < 400 && waits == 0; i++) {
        cluster_propose(&c, leader, i, &waits);
        (void)cluster_run(&c, result_known, &waits, 5000);
    }
    ck_assert_int_eq(waits, CLUSTER_RESULT_OPEN);
    cluster_propose(&c, leader, 1000, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, -ERR_NO_SPACE);
    for (size_t i = 0; i < 3; i++)
        crash_disk_fail(c.nodes[i].crash, 0, 0, false, 0);
    ck_assert(cluster_run(&c, result_known, &waits, 10000));
    ck_assert_int_eq(waits, 0);
    ck_assert(cluster_write(&c, 2000, 1));
    cluster_deinit(&c);
}

/* A failed sync ends it: nothing is acknowledged, nothing goes on, and a restart has what was
 * acknowledged before. */
TEST(a_failed_sync_is_fatal)
{
    int result = 0;
    uint64_t acknowledged = 0;

    cluster_init(&c, 1, tmpdir_new());
    c.nodes[0].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    crash_disk_fail_op(c.nodes[0].crash, DISK_SYNC, 10, EIO, false);
    while (c.nodes[0].fatal.code == 0) {
        cluster_propose(&c, 0, acknowledged, &result);
        for (int i = 0; i < 500 && result == CLUSTER_RESULT_OPEN && c.nodes[0].fatal.code == 0; i++)
            (void)cluster_run(&c, result_known, &result, 10);
        acknowledged += result == 0;
    }
    ck_assert_int_eq(result, CLUSTER_RESULT_OPEN);
    ck_assert_uint_gt(acknowledged, 3);
    int after;
    cluster_propose(&c, 0, 1, &after);
    cluster_stop(&c, 0);
    ck_assert_int_eq(result, -ERR_CANCELED);
    crash_disk_fail(c.nodes[0].crash, 0, 0, false, 0);
    ck_assert_int_eq(cluster_start(&c, 0, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert(cluster_run(&c, cluster_has_leader, NULL, 5000));
    ck_assert_uint_ge(c.nodes[0].value_count, acknowledged);
    cluster_deinit(&c);
}

static bool is_unfenced(struct cluster *cl, void *unused)
{
    struct raft_status s;

    (void)unused;
    raft_node_status(cl->nodes[2].node, &s);
    return !s.fenced;
}

/* The leader has heard of the incarnation that node 2 speaks with now. */
static bool sees_incarnation(struct cluster *cl, void *incarnation)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t leader = cluster_leader(cl);

    if (leader == CLUSTER_NODES_MAX)
        return false;
    size_t count = raft_node_peers(cl->nodes[leader].node, peers);
    for (size_t i = 0; i < count; i++) {
        if (peers[i].raft_id == cl->nodes[2].raft_id)
            return peers[i].incarnation == *(uint64_t *)incarnation;
    }
    return false;
}

/* A directory that was put back from a copy is fenced, and takes part again once the leader
 * has readmitted it. */
TEST(a_copied_directory_is_fenced)
{
    struct raft_status s;

    cluster_begin(&c, 3);
    ck_assert(cluster_write(&c, 0, 20));
    cluster_stop(&c, 2);
    CLEANUP_FREE char *copy = xasprintf("%s/copy", c.base);
    ck_assert_int_eq(mkdir(copy, 0700), 0);
    tmpdir_copy(c.nodes[2].directory, copy);
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    raft_node_status(c.nodes[2].node, &s);
    ck_assert(!s.fenced);
    ck_assert(cluster_write(&c, 100, 20));
    cluster_stop(&c, 2);

    tmpdir_empty(c.nodes[2].directory);
    ck_assert_int_eq(rmdir(c.nodes[2].directory), 0);
    ck_assert_int_eq(rename(copy, c.nodes[2].directory), 0);
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    raft_node_status(c.nodes[2].node, &s);
    ck_assert(s.fenced);
    cluster_restart(&c, 2); /* it stays so, although it lies where it was written now */
    raft_node_status(c.nodes[2].node, &s);
    ck_assert(s.fenced);

    ck_assert(cluster_run(&c, sees_incarnation, &s.incarnation, 5000));
    struct raft_ev_config_change readmit = { .change = RAFT_CHANGE_READMIT,
                                             .raft_id = c.nodes[2].raft_id,
                                             .incarnation = s.incarnation };
    int result = CLUSTER_RESULT_OPEN;
    raft_node_change_config(c.nodes[cluster_leader(&c)].node, &readmit, on_read, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, 0);
    ck_assert(cluster_run(&c, is_unfenced, NULL, 5000));
    cluster_check_even(&c);
    cluster_deinit(&c);
}

/* The survivor goes on alone in a new generation; members of the old one are not heard. */
TEST(force_new_cluster)
{
    struct err e = { 0 };

    cluster_begin(&c, 3);
    ck_assert(cluster_write(&c, 0, 20));
    cluster_check_even(&c);
    for (size_t i = 0; i < 3; i++)
        cluster_stop(&c, i);
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_FORCE_NEW, &e), 0);
    uint64_t generation = raft_node_generation(c.nodes[2].node);
    ck_assert(cluster_write(&c, 100, 5));
    ck_assert_uint_eq(c.nodes[2].value_count, 25);
    ck_assert_uint_gt(generation, 1600000000); /* above any that was chosen before, known or not */
    ck_assert_uint_eq(raft_node_config(c.nodes[2].node)->member_count, 1);
    ck_assert_int_eq(cluster_start(&c, 0, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert_int_eq(cluster_start(&c, 1, RAFT_NODE_EXISTING, NULL), 0);
    c.nodes[2].refused = 0;
    for (int i = 0; i < 100 && c.nodes[2].refused == 0; i++)
        (void)cluster_run(&c, NULL, NULL, 50);
    ck_assert_uint_gt(c.nodes[2].refused, 0); /* they knock, in vain */
    ck_assert_uint_eq(c.nodes[2].value_count, 25);
    cluster_stop(&c, 2);
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert_uint_eq(raft_node_generation(c.nodes[2].node), generation);
    cluster_deinit(&c);
}

static bool removed(struct cluster *cl, void *arg)
{
    return cl->nodes[*(size_t *)arg].removed;
}

/* A leader that was removed hears of it, and its directory can be wiped and used again. */
TEST(removal_and_wipe)
{
    struct raft_ev_config_change remove = { .change = RAFT_CHANGE_REMOVE };
    int result = CLUSTER_RESULT_OPEN;
    size_t other;

    cluster_begin(&c, 3);
    ck_assert(cluster_write(&c, 0, 5));
    other = cluster_leader(&c);
    remove.raft_id = c.nodes[other].raft_id;
    raft_node_change_config(c.nodes[other].node, &remove, on_read, &result);
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, 0);
    ck_assert(cluster_run(&c, removed, &other, 5000));
    ck_assert(raft_node_exists(c.nodes[other].directory));
    cluster_stop(&c, other);
    ck_assert_int_eq(raft_node_wipe(c.nodes[other].directory, NULL), 0);
    ck_assert(!raft_node_exists(c.nodes[other].directory));
    ck_assert_int_eq(cluster_start(&c, other, RAFT_NODE_EXISTING, NULL), -ERR_NOT_FOUND);
    c.nodes[other].raft_id = 4711; /* ids are never used again */
    ck_assert_int_eq(cluster_start(&c, other, RAFT_NODE_JOIN, NULL), 0);
    ck_assert(cluster_add(&c, other));
    cluster_check_even(&c);
    cluster_deinit(&c);
}

static bool leads(struct cluster *cl, void *arg)
{
    return cluster_leader(cl) == *(size_t *)arg;
}

/* A member that is added again hears of its next removal. It leads: a follower may miss it. */
TEST(every_removal_is_told)
{
    struct raft_ev_config_change remove = { .change = RAFT_CHANGE_REMOVE };

    cluster_begin(&c, 3);
    size_t i = cluster_leader(&c);

    remove.raft_id = c.nodes[i].raft_id;
    for (int round = 0; round < 2; round++) {
        c.nodes[i].removed = false;
        ck_assert(cluster_change(&c, &remove));
        ck_assert(cluster_run(&c, removed, &i, 5000));
        ck_assert(cluster_add(&c, i));
        cluster_check_even(&c);
        while (!cluster_run(&c, leads, &i, 200)) {
            if (cluster_has_leader(&c, NULL))
                (void)!raft_node_transfer(c.nodes[cluster_leader(&c)].node, remove.raft_id);
        }
    }
    cluster_deinit(&c);
}

enum { LARGE_ENTRIES = 40 };

/* One member with more in its log than is applied in one turn, started anew. */
static void restart_with_large_log(void)
{
    enum { ENTRY_BYTES = 128 << 10 };
    struct raft_status s;

    cluster_begin(&c, 1);
    raft_node_status(c.nodes[0].node, &s);
    for (int i = 0; i < LARGE_ENTRIES; i++) {
        int result = CLUSTER_RESULT_OPEN;

        raft_node_propose(c.nodes[0].node, s.term, xcalloc(1, ENTRY_BYTES), ENTRY_BYTES, on_read,
                          &result);
        ck_assert(cluster_run(&c, result_known, &result, 5000));
        ck_assert_int_eq(result, 0);
    }
    c.options.snapshot_bytes = 1 << 20;
    cluster_restart(&c, 0);
}

/* A long log is applied in turns, between which others are heard. */
TEST(catching_up_leaves_the_loop_free)
{
    size_t most = 0;

    restart_with_large_log();
    for (int i = 0; i < 5000 && c.nodes[0].value_count < LARGE_ENTRIES; i++) {
        size_t before = c.nodes[0].value_count;

        ck_assert_int_eq(loop_run_once(c.loop, 10, NULL), 0);
        most = MAX(most, c.nodes[0].value_count - before);
    }
    ck_assert_uint_eq(c.nodes[0].value_count, LARGE_ENTRIES);
    ck_assert_uint_le(most, 20);
    cluster_deinit(&c);
}

/* Nor does the next snapshot wait until all is applied: there may always be more. */
TEST(snapshots_are_taken_under_load)
{
    restart_with_large_log();
    for (int i = 0; i < 5000 && c.nodes[0].snapshot_values == 0; i++)
        ck_assert_int_eq(loop_run_once(c.loop, 10, NULL), 0);
    ck_assert_uint_gt(c.nodes[0].snapshot_values, 0);
    ck_assert_uint_lt(c.nodes[0].snapshot_values, LARGE_ENTRIES);
    cluster_deinit(&c);
}

static bool three_vote(struct cluster *cl, void *unused)
{
    const struct raft_config *config = raft_node_config(cl->nodes[cluster_leader(cl)].node);

    (void)unused;
    return !raft_config_joint(config) && raft_config_voter_count(config) == 3;
}

/* From five voters to three in one change; the two others are not missed any more. */
TEST(several_voters_change_at_once)
{
    uint64_t voters[3];
    struct raft_ev_config_change change = { .change = RAFT_CHANGE_VOTERS,
                                            .voters = voters,
                                            .voter_count = ARRAY_LEN(voters) };
    int result = CLUSTER_RESULT_OPEN;
    size_t leader;

    cluster_begin(&c, 5);
    leader = cluster_leader(&c);
    for (size_t i = 0; i < ARRAY_LEN(voters); i++)
        voters[i] = c.nodes[(leader + i) % 5].raft_id;
    raft_node_change_config(c.nodes[leader].node, &change, on_read, &result);
    memset(voters, 0, sizeof(voters)); /* they were borrowed */
    ck_assert(cluster_run(&c, result_known, &result, 5000));
    ck_assert_int_eq(result, 0);
    ck_assert(cluster_run(&c, three_vote, NULL, 5000));
    cluster_stop(&c, (leader + 2) % 5);
    cluster_stop(&c, (leader + 3) % 5);
    cluster_stop(&c, (leader + 4) % 5);
    ck_assert(cluster_write(&c, 0, 5)); /* two of three */
    cluster_deinit(&c);
}

/* A certificate may speak for its own raft id only. */
TEST(foreign_senders_are_refused)
{
    struct raft_message m = { .type = RAFT_MSG_HEARTBEAT, .term = 1, .round = 1, .generation = 1 };
    struct err e = { 0 };

    cluster_begin(&c, 2);
    m.from = c.nodes[1].raft_id;
    m.to = c.nodes[0].raft_id;
    ck_assert_int_eq(raft_node_receive(c.nodes[0].node, c.nodes[0].node_id.s, &m, &e),
                     -ERR_PERMISSION);
    ck_assert_int_eq(raft_node_receive(c.nodes[0].node, "", &m, &e), -ERR_PERMISSION);
    m.generation = 9;
    ck_assert_int_eq(raft_node_receive(c.nodes[0].node, c.nodes[1].node_id.s, &m, &e), -ERR_STALE);
    cluster_deinit(&c);
}

/* Creation that was interrupted at any call leaves a directory that can be created again. */
TEST(interrupted_creation_starts_over)
{
    bool reached = true;

    for (unsigned n = 1; reached; n++) {
        cluster_init(&c, 1, tmpdir_new_in_memory());
        c.nodes[0].crash = crash_disk_new();
        crash_disk_fail(c.nodes[0].crash, n, EIO, true, 77);
        int rc = cluster_start(&c, 0, RAFT_NODE_BOOTSTRAP, NULL);
        reached = rc < 0;
        if (rc < 0) {
            crash_disk_fail(c.nodes[0].crash, 0, 0, false, 0);
            if (!raft_node_exists(c.nodes[0].directory))
                rc = cluster_start(&c, 0, RAFT_NODE_BOOTSTRAP, NULL);
            else
                rc = cluster_start(&c, 0, RAFT_NODE_EXISTING, NULL);
        }
        crash_disk_fail(c.nodes[0].crash, 0, 0, false, 0);
        ck_assert_msg(rc == 0, "call %u", n);
        ck_assert(cluster_write(&c, 1, 1));
        cluster_deinit(&c);
    }
}

/* Group commit: what is proposed together shares its syncs. */
TEST(proposals_share_syncs)
{
    cluster_init(&c, 1, tmpdir_new());
    c.nodes[0].crash = crash_disk_new();
    ck_assert(cluster_form(&c));
    unsigned before = crash_disk_calls(c.nodes[0].crash);
    ck_assert(cluster_write(&c, 0, 1000));
    ck_assert_uint_lt(crash_disk_calls(c.nodes[0].crash) - before, 100);
    cluster_deinit(&c);
}
