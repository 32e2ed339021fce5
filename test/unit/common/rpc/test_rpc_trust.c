#include "common/rpc/rpc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

/* Connections follow whom their tls_context trusts: a root is replaced, a node removed, a
 * certificate renewed while calls are in flight. WATCH is answered when the test says so, INFO says
 * who asks. */
enum { WAIT_MS = 10000, CALL_MS = 60000, MANY = 40 };

static struct pki old, new; /* two roots of one cluster */
static char *both;          /* as nodes trust them while the root rotates */
static struct loop *l;
static struct rpc *rpc;
static struct rpc_server *server;
static struct tls_context *server_tls;
static char *server_pem; /* of the new root */
static struct rpc_call *held[MANY + 1];
static unsigned held_count;
static struct err e;

static void handler(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                    const Skep__Request *req)
{
    char who[128];

    (void)ctx;
    if (req->method == SKEP__METHOD__METHOD_WATCH) {
        ck_assert_uint_lt(held_count, ARRAY_LEN(held));
        held[held_count++] = call;
        return;
    }
    (void)snprintf(who, sizeof(who), "%s %s", tls_role_str(peer->identity.role),
                   peer->identity.node.s);
    rpc_reply_error(call, ERR_CONFLICT, who);
}

static struct tls_context_options options(const char *roots, const char *pem)
{
    return (struct tls_context_options){ .check = TLS_CHECK_CLUSTER,
                                         .root_ca_pem = roots,
                                         .node_pem = pem };
}

static struct tls_context *context(const char *roots, const char *pem)
{
    struct tls_context_options o = options(roots, pem);
    struct tls_context *t = tls_context_new(&o, &e);

    ck_assert_msg(t != NULL, "%s", e.message);
    return t;
}

/* A worker's, of either root. */
static struct tls_context *worker(const struct pki *issuer, uint64_t node)
{
    char *pem = pki_node(issuer, pki_id(node), TLS_ROLE_WORKER);
    struct tls_context *t = context(both, pem);

    free(pem);
    return t;
}

static void trust(struct tls_context *t, const char *roots, const char *pem)
{
    struct tls_context_options o = options(roots, pem);

    ck_assert_msg(tls_context_update(t, &o, &e) == 0, "%s", e.message);
}

static void listen_with(const char *pem)
{
    server_tls = context(both, pem);
    struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                    .tls = server_tls,
                                    .handler = handler };
    server = rpc_listen(rpc, &o, &e);
    ck_assert_msg(server != NULL, "%s", e.message);
}

static void setup(void)
{
    held_count = 0;
    old = pki_new(1000);
    new = pki_new(1000);
    both = xasprintf("%s%s", old.root_pem, new.root_pem);
    server_pem = pki_node(&new, pki_id(100), TLS_ROLE_MANAGER);
    l = loop_new(&e);
    rpc = rpc_new(l, &e);
    ck_assert_msg(rpc != NULL, "%s", e.message);
    listen_with(server_pem);
}

static void teardown(void)
{
    rpc_server_free(server);
    tls_context_free(server_tls);
    rpc_free(rpc);
    loop_free(l);
    free(both);
    free(server_pem);
    pki_free(&old);
    pki_free(&new);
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

static struct rpc_client *client_of(struct tls_context *tls)
{
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = tls };

    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    struct rpc_client *c = rpc_client_new(rpc, &o, &e);
    ck_assert_msg(c != NULL, "%s", e.message);
    return c;
}

static void start(struct rpc_client *c, Skep__Method method, struct result *r)
{
    struct rpc_request q = { .method = method, .deadline_ms = CALL_MS };

    *r = (struct result){ 0 };
    ck_assert_msg(rpc_call_start(c, &q, on_done, r, &e) == 0, "%s", e.message);
}

#define UNTIL(condition)                                                                           \
    do {                                                                                           \
        for (uint64_t end_ms = clock_now_ms() + WAIT_MS; !(condition) && clock_now_ms() < end_ms;) \
            ck_assert_int_eq(loop_run_once(l, 100, &e), 0);                                        \
        ck_assert(condition);                                                                      \
    } while (0)

static void run_for(uint64_t ms)
{
    for (uint64_t end_ms = clock_now_ms() + ms; clock_now_ms() < end_ms;)
        ck_assert_int_eq(loop_run_once(l, 50, &e), 0);
}

static struct result ask(struct rpc_client *c)
{
    struct result r;

    start(c, SKEP__METHOD__METHOD_INFO, &r);
    UNTIL(r.count > 0);
    return r;
}

static struct rpc_server_stats stats(void)
{
    struct rpc_server_stats s;

    rpc_server_stats(server, &s);
    return s;
}

FIXTURE(setup, teardown);

/* Whoever has a key of the old root stays connected until nobody trusts that root, and no longer;
 * what he knows of the session opens no other. Others notice nothing. */
