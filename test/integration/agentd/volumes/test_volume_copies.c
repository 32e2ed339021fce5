/* Tests the passes and pauses by which a volume is copied between two nodes. */
#include "test/lib/copies_rig.h"

#include <linux/magic.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/vfs.h>

#include "agentd/tasks/core/container.h"

FILE_NEEDS("root rsync setfacl setfattr");

static atomic_uint full_syncs;

/* Takes the place of the C library's function, to count the calls. */
int syncfs(int fd)
{
    full_syncs++;
    return (int)syscall(SYS_syncfs, fd);
}

FIXTURE(setup_on_disk, teardown);

TEST(a_move_keeps_all_metadata)
{
    sh("cd " DATA "; mkdir -p d/e empty; echo x >d/e/f; ln d/e/f hard; ln -s /etc/passwd out\n"
       "ln -s ../.. d/up; mkfifo pipe; mknod null c 1 3; echo y >'odd name\\'; echo z >gone\n"
       "truncate -s 64M holes; echo end >>holes; chown -h 70:71 . d/e/f out; chmod 6751 d/e/f\n"
       "chmod 3770 d; chmod 700 .; setfattr -n user.a -v 1 file; setfattr -n trusted.b -v 2 d\n"
       "setfacl -m u:1234:rw file; setfacl -d -m g:99:rx d; touch -h -d @1000.123456789 out d");
    succeeds(fetch(LIVE));
    fails(run(&b, ACTION(ACTIVATE), "c1"), "no complete copy", false);
    sh("cd " DATA "; rm gone; echo more >>file; setfattr -x user.a file; echo new >d/new");
    succeeds(fetch(STOPPED));
    ck_assert_uint_gt(status.bytes_total, 0);
    ck_assert_int_gt(status.taken_at, 0);
    for (int i = 0; i < 2; i++) {
        succeeds(run(&b, ACTION(ACTIVATE), "c1"));
        succeeds(run(&a, ACTION(SET_ASIDE), "old"));
        expect_equal("a/skep-copies/old/whole/_data", ARRIVED);
        restart(&b);
    }
    sh("[ $(stat -c %%b " ARRIVED "/holes) -lt 1000 ]; [ ! -e a/volumes/db ]");
    ck_assert_uint_eq(b.creates, 1);
    const char *body = fake_engine_body(b.engine, "POST /volumes/create");
    ck_assert_ptr_nonnull(
        strstr(body, "\"Labels\":{\"of\":\"a\"},\"DriverOpts\":{\"size\":\"1G\"}"));
    succeeds(run(&a, ACTION(ACTIVATE), "old"));
    expect_equal(DATA, ARRIVED);
    succeeds(run(&a, ACTION(SET_ASIDE), "again"));
    for (int i = 0; i < 2; i++)
        succeeds(run(&a, ACTION(REMOVE_COPY), "again"));
    sh("[ ! -e a/skep-copies/again ]");
}

static void copy_changes_that_keep_size_and_time(bool aged)
{
    sh("cd " DATA "; mkdir x y; echo 1 >x/f; echo 2 >y/f; echo 3 >one; ln one two; echo 4 >same\n"
       "echo 5 >mapped; touch -d @1000 file x/f y/f one");
    CLEANUP_CLOSE int fd = open(DATA "/mapped", O_RDWR | O_CLOEXEC);
    char *mapped = mmap(NULL, 1, PROT_WRITE, MAP_SHARED, fd, 0);

    ck_assert_ptr_ne(mapped, MAP_FAILED);
    mapped[0] = '6';
    if (aged)
        let_files_age();
    succeeds(fetch(LIVE));
    mapped[0] = '7';
    ck_assert_int_eq(munmap(mapped, 1), 0);
    sh("stat -c %%z " PARTIAL "/same >before; cd " DATA "; echo other >file; mv x z; mv y x\n"
       "mv z y; rm two; echo 8 >two; touch -d @1000 file two");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    if (aged) /* on a disk, an unchanged file is not touched */
        sh("[ $(stat -f -c %%T .) = tmpfs ] || stat -c %%z " WHOLE "/same | cmp - before");
}

TEST_LOOP(changes_that_keep_size_and_time_are_copied, 0, 2)
{
    copy_changes_that_keep_size_and_time(_i == 1);
}

