/* The whole agent, in this process and on one loop, between a fake manager (real TLS) and a fake
 * engine: stories first, then chaos. */
#include "test/lib/agent_rig.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/identity/identity.h"
#include "common/message.h"
#include "common/prng.h"
#include "test/lib/tmpdir.h"

enum {
    READY = SKEP__TASK_STATE__TASK_READY,
    STARTING = SKEP__TASK_STATE__TASK_STARTING,
    RUNNING = SKEP__TASK_STATE__TASK_RUNNING,
    COMPLETE = SKEP__TASK_STATE__TASK_COMPLETE,
    SHUTDOWN = SKEP__TASK_STATE__TASK_SHUTDOWN,
    FAILED = SKEP__TASK_STATE__TASK_FAILED,
    REJECTED = SKEP__TASK_STATE__TASK_REJECTED,
};

/* ---- stories ---- */

/* ---- a file server that is gone ---- */

#define DEAD_PATH "/usr"

static atomic_bool server_dead;
static atomic_uint server_asked;

/* Instead of libc's: whoever looks at DEAD_PATH waits until the server is back. */
int mkdir(const char *path, mode_t mode)
{
    if (strcmp(path, DEAD_PATH) != 0)
        return mkdirat(AT_FDCWD, path, mode);
    for (server_asked++; server_dead;)
        (void)usleep(50000);
    errno = EEXIST;
    return -1;
}

static void assign_dead(unsigned number)
{
    Skep__Mount m = SKEP__MOUNT__INIT, *mounts[] = { &m };
    Skep__TaskAssignment *a = make_task(number);

    m.source = (char *)DEAD_PATH;
    m.target = (char *)"/mnt";
    m.bind_create = true;
    a->spec->task->container->mounts = mounts;
    a->spec->task->container->n_mounts = 1;
    fake_manager_assign(manager, a);
    free(a);
}

/* The node's tasks go on only if the agent is back before the managers miss it. This test forks, so
 * it comes before any that starts threads. */
TEST(stops_in_time_while_a_path_hangs)
{
    pid_t pid = fork(); /* the process ends with its agent */
    int status;

    if (pid > 0) {
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert_int_eq(status, 0);
        return;
    }
    rig_start();
    server_dead = true;
    assign_dead(1);
    UNTIL(server_asked == 1);
    rig_remove_files(); /* its fixture will not do so */
    agent_crash();
    _exit(EXIT_FAILURE); /* the thread that hangs was waited for */
}

FIXTURE(rig_start, rig_teardown);

TEST(runs_stops_and_removes)
{
    const Skep__TaskStatus *s;

    assign_task(1);
    UNTIL(state(1) == RUNNING);
    s = fake_manager_status(manager, 1);
    ck_assert_str_eq(s->message, "started");
    ck_assert_str_eq(s->error, "");
    ck_assert_str_eq(s->container->container_id, container(1)->id);
    ck_assert_int_eq(s->container->pid, FAKE_PID);
    fake_manager_desire(manager, 1, (Skep__TaskState)SHUTDOWN);
    UNTIL(state(1) == SHUTDOWN);
    ck_assert(!container(1)->running);
    ck_assert(!container(1)->removed); /* kept for its logs until the managers forget it */
    fake_manager_remove(manager, 1);
    UNTIL(fake_engine_existing(fake) == 0);
    ck_assert_uint_eq(container(1)->starts, 1);
    ck_assert_uint_eq(fake_manager_stats(manager).backward, 0);
}

TEST(holds_a_ready_task_back)
{
    Skep__TaskAssignment *a = make_task(1);

    a->task->desired_state = (Skep__TaskState)READY;
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == READY);
    turns(10);
    ck_assert_uint_eq(container(1)->starts, 0);
    fake_manager_desire(manager, 1, (Skep__TaskState)RUNNING);
    UNTIL(state(1) == RUNNING);
}

