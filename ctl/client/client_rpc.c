/* Carries ctl's calls over common/rpc/rpc.h on a private event loop: through the local socket, or
 * through mutual TLS with a node's identity. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/loop.h"
#include "common/model/level.h"
#include "common/rpc/rpc.h"
#include "common/tls/tls.h"
#include "common/tls/x509.h"
#include "ctl/client/client.h"
#include "ctl/client/credential.h"
#include "ctl/client/hosts.h"
#include "ctl/client/probe.h"
#include "ctl/client/role.h"

enum { PEM_BYTES_MAX = 1 << 20, PROBE_MS = 300 };

struct transport {
    struct tls_user user; /* of its certificate; all zero for a node */
    struct loop *loop;
    struct rpc *rpc;
    struct rpc_client *client;
    struct tls_context *tls;
    struct arena arena;
    struct strings hosts;
    char **urls; /* of the hosts */
    const char *url;
    const char *identity_dir;
    bool called;   /* before */
    bool watching; /* the interrupt descriptor is in the loop */
    bool interrupted;
};

/* It stays open, because the signal handler may run at any time. */
static struct wakeup interrupt = { -1, -1 };

static void on_interrupt(int number)
{
    (void)number;
    wakeup_set(&interrupt);
}

static void on_interrupt_fd(void *ctx, int fd, uint32_t events)
{
    struct transport *t = ctx;

    (void)fd, (void)events;
    wakeup_clear(&interrupt);
    t->interrupted = true;
}

static void transport_catch_interrupt(void *ctx, bool all)
{
    struct transport *t = ctx;
    struct sigaction action = { .sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND };

    if (t->watching)
        return;
    if ((interrupt.fd < 0 && !wakeup_open(&interrupt)) ||
        loop_watch_fd(t->loop, interrupt.fd, POLLIN, on_interrupt_fd, t) < 0)
        return; /* then Ctrl-C ends the process at once, which is safe too */
    t->watching = true;
    wakeup_clear(&interrupt);
    (void)sigaction(SIGINT, &action, NULL); /* reset by the first: a second one kills */
    if (!all)
        return;
    (void)sigaction(SIGTERM, &action, NULL);
    (void)sigaction(SIGHUP, &action, NULL);
}

static void transport_done(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct client_flight *f = ctx;

    if (f->abandoned) {
        free(f);
        return;
    }
    f->done = true;
    f->answered = response != NULL;
    f->rc = rc;
    if (rc < 0 && e != NULL)
        f->e = *e;
    if (rc == 0 && response != NULL) {
        f->body = xmemdup(response->body.data, response->body.len);
        f->body_size = response->body.len;
    }
}

/* Loads the node's or user's identity into *tls, and creates the context if *tls is NULL. */
static int load_identity(struct transport *t, struct tls_context **tls, struct err *e)
{
    CLEANUP_BUF struct buf root = BUF_INIT(PEM_BYTES_MAX);
    CLEANUP_BUF struct buf node = BUF_INIT(PEM_BYTES_MAX);
    struct tls_context_options o = { .check = TLS_CHECK_CLUSTER };
    int rc = credential_read(t->identity_dir, &root, &node, e);

    if (rc == 0) {
        o.root_ca_pem = buf_str(&root);
        o.node_pem = buf_str(&node);
        if (x509_user(o.node_pem, &t->user, NULL) < 0)
            t->user = (struct tls_user){ 0 };
        if (*tls != NULL)
            rc = tls_context_update(*tls, &o, e);
        else if ((*tls = tls_context_new(&o, e)) == NULL)
            rc = -ERR_INVALID;
    }
    if (node.data != NULL)
        mem_wipe(node.data, node.size);
    if (rc < 0 && t->user.name[0] == '\0') /* the errors about a user's credential name it */
        return err_wrap(e, rc, "a remote manager needs an identity (--identity DIR)");
    return rc;
}

