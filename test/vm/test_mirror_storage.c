/* Counts what a mirror costs its hosts' disks and its link, and cuts their power. A host's disk is
 * a loop device that writes into the page cache of a second one, so its image has only what was
 * flushed. */
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>

#include "test/vm/mirror_pair.h"

#define WRITEBACK "/proc/sys/vm/dirty_writeback_centisecs"

enum { COUNT = 40, DEVICE_FIRST = 100, GROWN_MIB = 144 };

struct storage {
    const char *type, *format, *options;
    int sector_bytes;
};

#define EXT4 "ext4", "mke2fs -qt ext4 -b 4096 -E assume_storage_prezeroed=1", "commit=300"
static const struct storage ext4 = { EXT4, SECTOR_BYTES }, ext4_large = { EXT4, BLOCK };
static const struct storage xfs_large = { "xfs", "mkfs.xfs -q", "nouuid", BLOCK };
static const struct storage btrfs = { "btrfs", "mkfs.btrfs -q", "commit=300", SECTOR_BYTES };

static _Alignas(BLOCK) uint8_t content[BLOCK];
static off_t probe_at; /* where the probe's block lies in the mirror */

/* ---- the hosts ---- */

static uint64_t number_from(const char *command)
{
    SH("%s >/tmp/number", command);
    return sysfs_number("/tmp/number");
}

static int device_of(const struct host *h)
{
    return DEVICE_FIRST + 2 * (h == b);
}

static uint64_t flushes_of(const struct host *h)
{
    return number_from(
        arena_printf(&arena, "awk '{ print $16 }' /sys/block/loop%d/stat", device_of(h)));
}

static void boot(struct host *h, const struct storage *s)
{
    SH("h=%s disk=/dev/loop%d medium=/dev/loop%d; mkdir -p /host/$h /run/$h; "
       "[ -e /tmp/$h.disk ] || { truncate -s 400M /tmp/$h.disk; new=1; }; "
       "losetup $medium /tmp/$h.disk; losetup -b %d $disk $medium; "
       "[ -z $new ] || %s $disk >/dev/null; mount -t %s -o %s $disk /host/$h",
       h->name, device_of(h), device_of(h) + 1, s->sector_bytes, s->format, s->type, s->options);
    start_agent(h);
    EXPECT(mirrors_support(h->mirrors)->large_sectors == (s->sector_bytes == BLOCK), "%s", s->type);
}

static void halt(struct host *h)
{
    UNTIL(mirrors_shut_down(h->mirrors));
    stop_agent(h);
    UNTIL(sh("umount /host/%s", h->name));
    SH("h=%s; losetup -d /dev/loop%d /dev/loop%d; rm -r /tmp/$h.disk /run/$h /host/$h", h->name,
       device_of(h), device_of(h) + 1);
}

/* Keeps what a power cut would now leave of the host's disk. */
static void cut(const struct host *h)
{
    CLEANUP_CLOSE int from = open(arena_printf(&arena, "/tmp/%s.disk", h->name), O_RDONLY);
    CLEANUP_CLOSE int to = creat(arena_printf(&arena, "/tmp/%s.cut", h->name), 0600);

    EXPECT(ftruncate(to, lseek(from, 0, SEEK_END)) == 0, "%s", h->name);
    for (off_t at = 0; (at = lseek(from, at, SEEK_DATA)) >= 0;) {
        size_t size = (size_t)(lseek(from, at, SEEK_HOLE) - at);

        EXPECT(lseek(to, at, SEEK_SET) == at && sendfile(to, from, &at, size) > 0, "%s", h->name);
    }
}

static void begin(const struct storage *of_a, const struct storage *of_b)
{
    plan.size_bytes = 16 * MIB;
    plan.formatted = false;
    plan.stamp_offset = 0;
    a->side = b->side = (Skep__MirrorSide)SKEP__MIRROR_SIDE__INIT;
    a->side.disk_id = (char *)"diska00000000000000000000";
    b->side.disk_id = (char *)"diskb00000000000000000000";
    boot(a, of_a);
    boot(b, of_b);
    make_mirror();
}

/* ---- the probe ---- */

static void write_probe(int fd, size_t size)
{
    memset(content, content[0] % UINT8_MAX + 1, size);
    EXPECT(pwrite(fd, content, size, 0) == (ssize_t)size, "%s", dump());
}

static void find_probe(int fd, int block)
{
    EXPECT(ioctl(fd, FIBMAP, &block) == 0, "%s", "the probe's place");
    probe_at = (off_t)block * BLOCK;
}

static bool is_idle(const struct host *h)
{
    const struct disk *d = h->mirrors->disks[0];

    return d->device_work == NULL && d->file_system_work == NULL && d->flush_work == NULL &&
           d->stamp_work == NULL;
}