TEST(tells_how_it_ended)
{
    assign_task(1);
    assign_task(2);
    UNTIL(state(1) == RUNNING && state(2) == RUNNING);
    fake_engine_exit(fake, container(1), 0);
    fake_engine_exit(fake, container(2), 7);
    UNTIL(state(1) == COMPLETE && state(2) == FAILED);
    ck_assert_str_eq(fake_manager_status(manager, 2)->error, "task: non-zero exit (7)");
    ck_assert_int_eq(fake_manager_status(manager, 2)->container->exit_code, 7);
}

TEST(waits_for_health)
{
    struct fake_rule rule = { .match = "POST /containers/x" };
    Skep__TaskAssignment *a = make_task(1);

    fake_engine_rule(fake, &rule);
    a->task->desired_state = (Skep__TaskState)READY;
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == READY);
    container(1)->health = "starting";
    fake_manager_desire(manager, 1, (Skep__TaskState)RUNNING);
    UNTIL(state(1) == STARTING && container(1)->running);
    turns(10);
    ck_assert_int_eq(state(1), STARTING);
    fake_engine_health(fake, container(1), "healthy");
    UNTIL(state(1) == RUNNING);
    fake_engine_health(fake, container(1), "unhealthy");
    UNTIL(state(1) == FAILED);
    ck_assert_str_eq(fake_manager_status(manager, 1)->error,
                     "task: non-zero exit (143): dockerexec: unhealthy container");
}

/* The engine tells of a change once, and nobody may have been listening. */
TEST(learns_of_health_without_its_event)
{
    Skep__TaskAssignment *a = make_task(1);

    a->task->desired_state = (Skep__TaskState)READY;
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == READY);
    container(1)->health = "starting";
    fake_manager_desire(manager, 1, (Skep__TaskState)RUNNING);
    UNTIL(state(1) == STARTING && container(1)->running);
    turns(10);
    container(1)->health = "healthy";
    fake_engine_hang_up(fake);
    UNTIL(state(1) == RUNNING);
}

TEST(rejects_what_cannot_be_had)
{
    struct fake_rule rule = { .match = "POST /containers/create?name=web.2",
                              .status = 500,
                              .body = "{\"message\":\"no space left on device\"}" };
    struct fake_task_options o = { .service = "web", .number = 1, .image = "missing:2@sha256:0" };
    Skep__TaskAssignment *a = fake_manager_make_task(manager, &o);

    fake_engine_rule(fake, &rule);
    fake_manager_assign(manager, a);
    free(a);
    assign_task(2);
    UNTIL(state(1) == REJECTED && state(2) == REJECTED);
    ck_assert_str_eq(fake_manager_status(manager, 1)->error,
                     "No such image: missing:2: no registry here");
    ck_assert_str_eq(fake_manager_status(manager, 2)->error, "no space left on device");
    ck_assert_str_eq(fake_manager_status(manager, 2)->message, "preparing");
}

/* The agent dies and comes back; nothing is restarted, everything is adopted. */
TEST(adopts_after_a_crash)
{
    for (unsigned i = 1; i <= 5; i++)
        assign_task(i);
    UNTIL(fake_manager_count(manager, (Skep__TaskState)RUNNING) == 5);
    agent_crash();
    fake_engine_exit(fake, container(2), 3);
    fake_manager_desire(manager, 3, (Skep__TaskState)SHUTDOWN);
    fake_manager_forget(manager, 4);
    agent_start();
    UNTIL(state(2) == FAILED && state(3) == SHUTDOWN && container(4)->removed);
    ck_assert(!fake_manager_status(manager, 2)->evicted);
    turns(20);
    for (unsigned i = 1; i <= 5; i++)
        ck_assert_uint_eq(container(i)->starts, 1);
    ck_assert(container(1)->running && container(5)->running);
    ck_assert_uint_eq(fake_engine_count(fake, "POST /containers/create"), 5);
}

/* Containers whose task nobody knows are removed, whichever node the host was when it made them;
 * those of another cluster never are. */
TEST(removes_leftovers)
{
    const char *cluster = fake_manager_cluster_id(manager), *other = fake_manager_task_id(1);
    struct fake_container *own, *foreign;

    agent_crash();
    own = fake_engine_leftover(fake, fake_manager_task_id(98), cluster, other);
    foreign = fake_engine_leftover(fake, fake_manager_task_id(97), other, other);
    agent_start();
    UNTIL(own->removed);
    ck_assert(foreign->running && fake_engine_count(fake, "POST /containers/") == 1); /* a stop */
}