TEST(a_stolen_key_ends_with_its_root)
{
    struct tls_context *thief_tls = worker(&old, 1), *honest_tls = worker(&new, 2);
    struct rpc_client *thief = client_of(thief_tls), *honest = client_of(honest_tls);
    struct result of_thief, of_honest;

    ck_assert_int_eq(ask(thief).rc, -ERR_CONFLICT);
    start(thief, SKEP__METHOD__METHOD_WATCH, &of_thief);
    start(honest, SKEP__METHOD__METHOD_WATCH, &of_honest);
    UNTIL(held_count == 2);
    trust(server_tls, new.root_pem, server_pem);
    UNTIL(of_thief.count > 0);
    ck_assert_int_eq(of_thief.rc, -ERR_UNAVAILABLE);
    struct result again = ask(thief);
    ck_assert_msg(again.rc == -ERR_UNAUTHENTICATED, "%d %s", again.rc, again.message);
    ck_assert_uint_eq(tls_context_stats(server_tls).resumed, 0);

    ck_assert_int_eq(ask(honest).rc, -ERR_CONFLICT);
    ck_assert_int_eq(of_honest.count, 0);
    for (unsigned i = 0; i < held_count; i++)
        rpc_reply(held[i], NULL);
    UNTIL(of_honest.count > 0);
    ck_assert_int_eq(of_honest.rc, 0);
    ck_assert_uint_eq(stats().connection_count, 1);
    /* The honest one's first connection stands. With TLS 1.3, a refused ticket costs one more. */
    ck_assert_uint_eq(stats().accepted, 3 + tls_has_version_1_3());
    rpc_client_free(thief);
    rpc_client_free(honest);
    tls_context_free(thief_tls);
    tls_context_free(honest_tls);
}

/* Of a resumed session only the leaf is known, not the root that vouched for it: signatures tell, a
 * few at a time. */
TEST_LOOP(resumed_sessions_are_judged_too, 0, 2)
{
    struct tls_context *tls = worker(_i == 0 ? &old : &new, 1);
    struct rpc_client *clients[MANY];

    for (int i = 0; i < MANY; i++) {
        clients[i] = client_of(tls);
        ck_assert_int_eq(ask(clients[i]).rc, -ERR_CONFLICT);
    }
    ck_assert_uint_eq(tls_context_stats(server_tls).resumed, MANY - 1);
    trust(server_tls, new.root_pem, server_pem);
    if (_i == 0)
        UNTIL(stats().connection_count == 0);
    run_for(2000);
    ck_assert_uint_eq(stats().connection_count, _i == 0 ? 0 : MANY);
    for (int i = 0; i < MANY; i++)
        rpc_client_free(clients[i]);
    tls_context_free(tls);
}

/* A worker resumes with a manager that it has never met, when the managers share the key of their
 * tickets, and a manager with a key of its own gets a full handshake. */
TEST(sessions_resume_with_any_manager)
{
    struct tls_context *tls = worker(&new, 1), *first = server_tls;
    struct tls_ticket_secrets secrets;
    struct rpc_server *first_server = server;

    for (uint64_t i = 0; i < 3; i++) {
        char *pem = pki_node(&new, pki_id(101 + i), TLS_ROLE_MANAGER);

        if (i > 0)
            listen_with(pem);
        if (i == 1) {
            tls_tickets_export(tls_context_tickets(first), clock_wall_ns(), &secrets);
            tls_tickets_import(tls_context_tickets(server_tls), clock_wall_ns(), &secrets);
        }
        struct rpc_client *c = client_of(tls);
        struct result r = ask(c);

        ck_assert_msg(strstr(r.message, pki_id(1).s) != NULL, "%s", r.message);
        ck_assert_uint_eq(tls_context_stats(server_tls).resumed, i == 1);
        rpc_client_free(c);
        if (i > 0) {
            rpc_server_free(server);
            tls_context_free(server_tls);
        }
        free(pem);
    }
    server = first_server;
    server_tls = first;
    tls_context_free(tls);
}

/* The other end has the same right: who answers may be the thief. */
TEST(a_client_leaves_a_server_of_the_old_root)
{
    char *pem = pki_node(&new, pki_id(1), TLS_ROLE_WORKER);
    char *old_pem = pki_node(&old, pki_id(100), TLS_ROLE_MANAGER);
    struct tls_context *tls = context(both, pem);
    struct result held_call;

    rpc_server_free(server);
    tls_context_free(server_tls);
    listen_with(old_pem);
    struct rpc_client *c = client_of(tls);
    ck_assert_int_eq(ask(c).rc, -ERR_CONFLICT);
    start(c, SKEP__METHOD__METHOD_WATCH, &held_call);
    UNTIL(held_count == 1);
    trust(tls, new.root_pem, pem);
    UNTIL(held_call.count > 0);
    ck_assert_int_eq(held_call.rc, -ERR_UNAVAILABLE);
    struct result r = ask(c);
    ck_assert_int_eq(r.rc, -ERR_UNAUTHENTICATED);
    ck_assert_msg(strstr(r.message, "not signed by our root CA") != NULL, "%s", r.message);
    rpc_reply(held[0], NULL);
    rpc_client_free(c);
    tls_context_free(tls);
    free(pem);
    free(old_pem);
}