/* Opens another connection with a separate TLS context: t->tls belongs to this thread. */
static struct rpc_client *transport_connect(void *ctx, struct rpc *rpc, struct err *e)
{
    struct transport *t = ctx;
    struct tls_context *tls = NULL;
    struct rpc_client_options o = { .url = t->url };
    struct rpc_client *c = NULL;

    if (t->tls == NULL || load_identity(t, &tls, e) == 0) {
        o.tls = tls;
        o.server_role = tls != NULL ? TLS_ROLE_MANAGER : TLS_ROLE_NONE;
        c = rpc_client_new(rpc, &o, e);
    }
    tls_context_free(tls); /* the RPC client holds a reference */
    return c;
}

static int transport_start(void *ctx, const struct client_wire *w, struct client_flight *f,
                           struct err *e)
{
    struct transport *t = ctx;
    struct rpc_request r = {
        .method = w->method,
        .body = w->body,
        .deadline_ms = w->deadline_ms,
        .request_id = w->request_id,
        .origin = w->origin,
        .on_behalf_of = w->user,
        .client_level = LEVEL_NEWEST,
    };
    /* Updates the loop's clock, which stood still while ctl waited for the user or an engine. */
    int rc = loop_run_once(t->loop, 0, e);

    if (rc < 0)
        return rc;
    /* A cut may mean that the certificate was replaced, with the root CA even. */
    if (t->tls != NULL && t->called && !rpc_client_connected(t->client))
        (void)load_identity(t, &t->tls, NULL); /* what there was may still do */
    t->called = true;
    return rpc_call_start(t->client, &r, transport_done, f, e);
}

static int transport_wait(void *ctx, uint32_t wait_ms, struct err *e)
{
    struct transport *t = ctx;
    int rc = loop_run_once(t->loop, t->interrupted ? 0 : wait_ms, e);

    if (t->interrupted)
        return err_set(e, ERR_CANCELED, "interrupted");
    return rc;
}

static uint64_t transport_now_ms(void *ctx)
{
    (void)ctx;
    return clock_now_ms();
}

static void transport_free(void *ctx)
{
    struct transport *t = ctx;

    if (t->watching)
        loop_unwatch_fd(t->loop, interrupt.fd);
    rpc_client_free(t->client);
    rpc_free(t->rpc);
    tls_context_free(t->tls);
    loop_free(t->loop);
    arena_deinit(&t->arena);
    free(t);
}

/* ---- why nothing answers ---- */

static int probe_unix(const char *path)
{
    CLEANUP_CLOSE int fd = fd_connect_unix(path, true);

    return fd < 0 ? errno : 0;
}

static const char *probe_tcp(struct arena *a, const char *host_port)
{
    const char *colon = strrchr(host_port, ':');
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    struct addrinfo *found = NULL;
    char host[256];
    size_t size = (size_t)(colon - host_port);
    int rc;

    if (host_port[0] == '[') {
        host_port++;
        size -= 2;
    }
    if (size >= sizeof(host))
        return "the host name is too long";
    memcpy(host, host_port, size);
    host[size] = '\0';
    rc = getaddrinfo(host, colon + 1, &hints, &found);
    if (rc != 0)
        return arena_strdup(a, gai_strerror(rc));
    for (const struct addrinfo *i = found; i != NULL; i = i->ai_next) {
        rc = client_probe(i->ai_addr, i->ai_addrlen, PROBE_MS);
        if (rc == 0)
            break;
    }
    freeaddrinfo(found);
    return rc != 0 ? arena_strdup(a, strerror(rc)) : "it accepts connections but not this call";
}

static const char *transport_diagnose(void *ctx)
{
    struct transport *t = ctx;
    int rc;

    if (strncmp(t->url, "ipc://", 6) != 0)
        return probe_tcp(&t->arena, t->url + strlen("tls+tcp://"));
    rc = probe_unix(t->url + 6);
    return rc != 0 ? arena_strdup(&t->arena, strerror(rc)) : "";
}

