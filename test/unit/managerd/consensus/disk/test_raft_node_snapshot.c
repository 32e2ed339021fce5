/* Snapshots in the shell with real disks and threads: taken, loaded, sent, refused, damaged. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "managerd/consensus/disk/raft_disk.h"
#include "managerd/consensus/disk/raft_node_internal.h"
#include "test/lib/raftcluster.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static struct cluster c;

static bool has_snapshots(struct cluster *cl, void *unused)
{
    (void)unused;
    return cl->nodes[0].snapshots_taken >= 3;
}

/* Node 2, which nobody has heard of yet. */
static struct cluster_node *make_late(void)
{
    struct cluster_node *late = &c.nodes[2];

    c.count = 3;
    late->cluster = &c;
    late->node_id = c.nodes[0].node_id;
    late->node_id.s[0] = c.nodes[0].node_id.s[0] == 'z' ? 'y' : 'z';
    late->raft_id = 999;
    late->directory = xasprintf("%s/late", c.base);
    for (size_t i = 0; i < 3; i++)
        late->up[i] = c.nodes[i].up[2] = true;
    return late;
}

/* Snapshots are taken on the way, the log is compacted, a restart loads the newest, and a member
 * that comes late is sent one, although chunks get lost. */
TEST(snapshots_carry_restarts_and_late_members)
{
    cluster_begin(&c, 2);
    cluster_stop(&c, 0);
    cluster_stop(&c, 1);
    c.options.snapshot_entries = 40;
    c.options.tail_entries = 5;
    c.options.segment_bytes = 8192;
    for (size_t i = 0; i < 2; i++)
        ck_assert_int_eq(cluster_start(&c, i, RAFT_NODE_EXISTING, NULL), 0);
    for (uint64_t round = 0; round < 10; round++)
        ck_assert(cluster_write(&c, round * 100, 40));
    ck_assert(cluster_run(&c, has_snapshots, NULL, 5000));
    cluster_restart(&c, 0);
    cluster_restart(&c, 1);
    ck_assert_uint_gt(c.nodes[0].snapshots_installed, 0);
    ck_assert(cluster_write(&c, 5000, 3));
    cluster_check_even(&c);

    struct cluster_node *late = make_late();
    late->chunks_lost = 2;
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_JOIN, NULL), 0);
    ck_assert(cluster_add(&c, 2));
    ck_assert(cluster_write(&c, 6000, 3));
    cluster_check_even(&c);
    ck_assert_uint_eq(late->snapshots_installed, 1);
    ck_assert_uint_eq(late->value_count, 406);
    cluster_restart(&c, 2);
    ck_assert(cluster_write(&c, 7000, 3));
    cluster_check_even(&c);
    cluster_deinit(&c);
}

static size_t snapshot_files(void)
{
    DIR *d = opendir(c.nodes[0].directory);
    const struct dirent *entry;
    size_t count = 0;

    ck_assert_ptr_nonnull(d);
    while ((entry = readdir(d)) != NULL)
        count += strncmp(entry->d_name, "snap-", 5) == 0;
    closedir(d);
    return count;
}

static bool has_files(struct cluster *cl, void *wanted)
{
    (void)cl;
    return snapshot_files() == *(size_t *)wanted;
}

/* As many old snapshots stay as the operator wants, and the log is compacted all the same. */
TEST(old_snapshots_are_kept)
{
    static const struct {
        uint32_t old;
        size_t files;
    } cases[] = { { 4, 5 }, { 0, 2 }, { 3, 4 }, { 1, 2 } };
    struct raft_status s;
    uint64_t value = 0;

    cluster_begin(&c, 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        size_t taken = c.nodes[0].snapshots_taken, files = cases[i].files;

        raft_node_set_snapshot_entries(c.nodes[0].node, 20);
        raft_node_set_old_snapshots(c.nodes[0].node, cases[i].old);
        while (c.nodes[0].snapshots_taken < taken + 7)
            ck_assert(cluster_write(&c, 100 * value++, 20));
        ck_assert(cluster_run(&c, has_files, &files, 5000));
    }
    raft_node_status(c.nodes[0].node, &s);
    ck_assert_uint_gt(s.first_index, 100);
    cluster_deinit(&c);
}

static uint64_t first_index(size_t i)
{
    struct raft_status s;

    raft_node_status(c.nodes[i].node, &s);
    return s.first_index;
}

/* Nodes 0 and 1 have compacted away what node 2, which is stopped, lacks. */
static void leave_one_behind(void)
{
    struct raft_status s;

    cluster_init(&c, 3, tmpdir_new());
    c.options.snapshot_entries = 40;
    c.options.tail_entries = 5;
    ck_assert(cluster_form(&c));
    if (cluster_leader(&c) == 2)
        ck_assert_int_eq(raft_node_transfer(c.nodes[2].node, RAFT_NONE), 0);
    raft_node_status(c.nodes[2].node, &s);
    cluster_stop(&c, 2);
    for (uint64_t i = 0; MIN(first_index(0), first_index(1)) <= s.last_index + 1; i++) {
        ck_assert(cluster_write(&c, i * 100, 40));
        /* The leader keeps its log until the member has been silent, and writing takes no time. */
        (void)cluster_run(&c, NULL, NULL, 100);
    }
}

