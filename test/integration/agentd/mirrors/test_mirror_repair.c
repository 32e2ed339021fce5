/* Runs the real e2fsck on a file, which stands for the device in a private /dev. Nothing can be
 * mounted there; test/vm/test_mirrors.c does that. */
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "common/log.h"
#include "test/lib/unit.h"

TEST(a_repair_logs_the_file_that_it_drops)
{
    Skep__MirrorAssignment assignment = SKEP__MIRROR_ASSIGNMENT__INIT;
    struct work w = {
        .folder = "/dev", .mount_point = "/dev/mounted", .assignment = &assignment, .cancel_fd = -1
    };
    CLEANUP_BUF struct buf logged = BUF_INIT(PROC_BYTES_MAX);
    CLEANUP_CLOSE int fd = memfd_create("log", MFD_CLOEXEC);

    SKIP_UNLESS(access("/usr/sbin/debugfs", X_OK) == 0, "it needs e2fsprogs");
    SKIP_UNLESS(unshare(CLONE_NEWNS) == 0 && mount("", "/", "", MS_REC | MS_PRIVATE, NULL) == 0,
                "it needs root, with the right to create namespaces");
    ck_assert_int_eq(mount("none", "/dev", "tmpfs", 0, NULL), 0);
    CLEANUP_CLOSE int null = creat("/dev/null", 0600);
    int rc = RUN(&w, &w.err, "sh", "-ec",
                 "cd /dev; mke2fs -q -t ext4 data 4M; ln data drbd700000; printf '%s\\n' "
                 "'write /dev/null orders' 'clri orders' 'ssv state 2' | debugfs -wf - data");

    ck_assert_msg(null >= 0 && rc == 0, "%s", w.err.message);
    assignment.formatted = true;
    log_set_level(LOG_ERROR);
    ck_assert_int_eq(file_system_mount(&w, &w.err), -ERR_IO);
    log_dump_ring(fd);
    ck_assert(lseek(fd, 0, SEEK_SET) == 0 && buf_read_all(&logged, fd, NULL) == 0);
    ck_assert_msg(strstr(buf_str(&logged), "Entry 'orders'") != NULL, "%s", buf_str(&logged));
    arena_deinit(&w.arena);
}