TEST(only_unchanged_folders_are_skipped_and_they_are_still_verified)
{
    struct statfs fs;

    ck_assert_int_eq(statfs(".", &fs), 0);
    SKIP_UNLESS(fs.f_type != TMPFS_MAGIC, "on tmpfs all files count as changed");
    sh("cd " DATA "; for d in same 'c*' content attribute mode link gone hard x y; do\n"
       "  mkdir -p \"$d/sub\"; (cd \"$d/sub\"; seq 100 | xargs touch; echo \"$d\" >f); done\n"
       "mkdir content/same; ln -s 1 link/sub/l; ln hard/sub/f linked; touch -d @1000 */sub/f");
    let_files_age();
    succeeds(fetch(LIVE));
    /* The digest has no fractions of seconds, so this shows whether rsync has been here. */
    sh("touch -d @1000.5 " PARTIAL "/same/sub/f; cd " DATA "; echo CONTENT >content/sub/f\n"
       "touch -d @1000 content/sub/f content/same/new; setfattr -n user.a -v 1 attribute/sub/f\n"
       "chmod 700 mode/sub; ln -sf 2 link/sub/l; rm -r gone; mv x z; mv y x; mv z y\n"
       "rm ../../../../" PARTIAL "/linked");
    let_files_age();
    succeeds(fetch(LIVE));
    sh("cd " PARTIAL "/same/sub; [ $(stat -c %%.1Y f) = 1000.5 ]; touch -d @1000 f");
    expect_equal(DATA, PARTIAL);
    sh("echo damage >>" PARTIAL "/same/sub/f");
    fails(fetch(STOPPED), "at /same/sub/f;", true);
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
}

FIXTURE(setup_in_memory, teardown);

TEST(changes_that_keep_size_and_time_are_copied_from_memory)
{
    copy_changes_that_keep_size_and_time(true);
}

TEST(only_a_move_of_many_files_syncs_the_whole_file_system)
{
    full_syncs = 0;
    succeeds(fetch(LIVE));
    succeeds(fetch(STOPPED));
    succeeds(fetch(LIVE)); /* starts from the whole copy, as a move to a standby does */
    ck_assert_uint_eq(full_syncs, 0);
    sh("cd " DATA "; seq 100 | xargs touch");
    succeeds(fetch(LIVE));
    ck_assert_uint_eq(full_syncs, 2); /* on the source and on the target */
}

TEST(a_long_live_pass_is_followed_by_another)
{
    succeeds(fetch(LIVE));
    ck_assert_uint_eq(fake_engine_count(a.engine, "GET /volumes/db"), 1);
    b.options.long_pass_ms = 1;
    restart(&b);
    succeeds(fetch(LIVE));
    unsigned passes = fake_engine_count(a.engine, "GET /volumes/db") - 1;

    ck_assert_uint_ge(passes, 2);
    ck_assert_uint_le(passes, 3);
}

static const struct {
    const char *change; /* of a file of 9 MB */
    bool by_pages;
} page_cases[] = {
    { "put 0; put 8191; put 5000000; put 8999999", true },
    { "head -c 1000000 /dev/urandom >>big", true },
    { "truncate -s 100 big", true },
    { "truncate -s 0 big", true },
    { "fallocate -p -o 0 -l 8M big; truncate -s 10M big", true },
    { "head -c 17M /dev/urandom >>big", false },
    { "rm big", false },
    { "mv big ../outside; ln -s ../outside big", false },
    { "rm big; mkfifo big", false },
};

/* Runs a last pass whose rsync does nothing, and then a complete one. */
static void expect_pages(bool by_pages)
{
    b.options.rsync = "/usr/bin/false";
    restart(&b);
    fails(fetch(STOPPED), "", true);
    if (by_pages)
        sh("show() (cd $1; md5sum big; stat -c %%y big); [ \"$(show " DATA ")\" = \"$(show " PARTIAL
           ")\" ]");
    else
        sh("[ $(stat -c %%Y " PARTIAL "/big) = 86413 ]");
    b.options.rsync = NULL;
    restart(&b);
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    sh("[ $(du -sk " WHOLE " | cut -f 1) -le $(($(du -sk " DATA " | cut -f 1) + 64)) ]");
}

#define PUT "put() { printf xy | dd of=big bs=1 seek=$1 conv=notrunc status=none; }; cd " DATA "; "

TEST_LOOP(the_last_pass_copies_the_changed_pages_of_a_large_file, 0, ARRAY_LEN(page_cases))
{
    sh("head -c 9000000 /dev/urandom >" DATA "/big");
    succeeds(fetch(LIVE));
    sh(PUT "chmod 4711 big; %s", page_cases[_i].change);
    expect_pages(page_cases[_i].by_pages);
}

