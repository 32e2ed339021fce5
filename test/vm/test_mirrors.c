/* Takes a mirror with the real DRBD through its life. */
#include "test/vm/mirror_pair.h"

/* ---- the cases ---- */

static void create(void)
{
    make_mirror();
    SH("[ $(grep -A1 '^%u:' /proc/drbd | sed -n 's/.* dw:\\([0-9]*\\) .*/\\1/p') -lt 2048 ]",
       minor_on(b));
    SH("cmp %s %s", file_of(a), file_of(b));
    SH("lsattr %s | grep -q '^..S'; lsattr %s | grep -q '^..-'", file_of(b), file_of(a));
    SH("[ $(cat /sys/block/loop%u/loop/dio) = 1 ]", minor_on(a) - MINOR_FIRST);
    pass("a new mirror copies only what was written");
    SH("$(cat " HELPER
       ") fence-peer r0 || [ $? = 7 ]; [ \"$(cat /tmp/called)\" = 'fence-peer r0' ]");
    pass("the host's own resources keep their helper");
}

static void freeze_and_resume(void)
{
    start_writer();
    cut_link(true);
    UNTIL(status(a)->frozen && mirrors_is_frozen(a->mirrors, MIRROR));
    stop_agent(a);
    start_agent(a);
    EXPECT(mirrors_is_usable(a->mirrors, MIRROR) && status(a)->stored != NULL, "%s", dump());
    tell(a);
    expect_no_writes();
    pass("a broken link freezes the writes, also through the agent's restart");
    set_state(b, MIRROR_STATE(STALE));
    expect_writes();
    cut_link(false);
    join(b);
    stop_agent(a);
    expect_writes();
    pass("they go on when the other side is stale, and need no agent");
}

static void fail_over(void)
{
    uint32_t minor = minor_on(a);

    cut_link(true);
    UNTIL(state_of(minor).link == DRBD_OFF && state_of(minor).suspended);
    pass("a frozen side drops its link without an agent");
    start_agent(a);
    a->side.state = MIRROR_STATE(STALE);
    active = b;
    key[0]++;
    plan.epoch++;
    tell(b);
    cut_link(false);
    expect_all_writes();
    expect_no_writes();
    tell(a);
    UNTIL(spawn_has_ended(&writer, false));
    stop_writer();
    expect_all_writes();
    start_writer();
    join(a);
    EXPECT(a->let_go_calls > 0 && access("/run/a/mirrors/" MIRROR, F_OK) < 0, "%s", dump());
    pass("a failover keeps every write, and the frozen side lets go and rejoins");
}

static void change_sides(void)
{
    active = NULL;
    commit();
    UNTIL(b->let_go_calls > 0);
    EXPECT(!mirrors_is_usable(b->mirrors, MIRROR), "%s", dump());
    stop_writer();
    UNTIL(status(b)->in_sync && !status(b)->primary);
    SH("cmp %s %s; e2fsck -fn %s >/dev/null", file_of(a), file_of(b), file_of(a));
    active = a;
    commit();
    expect_all_writes();
    EXPECT(status(a)->in_sync && !status(a)->frozen, "%s", dump());
    pass("a planned change keeps both sides current");
}

static void grow_by(uint64_t bytes)
{
    const char *path = counter_path();
    struct statvfs before, now;
    struct stat st;

    EXPECT(statvfs(path, &before) == 0, "%s", path);
    plan.size_bytes += bytes;
    tell(a);
    tell(b);
    UNTIL(statvfs(path, &now) == 0 && (now.f_blocks - before.f_blocks) * BLOCK > bytes / 2);
    (void)sh("fstrim /run/a/mirrors/" MIRROR);
    EXPECT(stat(file_of(a), &st) == 0 && (uint64_t)st.st_blocks * SECTOR_BYTES >= plan.size_bytes,
           "%s", "the file has holes");
}

static void grow(void)
{
    start_writer();
    grow_by(4 * MIB);
    EXPECT(status(a)->in_sync && status(b)->size_bytes == plan.size_bytes, "%s", dump());
    stop_agent(b);
    set_state(b, MIRROR_STATE(STALE));
    cut_link(true);
    grow_by(4 * MIB);
    cut_link(false);
    start_agent(b);
    tell(b);
    join(b);
    pass("a mirror grows while it is used, also on one side alone");
}

