/* Forwards queries to the task's or the host's resolvers. Each attempt
 * has its own socket, connected to one server: that gives a random port beside the random id, and
 * the kernel drops packets from other senders. A query that came by TCP is forwarded by TCP. */
#include "agentd/networks/dns/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "common/hash.h"
#include "common/random.h"

enum { PREFER_MS = 30000 };

static void close_socket(struct forward *f)
{
    if (f->fd < 0)
        return;
    loop_unwatch_fd(f->dns->loop, f->fd);
    (void)close(f->fd);
    f->fd = -1;
    f->stream_bytes = 0;
    f->sent = false;
}

void forward_cancel(struct forward *f)
{
    struct dns *d = f->dns;
    struct forward **at = &d->forwards;

    while (*at != f)
        at = &(*at)->next;
    *at = f->next;
    d->forward_count--;
    f->listener->network->forward_count--;
    if (f->client != NULL)
        f->client->forward = NULL;
    loop_timer_cancel(d->loop, &f->timeout);
    close_socket(f);
    free(f->stream);
    free(f);
}

void forwards_cancel(struct dns *d, const struct listener *of)
{
    for (struct forward *f = d->forwards, *next; f != NULL; f = next) {
        next = f->next;
        if (f->listener == of)
            forward_cancel(f);
    }
}

/* Answers the client and frees f. message may be f's own memory or d->message. */
static void reply(struct forward *f, const uint8_t *message, size_t size)
{
    struct dns *d = f->dns;
    struct client *c = f->client;

    if (c == NULL) {
        (void)sendto(f->listener->udp, message, size, MSG_DONTWAIT, &f->from.any,
                     address_bytes(&f->from)); /* clients ask again */
        forward_cancel(f);
        return;
    }
    if (message != d->message)
        memcpy(d->message, message, size);
    forward_cancel(f);
    client_reply(c, d->message, size);
}

/* Tells whether a failure goes unanswered, so that the client asks again when more is known. */
static bool hides_failure(const struct forward *f)
{
    return f->early && f->client == NULL;
}

static void reply_refusal(struct forward *f, enum dns_rcode rcode)
{
    struct dns *d = f->dns;

    if (hides_failure(f)) {
        forward_cancel(f);
        return;
    }
    reply(f, d->message, dns_encode_refusal(d->message, sizeof(d->message), &f->query, rcode));
}

static void reply_truncated(struct forward *f)
{
    struct dns *d = f->dns;
    struct dns_builder b;

    dns_build(&b, d->message, sizeof(d->message), &f->query);
    reply(f, d->message, dns_build_end(&b, DNS_NOERROR, false, true));
}

/* ---- servers that do not answer ---- */

/* Returns the record of a server that recently failed to answer, or NULL. */
static struct silent_server *find_silent(struct dns *d, const union address *server)
{
    struct ip address = ip_of_address(server);

    for (size_t i = 0; i < SILENT_MAX; i++) {
        struct silent_server *s = &d->silent[i];

        if (s->until_ms > loop_now_ms(d->loop) && ip_equal(&s->address, &address))
            return s;
    }
    return NULL;
}

static void note_silent(struct dns *d, const union address *server)
{
    struct silent_server *s = find_silent(d, server);

    if (s == NULL)
        s = &d->silent[d->next_silent++ % SILENT_MAX];
    s->address = ip_of_address(server);
    s->until_ms = loop_now_ms(d->loop) + SILENT_MS;
}

static void try_next(struct forward *f);
static void try_plain(struct forward *f);

/* Handles a server's answer. Returns false when it does not belong to the query: f goes on
 * waiting. */
static bool take_answer(struct forward *f, uint8_t *message, size_t size)
{
    struct dns *d = f->dns;
    struct resolvers *r = &d->resolvers;
    struct silent_server *silent = find_silent(d, &f->servers[f->server]);
    struct dns_answer_info info;

    if (dns_check_answer(message, &size, &f->query, f->id, &info) < 0)
        return false;
    if (f->at_engine)
        d->engine_queries[f->engine_query] = 0;
    else if (silent != NULL)
        silent->until_ms = 0;
    if (info.rcode == DNS_FORMERR && f->query.edns && !f->plain) {
        try_plain(f);
        return true;
    }
    if (info.failed) {
        try_next(f);
        return true;
    }
    if (f->attempt > 1 && f->asker.server_count == 0) { /* earlier servers did not answer */
        r->preferred = f->server;
        r->preferred_until_ms = loop_now_ms(d->loop) + PREFER_MS;
    }
    if (info.rcode == DNS_NXDOMAIN && (f->early || !tables_complete(d->tables))) {
        reply_refusal(f, DNS_SERVFAIL); /* the name may be in tables that have not arrived yet */
        return true;
    }
    if (f->client == NULL && size > f->query.udp_bytes_max) {
        reply_truncated(f);
        return true;
    }
    message[0] = (uint8_t)(f->query.id >> 8);
    message[1] = (uint8_t)f->query.id;
    memcpy(message + DNS_HEADER_BYTES, f->query.question, f->query.question_bytes);
    reply(f, message, size);
    return true;
}

