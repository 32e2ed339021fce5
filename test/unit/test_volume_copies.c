/* Copies volumes between two nodes with real TLS, real rsync and real folders. Only the engines are
 * stand-ins, whose answers follow those folders. Needs root, as agentd does. */
#include "agentd/volumes/volumes.h"

#include <check.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/log.h"
#include "test/lib/fake_engine.h"
#include "test/lib/tmpdir.h"
#include "test/lib/transfer_rig.h"

#define HEX16 "0123456789abcdef"
#define RUNNER "aaaaaaaaaaaaaaaa" HEX16 HEX16 HEX16
#define SLEEPER "bbbbbbbbbbbbbbbb" HEX16 HEX16 HEX16
#define USER(id, state) "{\"Id\":\"" id "\",\"State\":\"" state "\"}"
#define LIST "GET /containers/json"
#define PAUSE "POST /containers/" RUNNER "/pause"
#define RESUME "POST /containers/" RUNNER "/unpause"
#define ACTION(name) SKEP__VOLUME_STEP__ACTION__##name
#define LIVE SKEP__VOLUME_STEP__CONSISTENCY__LIVE
#define PAUSED SKEP__VOLUME_STEP__CONSISTENCY__PAUSED
#define STOPPED SKEP__VOLUME_STEP__CONSISTENCY__STOPPED

/* Paths below the test's folder. */
#define DATA "a/volumes/db/_data"
#define ARRIVED "b/volumes/db/_data"
#define WHOLE "b/skep-copies/c1/whole/_data"
#define PARTIAL "b/skep-copies/c1/partial/_data"

struct host {
    const char *name;
    char *socket, *state_dir, *info, *volume;
    struct fake_engine *engine;
    unsigned creates, deletes;
    struct volumes_options options;
    struct volumes *volumes;
};

static char *dir;
static struct loop *loop;
static struct pki pki;
static struct host a, b;
static struct rig_grant grant;
static uint16_t port;
static int port_fd, start_fd;
static Skep__VolumeStepStatus status; /* of the last step that ended */
static char error[ERR_MESSAGE_BYTES_MAX];
static struct err e;
static atomic_uint full_syncs;

/* Takes the place of the C library's function, to count the calls. */
int syncfs(int fd)
{
    full_syncs++;
    return (int)syscall(SYS_syncfs, fd);
}

PRINTF(1, 2) static void sh(const char *format, ...)
{
    char script[4096];
    va_list args;
    pid_t pid = 0;
    int result = -1;

    va_start(args, format);
    ck_assert_int_lt(vsnprintf(script, sizeof(script), format, args), (int)sizeof(script));
    va_end(args);
    const char *const argv[] = { "sh", "-ec", "cd \"$0\"; eval \"$1\"", dir, script, NULL };
    ck_assert_int_eq(posix_spawnp(&pid, "sh", NULL, NULL, (char *const *)argv, environ), 0);
    ck_assert_int_eq(waitpid(pid, &result, 0), pid);
    ck_assert_msg(result == 0, "failed: %s", script);
}

/* Compares contents and all metadata, with other programs than rsync. */
static void expect_equal(const char *x, const char *y)
{
    sh("show() (cd $1; find . -printf '%%p %%y %%m %%U %%G %%T@ %%n %%l\\n' | sort\n"
       "  find . -type f -exec md5sum {} + | sort\n"
       "  find . | sort | xargs -d '\\n' getfattr -h -d -m - -e hex)\n"
       "show %s >x.txt; show %s >y.txt; diff x.txt y.txt",
       x, y);
}

static void answer(struct host *h, const char *match, unsigned code, const char *body)
{
    fake_engine_rule(h->engine, &(struct fake_rule){ match, FAKE_ANSWER, code, body, 0 });
}

static void answer_once(struct host *h, const char *match, const char *body)
{
    fake_engine_rule(h->engine, &(struct fake_rule){ match, FAKE_ANSWER, 200, body, 1 });
}

static void create_volume(struct host *h)
{
    sh("mkdir -p %s/volumes/db/_data", h->name);
    answer(h, "GET /volumes/db", 200, h->volume);
}

