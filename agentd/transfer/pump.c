/* Moves a stream's bytes between its local socket and TLS, through one buffer in each direction.
 *
 * Inside TLS the bytes travel in frames behind a 32-bit size. An empty frame is a sign of life,
 * which tells a peer that is busy with its disk from one that is dead. FRAME_END ends one
 * direction, so a connection that closes without it is known to be broken. */
#include "agentd/transfer/internal.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "common/text.h"

#define FRAME_END UINT32_MAX

enum {
    HEADER_BYTES = 4,
    BUFFER_BYTES = 112 << 10, /* whole TLS records, and less than tls_conn_write() takes at once */
    SIGN_OF_LIFE_MS = 500,
};

struct pump {
    struct transfer_stream *s;
    uint64_t now_ms, heard_at_ms, sent_at_ms, data_at_ms;
    bool moved; /* in this round */

    bool sent_end;
    bool muted; /* the connection takes no more */
    uint8_t up[BUFFER_BYTES];

    bool got_end, passed_end;
    bool wire_ended;
    bool discarding; /* the user has closed its socket */
    uint8_t header[HEADER_BYTES];
    size_t header_size, frame_left;
    size_t down_at, down_size;
    uint8_t down[BUFFER_BYTES];
};

/* Encrypts a frame whose data is in p->up, behind the room for the header. */
static void put_frame(struct pump *p, uint32_t size)
{
    const uint32_t header = htobe32(size);
    size_t total = HEADER_BYTES + (size == FRAME_END ? 0 : size);

    memcpy(p->up, &header, HEADER_BYTES);
    if (tls_conn_write(p->s->conn, p->up, total) != total)
        p->muted = true;
    p->sent_at_ms = p->now_ms;
    p->moved = true;
}

static bool wants_local_data(const struct pump *p)
{
    return !p->muted && !p->sent_end && p->s->conn->out.size == 0;
}

static uint64_t next_sign_ms(const struct pump *p)
{
    if (p->muted || p->s->conn->out.size > 0)
        return UINT64_MAX;
    return p->sent_at_ms + SIGN_OF_LIFE_MS;
}

static void move_up(struct pump *p)
{
    struct transfer_stream *s = p->s;

    if (wants_local_data(p)) {
        ssize_t n =
            recv(s->local_fd, p->up + HEADER_BYTES, BUFFER_BYTES - HEADER_BYTES, MSG_DONTWAIT);

        if (n > 0) {
            put_frame(p, (uint32_t)n);
            p->data_at_ms = p->now_ms;
        } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
            put_frame(p, FRAME_END);
            p->sent_end = true;
        }
    }
    if (p->now_ms >= next_sign_ms(p))
        put_frame(p, 0);
    if (p->muted)
        return;
    int sent = wire_send(s);
    p->moved |= sent > 0;
    p->muted = sent < 0; /* what the peer has sent can still be read */
    /* Closing at once could reset the connection and lose data that the peer has yet to read. */
    if (p->sent_end && s->conn->out.size == 0 && (p->got_end || p->discarding)) {
        (void)shutdown(s->wire_fd, SHUT_WR);
        p->muted = true;
    }
}

static void take_header(struct pump *p)
{
    uint32_t header;

    memcpy(&header, p->header, HEADER_BYTES);
    p->header_size = 0;
    if (header == FRAME_END)
        p->got_end = true;
    else
        p->frame_left = be32toh(header);
}

/* Fills p->down from the connection. */
static void decrypt(struct pump *p)
{
    struct transfer_stream *s = p->s;

    p->down_at = p->down_size = 0;
    for (bool received = false; p->down_size < BUFFER_BYTES;) {
        bool data = p->frame_left > 0;
        int n = data ? tls_conn_read(s->conn, p->down + p->down_size,
                                     MIN(p->frame_left, BUFFER_BYTES - p->down_size))
                     : tls_conn_read(s->conn, p->header + p->header_size,
                                     HEADER_BYTES - p->header_size);

        if (n == 0 && !received) {
            received = true;
            n = wire_receive(s);
        } else if (n > 0 && data) {
            p->frame_left -= (size_t)n;
            p->down_size += (size_t)n;
        } else if (n > 0) {
            p->header_size += (size_t)n;
            if (p->header_size == HEADER_BYTES)
                take_header(p);
        }
        p->wire_ended = n < 0;
        if (n <= 0)
            break;
        p->heard_at_ms = p->now_ms;
        p->moved = true;
    }
}