/* ---- one attempt ---- */

static void on_timeout(void *ctx, uint64_t now_ms)
{
    struct forward *f = ctx;

    (void)now_ms;
    f->timeouts += !f->at_engine;
    try_next(f);
}

static void on_udp(void *ctx, int fd, uint32_t events)
{
    struct forward *f = ctx;
    uint8_t message[4096]; /* larger than any answer that the query allows */

    (void)events;
    for (int i = 0; i < UDP_BATCH; i++) {
        ssize_t got = recv(fd, message, sizeof(message), MSG_DONTWAIT | MSG_TRUNC);

        if (got < 0) {
            if (errno != EAGAIN && errno != EINTR)
                try_next(f); /* no server listens there */
            return;
        }
        if ((size_t)got <= sizeof(message) && take_answer(f, message, (size_t)got))
            return;
    }
}

static int send_stream(struct forward *f)
{
    uint8_t message[2 + DNS_HEADER_BYTES + DNS_QUESTION_BYTES_MAX + DNS_OPT_BYTES];
    size_t size = dns_encode_query(message + 2, &f->query, f->plain, f->id);

    message[0] = (uint8_t)(size >> 8);
    message[1] = (uint8_t)size;
    /* A new connection's send buffer always has room for one query. */
    if (send(f->fd, message, size + 2, MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)(size + 2))
        return -ERR_IO;
    f->sent = true;
    return 0;
}

