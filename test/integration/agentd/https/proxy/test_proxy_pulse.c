/* Tests which states of the real HAProxy lead to its restart, and an unfit host's health address.
 */
#include "test/lib/unit.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/files.h"
#include "agentd/https/proxy/pulse.h"
#include "common/folder.h"
#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip openssl /usr/sbin/haproxy node");

static struct proxy_rig rig;
static struct haproxy haproxy;
static struct pulse pulse;

static void start_rig(void)
{
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

static bool answers(const char *url, const char *text)
{
    return strstr(proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = url }), text) !=
           NULL;
}

static void await_answer(int fd)
{
    ck_assert(fd >= 0 && poll(&(struct pollfd){ fd, POLLIN, 0 }, 1, 60 * 1000) == 1);
}

/* Ticks until the test has passed with the present HAProxy. */
static void await_pass(void)
{
    proxy_rig_await_worker(&rig, 0);
    pulse_tick(&pulse, &haproxy, false);
    await_answer(pulse.request_fd);
    pulse_tick(&pulse, &haproxy, false);
    ck_assert_int_eq(pulse.fault, SYMPTOM(NONE));
    await_answer(pulse.request_fd);
}

static void setup(void)
{
    proxy_rig_clear(&rig);
    (void)proxy_rig_service(&rig, "a.test:8000", 1);
    (void)proxy_rig_certificate(&rig, "a.test");
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
    haproxy.folder = arena_printf(&rig.arena, "%s/proxy", rig.dir);
    pulse = PULSE_INIT;
    await_pass();
}

static void teardown(void)
{
    pulse_reset(&pulse);
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, teardown);

static void tick(int count, bool may_restart)
{
    while (count-- > 0)
        pulse_tick(&pulse, &haproxy, may_restart);
}

static void freeze_worker(void)
{
    const int worker = proxy_rig_processes(&rig).worker;
    const char *threads = arena_printf(&rig.arena, "/proc/%d/task", worker);
    CLEANUP_DIR DIR *dir = opendir(threads);

    ck_assert(worker > 0 && kill(worker, SIGSTOP) == 0);
    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        const char *name = arena_printf(&rig.arena, "%s/stat", d->d_name);

        while (d->d_name[0] != '.' &&
               strstr(proxy_files_read(&rig.arena, threads, name), ") T ") == NULL)
            (void)poll(NULL, 0, 10);
    }
}

static void await_restart(void)
{
    while (haproxy_runs(&haproxy))
        (void)poll(NULL, 0, 10);
    await_pass();
    ck_assert(answers("https://a.test", "task="));
}

TEST(a_frozen_proxy_is_restarted_if_that_is_allowed_and_later_the_next_time)
{
    freeze_worker();
    spawn_kill(&rig.haproxy, SIGSTOP);
    tick(4, true);
    ck_assert_int_eq(pulse.fault, SYMPTOM(NONE));
    tick(20, false);
    ck_assert(pulse.fault == SYMPTOM(PROXY_SILENT) && pulse.restarts == 0);
    tick(1, true);
    ck_assert_uint_eq(pulse.restarts, 1);
    await_restart();

    freeze_worker();
    tick(12, true);
    ck_assert_uint_eq(pulse.restarts, 1);
    tick(1, true);
    ck_assert_uint_eq(pulse.restarts, 2);
    await_restart();
}

TEST(a_proxy_at_its_limit_is_reported_and_left_alone)
{
    CURL *client = proxy_rig_connect("https://a.test");

    (void)haproxy_ask(&haproxy, &rig.arena, PROXY_ADMIN_SOCKET, "set maxconn global 1");
    tick(1, true);
    for (int i = 0; i < 10; i++) {
        tick(1, true);
        await_answer(pulse.admin_fd);
    }
    ck_assert_int_eq(pulse.fault, SYMPTOM(PROXY_FULL));
    ck_assert(proxy_rig_exchange(client, "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n", "task="));
    curl_easy_cleanup(client);
    (void)haproxy_ask(&haproxy, &rig.arena, PROXY_ADMIN_SOCKET, "set maxconn global 100");
}

/* This process stands for the busy worker. */
TEST(a_silent_proxy_that_uses_the_processor_passes)
{
    pulse.worker = getpid();
    freeze_worker();
    tick(4, false);
    for (const clock_t end = clock() + CLOCKS_PER_SEC / 4; clock() < end;)
        continue;
    tick(4, false);
    spawn_kill(&rig.haproxy, SIGCONT);
    ck_assert_int_eq(pulse.fault, SYMPTOM(NONE));
}

TEST(an_unfit_host_fails_its_health_address_from_a_workers_first_request_on)
{
    const int worker = proxy_rig_processes(&rig).worker;

    proxy_set_unfit(rig.proxy, true);
    while (strstr(proxy_files_read(&rig.arena, haproxy.folder, "haproxy.cfg"),
                  "set-var " PROXY_LEAVING) == NULL)
        proxy_rig_turn(&rig);
    ck_assert(answers("http://a.test" PROXY_HEALTH_PATH, " 503 "));
    ck_assert_int_eq(proxy_rig_processes(&rig).worker, worker);
    await_pass();
    spawn_kill(&rig.haproxy, SIGKILL);
    proxy_free(rig.proxy); /* a new agent tells the next worker nothing before it has routes */
    rig.proxy = proxy_new(&rig.options, NULL);
    await_restart();
    ck_assert(answers("http://a.test" PROXY_HEALTH_PATH, " 503 "));
    (void)proxy_rig_apply(&rig);
    ck_assert(answers("http://a.test" PROXY_HEALTH_PATH, " 200 "));
}

/* This process stands for one that has got the pid of a former worker. */
TEST(a_restart_spares_another_program_that_the_socket_names)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    CLEANUP_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const struct haproxy other = { .folder = arena_strdup(&rig.arena, rig.dir) };
    const char *jail = arena_printf(&rig.arena, "%s/" PROXY_JAIL, rig.dir);

    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/successor.sock", jail);
    ck_assert_int_eq(mkdir(jail, 0700), 0);
    ck_assert(bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 && listen(fd, 4) == 0);
    pulse.worker = proxy_rig_processes(&rig).worker;
    for (int i = 0; i < 8; i++)
        pulse_tick(&pulse, &other, true);
    ck_assert_uint_eq(pulse.restarts, 1);
    pulse_reset(&pulse);
    await_restart();
}
