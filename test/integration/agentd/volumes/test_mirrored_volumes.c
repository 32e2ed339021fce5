/* Tests volumes on a mirror with a whole agent and a real engine. An ordinary file system stands
 * where the mirror is mounted, and the test says when the host has it. */
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/engine/watch.h"
#include "agentd/part/part.h"
#include "agentd/session/link/link.h"
#include "agentd/volumes/copy/volumes.h"
#include "agentd/volumes/inventory.h"
#include "common/fd.h"
#include "common/message.h"
#include "common/rpc/exchange_end.h"
#include "common/rpc/exchange_local.h"
#include "test/lib/agent_rig.h"
#include "test/lib/tmpdir.h"

FILE_NEEDS("root dockerd docker busybox rsync");

#define MIRROR "mmmmmmmmmmmmmmmmmmmmmmmmm"
#define COPY "ccccccccccccccccccccccccc"
#define ASIDE "aaaaaaaaaaaaaaaaaaaaaaaaa"
#define FOLDER "shop_folder.site.0123abcd"
#define ACTION(name) SKEP__VOLUME_STEP__ACTION__##name
#define STATE(name) SKEP__TASK_STATE__TASK_##name

static char *dir, *socket_path;
static pid_t engine_pid;
static struct arena arena;
static struct mirrors_options part;
static atomic_bool usable, frozen, hangs;
static Skep__VolumeInventoryRequest *inventory; /* the last one */

/* ---- what stands for DRBD and the leader ---- */

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
typeof(mirrors_new) __real_mirrors_new, __wrap_mirrors_new;
typeof(mirrors_is_usable) __wrap_mirrors_is_usable, __wrap_mirrors_is_frozen;
typeof(mirrors_list_usable) __wrap_mirrors_list_usable;
typeof(mirrors_are_known) __wrap_mirrors_are_known;
typeof(link_call) __real_link_call, __wrap_link_call;

struct mirrors *__wrap_mirrors_new(const struct mirrors_options *o)
{
    part = *o;
    return __real_mirrors_new(o);
}

bool __wrap_mirrors_is_usable(struct mirrors *m, const char *id)
{
    (void)m;
    return usable && strcmp(id, MIRROR) == 0;
}

/* A job asks this before it touches the mirror, so here it can meet one that does not answer. */
bool __wrap_mirrors_is_frozen(struct mirrors *m, const char *id)
{
    (void)m, (void)id;
    while (hangs && gettid() != getpid())
        (void)usleep(10 * 1000);
    return frozen;
}

size_t __wrap_mirrors_list_usable(struct mirrors *m, struct id *ret)
{
    (void)m;
    ret[0] = id_from_str(MIRROR);
    return usable;
}

bool __wrap_mirrors_are_known(struct mirrors *m)
{
    (void)m;
    return true;
}