/* Before a manager has said what is wanted, nothing is touched. */
TEST(leaves_containers_alone_without_managers)
{
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    agent_crash();
    fake_manager_down(manager);
    agent_start();
    turns(60);
    ck_assert(container(1)->running);
    fake_manager_up(manager);
    UNTIL(fake_manager_stats(manager).sessions == 2);
    turns(20);
    ck_assert(container(1)->running);
    ck_assert_uint_eq(container(1)->starts, 1);
}

/* Statuses of a time without managers arrive afterwards. */
TEST(reports_after_reconnecting)
{
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    fake_manager_down(manager);
    turns(5);
    fake_engine_exit(fake, container(1), 9);
    turns(10);
    fake_manager_up(manager);
    UNTIL(state(1) == FAILED);
    ck_assert_int_eq(fake_manager_status(manager, 1)->container->exit_code, 9);
}

TEST(probes_before_it_replaces_a_silent_connection)
{
    UNTIL(fake_manager_stats(manager).beats > 0);
    const struct fake_manager_stats before = fake_manager_stats(manager);

    fake_manager_mute(manager);
    UNTIL(fake_manager_stats(manager).beats > before.beats);
    ck_assert_uint_eq(fake_manager_stats(manager).sessions, before.sessions);
    UNTIL(fake_manager_stats(manager).sessions > before.sessions);
    assign_task(1);
    UNTIL(state(1) == RUNNING);
}

/* The engine restarts; lists tell what the lost events did not. */
TEST(survives_an_engine_restart)
{
    assign_task(1);
    assign_task(2);
    UNTIL(state(1) == RUNNING && state(2) == RUNNING);
    fake_engine_hang_up(fake);
    container(1)->running = false; /* without an event */
    container(1)->exit_code = 4;
    UNTIL(state(1) == FAILED);
    ck_assert_int_eq(state(2), RUNNING);
}

/* With live-restore (_i == 1), a container that ended meanwhile was not ended by the engine. */
TEST_LOOP(live_restore_makes_no_eviction, 0, 2)
{
    const struct fake_rule info = { .match = "GET /info",
                                    .body = "{\"Name\":\"h\",\"NCPU\":4,\"MemTotal\":1024,"
                                            "\"OSType\":\"linux\",\"LiveRestoreEnabled\":true}" };

    if (_i == 1)
        fake_engine_rule(fake, &info);
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    fake_engine_hang_up(fake);
    container(1)->running = false;
    container(1)->exit_code = 4;
    UNTIL(state(1) == FAILED);
    ck_assert_int_eq(fake_manager_status(manager, 1)->evicted, _i == 0);
}

/* An engine that accepts and never answers makes the node degraded, not dead. */
TEST(hung_engine_degrades_the_node)
{
    struct fake_rule hang = { .match = "GET /_ping", .how = FAKE_HANG, .times = 3 };
    unsigned beats;

    UNTIL(fake_manager_description(manager) != NULL &&
          fake_manager_description(manager)->degraded[0] == '\0' &&
          fake_manager_description(manager)->engine != NULL);
    ck_assert_str_eq(fake_manager_description(manager)->hostname, "host");
    fake_engine_rule(fake, &hang);
    UNTIL(strcmp(fake_manager_description(manager)->degraded, "engine unresponsive") == 0);
    beats = fake_manager_stats(manager).beats;
    turns(100);
    UNTIL(fake_manager_stats(manager).beats > beats);
    ck_assert_uint_eq(fake_manager_stats(manager).sessions, 1);
    UNTIL(fake_manager_description(manager)->degraded[0] == '\0');
}

