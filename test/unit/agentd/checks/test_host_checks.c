/* Tests what the agent finds out about its own engine and disk, and what it tells the leader. */
#include "test/lib/agent_rig.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/checks/internal.h"
#include "agentd/https/proxy/proxy.h"
#include "test/lib/tmpdir.h"

#define BIT(kind) (1U << SKEP__HOST_CHECK__KIND__##kind)
#define STATS fake_manager_stats(manager)
#define STATUS(number) fake_manager_status(manager, number)

static atomic_int disk_error;
static atomic_bool disk_waits;
static unsigned sectors, sectors_step, ticks;
static bool told_unfit, told_restart;
static struct disk_check disk;

typeof(sync_file_range) real_sync __asm__("__real_sync_file_range");
typeof(sync_file_range) faulty_sync __asm__("__wrap_sync_file_range");
int faulty_sync(int fd, off_t offset, off_t size, unsigned flags)
{
    while (disk_waits)
        (void)poll(NULL, 0, 10);
    errno = disk_error;
    return errno != 0 ? -1 : real_sync(fd, offset, size, flags);
}

typeof(buf_read_file) real_read __asm__("__real_buf_read_file");
typeof(buf_read_file) read_counters __asm__("__wrap_buf_read_file");
int read_counters(struct buf *b, const char *path, struct err *e)
{
    if (strstr(path, "/sys/dev/block/") == NULL)
        return real_read(b, path, e);
    sectors += sectors_step;
    return buf_printf(b, "0 0 0 0 0 0 %u 0 1", sectors);
}

typeof(proxy_set_unfit) note_unfit __asm__("__wrap_proxy_set_unfit");
void note_unfit(struct proxy *p, bool unfit)
{
    (void)p;
    told_unfit = unfit;
}

typeof(proxy_check_tick) note_tick __asm__("__wrap_proxy_check_tick");
Skep__Symptom__Cause note_tick(struct proxy *p, bool may_restart)
{
    (void)p;
    ticks++;
    told_restart = may_restart;
    return SYMPTOM(UNKNOWN);
}

static void setup(void)
{
    disk_error = 0;
    disk_waits = false;
    disk = (struct disk_check){ 0 };
    rig_setup();
}

FIXTURE(setup, rig_teardown);

static void await_ticks(unsigned count)
{
    for (const unsigned end = ticks + count; ticks < end;)
        turns(1);
}

static void start_with_disk(void)
{
    static char info[1024];

    (void)snprintf(info, sizeof(info),
                   "{\"Name\":\"h\",\"NCPU\":4,\"MemTotal\":1024,\"OSType\":\"linux\","
                   "\"DockerRootDir\":\"%s\"}",
                   options.run_dir);
    fake_engine_rule(fake, &(struct fake_rule){ .match = "GET /info", .body = info });
    agent_start();
    UNTIL(STATS.passing == (BIT(DISK) | BIT(ENGINE)));
}

/* ---- the engine ---- */

TEST(a_hung_engine_is_told_at_once_and_its_ended_task_stops_serving)
{
    fake_manager_beat_rarely(manager);
    agent_start();
    assign_task(1);
    UNTIL(state(1) == SKEP__TASK_STATE__TASK_RUNNING);
    await_ticks(2);
    ck_assert(!STATUS(1)->unready);
    fake_engine_pid(fake, getpid());
    assign_task(2);
    UNTIL(state(2) == SKEP__TASK_STATE__TASK_RUNNING);
    fake_engine_rule(fake, &(struct fake_rule){ .match = "HEAD /_ping", .how = FAKE_HANG });
    UNTIL(STATS.failing == BIT(ENGINE));
    ck_assert(STATUS(1)->unready && !STATUS(2)->unready);
    ck_assert_str_eq(STATUS(1)->error, "not ready: its process ended while the engine hung");
    fake_engine_exit(fake, container(1), 3);
    UNTIL(state(1) == SKEP__TASK_STATE__TASK_FAILED);
    ck_assert_str_eq(STATUS(1)->error, "task: non-zero exit (3)");
}

TEST(a_task_whose_end_the_engine_misses_stops_serving_and_fails_no_check)
{
    const pid_t child = fork(); /* it exists until it is awaited */

    if (child == 0)
        _exit(0);
    fake_engine_pid(fake, child);
    agent_start();
    assign_task(1);
    UNTIL(state(1) == SKEP__TASK_STATE__TASK_RUNNING);
    await_ticks(2);
    ck_assert(!STATUS(1)->unready);
    ck_assert_int_eq(waitpid(child, NULL, 0), child);
    UNTIL(STATUS(1)->unready);
    ck_assert_uint_eq(STATS.failing, 0);
}