int __wrap_link_call(struct link *l, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
                     struct err *e)
{
    if (r->method == SKEP__METHOD__METHOD_VOLUME_INVENTORY) {
        free(inventory);
        inventory = (Skep__VolumeInventoryRequest *)message_clone(r->body);
    }
    return __real_link_call(l, r, done, ctx, e);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

/* Runs a script in the test's folder. $M is the mount point, and the folder `disk` the mirror. */
static bool holds(const char *script)
{
    const char *const argv[] = { "sh", "-ec", "cd \"$0\"; eval \"$1\"", dir, script, NULL };
    pid_t pid = 0;
    int result = -1;

    return posix_spawnp(&pid, "sh", NULL, NULL, (char *const *)argv, environ) == 0 &&
           waitpid(pid, &result, 0) == pid && result == 0;
}

static void sh(const char *script)
{
    ck_assert_msg(holds(script), "failed: %s", script);
}

static void mount_mirror(void)
{
    sh("mkdir -p $M; mount --bind disk $M");
    usable = true;
    part.on_mounted(part.ctx, MIRROR);
}

/* Repeats the call as agentd/mirrors does, because a container may still be ending. */
static bool has_let_go(const char *script)
{
    usable = false;
    part.on_let_go(part.ctx, MIRROR);
    turns(50);
    return holds(script);
}

static void let_go(void)
{
    UNTIL(
        has_let_go("! docker volume ls -q | xargs -r docker volume inspect | grep $M >/dev/null"));
    sh("umount $M; rmdir $M; test $(cat /proc/[0-9]*/mountinfo 2>/dev/null | "
       "grep -c \" $(mountpoint -d disk) /volumes\") = 0");
}

static void freeze(bool is_frozen)
{
    frozen = is_frozen;
    part.on_status(part.ctx);
}

/* Returns the mirrors of the volumes of that name in the next inventory, with "-" for the host. */
static const char *listed(const char *name)
{
    const char *places = "";

    for (int i = 0; i < 2; i++) { /* the first may have been under way */
        turns(10);
        inventory_stop(agent); /* it backs off, because the manager refuses the call */
        free(TAKE_PTR(inventory));
        inventory_start(agent->inventory, true);
        UNTIL(inventory != NULL);
    }
    for (size_t i = 0; i < inventory->n_volumes; i++) {
        const Skep__InventoryVolume *v = inventory->volumes[i];

        if (strcmp(v->name, name) == 0 && !v->remote)
            places = arena_printf(&arena, "%s%.1s", places, v->mirror_id[0] != '\0' ? "m" : "-");
    }
    return places;
}

/* ---- the engine ---- */

static void start_engine(void)
{
    char *made = tmpdir_new();

    dir = realpath(made, NULL);
    free(made);
    socket_path = xstrdup("/run/docker.sock");
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("none", dir, "tmpfs", 0, NULL), 0);
    /* The sockets of this machine's own engine are out of reach from here on. */
    ck_assert_int_eq(mount("none", "/run", "tmpfs", 0, NULL), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_SHARED, NULL), 0);
    ck_assert_int_eq(setenv("DOCKER_HOST", "unix:///run/docker.sock", 1), 0);
    sh("mkdir -p disk image/bin image/data; echo {} >daemon.json; echo seed >image/data/seed\n"
       "cp $(command -v busybox) image/bin; for p in sh sleep; do ln -s busybox image/bin/$p; "
       "done");
    engine_pid = fork();
    if (engine_pid == 0) {
        (void)execlp("sh", "sh", "-c",
                     "cd $0; exec dockerd --config-file daemon.json --data-root $0/engine --bridge "
                     "none --iptables=false --storage-driver vfs --exec-opt "
                     "native.cgroupdriver=cgroupfs >engine.log 2>&1",
                     dir, NULL);
        _exit(1);
    }
    sh("for i in $(seq 600); do docker info >/dev/null 2>&1 && break; sleep 0.1; done\n"
       "tar -C image -c . | docker import -c 'VOLUME /anon' - box:1 >/dev/null");
}

static void stop_engine(void)
{
    if (engine_pid <= 0)
        return;
    (void)kill(engine_pid, SIGTERM);
    (void)waitpid(engine_pid, NULL, 0);
    (void)umount2(dir, MNT_DETACH);
    tmpdir_remove(dir);
    free(socket_path);
    arena_deinit(&arena);
}

static void setup(void)
{
    usable = frozen = hangs = false;
    rig_setup();
    options.engine_socket = socket_path;
    options.engine_calls = ENGINE_CALLS_ALL;
    options.pull = AGENT_PULL_MISSING;
    options.keep_images = true;
    options.task_api = AGENT_API_ALL;
    agent_start();
    CLEANUP_FREE char *path = mirrors_path(agent->mirrors, MIRROR);

    ck_assert_int_eq(setenv("M", path, 1), 0);
    sh("mount -t tmpfs none disk");
    UNTIL(agent->table.complete && agent->engine_state->files_known);
}

static void teardown(void)
{
    hangs = false;
    agent_crash();
    sh("docker ps -aq | xargs -r docker rm -f >/dev/null; rm -rf engine/skep-*\n"
       "docker volume ls -q | xargs -r docker volume rm >/dev/null\n"
       "if mountpoint -q $M; then umount $M; fi; umount disk");
    rig_teardown();
    free(TAKE_PTR(inventory));
}

FILE_FIXTURE(start_engine, stop_engine);
FIXTURE(setup, teardown);

/* ---- tasks ---- */

struct wish {
    const char *script;
    const char *bind;      /* in place of the volume db */
    const char *also_bind; /* beside it */
    const char *subpath;   /* of a project's stored folder */
    const char *identity;  /* that the leader expects */
    const char *check;     /* a health check */
    unsigned inherits;     /* the task of slot 1 whose container it may take over */
    bool anonymous, read_only, sync, shared, others_sync;
};

