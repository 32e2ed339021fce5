/* Implements `compose forward`. The main thread accepts connections and opens an exchange for each
 * (common/model/forward.h). Each direction of a connection then has a thread. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/model/forward.h"
#include "common/model/level.h"
#include "common/tcp.h"
#include "common/text.h"
#include "common/thread.h"
#include "ctl/client/client.h"
#include "ctl/client/exchange.h"
#include "ctl/cmd/compose/compose.h"
#include "ctl/compose/deployed.h"
#include "ctl/ops/service.h"
#include "ctl/stack/objects.h"

enum { CONNECTIONS_MAX = 64, OPEN_ATTEMPTS = 3, RETRY_MS = 1000 };

struct forward {
    struct ctl *c;
    Skep__ObjectFilter services; /* of the project; `down` and `up` change their ids */
    const char *path;
    _Atomic int connection_count;
};

struct connection {
    struct forward *f;
    struct exchange *x;
    int fd;
    _Atomic bool client_left, is_over;
};

/* Only a keepalive shows whether a client that sends no more still waits for an answer. */
static bool await_reset(struct connection *k)
{
    enum { LOOK_MS = 200 };
    struct pollfd gone = { .fd = k->fd, .events = POLLHUP }; /* macOS reports nothing unasked */

    while (!k->is_over && poll(&gone, 1, LOOK_MS) <= 0) {
    }
    return (gone.revents & POLLERR) != 0;
}

static void *send_input(void *ctx)
{
    struct connection *k = ctx;
    char data[FORWARD_PIECE_BYTES_MAX];
    ssize_t n;

    while ((n = fd_read(k->fd, data, sizeof(data))) > 0) {
        if (exchange_write(k->x, data, (size_t)n, NULL) < 0)
            return NULL; /* the other thread reports it */
    }
    k->client_left = n < 0 || (!k->is_over && exchange_end(k->x, NULL) == 0 && await_reset(k));
    if (k->client_left)
        exchange_cancel(k->x);
    return NULL;
}

/* Returns 1 with all the bytes, 0 at the end of the exchange, or -ERR_*. */
static int read_whole(struct exchange *x, void *data, size_t size, struct err *e)
{
    for (size_t have = 0; have < size;) {
        ssize_t n = exchange_read(x, (char *)data + have, size - have, e);

        if (n <= 0)
            return (int)n;
        have += (size_t)n;
    }
    return 1;
}

static int pass_output(struct connection *k, struct err *e)
{
    char data[FORWARD_PIECE_BYTES_MAX];
    uint32_t size = 0;
    int rc;

    while ((rc = read_whole(k->x, &size, sizeof(size), e)) > 0) {
        size = ntohl(size);
        rc = size <= sizeof(data) ? read_whole(k->x, data, size, e) : 0;
        if (rc <= 0)
            return rc < 0 ? rc : err_set(e, ERR_PROTO, "the agent sent a malformed piece");
        if (size == 0)
            tcp_relay_end(k->fd);
        else if (!fd_send_all(k->fd, data, size))
            return 0; /* the client has left */
    }
    return rc;
}

static void connection_free(struct connection *k, int rc, const struct err *e)
{
    if (rc < 0)
        (void)fprintf(k->f->c->err, "A connection failed: %s\n", err_message(e, rc));
    exchange_free(k->x);
    k->f->connection_count--;
    (void)close(k->fd);
    free(k);
}

static void *carry(void *ctx)
{
    struct connection *k = ctx;
    struct err e = { 0 };
    pthread_t input;
    const struct exchange_answer *answer = NULL;
    int rc = exchange_answer(k->x, &answer, &e);

    if (rc == 0)
        rc = thread_start(send_input, k, &input, &e);
    if (rc == 0) {
        rc = pass_output(k, &e);
        if (k->client_left)
            rc = 0;
        k->is_over = true;
        exchange_cancel(k->x);
        /* After a failure the client must see no orderly end, but the reset that close() sends. */
        (void)shutdown(k->fd, rc < 0 ? SHUT_RD : SHUT_RDWR);
        (void)pthread_join(input, NULL);
    }
    connection_free(k, rc, &e);
    return NULL;
}

static int open_exchange(struct forward *f, bool connects, struct exchange **ret, struct err *e)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct context scratch = { .client = f->c->client, .arena = &arena, .warnings = f->c->err };
    struct exchange_request r = { .method = "POST", .path = f->path, .upgrade = connects };
    struct objects services = { 0 };
    int rc = object_list(&scratch, SKEP__KIND__KIND_SERVICE, &f->services, &services, e);

    if (rc == 0)
        rc = compose_find_task(&scratch, f->c->flags, &services, &r.container, e);
    return rc < 0 ? rc : exchange_open(scratch.client, &r, ret, e);
}