/* A write removes a file's capabilities, so rsync has to set them again. */
TEST(pages_are_copied_in_every_part_of_a_file)
{
    const char *attributes = "touch -d @1000 big; setfattr -n security.capability -v "
                             "0x0100000200200000000000000000000000000000 big";

    sh(PUT "truncate -s 130M big; %s", attributes);
    succeeds(fetch(LIVE));
    sh(PUT "put 134217727; put 136000000; %s", attributes);
    expect_pages(true);
}

TEST(a_large_file_is_not_changed_through_a_link_that_the_source_has_broken)
{
    sh(PUT "head -c 9000000 /dev/urandom >big; ln big other");
    succeeds(fetch(LIVE));
    sh(PUT "rm big; cp other big; put 7; touch -d @1000 big other");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
}

TEST(a_link_in_the_copy_does_not_lead_out_of_it)
{
    sh("mkdir outside; echo kept >outside/f; ln -s \"$PWD/outside\" " DATA "/d");
    succeeds(fetch(LIVE));
    sh("[ -L " PARTIAL "/d ]; rm " DATA "/d; mkdir " DATA "/d; echo new >" DATA "/d/f");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    sh("grep -q kept outside/f");
    fails(run(&b, ACTION(REMOVE_COPY), "../volumes"), "not a valid id", false);
}

static void on_failure(void *ctx, const struct volumes_result *r)
{
    (void)ctx;
    (void)snprintf(error, sizeof(error), "%s", r->rc < 0 ? r->err.message : "no error");
}

TEST(the_sending_program_sees_only_the_volume_and_cannot_change_it)
{
    sh("mkdir extra; cat >extra/probe <<'END'\n#!/bin/sh\n"
       "echo sees $(ls / | grep -vxE 'bin|lib|lib64|usr|dev') $(ls /from /dev) \\\n"
       "    $(touch /from/new /usr/new /new 2>&1 | grep -c Read-only) >&2; exit 1\nEND\n"
       "chmod +x extra/probe; mount -t overlay -o lowerdir=extra:/usr none /usr");
    a.options.rsync = "/usr/probe";
    restart(&a);
    (void)volumes_start(a.volumes, &(struct volumes_request){ VOLUMES_SNAPSHOT, "db", "tmp-1", NULL,
                                                              .done = on_failure });
    error[0] = '\0';
    while (error[0] == '\0')
        turn();
    ck_assert_int_eq(umount2("/usr", MNT_DETACH), 0);
    ck_assert_str_eq(error, "rsync failed with status 1: sees from /dev: null /from: file 3");
}

TEST(a_standby_stays_usable_when_a_refresh_fails)
{
    static const char before[] = "[" USER(RUNNER, "running") "," USER(SLEEPER, "paused") "]";

    answer(&a, LIST, 200, "[" USER(RUNNER, "paused") "," USER(SLEEPER, "paused") "]");
    for (unsigned i = 1; i <= 3; i++) {
        sh("echo %u >" DATA "/file; echo >" DATA "/%u; rm -f " DATA "/1", i, i);
        answer_once(&a, LIST, before);
        succeeds(fetch(PAUSED));
        expect_equal(DATA, WHOLE);
        ck_assert_uint_eq(fake_engine_count(a.engine, PAUSE), i);
        ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), i);
    }
    ck_assert_uint_eq(fake_engine_count(a.engine, "POST /containers/" SLEEPER), 0);
    sh("echo 4 >" DATA "/file");
    answer(&a, LIST, 200, before); /* the container runs again before the pass ends */
    fails(fetch(PAUSED), "did not confirm", true);
    succeeds(run(&b, ACTION(ACTIVATE), "c1"));
    sh("grep -qx 3 " ARRIVED "/file");
}

static const struct {
    const char *before, *after;
    bool consistent;
} pauses[] = {
    { "[" USER(RUNNER, "running") "]", "[" USER(RUNNER, "exited") "]", false },
    { "[" USER(RUNNER, "running") "]", "[]", false },
    { "[" USER(RUNNER, "paused") "]", "[]", false },
    { "[" USER(RUNNER, "created") "]", "[" USER(RUNNER, "exited") "]", false },
    { "[]", "[" USER(RUNNER, "exited") "]", false },
    { "[" USER(RUNNER, "exited") "]", "[" USER(RUNNER, "removing") "]", true },
    { "[" USER(RUNNER, "exited") "]", "[" USER(SLEEPER, "created") "]", true },
};