static void assign(unsigned number, struct wish w)
{
    const char *const command[] = {
        "sh", "-c", arena_printf(&arena, "%s; exec sleep 600", w.script != NULL ? w.script : ":"),
        NULL
    };
    const struct fake_task_options o = { "web", number, "box:1", command, 0, 0 };
    CLEANUP_FREE Skep__TaskAssignment *a = fake_manager_make_task(manager, &o);
    char *check[] = { (char *)"CMD-SHELL", (char *)w.check };
    Skep__KeyValue *label = MESSAGE_NEW(&arena, key_value);
    Skep__Mount *mounts[] = { MESSAGE_NEW(&arena, mount), MESSAGE_NEW(&arena, mount) };
    Skep__Mount *m = mounts[0];
    Skep__ExpectedVolume *expected[] = { MESSAGE_NEW(&arena, expected_volume),
                                         MESSAGE_NEW(&arena, expected_volume) };
    Skep__ContainerSpec *c = a->spec->task->container;

    label->key = (char *)"owner";
    label->value = (char *)"shop";
    m->type = w.bind != NULL ? SKEP__MOUNT__TYPE__BIND : SKEP__MOUNT__TYPE__VOLUME;
    m->source = (char *)(w.bind != NULL ? w.bind : w.subpath != NULL ? FOLDER : "db");
    m->volume_subpath = (char *)(w.subpath != NULL ? w.subpath : "");
    m->target = (char *)"/data";
    m->read_only = w.read_only;
    m->volume_sync = w.sync;
    m->volume_shared = w.shared;
    expected[0]->sync = w.others_sync;
    m->volume_labels = &label;
    m->n_volume_labels = 1;
    mounts[1]->type = SKEP__MOUNT__TYPE__BIND;
    mounts[1]->source = (char *)w.also_bind;
    mounts[1]->target = (char *)"/also";
    c->mounts = mounts;
    c->n_mounts = w.also_bind != NULL ? 2 : 1;
    expected[0]->name = m->source;
    expected[0]->mirror_id = expected[1]->mirror_id = (char *)MIRROR;
    if (w.identity != NULL) {
        expected[0]->mark = MESSAGE_NEW(&arena, volume_mark);
        expected[0]->mark->identity = (char *)w.identity;
    }
    a->volumes = expected;
    a->n_volumes = w.bind != NULL ? 0 : 1 + w.anonymous;
    a->task->keeps_volumes = w.anonymous;
    if (w.inherits != 0) {
        a->task->slot = 1;
        a->task->former_node_id = a->task->node_id;
        a->task->former_container_id =
            fake_manager_status(manager, w.inherits)->container->container_id;
    }
    if (w.check != NULL) {
        c->healthcheck = MESSAGE_NEW(&arena, health_config);
        c->healthcheck->test = check;
        c->healthcheck->n_test = ARRAY_LEN(check);
        c->healthcheck->interval = INT64_C(200) * 1000 * 1000;
    }
    fake_manager_assign(manager, a);
}

static bool says(unsigned number, const char *text)
{
    const Skep__TaskStatus *s = fake_manager_status(manager, number);

    return s != NULL && strstr(s->error, text) != NULL;
}

static void run_on_mirror(void)
{
    mount_mirror();
    assign(1, (struct wish){ .script = "echo order >/data/file" });
    UNTIL(state(1) == STATE(RUNNING) && holds("test -s disk/volumes/db/_data/file"));
}

TEST(a_task_waits_for_its_mirror_and_gets_its_new_volumes_there)
{
    assign(1,
           (struct wish){ .script = "echo a >/anon/a; echo order >/data/file", .anonymous = true });
    UNTIL(says(1, "waiting for its mirror to be mounted"));
    sh("test -z \"$(docker volume ls -q)$(docker ps -aq)\"");
    mount_mirror();
    UNTIL(state(1) == STATE(RUNNING) && holds("test -s disk/volumes/db/_data/file"));
    ck_assert(!says(1, "mirror"));
    sh("cd disk/volumes; test -s db/_data/seed; test -s web.1-anon-*/_data/a");
    ck_assert_str_eq(listed("db"), "m");
    ck_assert_uint_eq(inventory->n_mounted_mirrors, 1);
}

static bool starts_synchronous(unsigned number, struct wish w)
{
    assign(number, w);
    UNTIL(state(number) == STATE(RUNNING));
    return holds("lsattr disk/volumes/db/_data/seed | grep -q '^..S'");
}

TEST_LOOP(a_volume_is_synchronous_while_any_service_asks_for_that, 0, 2)
{
    SKIP_UNLESS(access("/dev/loop-control", W_OK) == 0, "it needs loop devices");
    sh("umount disk; mke2fs -qt ext4 ext4 16M >/dev/null; mount -o loop ext4 disk");
    mount_mirror();
    ck_assert(starts_synchronous(1, (struct wish){ .others_sync = true }));
    ck_assert(!starts_synchronous(2, (struct wish){ 0 }));
    ck_assert(starts_synchronous(3, (struct wish){ .sync = _i == 0, .shared = _i == 1 }));
    ck_assert(starts_synchronous(4, (struct wish){ 0 }));
}

