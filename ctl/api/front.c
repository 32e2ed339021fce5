#include "ctl/api/front.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/tls/x509.h"
#include "ctl/api/tls_socket.h"
#include "ctl/api/users.h"
#include "ctl/guest.h"
#include "ctl/client/objects.h"
#include "ctl/parse/parse.h"
#include "ctl/api/limits.h"

enum { HOST_NAME_BYTES_MAX = 256, ACCEPT_PAUSE_US = 100000 };

struct front {
    int fd;
    void (*take)(void *ctx, int fd, bool read_only);
    void *ctx;
    struct users *users;
    pthread_mutex_t lock; /* protects links */
    struct link *links;
    atomic_uint count; /* open connections */
    struct tls_context *tls;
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

static int use(struct front *f, const struct guest_certificate *g, struct err *e)
{
    char *chain_and_key = xasprintf("%s%s", buf_str(&g->chain), buf_str(&g->key));
    const struct tls_context_options o = { .check = TLS_CHECK_USERS,
                                           .root_ca_pem = buf_str(&g->roots),
                                           .node_pem = chain_and_key };
    int64_t now_ns = clock_wall_ns();
    int rc = 0;

    if (f->tls != NULL)
        rc = tls_context_update(f->tls, &o, e);
    else if ((f->tls = tls_context_new(&o, e)) == NULL)
        rc = -e->code;
    xfree_secret(chain_and_key, strlen(chain_and_key));
    if (rc < 0)
        return rc;
    f->renew_at_ns = now_ns + (g->expires_at_ns - now_ns) / 2;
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

struct link {
    struct front *front;
    int outer, inner;     /* sockets to the client and to the HTTP server */
    struct tls_user peer; /* valid after the handshake */
    struct link *prev, *next;
};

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

static void *serve(void *ctx)
{
    struct link *l = ctx;
    struct tls_conn *tls = tls_socket_accept(l->front->tls, l->outer, FRONT_HANDSHAKE_MS_MAX);
    int pair[2];

    if (tls != NULL && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0) {
        l->inner = pair[0];
        l->peer = tls_conn_user(tls);
        if (enter(l)) {
            l->front->take(l->front->ctx, pair[1], l->peer.read_only);
            tls_socket_relay(tls, l->outer, l->inner);
        } else {
            (void)close(pair[1]);
            tls_socket_refuse(tls, l->outer);
        }
        leave(l);
        (void)close(l->inner);
    }
    tls_conn_free(tls);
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
        tls_context_free(f->tls);
        free(f);
        return NULL;
    }
    (void)pthread_detach(thread);
    return f;
}
