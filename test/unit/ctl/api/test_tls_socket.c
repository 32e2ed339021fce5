/* The TLS listener of Docker's API, with OpenSSL as the client. */
#include "ctl/api/http/tls_socket.h"

#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { FOREVER_MS = 60000, UPLOAD_PIECES = 200, PIECE_BYTES = 10000 };
#define MINUTE_NS (60LL * 1000000000)

static struct pki cluster, other;
static struct tls_context *server_tls;
static struct err e;

/* The server's side of one connection. */
static struct {
    int fd, plain[2];
    bool accepted;
    struct tls_user user;
    pthread_t thread;
} server;

/* Returns the certificate and key of a guest, as one text. */
static char *guest_pem(const struct pki *issuer, const char *unit, int64_t life_ns)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), csr = BUF_INIT(X509_PEM_BYTES_MAX),
                           pem = BUF_INIT(X509_PEM_BYTES_MAX);
    const struct x509_guest guest = { .name = "ann", .unit = unit };

    ck_assert_int_eq(x509_generate_key(&key, &e), 0);
    ck_assert_int_eq(x509_create_csr(buf_str(&key), &csr, &e), 0);
    const struct x509_issue issue = { .csr_pem = csr.data,
                                      .csr_size = csr.size,
                                      .identity = { .cluster = issuer->cluster,
                                                    .not_after_ns = clock_wall_ns() + life_ns },
                                      .now_ns = clock_wall_ns(),
                                      .guest = &guest };
    ck_assert_int_eq(x509_ca_issue(issuer->ca, &issue, &pem, &e), 0);
    return xasprintf("%s%s", buf_str(&pem), buf_str(&key));
}

static void setup(void)
{
    cluster = pki_new(1);
    other = pki_new(2);
    CLEANUP_FREE char *pem = guest_pem(&cluster, X509_GUEST_SERVER, 60 * MINUTE_NS);
    const struct tls_context_options o = { .check = TLS_CHECK_USERS,
                                           .root_ca_pem = cluster.root_pem,
                                           .node_pem = pem };

    server_tls = tls_context_new(&o, &e);
    ck_assert_msg(server_tls != NULL, "%s", e.message);
    (void)signal(SIGPIPE, SIG_IGN); /* OpenSSL writes to sockets that the server has closed */
}

static void teardown(void)
{
    tls_context_free(server_tls);
    pki_free(&cluster);
    pki_free(&other);
}

static void *serve(void *unused)
{
    struct tls_conn *tls = tls_socket_accept(server_tls, server.fd, FOREVER_MS);

    server.accepted = tls != NULL;
    if (tls != NULL) {
        server.user = tls_conn_user(tls);
        tls_socket_relay(tls, server.fd, server.plain[0]);
    }
    tls_conn_free(tls);
    (void)close(server.fd);
    (void)close(server.plain[0]);
    return unused;
}

/* Starts the server and does the client's part of the handshake. pem may be NULL. */
static SSL *client_connect(const char *pem, int version)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(context);
    int pair[2];

    SSL_CTX_free(context);
    ck_assert(SSL_set_max_proto_version(ssl, version));
    if (pem != NULL) {
        X509 *certificate = openssl_certificate_read(pem);
        EVP_PKEY *key = openssl_key_read(pem);

        ck_assert(SSL_use_cert_and_key(ssl, certificate, key, NULL, 1));
        X509_free(certificate);
        EVP_PKEY_free(key);
    }
    /* Docker's clients may ask for HTTP/2, and must not be refused for it. */
    ck_assert_int_eq(SSL_set_alpn_protos(ssl, (const unsigned char *)"\2h2", 3), 0);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, server.plain), 0);
    server.fd = pair[0];
    ck_assert(SSL_set_fd(ssl, pair[1]));
    ck_assert_int_eq(pthread_create(&server.thread, NULL, serve, NULL), 0);
    (void)SSL_connect(ssl); /* with TLS 1.3 it succeeds before the server has decided */
    return ssl;
}

static void client_close(SSL *ssl)
{
    (void)shutdown(SSL_get_fd(ssl), SHUT_WR); /* the server can still finish its handshake */
    ck_assert_int_eq(pthread_join(server.thread, NULL), 0);
    (void)close(SSL_get_fd(ssl));
    SSL_free(ssl);
    (void)close(server.plain[1]);
}

static const struct client_case {
    const char *why;
    const struct pki *issuer; /* NULL: no certificate */
    const char *unit;
    int life_minutes;
    bool accepted, read_only;
} cases[] = {
    { "a user", &cluster, X509_GUEST_USER, 60, true, false },
    { "a reader", &cluster, X509_GUEST_READER, 60, true, true },
    { "no certificate", NULL, NULL, 0, false, false },
    { "another cluster's user", &other, X509_GUEST_USER, 60, false, false },
    { "a manager", &cluster, "skep-manager", 60, false, false },
    { "another listener", &cluster, X509_GUEST_SERVER, 60, false, false },
    { "expired a minute ago", &cluster, X509_GUEST_USER, -1, false, false },
};

FIXTURE(setup, teardown);

TEST_LOOP(only_users_are_accepted, 0, 2 * ARRAY_LEN(cases))
{
    const struct client_case *c = &cases[_i / 2];
    CLEANUP_FREE char *pem =
        c->issuer != NULL ? guest_pem(c->issuer, c->unit, c->life_minutes * MINUTE_NS) : NULL;

    client_close(client_connect(pem, _i % 2 == 0 ? TLS1_2_VERSION : 0));
    ck_assert_msg(server.accepted == c->accepted, "%s", c->why);
    if (c->accepted) {
        ck_assert_str_eq(server.user.name, "ann");
        ck_assert_int_eq(server.user.read_only, c->read_only);
    }
}

/* `docker exec -i` ends its input, and then waits for the command's output. */
TEST_LOOP(a_half_close_is_passed_on, 0, 2)
{
    CLEANUP_FREE char *pem = guest_pem(&cluster, X509_GUEST_USER, 60 * MINUTE_NS);
    SSL *ssl = client_connect(pem, _i == 0 ? TLS1_2_VERSION : 0);
    char sent[PIECE_BYTES], got[PIECE_BYTES];

    for (int i = 0; i < UPLOAD_PIECES; i++) {
        memset(sent, i, sizeof(sent));
        ck_assert_int_eq(SSL_write(ssl, sent, sizeof(sent)), sizeof(sent));
        ck_assert_int_eq(recv(server.plain[1], got, sizeof(got), MSG_WAITALL), sizeof(got));
        ck_assert_mem_eq(got, sent, sizeof(got));
    }
    ck_assert_int_eq(SSL_shutdown(ssl), 0);
    ck_assert_int_eq(recv(server.plain[1], got, sizeof(got), 0), 0);
    ck_assert_int_eq(send(server.plain[1], "answer", 7, 0), 7);
    ck_assert_int_eq(shutdown(server.plain[1], SHUT_WR), 0);
    ck_assert_int_eq(SSL_read(ssl, got, sizeof(got)), 7);
    ck_assert_str_eq(got, "answer");
    ck_assert_int_eq(SSL_get_error(ssl, SSL_read(ssl, got, sizeof(got))), SSL_ERROR_ZERO_RETURN);
    client_close(ssl);
}

TEST(a_silent_client_is_given_up)
{
    int pair[2];

    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    ck_assert_int_eq(send(pair[1], "\x16\3\1", 3, 0), 3);
    ck_assert_ptr_null(tls_socket_accept(server_tls, pair[0], 50));
    (void)close(pair[0]);
    (void)close(pair[1]);
}