TEST(a_report_does_not_overtake_the_description)
{
    const struct fake_rule hang = { .match = "GET /_ping", .how = FAKE_HANG, .times = 1 };

    assign_task(1);
    UNTIL(state(1) == RUNNING);
    fake_manager_refuse_beats(manager, true);
    unsigned pings = fake_engine_count(fake, hang.match);

    fake_engine_rule(fake, &hang);
    UNTIL(fake_engine_count(fake, hang.match) >= pings + 3); /* degraded, and well again */
    fake_engine_exit(fake, container(1), 1);
    unsigned beats = fake_manager_stats(manager).beats;

    UNTIL(fake_manager_stats(manager).beats >= beats + 3);
    ck_assert_int_eq(state(1), RUNNING);
    fake_manager_refuse_beats(manager, false);
    UNTIL(state(1) == FAILED);
}

TEST(a_description_that_changes_while_a_session_opens_follows_at_once)
{
    const struct fake_rule hang = { .match = "GET /_ping", .how = FAKE_HANG, .times = 1000 };

    assign_task(1);
    UNTIL(state(1) == RUNNING);
    unsigned sessions = fake_manager_stats(manager).sessions;

    fake_manager_down(manager);
    fake_manager_beat_rarely(manager);
    fake_manager_hold_session(manager);
    fake_manager_up(manager);
    UNTIL(fake_manager_stats(manager).sessions > sessions);
    unsigned pings = fake_engine_count(fake, hang.match);

    fake_engine_rule(fake, &hang);
    UNTIL(fake_engine_count(fake, hang.match) >= pings + 2);
    ck_assert_str_eq(fake_manager_description(manager)->degraded, "");
    fake_manager_answer_session(manager);
    UNTIL(fake_manager_description(manager)->degraded[0] != '\0');
}

TEST(says_at_once_that_it_has_checked_its_tasks)
{
    agent_crash();
    fake_manager_down(manager);
    fake_manager_beat_rarely(manager);
    unsigned checked = fake_manager_stats(manager).checked_beats;
    unsigned pings = fake_engine_count(fake, "GET /_ping");

    agent_start();
    /* The description settles before the session, so that no change of it sends a heartbeat. */
    UNTIL(fake_engine_count(fake, "GET /_ping") >= pings + 3);
    fake_manager_up(manager);
    UNTIL(fake_manager_stats(manager).checked_beats > checked);
}

/* An answer beyond every limit degrades the node; the agent's memory stays what it was. */
TEST(flooding_engine_degrades_the_node)
{
    struct fake_rule flood = { .match = "GET /containers/json", .how = FAKE_FLOOD, .times = 2 };

    fake_engine_rule(fake, &flood);
    UNTIL(fake_manager_description(manager) != NULL &&
          strstr(fake_manager_description(manager)->degraded, "not usable") != NULL);
    fake_engine_hang_up(fake); /* the event stream comes back and lists again */
    UNTIL(fake_manager_description(manager)->degraded[0] == '\0');
}

/* Files are there before the container, with owner and mode, and gone after it.
 */