static int read_stream(struct forward *f)
{
    if (f->stream == NULL)
        f->stream = xmalloc(2 + DNS_MESSAGE_BYTES_MAX);
    size_t wanted = f->stream_bytes < 2 ? 2 : 2 + ((size_t)f->stream[0] << 8 | f->stream[1]);
    ssize_t got = recv(f->fd, f->stream + f->stream_bytes, wanted - f->stream_bytes, MSG_DONTWAIT);

    if (got < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -ERR_IO;
    if (got == 0)
        return -ERR_IO;
    f->stream_bytes += (size_t)got;
    return 0;
}

static bool stream_is_whole(const struct forward *f)
{
    return f->stream_bytes >= 2 &&
           f->stream_bytes == 2 + ((size_t)f->stream[0] << 8 | f->stream[1]);
}

static void on_stream(void *ctx, int fd, uint32_t events);

static int stream_step(struct forward *f, uint32_t events)
{
    if (!f->sent) {
        if ((events & (EPOLLERR | EPOLLHUP)) != 0)
            return -ERR_IO;
        int rc = send_stream(f);

        return rc < 0 ? rc : loop_watch_fd(f->dns->loop, f->fd, EPOLLIN, on_stream, f);
    }
    return read_stream(f);
}

static void on_stream(void *ctx, int fd, uint32_t events)
{
    struct forward *f = ctx;

    (void)fd;
    if (stream_step(f, events) < 0) {
        try_next(f);
        return;
    }
    if (!stream_is_whole(f))
        return;
    if (!take_answer(f, f->stream + 2, f->stream_bytes - 2))
        try_next(f);
}

static bool bind_as_engine_client(int fd)
{
    struct ip client;

    if (ip_parse(DNS_ENGINE_CLIENT, &client, NULL) < 0)
        return false;
    const union address from = address_of(&client, 0);

    return bind(fd, &from.any, address_bytes(&from)) == 0;
}

/* Returns a socket of the thread's namespace that is connected to the server, or -ERR_IO. */
static int connect_here(const struct forward *f)
{
    const union address engine = address_of(&ENGINE_RESOLVER, DNS_PORT);
    const union address *to = f->at_engine ? &engine : &f->servers[f->server];
    int type = (f->client != NULL ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC;
    CLEANUP_CLOSE int fd = socket(to->any.sa_family, type, 0);

    if (fd < 0 || (f->at_engine && !bind_as_engine_client(fd)) ||
        (connect(fd, &to->any, address_bytes(to)) < 0 && errno != EINPROGRESS))
        return -ERR_IO;
    return TAKE_FD(fd);
}

static int connect_in_task(const struct forward *f)
{
    CLEANUP_CLOSE int ns = -1;
    int own;

    if (netns_open_process(f->asker.pid, &ns, NULL) < 0 || netns_inode(ns) != f->asker.inode ||
        netns_enter(ns, &own, NULL) < 0)
        return -ERR_IO;
    int fd = connect_here(f);

    netns_leave(own);
    return fd;
}

/* A task's own server is asked from the task's namespace, where 127.0.0.1 and the addresses of
 * other tasks mean what the user meant. The host asks an IPv6 server for a task without IPv6. */
static int connect_server(const struct forward *f)
{
    struct ip server = ip_of_address(&f->servers[f->server]);

    if (f->asker.server_count == 0 || f->asker.pid == 0)
        return connect_here(f);
    int fd = connect_in_task(f);

    if (fd < 0 && server.family == IP_V6 && !ip_is_loopback(&server) && !f->asker.isolated)
        return connect_here(f);
    return fd;
}

static uint64_t hash_query(const struct dns_query *q, uint16_t id)
{
    return hash_str(q->name, id);
}

static int start_attempt(struct forward *f)
{
    struct dns *d = f->dns;
    int fd = f->at_engine ? connect_in_task(f) : connect_server(f);

    if (fd < 0)
        return fd;
    f->fd = fd;
    f->id = (uint16_t)random_u64();
    if (f->at_engine) {
        f->engine_query = d->next_engine_query++ % FORWARDS_MAX;
        d->engine_queries[f->engine_query] = hash_query(&f->query, f->id);
    }
    if (f->client != NULL)
        return loop_watch_fd(d->loop, f->fd, EPOLLOUT, on_stream, f);

    uint8_t message[DNS_HEADER_BYTES + DNS_QUESTION_BYTES_MAX + DNS_OPT_BYTES];
    size_t size = dns_encode_query(message, &f->query, f->plain, f->id);

    if (send(f->fd, message, size, MSG_DONTWAIT) < 0)
        return -ERR_IO;
    return loop_watch_fd(d->loop, f->fd, EPOLLIN, on_udp, f);
}

/* Sends the query to f->server. */
static bool ask(struct forward *f)
{
    struct loop *l = f->dns->loop;

    close_socket(f);
    if (start_attempt(f) < 0)
        return false;
    loop_timer_set(l, &f->timeout,
                   loop_now_ms(l) + (f->brief ? FORWARD_BRIEF_MS : FORWARD_ATTEMPT_MS), on_timeout,
                   f);
    return true;
}

/* Tries the next server. Returns false after the last attempt. */
static bool attempt(struct forward *f)
{
    unsigned most = f->brief ? MIN((unsigned)f->server_count, (unsigned)FORWARD_ATTEMPTS)
                             : (unsigned)FORWARD_ATTEMPTS;

    f->plain = false;
    f->at_engine = false;
    while (f->attempt < most && f->server_count > 0) {
        f->server = (f->first + f->attempt) % (unsigned)f->server_count;
        f->attempt++;
        if (ask(f))
            return true;
    }
    close_socket(f);
    return false;
}

static void try_next(struct forward *f)
{
    if (attempt(f))
        return;
    if (!f->brief && f->timeouts == FORWARD_ATTEMPTS)
        note_silent(f->dns, &f->servers[f->first]);
    reply_refusal(f, DNS_SERVFAIL);
}

/* Asks the same server again without EDNS, which older servers refuse (RFC 6891 §7). */
static void try_plain(struct forward *f)
{
    f->plain = true;
    if (!ask(f))
        try_next(f);
}

static bool has_room(const struct dns *d, const struct forward_origin *o)
{
    unsigned of_source = 0;

    if (d->forward_count >= FORWARDS_MAX ||
        o->listener->network->forward_count >= FORWARDS_NETWORK_MAX)
        return false;
    if (d->forward_count < FORWARDS_SOURCE_MAX)
        return true;
    for (const struct forward *f = d->forwards; f != NULL; f = f->next)
        of_source +=
            f->listener->network == o->listener->network && ip_equal(&f->source, &o->source);
    return of_source < FORWARDS_SOURCE_MAX;
}

/* Recognizes a query of this server that an engine has passed back, which must not go there again.
 * Versions up to 0.3.0 created containers with the gateways as the engine's name servers. */
static bool came_back(const struct dns *d, const struct dns_query *q)
{
    uint64_t hash = hash_query(q, q->id);

    for (size_t i = 0; i < FORWARDS_MAX; i++)
        if (d->engine_queries[i] == hash)
            return true;
    return false;
}

bool forward_start(struct dns *d, const struct forward_origin *o, const struct dns_query *q)
{
    if (!has_room(d, o))
        return false;
    struct forward *f = xcalloc(1, sizeof(*f));

    f->dns = d;
    f->listener = o->listener;
    f->client = o->client;
    f->from = o->from;
    f->source = o->source;
    f->query = *q;
    f->fd = -1;
    resolvers_choose(d, f);
    f->early = loop_now_ms(d->loop) < f->listener->network->restarted_until_ms &&
               (f->asker.unknown || !tables_complete(d->tables));
    f->brief = f->server_count > 0 && find_silent(d, &f->servers[f->first]) != NULL;
    f->next = d->forwards;
    d->forwards = f;
    d->forward_count++;
    f->listener->network->forward_count++;
    if (f->client != NULL)
        f->client->forward = f;
    /* The engine resolves external names too, but not for a container whose local networks are all
     * internal. So the other servers follow when it fails. */
    f->at_engine = f->asker.asks_engine && !came_back(d, q);
    if ((f->at_engine && ask(f)) || attempt(f))
        return true;
    bool hidden = hides_failure(f);

    forward_cancel(f);
    return hidden; /* otherwise the caller answers */
}