/* Until the next turn() only the test writes, so no other flush can save a write. */
static int open_probe(int flags)
{
    UNTIL(is_idle(a) && is_idle(b));
    int fd = open(counter_path(), O_WRONLY | O_CREAT | O_DSYNC | O_CLOEXEC | flags, 0600);

    write_probe(fd, BLOCK);
    find_probe(fd, 0);
    SH("mount -o remount,commit=300 %s/mirrors/" MIRROR "; sync", active->run);
    return fd;
}

static bool has_probe(const char *path)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint8_t found[BLOCK];

    EXPECT(pread(fd, found, BLOCK, probe_at) == BLOCK, "%s", path);
    return memcmp(found, content, BLOCK) == 0;
}

static bool survives_cut(const struct host *h)
{
    cut(h);
    SH("mkdir /cut; mount -t ext4 -o loop /tmp/%s.cut /cut", h->name);
    bool found = has_probe(arena_printf(&arena, "/cut/skep-mirrors/%s/data", h->side.disk_id));

    SH("umount -d /cut; rm -r /cut /tmp/%s.cut", h->name);
    return found;
}

static double count_flushes(const char *what, int flags)
{
    const struct host *other = active == a ? b : a;
    CLEANUP_CLOSE int fd = open_probe(flags);
    uint64_t before = flushes_of(other);

    for (int i = 0; i < COUNT; i++)
        write_probe(fd, BLOCK);
    double each = (double)(flushes_of(other) - before) / COUNT;

    (void)printf("# flushes of the second disk for a synchronous write, %s: %.2f\n", what, each);
    return each;
}

static void expect_one_flush(const char *what, int flags)
{
    double each = count_flushes(what, flags);

    EXPECT(each >= 1 && each <= 1.1, "%s", what);
}

/* ---- the cases ---- */

static void take_over(void)
{
    EXPECT(count_flushes("while a downgrade is possible", 0) > 1.5, "%s", dump());
    plan.proves = true;
    commit();
    UNTIL(status(a)->in_sync && status(b)->in_sync);
    expect_one_flush("buffered", 0);
    expect_one_flush("direct", O_DIRECT);
    EXPECT(survives_cut(b), "%s", dump());
    pass("a running mirror comes down to one flush, and that keeps the write");
}

/* This count varies with how the journal's writes are merged, so it is only printed. */
static void append(void)
{
    CLEANUP_CLOSE int fd = open(counter_path(), O_RDONLY | O_CLOEXEC);

    (void)count_flushes("appending", O_APPEND);
    find_probe(fd, COUNT + 1);
    EXPECT(survives_cut(b), "%s", dump());
    pass("the first write to a block is durable");
}

static void zero(void)
{
    CLEANUP_CLOSE int fd = open(arena_printf(&arena, "/dev/drbd%u", minor_on(a)), O_WRONLY);
    const uint64_t range[] = { (uint64_t)probe_at, BLOCK };

    memset(content, 0, BLOCK);
    EXPECT(ioctl(fd, BLKZEROOUT, range) == 0 && survives_cut(b), "%s", dump());
    pass("zeroing is durable too");
}

static void lose_a_write(void)
{
    CLEANUP_CLOSE int fd = open_probe(O_DIRECT), file = open(file_of(b), O_RDONLY | O_CLOEXEC);

    storage_set_flag(file, FS_SYNC_FL, false);
    write_probe(fd, BLOCK);
    EXPECT(!survives_cut(b), "%s", "the cut drops nothing");
    pass("without the attribute S, the same cut loses the write");
}

static void change_sides(void)
{
    active = NULL;
    commit();
    UNTIL(status(a)->in_sync && !status(a)->primary);
    active = b;
    commit();
    UNTIL(status(b)->mounted && status(a)->in_sync);
    uint64_t before = flushes_of(b);

    expect_one_flush("after a change of sides", 0);
    EXPECT(flushes_of(b) - before < COUNT * 7 / 4, "%s", "the active disk is flushed twice");
    EXPECT(survives_cut(a) && survives_cut(b), "%s", dump());
    pass("both disks keep a write after a change of sides");
    stop_agent(b);
    SH("grep -q back /sys/block/loop%u/queue/write_cache", minor_on(b) - MINOR_FIRST);
    start_agent(b);
    tell(b);
    UNTIL(sh("grep -q through /sys/block/loop%u/queue/write_cache", minor_on(b) - MINOR_FIRST));
    pass("an agent that stops leaves a disk that obeys flushes");
}