TEST_LOOP(delivers_secrets_and_configs, 0, 2)
{
    NEEDS("root");
    /* Containers' ids begin at 1000 and 2000, and SELinux watches. */
    struct fake_rule info = {
        .match = "GET /info",
        .body =
            "{\"Name\":\"h\",\"NCPU\":4,\"MemTotal\":1024,\"OSType\":\"linux\",\"DockerRootDir\":"
            "\"/d/1000.2000\",\"SecurityOptions\":[\"name=userns\",\"name=selinux\"]}",
    };
    Skep__FileTarget target = SKEP__FILE_TARGET__INIT;
    Skep__SecretReference secret = SKEP__SECRET_REFERENCE__INIT, *secrets[] = { &secret };
    Skep__ConfigReference config = SKEP__CONFIG_REFERENCE__INIT, *configs[] = { &config };
    Skep__TaskAssignment *a = make_task(1);
    CLEANUP_FREE char *path = xasprintf("%s/tasks/%s/s0", options.run_dir, fake_manager_task_id(1));
    CLEANUP_FREE char *mount =
        xasprintf("{\"ReadOnly\":true,\"Source\":\"%s\",\"Target\":\"/run/secrets/key\","
                  "\"Type\":\"bind\"}",
                  path);
    CLEANUP_BUF struct buf content = BUF_INIT(100);
    char label[64];
    struct stat st;
    struct err e;

    target.name = (char *)"key";
    target.uid = (char *)"12";
    target.mode = 0440;
    secret.secret_id = (char *)"secret1";
    secret.secret_name = (char *)"db-key";
    secret.file = &target;
    config.config_id = (char *)"config1";
    config.file = &target;
    a->spec->task->container->secrets = secrets;
    a->spec->task->container->n_secrets = 1;
    a->spec->task->container->configs = configs;
    a->spec->task->container->n_configs = 1;
    if (_i == 1) {
        agent_crash();
        fake_engine_rule(fake, &info);
        agent_start();
    }
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(fake_manager_status(manager, 1) != NULL &&
          strstr(fake_manager_status(manager, 1)->error, "secret db-key has not arrived") != NULL);
    ck_assert_uint_eq(fake_engine_existing(fake), 0);
    fake_manager_config(manager, "config1", "c", 1);
    fake_manager_secret(manager, "secret1", "s3cret", 6);
    UNTIL(state(1) == RUNNING);
    ck_assert_int_eq(buf_read_file(&content, path, &e), 0);
    ck_assert_str_eq(buf_str(&content), "s3cret");
    ck_assert_int_eq(stat(path, &st), 0);
    ck_assert_uint_eq(st.st_mode & 07777, 0440);
    ck_assert_uint_eq(st.st_uid, _i == 1 ? 1012 : 12);
    ck_assert_uint_eq(st.st_gid, _i == 1 ? 2000 : 0);
    ck_assert_int_eq(getxattr(path, "security.selinux", label, sizeof(label)),
                     _i == 1 ? (int)strlen("u:r:container_file_t:s0:c1,c2") : -1);
    ck_assert_ptr_nonnull(strstr(container(1)->create_body, mount));
    fake_manager_remove(manager, 1);
    UNTIL(container(1)->removed);
    UNTIL(stat(path, &st) < 0);
}

/* Bind mounts that are not allowed or have no source: their paths are looked at on another thread,
 * and the task is rejected. */
static const struct bind_case {
    const char *why, *source; /* NULL: the engine's socket */
    bool create, allow;
    int want;
    const char *want_error;
} binds[] = {
    { "no such path", "/nowhere/at/all", false, false, REJECTED, "does not exist: /nowhere" },
    { "the engine's socket", NULL, false, false, REJECTED, "needs allow-engine-access" },
    { "a directory above it", "/", false, false, REJECTED, "needs allow-engine-access" },
    { "the engine's socket, allowed", NULL, false, true, RUNNING, "" },
    { "something harmless", "/usr/lib", false, false, RUNNING, "" },
};

TEST_LOOP(looks_at_bind_sources, 0, ARRAY_LEN(binds))
{
    const struct bind_case *c = &binds[_i];
    Skep__Mount m = SKEP__MOUNT__INIT, *mounts[] = { &m };
    Skep__TaskAssignment *a = make_task(1);

    agent_crash();
    options.allow_engine_access = c->allow;
    agent_start();
    m.source = c->source == NULL ? (char *)options.engine_socket : (char *)c->source;
    m.target = (char *)"/mnt";
    m.bind_create = c->create;
    a->spec->task->container->mounts = mounts;
    a->spec->task->container->n_mounts = 1;
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == c->want);
    ck_assert_msg(strstr(fake_manager_status(manager, 1)->error, c->want_error) != NULL, "%s: %s",
                  c->why, fake_manager_status(manager, 1)->error);
    ck_assert(fake_manager_status(manager, 1)->mounts_refused ==
              (strstr(c->want_error, "allow") != NULL));
}

/* A volume that is there keeps its options, whatever the service says of it. */
static const struct volume_case {
    const char *body; /* %s: the agent's own directory */
    int want;
} volumes[] = {
    { "{\"Options\":{\"type\":\"none\",\"o\":\"bind\",\"device\":\"%s\"}}", REJECTED },
    { "{\"Options\":{\"type\":\"overlay\",\"device\":\"x\",\"o\":\"lowerdir=/usr:%s\"}}",
      REJECTED },
    { "{\"Options\":null,\"Mountpoint\":\"%s\"}", REJECTED },
    { "{\"Options\":{\"type\":\"none\",\"o\":\"bind\",\"device\":\"/usr/lib\"}}", RUNNING },
};

