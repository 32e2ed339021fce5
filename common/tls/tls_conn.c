#include "common/tls/tls_conn.h"

#include <mbedtls/error.h>
#include <mbedtls/net_sockets.h>
#include <mbedtls/sha256.h>
#include <mbedtls/ssl_internal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/tls/mbed.h"

enum {
    CHAIN_DEPTH_MAX = 3, /* leaf 0, two cross-signed intermediates, root 3 */
    HASH_BYTES = 32,
    /* Output that stops further writing: beyond it there is room for a record and an alert. */
    OUT_BYTES_ENOUGH = TLS_WIRE_BYTES_MAX / 2,
};

/* ---- mbedTLS's idea of a network ---- */

static int net_send(void *ctx, const unsigned char *mem, size_t size)
{
    struct tls_conn *c = ctx;

    return buf_append(&c->out, mem, size) == 0 ? (int)size : MBEDTLS_ERR_NET_SEND_FAILED;
}

static int net_recv(void *ctx, unsigned char *mem, size_t size)
{
    struct tls_conn *c = ctx;

    size = MIN(size, c->in.size - c->in_at);
    if (size == 0)
        return MBEDTLS_ERR_SSL_WANT_READ;
    memcpy(mem, c->in.data + c->in_at, size);
    c->in_at += size;
    if (c->in_at == c->in.size) {
        buf_clear(&c->in);
        c->in_at = 0;
    }
    return (int)size;
}

/* ---- the handshake ---- */

static void hash_of(const mbedtls_x509_crt *crt, uint8_t ret_hash[HASH_BYTES])
{
    int rc = mbedtls_sha256_ret(crt->raw.p, crt->raw.len, ret_hash, 0);

    ASSERT(rc == 0); /* fails only in hardware */
}

/* Called for every certificate of the chain, the root first, the leaf last (depth 0). mbedTLS's own
 * opinion about time is replaced by ours, which allows for clock skew; the flags decide which alert
 * is sent. */
static int on_verify(void *ctx, mbedtls_x509_crt *crt, int depth, uint32_t *flags)
{
    struct tls_conn *c = ctx;
    struct tls_identity identity;
    struct err *why = &c->peer.why;

    if (!c->verified)
        hash_of(crt, c->root);
    c->verified = true;
    *flags &= ~(uint32_t)(MBEDTLS_X509_BADCERT_EXPIRED | MBEDTLS_X509_BADCERT_FUTURE);
    *flags |= tls_check_time(c->credentials->context, crt);
    if (depth > CHAIN_DEPTH_MAX)
        *flags |= MBEDTLS_X509_BADCERT_OTHER;
    if (*flags & MBEDTLS_X509_BADCERT_NOT_TRUSTED) /* said of the last that was found */
        (void)err_set(why, ERR_UNAUTHENTICATED, "its certificate is not signed by our root CA");
    if (depth > 0 || why->code != 0)
        return 0;
    int rc = tls_check_peer(c->credentials, crt, c->server, &identity, why);
    if (rc == -ERR_PERMISSION)
        *flags |= MBEDTLS_X509_BADCERT_REVOKED;
    else if (rc < 0 && *flags == 0) /* else a flag that the alert can tell is there already */
        *flags |= MBEDTLS_X509_BADCERT_OTHER;
    return 0;
}

static const char *alert_text(unsigned char alert)
{
    switch (alert) {
    case MBEDTLS_SSL_ALERT_MSG_CERT_EXPIRED:
        return "it says that our certificate has expired";
    case MBEDTLS_SSL_ALERT_MSG_CERT_REVOKED:
        return "it says that this node was removed from the cluster";
    case MBEDTLS_SSL_ALERT_MSG_UNKNOWN_CA:
        return "it does not know our root CA";
    case MBEDTLS_SSL_ALERT_MSG_NO_CERT:
        return "it wants a certificate and we have none";
    case MBEDTLS_SSL_ALERT_MSG_BAD_CERT:
    case MBEDTLS_SSL_ALERT_MSG_UNSUPPORTED_CERT:
    case MBEDTLS_SSL_ALERT_MSG_CERT_UNKNOWN:
    case MBEDTLS_SSL_ALERT_MSG_ACCESS_DENIED:
        return "it refused our certificate";
    default:
        return NULL;
    }
}

