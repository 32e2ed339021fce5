/* Changes blocks behind the back of the real DRBD, and has the copies compared and repaired. */
#include <fnmatch.h>

#include "common/model/comparison.h"
#include "test/vm/mirror_pair.h"

enum { FREE_BLOCK = 4090 };

static Skep__MirrorFindings order = SKEP__MIRROR_FINDINGS__INIT;

static const Skep__MirrorFindings *findings(void)
{
    const Skep__MirrorFindings *f = status(b)->findings;

    return comparison_findings(f != NULL && f->id == order.id ? f : NULL);
}

static void begin_comparison(void)
{
    order.id++;
    order.used_bytes = 0;
    plan.compare = &order;
    tell(b);
}

static void expect_findings(uint64_t used_blocks, uint64_t free_blocks)
{
    UNTIL(findings()->complete || findings()->error[0] != '\0');
    const Skep__MirrorFindings *f = findings();

    EXPECT(f->done_bytes == plan.size_bytes && f->used_bytes == used_blocks * BLOCK &&
               f->saved_bytes == f->used_bytes && f->free_bytes == free_blocks * BLOCK,
           "%" PRIu64 " used and %" PRIu64 " free bytes: %s; %s", f->used_bytes, f->free_bytes,
           f->error, dump());
}

static void find_differences(void)
{
    SH("echo right >'/run/a/mirrors/" MIRROR "/a file'; sync");
    SH("f=%s; for n in %d $(debugfs -R 'bmap \"/a file\" 0' $f); do "
       "echo wrong | dd of=$f bs=4096 seek=$n conv=notrunc,fsync; done",
       file_of(b), FREE_BLOCK);
    /* This block differs too, but keeps changing, like one that a program changes in flight. */
    SH("echo >/run/a/mirrors/" MIRROR "/busy; sync; touch /tmp/busy; f=%s; "
       "n=$(debugfs -R 'bmap /busy 0' $f); "
       "change() { dd if=/proc/uptime of=$f bs=4096 seek=$n conv=notrunc,fsync 2>/dev/null; }; "
       "change; while [ -e /tmp/busy ]; do change; sleep 0.2; done &",
       file_of(b));
    begin_comparison();
    UNTIL(findings()->used_bytes > 0 || findings()->complete);
    order.used_bytes = findings()->used_bytes;
    tell(b);
    expect_findings(1, 2);
    SH("rm /tmp/busy");
    EXPECT(status(b)->marked && findings()->n_files == 1 &&
               fnmatch("inode [1-9]*: a file", findings()->files[0], 0) == 0,
           "%zu files", findings()->n_files);
    pass("a used, a free and a changing block differ, and the file is named");
}

static void repair(void)
{
    key[0]++;
    set_state(b, MIRROR_STATE(STALE));
    join(b);
    EXPECT(findings()->complete && !status(b)->marked, "%s", dump());
    SH("cd $(dirname %s); debugfs -R 'cat \"/a file\"' data | grep right; cp data /tmp/copy; "
       "for f in overwritten/*; do dd if=$f of=/tmp/copy bs=4096 seek=${f#*/} conv=notrunc; done; "
       "debugfs -c -R 'cat \"/a file\"' /tmp/copy | grep wrong; rm /tmp/copy",
       file_of(b));
    pass("a new link repairs them, and the overwritten version can be read");
}

static void disturb(void)
{
    const uint32_t minor = minor_on(b);

    SH(DRBDSETUP " disk-options %u --c-max-rate=250k", minor);
    start_writer();
    begin_comparison();
    UNTIL(state_of(minor).verifying);
    key[0]++;
    set_state(b, MIRROR_STATE(STALE));
    UNTIL(status(b)->in_sync);
    EXPECT(findings()->done_bytes == 0, "%s", dump());
    pass("an aborted slice does not count");
    SH(DRBDSETUP " disk-options %u --c-max-rate=500M", minor);
    join(b);
    UNTIL(findings()->done_bytes > 0);
    expect_writes();
    stop_writer();
    order.done_bytes = findings()->done_bytes;
    stop_agent(b);
    start_agent(b);
    plan.size_bytes += UINT64_C(8) * MIB;
    commit();
    UNTIL(drbd_device_bytes(&b->mirrors->disks[0]->found) == plan.size_bytes);
    expect_findings(0, 0);
    pass("it goes on after writes, a restart and a growth, and finds nothing");
}

int main(void)
{
    start_pair();
    plan.proves = true;
    make_mirror();
    find_differences();
    repair();
    disturb();
    plan.remove = true;
    plan.compare = NULL;
    commit();
    UNTIL(!folder_has_entries("/host/a/skep-mirrors") &&
          !folder_has_entries("/host/b/skep-mirrors"));
    pass("the saved blocks go with the disk");
    end_pair();
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