static void assign_mount(Skep__Mount__Type type, const char *source, int desired)
{
    Skep__Mount m = SKEP__MOUNT__INIT, *mounts[] = { &m };
    Skep__TaskAssignment *a = make_task(1);

    m.type = type;
    m.source = (char *)source;
    m.target = (char *)"/mnt";
    a->spec->task->container->mounts = mounts;
    a->spec->task->container->n_mounts = 1;
    a->task->desired_state = (Skep__TaskState)desired;
    fake_manager_assign(manager, a);
    free(a);
}

TEST_LOOP(looks_at_volumes_that_exist, 0, ARRAY_LEN(volumes))
{
    const char *format = volumes[_i].body, *at = strstr(format, "%s");
    CLEANUP_FREE char *own = realpath(options.state_dir, NULL);
    CLEANUP_FREE char *body = at == NULL
                                  ? xstrdup(format)
                                  : xasprintf("%.*s%s%s", (int)(at - format), format, own, at + 2);
    struct fake_rule rule = { .match = "GET /volumes/data", .body = body };

    fake_engine_rule(fake, &rule);
    assign_mount(SKEP__MOUNT__TYPE__VOLUME, "data", RUNNING);
    UNTIL(state(1) == volumes[_i].want);
    ck_assert_uint_eq(fake_engine_existing(fake), volumes[_i].want == RUNNING);
}

/* What a link leads to is looked at again before the start. */
TEST(looks_again_before_the_start)
{
    char *folder = tmpdir_new();
    CLEANUP_FREE char *own = realpath(options.state_dir, NULL), *real = realpath(folder, NULL);
    CLEANUP_FREE char *link = xasprintf("%s/link", real);

    ck_assert_int_eq(symlink("/usr/lib", link), 0);
    assign_mount(SKEP__MOUNT__TYPE__BIND, link, READY);
    UNTIL(state(1) == READY);
    ck_assert_int_eq(unlink(link), 0);
    ck_assert_int_eq(symlink(own, link), 0);
    fake_manager_desire(manager, 1, (Skep__TaskState)RUNNING);
    UNTIL(state(1) == FAILED);
    ck_assert_ptr_nonnull(strstr(fake_manager_status(manager, 1)->error, "allow-engine-access"));
    ck_assert_uint_eq(container(1)->starts, 0);
    tmpdir_remove(folder);
}

/* What the engine has mounted in the end counts: this process sees all of the host. */
TEST(kills_what_has_too_much)
{
    fake_engine_pid(fake, getpid());
    assign_task(2); /* without mounts there is nothing to look for */
    assign_mount(SKEP__MOUNT__TYPE__BIND, "/usr/lib", RUNNING);
    UNTIL(state(1) == FAILED && state(2) == RUNNING);
    ck_assert_ptr_nonnull(strstr(fake_manager_status(manager, 1)->error, "what is mounted at /"));
    ck_assert_uint_eq(fake_engine_count(fake, "POST /containers/"),
                      5); /* created and started two, killed one */
    ck_assert(!container(1)->running);
}

/* Creates and starts of other tasks go on meanwhile, and theirs when the server is back. */
TEST(paths_that_hang_hold_up_nobody_else)
{
    enum { DEAD = 6, ALIVE = 10 };

    server_dead = true;
    for (unsigned i = 1; i <= DEAD; i++)
        assign_dead(i);
    UNTIL(server_asked >= 4);
    for (unsigned i = DEAD + 1; i <= DEAD + ALIVE; i++)
        assign_task(i);
    UNTIL(fake_manager_count(manager, (Skep__TaskState)RUNNING) == ALIVE);
    UNTIL(server_asked == DEAD);
    server_dead = false;
    UNTIL(fake_manager_count(manager, (Skep__TaskState)RUNNING) == DEAD + ALIVE);
}

