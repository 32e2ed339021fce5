/* Sets up two nodes that copy volumes with real TLS, real rsync and real folders. Only the engines
 * are stand-ins, whose answers follow those folders. Needs root, as agentd does. */
#ifndef SKEP_TEST_LIB_COPIES_RIG_H
#define SKEP_TEST_LIB_COPIES_RIG_H

#include <fcntl.h>
#include <sched.h>
#include <spawn.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/volumes/copy/volumes.h"
#include "common/log.h"
#include "test/lib/fake_engine.h"
#include "test/lib/tmpdir.h"
#include "test/lib/transfer_rig.h"
#include "test/lib/unit.h"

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
    Skep__VolumeMark *expected; /* in its steps */
};

static char *dir;
static struct loop *loop;
static struct pki pki;
static struct host a, b;
static struct rig_grant grant;
static uint16_t port;
static int port_fd, start_fd;
static Skep__VolumeStepStatus status; /* of the last step that ended */
static char error[ERR_RELAYED_BYTES_MAX];
static struct err e;

PRINTF(1, 2) static inline void sh(const char *format, ...)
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

/* Compares contents and all metadata, with other programs than rsync.
 * Btrfs does not count the links of a folder. */
static inline void expect_equal(const char *x, const char *y)
{
    sh("show() (cd $1; find . -printf '%%p %%y %%m %%U %%G %%T@ %%l' \\\n"
       "    \\( -type d -o -printf ' %%n' \\) -printf '\\n' | sort\n"
       "  find . -type f -exec md5sum {} + | sort\n"
       "  find . | sort | xargs -d '\\n' getfattr -h -d -m - -e hex)\n"
       "show %s >x.txt; show %s >y.txt; diff x.txt y.txt",
       x, y);
}

static inline void answer(struct host *h, const char *match, unsigned code, const char *body)
{
    fake_engine_rule(h->engine, &(struct fake_rule){ match, FAKE_ANSWER, code, body, 0 });
}

static inline void answer_once(struct host *h, const char *match, const char *body)
{
    fake_engine_rule(h->engine, &(struct fake_rule){ match, FAKE_ANSWER, 200, body, 1 });
}

static inline void create_volume(struct host *h)
{
    sh("mkdir -p %s/volumes/db/_data", h->name);
    answer(h, "GET /volumes/db", 200, h->volume);
}

static inline void follow_requests(struct host *h)
{
    for (; h->deletes < fake_engine_count(h->engine, "DELETE /volumes/db"); h->deletes++) {
        sh("rm -r %s/volumes/db", h->name);
        answer(h, "GET /volumes/db", 404, "{}");
    }
    for (; h->creates < fake_engine_count(h->engine, "POST /volumes/create"); h->creates++)
        create_volume(h);
}

static inline void turn(void)
{
    ck_assert_int_eq(loop_run_once(loop, 10, &e), 0);
    follow_requests(&a);
    follow_requests(&b);
}

static inline void on_status(void *ctx, const Skep__VolumeStepStatus *s)
{
    (void)ctx;
    if (s->state == SKEP__VOLUME_STEP_STATUS__STATE__RUNNING || strcmp(s->id, "serve") == 0)
        return;
    status = *s;
    (void)snprintf(error, sizeof(error), "%s", s->error);
}

static inline void restart(struct host *h)
{
    volumes_free(h->volumes);
    h->volumes = volumes_new(&h->options, &e);
    ck_assert_ptr_nonnull(h->volumes);
}

static inline void host_init(struct host *h, const char *name, uint64_t node)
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

static inline void host_deinit(struct host *h)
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

static inline void set_up(bool in_memory)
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

static inline void setup_on_disk(void)
{
    set_up(false);
}

/* Syncing a disk takes long while other tests write to it. */
static inline void setup_in_memory(void)
{
    set_up(true);
}

static inline void teardown(void)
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

static inline void list_step(struct host *h, Skep__VolumeStep__Action action,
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
    step.expected = h->expected;
    skep__volume_step_status__init(&status);
    volumes_set_steps(h->volumes, NULL, 0);
    volumes_set_steps(h->volumes, &list, 1);
}

/* Returns the error of the step; "" if it succeeded. */
static inline const char *wait_for_step(void)
{
    while (status.state == SKEP__VOLUME_STEP_STATUS__STATE__RUNNING)
        turn();
    ck_assert_int_eq(status.state == SKEP__VOLUME_STEP_STATUS__STATE__DONE, error[0] == '\0');
    return error;
}

static inline const char *run(struct host *h, Skep__VolumeStep__Action action, const char *copy_id)
{
    list_step(h, action, LIVE, copy_id);
    return wait_for_step();
}

static inline void start_fetch(Skep__VolumeStep__Consistency consistency)
{
    list_step(&a, ACTION(SERVE), consistency, "");
    list_step(&b, ACTION(FETCH), consistency, "c1");
}

static inline const char *fetch(Skep__VolumeStep__Consistency consistency)
{
    start_fetch(consistency);
    return wait_for_step();
}

static inline void succeeds(const char *message)
{
    ck_assert_msg(message[0] == '\0', "%s", message);
}

static inline void fails(const char *message, const char *text, bool retry)
{
    ck_assert_msg(strstr(message, text) != NULL, "\"%s\" lacks \"%s\"", message, text);
    ck_assert_int_eq(status.retry, retry);
}

static inline void wait_for_requests(struct host *h, const char *match, unsigned count)
{
    while (fake_engine_count(h->engine, match) < count)
        turn();
}

/* Lets a container run on host a, which the next pass pauses. */
static inline void run_container(void)
{
    answer(&a, LIST, 200, "[" USER(RUNNER, "paused") "]");
    answer_once(&a, LIST, "[" USER(RUNNER, "running") "]");
}

/* The key of this empty repository opens at once. That of `restic init` costs each command half a
 * second. */
#define REPOSITORY_PASSWORD "open-sesame"

static inline void make_repository(void)
{
    sh("cp -r /proc/%d/fd/%d/test/data/restic repository\n"
       "cd repository; mkdir data index locks snapshots",
       (int)getpid(), start_fd);
}

/* Stamps are kept only for files whose last change is some seconds old. */
static inline void let_files_age(void)
{
    sh("sleep 3.1");
}

#endif