TEST(a_task_waits_while_its_volume_cannot_be_made_synchronous)
{
    mount_mirror();
    assign(1, (struct wish){ .sync = true });
    UNTIL(says(1, "volume db is not synchronous yet"));
    sh("test -z \"$(docker ps -q)\"");
}

TEST(letting_go_evicts_the_task_and_the_next_host_has_its_data)
{
    run_on_mirror();
    sh("docker run -d --network none -v db:/data box:1 sleep 600 >/dev/null");
    usable = false;
    part.on_let_go(part.ctx, MIRROR);
    UNTIL(state(1) == STATE(FAILED) && holds("test -z \"$(docker ps -q)\""));
    ck_assert(fake_manager_status(manager, 1)->evicted && says(1, "no longer active"));
    /* The stopped container is no task, and stays. It keeps the stub, on which it cannot start. */
    UNTIL(has_let_go("test $(docker ps -aq | wc -l) = 1"));
    sh("umount $M; if docker start $(docker ps -aq) 2>/dev/null; then false; fi");
    ck_assert_str_eq(listed("db"), "");
    ck_assert_uint_eq(inventory->n_mounted_mirrors, 0);
    sh("docker rm $(docker ps -aq) >/dev/null");
    UNTIL(listed("db")[0] == '\0' && holds("! docker volume inspect db >/dev/null 2>&1"));

    mount_mirror();
    UNTIL(holds("docker volume inspect -f '{{.Labels.owner}}' db 2>&1 | grep -qx shop"));
    assign(2, (struct wish){ .script = "busybox cp /data/file /data/again" });
    UNTIL(holds("grep -qs order disk/volumes/db/_data/again"));
    let_go();
}

TEST(a_part_of_a_stored_folder_is_mounted_from_the_mirror)
{
    mount_mirror();
    assign(1, (struct wish){ .script = "echo order >/data/file", .subpath = "uploads/" });
    UNTIL(state(1) == STATE(RUNNING) &&
          holds("test -s disk/volumes/" FOLDER "/_data/uploads/file"));
    let_go();
}

TEST(the_history_of_its_volumes_stays_off_the_mirror)
{
    const char *enter = arena_printf(&arena, "cd $OLDPWD; cd %s; ", options.state_dir);

    agent_crash();
    options.forecast_hour_ms = 1000;
    sh(arena_printf(&arena, "%s touch -d '31 days ago' other disk-history-old", enter));
    sh(arena_printf(&arena, "%s touch -d '29 days ago' disk-history-kept", enter));
    agent_start();
    run_on_mirror();
    UNTIL(holds(arena_printf(&arena, "%s grep -sqzx db disk-history-*", enter)));
    sh(arena_printf(&arena, "%s test -e other -a -e disk-history-kept -a ! -e disk-history-old",
                    enter));
    sh("! ls disk | grep history");
}

TEST(a_pruned_stub_loses_nothing)
{
    run_on_mirror();
    fake_manager_remove(manager, 1);
    UNTIL(holds("test -z \"$(docker ps -aq)\""));
    sh("docker volume rm db >/dev/null");
    ck_assert_str_eq(listed("db"), "m");
    sh("docker run --rm --network none -v db:/data box:1 busybox grep -q order /data/file");
}

TEST(a_volume_that_the_mirror_has_lost_is_not_made_anew)
{
    mount_mirror();
    assign(1, (struct wish){ .identity = COPY });
    UNTIL(says(1, "was removed from this host"));
    sh("test ! -e disk/volumes/db");
}

TEST(no_task_binds_a_mirror)
{
    static const char *const parts[] = { "", "/volumes/db/_data", "/skep-copies", "/.." };

    run_on_mirror();
    for (unsigned i = 0; i < ARRAY_LEN(parts); i++) {
        assign(2 + i, (struct wish){ .bind = arena_printf(&arena, "%s%s", getenv("M"), parts[i]) });
        UNTIL(state(2 + i) >= STATE(RUNNING));
        ck_assert_msg(says(2 + i, "needs allow-engine-access"), "%s", parts[i]);
    }
    sh("mkdir -p engine/skep-mirrors");
    assign(8, (struct wish){ .bind = arena_printf(&arena, "%s/engine/skep-mirrors", dir) });
    UNTIL(state(8) >= STATE(RUNNING));
    ck_assert(says(8, "needs allow-engine-access"));
    /* Monitoring tools read the engine's folder, which now has a stub's mount. */
    assign(9, (struct wish){ .bind = arena_printf(&arena, "%s/engine/volumes", dir) });
    UNTIL(state(9) >= STATE(RUNNING));
    ck_assert_int_eq(state(9), STATE(RUNNING));
    let_go();
    ck_assert_int_eq(state(9), STATE(RUNNING));
}

