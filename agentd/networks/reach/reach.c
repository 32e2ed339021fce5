/* Makes the queries and connections of a test, all at the same time. */
#include "agentd/networks/reach/internal.h"

#include <errno.h>
#include <ifaddrs.h>
#include <jansson.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/dns/dns.h"
#include "agentd/networks/linux/dial.h"
#include "agentd/networks/linux/netns.h"
#include "common/random.h"

/* The limit is counted in ticks, because the name server runs on this loop too: if the loop was
 * held up, the server still gets its turns. The kernel repeats a SYN after one second. */
enum { TICK_MS = 500, TICKS_MAX = 5 };

struct attempt {
    struct reach *reach;
    const struct reach_target *target;
    int fd;            /* -1: it has ended */
    const char *error; /* NULL: it has succeeded, or has not ended */
    bool skipped;      /* the error says nothing about the service */
};

struct reach {
    struct loop *loop;
    void (*done)(void *ctx, const char *json);
    void *ctx;
    struct arena arena;
    struct reach_plan plan;
    struct attempt attempts[REACH_TARGETS_MAX][REACH_TRIES_MAX];
    size_t open_count;
    struct loop_timer timer;
    unsigned ticks;
    uint16_t query_id;
};

static void on_tick(void *ctx, uint64_t now_ms);

static void end_attempt(struct attempt *at, const char *error)
{
    struct reach *r = at->reach;

    at->error = error;
    if (at->fd < 0)
        return;
    loop_unwatch_fd(r->loop, at->fd);
    (void)close(at->fd);
    at->fd = -1;
    if (--r->open_count == 0)
        loop_timer_set(r->loop, &r->timer, 0, on_tick, r);
}

static void skip_attempt(struct attempt *at, const char *why)
{
    at->skipped = true;
    end_attempt(at, arena_strdup(&at->reach->arena, why));
}

static void end_with_errno(struct attempt *at, int error)
{
    char *text = error != 0 ? arena_strdup(&at->reach->arena, strerror(error)) : NULL;

    if (text != NULL && text[0] >= 'A' && text[0] <= 'Z')
        text[0] = (char)(text[0] - 'A' + 'a');
    end_attempt(at, text);
}

/* ---- names ---- */

static void send_query(struct attempt *at)
{
    uint8_t message[DNS_HEADER_BYTES + DNS_QUESTION_BYTES_MAX];
    size_t size = dns_encode_lookup(message, at->target->name, at->reach->query_id);

    if (size == 0)
        skip_attempt(at, "the name is not valid in DNS");
    else if (send(at->fd, message, size, 0) < 0 && errno != EAGAIN && errno != ENOBUFS)
        end_with_errno(at, errno);
}

static const char *judge_answer(struct attempt *at, const struct dns_lookup *answer)
{
    const struct ip *wanted = &at->target->expected;
    char text[IP_CHARS + 1];

    if (answer->rcode == DNS_REFUSED || answer->rcode == DNS_NXDOMAIN)
        return "the name is unknown";
    if (answer->rcode != DNS_NOERROR)
        return "the server has failed";
    if (answer->count == 0)
        return "the answer has no address";
    if (wanted->family == 0 || answer->incomplete)
        return NULL;
    for (size_t i = 0; i < answer->count; i++) {
        if (ip_equal(&answer->addresses[i], wanted))
            return NULL;
    }
    return arena_printf(&at->reach->arena, "the answer has the wrong address %s",
                        ip_format(&answer->addresses[0], text));
}

static void on_answer(void *ctx, int fd, uint32_t events)
{
    struct attempt *at = ctx;
    uint8_t message[DNS_UDP_BYTES_MAX];
    struct dns_lookup answer;
    ssize_t size = recv(fd, message, sizeof(message), 0);

    (void)events;
    if (size < 0 && errno != EAGAIN && errno != EINTR)
        end_with_errno(at, errno);
    else if (size >= 0 &&
             dns_decode_lookup(message, (size_t)size, at->reach->query_id, &answer) == 0)
        end_attempt(at, judge_answer(at, &answer));
}

/* ---- connections ---- */

static void on_connected(void *ctx, int fd, uint32_t events)
{
    int error = dial_result(fd);

    (void)events;
    /* Only a connection that was accepted can be reset. */
    end_with_errno(ctx, error == ECONNRESET || error == EPIPE ? 0 : error);
}

/* A service may name any address for a published port. Binding a socket to it would be no proof,
 * because hosts with a floating address let programs bind to all addresses. */
static bool host_has(const struct ip *address)
{
    struct ifaddrs *all = NULL;
    bool found = ip_is_loopback(address);

    if (found || getifaddrs(&all) != 0)
        return found;
    for (const struct ifaddrs *i = all; i != NULL && !found; i = i->ifa_next) {
        struct sockaddr_in in;

        if (i->ifa_addr == NULL || i->ifa_addr->sa_family != AF_INET)
            continue;
        memcpy(&in, i->ifa_addr, sizeof(in));
        found = ntohl(in.sin_addr.s_addr) == ip_number(address);
    }
    freeifaddrs(all);
    return found;
}

