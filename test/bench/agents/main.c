/* agents: see agents.h. Joins what has no identity yet, runs all, and prints what became of them:
 *
 *   agents --state-dir DIR --join HOST:PORT --token TOKEN [--count N] [--net B]
 *
 * A line every 100 ms, and one for every command that it reads from its standard input:
 *   restart N   N agents start again, at random; their containers run on
 *   reboot N    N hosts do: nothing runs there any more
 *   stop N      N hosts go without a word, until `start`
 *   start       all are up
 *   quit */
#include <errno.h>
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/random.h"
#include "test/bench/agents/agents.h"

enum {
    COUNT_MAX = 5000,
    /* Agents that join or connect at a time: with all of them, one process could not finish its
     * handshakes before they are late. */
    BEGIN_AT_ONCE = 32,
    HOSTS_PER_BYTE = 250,
    TICK_MS = 50,
};

static struct fleet fleet = { .count = 100, .net = 1 };
static struct loop_timer tick_timer;
static size_t next_enrolment, enrolling, next_begin, begun;

static void say(const char *what)
{
    (void)printf("%lld %s agents=%zu live=%zu running=%zu starts=%llu opened=%llu lost=%llu "
                 "network_bytes=%llu task_bytes=%llu reported_ms=%lld\n",
                 (long long)(clock_wall_ns() / 1000000), what, fleet.count, fleet.live,
                 fleet.running, (unsigned long long)fleet.starts, (unsigned long long)fleet.opened,
                 (unsigned long long)fleet.lost, (unsigned long long)fleet.network_bytes,
                 (unsigned long long)fleet.task_bytes, (long long)(fleet.reported_ns / 1000000));
    (void)fflush(stdout);
}

static void fail(const char *what, const struct err *e)
{
    (void)fprintf(stderr, "agents: %s: %s\n", what, e->message);
    exit(1);
}

/* ---- joining ---- */

static bool has_room(void)
{
    return enrolling + begun < fleet.live + BEGIN_AT_ONCE;
}

static bool take_up(struct agent *a)
{
    CLEANUP_FREE char *dir = xasprintf("%s/%u", fleet.state_dir, a->number);
    struct tls_context_options o = { .check = TLS_CHECK_CLUSTER };
    struct err e = { 0 };

    if (identity_load(dir, &a->identity, &e) < 0)
        return false;
    o.root_ca_pem = a->identity->root_ca_pem;
    o.node_pem = a->identity->node_pem;
    a->tls = tls_context_new(&o, &e);
    if (a->tls == NULL)
        fail(dir, &e);
    return true;
}

static void enrol_one(struct agent *a);
static void enrol_some(void);

static void enrol_again(void *ctx, uint64_t now_ms)
{
    struct agent *a = ctx;

    (void)now_ms;
    enrol_cancel(a->enrol);
    enrol_one(a);
}

static void on_enrolled(void *ctx, int rc, const struct identity *id, const struct err *e)
{
    struct agent *a = ctx;

    (void)id;
    /* Tries again as `agentd --join` does, unless the benchmark itself is at fault. */
    if (rc < 0 && rc != -ERR_PERMISSION && rc != -ERR_INVALID) {
        loop_timer_set(fleet.loop, &a->timer,
                       loop_now_ms(fleet.loop) + enrol_retry_ms(a->enrol_retries++), enrol_again,
                       a);
        return;
    }
    if (rc < 0)
        fail("join", e);
    enrolling--;
    ASSERT(take_up(a));
    agent_start(a);
    begun++;
    enrol_some();
}

static void enrol_one(struct agent *a)
{
    CLEANUP_FREE char *dir = xasprintf("%s/%u", fleet.state_dir, a->number);
    struct enrol_options o = {
        .state_dir = dir, .remotes = fleet.join, .remote_count = 1, .token = fleet.token
    };
    struct err e = { 0 };

    if (fleet.token == NULL)
        fail("join", &(struct err){ .message = "needs --token" });
    if (mkdir(dir, 0700) < 0 && errno != EEXIST)
        fail(dir, &(struct err){ .message = "cannot be made" });
    source_set(a->source);
    a->enrol = enrol_start(fleet.rpc, fleet.loop, &o, on_enrolled, a, &e);
    if (a->enrol == NULL)
        fail("join", &e);
}

static void enrol_some(void)
{
    for (; next_enrolment < fleet.count && has_room(); next_enrolment++) {
        struct agent *a = &fleet.agents[next_enrolment];

        if (a->identity != NULL)
            continue;
        enrol_one(a);
        enrolling++;
    }
}

/* ---- commands ---- */