/* Only a new group of blocks, from 128 MiB on, has an inode table to zero. */
static void grow(void)
{
    struct statvfs fs;
    struct stat st;

    plan.size_bytes = GROWN_MIB * MIB;
    commit();
    UNTIL(statvfs(counter_path(), &fs) == 0 && fs.f_blocks * BLOCK > 128 * MIB);
    for (const struct host *h = a; h <= b; h++)
        EXPECT(stat(file_of(h), &st) == 0 && st.st_blocks * SECTOR_BYTES >= st.st_size,
               "the file of %s has holes", h->name);
    pass("growth gives no reserved room away");
}

static void copy_anew(void)
{
    static const char counter[] = "/sys/class/net/lo/statistics/tx_bytes";
    struct statvfs fs;

    set_state(a, MIRROR_STATE(STALE));
    halt(a);
    UNTIL(status(b)->mounted && !state_of(minor_on(b)).suspended && !status(b)->connected);
    SH("cd /run/b/mirrors/" MIRROR "; for size in 20 300 5000; do mkdir -p volumes/$size; "
       "for i in 1 2 3 4 5; do dd if=/dev/urandom of=volumes/$size/$i bs=${size}k count=1; done; "
       "done 2>/dev/null; sync");
    a->side = (Skep__MirrorSide)SKEP__MIRROR_SIDE__INIT;
    a->side.disk_id = (char *)"diskc00000000000000000000";
    uint64_t before = sysfs_number("%s", counter);

    boot(a, &ext4);
    key[0]++;
    commit();
    join(a);
    EXPECT(statvfs(counter_path(), &fs) == 0, "%s", dump());
    uint64_t sent = sysfs_number("%s", counter) - before;
    uint64_t used = plan.size_bytes - fs.f_bfree * BLOCK;

    (void)printf("# a new copy of %d MiB: %" PRIu64 " KiB on the wire, %" PRIu64 " KiB used\n",
                 GROWN_MIB, sent >> 10, used >> 10);
    EXPECT(sent <= used + used / 5 && has_probe(file_of(a)), "%s", dump());
    expect_one_flush("on a new copy", 0);
    pass("a new copy gets little more than the used blocks");
}

/* The kernel refuses a second mount of one Btrfs, so the hosts really start again. */
static void cut_both(const struct storage *of_a, const struct storage *of_b, bool large_sectors)
{
    const char *what = arena_printf(&arena, "from %s/%d to %s/%d", of_a->type, of_a->sector_bytes,
                                    of_b->type, of_b->sector_bytes);

    plan.large_sectors = large_sectors;
    begin(of_a, of_b);
    (void)count_flushes(what, 0);
    int fd = open_probe(O_DIRECT);

    write_probe(fd, BLOCK);
    if (of_b != &btrfs && !large_sectors)
        write_probe(fd, SECTOR_BYTES);
    cut(b);
    cut(a);
    (void)close(fd);
    halt(a);
    halt(b);
    SH("cd /tmp; mv a.cut a.disk; mv b.cut b.disk");
    boot(a, of_a);
    boot(b, of_b);
    EXPECT(has_probe(file_of(a)) && has_probe(file_of(b)), "%s", what);
    tell(a);
    UNTIL(has_disk(a, SKEP__MIRROR_STATUS__DISK__WHOLE));
    /* Of these pairs, only the one with large sectors can trust its activity log. */
    EXPECT((state_of(minor_on(a)).unsynced_bytes < plan.size_bytes) == large_sectors, "%s", dump());
    halt(a);
    halt(b);
    pass(arena_printf(&arena, "a cut loses nothing %s", what));
}

static void lack_module(void)
{
    struct survey *s = xcalloc(1, sizeof(*s));

    s->folder = xstrdup("/tmp");
    SH("mount --bind /dev/null " DRBD_PROC);
    survey_run(s, NULL);
    SH("umount " DRBD_PROC);
    EXPECT(s->lack.message[0] != '\0' && s->room_bytes > 0, "%s", s->lack.message);
    survey_free(s);
    pass("a host that has lost its module still reports its room");
}

int main(void)
{
    uint64_t writeback = sysfs_number(WRITEBACK);

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    loop = loop_new(NULL);
    plan.id = (char *)MIRROR;
    plan.port = PORT;
    plan.link_key = (ProtobufCBinaryData){ sizeof(key), key };
    SH("echo 0 >" WRITEBACK);
    lack_module();
    begin(&ext4, &ext4);
    take_over();
    append();
    zero();
    lose_a_write();
    change_sides();
    grow();
    copy_anew();
    halt(b);
    halt(a);
    cut_both(&btrfs, &ext4_large, false);
    cut_both(&ext4_large, &btrfs, false);
    cut_both(&ext4_large, &xfs_large, true);
    SH("echo %" PRIu64 " >" WRITEBACK "; rm -r /host", writeback);
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