/* Records why a connection ended, unless the verify callback knows better, and makes it final. */
static int fail(struct tls_conn *c, int mbed_rc)
{
    struct err *why = &c->peer.why;
    const char *text = NULL;

    c->failed = -ERR_UNAVAILABLE;
    if (c->peer.handshake_done)
        return c->failed; /* an end like any other; the RPC layer names it */
    c->failed = -ERR_UNAUTHENTICATED;
    if (why->code != 0)
        return c->failed;
    switch (mbed_rc) {
    case MBEDTLS_ERR_SSL_FATAL_ALERT_MESSAGE:
        text = alert_text(c->ssl.in_msg[1]);
        if (text != NULL)
            (void)err_set(why, ERR_UNAUTHENTICATED, "%s", text);
        else
            (void)err_set(why, ERR_UNAVAILABLE, "TLS handshake refused (alert %d)",
                          c->ssl.in_msg[1]);
        break;
    case MBEDTLS_ERR_SSL_NO_CLIENT_CERTIFICATE:
        (void)err_set(why, ERR_UNAUTHENTICATED, "it has no certificate");
        /* mbedTLS fails without a word here. */
        (void)mbedtls_ssl_send_alert_message(&c->ssl, MBEDTLS_SSL_ALERT_LEVEL_FATAL,
                                             MBEDTLS_SSL_ALERT_MSG_NO_CERT);
        break;
    default:
        (void)mbed_err(why, ERR_UNAUTHENTICATED, mbed_rc, "TLS handshake");
        break;
    }
    return c->failed;
}

/* Closing at once makes the kernel send a reset when bytes of the client still arrive, which can
 * overtake the alert that tells the client why. A client whose certificate is refused has more on
 * the way, so the server reads on until the client closes, or the RPC layer's handshake deadline
 * does. */
static int linger(struct tls_conn *c)
{
    buf_clear(&c->in);
    c->in_at = 0;
    return 0;
}

/* Returns the whole pages between from and end to the kernel; they read as zeros on next use. */
static void give_back(unsigned char *from, const unsigned char *end)
{
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    size_t lead = (size_t)(-(uintptr_t)from & (page - 1));

    if (lead < (size_t)(end - from))
        (void)madvise(from + lead, ((size_t)(end - from) - lead) & ~(page - 1), MADV_DONTNEED);
}

/* Releases the unused parts of a connection's buffers. mbedTLS has two of 16 KB per connection, of
 * which heartbeats need a few hundred bytes: that is half of a manager's memory with thousands of
 * agents. Only the counter at the start of a buffer and the current message must stay. */
static void shrink(mbedtls_ssl_context *ssl)
{
    size_t head = (size_t)(ssl->in_msg - ssl->in_buf);

    give_back(ssl->in_buf + head + MAX(ssl->in_msglen, ssl->in_left),
              ssl->in_buf + MBEDTLS_SSL_IN_BUFFER_LEN);
    if (ssl->out_left == 0)
        give_back(ssl->out_buf + head, ssl->out_buf + MBEDTLS_SSL_OUT_BUFFER_LEN);
}

/* Full and resumed handshakes end here: the peer's certificate, which a resumed session carries,
 * is read and judged by the rules of now. */
static int finish(struct tls_conn *c)
{
    struct tls_credentials *own = c->credentials;
    const mbedtls_x509_crt *leaf = mbedtls_ssl_get_peer_cert(&c->ssl);
    bool must = own->check == TLS_CHECK_CLUSTER || (own->check == TLS_CHECK_SERVER && !c->server);

    if (must) {
        int rc = leaf == NULL
                     ? err_set(&c->peer.why, ERR_UNAUTHENTICATED, "no certificate")
                     : tls_check_peer(own, leaf, c->server, &c->peer.identity, &c->peer.why);
        if (rc < 0) {
            tls_session_forget(own->context, c->session_of);
            (void)mbedtls_ssl_send_alert_message(&c->ssl, MBEDTLS_SSL_ALERT_LEVEL_FATAL,
                                                 MBEDTLS_SSL_ALERT_MSG_ACCESS_DENIED);
            c->failed = -ERR_UNAUTHENTICATED;
            c->lingering = c->server;
            return c->lingering ? linger(c) : c->failed;
        }
        c->peer.has_identity = true;
        c->peer.resumed = !c->verified;
        if (!c->server && c->verified)
            tls_session_save(own, c->address, &c->ssl);
    }
    c->peer.handshake_done = true;
    shrink(&c->ssl);
    tls_context_count(own->context, &c->peer);
    return 1;
}

/* Returns 1 once it is done, 0 while more has to arrive. */
static int handshake(struct tls_conn *c)
{
    if (c->lingering)
        return linger(c);
    if (c->failed != 0)
        return c->failed;
    if (c->peer.handshake_done)
        return 1;
    int rc = mbedtls_ssl_handshake(&c->ssl);
    if (rc == MBEDTLS_ERR_SSL_WANT_READ)
        return 0;
    if (rc == 0)
        return finish(c);
    /* Whatever the peer disliked about a resumed session, a new one may pass. */
    if (!c->server)
        tls_session_forget(c->credentials->context, c->session_of);
    c->lingering = c->server && (rc == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED ||
                                 rc == MBEDTLS_ERR_SSL_NO_CLIENT_CERTIFICATE);
    rc = fail(c, rc);
    return c->lingering ? linger(c) : rc;
}