/* A published port of 0 is chosen by the engine and told to the managers. */
TEST(reports_host_ports)
{
    Skep__EndpointSpec ep = SKEP__ENDPOINT_SPEC__INIT;
    Skep__PortConfig port = SKEP__PORT_CONFIG__INIT, *ports[] = { &port };
    Skep__TaskAssignment *a = make_task(1);
    const Skep__TaskStatus *s;

    port.target_port = 80;
    port.publish_mode = SKEP__PUBLISH_MODE__PUBLISH_HOST;
    ep.ports = ports;
    ep.n_ports = 1;
    a->spec->endpoint = &ep;
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == RUNNING);
    s = fake_manager_status(manager, 1);
    ck_assert_uint_eq(s->n_host_ports, 1);
    ck_assert_uint_eq(s->host_ports[0]->published_port, 32768);
    ck_assert_ptr_nonnull(strstr(container(1)->create_body, "\"PortBindings\":{\"80/tcp\":[{}]}"));
}

/* What the managers do not know is removed, as their answer to a report says. */
TEST(removes_what_managers_do_not_know)
{
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    fake_manager_forget(manager, 1);
    fake_engine_exit(fake, container(1), 1);
    UNTIL(container(1)->removed);
}

/* Told to renew: another certificate, in seconds other connections, and the session goes on. */
TEST(renews_its_certificate)
{
    struct identity *id;
    struct err e;

    UNTIL(fake_manager_stats(manager).sessions == 1);
    for (unsigned i = 1; i <= 2; i++) {
        fake_manager_renew(manager, TLS_ROLE_MANAGER);
        UNTIL(fake_manager_stats(manager).renewals == i);
        for (uint64_t end_ms = clock_now_ms() + 4000; clock_now_ms() < end_ms;)
            turns(1);
    }
    ck_assert_int_eq(identity_load(options.state_dir, &id, &e), 0);
    ck_assert_int_eq(id->tls.role, TLS_ROLE_MANAGER);
    ck_assert_str_eq(id->tls.node.s, fake_manager_node_id(manager));
    identity_free(id);
    ck_assert_uint_eq(fake_manager_stats(manager).sessions, 1);
    fake_manager_down(manager);
    /* Only a heartbeat that fails ends the session. */
    for (uint64_t end_ms = clock_now_ms() + 1000; clock_now_ms() < end_ms;)
        turns(1);
    fake_manager_up(manager);
    UNTIL(fake_manager_stats(manager).sessions >= 2); /* a slow attempt may be repeated */
}

/* ---- networks of the engine ---- */

#define LAN "net1aaaaaaaaaaaaaaaaaaaaa"
#define SIDE "net2aaaaaaaaaaaaaaaaaaaaa"

/* A task on the networks "lan" and "side", made by the engine. */
static void assign_engine(unsigned number)
{
    static const char *const ids[] = { LAN, SIDE }, *const names[] = { "lan", "side" };
    struct fake_task_options o = { .service = "web", .number = number, .image = "box:1" };
    Skep__TaskAssignment *a = fake_manager_make_task(manager, &o);
    Skep__Network n[2], *list[2];
    Skep__NetworkSpec spec[2];
    Skep__Annotations annotations[2];
    Skep__NetworkAttachmentConfig want[2], *wants[2];

    for (size_t i = 0; i < 2; i++) {
        skep__network__init(&n[i]);
        skep__network_spec__init(&spec[i]);
        skep__annotations__init(&annotations[i]);
        skep__network_attachment_config__init(&want[i]);
        n[i].id = want[i].target = (char *)ids[i];
        n[i].spec = &spec[i];
        spec[i].annotations = &annotations[i];
        annotations[i].name = (char *)names[i];
        list[i] = &n[i];
        wants[i] = &want[i];
    }
    a->networks = list;
    a->n_networks = 2;
    a->spec->task->networks = wants;
    a->spec->task->n_networks = 2;
    fake_manager_assign(manager, a);
    free(a);
}

