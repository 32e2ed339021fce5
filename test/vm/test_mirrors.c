/* Two agents' parts for mirrors on one kernel, with the real DRBD. The test is their leader, and
 * breaks their link with nftables. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "common/clock.h"
#include "common/folder.h"
#include "common/model/mirror.h"
#include "common/spawn.h"
#include "test/lib/expect.h"

#define MIRROR "mirror0000000000000000000"
#define HELPER "/sys/module/drbd/parameters/usermode_helper"
#define UNTIL(condition)                                                                           \
    for (uint64_t end_ms = clock_now_ms() + WAIT_MS; !(condition); turn())                         \
    EXPECT(clock_now_ms() < end_ms, "%s", dump())

enum { MIB = 1 << 20, BLOCK = 4096, WAIT_MS = 200 * 1000, TURN_MS = 500, PORT = 7800, WRITES = 2 };

struct host {
    const char *name, *address, *run;
    Skep__MirrorSide side;
    struct mirrors *mirrors;
    unsigned let_go_calls;
};

static struct host hosts[] = {
    { "a", "127.0.0.1", "/run/a", SKEP__MIRROR_SIDE__INIT, NULL, 0 },
    { "b", "127.0.0.2", "/run/b", SKEP__MIRROR_SIDE__INIT, NULL, 0 },
};
static struct host *const a = &hosts[0], *const b = &hosts[1], *active;
static Skep__MirrorAssignment plan = SKEP__MIRROR_ASSIGNMENT__INIT;
static uint8_t key[32];
static struct loop *loop;
static struct arena arena;
static volatile uint64_t *acknowledged;
static struct child writer;
static int passed;

/* ---- the machine ---- */

static PRINTF(1, 2) bool sh(const char *format, ...)
{
    char command[1024];
    struct child child;
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(command, sizeof(command), format, arguments);
    va_end(arguments);
    const struct spawn s = { .argv = (const char *const[]){ "sh", "-ec", command, NULL },
                             .streams = { SPAWN_NULL, SPAWN_SAME, SPAWN_SAME } };

    return spawn_run(&s, &(struct spawn_watch){ 0 }, &child, NULL) == 0 && child.status == 0;
}
#define SH(...) EXPECT(sh(__VA_ARGS__), "%s", dump())

static const char *dump(void)
{
    (void)sh("cat /proc/drbd; dmesg | grep -i -e drbd -e ext4 -e loop | tail -n 60");
    return "the kernel's state is above";
}

static void turn(void)
{
    EXPECT(loop_run_once(loop, TURN_MS, NULL) == 0, "%s", "the loop");
}

static void pass(const char *what)
{
    (void)printf("ok %s\n", what);
    passed++;
}

static void cut_link(bool cut)
{
    SH("%s", cut ? "nft 'table ip cut { chain c { type filter hook input priority 0; drop; }; }'"
                 : "nft delete table ip cut");
}

static const char *file_of(const struct host *h)
{
    return arena_printf(&arena, "/host/%s/skep-mirrors/%s/data", h->name, h->side.disk_id);
}

static uint32_t minor_on(const struct host *h)
{
    const struct found found =
        files_find(arena_printf(&arena, "/host/%s/skep-mirrors/%s", h->name, h->side.disk_id), "");

    return minor_of(&found);
}

static struct drbd_state state_of(uint32_t minor)
{
    CLEANUP_BUF struct buf text = BUF_INIT(PROC_BYTES_MAX);

    EXPECT(buf_read_file(&text, DRBD_PROC, NULL) == 0, "%s", DRBD_PROC);
    return drbd_state_parse(buf_str(&text), minor);
}

/* ---- the agents ---- */

static void on_mounted(void *ctx, const char *id)
{
    (void)ctx;
    EXPECT(strcmp(id, MIRROR) == 0, "%s", id);
}

static void on_let_go(void *ctx, const char *id)
{
    (void)id;
    ((struct host *)ctx)->let_go_calls++;
}

static void on_status(void *ctx)
{
    (void)ctx;
}

static void start_agent(struct host *h)
{
    h->mirrors = mirrors_new(
        &(struct mirrors_options){ loop, h->run, "/host", on_mounted, on_let_go, on_status, h });
    mirrors_set_engine_folder(h->mirrors, arena_printf(&arena, "/host/%s", h->name));
    UNTIL(mirrors_are_known(h->mirrors));
}

static void stop_agent(struct host *h)
{
    mirrors_free(TAKE_PTR(h->mirrors));
}

/* Returns an empty status unless the host reports its disk at the present epoch. */
static const Skep__MirrorStatus *status(const struct host *h)
{
    static const Skep__MirrorStatus none = SKEP__MIRROR_STATUS__INIT;
    const Skep__MirrorReport *report = mirrors_report(h->mirrors, &arena);

    for (size_t i = 0; report != NULL && i < report->n_statuses; i++)
        if (report->statuses[i]->epoch == plan.epoch &&
            strcmp(report->statuses[i]->disk_id, h->side.disk_id) == 0)
            return report->statuses[i];
    return &none;
}

static bool has_disk(const struct host *h, Skep__MirrorStatus__Disk disk)
{
    return status(h)->disk == disk;
}

