/* Two agents' parts for mirrors on one kernel, with the real DRBD. The test is their leader, and
 * breaks their link with nftables. */
#ifndef SKEP_TEST_VM_MIRROR_PAIR_H
#define SKEP_TEST_VM_MIRROR_PAIR_H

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
static bool admits = true;
static int passed;

/* ---- the machine ---- */

static inline PRINTF(1, 2) bool sh(const char *format, ...)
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

static inline const char *dump(void)
{
    (void)sh("cat /proc/drbd; dmesg | grep -i -e drbd -e ext4 -e loop | tail -n 60");
    return "the kernel's state is above";
}

static inline void admit_all(void);

static inline void turn(void)
{
    admit_all();
    EXPECT(loop_run_once(loop, TURN_MS, NULL) == 0, "%s", "the loop");
}

static inline void pass(const char *what)
{
    (void)printf("ok %s\n", what);
    passed++;
}

static inline void cut_link(bool cut)
{
    SH("%s", cut ? "nft 'table ip cut { chain c { type filter hook input priority 0; drop; }; }'"
                 : "nft delete table ip cut");
}

static inline const char *file_of(const struct host *h)
{
    return arena_printf(&arena, "/host/%s/skep-mirrors/%s/data", h->name, h->side.disk_id);
}

static inline uint32_t minor_on(const struct host *h)
{
    const struct found found =
        files_find(arena_printf(&arena, "/host/%s/skep-mirrors/%s", h->name, h->side.disk_id), "");

    return minor_of(&found);
}

static inline struct drbd_state state_of(uint32_t minor)
{
    CLEANUP_BUF struct buf text = BUF_INIT(PROC_BYTES_MAX);

    EXPECT(buf_read_file(&text, DRBD_PROC, NULL) == 0, "%s", DRBD_PROC);
    return drbd_state_parse(buf_str(&text), minor);
}

/* ---- the agents ---- */

static inline void on_mounted(void *ctx, const char *id)
{
    (void)ctx;
    EXPECT(strcmp(id, MIRROR) == 0, "%s", id);
}

static inline void on_let_go(void *ctx, const char *id)
{
    (void)id;
    ((struct host *)ctx)->let_go_calls++;
}

static inline void on_status(void *ctx)
{
    (void)ctx;
}

static inline void start_agent(struct host *h)
{
    h->mirrors = mirrors_new(
        &(struct mirrors_options){ loop, h->run, "/host", on_mounted, on_let_go, on_status, h });
    mirrors_set_engine_folder(h->mirrors, arena_printf(&arena, "/host/%s", h->name));
    UNTIL(mirrors_are_known(h->mirrors));
}

static inline void stop_agent(struct host *h)
{
    mirrors_free(TAKE_PTR(h->mirrors));
}

/* Returns an empty status unless the host reports its disk at the present epoch. */
static inline const Skep__MirrorStatus *status(const struct host *h)
{
    static const Skep__MirrorStatus none = SKEP__MIRROR_STATUS__INIT;
    const Skep__MirrorReport *report = mirrors_report(h->mirrors, &arena);

    for (size_t i = 0; report != NULL && i < report->n_statuses; i++)
        if (report->statuses[i]->epoch == plan.epoch &&
            strcmp(report->statuses[i]->disk_id, h->side.disk_id) == 0)
            return report->statuses[i];
    return &none;
}

static inline bool has_disk(const struct host *h, Skep__MirrorStatus__Disk disk)
{
    return status(h)->disk == disk;
}

/* ---- the leader ---- */

static inline Skep__MirrorAssignment assignment_of(struct host *h)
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

static inline void tell(struct host *h)
{
    Skep__MirrorAssignment as = assignment_of(h), *list[] = { &as };

    if (h->mirrors != NULL)
        mirrors_assign(h->mirrors, list, 1);
}

static inline void commit(void)
{
    plan.epoch++;
    tell(a);
    tell(b);
}

/* With plan.proves, this leader believes every stamp. */
static inline void admit_all(void)
{
    for (struct host *h = a; h <= b && plan.proves && admits; h++) {
        if (h->mirrors == NULL)
            continue;
        const Skep__MirrorStatus *s = status(h);

        if (s->stamp_offset != 0 && s->stamp_offset != plan.stamp_offset) {
            plan.stamp_offset = s->stamp_offset;
            commit();
        } else if (s->ticket != 0 && s->ticket != h->side.ticket && s->stored == NULL) {
            h->side.ticket = s->ticket;
            tell(h);
        }
    }
}

static inline void set_state(struct host *h, Skep__MirrorSide__State state)
{
    h->side.state = state;
    commit();
}

static inline void join(struct host *h)
{
    UNTIL(status(active)->in_sync && has_disk(h, SKEP__MIRROR_STATUS__DISK__WHOLE));
    h->side.created = true;
    set_state(h, MIRROR_STATE(JOINING));
    UNTIL(status(active)->in_sync);
    set_state(h, MIRROR_STATE(CURRENT));
    UNTIL(status(active)->in_sync && status(h)->in_sync);
}

/* ---- the application ---- */

static inline const char *counter_path(void)
{
    return arena_printf(&arena, "%s/mirrors/" MIRROR "/counter", active->run);
}

/* Each number is one write to the device, so the one that waits when the link breaks decides. */
static inline void write_numbers(const void *path)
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

static inline void expect_writes(void)
{
    uint64_t goal = *acknowledged + WRITES;

    UNTIL(*acknowledged >= goal);
}

static inline void start_writer(void)
{
    /* The function never returns, so the program is never started. */
    const struct spawn s = { .argv = (const char *const[]){ "/bin/false", NULL },
                             .streams = { SPAWN_NULL, SPAWN_SAME, SPAWN_SAME },
                             .prepare = write_numbers,
                             .ctx = counter_path() };

    EXPECT(spawn_start(&s, &writer, NULL) == 0, "%s", "the writer");
    expect_writes();
}

static inline void stop_writer(void)
{
    spawn_kill(&writer, SIGKILL);
    (void)spawn_wait(&writer);
}

static inline void expect_all_writes(void)
{
    UNTIL(mirrors_is_usable(active->mirrors, MIRROR));
    CLEANUP_CLOSE int fd = open(counter_path(), O_RDONLY | O_CLOEXEC);
    uint64_t stored = 0;

    EXPECT(read(fd, &stored, sizeof(stored)) == sizeof(stored) && stored >= *acknowledged,
           "%" PRIu64 " was acknowledged, and the disk has %" PRIu64, *acknowledged, stored);
}

static inline void expect_no_writes(void)
{
    enum { QUIET_MS = 3000 };
    uint64_t before = *acknowledged, quiet_until_ms = clock_now_ms() + QUIET_MS;

    UNTIL(clock_now_ms() >= quiet_until_ms);
    EXPECT(*acknowledged == before, "%s", dump());
}

/* ---- the beginning ---- */

static inline void start_pair(void)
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
}

static inline void make_mirror(void)
{
    a->side.state = MIRROR_STATE(CURRENT);
    active = a;
    commit();
    UNTIL(status(a)->mounted);
    plan.formatted = a->side.created = true;
    commit();
    join(b);
}

/* Leaves the machine to the next test. */
static inline void end_pair(void)
{
    for (struct host *h = a; h <= b; h++) {
        UNTIL(h->mirrors == NULL || mirrors_shut_down(h->mirrors));
        stop_agent(h);
    }
    UNTIL(sh("umount -d /host"));
    SH("rm -r /tmp/host /host /run/a /run/b");
}

#endif
