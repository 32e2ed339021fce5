/* Session resumption between in-memory connections, in the newest version of TLS that the library
 * has: who opens whose tickets, and for how long. */
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/tls/tls_conn.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { MANAGERS = 2 };

static struct pki cluster;
static char *manager_pem;
static struct tls_context *managers[MANAGERS], *worker;
static int64_t start_ns, elapsed_ns;
static struct err e;

static int64_t now_ns(void)
{
    return start_ns + elapsed_ns;
}

static struct tls_context_options options(const char *roots, const char *pem)
{
    return (
        struct tls_context_options){ .root_ca_pem = roots, .node_pem = pem, .wall_now = now_ns };
}

static struct tls_context *context(const char *pem)
{
    struct tls_context_options o = options(cluster.root_pem, pem);
    struct tls_context *t = tls_context_new(&o, &e);

    ck_assert_msg(t != NULL, "%s", e.message);
    return t;
}

static char *certificate(uint64_t node, enum tls_role role)
{
    return pki_node_until(&cluster, pki_id(node), role, start_ns, start_ns + 1000 * TLS_HOUR_NS);
}

/* Both managers have the same certificate, key and roots: all that a disk or a backup holds. */
static void setup(void)
{
    start_ns = clock_wall_ns();
    elapsed_ns = 0;
    cluster = pki_new(1000);
    manager_pem = certificate(100, TLS_ROLE_MANAGER);
    for (int i = 0; i < MANAGERS; i++)
        managers[i] = context(manager_pem);
    CLEANUP_FREE char *pem = certificate(1, TLS_ROLE_WORKER);
    worker = context(pem);
}

static void teardown(void)
{
    for (int i = 0; i < MANAGERS; i++)
        tls_context_free(managers[i]);
    tls_context_free(worker);
    free(manager_pem);
    pki_free(&cluster);
}

static void deliver(struct tls_conn *from, struct tls_conn *to)
{
    ck_assert_int_eq(buf_append(&to->in, from->out.data, from->out.size), 0);
    buf_clear(&from->out);
}

/* Returns the worker's end after a handshake with a manager. */
static struct tls_conn *connect_once(int manager)
{
    struct tls_conn *client = tls_conn_new(worker, false, manager == 0 ? "m0" : "m1");
    struct tls_conn *server = tls_conn_new(managers[manager], true, "");

    for (int round = 0; round < 5; round++) {
        int rc = tls_conn_handshake(client);

        deliver(client, server);
        if (tls_conn_handshake(server) < 0 && rc < 0)
            break;
        deliver(server, client);
    }
    ck_assert_int_eq(client->peer.handshake_done, server->peer.handshake_done);
    if (client->peer.handshake_done) {
        ck_assert_int_eq(client->peer.resumed, server->peer.resumed);
        ck_assert_str_eq(server->peer.identity.node.s, pki_id(1).s);
        ck_assert_str_eq(client->peer.identity.node.s, pki_id(100).s);
        ck_assert_str_eq(tls_conn_version(client), tls_has_version_1_3() ? "TLSv1.3" : "TLSv1.2");
    }
    tls_conn_free(server);
    return client;
}

static struct tls_conn *connect_to(int manager)
{
    struct tls_conn *client = connect_once(manager);

    if (!client->peer.try_again)
        return client;
    tls_conn_free(client);
    return connect_once(manager);
}

static bool resumes_with(int manager)
{
    struct tls_conn *client = connect_to(manager);
    bool resumed = client->peer.resumed;

    ck_assert_msg(client->peer.handshake_done, "%s", client->peer.why.message);
    tls_conn_free(client);
    return resumed;
}

static struct tls_ticket_secrets secrets_of(int manager)
{
    struct tls_ticket_secrets secrets;

    tls_tickets_export(tls_context_tickets(managers[manager]), now_ns(), &secrets);
    return secrets;
}

static void give(const struct tls_ticket_secrets *secrets, int manager)
{
    tls_tickets_import(tls_context_tickets(managers[manager]), now_ns(), secrets);
}

FIXTURE(setup, teardown);

TEST(stored_keys_do_not_open_tickets)
{
    ck_assert(!resumes_with(0));
    ck_assert(resumes_with(0));
    ck_assert(!resumes_with(1));
    struct tls_ticket_secrets first = secrets_of(0), second = secrets_of(1);
    ck_assert_mem_ne(first.items[0].key, second.items[0].key, TLS_TICKET_SECRET_BYTES);
}

TEST(shared_secrets_open_tickets)
{
    ck_assert(!resumes_with(0));
    struct tls_ticket_secrets secrets = secrets_of(0);
    give(&secrets, 1);
    give(&secrets, 1);
    ck_assert_uint_eq(secrets_of(1).count, 1);
    ck_assert(resumes_with(1));
}