static void follow_requests(struct host *h)
{
    for (; h->deletes < fake_engine_count(h->engine, "DELETE /volumes/db"); h->deletes++) {
        sh("rm -r %s/volumes/db", h->name);
        answer(h, "GET /volumes/db", 404, "{}");
    }
    for (; h->creates < fake_engine_count(h->engine, "POST /volumes/create"); h->creates++)
        create_volume(h);
}

static void turn(void)
{
    ck_assert_int_eq(loop_run_once(loop, 10, &e), 0);
    follow_requests(&a);
    follow_requests(&b);
}

static void on_status(void *ctx, const Skep__VolumeStepStatus *s)
{
    (void)ctx;
    if (s->state == SKEP__VOLUME_STEP_STATUS__STATE__RUNNING || strcmp(s->id, "serve") == 0)
        return;
    status = *s;
    (void)snprintf(error, sizeof(error), "%s", s->error);
}

static void restart(struct host *h)
{
    volumes_free(h->volumes);
    h->volumes = volumes_new(&h->options, &e);
    ck_assert_ptr_nonnull(h->volumes);
}

static void host_init(struct host *h, const char *name, uint64_t node)
{
    const struct transfer_options o = { .loop = loop, .port = port, .silence_ms = 60 * 1000 };

    *h = (struct host){
        .name = name,
        .socket = xasprintf("/proc/self/cwd/%s.sock", name), /* short enough for a socket */
        .state_dir = xasprintf("%s/%s.state", dir, name),
        .info = xasprintf("{\"DockerRootDir\":\"%s/%s\"}", dir, name),
        .volume = xasprintf("{\"Driver\":\"local\",\"Mountpoint\":\"%s/%s/volumes/db/_data\","
                            "\"Labels\":{\"of\":\"%s\"},\"Options\":{\"size\":\"1G\"}}",
                            dir, name, name),
    };
    sh("mkdir -p %s/volumes %s.state", name, name);
    h->engine = fake_engine_new(loop, h->socket);
    answer(h, "GET /info", 200, h->info);
    answer(h, LIST, 200, "[]");
    answer(h, "POST /", 200, "{}");
    answer(h, "DELETE /", 200, "{}");
    h->options = (struct volumes_options){ .loop = loop,
                                           .transfer = transfer_rig_node(&pki, node, &o),
                                           .pauses = pauses_new(h->state_dir),
                                           .short_pause_ms = UINT32_MAX,
                                           .engine_socket = h->socket,
                                           .state_dir = h->state_dir,
                                           .long_pass_ms = UINT32_MAX,
                                           .on_status = on_status };
    restart(h);
}

static void host_deinit(struct host *h)
{
    fake_engine_free(h->engine); /* first, because no loop would answer the jobs' last calls */
    volumes_free(h->volumes);
    pauses_free(h->options.pauses);
    transfer_free(h->options.transfer);
    free(h->socket);
    free(h->state_dir);
    free(h->info);
    free(h->volume);
}

static void set_up(bool in_memory)
{
    log_set_level(LOG_ERROR);
    char *made = tmpdir_new();

    dir = realpath(made, NULL);
    free(made);
    /* Mounts go away with the test. */
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL), 0);
    if (in_memory)
        ck_assert_int_eq(mount("none", dir, "tmpfs", 0, NULL), 0);
    start_fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_eq(chdir(dir), 0);
    loop = loop_new(&e);
    pki = pki_new(1);
    port_fd = transfer_rig_port(&port);
    transfer_rig_grant(&grant, "g1", 1, 2);
    host_init(&a, "a", 1);
    host_init(&b, "b", 2);
    create_volume(&a);
    sh("echo first >" DATA "/file");
}

static void setup_on_disk(void)
{
    set_up(false);
}

/* Syncing a disk takes long while other tests write to it. */
static void setup_in_memory(void)
{
    set_up(true);
}

static void teardown(void)
{
    host_deinit(&a);
    host_deinit(&b);
    loop_free(loop);
    pki_free(&pki);
    (void)close(port_fd);
    sh("if mountpoint -q b; then umount b; fi; rm -rf ./*");
    ck_assert_int_eq(fchdir(start_fd), 0);
    (void)close(start_fd);
    (void)umount2(dir, MNT_DETACH); /* if it is in memory */
    tmpdir_remove(dir);
}

