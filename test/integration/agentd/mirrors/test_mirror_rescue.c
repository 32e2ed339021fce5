/* Runs the commands of docs/how-to/rescue-a-mirror.md on the disk that a host of 0.5.0 has left. */
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "common/message.h"
#include "test/lib/unit.h"

FILE_NEEDS("root drbdmeta debugfs busybox");

#define FOLDER "/var/lib/docker/skep-mirrors/1uuqweyapzp22rxcpqrs38x9t"
#define FOLLOW "test/integration/agentd/mirrors/rescue.sh "
#define RELEASED "test/data/v5/mirror/"

static struct work w;

static void sh(const char *script)
{
    int rc = RUN(&w, &w.err, "env", "HOME=/var/lib", "bash", "-ec", script);

    ck_assert_msg(rc == 0, "%s: %s", script, w.err.message);
}

static void set_up(void)
{
    w = (struct work){ .folder = FOLDER, .cancel_fd = -1 };
    SKIP_UNLESS(access("/dev/loop-control", W_OK) == 0 && unshare(CLONE_NEWNS) == 0 &&
                    mount("", "/", "", MS_REC | MS_PRIVATE, NULL) == 0 &&
                    mount("none", "/var/lib", "tmpfs", 0, NULL) == 0,
                "it needs loop devices and namespaces");
    sh("tar xf " RELEASED "m1.tar.gz -C /var/lib --strip-components 2 var/lib/docker/skep-mirrors");
    w.record = record_read(FOLDER);
    w.assignment = w.record.assignment;
}

static void tear_down(void)
{
    message_free((ProtobufCMessage *)w.record.assignment);
    arena_deinit(&w.arena);
}

FIXTURE(set_up, tear_down);

TEST(the_files_come_out_and_the_original_stays)
{
    sh("cksum " FOLDER "/data >~/sum; debugfs -R features " FOLDER "/data | grep needs_recovery");
    sh(FOLLOW "'' '## Tell'; test ! -e /mnt/stamp; " FOLLOW "'A mirror that only'");
    sh("(cd ~/books_data; find . -exec busybox stat -c '%N %F %a %u:%g, %h links, %Y' {} +; "
       "find . -type f -exec sha256sum {} +) | LC_ALL=C sort | diff - " RELEASED "volume.txt >&2");
    sh("cksum " FOLDER
       "/data | cmp - ~/sum; ! debugfs -R features ~/copy/data | grep needs_recovery");
}

TEST(the_page_reads_what_this_version_writes)
{
    for (w.record.serial = 1; w.record.serial <= 2; w.record.serial++)
        ck_assert_int_eq(record_write(FOLDER, &w.record, &w.err), 0);
    sh(FOLLOW "'' '## Tell'");
    CLEANUP_CLOSE int fd = creat("/mnt/stamp", 0600);
    Skep__MirrorStamp stamp = SKEP__MIRROR_STAMP__INIT;
    char block[STAMP_BYTES];

    stamp.count = 812;
    stamp.shared = 811;
    stamp.epoch = 5;
    stamp_format(block, w.record.assignment->id, &stamp);
    ck_assert_int_eq(write(fd, block, sizeof(block)), sizeof(block));
    sh(FOLLOW "'## Tell' '## Take'");
}

TEST(a_copy_that_has_not_caught_up_is_called_inconsistent)
{
    sh("rm " FOLDER "/data");
    ck_assert_msg(files_create(&w, &w.err) == 0, "%s", w.err.message);
    sh(FOLLOW "2>&1 | grep -x Inconsistent");
}