static int listen_at(const char *name)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/%s", options.run_dir, name);
    ck_assert(bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(fd, 4) == 0);
    return fd;
}

/* The daemon at fd answers before each tick. */
static Skep__Symptom__Cause tick_engine(struct engine_check *c, int count, int fd)
{
    CLEANUP_FREE char *path = xasprintf("%s/docker.sock", options.run_dir);
    Skep__Symptom__Cause fault = SYMPTOM(UNKNOWN);

    while (count-- > 0) {
        ck_assert(fd < 0 || write(fd, "x", 1) == 1);
        fault = engine_check_tick(c, path);
    }
    return fault;
}

TEST(only_a_daemon_that_has_answered_hangs_soon)
{
    struct engine_check c = { .docker.fd = -1, .containerd.fd = -1 };
    CLEANUP_FREE char *folder = xasprintf("%s/containerd", options.run_dir);

    ck_assert_int_eq(tick_engine(&c, 200, -1), SYMPTOM(UNKNOWN));
    ck_assert_int_eq(mkdir(folder, 0700), 0);
    CLEANUP_CLOSE int first = listen_at("docker.sock");
    CLEANUP_CLOSE int second = listen_at("containerd/containerd.sock");

    ck_assert_int_eq(tick_engine(&c, 60, -1), SYMPTOM(UNKNOWN));
    int docker = accept4(first, NULL, NULL, SOCK_CLOEXEC);
    CLEANUP_CLOSE int containerd = accept4(second, NULL, NULL, SOCK_CLOEXEC);

    for (int i = 0; i < 3; i++) { /* both are slow */
        ck_assert_int_eq(tick_engine(&c, 3, docker), SYMPTOM(NONE));
        ck_assert_int_eq(tick_engine(&c, 3, containerd), SYMPTOM(NONE));
    }
    ck_assert_int_eq(tick_engine(&c, 4, docker), SYMPTOM(CONTAINERD_SILENT));
    ck_assert_int_eq(tick_engine(&c, 1, containerd), SYMPTOM(NONE));
    (void)close(docker); /* it restarts behind systemd's socket */
    ck_assert_int_eq(tick_engine(&c, 60, -1), SYMPTOM(UNKNOWN));
    ck_assert_int_eq(tick_engine(&c, 100, -1), SYMPTOM(DOCKER_SILENT));
    (void)close(c.docker.fd);
    (void)close(c.containerd.fd);
}

/* ---- the disk ---- */

static Skep__Symptom__Cause write_once(const char *folder, int error)
{
    disk_error = error;
    while (disk.write == NULL)
        disk_check_tick(&disk, loop, folder);
    UNTIL(disk.write == NULL);
    return disk.fault;
}

TEST(a_disk_fails_by_its_own_repeated_errors_and_gets_no_litter)
{
    CLEANUP_FREE char *folder = tmpdir_new_in_memory();

    ck_assert_int_eq(write_once(folder, 0), SYMPTOM(NONE));
    ck_assert_int_eq(write_once(folder, EIO), SYMPTOM(NONE));
    ck_assert_int_eq(write_once(folder, EIO), SYMPTOM(DISK_ERRORS));
    ck_assert_int_eq(write_once(folder, EROFS), SYMPTOM(DISK_READ_ONLY));
    ck_assert_int_eq(write_once(folder, ENOSPC), SYMPTOM(DISK_FULL));
    ck_assert_int_eq(write_once(folder, EMFILE), SYMPTOM(UNKNOWN));
    ck_assert_int_eq(write_once(folder, 0), SYMPTOM(NONE));
    ck_assert_int_eq(rmdir(folder), 0);
}

TEST(a_waiting_write_fails_only_when_the_disk_stands_still)
{
    start_with_disk();
    sectors_step = 8;
    disk_waits = true;
    await_ticks(12);
    ck_assert_uint_eq(STATS.failing, 0);
    sectors_step = 0;
    UNTIL(STATS.failing == BIT(DISK));
    disk_waits = false;
    UNTIL(STATS.passing == (BIT(DISK) | BIT(ENGINE)));
}

/* ---- the leader's word ---- */

TEST(a_verdict_lapses_without_a_leader_and_the_setting_stays)
{
    agent_start();
    await_ticks(1);
    ck_assert(told_restart && !told_unfit);
    fake_manager_judge(manager, true, true);
    UNTIL(told_unfit && !told_restart);
    fake_manager_down(manager);
    await_ticks(15);
    ck_assert(told_unfit);
    await_ticks(16);
    ck_assert(!told_unfit && !told_restart);
    fake_manager_up(manager);
    UNTIL(told_unfit);
}