/* ---- public ---- */

int tls_conn_read(struct tls_conn *c, uint8_t *mem, size_t size)
{
    int rc = handshake(c);

    if (rc <= 0)
        return rc;
    do
        rc = mbedtls_ssl_read(&c->ssl, mem, size);
    while (rc == MBEDTLS_ERR_SSL_WANT_READ && c->in.size > 0); /* a warning was read */
    if (rc == MBEDTLS_ERR_SSL_WANT_READ)
        return 0;
    return rc > 0 ? rc : fail(c, rc); /* 0: the other side closed */
}

bool tls_conn_pending(const struct tls_conn *c)
{
    return c->in.size > 0 || mbedtls_ssl_check_pending(&c->ssl) != 0;
}

size_t tls_conn_write(struct tls_conn *c, const uint8_t *mem, size_t size)
{
    size_t sent = 0;

    while (handshake(c) > 0 && sent < size && c->out.size < OUT_BYTES_ENOUGH) {
        int rc = mbedtls_ssl_write(&c->ssl, mem + sent, size - sent);

        if (rc < 0)
            (void)fail(c, rc);
        else
            sent += (size_t)rc;
    }
    return sent;
}

/* ---- judging again ---- */

static bool is_root_of(const struct tls_credentials *now, const uint8_t hash[HASH_BYTES])
{
    uint8_t other[HASH_BYTES];

    for (const mbedtls_x509_crt *root = &now->roots; root != NULL; root = root->next) {
        hash_of(root, other);
        if (memcmp(other, hash, HASH_BYTES) == 0)
            return true;
    }
    return false;
}

/* The whole chain, or the leaf alone when the session was resumed, against the roots of now. */
static int verify_again(struct tls_conn *c, struct tls_credentials *now, struct err *e)
{
    mbedtls_x509_crt *chain = (mbedtls_x509_crt *)(uintptr_t)mbedtls_ssl_get_peer_cert(&c->ssl);
    uint32_t flags = 0;

    c->verified = false;
    c->peer.why = (struct err){ 0 };
    if (chain != NULL &&
        mbedtls_x509_crt_verify_with_profile(chain, &now->roots, NULL, now->server.cert_profile,
                                             NULL, &flags, on_verify, c) == 0)
        return 1;
    return err_set(e, ERR_UNAUTHENTICATED, "%s",
                   c->peer.why.code != 0 ? c->peer.why.message
                                         : "its certificate is no longer trusted");
}

int tls_conn_check(struct tls_conn *c, struct err *e)
{
    struct tls_credentials *own = c->credentials;

    if (!c->peer.has_identity || own->check != TLS_CHECK_CLUSTER)
        return 0;
    int rc = tls_context_check(own->context, &c->peer.identity, e);
    if (rc < 0)
        return rc;
    struct tls_credentials *now = tls_credentials_get(own->context);
    if (strcmp(own->root_digest, now->root_digest) != 0 && !is_root_of(now, c->root))
        rc = verify_again(c, now, e);
    tls_credentials_put(now);
    return rc;
}

bool tls_conn_outdated(const struct tls_conn *c)
{
    struct tls_credentials *now = tls_credentials_get(c->credentials->context);
    bool outdated = now->version != c->credentials->version;

    tls_credentials_put(now);
    return outdated;
}

struct tls_conn *tls_conn_new(struct tls_context *t, bool server, const char *address)
{
    struct tls_conn *c = xcalloc(1, sizeof(*c));

    c->server = server;
    buf_init(&c->in, TLS_WIRE_BYTES_MAX);
    buf_init(&c->out, TLS_WIRE_BYTES_MAX);
    (void)snprintf(c->address, sizeof(c->address), "%s", address); /* a cache key */
    c->credentials = tls_credentials_get(t);
    mbedtls_ssl_init(&c->ssl);
    ASSERT(mbedtls_ssl_setup(&c->ssl, server ? &c->credentials->server : &c->credentials->client) ==
           0); /* memory */
    mbedtls_ssl_set_bio(&c->ssl, c, net_send, net_recv, NULL);
    mbedtls_ssl_set_verify(&c->ssl, on_verify, c);
    if (server)
        return c;
    /* Managers carry their role as a SAN, so that mbedTLS checks a server name too. */
    ASSERT(mbedtls_ssl_set_hostname(&c->ssl, "skep-manager") == 0);
    tls_session_load(c->credentials, c->address, &c->ssl, c->session_of);
    return c;
}

void tls_conn_free(struct tls_conn *c)
{
    if (c == NULL)
        return;
    if (!c->peer.handshake_done)
        tls_context_count(c->credentials->context, &c->peer);
    mbedtls_ssl_free(&c->ssl);
    tls_credentials_put(c->credentials);
    buf_deinit(&c->in);
    buf_deinit(&c->out);
    free(c);
}