/* ---- steps ---- */

static void list_step(struct host *h, Skep__VolumeStep__Action action,
                      Skep__VolumeStep__Consistency consistency, const char *copy_id)
{
    static unsigned count;
    Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT, *list = &step;
    char id[16] = "serve";

    if (action != ACTION(SERVE))
        (void)snprintf(id, sizeof(id), "%u", ++count);
    step.id = id;
    step.action = action;
    step.volume = (char *)"db";
    step.copy_id = (char *)copy_id;
    step.grant = &grant.grant;
    step.consistency = consistency;
    skep__volume_step_status__init(&status);
    volumes_set_steps(h->volumes, NULL, 0);
    volumes_set_steps(h->volumes, &list, 1);
}

/* Returns the error of the step; "" if it succeeded. */
static const char *wait_for_step(void)
{
    while (status.state == SKEP__VOLUME_STEP_STATUS__STATE__RUNNING)
        turn();
    ck_assert_int_eq(status.state == SKEP__VOLUME_STEP_STATUS__STATE__DONE, error[0] == '\0');
    return error;
}

static const char *run(struct host *h, Skep__VolumeStep__Action action, const char *copy_id)
{
    list_step(h, action, LIVE, copy_id);
    return wait_for_step();
}

static void start_fetch(Skep__VolumeStep__Consistency consistency)
{
    list_step(&a, ACTION(SERVE), consistency, "");
    list_step(&b, ACTION(FETCH), consistency, "c1");
}

static const char *fetch(Skep__VolumeStep__Consistency consistency)
{
    start_fetch(consistency);
    return wait_for_step();
}

static void succeeds(const char *message)
{
    ck_assert_msg(message[0] == '\0', "%s", message);
}

static void fails(const char *message, const char *text, bool retry)
{
    ck_assert_msg(strstr(message, text) != NULL, "\"%s\" lacks \"%s\"", message, text);
    ck_assert_int_eq(status.retry, retry);
}

static void wait_for_requests(struct host *h, const char *match, unsigned count)
{
    while (fake_engine_count(h->engine, match) < count)
        turn();
}

/* Lets a container run on host a, which the next pass pauses. */
static void run_container(void)
{
    answer(&a, LIST, 200, "[" USER(RUNNER, "paused") "]");
    answer_once(&a, LIST, "[" USER(RUNNER, "running") "]");
}

/* Stamps are kept only for files whose last change is some seconds old. */
static void let_files_age(void)
{
    sh("sleep 3.1");
}

START_TEST(a_move_keeps_all_metadata)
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
END_TEST

START_TEST(changes_that_keep_size_and_time_are_copied)
{
    sh("cd " DATA "; mkdir x y; echo 1 >x/f; echo 2 >y/f; echo 3 >one; ln one two; echo 4 >same\n"
       "echo 5 >mapped; touch -d @1000 file x/f y/f one");
    CLEANUP_CLOSE int fd = open(DATA "/mapped", O_RDWR | O_CLOEXEC);
    char *mapped = mmap(NULL, 1, PROT_WRITE, MAP_SHARED, fd, 0);

    ck_assert_ptr_ne(mapped, MAP_FAILED);
    mapped[0] = '6';
    if (_i == 1)
        let_files_age();
    succeeds(fetch(LIVE));
    mapped[0] = '7';
    ck_assert_int_eq(munmap(mapped, 1), 0);
    sh("stat -c %%z " PARTIAL "/same >before; cd " DATA "; echo other >file; mv x z; mv y x\n"
       "mv z y; rm two; echo 8 >two; touch -d @1000 file two");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    if (_i == 1) /* on a disk, an unchanged file is not touched */
        sh("[ $(stat -f -c %%T .) = tmpfs ] || stat -c %%z " WHOLE "/same | cmp - before");
}
END_TEST

START_TEST(only_a_move_of_many_files_syncs_the_whole_file_system)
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
END_TEST

START_TEST(a_long_live_pass_is_followed_by_another)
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
END_TEST