TEST_LOOP(a_copy_is_not_complete_if_a_container_ran_during_the_pause, 0, ARRAY_LEN(pauses))
{
    answer(&a, LIST, 200, pauses[_i].after);
    answer_once(&a, LIST, pauses[_i].before);
    if (pauses[_i].consistent)
        succeeds(fetch(PAUSED));
    else
        fails(fetch(PAUSED), "did not confirm", true);
    ck_assert_int_eq(access(WHOLE, F_OK) == 0, pauses[_i].consistent);
}

/* The second round has an rsync that claims to be old, and that fails where an old one is wrong. */
TEST_LOOP(a_file_whose_end_became_zeros_loses_its_old_data, 0, 2)
{
    sh("cd " DATA "; truncate -s 1M holes; head -c 300000 /dev/urandom | tee all >end");
    if (_i == 1) {
        sh("mkdir extra; cat >extra/old <<'END'\n#!/bin/sh\ncase \"$*\" in\n"
           "--version) echo 'rsync  version 3.2.7  protocol version 32' ;;\n"
           "-aHAXS*\\ --inplace*) exit 1 ;;\n*) exec rsync \"$@\" ;;\nesac\nEND\n"
           "chmod +x extra/old; mount -t overlay -o lowerdir=extra:/usr none /usr");
        b.options.rsync = "/usr/old";
        restart(&b);
    }
    succeeds(fetch(LIVE));
    sh("cd " DATA "; truncate -s 0 all; truncate -s 100000 end; truncate -s 300000 all end");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    sh("[ $(stat -c %%b " WHOLE "/holes) -lt 100 ]");
    if (_i == 1)
        ck_assert_int_eq(umount2("/usr", MNT_DETACH), 0);
}

/* Lets a pass hang at its end, while its container is paused. */
static void hang_while_paused(void)
{
    fake_engine_rule(a.engine, &(struct fake_rule){ .match = LIST, .how = FAKE_HANG });
    answer_once(&a, LIST, "[" USER(RUNNER, "running") "]");
}

TEST(a_container_is_resumed_when_the_source_gives_up)
{
    sh("head -c 1000000 /dev/urandom >" DATA "/big");
    hang_while_paused();
    start_fetch(PAUSED);
    wait_for_requests(&a, LIST, 2);
    while (volumes_status(b.volumes, 0)->bytes_done < 1000000) /* progress shows before the end */
        turn();
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), 0);
    fake_engine_rule(a.engine, &(struct fake_rule){ RESUME, FAKE_REFUSE, 0, NULL, 1 });
    volumes_set_steps(a.volumes, NULL, 0);
    fails(wait_for_step(), "was lost", true);
    wait_for_requests(&a, RESUME, 2);
    sh("[ ! -e " WHOLE " ]; grep -qx first " DATA "/file");
}

TEST(a_pause_has_a_limit)
{
    a.options.pause_ms = 4000;
    restart(&a);
    hang_while_paused();
    fails(fetch(PAUSED), "within 4s", true);
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), fake_engine_count(a.engine, PAUSE));
}

TEST(a_long_pause_is_given_up_and_tried_again)
{
    b.options.short_pause_ms = 3000;
    restart(&b);
    fake_engine_rule(a.engine, &(struct fake_rule){ .match = LIST, .how = FAKE_HANG, .times = 1 });
    answer_once(&a, LIST, "[" USER(RUNNER, "running") "]");
    succeeds(fetch(PAUSED));
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), 1);
    expect_equal(DATA, WHOLE);
}

TEST(a_pause_lets_an_exec_start_and_holds_further_ones_back)
{
    const struct health_log checks = { 0 };
    struct pauses *p = a.options.pauses;

    ck_assert(pauses_admit_exec(p, RUNNER));
    ck_assert(!pauses_prepare(p, RUNNER, dir, &checks, 1));
    ck_assert(!pauses_admit_exec(p, RUNNER));
    while (!pauses_prepare(p, RUNNER, dir, &checks, 1)) {
        ck_assert(pauses_admit_exec(p, SLEEPER));
        turn();
    }
    while (!pauses_admit_exec(p, RUNNER)) /* the job has ended without a pause */
        turn();
}

static void on_result(void *ctx, const struct volumes_result *r)
{
    ck_assert_msg(r->rc == 0, "%s", r->err.message);
    *(char **)ctx = xstrdup(r->path != NULL ? r->path : "");
}