/* Its container has no cover for the folder of the disks, which did not exist then. */
TEST(a_monitoring_tool_from_before_the_first_mirror_starts_again)
{
    struct wish w = { .bind = arena_printf(&arena, "%s/engine", dir), .read_only = true };

    assign(1, w);
    UNTIL(state(1) == STATE(RUNNING));
    sh("mkdir engine/skep-mirrors; docker kill $(docker ps -q) >/dev/null");
    for (w.inherits = 1; w.inherits <= 2; w.inherits++) {
        UNTIL(state(w.inherits) == STATE(FAILED) && holds("test -z \"$(docker ps -q)\""));
        assign(w.inherits + 1, w);
    }
    UNTIL(state(3) >= STATE(RUNNING));
    ck_assert(says(2, "needs allow-engine-access"));
    ck_assert_int_eq(state(3), STATE(RUNNING));
}

TEST(a_mirror_that_does_not_answer_holds_up_nothing_else)
{
    run_on_mirror();
    sh("docker volume create own >/dev/null");
    hangs = true;
    UNTIL(listed("db")[0] == '\0');
    ck_assert_str_eq(listed("own"), "-");
    ck_assert_uint_eq(inventory->n_mounted_mirrors, 0);
    freeze(true);
    assign(2, (struct wish){ 0 });
    assign(3, (struct wish){ .bind = arena_printf(&arena, "%s/image", dir) });
    UNTIL(says(2, "takes no writes") && state(3) == STATE(RUNNING));
    hangs = false;
    freeze(false);
    UNTIL(state(2) == STATE(RUNNING));
    ck_assert_str_eq(listed("db"), "m");
}

/* The agent has not noticed a freeze, as when the mirror has much to write over a slow link. */
TEST(a_slow_mirror_fails_no_task)
{
    const char *image = arena_printf(&arena, "%s/image", dir);

    mount_mirror();
    hangs = true;
    assign(1, (struct wish){ .also_bind = image });
    UNTIL(says(1, "does not answer"));
    assign(2, (struct wish){ .bind = image });
    UNTIL(state(2) >= STATE(RUNNING));
    ck_assert_int_eq(state(2), STATE(RUNNING));
    hangs = false;
    UNTIL(state(1) >= STATE(RUNNING));
    ck_assert_int_eq(state(1), STATE(RUNNING));
}

TEST(a_check_that_fails_during_a_freeze_stops_nothing)
{
    mount_mirror();
    assign(1, (struct wish){ .check = "test ! -e /data/stuck" });
    UNTIL(state(1) == STATE(RUNNING));
    freeze(true);
    sh("touch disk/volumes/db/_data/stuck");
    UNTIL(task_table_find(&agent->table, fake_manager_task_id(1))->task.container.excused ||
          state(1) != STATE(RUNNING));
    freeze(false);
    turns(150);
    sh("rm disk/volumes/db/_data/stuck");
    UNTIL(holds("docker ps | grep -q '(healthy)'") || state(1) != STATE(RUNNING));
    ck_assert_int_eq(state(1), STATE(RUNNING));
}

/* ---- the operator's removal ---- */

static struct {
    unsigned status;
    char body[512];
    bool ended;
    struct err why;
} answer;

static void on_read(void *ctx, const Skep__ExchangeReadResponse *r)
{
    (void)ctx;
    if (r->answer != NULL)
        answer.status = r->answer->status;
    if (r->data.len > 0)
        (void)snprintf(answer.body, sizeof(answer.body), "%.*s", (int)r->data.len,
                       (const char *)r->data.data);
    answer.ended |= r->end;
}

static void on_sent(void *ctx)
{
    (void)ctx;
}

static void on_failed(void *ctx, int rc, const struct err *why)
{
    (void)ctx, (void)rc;
    answer.why = *why;
}