TEST(engine_networks_come_and_go_with_their_tasks)
{
    fake_engine_foreign_network(fake, "theirs");
    for (unsigned i = 1; i <= 6; i++)
        assign_engine(i);
    UNTIL(fake_manager_count(manager, (Skep__TaskState)RUNNING) == 6);
    ck_assert_ptr_nonnull(fake_engine_network(fake, "lan"));
    ck_assert_str_eq(fake_engine_network(fake, "lan")->network_id, LAN);
    for (unsigned i = 1; i <= 6; i++) {
        ck_assert_ptr_nonnull(strstr(container(i)->create_body, "\"NetworkMode\":\"lan\""));
        ck_assert_str_eq(container(i)->connected, ",side");
    }
    for (unsigned i = 1; i <= 5; i++)
        fake_manager_remove(manager, i);
    UNTIL(fake_engine_existing(fake) == 1);
    turns(20);
    ck_assert_ptr_nonnull(fake_engine_network(fake, "lan"));
    agent_crash(); /* what becomes unused meanwhile is found afterwards */
    fake_manager_forget(manager, 6);
    container(6)->removed = true;
    agent_start();
    UNTIL(fake_engine_network(fake, "lan") == NULL && fake_engine_network(fake, "side") == NULL);
    ck_assert_ptr_nonnull(fake_engine_network(fake, "theirs"));
}

/* A network of the user's with that name is neither used nor touched. */
TEST(foreign_networks_are_left_alone)
{
    fake_engine_foreign_network(fake, "side");
    assign_engine(1);
    UNTIL(state(1) == REJECTED);
    ck_assert_str_eq(fake_manager_status(manager, 1)->error,
                     "network side: this node's engine has another network of that name");
    fake_manager_remove(manager, 1);
    UNTIL(fake_engine_network(fake, "lan") == NULL);
    ck_assert_ptr_nonnull(fake_engine_network(fake, "side"));
}

/* ---- chaos ---- */

/* What is reported is so: the upper half runs or has ended, the lower half was stopped. */
static bool all_settled(unsigned tasks)
{
    for (unsigned i = 1; i <= tasks; i++) {
        const struct fake_container *c = container(i);
        bool runs = c != NULL && c->running;

        if (runs != (state(i) == RUNNING) || (!runs && state(i) < COMPLETE) ||
            (runs && i <= tasks / 2))
            return false;
    }
    return true;
}

/* Faults on a fifth of the engine's answers, crashes of the agent,
 * restarts of the engine, managers that vanish; at most one container per task ever, none started
 * twice, and in the end everything is as desired. */
TEST_LOOP(converges_after_chaos, 0, 4)
{
    enum { TASKS = 12, ROUNDS = 120 };
    struct prng p;

    prng_init(&p, (uint64_t)_i + 100);
    fake_engine_chaos(fake, &p, 200000);
    for (unsigned i = 1; i <= TASKS; i++)
        assign_task(i);
    for (unsigned i = 0; i < ROUNDS; i++) {
        turns((unsigned)prng_below(&p, 8));
        switch (prng_below(&p, 12)) {
        case 0:
            agent_crash();
            agent_start();
            break;
        case 1:
            fake_engine_hang_up(fake);
            break;
        case 2:
            fake_manager_down(manager);
            turns((unsigned)prng_below(&p, 5));
            fake_manager_up(manager);
            break;
        case 3:
            fake_manager_desire(manager, 1 + (unsigned)prng_below(&p, TASKS / 2),
                                (Skep__TaskState)SHUTDOWN);
            break;
        case 4: {
            struct fake_container *c = container(1 + (unsigned)prng_below(&p, TASKS));

            if (c != NULL && c->running)
                fake_engine_exit(fake, c, 1);
            break;
        }
        default:
            break;
        }
    }
    fake_engine_chaos(fake, &p, 0);
    for (unsigned i = 1; i <= TASKS / 2; i++)
        fake_manager_desire(manager, i, (Skep__TaskState)SHUTDOWN);
    UNTIL(all_settled(TASKS));
    for (unsigned i = 1; i <= TASKS; i++) {
        struct fake_container *c = container(i);

        ck_assert_uint_le(fake_engine_created(fake, fake_manager_task_id(i)), 1);
        ck_assert(c == NULL || c->starts <= 1);
    }
    ck_assert_uint_eq(fake_manager_stats(manager).backward, 0);
    for (unsigned i = 1; i <= TASKS; i++)
        fake_manager_remove(manager, i);
    UNTIL(fake_engine_existing(fake) == 0);
}