/* Returns the path in the job's result, to be freed. */
static char *run_job(struct host *h, enum volumes_action action, const char *description)
{
    char *path = NULL;

    (void)volumes_start(h->volumes, &(struct volumes_request){ action, "db", "tmp-1", description,
                                                               .done = on_result, .ctx = &path });
    while (path == NULL)
        turn();
    return path;
}

TEST(the_next_agent_resumes_a_container_and_removes_temporary_copies)
{
    hang_while_paused();
    pid_t pid = fork();

    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        a.options.loop = loop_new(&e);
        (void)volumes_start(
            volumes_new(&a.options, &e),
            &(struct volumes_request){ VOLUMES_SNAPSHOT, "db", .copy_id = "tmp-1" });
        _exit(loop_run(a.options.loop, &e));
    }
    wait_for_requests(&a, LIST, 2);
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), 0);
    sh("mkdir a/skep-copies/kept; [ -d a/skep-copies/tmp-1 ]");
    restart(&a);
    wait_for_requests(&a, RESUME, 1);
    while (access("a/skep-copies/tmp-1", F_OK) == 0)
        turn();
    sh("[ -d a/skep-copies/kept ]");
}

TEST(a_snapshot_can_be_restored_through_a_new_copy)
{
    run_container();
    CLEANUP_FREE char *snapshot = run_job(&a, VOLUMES_SNAPSHOT, NULL);
    CLEANUP_FREE char *empty = run_job(&b, VOLUMES_NEW_COPY, NULL);

    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), 1);
    sh("cp -aT %s %s", snapshot, empty);
    free(run_job(&b, VOLUMES_ACTIVATE, "{\"Labels\":{\"k\":\"v\"}}"));
    expect_equal(DATA, ARRIVED);
    ck_assert_ptr_nonnull(
        strstr(fake_engine_body(b.engine, "POST /volumes/create"), "\"k\":\"v\""));
}

TEST(a_name_with_other_data_is_refused_and_an_empty_one_is_not)
{
    succeeds(fetch(STOPPED));
    create_volume(&b);
    sh("echo mine >" ARRIVED "/own");
    fails(fetch(LIVE), "with other data", false);
    fails(run(&b, ACTION(ACTIVATE), "c1"), "with other data", false);
    fails(run(&b, ACTION(SET_ASIDE), "c1"), "has other data", false);
    sh("rm " ARRIVED "/own");
    succeeds(run(&b, ACTION(ACTIVATE), "c1"));
    expect_equal(DATA, ARRIVED);
}

TEST_LOOP(a_full_disk_is_reported_and_freed, 0, 2)
{
    /* The check before the copy counts bytes, so a lack of inodes strikes in the middle. */
    sh("mount -t tmpfs -o %s none b; mkdir b/volumes; cd " DATA "; seq 200 | xargs touch\n"
       "head -c 2M /dev/urandom >big",
       _i == 0 ? "size=1m" : "nr_inodes=50");
    fails(fetch(LIVE), _i == 0 ? "not enough space for volume db" : "disk became full", false);
    sh("[ ! -e " PARTIAL " ]; [ $(ls " DATA " | wc -l) = 202 ]");
}

TEST(a_copy_leaves_space_for_the_tasks_of_its_host)
{
    sh("mount -t tmpfs -o size=4200k none b; mkdir b/volumes; head -c 4M /dev/urandom >" DATA "/f");
    fails(fetch(LIVE), "not enough space for volume db", false);
    sh("mount -o remount,size=5m b");
    succeeds(fetch(LIVE));
    sh("head -c 900k /dev/zero >b/other"); /* a copy that does not grow needs no space */
    succeeds(fetch(STOPPED));
}

TEST(setting_aside_on_a_full_disk_may_be_tried_again)
{
    sh("mv a/volumes volumes; mount -t tmpfs -o size=1m none a; mv volumes a\n"
       "! cat /dev/zero >a/filler 2>/dev/null");
    fails(run(&a, ACTION(SET_ASIDE), "old"), "No space left", true);
    sh("[ -e " DATA "/file ]; rm a/filler");
    succeeds(run(&a, ACTION(SET_ASIDE), "old"));
    sh("[ ! -e " DATA "/file ]; umount a");
}

TEST(a_volume_goes_only_after_a_container_that_is_being_removed)
{
    for (int i = 0; i < 4; i++)
        answer_once(&a, LIST,
                    "[{\"Id\":\"" RUNNER "\",\"State\":\"removing\",\"Labels\":{\"" LABEL_CLUSTER
                    "\":\"c\"}}]");
    succeeds(run(&a, ACTION(SET_ASIDE), "old"));
    ck_assert_uint_eq(fake_engine_count(a.engine, LIST), 5);
}