static bool has_local_data(const struct pump *p)
{
    return p->down_at < p->down_size;
}

static void move_down(struct pump *p)
{
    if (has_local_data(p))
        p->heard_at_ms = p->now_ms; /* silence does not count while nobody listens */
    else if (!p->wire_ended)
        decrypt(p);
    if (has_local_data(p)) {
        ssize_t n = send(p->s->local_fd, p->down + p->down_at, p->down_size - p->down_at,
                         MSG_DONTWAIT | MSG_NOSIGNAL);

        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        p->discarding |= n < 0;
        p->down_at = n < 0 ? p->down_size : p->down_at + (size_t)n;
        p->data_at_ms = p->now_ms;
        p->moved = true;
    }
    if (p->got_end && !p->passed_end && !has_local_data(p)) {
        (void)shutdown(p->s->local_fd, SHUT_WR);
        p->passed_end = true;
    }
}

/* Waits until something can move, unless something just has. */
static int wait_for_work(struct pump *p, struct err *e)
{
    struct transfer_stream *s = p->s;
    const struct transfer_options *o = &s->t->o;
    uint64_t dead_at_ms = p->heard_at_ms + o->silence_ms, idle_at_ms = p->data_at_ms + o->idle_ms;
    uint64_t until_ms = MIN(MIN(dead_at_ms, idle_at_ms), next_sign_ms(p));
    short local = (short)((wants_local_data(p) ? POLLIN : 0) | (has_local_data(p) ? POLLOUT : 0));
    short wire = (short)((has_local_data(p) ? 0 : POLLIN) |
                         (!p->muted && s->conn->out.size > 0 ? POLLOUT : 0));
    struct pollfd fds[] = {
        { s->abort_fd, POLLIN, 0 },
        { local != 0 ? s->local_fd : -1, local, 0 },
        { wire != 0 ? s->wire_fd : -1, wire, 0 },
    };
    char limit[TEXT_SHORT_MAX];

    if (p->now_ms >= dead_at_ms)
        return err_set(e, ERR_TIMEOUT, "%s has not answered for %s", s->peer,
                       text_format_duration(limit, o->silence_ms * TEXT_NS_PER_MS));
    if (p->now_ms >= idle_at_ms)
        return err_set(e, ERR_TIMEOUT, "the transfer with %s has made no progress for %s", s->peer,
                       text_format_duration(limit, o->idle_ms * TEXT_NS_PER_MS));
    /* After a failure, the next round tries again. */
    (void)poll(fds, ARRAY_LEN(fds),
               p->moved || until_ms < p->now_ms ? 0 : (int)(until_ms - p->now_ms));
    return fds[0].revents != 0 ? err_set(e, ERR_CANCELED, "the transfer was canceled") : 0;
}

int pump_run(struct transfer_stream *s, struct err *e)
{
    CLEANUP_FREE struct pump *p = xcalloc(1, sizeof(*p));
    int rc = 0;

    p->s = s;
    p->heard_at_ms = p->sent_at_ms = p->data_at_ms = clock_now_ms();
    while (rc == 0) {
        p->now_ms = clock_now_ms();
        p->moved = false;
        move_down(p);
        move_up(p);
        if (p->wire_ended && !has_local_data(p))
            return p->got_end && p->sent_end
                       ? 0
                       : err_set(e, ERR_UNAVAILABLE, "the connection to %s was lost", s->peer);
        rc = wait_for_work(p, e);
    }
    return rc;
}
