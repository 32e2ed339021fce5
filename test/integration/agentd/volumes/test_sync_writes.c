/* Tests synchronous volumes on a real ext4. A cut shuts it down without writing anything more. */
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "agentd/volumes/sync_writes.h"
#include "common/clock.h"
#include "test/lib/unit.h"

FILE_NEEDS("root mke2fs chattr");

#define DATA "/mnt/fs/v/_data"
#define MOUNT "mount -o loop,commit=600,noauto_da_alloc /mnt/image /mnt/fs"
#define EXT4_IOC_SHUTDOWN _IOR('X', 125, uint32_t)

static struct err e;
static int visits, lost_at;
static uint64_t visit_ms;
static const char *at_third_visit;

static void sh(const char *script)
{
    struct work w = { .cancel_fd = -1 };
    const char *frame =
        "marked() { lsattr -d \"$@\" | grep -c '^..S'; }; cd " DATA " || :; eval \"$0\"";
    int rc = RUN(&w, &w.err, "sh", "-ec", frame, script);

    ck_assert_msg(rc == 0, "%s: %s", script, w.err.message);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
typeof(place_check) __wrap_place_check;
typeof(clock_now_ms) __wrap_clock_now_ms, __real_clock_now_ms;

int __wrap_place_check(struct mirrors *m, const char *mirror, struct err *why)
{
    (void)m, (void)mirror;
    if (++visits == 3 && at_third_visit != NULL)
        sh(at_third_visit);
    return visits == lost_at ? err_set(why, ERR_UNAVAILABLE, "not mounted") : 0;
}

uint64_t __wrap_clock_now_ms(void)
{
    return __real_clock_now_ms() + (uint64_t)visits * visit_ms;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static int set(bool on)
{
    return sync_writes_set(NULL, &(struct id){ 0 }, DATA, on, &e);
}

static void cut(void)
{
    const uint32_t without_flush = 2;
    int fd = open("/mnt/fs", O_RDONLY | O_CLOEXEC);

    ck_assert_int_eq(ioctl(fd, EXT4_IOC_SHUTDOWN, &without_flush), 0);
    (void)close(fd);
    sh("cd /; umount /mnt/fs; " MOUNT);
}

static void set_up(void)
{
    visits = lost_at = 0;
    visit_ms = 0;
    at_third_visit = NULL;
    SKIP_UNLESS(access("/dev/loop-control", W_OK) == 0 && unshare(CLONE_NEWNS) == 0 &&
                    mount("", "/", "", MS_REC | MS_PRIVATE, NULL) == 0 &&
                    mount("none", "/mnt", "tmpfs", 0, NULL) == 0,
                "it needs loop devices and namespaces");
    sh("mke2fs -q -t ext4 -b 4096 /mnt/image 32M; mkdir /mnt/fs; " MOUNT "; mkdir -p " DATA
       "; cd " DATA "; mkdir a b; echo 1 >a/old; echo 1 >b/old; sync -f .");
}

FIXTURE(set_up, NULL);

static const struct {
    const char *change, *is_kept;
} changes[] = {
    { "echo upload >a/new", "grep -q upload a/new" },
    { "echo more >>a/old", "grep -q more a/old" },
    { "mkdir -p c/d; cp /bin/sh c/d", "cmp -s /bin/sh c/d/sh" },
    { "echo upload >draft; mv draft b/old", "grep -q upload b/old" },
    { "rm a/old", "test ! -e a/old" },
};

TEST_LOOP(a_change_without_fsync_survives_a_cut_only_with_the_setting, 0, 2 * ARRAY_LEN(changes))
{
    bool on = _i % 2 == 0;
    CLEANUP_FREE char *judge = xasprintf("%s %s", on ? "" : "!", changes[_i / 2].is_kept);

    ck_assert_int_eq(set(true), 0);
    ck_assert_int_eq(set(on), 0);
    sh(changes[_i / 2].change);
    cut();
    sh(judge);
}

TEST(links_are_not_followed_and_special_files_are_left_alone)
{
    sh("mkdir ../out; touch ../out/f fixed; ln -s ../out dir; ln -s ../out/f file; mkfifo pipe; "
       "chattr +i fixed");
    ck_assert_int_eq(set(true), 0);
    sh("test $(marked .. ../out ../out/f) = 0; test $(marked a/old b/old) = 2");
}

TEST(an_interrupted_walk_is_repeated_and_a_complete_one_is_not)
{
    lost_at = 3;
    ck_assert_int_eq(set(true), -ERR_UNAVAILABLE);
    ck_assert_int_eq(set(true), 0);
    cut();
    visits = 0;
    ck_assert_int_eq(set(true), 0);
    ck_assert_int_eq(visits, 0);
    sh("test $(marked a/old b/old) = 2");
}

TEST(a_restored_folder_is_marked_again)
{
    ck_assert_int_eq(set(true), 0);
    sh("cd ..; cp -a _data new; mv _data aside; mv new _data");
    ck_assert_int_eq(set(true), 0);
    sh("test $(marked a/old b/old) = 2");
}

TEST(a_file_that_moves_during_the_walk_is_found)
{
    at_third_visit = "mv a/old x; mv b/old a/moved; mv x b/moved";
    ck_assert_int_eq(set(true), 0);
    sh("test $(marked a/moved b/moved) = 2");
}

TEST(a_second_task_waits_for_the_walk_of_the_first)
{
    CLEANUP_CLOSE int fd = open(DATA "/..", O_RDONLY | O_CLOEXEC);

    ck_assert_int_eq(flock(fd, LOCK_EX), 0);
    ck_assert_int_eq(set(true), -ERR_BUSY);
}

TEST(only_switching_off_gives_up_on_a_large_volume)
{
    visit_ms = 6000;
    ck_assert_int_eq(set(true), 0);
    ck_assert_int_eq(set(false), 0);
    sh("test $(marked .) = 0; test $(marked a/old b/old) = 2; chattr -Rf -SD " DATA
       "; test $(marked * */*) = 0");
}

TEST(an_attribute_that_was_set_by_hand_stays)
{
    sh("chattr -R +S .; chattr +D .");
    ck_assert_int_eq(set(false), 0);
    sh("test $(marked . a/old) = 2");
}

TEST(the_depth_is_bounded)
{
    sh("mkdir -p $(seq -s / 257)");
    ck_assert_int_eq(set(true), -ERR_TOO_BIG);
}