/* A renewed certificate, here of another role and another root, is shown within seconds; no call is
 * cut for it. */
TEST(calls_in_flight_outlast_a_renewal)
{
    struct tls_context *tls = worker(&old, 1);
    char *pem = pki_node(&new, pki_id(1), TLS_ROLE_MANAGER);
    struct rpc_client *c = client_of(tls);
    struct result held_call, r;

    start(c, SKEP__METHOD__METHOD_WATCH, &held_call);
    UNTIL(held_count == 1);
    trust(tls, both, pem);
    UNTIL((r = ask(c)).rc == -ERR_CONFLICT && strstr(r.message, "skep-manager") != NULL);
    ck_assert_int_eq(held_call.count, 0);
    ck_assert_uint_eq(stats().connection_count, 2);
    rpc_reply(held[0], NULL);
    UNTIL(held_call.count > 0);
    ck_assert_int_eq(held_call.rc, 0);
    UNTIL(stats().connection_count == 1); /* the former one ended with its last call */

    start(c, SKEP__METHOD__METHOD_WATCH, &held_call);
    UNTIL(held_count == 2);
    trust(tls, new.root_pem, pem);
    UNTIL(stats().connection_count == 2);
    rpc_client_free(c); /* with a call on each */
    ck_assert_int_eq(held_call.rc, -ERR_CANCELED);
    rpc_reply(held[1], NULL);
    tls_context_free(tls);
    free(pem);
}

/* … but one connection is left behind at a time. */
TEST(a_second_renewal_cuts_what_is_left)
{
    struct tls_context *tls = worker(&old, 1);
    char *second = pki_node(&new, pki_id(1), TLS_ROLE_WORKER);
    char *third = pki_node(&new, pki_id(1), TLS_ROLE_WORKER);
    struct rpc_client *c = client_of(tls);
    struct result held_call;

    start(c, SKEP__METHOD__METHOD_WATCH, &held_call);
    UNTIL(held_count == 1);
    trust(tls, both, second);
    UNTIL(stats().connection_count == 2);
    trust(tls, both, third);
    UNTIL(held_call.count > 0);
    ck_assert_int_eq(held_call.rc, -ERR_UNAVAILABLE);
    ck_assert_int_eq(ask(c).rc, -ERR_CONFLICT);
    UNTIL(stats().connection_count == 1);
    rpc_reply(held[0], NULL);
    rpc_client_free(c);
    tls_context_free(tls);
    free(second);
    free(third);
}

/* What a removed node had asked before is not answered either. */
TEST(a_removed_node_is_cut)
{
    struct tls_context *tls = worker(&new, 1);
    struct rpc_client *c = client_of(tls);
    struct id removed = pki_id(1);
    struct result r;

    start(c, SKEP__METHOD__METHOD_WATCH, &r);
    UNTIL(held_count == 1);
    tls_context_set_removed(server_tls, &removed, 1);
    struct rpc_client *later = client_of(tls);

    ck_assert_int_eq(ask(later).rc, -ERR_UNAUTHENTICATED);
    UNTIL(r.count > 0);
    ck_assert_int_eq(r.rc, -ERR_UNAVAILABLE);
    ck_assert_uint_eq(stats().connection_count, 1); /* the later one stays to be told why */
    rpc_client_free(later);
    rpc_reply(held[0], NULL);
    rpc_client_free(c);
    tls_context_free(tls);
}

/* A removed node learns of its removal from an answer, which is authenticated, whatever the size of
 * its call. No handler sees the call, and the connection does not last. */
TEST(a_removed_node_is_told_why)
{
    static uint8_t bytes[1 << 20];
    struct tls_context *tls = worker(&new, 1);
    struct rpc_client *c = client_of(tls);
    struct id removed = pki_id(1);
    CLEANUP_FREE char *want = xasprintf("node %s was removed from the cluster", removed.s);

    tls_context_set_removed(server_tls, &removed, 1);
    for (size_t size = 0; size <= sizeof(bytes); size += sizeof(bytes)) {
        const ProtobufCBinaryData body = { .len = size, .data = bytes };
        struct rpc_request request = { .method = SKEP__METHOD__METHOD_WATCH,
                                       .raw_body = &body,
                                       .deadline_ms = CALL_MS };
        struct result r;

        do { /* the server may cut the connection before it answers; agents then call again */
            r = (struct result){ 0 };
            ck_assert_int_eq(rpc_call_start(c, &request, on_done, &r, &e), 0);
            UNTIL(r.count > 0);
        } while (r.rc == -ERR_UNAVAILABLE);
        ck_assert_int_eq(r.rc, -ERR_UNAUTHENTICATED);
        ck_assert_str_eq(r.message, want);
    }
    ck_assert_uint_eq(held_count, 0);
    while (rpc_client_connected(c)) /* the test's time limit applies */
        ck_assert_int_eq(loop_run_once(l, 100, &e), 0);
    rpc_client_free(c);
    tls_context_free(tls);
}