/* Returns the status, or 0 for a refusal. */
static unsigned remove_db(void)
{
    static const struct exchange_end_ops ops = { on_read, on_sent, on_failed };
    Skep__ExchangeFrame *f = MESSAGE_NEW(&arena, exchange_frame);
    CLEANUP_BUF struct buf b = BUF_INIT(4096);
    int fd = fd_connect_unix(arena_printf(&arena, "%s/agentd.sock", options.run_dir), true);

    memset(&answer, 0, sizeof(answer));
    f->request = MESSAGE_NEW(&arena, exchange_request);
    f->request->method = (char *)"DELETE";
    f->request->path = (char *)"/v1.41/volumes/db?force=1";
    ck_assert_int_eq(exchange_frame_put(&b, f, NULL), 0);
    ck_assert_int_eq(write(fd, b.data, b.size), b.size);
    struct exchange_end *end =
        exchange_end_new(&(struct exchange_end_options){ .loop = loop, .socket = fd, .ops = &ops });

    UNTIL(answer.ended || answer.why.code != 0);
    exchange_end_close(end, 0, NULL);
    return answer.status;
}

TEST(removing_a_volume_deletes_its_data)
{
    run_on_mirror();
    ck_assert_uint_eq(remove_db(), 409);
    ck_assert_ptr_nonnull(strstr(answer.body, "is in use"));
    /* Had the engine been asked again, it might by then have removed only the stub. */
    ck_assert_ptr_nonnull(strstr(answer.body, "from its mirror"));
    fake_manager_remove(manager, 1);
    UNTIL(holds("test -z \"$(docker ps -aq)\""));
    freeze(true);
    ck_assert_uint_eq(remove_db(), 0);
    sh("test -s disk/volumes/db/_data/file");
    freeze(false);
    ck_assert_uint_eq(remove_db(), 204);
    sh("test -z \"$(find disk -mindepth 2 ! -path '*/.reserve*')\"");
    ck_assert_str_eq(listed("db"), "");
    sh("docker volume create db >/dev/null");
    ck_assert_uint_eq(remove_db(), 204);
}

TEST(a_volume_of_the_host_with_that_name_is_left_alone)
{
    sh("docker volume create db >/dev/null; echo own >engine/volumes/db/_data/file\n"
       "mkdir -p disk/volumes/db/_data; echo order >disk/volumes/db/_data/file");
    mount_mirror();
    assign(1, (struct wish){ .script = "busybox cp /data/file /data/again" });
    UNTIL(says(1, "hides the one on the mirror"));
    ck_assert_uint_eq(strlen(listed("db")), 2);
    ck_assert_uint_eq(remove_db(), 0);
    sh("test \"$(cat engine/volumes/db/_data/*)\" = own; docker volume rm db >/dev/null");
    UNTIL(holds("grep -qs order disk/volumes/db/_data/again"));
}

/* ---- copies ---- */

/* Returns the step's error. */
static const char *step(Skep__VolumeStep__Action action, const char *copy_id, const char *mirror_id,
                        const char *aside_id)
{
    static unsigned count;
    Skep__VolumeStep *s = MESSAGE_NEW(&arena, volume_step);

    s->id = arena_printf(&arena, "%u", ++count);
    s->action = action;
    s->volume = (char *)"db";
    s->copy_id = (char *)copy_id;
    s->copy_mirror_id = (char *)mirror_id;
    s->aside_id = (char *)aside_id;
    s->consistency = SKEP__VOLUME_STEP__CONSISTENCY__STOPPED;
    s->expected = MESSAGE_NEW(&arena, volume_mark);
    s->expected->wanted_generation = 1;
    volumes_set_steps(agent->volumes, &s, 1);
    UNTIL(volumes_status(agent->volumes, 0)->state != SKEP__VOLUME_STEP_STATUS__STATE__RUNNING);
    return volumes_status(agent->volumes, 0)->error;
}