static bool sends_snapshot(struct cluster *cl, void *leader)
{
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = raft_node_peers(cl->nodes[*(size_t *)leader].node, peers);

    for (size_t i = 0; i < count; i++) {
        if (peers[i].state == RAFT_SENDING_SNAPSHOT)
            return true;
    }
    return false;
}

/* A member that leads while it still applies what it heard as a follower: being told of that late,
 * it must not take back what it has begun as a leader. */
TEST(a_leader_with_a_backlog_sends_snapshots)
{
    leave_one_behind();
    size_t old = cluster_leader(&c), leader = 1 - old;
    struct raft_node *n = c.nodes[leader].node;

    n->running_todo = true; /* as long as this says so, nothing is applied or told */
    cluster_stop(&c, old);
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert(cluster_run(&c, sends_snapshot, &leader, 5000));
    n->running_todo = false;
    raft_node_wake(n);
    ck_assert(cluster_write(&c, 5000, 3));
    cluster_check_even(&c);
    ck_assert_uint_eq(c.nodes[2].snapshots_installed, 1);
    cluster_deinit(&c);
}

/* A member that refuses a snapshot, for its disk is full, is not sent it ten times a second. */
TEST(a_refused_snapshot_takes_its_time)
{
    leave_one_behind();
    c.nodes[2].refuses_chunks = true;
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    (void)cluster_run(&c, NULL, NULL, 1500);
    ck_assert_uint_le(c.nodes[2].chunks, 3); /* one, unless the machine stands still */
    c.nodes[2].refuses_chunks = false;
    cluster_check_even(&c);
    cluster_deinit(&c);
}

/* It has all of it. Who then begins anew, led by an old answer, hears so at the first piece. */
TEST(a_snapshot_that_arrived_is_not_sent_for_ever)
{
    leave_one_behind();
    c.options.chunk_bytes = 256;
    cluster_restart(&c, 0);
    cluster_restart(&c, 1);
    c.nodes[2].confuses_last = true;
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert(cluster_write(&c, 5000, 3));
    cluster_check_even(&c);
    ck_assert(!c.nodes[2].confuses_last);
    size_t chunks = c.nodes[2].chunks;
    (void)cluster_run(&c, NULL, NULL, 500);
    ck_assert_uint_le(c.nodes[2].chunks, chunks + 1); /* that was under way */
    cluster_deinit(&c);
}

/* Members that come, take a snapshot's first piece and are removed again leave nothing behind that
 * would use up the leader's room for those to come. */
TEST(snapshots_to_removed_members_end)
{
    leave_one_behind();
    size_t leader = cluster_leader(&c);
    struct cluster_node *late = &c.nodes[2];
    struct raft_ev_config_change out = { .change = RAFT_CHANGE_REMOVE, .raft_id = late->raft_id };

    ck_assert(cluster_change(&c, &out));
    late->ignores_chunks = true;
    for (uint64_t i = 0; i <= SENDERS_MAX; i++) {
        free(late->directory);
        late->directory = xasprintf("%s/late%" PRIu64, c.base, i);
        late->raft_id = out.raft_id = 1000 + i;
        ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_JOIN, NULL), 0);
        struct raft_ev_config_change in = { .change = RAFT_CHANGE_ADD_LEARNER,
                                            .raft_id = late->raft_id,
                                            .incarnation = raft_node_incarnation(late->node),
                                            .node_id = late->node_id,
                                            .address = "late:2377" };
        ck_assert(cluster_change(&c, &in));
        ck_assert(cluster_run(&c, sends_snapshot, &leader, 5000));
        ck_assert(cluster_change(&c, &out));
        cluster_stop(&c, 2);
    }
    cluster_deinit(&c);
}

/* The newest snapshot is at the log's end, and the core has let the log go. */
static bool is_compacted(struct cluster *cl, void *unused)
{
    struct raft_status s;

    (void)unused;
    raft_node_status(cl->nodes[0].node, &s);
    return s.snapshot_index + 40 > s.last_index && s.first_index > 100;
}

/* Damages the newest count snapshots of node 0, which may be running. */
static void damage_snapshots(int count)
{
    struct dirent **names;
    int found = scandir(c.nodes[0].directory, &names, NULL, alphasort);

    ck_assert_int_gt(found, 0);
    for (int i = found; i-- > 0; free(names[i])) {
        CLEANUP_FREE char *path = xasprintf("%s/%s", c.nodes[0].directory, names[i]->d_name);

        if (strncmp(names[i]->d_name, "snap-", 5) != 0 || count-- <= 0)
            continue;
        CLEANUP_CLOSE int fd = open(path, O_WRONLY);
        ck_assert_int_eq(pwrite(fd, "damage", 6, 700), 6);
    }
    free(names);
}

