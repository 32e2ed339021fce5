#include "ctl/api/front.h"

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "common/tls/x509.h"
#include "ctl/api/users.h"
#include "ctl/guest.h"
#include "ctl/client/objects.h"
#include "ctl/parse/parse.h"
#include "ctl/api/limits.h"

enum { HOST_NAME_BYTES_MAX = 256, PIECE_BYTES = 16 << 10, ACCEPT_PAUSE_US = 100000 };

struct front {
    int fd;
    void (*take)(void *ctx, int fd, bool read_only);
    void *ctx;
    struct users *users;
    pthread_mutex_t lock; /* protects links */
    struct link *links;
    atomic_uint count; /* open connections */
    /* Replaced as a whole. Old credentials are never freed: open connections still use them. */
    _Atomic(gnutls_certificate_credentials_t) credentials;
    char root_digest[TOKEN_DIGEST_CHARS + 1];
    int64_t renew_at_ns;
};

/* ---- our certificate ---- */

static void add_name(struct ctl *c, struct strings *names, const char *name)
{
    if (name[0] != '\0' && names->count < X509_GUEST_NAMES_MAX && !strings_has(names, name))
        strings_add(&c->arena, names, name);
}

static int names_of_host(struct ctl *c, struct strings *names, struct err *e)
{
    char host[HOST_NAME_BYTES_MAX] = "";
    Skep__InfoResponse *info = NULL;
    const char *colon;
    int rc = manager_info(c, &info, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < flags_list_count(c->flags, "tls-name"); i++)
        add_name(c, names, flags_list_at(c->flags, "tls-name", i));
    (void)gethostname(host, sizeof(host) - 1);
    add_name(c, names, host);
    add_name(c, names, info->hostname);
    colon = strrchr(info->address, ':');
    if (colon != NULL) {
        int brackets = info->address[0] == '[';

        add_name(c, names,
                 arena_printf(&c->arena, "%.*s", (int)(colon - info->address) - 2 * brackets,
                              info->address + brackets));
    }
    add_name(c, names, "localhost");
    add_name(c, names, "127.0.0.1");
    return 0;
}

static gnutls_datum_t datum(const struct buf *b)
{
    return (gnutls_datum_t){ .data = b->data, .size = (unsigned)b->size };
}

static int use(struct front *f, const struct guest_certificate *g, struct err *e)
{
    gnutls_datum_t key = datum(&g->key), chain = datum(&g->chain), roots = datum(&g->roots);
    gnutls_certificate_credentials_t credentials = NULL;
    int64_t now_ns = clock_wall_ns();
    int rc = gnutls_certificate_allocate_credentials(&credentials);

    if (rc >= 0)
        rc = gnutls_certificate_set_x509_key_mem(credentials, &chain, &key, GNUTLS_X509_FMT_PEM);
    if (rc >= 0)
        rc = gnutls_certificate_set_x509_trust_mem(credentials, &roots, GNUTLS_X509_FMT_PEM);
    if (rc < 0) {
        if (credentials != NULL)
            gnutls_certificate_free_credentials(credentials);
        return err_set(e, ERR_INTERNAL, "TLS: %s", gnutls_strerror(rc));
    }
    f->renew_at_ns = now_ns + (g->expires_at_ns - now_ns) / 2;
    atomic_store(&f->credentials, credentials);
    return x509_root_digest(buf_str(&g->roots), f->root_digest, e);
}

static int certify(struct front *f, struct ctl *c, struct err *e)
{
    struct guest_certificate g;
    struct strings names = { 0 };
    int rc = names_of_host(c, &names, e);
    struct guest_options o = { .server_names = names.items, .server_name_count = names.count };

    guest_certificate_init(&g);
    if (rc == 0)
        rc = guest_certificate_get(c, &o, &g, e);
    if (rc == 0)
        rc = use(f, &g, e);
    guest_certificate_deinit(&g);
    return rc;
}

/* Tells whether the cluster has a new root CA. Returns false during a rotation, when both roots are
 * trusted: only the final root counts. */
static bool other_root(const struct front *f, struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    char digest[TOKEN_DIGEST_CHARS + 1];

    if (cluster_get(c, &cluster, NULL) < 0 || cluster->root_ca == NULL ||
        cluster->next_root_ca != NULL)
        return false;
    const ProtobufCBinaryData *pem = &cluster->root_ca->certificate_pem;
    const char *text = arena_printf(&c->arena, "%.*s", (int)pem->len, (const char *)pem->data);
    return x509_root_digest(text, digest, NULL) == 0 && strcmp(digest, f->root_digest) != 0;
}