/* ---- the leader ---- */

static Skep__MirrorAssignment assignment_of(struct host *h)
{
    struct host *other = h == a ? b : a;
    Skep__MirrorAssignment as = plan;

    as.own = &h->side;
    as.own_address = (char *)h->address;
    as.peer = &other->side;
    as.peer_address = (char *)other->address;
    as.active = h == active;
    return as;
}

static void tell(struct host *h)
{
    Skep__MirrorAssignment as = assignment_of(h), *list[] = { &as };

    if (h->mirrors != NULL)
        mirrors_assign(h->mirrors, list, 1);
}

static void commit(void)
{
    plan.epoch++;
    tell(a);
    tell(b);
}

static void set_state(struct host *h, Skep__MirrorSide__State state)
{
    h->side.state = state;
    commit();
}

static void join(struct host *h)
{
    UNTIL(status(active)->in_sync && has_disk(h, SKEP__MIRROR_STATUS__DISK__WHOLE));
    h->side.created = true;
    set_state(h, MIRROR_STATE(JOINING));
    UNTIL(status(active)->in_sync);
    set_state(h, MIRROR_STATE(CURRENT));
    UNTIL(status(active)->in_sync && status(h)->in_sync);
}

/* ---- the application ---- */

static const char *counter_path(void)
{
    return arena_printf(&arena, "%s/mirrors/" MIRROR "/counter", active->run);
}

/* Each number is one write to the device, so the one that waits when the link breaks decides. */
static void write_numbers(const void *path)
{
    static _Alignas(BLOCK) uint64_t block[BLOCK / sizeof(uint64_t)];
    int fd = open(path, O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC | O_NOATIME, 0600);

    spawn_require(fd >= 0 && unshare(CLONE_NEWNS) == 0 && chroot("/tmp") == 0,
                  "start as a container");
    for (;;) {
        block[0] = *acknowledged + 1;
        if (pwrite(fd, block, BLOCK, 0) != BLOCK)
            _exit(1);
        *acknowledged = block[0];
        (void)usleep(TURN_MS * 1000);
    }
}

static void expect_writes(void)
{
    uint64_t goal = *acknowledged + WRITES;

    UNTIL(*acknowledged >= goal);
}

static void start_writer(void)
{
    /* The function never returns, so the program is never started. */
    const struct spawn s = { .argv = (const char *const[]){ "/bin/false", NULL },
                             .streams = { SPAWN_NULL, SPAWN_SAME, SPAWN_SAME },
                             .prepare = write_numbers,
                             .ctx = counter_path() };

    EXPECT(spawn_start(&s, &writer, NULL) == 0, "%s", "the writer");
    expect_writes();
}

static void stop_writer(void)
{
    spawn_kill(&writer, SIGKILL);
    (void)spawn_wait(&writer);
}

static void expect_all_writes(void)
{
    UNTIL(mirrors_is_usable(active->mirrors, MIRROR));
    CLEANUP_CLOSE int fd = open(counter_path(), O_RDONLY | O_CLOEXEC);
    uint64_t stored = 0;

    EXPECT(read(fd, &stored, sizeof(stored)) == sizeof(stored) && stored >= *acknowledged,
           "%" PRIu64 " was acknowledged, and the disk has %" PRIu64, *acknowledged, stored);
}

static void expect_no_writes(void)
{
    enum { QUIET_MS = 3000 };
    uint64_t before = *acknowledged, quiet_until_ms = clock_now_ms() + QUIET_MS;

    UNTIL(clock_now_ms() >= quiet_until_ms);
    EXPECT(*acknowledged == before, "%s", dump());
}

/* ---- the cases ---- */

static void create(void)
{
    a->side.state = MIRROR_STATE(CURRENT);
    active = a;
    commit();
    UNTIL(status(a)->mounted);
    plan.formatted = a->side.created = true;
    commit();
    join(b);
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
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    loop = loop_new(NULL);
    acknowledged = mmap(NULL, BLOCK, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    SH("truncate -s 200M /tmp/host; mke2fs -qt ext4 -m 0 -b 4096 /tmp/host; mkdir /host; "
       "mount -t ext4 -o loop /tmp/host /host; mkdir /host/a /host/b /run/a /run/b");
    SH("printf '#!/bin/sh\\necho \"$@\" >/tmp/called; exit 7' >/host/own; chmod +x /host/own; "
       "printf /host/own >" HELPER);
    plan.id = (char *)MIRROR;
    plan.size_bytes = 16 * MIB;
    plan.port = PORT;
    plan.link_key = (ProtobufCBinaryData){ sizeof(key), key };
    a->side.disk_id = (char *)"diska00000000000000000000";
    b->side.disk_id = (char *)"diskb00000000000000000000";
    start_agent(a);
    start_agent(b);
    EXPECT(mirrors_support(a->mirrors)->room_bytes > plan.size_bytes, "%s",
           mirrors_support(a->mirrors)->lack);
    create();
    freeze_and_resume();
    fail_over();
    change_sides();
    grow();
    repair();
    shut_down_both();
    replace_failed_disk();
    use_tunnel();
    remove_last_disk();
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