/* Before the first call: is there a managerd at the socket at all? */
static int check_socket(const char *path, struct err *e)
{
    int rc = probe_unix(path);

    if (rc == ENOENT || rc == ECONNREFUSED)
        return err_set(
            e, ERR_UNAVAILABLE,
            "Cannot connect to managerd at unix://%.80s. managerd is not running on this "
            "host: start it (systemctl start skep-managerd), or name a manager with --host "
            "HOST:PORT.",
            path);
    if (rc == EACCES || rc == EPERM)
        return err_set(e, ERR_PERMISSION,
                       "permission denied while trying to connect to managerd at unix://%.80s: run "
                       "ctl as root (sudo -E ctl ...), or as a member of the group skep",
                       path);
    if (rc != 0 && rc != EAGAIN) /* EAGAIN: the backlog is full, and the call retries */
        return err_errno(e, rc, "Cannot connect to managerd at unix://%.120s", path);
    return 0;
}

/* ---- opening ---- */

static const char *transport_move(void *ctx, size_t index)
{
    struct transport *t = ctx;
    const struct rpc_client_options o = { .url = t->urls[index],
                                          .tls = t->tls,
                                          .server_role = TLS_ROLE_MANAGER };
    struct rpc_client *client = rpc_client_new(t->rpc, &o, NULL);

    if (client != NULL) {
        rpc_client_free(t->client);
        t->client = client;
        t->url = o.url;
    }
    return t->hosts.items[index];
}

static int connect_to(struct transport *t, const struct client_options *o, struct err *e)
{
    struct rpc_client_options co = { 0 };
    int rc = hosts_parse(&t->arena, o->host, &t->hosts, e);

    if (rc < 0)
        return rc;
    t->urls = arena_array(&t->arena, t->hosts.count, sizeof(*t->urls));
    for (size_t i = 0; i < t->hosts.count && rc == 0; i++)
        rc = client_url(&t->arena, t->hosts.items[i], &t->urls[i], e);
    if (rc < 0)
        return rc;
    t->url = t->urls[0];
    if (strncmp(t->url, "ipc://", 6) == 0) {
        rc = check_socket(t->url + 6, e);
    } else {
        t->identity_dir = arena_strdup(&t->arena, o->identity_dir);
        rc = load_identity(t, &t->tls, e);
        co.server_role = TLS_ROLE_MANAGER;
    }
    if (rc < 0)
        return rc;
    co.url = t->url;
    co.tls = t->tls;
    t->loop = loop_new(e);
    t->rpc = t->loop != NULL ? rpc_new(t->loop, e) : NULL;
    t->client = t->rpc != NULL ? rpc_client_new(t->rpc, &co, e) : NULL;
    return t->client != NULL ? 0 : -e->code;
}

struct client *client_open(const struct client_options *o, struct err *e)
{
    struct transport *t = xcalloc(1, sizeof(*t));
    struct client_transport ops = {
        .start = transport_start,
        .wait = transport_wait,
        .catch_interrupt = transport_catch_interrupt,
        .diagnose = transport_diagnose,
        .connect = transport_connect,
        .move = transport_move,
        .free = transport_free,
        .now_ms = transport_now_ms,
        .ctx = t,
    };
    struct err own = { 0 };

    if (e == NULL)
        e = &own;
    if (connect_to(t, o, e) < 0) {
        transport_free(t);
        return NULL;
    }
    ops.name = o->name != NULL ? arena_strdup(&t->arena, o->name) : t->hosts.items[0];
    ops.socket = o->name != NULL ? t->hosts.items[0] : NULL;
    ops.host_count = t->hosts.count;
    ops.any_manager = o->any_manager;
    ops.identity_dir = o->identity_dir != NULL ? arena_strdup(&t->arena, o->identity_dir) : NULL;
    struct client *c =
        client_new(&ops, (uint32_t)MIN(MAX(o->timeout_ns / 1000000, 1), RPC_DEADLINE_MS_MAX));

    client_role(c)->user = t->user;
    return c;
}
