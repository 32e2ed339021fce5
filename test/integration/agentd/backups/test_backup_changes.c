/* Backs a volume up night after night with real restic, and compares each restore with the volume.
 * TEST_RESTIC names another restic, and TEST_SEED other changes. */
#include "test/lib/copies_rig.h"

#include <sys/mman.h>

#include "agentd/backups/backups.h"
#include "agentd/part/part.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/text.h"

FILE_NEEDS("root rsync restic");

#define RESTIC "RESTIC_PASSWORD=" REPOSITORY_PASSWORD " bin/real -q --no-cache -r repository "
#define WRITER(state)                                                                              \
    "[{\"Id\":\"" RUNNER "\",\"State\":\"" state "\",\"Mounts\":[{\"Name\":\"db\",\"RW\":true}]}]"
#define BOOT_ID "/proc/sys/kernel/random/boot_id"
#define KEPT "a/skep-copies/tmp-placeholders"
/* `tamper` keeps the size and the modification time. */
#define TOOLS                                                                                      \
    "time=$PWD/time; tamper() { touch -r $1 $time; echo $n | dd status=none conv=notrunc of=$1\n"  \
    "touch -r $time $1; }; swap() { mv $1 swapped; mv $2 $1; mv swapped $2; }; cd " DATA "\n"

enum { OLD_BYTES = 8 << 20 };

static const char *const changes[] = {
    "tamper x/f",
    "tamper y/h",
    "tamper capable; setfattr -n security.capability -v 0sAQAAAgAgAAAAAAAAAAAAAAAAAAA= capable",
    "swap x y",
    "swap x/f y/f",
    "swap x/in y/in",
    "swap x/in kind",
    "echo $n >new$n",
    "echo $n >>x/f; touch -r y/f x/f",
    "cp -a y/f copy; tamper copy; rm y/f; cp -a copy y/f",
    "ln -f x/h name$((n % 2))",
    "rm -f name0 new*",
    "cp -a x/h copy; mv copy x/h",
    "chmod 4$((n % 8))50 y/f; setfattr -n user.n -v $n y/f x",
    "rm -r kind; if [ $((n % 2)) = 0 ]; then echo $n >kind; else ln -s $n kind; fi",
    "mv moving$(ls | sed -n 's/^moving//p') moving$n",
};

static struct arena arena;
static struct engine_state engine = { .files_known = true };
static struct backups_options options;
static struct backups *backups;
static struct prng prng;
static char *parent, *mapped;
static const char *bound_file; /* is backed up instead of the volume */
static unsigned nights, change_count;
static int64_t clock_back_ns;

extern const struct agent_part agent_backups_part;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
typeof(clock_wall_ns) __wrap_clock_wall_ns, __real_clock_wall_ns;