TEST(a_secret_is_replaced_daily_and_then_wiped)
{
    ck_assert(!resumes_with(0));
    struct tls_ticket_secrets first = secrets_of(0);
    elapsed_ns = 23 * TLS_HOUR_NS;
    ck_assert(!resumes_with(0));
    ck_assert_uint_eq(secrets_of(0).count, 1);

    /* The worker's ticket of hour 23 still opens after another client has caused a new secret. */
    elapsed_ns = 25 * TLS_HOUR_NS;
    CLEANUP_FREE char *pem = certificate(1, TLS_ROLE_WORKER);
    struct tls_context *earlier = worker;
    worker = context(pem);
    ck_assert(!resumes_with(0));
    tls_context_free(worker);
    worker = earlier;
    struct tls_ticket_secrets both = secrets_of(0);
    ck_assert_uint_eq(both.count, 2);
    ck_assert_mem_ne(both.items[0].key, first.items[0].key, TLS_TICKET_SECRET_BYTES);
    ck_assert(resumes_with(0));

    elapsed_ns = 38 * TLS_HOUR_NS;
    give(&first, 0);
    ck_assert_uint_eq(secrets_of(0).count, 1);
    ck_assert_int_eq(secrets_of(0).items[0].created_ns, both.items[0].created_ns);
}

TEST(the_number_of_secrets_is_limited)
{
    struct tls_ticket_secrets secrets = secrets_of(0);

    secrets.count = 1;
    for (int i = -40; i <= 0; i++) {
        secrets.items[0].created_ns = now_ns() + i;
        give(&secrets, 0);
    }
    secrets.items[0].created_ns = now_ns() + 2 * TLS_HOUR_NS; /* from a wrong clock */
    give(&secrets, 0);
    secrets = secrets_of(0);
    ck_assert_uint_eq(secrets.count, TLS_TICKET_SECRETS_MAX);
    ck_assert_int_eq(secrets.items[0].created_ns, now_ns());
}

/* A former manager knows the old secrets, and could forge tickets for any node with them. */
TEST(secrets_end_with_their_roots)
{
    struct pki next = pki_new(1000);
    CLEANUP_FREE char *roots = xasprintf("%s%s", cluster.root_pem, next.root_pem);
    struct tls_context_options o = options(roots, manager_pem);

    ck_assert(!resumes_with(0));
    struct tls_ticket_secrets old = secrets_of(0);
    ck_assert_int_eq(tls_context_update(managers[0], &o, &e), 0);
    give(&old, 0);
    ck_assert_uint_eq(secrets_of(0).count, 0);
    ck_assert(!resumes_with(0));
    pki_free(&next);
}

TEST(a_ticket_ends_with_its_certificate)
{
    CLEANUP_FREE char *pem =
        pki_node_until(&cluster, pki_id(1), TLS_ROLE_WORKER, start_ns, start_ns + TLS_HOUR_NS);

    tls_context_free(worker);
    worker = context(pem);
    ck_assert(!resumes_with(0));
    elapsed_ns = 3 * TLS_HOUR_NS;
    struct tls_conn *client = connect_to(0);
    ck_assert(!client->peer.handshake_done);
    ck_assert_str_eq(client->peer.why.message, "it says that our certificate has expired");
    tls_conn_free(client);
}

/* _i: whether the long-lived connection is itself a resumed one. */
TEST_LOOP(a_worker_renews_its_ticket_in_time, 0, 2)
{
    if (_i == 1)
        ck_assert(!resumes_with(0));
    struct tls_conn *client = connect_to(0);

    elapsed_ns = 7 * TLS_HOUR_NS;
    ck_assert(!tls_conn_outdated(client));
    ck_assert(resumes_with(0));
    elapsed_ns = 12 * TLS_HOUR_NS;
    ck_assert(tls_conn_outdated(client));
    tls_conn_free(client);
    client = connect_to(0);
    ck_assert(!client->peer.resumed);
    ck_assert(!tls_conn_outdated(client));
    tls_conn_free(client);
}

TEST(a_changed_ticket_does_not_open)
{
    struct tls_tickets *t = tls_tickets_new();
    struct tls_ticket_scope scope = { "", 1, now_ns() };
    CLEANUP_BUF struct buf content = BUF_INIT(100), ticket = BUF_INIT(100), got = BUF_INIT(100);

    ck_assert_int_eq(buf_append_str(&content, "session"), 0);
    ck_assert(tls_tickets_seal(t, &scope, &content, &ticket));
    for (size_t i = 0; i < ticket.size; i++) {
        ck_assert(!tls_tickets_open(t, &scope, ticket.data, i, &got));
        ticket.data[i] ^= 1;
        ck_assert(!tls_tickets_open(t, &scope, ticket.data, ticket.size, &got));
        ticket.data[i] ^= 1;
    }
    scope.kind = 2;
    ck_assert(!tls_tickets_open(t, &scope, ticket.data, ticket.size, &got));
    scope.kind = 1;
    ck_assert(tls_tickets_open(t, &scope, ticket.data, ticket.size, &got));
    ck_assert_str_eq(buf_str(&got), "session");
    tls_tickets_free(t);
}
