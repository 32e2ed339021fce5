/* Shows with the real DRBD what a side tells of its age and its disk, and how it catches up. */
#include <linux/fs.h>
#include <sys/ioctl.h>

#include "test/vm/mirror_pair.h"

#define ROOT "/run/a/mirrors/" MIRROR

static void wait_ms(uint64_t ms)
{
    uint64_t until_ms = clock_now_ms() + ms;

    UNTIL(clock_now_ms() >= until_ms);
}

static uint64_t stamp_at_rest(void)
{
    const struct side_proof *p = &a->mirrors->disks[0]->proof;
    uint64_t count;

    SH("sync");
    UNTIL((count = p->stamp.count, wait_ms(2500),
           count > 0 && count == p->stamp.count && p->stamps_due == 0));
    return count;
}

static void flush_and_stamp(void)
{
    SH("echo 0 >/proc/sys/vm/dirty_writeback_centisecs; echo an-upload >" ROOT "/upload");
    UNTIL(sh("debugfs -R 'cat upload' %s 2>&1 | grep -q an-upload || "
             "! echo 1 >/proc/sys/vm/drop_caches",
             file_of(b)));
    SH("echo 500 >/proc/sys/vm/dirty_writeback_centisecs");
    pass("a write that nobody flushes reaches the second disk");
    plan.proves = true;
    tell(a);
    tell(b);
    uint64_t count = stamp_at_rest();

    SH("[ $(" DRBDSETUP " show | grep -c verify-alg) = 2 ]");
    SH("debugfs -R 'cat stamp' %s 2>&1 | grep -q ' count %" PRIu64 " shared %" PRIu64 " '",
       file_of(b), count, count - 1);
    EXPECT(status(a)->in_sync, "%s", dump());
    pass("a running mirror gets stamps and checksums, and an idle one rests");
}

/* Returns the stamp that the second side shows afterwards. */
static uint64_t reboot_b(const char *meanwhile)
{
    const uint64_t attachment = status(b)->attachment;

    admits = false;
    UNTIL(mirrors_shut_down(b->mirrors));
    stop_agent(b);
    UNTIL(status(a)->frozen && status(a)->ticket != 0);
    set_state(b, MIRROR_STATE(STALE));
    SH("%s", meanwhile);
    start_agent(b);
    tell(b);
    UNTIL(status(b)->ticket != 0);
    wait_ms(2000);
    EXPECT(state_of(minor_on(b)).link == DRBD_OFF && status(b)->attachment != attachment, "%s",
           dump());
    admits = true;
    return status(b)->stamp->count;
}

static void come_back(void)
{
    uint64_t count = stamp_at_rest();

    EXPECT(reboot_b("true") == count, "%s", dump());
    join(b);
    EXPECT(state_of(minor_on(b)).written_kib < 512, "%s", dump());
    pass("a side waits for its admission, and then gets only what has changed");
    count = stamp_at_rest();
    SH("cd /host/b/skep-mirrors/*; cp data assignment /tmp; dd if=meta of=/tmp/meta bs=1M count=1");
    SH("dd if=/dev/urandom of=" ROOT "/invoice bs=1M count=1");
    EXPECT(stamp_at_rest() >= count + 3, "%s", "three stamps follow a write");
    EXPECT(reboot_b("cd /host/b/skep-mirrors/*; for f in data meta assignment; do "
                    "dd if=/tmp/$f of=$f bs=1M conv=notrunc,fsync; done") == count,
           "%s", dump());
    b->side.unproven = true;
    b->side.since++;
    join(b);
    b->side.unproven = false;
    (void)stamp_at_rest();
    SH("cmp %s %s", file_of(a), file_of(b));
    EXPECT(state_of(minor_on(b)).written_kib < 8192, "%s", dump());
    pass("a side from a snapshot shows its age, and catches up by checksums");
}

static void hang(void)
{
    CLEANUP_CLOSE int fd = open("/host", O_RDONLY | O_CLOEXEC);

    EXPECT(status(a)->progress == MIRROR_PROGRESS(WORKS) && ioctl(fd, FIFREEZE, 0) == 0, "%s",
           dump());
    commit();
    UNTIL(a->mirrors->disks[0]->status->progress == MIRROR_PROGRESS(HANGS));
    EXPECT(ioctl(fd, FITHAW, 0) == 0, "%s", "thaw");
    UNTIL(status(a)->mounted && status(a)->progress == MIRROR_PROGRESS(WORKS));
    pass("a disk that completes nothing is reported until it works again");
}

int main(void)
{
    start_pair();
    make_mirror();
    flush_and_stamp();
    come_back();
    hang();
    end_pair();
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
