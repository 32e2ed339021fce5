/* Tests copies of volumes against what a host's disk may hold: unusual files, file systems and data
 * folders, and data that is not the expected one. */
#include "test/lib/copies_rig.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/syscall.h>

FILE_NEEDS("root rsync setfacl setfattr");

/* The survey lists only copies whose ids have the cluster's form. */
#define COPY "ccccccccccccccccccccccccc"
#define OURS "aaaaaaaaaaaaaaaaaaaaaaaaa"
#define THEIRS "bbbbbbbbbbbbbbbbbbbbbbbbb"

static atomic_bool lacks_exchange;
static atomic_int renames_left = -1; /* of the states of a copy; negative: no limit */

/* These two take the place of the C library's functions, to act as OpenZFS before 2.2 does, and to
 * stop a job where a crash could. */
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
int renameat2(int from_fd, const char *from, int to_fd, const char *to, unsigned flags)
{
    if (flags == 0 || !lacks_exchange)
        return (int)syscall(SYS_renameat2, from_fd, from, to_fd, to, flags);
    errno = EINVAL;
    return -1;
}

int rename(const char *from, const char *to)
{
    const char *name = strrchr(to, '/');
    bool of_state = name != NULL && strstr("/whole /partial /former", name) != NULL;

    if (of_state && renames_left == 0) {
        errno = EIO;
        return -1;
    }
    renames_left -= of_state;
    return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

static void on_result(void *ctx, const struct volumes_result *r)
{
    if (r->survey != NULL && r->survey->copy_count == 1)
        (void)snprintf(error, sizeof(error), "generation %d",
                       (int)r->survey->copies[0].mark.generation);
    else
        (void)snprintf(error, sizeof(error), "%s", r->err.message);
    *(bool *)ctx = true;
}

/* Returns the job's error, or the generation of the copy that a survey has found. */
static const char *run_job(struct host *h, struct volumes_request q)
{
    bool done = false;

    q.done = on_result;
    q.ctx = &done;
    skep__volume_step_status__init(&status);
    (void)volumes_start(h->volumes, &q);
    while (!done)
        turn();
    return error;
}

static const char *survey(struct host *h)
{
    const struct volume_list none = { 0 };

    return run_job(h, (struct volumes_request){ VOLUMES_SURVEY, .list = &none });
}

/* Takes the snapshot of a backup, from the volume or from a copy. */
static const char *snapshot(struct host *h, const char *copy_id)
{
    return run_job(h, (struct volumes_request){ VOLUMES_SNAPSHOT, "db", "tmp-1",
                                                .other_id = copy_id, .expected = h->expected });
}

/* Gives the source a mark, and writes the same into its file. */
static void set_source(const char *identity, unsigned generation)
{
    const struct mark m = { id_from_str(identity), generation, .volume = "db" };

    ck_assert_int_eq(mark_write(DATA, DATA, &m, &e), 0);
    sh("echo %s %u >" DATA "/file", identity, generation);
}

static void expect_mark(struct host *h, const char *identity, unsigned generation)
{
    static Skep__VolumeMark marks[] = { SKEP__VOLUME_MARK__INIT, SKEP__VOLUME_MARK__INIT };

    h->expected = &marks[h == &b];
    h->expected->identity = (char *)identity;
    h->expected->generation = generation;
}

static const char *refresh(void)
{
    list_step(&a, ACTION(SERVE), PAUSED, "");
    list_step(&b, ACTION(FETCH), PAUSED, COPY);
    return wait_for_step();
}

/* ---- files ---- */

FIXTURE(setup_in_memory, teardown);

TEST(sockets_and_devices_keep_their_modes)
{
    (void)umask(077); /* as in agentd */
    ck_assert_int_eq(mknod(DATA "/socket", S_IFSOCK, 0), 0);
    sh("cd " DATA "; chmod 755 socket; mknod -m 644 char c 1 3; mknod -m 660 block b 7 200\n"
       "mkfifo -m 622 pipe; ln socket linked; mkdir acl; cp -a socket char acl\n"
       "chown 70:71 acl/*; chmod 6777 acl/*; setfacl -m g:99:rx acl/socket\n"
       "setfacl -d -m g:99:rx acl");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    succeeds(fetch(LIVE));
    sh("cd " DATA "; chmod 606 socket char block pipe; chmod o-w acl/*");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    succeeds(snapshot(&a, NULL));
    expect_equal(DATA, "a/skep-copies/tmp-1/whole/_data");
    succeeds(snapshot(&b, "c1"));
    expect_equal(DATA, "b/skep-copies/tmp-1/partial/_data");
}

/* Sets $n to a name of 255 bytes. */
#define LONG_NAME "n=$(printf '語%%.0s' $(seq 85)); "

TEST(long_names_outside_ascii_are_kept)
{
    ck_assert_int_eq(mknod(DATA "/socket", S_IFSOCK | 0755, 0), 0);
    sh(LONG_NAME "cd " DATA "; mkdir -p $n/$n/$n s l; truncate -s 1M $n/$n/$n/$n; mv socket s/$n\n"
                 "ln -s $n l/$n; echo >$(printf '\\377%%.0s' $(seq 255))");
    succeeds(fetch(LIVE));
    sh(LONG_NAME "cd " DATA "; echo end >>$n/$n/$n/$n; ln -sfn ../$n l/$n");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
}

static const struct {
    const char *change, *named;
} differences[] = {
    { "echo >d/stray", "at /d/stray;" },
    { "echo more >>d/f", "at /d/f;" },
    { "chown 7 d", "at /d;" },
    { "rm d/f; touch -d @1000 d", "at /d;" },
    { "chmod 711 .", "at /;" },
    { "echo >$n/$n/end", "語語/end; a process outside its containers may be writing to it" },
    { "echo >\"$(printf 'a\\033b')\"", "at /a b;" },
};

TEST_LOOP(an_error_names_the_first_path_that_differs, 0, ARRAY_LEN(differences))
{
    sh(LONG_NAME "cd " DATA "; mkdir -p d $n/$n; echo >d/f; touch -d @1000 d\n"
                 "seq %d | xargs touch",
       _i == 0 ? 5000 : 1); /* more than one listing holds */
    run_container();
    start_fetch(PAUSED);
    /* The source cannot end the pass before its engine has answered, in a later turn. */
    wait_for_requests(&a, LIST, 2);
    sh(LONG_NAME "cd " PARTIAL "; %s", differences[_i].change);
    fails(wait_for_step(), differences[_i].named, true);
    sh("[ ! -e " WHOLE " ]");
}

/* ---- file systems and data folders ---- */

TEST(a_copy_is_refreshed_without_rename_exchange)
{
    lacks_exchange = true;
    for (unsigned generation = 1; generation <= 3; generation++) {
        set_source(OURS, generation);
        succeeds(fetch(PAUSED));
        expect_equal(DATA, WHOLE);
    }
    sh("grep -q ' 2' " PARTIAL "/file; [ $(ls b/skep-copies/c1 | wc -l) = 2 ]");
}

/* Stops before each of the three renames, and then comes first with each kind of job. */
TEST_LOOP(a_copy_survives_a_crash_between_the_renames, 0, 9)
{
    int renames = _i % 3, first_job = _i / 3, generation = renames == 2 ? 2 : 1;

    lacks_exchange = true;
    set_source(OURS, 1);
    succeeds(refresh());
    set_source(OURS, 2);
    renames_left = renames;
    fails(refresh(), "Input/output error", false);
    restart(&b);
    renames_left = -1;
    if (first_job == 0) {
        ck_assert_str_eq(survey(&b), generation == 2 ? "generation 2" : "generation 1");
    } else if (first_job == 1) {
        set_source(THEIRS, 3);
        fails(refresh(), "has other data", false);
        set_source(OURS, generation = 3);
        succeeds(refresh());
    }
    succeeds(run(&b, ACTION(ACTIVATE), COPY));
    sh("grep -qx '" OURS " %d' " ARRIVED "/file", generation);
}

/* Moves the engine's data folder while its agent runs. */
static void move_root(struct host *h, const char *root)
{
    static char infos[2][512], volumes[2][512];
    char *info = infos[h == &b], *volume = volumes[h == &b];

    sh("mkdir -p %s; cp -aT %s %s; rm -r %s", root, h->name, root, h->name);
    h->name = root;
    (void)snprintf(info, sizeof(infos[0]), "{\"DockerRootDir\":\"%s/%s\"}", dir, root);
    (void)snprintf(volume, sizeof(volumes[0]),
                   "{\"Driver\":\"local\",\"Mountpoint\":\"%s/%s/volumes/db/_data\"}", dir, root);
    answer(h, "GET /info", 200, info);
    if (h == &a) {
        answer(h, "GET /volumes/db", 200, volume);
    } else {
        free(h->volume);
        h->volume = xstrdup(volume);
    }
}

TEST(copies_follow_a_change_of_the_data_root)
{
    set_source(OURS, 1);
    succeeds(refresh());
    move_root(&b, "larger");
    set_source(OURS, 2);
    move_root(&a, "engine/20.10"); /* only looks like the folder of a userns-remap */
    succeeds(refresh());
    ck_assert_str_eq(survey(&b), "generation 2");
    succeeds(run(&b, ACTION(ACTIVATE), COPY));
    expect_equal("engine/20.10/volumes/db/_data", "larger/volumes/db/_data");
}

TEST(engines_must_have_the_same_userns_remap)
{
    sh("chgrp 5000 a");
    move_root(&a, "x/4000.5000");
    fails(refresh(), "differ in userns-remap", false);
    succeeds(snapshot(&a, NULL));
    sh("chgrp 5000 b");
    move_root(&b, "y/6000.5000");
    fails(refresh(), "differ in userns-remap", false);
    move_root(&b, "y/4000.5000");
    succeeds(refresh());
}

/* ---- marks ---- */

TEST(only_the_expected_volume_is_read)
{
    expect_mark(&a, OURS, 2);
    fails(fetch(LIVE), "replaced by another volume", false);
    set_source(THEIRS, 2);
    fails(fetch(LIVE), "replaced by another volume", false);
    fails(snapshot(&a, NULL), "replaced by another volume", false);
    set_source(OURS, 1);
    fails(fetch(LIVE), "set back to an earlier state", false);
    sh("[ ! -e " PARTIAL "/file ]");
    set_source(OURS, 2);
    a.expected->wanted_generation = 3;
    succeeds(fetch(STOPPED));
    ck_assert_uint_eq(mark_read(DATA).generation, 3);
    ck_assert_uint_eq(mark_read(WHOLE).generation, 3);
    sh("rm " DATA "/file");
    a.expected->filled = a.expected->has_copy = true;
    fails(fetch(STOPPED), "has lost its files", false);
}

TEST(a_copy_is_not_replaced_by_other_or_earlier_data)
{
    succeeds(fetch(PAUSED)); /* has no mark, like a copy of version 0.3.0 */
    set_source(OURS, 2);
    succeeds(fetch(PAUSED));
    set_source(THEIRS, 3);
    fails(fetch(PAUSED), "has other data than its source", false);
    set_source(OURS, 1);
    fails(fetch(STOPPED), "has later data than its source", false);
    mark_remove(DATA);
    fails(fetch(PAUSED), "has other data than its source", false);
    sh("grep -qx '" OURS " 2' " WHOLE "/file");
}

TEST(only_the_expected_copy_is_backed_up_or_activated)
{
    set_source(OURS, 2);
    succeeds(fetch(STOPPED));
    expect_mark(&b, THEIRS, 0);
    fails(snapshot(&b, "c1"), "data than the cluster has recorded", false);
    fails(run(&b, ACTION(ACTIVATE), "c1"), "data than the cluster has recorded", false);
    ck_assert_uint_eq(b.creates, 0);
    expect_mark(&b, OURS, 0);
    succeeds(snapshot(&b, "c1"));
    succeeds(run(&b, ACTION(ACTIVATE), "c1"));
    fails(run(&b, ACTION(SET_ASIDE), "old"), "has other data", false);
    b.expected->wanted_generation = 2;
    succeeds(run(&b, ACTION(SET_ASIDE), "old"));
    const struct mark kept = mark_read("b/skep-copies/old/whole/_data");

    ck_assert_str_eq(kept.identity.s, OURS);
    ck_assert_uint_eq(kept.generation, 2);
}