/* A damaged newest snapshot: the older one and the log make up for it; when none is left, entries
 * are missing, and the member says so instead of starting without them. */
TEST(a_damaged_snapshot_falls_back)
{
    struct err e = { 0 };
    int rc;

    cluster_begin(&c, 1);
    cluster_stop(&c, 0);
    c.options.snapshot_entries = 40;
    c.options.tail_entries = 5;
    c.options.segment_bytes = 4096;
    ck_assert_int_eq(cluster_start(&c, 0, RAFT_NODE_EXISTING, NULL), 0);
    for (uint64_t round = 0; round < 5; round++)
        ck_assert(cluster_write(&c, round * 100, 40));
    ck_assert(cluster_run(&c, is_compacted, NULL, 5000));
    ck_assert(cluster_write(&c, 900, 1)); /* goes after the compaction */
    cluster_stop(&c, 0);
    damage_snapshots(1);
    c.options.snapshot_entries = 100000;
    for (int start = 0; start < 2; start++) { /* the next one may come before another snapshot */
        rc = cluster_start(&c, 0, RAFT_NODE_EXISTING, &e);
        ck_assert_msg(rc == 0, "%s", e.message);
        ck_assert(cluster_run(&c, cluster_has_leader, NULL, 5000));
        ck_assert_uint_eq(c.nodes[0].value_count, 201);
        cluster_stop(&c, 0);
    }
    damage_snapshots(100);
    ck_assert_int_eq(cluster_start(&c, 0, RAFT_NODE_EXISTING, &e), -ERR_CORRUPT);
    ck_assert_ptr_nonnull(strstr(e.message, "remedy"));
    cluster_deinit(&c);
}

/* A leader whose newest snapshot cannot be read makes another one for who needs it. */
TEST(a_damaged_snapshot_is_replaced)
{
    cluster_begin(&c, 1);
    cluster_stop(&c, 0);
    c.options.snapshot_entries = 40;
    c.options.tail_entries = 5;
    c.options.segment_bytes = 4096;
    ck_assert_int_eq(cluster_start(&c, 0, RAFT_NODE_EXISTING, NULL), 0);
    for (uint64_t round = 0; round < 5; round++)
        ck_assert(cluster_write(&c, round * 100, 40));
    ck_assert(cluster_run(&c, is_compacted, NULL, 5000));
    raft_node_set_snapshot_entries(c.nodes[0].node, 100000);
    damage_snapshots(1);
    (void)make_late();
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_JOIN, NULL), 0);
    ck_assert(cluster_add(&c, 2));
    cluster_check_even(&c);
    cluster_deinit(&c);
}

static bool is_all_in_snapshot(struct cluster *cl, void *unused)
{
    struct raft_status s;

    (void)unused;
    raft_node_status(cl->nodes[0].node, &s);
    return s.snapshot_index == s.last_index;
}

static bool node_0_leads(struct cluster *cl, void *unused)
{
    size_t leader = cluster_leader(cl);

    (void)unused;
    if (leader == 1 && raft_node_transfer(cl->nodes[1].node, cl->nodes[0].raft_id) < 0)
        return false; /* asked again */
    return leader == 0;
}

/* Nor does that wait for somebody to write something, whether anything followed the snapshot or
 * not. */
TEST_LOOP(a_damaged_snapshot_is_replaced_in_silence, 0, 2)
{
    cluster_begin(&c, 3);
    for (size_t i = 0; i < 3; i++)
        cluster_stop(&c, i);
    c.options.snapshot_entries = 40;
    c.options.tail_entries = 5;
    c.options.segment_bytes = 4096;
    for (size_t i = 0; i < 2; i++)
        ck_assert_int_eq(cluster_start(&c, i, RAFT_NODE_EXISTING, NULL), 0);
    ck_assert(cluster_run(&c, node_0_leads, NULL, 5000));
    for (uint64_t round = 0; round < 5; round++)
        ck_assert(cluster_write(&c, round * 100, 40));
    ck_assert(cluster_run(&c, is_compacted, NULL, 5000));
    raft_node_set_snapshot_entries(c.nodes[0].node, _i == 0 ? 100000 : 1);
    ck_assert(cluster_write(&c, 900, 1));
    if (_i == 1)
        ck_assert(cluster_run(&c, is_all_in_snapshot, NULL, 5000));
    damage_snapshots(1);
    ck_assert_int_eq(cluster_start(&c, 2, RAFT_NODE_EXISTING, NULL), 0);
    cluster_check_even(&c);
    cluster_deinit(&c);
}
