/* Sets up the connection of a stream. After the TLS handshake the target sends a hello of fixed
 * size with the grant's id, and the source answers with one byte: whether it offers that grant to
 * this node. */
#include "agentd/transfer/internal.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/backoff.h"
#include "common/clock.h"
#include "common/tcp.h"

enum {
    RECEIVE_BYTES = 128 << 10,
    SETUP_MS_MAX = 2 * TLS_HANDSHAKE_MS_MAX,
    RETRY_MS_FIRST = 20,
    RETRY_MS_MAX = 500,
    ANSWER_REFUSED = 0,
    ANSWER_ACCEPTED = 1,
};

struct hello {
    char protocol[16];
    char grant_id[TRANSFER_GRANT_CHARS_MAX];
};

static const char protocol[16] = "skep-transfer/1";

int wire_send(struct transfer_stream *s)
{
    struct buf *out = &s->conn->out;

    if (out->size == 0)
        return 0;
    ssize_t n = send(s->wire_fd, out->data, out->size, MSG_NOSIGNAL);
    if (n < 0)
        return errno == EAGAIN || errno == EINTR ? 0 : -ERR_UNAVAILABLE;
    buf_consume(out, (size_t)n);
    return (int)n;
}

int wire_receive(struct transfer_stream *s)
{
    struct buf *in = &s->conn->in;

    if (in->size > 0)
        return 0;
    ssize_t n = recv(s->wire_fd, buf_reserve(in, RECEIVE_BYTES), RECEIVE_BYTES, 0);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -ERR_UNAVAILABLE;
    buf_commit(in, (size_t)n);
    return (int)n;
}

void wire_close(struct transfer_stream *s)
{
    tls_conn_free(TAKE_PTR(s->conn));
    mem_cleanup_close(&s->wire_fd);
    s->wire_fd = -1;
}

/* Waits for events of the connection, if there is one. */
static int wait_for(struct transfer_stream *s, short events, uint64_t until_ms, struct err *e)
{
    struct pollfd fds[] = { { s->abort_fd, POLLIN, 0 }, { s->wire_fd, events, 0 } };
    uint64_t now_ms = clock_now_ms();

    if (now_ms >= until_ms || poll(fds, ARRAY_LEN(fds), (int)(until_ms - now_ms)) == 0)
        return err_set(e, ERR_TIMEOUT, "it does not answer");
    return fds[0].revents != 0 ? err_set(e, ERR_CANCELED, "the transfer was canceled") : 0;
}

/* Sends what is pending, and reads `size` bytes; with 0 it only completes the handshake. */
static int converse(struct transfer_stream *s, uint8_t *ret, size_t size, uint64_t until_ms,
                    struct err *e)
{
    const struct err *why = &s->conn->peer.why;

    for (size_t have = 0;;) {
        int n = size == 0 ? tls_conn_handshake(s->conn)
                          : tls_conn_read(s->conn, ret + have, size - have);

        if (wire_send(s) < 0 || n < 0)
            break;
        have += (size_t)n;
        if (n > 0 && have >= size)
            return 0;
        if (n > 0)
            continue;
        int rc = wait_for(s, s->conn->out.size > 0 ? POLLIN | POLLOUT : POLLIN, until_ms, e);
        if (rc < 0)
            return rc;
        if (wire_receive(s) < 0)
            break;
    }
    if (why->code != 0)
        return err_set(e, ERR_UNAUTHENTICATED, "%s", why->message);
    return err_set(e, ERR_UNAVAILABLE, "it closed the connection");
}

static int connect_tcp(struct transfer_stream *s, uint64_t until_ms, struct err *e)
{
    int failure = 0;
    socklen_t size = sizeof(failure);

    s->wire_fd = socket(s->address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (s->wire_fd < 0)
        return err_errno(e, errno, "socket");
    tcp_set(s->wire_fd, TCP_NODELAY, 1);
    if (connect(s->wire_fd, &s->address.any, sizeof(s->address)) < 0 && errno != EINPROGRESS)
        return err_errno(e, errno, "connect");
    int rc = wait_for(s, POLLOUT, until_ms, e);
    if (rc == 0 && getsockopt(s->wire_fd, SOL_SOCKET, SO_ERROR, &failure, &size) == 0 &&
        failure != 0)
        return err_errno(e, failure, "connect");
    return rc;
}

static int dial_once(struct transfer_stream *s, struct err *e)
{
    uint64_t until_ms = clock_now_ms() + SETUP_MS_MAX;
    struct hello hello = { 0 };
    uint8_t answer = ANSWER_REFUSED;
    int rc = connect_tcp(s, until_ms, e);

    if (rc < 0)
        return rc;
    s->conn = tls_conn_new_to_node(s->tls, s->source);
    rc = converse(s, NULL, 0, until_ms, e);
    if (rc < 0)
        return rc;
    memcpy(hello.protocol, protocol, sizeof(protocol));
    memcpy(hello.grant_id, s->grant_id, strlen(s->grant_id));
    (void)tls_conn_write(s->conn, (const uint8_t *)&hello, sizeof(hello)); /* or the read fails */
    rc = converse(s, &answer, 1, until_ms, e);
    if (rc == 0 && answer != ANSWER_ACCEPTED)
        return err_set(e, ERR_PERMISSION, "it does not offer this transfer to this node");
    return rc;
}

int wire_dial(struct transfer_stream *s, struct err *e)
{
    uint64_t until_ms = clock_now_ms() + s->t->o.connect_ms;

    for (uint32_t retries = 0;; retries++) {
        /* Each pause is used twice, because a stopped task may be waiting for this transfer. */
        uint32_t pause_ms = backoff_ms(retries / 2, RETRY_MS_FIRST, RETRY_MS_MAX);
        int rc = dial_once(s, e);

        if (rc == 0 || rc == -ERR_CANCELED)
            return rc;
        bool reached = rc == -ERR_PERMISSION || rc == -ERR_UNAUTHENTICATED;
        wire_close(s);
        if (wait_for(s, 0, clock_now_ms() + pause_ms, NULL) == -ERR_CANCELED)
            return err_set(e, ERR_CANCELED, "the transfer was canceled");
        if (clock_now_ms() < until_ms)
            continue;
        const struct err cause = *e;
        return err_set(e, ERR_UNAVAILABLE, "cannot connect to %s: %s%s", s->peer, cause.message,
                       reached ? "" : "; check the firewall, and --transfer-port on both hosts");
    }
}

int wire_answer(struct transfer_stream *s, struct err *e)
{
    struct hello hello = { 0 };

    tcp_set(s->wire_fd, TCP_NODELAY, 1);
    s->conn = tls_conn_new(s->tls, true, "");
    int rc = converse(s, (uint8_t *)&hello, sizeof(hello), clock_now_ms() + SETUP_MS_MAX, e);
    if (rc < 0)
        return rc;
    const struct tls_peer *peer = &s->conn->peer;
    memcpy(s->grant_id, hello.grant_id, sizeof(hello.grant_id));
    (void)snprintf(s->peer, sizeof(s->peer), "node %s", peer->identity.node.s);
    bool accepted = peer->has_identity && memcmp(hello.protocol, protocol, sizeof(protocol)) == 0 &&
                    transfer_admit(s, &peer->identity.node);
    const uint8_t answer = accepted ? ANSWER_ACCEPTED : ANSWER_REFUSED;

    /* If the answer cannot be sent, the target tries again. */
    (void)tls_conn_write(s->conn, &answer, 1);
    (void)wire_send(s);
    return accepted ? 0 : err_set(e, ERR_PERMISSION, "%s has no grant", s->peer);
}
