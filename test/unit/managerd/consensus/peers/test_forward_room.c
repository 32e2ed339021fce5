/* Forwarded calls leave room for Raft. The loop never runs here, so all calls stay in flight. */
#include "managerd/consensus/peers/peers.h"

#include "test/lib/pki.h"
#include "test/lib/unit.h"

static struct err e;

static void handler(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                    const Skep__Request *req)
{
    (void)ctx, (void)peer, (void)req;
    rpc_reply(call, NULL);
}

static void on_done(void *ctx, int rc, const Skep__Response *response, const struct err *why)
{
    (void)ctx, (void)response, (void)why;
    ck_assert_int_eq(rc, -ERR_CANCELED);
}

static unsigned forward_until_busy(struct peers *peers, const char *leader, Skep__Method method)
{
    const struct rpc_request r = { .method = method, .deadline_ms = 1000 };
    unsigned count = 0;

    for (; peers_check_forward(peers, leader, method, &e) == 0; count++)
        ck_assert_int_eq(rpc_call_start(peers_client(peers, leader, &e), &r, on_done, NULL, &e), 0);
    ck_assert_int_eq(e.code, ERR_BUSY);
    return count;
}

TEST(hosts_and_operators_have_their_shares_of_each_connection)
{
    enum { HALF = PEERS_FORWARDED_CALLS_MAX / 2 };
    struct pki cluster = pki_new(1000);
    struct loop *l = loop_new(&e);
    struct rpc *rpc = rpc_new(l, &e);
    struct peers *peers = peers_create(l, rpc, NULL, NULL, NULL);

    peers_set_tls(peers, pki_context(&cluster, pki_id(1), TLS_ROLE_MANAGER));
    const struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                          .tls = peers_tls(peers),
                                          .handler = handler };
    struct rpc_server *server = rpc_listen(rpc, &o, &e);
    CLEANUP_FREE char *leader = xasprintf("127.0.0.1:%u", rpc_server_port(server));

    ck_assert_uint_eq(forward_until_busy(peers, leader, SKEP__METHOD__METHOD_ENROL), HALF);
    ck_assert_uint_eq(forward_until_busy(peers, leader, SKEP__METHOD__METHOD_OBJECT_LIST), HALF);
    ck_assert_int_eq(peers_check_forward(peers, "next leader", SKEP__METHOD__METHOD_ENROL, &e), 0);
    peers_close(peers);
    rpc_server_free(server);
    peers_set_tls(peers, NULL);
    peers_destroy(peers);
    rpc_free(rpc);
    loop_free(l);
    pki_free(&cluster);
}