static void some(size_t count, void (*fn)(struct agent *a))
{
    size_t at = prng_below(&fleet.prng, (uint32_t)fleet.count);

    for (size_t i = 0; i < fleet.count && count > 0; i++) {
        struct agent *a = &fleet.agents[(at + i) % fleet.count];

        if (!a->up)
            continue;
        fn(a);
        count--;
    }
}

static void restart(struct agent *a)
{
    agent_stop(a, false);
    agent_start(a);
}

static void reboot(struct agent *a)
{
    agent_stop(a, true);
    agent_start(a);
}

static void stop(struct agent *a)
{
    agent_stop(a, true);
}

static void obey(char *line)
{
    size_t count = strtoul(line + strcspn(line, " "), NULL, 10);

    if (strncmp(line, "restart ", 8) == 0)
        some(count, restart);
    else if (strncmp(line, "reboot ", 7) == 0)
        some(count, reboot);
    else if (strncmp(line, "stop ", 5) == 0)
        some(count, stop);
    else if (strcmp(line, "quit") == 0)
        loop_stop(fleet.loop);
    for (size_t i = 0; strcmp(line, "start") == 0 && i < fleet.count; i++) {
        if (fleet.agents[i].identity != NULL)
            agent_start(&fleet.agents[i]);
    }
    say(line);
}

static void on_input(void *ctx, int fd, uint32_t events)
{
    char text[256], *save = NULL;
    ssize_t got = read(fd, text, sizeof(text) - 1);

    (void)ctx, (void)events;
    if (got <= 0) {
        loop_unwatch_fd(fleet.loop, fd);
        return;
    }
    text[got] = '\0';
    for (char *line = strtok_r(text, "\n", &save); line != NULL; line = strtok_r(NULL, "\n", &save))
        obey(line);
}

static void begin_some(void)
{
    for (; next_begin < fleet.count && has_room(); next_begin++) {
        if (fleet.agents[next_begin].identity == NULL || fleet.agents[next_begin].up)
            continue;
        agent_start(&fleet.agents[next_begin]);
        begun++;
    }
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    (void)ctx;
    begin_some();
    enrol_some();
    say("tick");
    loop_timer_set(fleet.loop, &tick_timer, now_ms + TICK_MS, on_tick, NULL);
}

/* ---- the beginning ---- */

static void parse(int argc, char **argv)
{
    static const struct option options[] = {
        { "state-dir", required_argument, NULL, 's' }, { "join", required_argument, NULL, 'j' },
        { "token", required_argument, NULL, 't' },     { "count", required_argument, NULL, 'c' },
        { "net", required_argument, NULL, 'n' },       { 0 }
    };
    int c;

    while ((c = getopt_long(argc, argv, "", options, NULL)) != -1) {
        if (c == 's')
            fleet.state_dir = optarg;
        else if (c == 'j')
            fleet.join[0] = optarg;
        else if (c == 't')
            fleet.token = optarg;
        else if (c == 'c')
            fleet.count = strtoul(optarg, NULL, 10);
        else if (c == 'n')
            fleet.net = (uint32_t)strtoul(optarg, NULL, 10);
        else
            exit(2);
    }
    if (fleet.state_dir == NULL || fleet.join[0] == NULL || fleet.count == 0 ||
        fleet.count > COUNT_MAX || fleet.net == 0 || fleet.net > 254) {
        (void)fprintf(stderr, "agents: --state-dir, --join, --count 1..%d, --net 1..254\n",
                      COUNT_MAX);
        exit(2);
    }
}

int main(int argc, char **argv)
{
    struct rlimit files;
    struct err e = { 0 };

    parse(argc, argv);
    (void)signal(SIGPIPE, SIG_IGN);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    prng_init(&fleet.prng, random_u64());
    fleet.loop = loop_new(&e);
    fleet.rpc = fleet.loop != NULL ? rpc_new(fleet.loop, &e) : NULL;
    if (fleet.rpc == NULL)
        fail("start", &e);
    fleet.agents = xcalloc(fleet.count, sizeof(*fleet.agents));
    for (size_t i = 0; i < fleet.count; i++) {
        struct agent *a = &fleet.agents[i];

        a->fleet = &fleet;
        a->number = (uint32_t)(fleet.net * COUNT_MAX + i);
        prng_init(&a->prng, random_u64());
        (void)snprintf(a->source, sizeof(a->source), "127.%u.%zu.%zu", fleet.net,
                       i / HOSTS_PER_BYTE, 1 + i % HOSTS_PER_BYTE);
        (void)take_up(a);
    }
    on_tick(NULL, loop_now_ms(fleet.loop));
    if (loop_watch_fd(fleet.loop, STDIN_FILENO, EPOLLIN, on_input, NULL) < 0)
        (void)close(STDIN_FILENO); /* /dev/null has no commands */
    if (loop_run(fleet.loop, &e) < 0)
        fail("run", &e);
    return 0; /* the process is all that there is to clean up */
}
