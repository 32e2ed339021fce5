/* A name stands for all of its addresses: a host that has one without a route, or an old one in its
 * DNS, is reached all the same. */
#include "common/rpc/rpc_dial.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/rpc/rpc_client.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { WAIT_MS = 10000 };

static struct pki cluster, other;
static struct loop *l;
static struct rpc *rpc;
static struct tls_context *worker;
static struct err e;

/* ---- the resolver of this test, instead of libc's ---- */

struct answer {
    struct addrinfo info;
    struct sockaddr_in address;
};

/* "many.test" has these: nobody listens at the first, and at the second another cluster. */
static const char *const many[] = { "127.0.0.3", "127.0.0.2", "127.0.0.1" };

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **ret)
{
    bool number = name != NULL && strcmp(name, "many.test") != 0;
    size_t count = number ? 1 : ARRAY_LEN(many);
    struct answer *list = xcalloc(count, sizeof(*list));

    (void)hints;
    for (size_t i = 0; i < count; i++) {
        struct answer *a = &list[i];

        a->address.sin_family = AF_INET;
        a->address.sin_port = htons((uint16_t)strtoul(service, NULL, 10));
        if (inet_pton(AF_INET, number ? name : many[i], &a->address.sin_addr) != 1) {
            free(list);
            return EAI_NONAME;
        }
        a->info = (struct addrinfo){ .ai_family = AF_INET,
                                     .ai_socktype = SOCK_STREAM,
                                     .ai_addrlen = sizeof(a->address),
                                     .ai_addr = (struct sockaddr *)&a->address,
                                     .ai_next = i + 1 < count ? &list[i + 1].info : NULL };
    }
    *ret = &list->info;
    return 0;
}

void freeaddrinfo(struct addrinfo *list)
{
    free(list);
}

/* ---- a connect() that can lose the processor first, instead of libc's ---- */

static atomic_bool next_connect_is_late;

int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
    if (atomic_exchange(&next_connect_is_late, false))
        (void)poll(NULL, 0, 5);
    return (int)syscall(SYS_connect, fd, address.__sockaddr__, size);
}

/* ---- two ends on one loop ---- */

static void handler(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                    const Skep__Request *req)
{
    (void)ctx;
    (void)peer;
    (void)req;
    rpc_reply_error(call, ERR_CONFLICT, "here I am");
}

static struct rpc_server *listen_at(const char *ip, unsigned port, struct tls_context *tls)
{
    char url[64];
    struct rpc_listen_options o = { .url = url, .tls = tls, .handler = handler };

    (void)snprintf(url, sizeof(url), "tls+tcp://%s:%u", ip, port);
    struct rpc_server *s = rpc_listen(rpc, &o, &e);
    ck_assert_msg(s != NULL, "%s", e.message);
    return s;
}

struct result {
    int rc, count;
    char message[ERR_RELAYED_BYTES_MAX];
};

static void on_done(void *ctx, int rc, const Skep__Response *response, const struct err *why)
{
    struct result *r = ctx;

    (void)response;
    r->rc = rc;
    r->count++;
    (void)snprintf(r->message, sizeof(r->message), "%s", why->message);
}

static struct rpc_client *client_of(const char *name, unsigned port)
{
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = worker };

    (void)snprintf(url, sizeof(url), "tls+tcp://%s:%u", name, port);
    struct rpc_client *c = rpc_client_new(rpc, &o, &e);
    ck_assert_msg(c != NULL, "%s", e.message);
    return c;
}

static struct result ask(const char *name, unsigned port)
{
    struct rpc_client *c = client_of(name, port);
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = WAIT_MS };
    uint64_t end_ms = clock_now_ms() + 2 * WAIT_MS;
    struct result r = { 0 };

    ck_assert_int_eq(rpc_call_start(c, &q, on_done, &r, &e), 0);
    while (r.count == 0 && clock_now_ms() < end_ms)
        ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
    ck_assert_int_eq(r.count, 1);
    rpc_client_free(c);
    return r;
}

static void setup(void)
{
    l = loop_new(&e);
    rpc = rpc_new(l, &e);
    worker = pki_context(&cluster, pki_id(1), TLS_ROLE_WORKER);
}

static void teardown(void)
{
    tls_context_free(worker);
    rpc_free(rpc);
    loop_free(l);
}

static void make_clusters(void)
{
    cluster = pki_new(1000);
    other = pki_new(2000);
}

static void drop_clusters(void)
{
    pki_free(&cluster);
    pki_free(&other);
}

FILE_FIXTURE(make_clusters, drop_clusters);
FIXTURE(setup, teardown);

TEST(every_address_of_a_name_is_tried)
{
    struct tls_context *own = pki_context(&cluster, pki_id(100), TLS_ROLE_MANAGER);
    struct tls_context *foreign = pki_context(&other, pki_id(100), TLS_ROLE_MANAGER);
    struct rpc_server *last = listen_at("127.0.0.1", 0, own);
    unsigned port = rpc_server_port(last);
    struct rpc_server *second = listen_at("127.0.0.2", port, foreign);

    ck_assert_str_eq(ask("many.test", port).message, "here I am");
    rpc_server_free(last);

    /* None: the last one says why. */
    struct result r = ask("many.test", port);
    ck_assert_int_eq(r.rc, -ERR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(r.message, "many.test"));
    ck_assert_ptr_nonnull(strstr(r.message, "connection refused"));
    rpc_server_free(second);
    tls_context_free(foreign);
    tls_context_free(own);
}

TEST(unknown_names_are_said)
{
    struct result r = ask("unknown.test", 2377);

    ck_assert_int_eq(r.rc, -ERR_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(r.message, "the name does not resolve"));
}

/* Freed while the resolver is being asked, and while connecting. */
TEST(may_be_given_up_at_any_time)
{
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = WAIT_MS };

    for (int turns = 0; turns < 4; turns++) {
        struct rpc_client *c = client_of("many.test", 1);
        struct result r = { 0 };

        ck_assert_int_eq(rpc_call_start(c, &q, on_done, &r, &e), 0);
        for (int i = 0; i < turns && r.count == 0; i++)
            ck_assert_int_eq(loop_run_once(l, 10, &e), 0);
        rpc_client_free(c);
        ck_assert_int_eq(r.count, 1);
    }
}

/* A listener whose backlog is full drops connection attempts, as a firewall does. */
TEST(a_port_that_drops_packets_is_not_reached)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = 20 };
    struct pollfd listener = { .fd = socket(AF_INET, SOCK_STREAM, 0), .events = POLLIN };
    int filler = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof(at);

    ck_assert(listener.fd >= 0 && filler >= 0);
    ck_assert_int_eq(bind(listener.fd, (struct sockaddr *)&at, size), 0);
    ck_assert_int_eq(getsockname(listener.fd, (struct sockaddr *)&at, &size), 0);
    ck_assert_int_eq(listen(listener.fd, 0), 0);
    ck_assert_int_eq(connect(filler, (struct sockaddr *)&at, size), 0);
    ck_assert_int_eq(poll(&listener, 1, WAIT_MS), 1);
    for (int i = 0; i < 50; i++) {
        struct rpc_client *c = client_of("127.0.0.1", ntohs(at.sin_port));
        struct result r = { 0 };

        next_connect_is_late = true;
        ck_assert_int_eq(rpc_call_start(c, &q, on_done, &r, &e), 0);
        while (r.count == 0)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        ck_assert_msg(!rpc_client_reached(c), "attempt %d counts as connected", i);
        rpc_client_free(c);
    }
    (void)close(filler);
    (void)close(listener.fd);
}