TEST(data_that_is_set_aside_is_written_to_disk)
{
    full_syncs = 0;
    succeeds(run(&a, ACTION(SET_ASIDE), "old"));
    ck_assert_uint_eq(full_syncs, 1);
}

TEST(steps_take_only_the_data_that_the_leader_means)
{
    Skep__VolumeMark mark = SKEP__VOLUME_MARK__INIT;

    mark.identity = (char *)"aaaaaaaaaaaaaaaaaaaaaaaaa";
    mark.wanted_generation = 6;
    a.expected = b.expected = &mark;
    fails(run(&a, ACTION(SET_ASIDE), "old"), "other data than", false);
    sh("echo 1 %s 7 0 db >a/volumes/db/skep-identity", mark.identity);
    fails(run(&a, ACTION(SET_ASIDE), "old"), "other data than", false);
    succeeds(fetch(STOPPED));
    ck_assert_uint_eq(status.mark->generation, 7);
    mark.generation = mark.wanted_generation = 8;
    fails(run(&b, ACTION(ACTIVATE), "c1"), "other or earlier data", false);
    fails(run(&a, ACTION(SET_ASIDE), "old"), "other data than", false);
    mark.generation = 7;
    succeeds(run(&a, ACTION(SET_ASIDE), "old"));
}

#define OURS "aaaaaaaaaaaaaaaaaaaaaaaaa"
#define THEIRS "bbbbbbbbbbbbbbbbbbbbbbbbb"

static const struct {
    const char *identity; /* that the leader expects, with a generation of at most 7 */
    uint64_t generation;
    const char *found;
    bool stays;
} removals[] = {
    { OURS, 5, THEIRS " 5 0 db", true },   { OURS, 5, OURS " 8 0 db", true },
    { OURS, 5, "- 0 0 other", false },     { OURS, 5, OURS " 7 0 db", false },
    { OURS, 5, OURS " 1 0 db", false },    { OURS, 5, OURS " 5 0 other", false },
    { OURS, 0, OURS " 8 0 db", false },    { OURS, 5, "- 0 0 db", false },
    { "", 0, THEIRS " 8 0 other", false }, { OURS, 5, "damaged", false },
};

TEST_LOOP(only_the_copy_that_the_leader_means_is_deleted, 0, ARRAY_LEN(removals))
{
    Skep__VolumeMark mark = SKEP__VOLUME_MARK__INIT;

    mark.identity = (char *)removals[_i].identity;
    mark.generation = removals[_i].generation;
    mark.wanted_generation = 7;
    b.expected = &mark;
    sh("mkdir -p " WHOLE "; echo 1 %s >" WHOLE "/../skep-identity", removals[_i].found);
    if (removals[_i].stays) {
        fails(run(&b, ACTION(REMOVE_COPY), "c1"), "other data than", false);
        sh("mv b/skep-copies/c1/whole b/skep-copies/c1/partial");
    }
    succeeds(run(&b, ACTION(REMOVE_COPY), "c1"));
    sh("[ ! -e b/skep-copies/c1 ]");
}

TEST(the_source_says_why_it_cannot_serve)
{
    answer(&a, LIST, 200, "[" USER(RUNNER, "running") "]");
    fails(fetch(STOPPED), "in use by container aaaaaaaaaaaa", true);
    fails(run(&a, ACTION(SET_ASIDE), "old"), "in use by container", true);
    list_step(&a, ACTION(SERVE), LIVE, "");
    list_step(&b, ACTION(FETCH), PAUSED, "c1");
    fails(wait_for_step(), "may not pause", false);
    ck_assert_uint_eq(fake_engine_count(a.engine, PAUSE), 0);
    answer(&a, "GET /volumes/db", 200,
           "{\"Driver\":\"local\",\"Mountpoint\":\"/x\",\"Options\":{\"device\":\"/srv\"}}");
    fails(fetch(LIVE), "outside the engine's folder", false);
    answer(&a, "GET /volumes/db", 404, "{}");
    fails(fetch(LIVE), "on the source: the host's engine has no volume db", false);
    a.options.rsync = b.options.rsync = "/usr/bin/no-rsync";
    restart(&a);
    fails(fetch(LIVE), "on the source: /usr/bin/no-rsync is missing", false);
    restart(&b);
    fails(fetch(LIVE), "install the package rsync", false);
    ck_assert_ptr_null(strstr(error, "on the source"));
}