int64_t __wrap_clock_wall_ns(void)
{
    return __real_clock_wall_ns() - clock_back_ns;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static void ignore(void *ctx)
{
    (void)ctx;
}

static void restart_agent(void)
{
    backups_free(backups);
    restart(&a);
    options.volumes = a.volumes;
    backups = backups_new(&options);
}

static void setup(void)
{
    const char *seed = getenv("TEST_SEED");

    setup_on_disk();
    log_set_level(LOG_WARN); /* says why a night has read everything */
    prng_init(&prng, seed != NULL ? strtoull(seed, NULL, 10) : 1);
    /* The script `hook` runs once, just before restic. */
    sh("mkdir bin; ln -s ${TEST_RESTIC:-/usr/bin/restic} bin/real; cat >bin/restic <<END\n"
       "#!/bin/sh\n(cd $PWD; [ ! -e hook ] || { sh -e hook && rm hook; }) >&2\n"
       "exec $PWD/bin/real \"\\$@\"\nEND\nchmod +x bin/restic");
    sh("(cd " DATA "; head -c %d /dev/urandom >old; ln old old2; mkdir -p x/in y/in moving kind\n"
       "for f in x/f y/f x/h y/h x/in/f y/in/f capable mapped; do echo $f 1234 >$f; done; >empty\n"
       "touch -r x/f y/f x/h y/h x/in/f y/in/f; ln x/h y/h2; ln y/h h; echo l >l; ln l moving/l\n"
       "chmod 4755 capable; n=0; cd \"$0\"; " TOOLS "%s)",
       OLD_BYTES, changes[2]);
    make_repository();
    let_files_age();
    ck_assert_int_eq(setenv("PATH", arena_printf(&arena, "%s/bin:/usr/bin:/bin", dir), 1), 0);
    CLEANUP_CLOSE int fd = open(DATA "/mapped", O_RDWR | O_CLOEXEC);

    mapped = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    options = (struct backups_options){ .loop = loop,
                                        .pauses = a.options.pauses,
                                        .engine_state = &engine,
                                        .state_dir = a.state_dir,
                                        .run_dir = a.state_dir,
                                        .engine_socket = a.socket,
                                        .engine_calls = ENGINE_CALLS_EXEC,
                                        .on_status = ignore };
    a.options.quiet_ms = 1;
    parent = (char *)"";
    bound_file = NULL;
    clock_back_ns = 0;
    answer(&a, LIST, 200, WRITER("paused"));
    restart_agent();
}

static void clean_up(void)
{
    (void)munmap(mapped, 1);
    backups_free(TAKE_PTR(backups));
    (void)umount2(BOOT_ID, MNT_DETACH);
    (void)umount2(DATA "/memory", MNT_DETACH);
    (void)umount2("a/skep-copies", MNT_DETACH);
    teardown();
    arena_deinit(&arena);
}

FIXTURE(setup, clean_up);

static void change(const char *script)
{
    sh("n=%u; " TOOLS "%s", 100 + ++change_count, script);
}

static void change_at_random(unsigned count)
{
    while (count-- > 0) {
        uint64_t n = prng_next(&prng) % (ARRAY_LEN(changes) + 2);

        if (n < ARRAY_LEN(changes))
            change(changes[n]);
        else
            ++*mapped;
    }
}

/* This includes the children that have ended. */
static uint64_t read_bytes(void)
{
    CLEANUP_BUF struct buf counts = BUF_INIT(4096);

    ck_assert_int_eq(buf_read_file(&counts, "/proc/self/io", NULL), 0);
    return strtoull(buf_str(&counts) + strlen("rchar: "), NULL, 10);
}

static void begin_backup(void)
{
    Skep__BackupJob *job = MESSAGE_NEW(&arena, backup_job);
    Skep__BackupItem *item = MESSAGE_NEW(&arena, backup_item);

    item->type =
        bound_file != NULL ? SKEP__BACKUP_ITEM__TYPE__FOLDER : SKEP__BACKUP_ITEM__TYPE__VOLUME;
    item->name = (char *)(bound_file != NULL ? bound_file : "db");
    item->path = (char *)"/skep/db";
    job->id = arena_printf(&arena, "%u", ++nights);
    job->parent_id = parent;
    job->access = MESSAGE_NEW(&arena, backup_access);
    job->access->repository = arena_printf(&arena, "%s/repository", dir);
    job->access->password = (char *)REPOSITORY_PASSWORD;
    job->step = MESSAGE_NEW(&arena, backup_step);
    job->step->action = SKEP__BACKUP_STEP__ACTION__UPLOAD;
    job->step->snapshot = MESSAGE_NEW(&arena, backup_snapshot);
    job->step->snapshot->item = item;
    job->step->snapshot->sequence = nights;
    backups_set_jobs(backups, &job, 1);
}

/* Makes and checks a backup, and tells whether it has read the old file. `late` is a change between
 * the live pass and the pause, or NULL. */
static bool night(const char *late)
{
    const unsigned lists = fake_engine_count(a.engine, LIST);
    const uint64_t before = read_bytes();
    const Skep__BackupJobStatus *s = NULL;

    begin_backup();
    if (late != NULL) {
        answer_once(&a, LIST, WRITER("running"));
        wait_for_requests(&a, LIST, lists + 1);
        change(late);
        ++*mapped;
    }
    while ((s = backups_report(backups, &arena)->statuses[0])->state ==
           SKEP__BACKUP_STEP__STATE__RUNNING)
        turn();
    const bool has_read = read_bytes() - before >= OLD_BYTES;

    succeeds(s->error);
    parent = arena_strdup(&arena, s->snapshots[0]->id);
    sh("rm -rf out; " RESTIC "restore --no-lock --target out %s >/dev/null", parent);
    if (bound_file != NULL)
        sh("cmp %s out/skep/db", bound_file);
    else
        expect_equal(DATA, "out/skep/db");
    sh("[ ! -d " KEPT " ] || ! find " KEPT " -type f -exec cat {} + | tr -d '\\0' | grep -q ''");
    return has_read;
}

TEST(random_changes_are_stored_and_the_rest_is_not_read)
{
    ck_assert(night(NULL)); /* in place */
    for (unsigned i = 0; i < 8; i++) {
        const bool is_quiet = i % 4 == 3;
        const unsigned lists = fake_engine_count(a.engine, LIST);

        change_at_random(4);
        if (i % 2 == 1)
            let_files_age();
        if (!is_quiet)
            change("echo $n >busy");
        if (i == 5)
            restart_agent(); /* removes the placeholders */
        ck_assert_msg(!night(is_quiet ? NULL : changes[prng_next(&prng) % ARRAY_LEN(changes)]),
                      "night %u has read everything", i);
        ck_assert(is_quiet == (fake_engine_count(a.engine, LIST) == lists));
    }
}

TEST(a_late_change_of_a_placeholder_is_stored_with_all_its_names)
{
    ++*mapped; /* a write to a page that is still dirty would leave no stamp */
    let_files_age();
    change("echo $n >busy");
    ck_assert(night(NULL));
    change("echo $n >busy");
    ck_assert(!night("tamper x/f; mv moving a; swap x/in y/in"));
}

static bool busy_night(void)
{
    change("echo $n >busy");
    return night(NULL);
}

/* Plain restic must not take a rejected snapshot for a backup. */
static void expect_one_complete(void)
{
    sh("[ $(" RESTIC "snapshots --no-lock --json --tag complete,sequence=%u |"
       " grep -o short_id | wc -l) = 1 ]",
       nights);
}

TEST(a_rejected_snapshot_loses_its_tag)
{
    ck_assert(busy_night());
    sh("touch " KEPT "/*/*/x/f");
    ck_assert(busy_night());
    expect_one_complete();
    /* Now restic itself reports an error, but it still makes a snapshot. */
    sh("rm -r $(find repository/data -type f -size +1M); " RESTIC "rebuild-index >/dev/null 2>&1");
    ck_assert(busy_night());
    expect_one_complete();
}

TEST(a_single_bound_file_is_read_only_when_it_has_changed)
{
    bound_file = arena_printf(&arena, "%s/single", dir);
    answer(&a, "GET /volumes?", 200, "{\"Volumes\":[]}");
    sh("cp " DATA "/old single");
    ck_assert(night(NULL));
    let_files_age();
    ck_assert(night(NULL)); /* it was too new to be trusted */
    ck_assert(!night(NULL));
    restart_agent();
    ck_assert(!night(NULL));
    change("tamper $OLDPWD/single");
    ck_assert(night(NULL));
    restart_agent();
    change("tamper $OLDPWD/single");
    ck_assert(night(NULL));
}

TEST(files_from_the_future_are_read)
{
    ck_assert(busy_night());
    clock_back_ns = 3600 * TEXT_NS_PER_S;
    change("tamper x/f");
    ck_assert(busy_night());
    change("tamper x/f");
    clock_back_ns = 0;
    ck_assert(busy_night());
    ck_assert(!busy_night());
}

TEST(zeros_are_not_stored_when_the_parent_or_the_cache_fails)
{
    ck_assert(busy_night());
    sh(RESTIC "forget %s >/dev/null; rm -rf %s/restic-cache", parent, a.state_dir);
    ck_assert(busy_night());
    /* The parent is unreadable or lacks the files, and restic says nothing of it. */
    sh("cd repository/snapshots; for f in %s*; do echo damage >$f; done; rm -rf %s/restic-cache",
       parent, a.state_dir);
    ck_assert(busy_night());
    /* After a slow first attempt the volume is quiet, so it is read in place and without
     * placeholders. */
    ck_assert(!busy_night());
    sh("touch " KEPT "/*/%.8s/x/f", parent);
    ck_assert(busy_night());
    sh("rm -r $(find repository/data -type f -size +1M); " RESTIC "rebuild-index >/dev/null 2>&1");
    ck_assert(busy_night());
    sh("truncate -s -24 %s/backup-ledgers/*", a.state_dir);
    ck_assert(busy_night());
    ck_assert(!busy_night());
}

/* The changed file gets its former inode, so restic skips it, and reads a placeholder instead. */
TEST(a_skipped_change_does_not_make_up_for_a_placeholder_that_was_read)
{
    ck_assert(busy_night());
    sh("ln " KEPT "/*/*/x/f held; cat >hook <<'END'\n"
       "f=$(find a/skep-copies -path '*/0/x/f'); cp -p $f held; mv held $f; touch "
       "${f%%f}in/f\nEND");
    change("tamper x/f");
    ck_assert(busy_night());
    sh("[ ! -e hook ]");
}

TEST(nothing_is_trusted_after_a_boot_a_move_or_a_backup_that_did_not_count)
{
    ck_assert(busy_night());
    char *counted = parent;

    change("tamper x/f");
    let_files_age();
    ck_assert(!busy_night());
    parent = counted;
    ck_assert(busy_night());
    sh("[ $(ls -d " KEPT "/*/* | wc -l) = 1 ]; echo other >boot; mount --bind boot " BOOT_ID);
    ck_assert(busy_night());
    agent_backups_part.let_go(&(struct agent){ .backups = backups }, "mirror");
    ck_assert(busy_night());
    change("tamper y/f; cp -a . ../moved; rm -r ./*; mv ../moved/* .; rmdir ../moved");
    ck_assert(busy_night());
}

TEST(an_interrupted_backup_costs_no_reading_and_the_cache_goes_with_the_repository)
{
    const uint64_t day_ms = 24 * 3600 * 1000;

    ck_assert(busy_night());
    change("tamper x/f");
    sh("echo 'touch begun; sleep 600' >hook");
    begin_backup();
    while (access("begun", F_OK) < 0)
        turn();
    restart_agent();
    sh("rm hook");
    ck_assert(!busy_night());
    backups_sweep(backups, true, loop_now_ms(loop) + day_ms);
    sh("ls " KEPT "/*/*/old %s/backup-ledgers/* >/dev/null", a.state_dir);
    backups_sweep(backups, false, loop_now_ms(loop) + day_ms + day_ms / 2);
    while (access(KEPT, F_OK) == 0)
        turn();
    sh("rmdir %s/backup-ledgers", a.state_dir);
}

TEST(only_the_changes_need_room_and_a_file_in_memory_is_always_read)
{
    sh("mkdir -p a/skep-copies " DATA "/memory; mount -t tmpfs -o size=4M none a/skep-copies\n"
       "mount -t tmpfs none " DATA "/memory; echo m >" DATA "/memory/f");
    CLEANUP_CLOSE int fd = open(DATA "/memory/f", O_RDWR | O_CLOEXEC);

    (void)munmap(mapped, 1);
    mapped = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    ++*mapped;
    ck_assert(night(NULL)); /* in place, with a pause */
    let_files_age();
    ck_assert(!night(NULL));
    sh("ls " KEPT "/*/*/old >/dev/null");
    ++*mapped;
    ck_assert(!night(NULL));
}