static bool reports(const char *text)
{
    return strstr(status(a)->error, text) != NULL;
}

static void report_damage(void)
{
    SH("echo test >/sys/fs/ext4/drbd%u/trigger_fs_error", minor_on(a));
    UNTIL(!mirrors_is_usable(a->mirrors, MIRROR));
    EXPECT(status(a)->error[0] != '\0' && a->let_go_calls > 0, "%s", dump());
}

static void repair(void)
{
    a->let_go_calls = 0;
    report_damage();
    stop_writer();
    expect_all_writes();
    start_writer();
    EXPECT(status(a)->in_sync && status(a)->error[0] == '\0', "%s", status(a)->error);
    pass("a file system that has turned read-only is repaired");
    stop_writer();
    CLEANUP_FREE char *root = mirrors_path(a->mirrors, MIRROR);

    SH("cd %s; mkdir broken; sync", root);
    EXPECT(chdir(root) == 0, "%s", root);
    report_damage();
    UNTIL(reports(arena_printf(&arena, "process %d (test_mirrors)", getpid())));
    pass("a process of the host that keeps the file system busy is named");
    stop_agent(a);
    EXPECT(chdir("/") == 0, "%s", "/");
    /* The journal is replayed first, because that would undo the damage. */
    SH("umount %s; d=/dev/drbd%u; e2fsck -fp $d || [ $? = 1 ]; "
       "debugfs -wR 'zap_block -f broken 0' $d; debugfs -wR 'ssv state 2' $d",
       root, minor_on(a));
    start_agent(a);
    tell(a);
    UNTIL(reports("run 'e2fsck"));
    const char *advice = strstr(status(a)->error, "e2fsck");

    SH("%.*s >/dev/null || [ $? = 1 ]", (int)strcspn(advice, "'"), advice);
    expect_all_writes();
    UNTIL(status(a)->error[0] == '\0');
    pass("worse damage is reported, and the advice repairs it");
    SH("cd %s; mkdir many; i=0; while true >many/$i; do i=$((i + 1)); done 2>/dev/null", root);
    UNTIL(reports("more files"));
    SH("rm -r %s/many", root);
    UNTIL(status(a)->error[0] == '\0');
    start_writer();
    pass("a file system without free inodes is reported");
}

static void shut_down_both(void)
{
    UNTIL(mirrors_shut_down(b->mirrors));
    UNTIL(status(a)->frozen);
    UNTIL(mirrors_shut_down(a->mirrors));
    stop_writer();
    SH("[ $(cat " HELPER ") = /host/own ]; [ $(grep -c cs: /proc/drbd) = 0 ]");
    for (struct host *h = a; h <= b; h++) {
        stop_agent(h);
        start_agent(h);
        tell(h);
    }
    expect_all_writes();
    UNTIL(status(a)->in_sync);
    pass("both hosts shut down without a leader, and find each other again");
}

/* A new agent has never seen the disk attached. */
static void replace_whole_disk(void)
{
    Skep__MirrorAssignment as, *list[] = { &as };

    stop_agent(b);
    set_state(b, MIRROR_STATE(STALE));
    as = assignment_of(b);
    as.peer = NULL;
    for (int i = 0; i < 2; i++) {
        start_agent(b);
        mirrors_assign(b->mirrors, list, 1);
        UNTIL(status(b)->stored != NULL && minor_on(b) < MINOR_FIRST &&
              has_disk(b, SKEP__MIRROR_STATUS__DISK__WHOLE));
        stop_agent(b);
    }
    start_agent(b);
    key[0]++;
    commit();
    join(b);
    pass("a former side says that its disk is whole, and can return");
}

static void remove_disk(struct host *h)
{
    Skep__MirrorAssignment as = assignment_of(h), *list[] = { &as };

    as.remove = true;
    as.epoch = plan.epoch - 2;
    mirrors_assign(h->mirrors, list, 1);
    UNTIL(status(h)->stored != NULL);
    SH("[ -e %s ]", file_of(h));
    as.epoch = plan.epoch;
    mirrors_assign(h->mirrors, list, 1);
    UNTIL(!folder_has_entries(arena_printf(&arena, "/host/%s/skep-mirrors", h->name)) &&
          has_disk(h, SKEP__MIRROR_STATUS__DISK__ABSENT));
}