START_TEST(a_link_in_the_copy_does_not_lead_out_of_it)
{
    sh("mkdir outside; echo kept >outside/f; ln -s \"$PWD/outside\" " DATA "/d");
    succeeds(fetch(LIVE));
    sh("[ -L " PARTIAL "/d ]; rm " DATA "/d; mkdir " DATA "/d; echo new >" DATA "/d/f");
    succeeds(fetch(STOPPED));
    expect_equal(DATA, WHOLE);
    sh("grep -q kept outside/f");
    fails(run(&b, ACTION(REMOVE_COPY), "../volumes"), "not a valid id", false);
}
END_TEST

static void on_failure(void *ctx, const struct volumes_result *r)
{
    (void)ctx;
    (void)snprintf(error, sizeof(error), "%s", r->rc < 0 ? r->err.message : "no error");
}

START_TEST(the_sending_program_sees_only_the_volume_and_cannot_change_it)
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
END_TEST

START_TEST(a_standby_stays_usable_when_a_refresh_fails)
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
END_TEST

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

START_TEST(a_copy_is_not_complete_if_a_container_ran_during_the_pause)
{
    answer(&a, LIST, 200, pauses[_i].after);
    answer_once(&a, LIST, pauses[_i].before);
    if (pauses[_i].consistent)
        succeeds(fetch(PAUSED));
    else
        fails(fetch(PAUSED), "did not confirm", true);
    ck_assert_int_eq(access(WHOLE, F_OK) == 0, pauses[_i].consistent);
}
END_TEST

/* The second round has an rsync that claims to be old, and that fails where an old one is wrong. */
START_TEST(a_file_whose_end_became_zeros_loses_its_old_data)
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
END_TEST

/* Lets a pass hang at its end, while its container is paused. */
static void hang_while_paused(void)
{
    fake_engine_rule(a.engine, &(struct fake_rule){ .match = LIST, .how = FAKE_HANG });
    answer_once(&a, LIST, "[" USER(RUNNER, "running") "]");
}

START_TEST(a_container_is_resumed_when_the_source_gives_up)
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
END_TEST

START_TEST(a_pause_has_a_limit)
{
    a.options.pause_ms = 4000;
    restart(&a);
    hang_while_paused();
    fails(fetch(PAUSED), "within 4s", true);
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), fake_engine_count(a.engine, PAUSE));
}
END_TEST

START_TEST(a_long_pause_is_given_up_and_tried_again)
{
    b.options.short_pause_ms = 3000;
    restart(&b);
    fake_engine_rule(a.engine, &(struct fake_rule){ .match = LIST, .how = FAKE_HANG, .times = 1 });
    answer_once(&a, LIST, "[" USER(RUNNER, "running") "]");
    succeeds(fetch(PAUSED));
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), 1);
    expect_equal(DATA, WHOLE);
}
END_TEST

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

START_TEST(the_next_agent_resumes_a_container_and_removes_temporary_copies)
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
END_TEST

START_TEST(a_snapshot_can_be_restored_through_a_new_copy)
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
END_TEST

START_TEST(a_name_with_other_data_is_refused_and_an_empty_one_is_not)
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
END_TEST

START_TEST(a_full_disk_is_reported_and_freed)
{
    /* The check before the copy counts bytes, so a lack of inodes strikes in the middle. */
    sh("mount -t tmpfs -o %s none b; mkdir b/volumes; cd " DATA "; seq 200 | xargs touch\n"
       "head -c 2M /dev/urandom >big",
       _i == 0 ? "size=1m" : "nr_inodes=50");
    fails(fetch(LIVE), _i == 0 ? "not enough space for volume db" : "disk became full", false);
    sh("[ ! -e " PARTIAL " ]; [ $(ls " DATA " | wc -l) = 202 ]");
}
END_TEST

START_TEST(a_copy_leaves_space_for_the_tasks_of_its_host)
{
    sh("mount -t tmpfs -o size=4200k none b; mkdir b/volumes; head -c 4M /dev/urandom >" DATA "/f");
    fails(fetch(LIVE), "not enough space for volume db", false);
    sh("mount -o remount,size=5m b");
    succeeds(fetch(LIVE));
    sh("head -c 900k /dev/zero >b/other"); /* a copy that does not grow needs no space */
    succeeds(fetch(STOPPED));
}
END_TEST

