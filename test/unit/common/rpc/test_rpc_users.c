/* Tests users as the peers of an RPC server, which never answers their one call. */
#include "common/clock.h"
#include "common/rpc/rpc.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

static struct pki cluster;
static struct err e;
static bool user_is_valid;

static bool judge_user(void *ctx, const struct tls_user *user)
{
    (void)ctx;
    ck_assert_str_eq(user->name, "ci");
    ck_assert(user->deployer);
    return user_is_valid;
}

static struct tls_context *deployer_context(void)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_BUF struct buf csr = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);

    ck_assert_int_eq(x509_generate_key(&key, &e), 0);
    ck_assert_int_eq(x509_create_csr(buf_str(&key), &csr, &e), 0);
    const struct x509_issue issue = {
        .csr_pem = csr.data,
        .csr_size = csr.size,
        .identity = { .node = cluster.cluster,
                      .cluster = cluster.cluster,
                      .role = TLS_ROLE_WORKER,
                      .not_after_ns = clock_wall_ns() + TLS_CLOCK_SKEW_NS },
        .now_ns = clock_wall_ns(),
        .guest = &(struct x509_guest){ .name = "ci", .unit = X509_GUEST_DEPLOYER },
    };

    ck_assert_int_eq(x509_ca_issue(cluster.ca, &issue, &pem, &e), 0);
    ck_assert_int_eq(buf_append_str(&pem, buf_str(&key)), 0);
    const struct tls_context_options o = { .root_ca_pem = cluster.root_pem,
                                           .node_pem = buf_str(&pem) };

    return tls_context_new(&o, &e);
}

static void remove_caller(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                          const Skep__Request *req)
{
    (void)ctx, (void)call, (void)req;
    ck_assert_str_eq(peer->user.name, "ci");
    ck_assert_str_eq(peer->identity.node.s, "");
    ck_assert_int_eq(peer->identity.role, TLS_ROLE_NONE);
    user_is_valid = false;
}

static void on_done(void *ctx, int rc, const Skep__Response *response, const struct err *why)
{
    (void)response, (void)why;
    *(int *)ctx = rc;
}

static int call_as_user(bool admit_users)
{
    cluster = pki_new(1000);
    user_is_valid = true;
    CLEANUP_FREE char *pem = pki_node(&cluster, pki_id(100), TLS_ROLE_MANAGER);
    const struct tls_context_options tls = { .root_ca_pem = cluster.root_pem,
                                             .node_pem = pem,
                                             .admit_users = admit_users };
    const struct rpc_listen_options listen = { .url = "tls+tcp://127.0.0.1:0",
                                               .tls = tls_context_new(&tls, &e),
                                               .handler = remove_caller,
                                               .user_valid = judge_user };
    struct loop *loop = loop_new(&e);
    struct rpc *rpc = rpc_new(loop, &e);
    struct rpc_server *server = rpc_listen(rpc, &listen, &e);
    CLEANUP_FREE char *url = xasprintf("tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    const struct rpc_client_options dial = { .url = url, .tls = deployer_context() };
    struct rpc_client *client = rpc_client_new(rpc, &dial, &e);
    const struct rpc_request watch = { .method = SKEP__METHOD__METHOD_WATCH, .deadline_ms = 10000 };
    int rc = 1;

    ck_assert_int_eq(rpc_call_start(client, &watch, on_done, &rc, &e), 0);
    while (rc == 1)
        ck_assert_int_eq(loop_run_once(loop, 100, &e), 0);
    rpc_client_free(client);
    rpc_server_free(server);
    tls_context_free(dial.tls);
    tls_context_free(listen.tls);
    rpc_free(rpc);
    loop_free(loop);
    pki_free(&cluster);
    return rc;
}

TEST(a_context_for_nodes_refuses_users)
{
    ck_assert_int_eq(call_as_user(false), -ERR_UNAUTHENTICATED);
}

TEST(a_user_is_no_node_and_is_cut_off_when_removed)
{
    ck_assert_int_eq(call_as_user(true), -ERR_UNAVAILABLE);
    ck_assert(!user_is_valid);
}