static void replace_failed_disk(void)
{
    start_writer();
    SH(DRBDSETUP " detach %u --force", minor_on(b));
    UNTIL(has_disk(b, SKEP__MIRROR_STATUS__DISK__ABSENT) && status(a)->frozen);
    expect_no_writes();
    stop_agent(b);
    start_agent(b);
    set_state(b, MIRROR_STATE(STALE));
    UNTIL(has_disk(b, SKEP__MIRROR_STATUS__DISK__ABSENT));
    expect_writes();
    remove_disk(b);
    b->side.disk_id = (char *)"diskc00000000000000000000";
    b->side.created = false;
    key[0]++;
    commit();
    join(b);
    stop_writer();
    SH("sync; cmp %s %s", file_of(a), file_of(b));
    pass("a failed disk stays failed, and its replacement gets everything");
}

/* DRBD knows only one namespace, so a plain socket stands at the other end of the tunnel. */
static int listen_as_b(struct ip *ret_a)
{
    CLEANUP_CLOSE int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    CLEANUP_CLOSE int other = open("/run/netns/b", O_RDONLY | O_CLOEXEC);
    const Skep__MirrorAssignment as = assignment_of(b);
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(PORT) };
    struct err e = { 0 };
    struct ip end;

    EXPECT(setns(other, CLONE_NEWNET) == 0 &&
               mirror_tunnel_open(&(struct work){ .assignment = &as }, &end, ret_a, &e) == 0,
           "%s", e.message);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    memcpy(&address.sin_addr, end.bytes, sizeof(address.sin_addr));
    EXPECT(bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(fd, 1) == 0 &&
               setns(own, CLONE_NEWNET) == 0,
           "%s", "listen");
    return fd;
}

static void use_tunnel(void)
{
    char text[IP_CHARS + 1];
    struct ip end_of_a;

    set_state(b, MIRROR_STATE(STALE));
    UNTIL(has_disk(b, SKEP__MIRROR_STATUS__DISK__WHOLE));
    remove_disk(b);
    stop_agent(b);
    SH("ip netns add b; ip link add va type veth peer name vb netns b; ip addr add 10.9.0.1/24 dev "
       "va; ip link set va up; ip -n b addr add 10.9.0.2/24 dev vb; ip -n b link set vb up");
    /* This is the manual's firewall. */
    SH("nft 'table inet host { chain input { type filter hook input priority 0; policy drop; "
       "ct state established,related accept; meta l4proto icmp accept; iifname \"skm*\" accept; "
       "ip saddr 10.9.0.2 meta l4proto { tcp, udp } th dport 7800-7899 accept; }; }'");
    SH("ip netns exec b nft 'table ip t { chain c { type filter hook input priority 0; "
       "iifname vb meta l4proto tcp counter; }; }'");
    a->address = "10.9.0.1";
    b->address = "10.9.0.2";
    plan.encrypted = true;
    CLEANUP_CLOSE int listener = listen_as_b(&end_of_a), call = -1;

    commit();
    UNTIL((call = accept(listener, NULL, NULL)) >= 0);
    SH("ip netns exec b nft list table ip t | grep -q 'packets 0 '");
    SH("ip netns exec b ping -qc1 -W9 %s >/dev/null", ip_format(&end_of_a, text));
    SH("ip -n b route replace %s via 10.9.0.1; ! ip netns exec b ping -qc1 -W1 %s >/dev/null", text,
       text);
    pass("an encrypted link runs only through its tunnel");
}

static void remove_last_disk(void)
{
    remove_disk(a);
    UNTIL(sh("! nft list tables | grep -q skep"));
    SH("[ $(cat " HELPER ") = /host/own ]; [ $(grep -c cs: /proc/drbd) = 0 ]; "
       "[ $(ls -d /sys/block/loop*/loop | wc -l) = 1 ]; [ $(ip link | grep -c skm) = 0 ]");
    pass("a removal leaves nothing behind");
}

int main(void)
{
    start_pair();
    create();
    freeze_and_resume();
    plan.proves = true;
    fail_over();
    change_sides();
    grow();
    repair();
    shut_down_both();
    replace_whole_disk();
    replace_failed_disk();
    use_tunnel();
    remove_last_disk();
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