TEST(a_volume_moves_onto_the_mirror_and_off_it_on_one_host)
{
    sh("docker volume create --label owner=shop db >/dev/null; echo 1 "
       ">engine/volumes/db/_data/file");
    ck_assert_ptr_nonnull(strstr(step(ACTION(FETCH), COPY, MIRROR, ""), "is not mounted"));
    ck_assert(volumes_status(agent->volumes, 0)->retry);
    mount_mirror();
    ck_assert_str_eq(step(ACTION(FETCH), COPY, MIRROR, ""), "");
    ck_assert_str_eq(listed("db"), "-");
    ck_assert_str_eq(inventory->copies[0]->mirror_id, MIRROR);
    sh("docker create --name keeper -v db:/data box:1 sh >/dev/null");
    ck_assert_ptr_nonnull(strstr(step(ACTION(ACTIVATE), COPY, MIRROR, ASIDE), "'docker rm'"));
    sh("test -s engine/volumes/db/_data/file; docker rm keeper >/dev/null");
    for (int again = 0; again < 2; again++)
        ck_assert_str_eq(step(ACTION(ACTIVATE), COPY, MIRROR, ASIDE), "");
    ck_assert_str_eq(step(ACTION(SET_ASIDE), COPY, "", ""), ""); /* of the host's own only */
    ck_assert_str_eq(listed("db"), "m");
    sh("test -s engine/skep-copies/" ASIDE "/whole/_data/file\n"
       "docker run --rm --network none -v db:/data box:1 sh -c 'echo 2 >>/data/file'");
    ck_assert_str_eq(step(ACTION(REMOVE_COPY), ASIDE, "", ""), "");

    ck_assert_str_eq(step(ACTION(FETCH), COPY, "", ""), "");
    ck_assert_str_eq(step(ACTION(ACTIVATE), COPY, "", ASIDE), "");
    ck_assert_str_eq(listed("db"), "-");
    sh("test $(wc -l <engine/volumes/db/_data/file) = 2; test -s "
       "disk/skep-copies/*/whole/_data/file\n"
       "test \"$(docker volume inspect -f '{{.Labels.owner}} {{len .Options}}' db)\" = 'shop 0'");
    /* The mirror has no such volume any more, and the host's own is not taken for it. */
    ck_assert_str_eq(step(ACTION(SET_ASIDE), COPY, MIRROR, ""), "");
    ck_assert_str_eq(step(ACTION(SET_ASIDE), ASIDE, MIRROR, ""), "");
    ck_assert_str_eq(step(ACTION(REMOVE_COPY), ASIDE, MIRROR, ""), "");
    sh("test -s engine/volumes/db/_data/file; test -z \"$(find disk -mindepth 2 ! -path "
       "'*/.reserve*')\"");
}

/* Leaves no inodes, and perhaps no blocks either. */
static void fill_mirror(int only_inodes)
{
    sh("mount -o remount,size=4m,nr_inodes=400 disk");
    if (!only_inodes)
        sh("! cat /dev/zero >>disk/volumes/db/_data/big 2>/dev/null");
    sh("cd disk/volumes/db/_data; while mktemp -p . >/dev/null 2>&1; do :; done");
}

TEST_LOOP(a_volume_is_set_aside_and_comes_back_on_a_full_mirror, 0, 2)
{
    run_on_mirror();
    fake_manager_remove(manager, 1);
    UNTIL(holds("test -z \"$(docker ps -aq)\""));
    for (int round = 0; round < 2; round++) {
        fill_mirror(_i);
        ck_assert_str_eq(step(ACTION(SET_ASIDE), COPY, MIRROR, ""), "");
        ck_assert_str_eq(step(ACTION(ACTIVATE), COPY, MIRROR, ASIDE), "");
        sh("grep -q order disk/volumes/db/_data/file");
        UNTIL(holds("test ! -e disk/skep-copies/" COPY));
        ck_assert_str_eq(listed("db"), "m");
    }
    fill_mirror(_i);
    ck_assert_str_eq(step(ACTION(SET_ASIDE), COPY, MIRROR, ""), "");
    assign(2, (struct wish){ 0 });
    UNTIL(says(2, "ctl volume prune --deleted"));
    ck_assert_str_eq(step(ACTION(REMOVE_COPY), COPY, MIRROR, ""), "");
    UNTIL(state(2) == STATE(RUNNING));
}

TEST_LOOP(a_full_mirror_without_a_reserve_keeps_or_deletes_the_volume, 0, 2)
{
    sh("mkdir -p disk/skep-copies disk/volumes/db/_data; echo order >disk/volumes/db/_data/file");
    fill_mirror(_i);
    mount_mirror();
    ck_assert_ptr_nonnull(strstr(step(ACTION(SET_ASIDE), COPY, MIRROR, ""), "No space left"));
    ck_assert_ptr_nonnull(strstr(step(ACTION(ACTIVATE), COPY, MIRROR, ""), "no complete copy"));
    ck_assert_str_eq(step(ACTION(ACTIVATE), COPY, MIRROR, COPY), "");
    sh("grep -q order disk/volumes/db/_data/file");
    ck_assert_str_eq(step(ACTION(SET_ASIDE), COPY, MIRROR, COPY), "");
    ck_assert_str_eq(step(ACTION(REMOVE_COPY), COPY, MIRROR, ""), "");
    sh("test -z \"$(find disk -mindepth 2 ! -path '*/.reserve*')\"");
}