static int open_socket(const struct reach_target *t, int *ret_fd, struct err *e)
{
    CLEANUP_CLOSE int ns = -1;
    CLEANUP_CLOSE int own = -1;
    CLEANUP_CLOSE int fd = -1;

    if (t->kind != REACH_PORT && (netns_open_process(t->pid, &ns, NULL) < 0 ||
                                  netns_open_own(&own, NULL) < 0 || netns_same(ns, own)))
        return err_set(e, ERR_NOT_FOUND, "the task's network namespace cannot be opened");
    int rc = dial_socket(ns, t->kind == REACH_NAME ? SOCK_DGRAM : SOCK_STREAM, &fd, e);

    if (rc < 0)
        return rc;
    /* If the task has just ended, its process number may lead to another namespace. */
    if (t->kind != REACH_PORT && dial_from(fd, &t->from) != 0)
        return err_set(e, ERR_NOT_FOUND, "the task does not have its address");
    *ret_fd = fd;
    fd = -1;
    return 0;
}

static void start_attempt(struct attempt *at)
{
    const struct reach_target *t = at->target;
    bool name = t->kind == REACH_NAME;
    struct err e = { 0 };

    if (open_socket(t, &at->fd, &e) < 0) {
        skip_attempt(at, e.message);
        return;
    }
    at->reach->open_count++;
    int error = dial_start(at->fd, &t->to, t->port);

    if (error != 0)
        end_with_errno(at, error);
    else if (loop_watch_fd(at->reach->loop, at->fd, name ? EPOLLIN : EPOLLOUT,
                           name ? on_answer : on_connected, at) < 0)
        skip_attempt(at, "the agent cannot watch another socket");
    else if (name)
        send_query(at);
}

/* ---- the test ---- */

static json_t *result_of(const struct reach_target *t, const struct attempt *attempts)
{
    static const char *const kinds[] = { "name", "address", "port" };
    const char *error = NULL, *skipped = "";
    json_int_t tried = 0, failed = 0;
    char address[IP_CHARS + 1];

    for (const struct attempt *at = attempts; at < attempts + t->tries; at++) {
        tried += !at->skipped;
        if (at->skipped)
            skipped = at->error;
        else if (at->error != NULL && failed++ == 0)
            error = at->error;
    }
    if (error == NULL)
        error = tried == 0 ? skipped : "";
    return json_pack("{ss ss si ss* ss* sI sI ss}", "Kind", kinds[t->kind], "Address",
                     ip_format(&t->to, address), "Port", (int)t->port, "Network", t->network,
                     "From", t->asker, "Tried", tried, "Failed", failed, "Error", error);
}

static void report(struct reach *r)
{
    json_t *results = json_array();

    for (size_t i = 0; i < r->plan.count; i++) {
        if (r->plan.targets[i].tries > 0)
            (void)json_array_append_new(results, result_of(&r->plan.targets[i], r->attempts[i]));
    }
    json_t *answer = json_pack("{so sb}", "Results", results, "Incomplete", r->plan.incomplete);
    CLEANUP_FREE char *text = json_dumps(answer, JSON_COMPACT);

    json_decref(answer);
    r->done(r->ctx, text != NULL ? text : "{}");
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    struct reach *r = ctx;

    if (r->open_count == 0) {
        report(r);
        return;
    }
    r->ticks++;
    loop_timer_set(r->loop, &r->timer, now_ms + TICK_MS, on_tick, r);
    for (size_t i = 0; i < r->plan.count; i++) {
        for (size_t k = 0; k < r->plan.targets[i].tries; k++) {
            struct attempt *at = &r->attempts[i][k];

            if (at->fd >= 0 && r->ticks == TICKS_MAX)
                end_attempt(at, "no answer");
            else if (at->fd >= 0 && at->target->kind == REACH_NAME)
                send_query(at);
        }
    }
}

struct reach *reach_start(const struct reach_options *o)
{
    struct reach *r = xcalloc(1, sizeof(*r));

    r->loop = o->loop;
    r->done = o->done;
    r->ctx = o->ctx;
    r->query_id = (uint16_t)random_u64();
    reach_plan_make(o, &r->arena, &r->plan);
    for (size_t i = 0; i < r->plan.count; i++) {
        struct reach_target *t = &r->plan.targets[i];

        if (t->kind == REACH_PORT && !host_has(&t->to))
            t->tries = 0;
        for (size_t k = 0; k < t->tries; k++) {
            r->attempts[i][k] = (struct attempt){ .reach = r, .target = t, .fd = -1 };
            start_attempt(&r->attempts[i][k]);
        }
    }
    loop_timer_set(r->loop, &r->timer, r->open_count > 0 ? loop_now_ms(r->loop) + TICK_MS : 0,
                   on_tick, r);
    return r;
}

void reach_free(struct reach *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->plan.count; i++) {
        for (size_t k = 0; k < r->plan.targets[i].tries; k++)
            end_attempt(&r->attempts[i][k], NULL);
    }
    loop_timer_cancel(r->loop, &r->timer);
    arena_deinit(&r->arena);
    free(r);
}