void front_renew(struct front *f, struct ctl *c)
{
    struct err e = { 0 };

    if (clock_wall_ns() < f->renew_at_ns && !other_root(f, c))
        return;
    if (certify(f, c, &e) < 0)
        log_warn("api.certificate", "error=\"%s\" next=\"tried again\"", e.message);
}

/* ---- a connection ---- */

/* A client's identity, from its certificate. */
struct peer {
    char unit[64], name[X509_GUEST_NAME_CHARS + 1];
    int64_t issued_ns;
};

struct link {
    struct front *front;
    gnutls_session_t tls;
    int outer, inner; /* sockets to the client and to the HTTP server */
    struct peer peer; /* valid after the handshake */
    struct link *prev, *next;
};

static bool read_peer(const gnutls_datum_t *der, struct peer *ret)
{
    size_t unit_size = sizeof(ret->unit), name_size = sizeof(ret->name);
    gnutls_x509_crt_t crt;
    bool ok;

    if (gnutls_x509_crt_init(&crt) < 0)
        return false;
    ok = gnutls_x509_crt_import(crt, der, GNUTLS_X509_FMT_DER) == 0 &&
         gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, 0, 0,
                                       ret->unit, &unit_size) == 0 &&
         gnutls_x509_crt_get_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, 0, ret->name,
                                       &name_size) == 0;
    if (ok)
        ret->issued_ns =
            gnutls_x509_crt_get_activation_time(crt) * TEXT_NS_PER_S + X509_BACKDATE_NS;
    gnutls_x509_crt_deinit(crt);
    return ok;
}

/* Accepts only this cluster's guest certificates during the TLS handshake. */
static int check_peer(gnutls_session_t tls)
{
    struct link *l = gnutls_session_get_ptr(tls);
    unsigned status = 1, count = 0;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(tls, &count);

    if (chain == NULL || count == 0 || gnutls_certificate_verify_peers2(tls, &status) < 0 ||
        status != 0 || !read_peer(&chain[0], &l->peer) ||
        (strcmp(l->peer.unit, X509_GUEST_USER) != 0 &&
         strcmp(l->peer.unit, X509_GUEST_READER) != 0))
        return GNUTLS_E_CERTIFICATE_ERROR;
    return 0;
}

/* Shuts down the connections whose certificates were revoked; their threads clean up. */
static void cut_refused(void *ctx)
{
    struct front *f = ctx;
    struct link *l;

    (void)pthread_mutex_lock(&f->lock);
    DL_FOREACH(f->links, l)
    {
        if (users_allowed(f->users, l->peer.name, l->peer.issued_ns))
            continue;
        log_info("api.refused", "user=%s reason=\"certificate taken back\"", l->peer.name);
        (void)shutdown(l->outer, SHUT_RDWR);
        (void)shutdown(l->inner, SHUT_RDWR);
    }
    (void)pthread_mutex_unlock(&f->lock);
}

/* Registers a connection, then checks its certificate. In this order no revocation is missed: a
 * later revocation cuts the connection, and an earlier one is found here. */
static bool enter(struct link *l)
{
    struct front *f = l->front;

    (void)pthread_mutex_lock(&f->lock);
    DL_APPEND(f->links, l);
    (void)pthread_mutex_unlock(&f->lock);
    return users_allowed(f->users, l->peer.name, l->peer.issued_ns);
}

static void leave(struct link *l)
{
    (void)pthread_mutex_lock(&l->front->lock);
    DL_DELETE(l->front->links, l);
    (void)pthread_mutex_unlock(&l->front->lock);
}

static int shake_hands(struct link *l)
{
    int rc = gnutls_init(&l->tls, GNUTLS_SERVER);

    if (rc < 0)
        return rc;
    (void)gnutls_set_default_priority(l->tls);
    (void)gnutls_credentials_set(l->tls, GNUTLS_CRD_CERTIFICATE,
                                 atomic_load(&l->front->credentials));
    gnutls_certificate_server_set_request(l->tls, GNUTLS_CERT_REQUIRE);
    gnutls_session_set_ptr(l->tls, l);
    gnutls_session_set_verify_function(l->tls, check_peer);
    gnutls_handshake_set_timeout(l->tls, FRONT_HANDSHAKE_MS_MAX);
    gnutls_transport_set_int(l->tls, l->outer);
    do
        rc = gnutls_handshake(l->tls);
    while (rc < 0 && !gnutls_error_is_fatal(rc));
    return rc;
}

static bool put(int fd, const char *data, size_t size)
{
    while (size > 0) {
        ssize_t n = send(fd, data, size, MSG_NOSIGNAL);

        if (n <= 0)
            return false;
        data += n;
        size -= (size_t)n;
    }
    return true;
}

