/* What the files of this folder share. */
#ifndef SKEP_AGENTD_TRANSFER_INTERNAL_H
#define SKEP_AGENTD_TRANSFER_INTERNAL_H

#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>

#include "agentd/transfer/transfer.h"
#include "common/inbox.h"
#include "common/tls/tls_conn.h"

enum { PEER_CHARS_MAX = 96 };

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct transfer {
    struct transfer_options o;
    struct inbox *inbox; /* exists from the first offer on */
    int listen_fd;
    struct loop_timer listen_timer;
    pthread_mutex_t lock;
    pthread_cond_t stream_gone;
    /* Under the lock. */
    struct tls_context *tls;
    struct transfer_offer *offers;
    struct transfer_stream *streams;
};

struct transfer_offer {
    struct transfer_offer *prev, *next;
    struct transfer *t;
    char grant_id[TRANSFER_GRANT_CHARS_MAX + 1];
    struct id target;
    transfer_accept_fn *accept;
    void *ctx;
};

struct transfer_stream {
    struct transfer *t;
    bool incoming;
    int user_fd, local_fd; /* the two ends of a socket pair */
    int abort_fd;          /* an eventfd */

    /* Only the stream's thread uses these. */
    struct tls_context *tls;
    struct tls_conn *conn;
    int wire_fd;
    union socket_address address; /* of the source */
    struct id source;
    char grant_id[TRANSFER_GRANT_CHARS_MAX + 1];
    char peer[PEER_CHARS_MAX]; /* for messages */

    /* Under the transfer's lock. */
    struct transfer_stream *prev, *next;
    struct transfer_offer *offer;
    bool has_thread, has_user;
    bool posted; /* waits in the inbox for its user */
    struct err why;
};

/* ---- transfer.c ---- */

/* Attaches an incoming stream to the offer of s->grant_id, if that is for this peer, and posts it
 * to the offer's owner. */
bool transfer_admit(struct transfer_stream *s, const struct id *peer);

/* ---- wire.c, on the stream's thread ---- */

/* Send and receive what is possible without waiting. They return the number of bytes, or a negative
 * code when the connection has ended. */
int wire_send(struct transfer_stream *s);
int wire_receive(struct transfer_stream *s);
/* Connects to the source and presents the grant. */
int wire_dial(struct transfer_stream *s, struct err *e) MUST_CHECK;
/* Authenticates a target and checks its grant. */
int wire_answer(struct transfer_stream *s, struct err *e) MUST_CHECK;
void wire_close(struct transfer_stream *s);

/* ---- pump.c, on the stream's thread ---- */

/* Moves bytes between the local socket and the peer until both directions have ended. */
int pump_run(struct transfer_stream *s, struct err *e) MUST_CHECK;

#endif