START_TEST(setting_aside_on_a_full_disk_may_be_tried_again)
{
    sh("mv a/volumes volumes; mount -t tmpfs -o size=1m none a; mv volumes a\n"
       "! cat /dev/zero >a/filler 2>/dev/null");
    fails(run(&a, ACTION(SET_ASIDE), "old"), "No space left", true);
    sh("[ -e " DATA "/file ]; rm a/filler");
    succeeds(run(&a, ACTION(SET_ASIDE), "old"));
    sh("[ ! -e " DATA "/file ]; umount a");
}
END_TEST

START_TEST(the_source_says_why_it_cannot_serve)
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
END_TEST

START_TEST(a_copy_that_differs_from_the_listing_is_not_complete)
{
    run_container();
    start_fetch(PAUSED);
    /* The source cannot end the pass before its engine has answered, in a later turn. */
    wait_for_requests(&a, LIST, 2);
    sh("echo >" PARTIAL "/stray");
    fails(wait_for_step(), "differs from volume db", true);
    sh("[ ! -e " WHOLE " ]");
}
END_TEST

int main(void)
{
    Suite *s = suite_create("volume_copies");
    TCase *disk = tcase_create("disk"), *tc = tcase_create("memory");

    if (geteuid() != 0) {
        printf("volume_copies: skipped, because it needs root\n");
        return EXIT_SUCCESS;
    }
    tcase_set_timeout(disk, 180);
    tcase_add_checked_fixture(disk, setup_on_disk, teardown);
    tcase_add_test(disk, a_move_keeps_all_metadata);
    tcase_add_loop_test(disk, changes_that_keep_size_and_time_are_copied, 0, 2);
    suite_add_tcase(s, disk);
    tcase_set_timeout(tc, 180);
    tcase_add_checked_fixture(tc, setup_in_memory, teardown);
    tcase_add_loop_test(tc, changes_that_keep_size_and_time_are_copied, 1, 2);
    tcase_add_test(tc, a_link_in_the_copy_does_not_lead_out_of_it);
    tcase_add_test(tc, the_sending_program_sees_only_the_volume_and_cannot_change_it);
    tcase_add_test(tc, a_standby_stays_usable_when_a_refresh_fails);
    tcase_add_test(tc, a_container_is_resumed_when_the_source_gives_up);
    tcase_add_test(tc, a_pause_has_a_limit);
    tcase_add_loop_test(tc, a_copy_is_not_complete_if_a_container_ran_during_the_pause, 0,
                        ARRAY_LEN(pauses));
    tcase_add_loop_test(tc, a_file_whose_end_became_zeros_loses_its_old_data, 0, 2);
    tcase_add_test(tc, a_copy_leaves_space_for_the_tasks_of_its_host);
    tcase_add_test(tc, the_next_agent_resumes_a_container_and_removes_temporary_copies);
    tcase_add_test(tc, a_snapshot_can_be_restored_through_a_new_copy);
    tcase_add_test(tc, a_name_with_other_data_is_refused_and_an_empty_one_is_not);
    tcase_add_loop_test(tc, a_full_disk_is_reported_and_freed, 0, 2);
    tcase_add_test(tc, the_source_says_why_it_cannot_serve);
    tcase_add_test(tc, a_copy_that_differs_from_the_listing_is_not_complete);
    suite_add_tcase(s, tc);
    TCase *passes = tcase_create("passes");
    tcase_set_timeout(passes, 180);
    tcase_add_checked_fixture(passes, setup_in_memory, teardown);
    tcase_add_test(passes, only_a_move_of_many_files_syncs_the_whole_file_system);
    tcase_add_test(passes, setting_aside_on_a_full_disk_may_be_tried_again);
    tcase_add_test(passes, a_long_pause_is_given_up_and_tried_again);
    tcase_add_test(passes, a_long_live_pass_is_followed_by_another);
    suite_add_tcase(s, passes);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