TEST(a_volume_of_the_host_does_not_get_the_mark_of_the_one_that_it_hides)
{
    sh("docker volume create db >/dev/null; echo old >engine/volumes/db/_data/file\n"
       "mkdir -p disk/volumes/db/_data; echo new >disk/volumes/db/_data/file");
    mount_mirror();
    ck_assert_ptr_nonnull(strstr(step(ACTION(MARK), "", MIRROR, ""), "hides the one"));
    ck_assert(volumes_status(agent->volumes, 0)->retry);
    sh("test ! -e engine/volumes/db/skep-identity; docker volume rm db >/dev/null");
    ck_assert_str_eq(step(ACTION(MARK), "", MIRROR, ""), "");
    sh("test -s disk/volumes/db/skep-identity");
}

static void on_result(void *ctx, const struct volumes_result *r)
{
    struct volumes_result *kept = ctx;

    *kept = *r;
    kept->path = arena_strdup(&arena, r->path != NULL ? r->path : "");
}

static struct volumes_result try_job(struct volumes_request q)
{
    struct volumes_result r = { 0 };

    q.volume = "db";
    q.done = on_result;
    q.ctx = &r;
    (void)volumes_start(agent->volumes, &q);
    UNTIL(r.path != NULL);
    return r;
}

static struct volumes_result run_job(struct volumes_request q)
{
    const struct volumes_result r = try_job(q);

    ck_assert_msg(r.rc == 0, "%s", r.err.message);
    return r;
}

TEST(a_volume_is_exported_and_replaced_on_its_mirror)
{
    run_on_mirror();
    struct volumes_result r =
        run_job((struct volumes_request){ VOLUMES_SNAPSHOT, .copy_id = "tmp-1" });

    sh(arena_printf(&arena, "grep -q order %s/file", r.path));
    fake_manager_desire(manager, 1, STATE(SHUTDOWN));
    UNTIL(state(1) == STATE(SHUTDOWN));
    r = run_job(
        (struct volumes_request){ VOLUMES_NEW_COPY, .copy_id = "tmp-2", .other_id = ASIDE });
    sh(arena_printf(&arena, "echo restored >%s/file", r.path));
    r = run_job((struct volumes_request){ VOLUMES_ACTIVATE, .copy_id = "tmp-2", .other_id = ASIDE,
                                          .mirror_id = r.mirror.s });
    ck_assert(r.has_aside);
    sh("docker run --rm --network none -v db:/data box:1 busybox grep -q restored /data/file\n"
       "grep -q restored disk/volumes/db/_data/file");
    r = run_job(
        (struct volumes_request){ VOLUMES_SNAPSHOT, .copy_id = "tmp-3", .other_id = ASIDE });
    sh(arena_printf(&arena, "grep -q order %s/file", r.path));
}

/* The engine has no stub after a boot or a failover, or if it was pruned before a freeze. */
TEST_LOOP(an_archive_does_not_land_beside_a_mirror_that_cannot_be_read, 0, 2)
{
    const struct volumes_request q = { VOLUMES_NEW_COPY, .copy_id = "tmp-1", .other_id = ASIDE };
    Skep__MirrorAssignment *as = MESSAGE_NEW(&arena, mirror_assignment);

    as->id = (char *)MIRROR;
    as->own = MESSAGE_NEW(&arena, mirror_side);
    as->own->disk_id = (char *)COPY;
    as->own->created = as->active = as->formatted = true;
    mirrors_assign(agent->mirrors, &as, 1);
    sh("mkdir -p disk/volumes/db/_data");
    freeze(_i == 1);
    if (frozen)
        mount_mirror();
    ck_assert_int_eq(try_job(q).rc, -ERR_UNAVAILABLE);
    freeze(false);
    if (!usable)
        mount_mirror();
    ck_assert_str_eq(run_job(q).mirror.s, MIRROR);
}

/* A move off the mirror may end between the engine's list and the survey. */
TEST(a_survey_never_removes_the_volume_that_has_replaced_a_stub)
{
    const struct listed_volume stub = { .name = xstrdup("db"),
                                        .folder = xstrdup(""),
                                        .device = xasprintf("%s/volumes/db/_data", getenv("M")) };
    const struct volume_list list = { .items = xmemdup(&stub, sizeof(stub)), .count = 1 };

    sh("docker volume create db >/dev/null; echo order >engine/volumes/db/_data/file");
    (void)run_job((struct volumes_request){ VOLUMES_SURVEY, .list = &list });
    sh("test -s engine/volumes/db/_data/file");
}