static void take_connection(struct forward *f, int fd)
{
    struct connection *k = xmalloc(sizeof(*k));
    struct err e = { 0 };

    *k = (struct connection){ .f = f, .fd = fd };
    tcp_relay_begin(fd);
    tcp_keep_alive(fd);
    int rc = ++f->connection_count > CONNECTIONS_MAX
                 ? err_set(&e, ERR_TOO_BIG, "%d are open already, the limit", CONNECTIONS_MAX)
                 : open_exchange(f, true, &k->x, &e);

    for (int i = 1; i < OPEN_ATTEMPTS && client_is_outage(rc); i++) {
        if (client_sleep(f->c->client, RETRY_MS, &e) == 0)
            rc = open_exchange(f, true, &k->x, &e);
    }
    if (rc == 0)
        rc = thread_start(carry, k, NULL, &e);
    if (rc < 0)
        connection_free(k, rc, &e);
}

/* Fails at the start for what would fail every connection. The server notices nothing of it. */
static int check_access(struct forward *f, struct err *e)
{
    const struct exchange_answer *answer = NULL;
    struct exchange *x = NULL;
    int rc = cluster_need_level(ctl_context(f->c), LEVEL_7, "forwarding", e);

    if (rc == 0)
        rc = open_exchange(f, false, &x, e);
    if (rc == 0)
        rc = exchange_answer(x, &answer, e);
    exchange_free(x);
    return rc;
}

/* Returns only if it cannot listen. Ctrl-C ends the process, and the manager then its exchanges. */
static int serve(struct forward *f, unsigned local, unsigned remote)
{
    CLEANUP_CLOSE int listener = fd_socket(AF_INET, SOCK_STREAM);
    struct sockaddr_in at = { .sin_family = AF_INET,
                              .sin_port = htons((uint16_t)local),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

    if (listener < 0 ||
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) < 0 ||
        bind(listener, (struct sockaddr *)&at, sizeof(at)) < 0 || listen(listener, SOMAXCONN) < 0 ||
        getsockname(listener, (struct sockaddr *)&at, &(socklen_t){ sizeof(at) }) < 0)
        return ctl_fail(f->c,
                        "cannot listen on 127.0.0.1:%u: %s; give LOCAL:%u for another port, "
                        "or 0:%u for a free one",
                        local, strerror(errno), remote, remote);
    (void)fprintf(f->c->out, "Forwarding 127.0.0.1:%u to port %u of %s. Press Ctrl-C to stop.\n",
                  ntohs(at.sin_port), remote, flags_arg(f->c->flags, 0));
    for (;;) {
        int fd = fd_accept(listener);

        if (fd >= 0)
            take_connection(f, fd);
        else /* descriptors or memory are short until a connection ends */
            (void)poll(NULL, 0, RETRY_MS);
    }
}

static int compose_forward(struct ctl *c)
{
    const char *ports = flags_arg(c->flags, 1), *colon = strchr(ports, ':');
    CLEANUP_FREE char *first = xstrndup(ports, strcspn(ports, ":"));
    struct forward f = { .c = c, .services = SKEP__OBJECT_FILTER__INIT };
    struct deployed d;
    struct err e = { 0 };
    uint64_t local = 0;

    f.path = arena_printf(&c->arena, "/containers/{container}/forward" FORWARD_QUERY "%s",
                          colon != NULL ? colon + 1 : ports);
    if (text_parse_u64(first, &local, NULL) < 0 || local > UINT16_MAX || forward_port(f.path) == 0)
        return ctl_fail(c, "invalid port \"%.60s\": use PORT or LOCAL:PORT, as in 15432:5432",
                        ports);
    int rc = deployed_open(c, 1, &d, &e);

    if (rc == 0) {
        stack_filter(c, &f.services, d.name);
        rc = check_access(&f, &e);
    }
    return rc < 0 ? compose_error(c, rc, &e) : serve(&f, (unsigned)local, forward_port(f.path));
}

/* clang-format off */
const struct cmd command_compose_forward = {
    .name = "compose forward", .run = compose_forward,
    ARGS(2, 2, "SERVICE [LOCAL:]PORT"), .complete = "compose-service",
    .summary = "Forward a local port to a TCP port of a service's task",
    .details = "Listens on 127.0.0.1 until Ctrl-C. LOCAL is PORT by default, and 0 picks a free one. The service need not "
               "publish the port. Every user of this machine can connect, and the server sees a local client.",
    .examples = EXAMPLE("Reach the database's port 5432 at 127.0.0.1:15432", "ctl compose forward db 15432:5432"),
    OPTIONS(OPT("index", FLAG_U64, NULL, "Number of the replica (default: the first that runs)")),
};
/* clang-format on */