static void *carry_in(void *ctx)
{
    const struct link *l = ctx;
    char data[PIECE_BYTES];
    ssize_t n;

    do
        n = gnutls_record_recv(l->tls, data, sizeof(data));
    while ((n > 0 && put(l->inner, data, (size_t)n)) || (n < 0 && !gnutls_error_is_fatal((int)n)));
    if (n == 0) { /* half-closed: the client may still read the answer */
        struct pollfd p = { .fd = l->outer, .events = POLLRDHUP };

        (void)shutdown(l->inner, SHUT_WR);
        (void)poll(&p, 1, -1);
    }
    (void)shutdown(l->inner, SHUT_RDWR);
    return NULL;
}

static bool put_out(const struct link *l, const char *data, size_t size)
{
    while (size > 0) {
        ssize_t n = gnutls_record_send(l->tls, data, size);

        if (n < 0 && gnutls_error_is_fatal((int)n))
            return false;
        data += MAX(n, 0);
        size -= (size_t)MAX(n, 0);
    }
    return true;
}

static void carry(struct link *l)
{
    char data[PIECE_BYTES];
    pthread_t in;
    ssize_t n;

    if (pthread_create(&in, NULL, carry_in, l) != 0)
        return;
    while ((n = read(l->inner, data, sizeof(data))) > 0 && put_out(l, data, (size_t)n))
        ;
    (void)gnutls_bye(l->tls, GNUTLS_SHUT_WR);
    (void)shutdown(l->outer, SHUT_RDWR); /* the server has closed: stops reading too */
    (void)shutdown(l->inner, SHUT_RDWR);
    (void)pthread_join(in, NULL);
}

/* Sends the alert "certificate revoked", then reads once. With TLS 1.3 the client has already sent
 * its request, and closing with unread data would discard the alert. */
static void dismiss(const struct link *l)
{
    struct timeval patience = { .tv_sec = 1 };
    char data[PIECE_BYTES];

    (void)gnutls_alert_send(l->tls, GNUTLS_AL_FATAL, GNUTLS_A_CERTIFICATE_REVOKED);
    (void)setsockopt(l->outer, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    (void)shutdown(l->outer, SHUT_WR);
    (void)recv(l->outer, data, sizeof(data), 0);
}

static void *serve(void *ctx)
{
    struct link *l = ctx;
    int pair[2];

    if (shake_hands(l) == 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0) {
        l->inner = pair[0];
        if (enter(l)) {
            l->front->take(l->front->ctx, pair[1], strcmp(l->peer.unit, X509_GUEST_USER) != 0);
            carry(l);
        } else {
            (void)close(pair[1]);
            dismiss(l);
        }
        leave(l);
        (void)close(l->inner);
    }
    if (l->tls != NULL)
        gnutls_deinit(l->tls);
    (void)close(l->outer);
    atomic_fetch_sub(&l->front->count, 1);
    free(l);
    return NULL;
}

static void *listen_on(void *ctx)
{
    struct front *f = ctx;

    for (;;) {
        int fd = accept4(f->fd, NULL, NULL, SOCK_CLOEXEC);
        struct link *l;
        pthread_t thread;

        if (fd < 0) {
            (void)usleep(ACCEPT_PAUSE_US); /* most likely out of file descriptors */
            continue;
        }
        if (atomic_fetch_add(&f->count, 1) >= FRONT_CONNECTIONS_MAX) {
            limit_reached(LIMIT_TLS_CONNECTIONS);
            atomic_fetch_sub(&f->count, 1);
            (void)close(fd);
            continue;
        }
        l = xcalloc(1, sizeof(*l));
        *l = (struct link){ .front = f, .outer = fd, .inner = -1 };
        if (pthread_create(&thread, NULL, serve, l) == 0) {
            (void)pthread_detach(thread);
            continue;
        }
        atomic_fetch_sub(&f->count, 1);
        (void)close(fd);
        free(l);
    }
    return NULL;
}

struct front *front_new(struct ctl *c, const struct front_options *o, struct err *e)
{
    struct front *f = xcalloc(1, sizeof(*f));
    pthread_t thread;
    int rc;

    f->fd = o->fd;
    f->take = o->take;
    f->ctx = o->ctx;
    (void)pthread_mutex_init(&f->lock, NULL);
    rc = certify(f, c, e);
    if (rc == 0) {
        f->users = users_new(c, o->managers, cut_refused, f, e);
        rc = f->users != NULL ? 0 : -e->code;
    }
    if (rc == 0 && pthread_create(&thread, NULL, listen_on, f) != 0)
        rc = err_set(e, ERR_BUSY, "no thread to listen with");
    if (rc < 0) {
        free(f);
        return NULL;
    }
    (void)pthread_detach(thread);
    return f;
}
