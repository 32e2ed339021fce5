/* Carries bulk data between two agents: a byte stream under mutual TLS with the nodes'
 * certificates, which exists only while the source offers the grant that the leader gave to both.
 *
 * Each end of a stream is an ordinary local socket, which its user reads and writes from the loop,
 * from a thread or from a child process. A thread per stream does the TLS, with fixed buffers, so a
 * slow reader slows the writer. shutdown(SHUT_WR) reaches the other end as end of file. A broken
 * stream also ends in end of file: transfer_error() tells the two apart.
 *
 * The port is open only while something is on offer. An idle agent has no socket and no thread. */
#ifndef SKEP_AGENTD_TRANSFER_TRANSFER_H
#define SKEP_AGENTD_TRANSFER_TRANSFER_H

#include <stdint.h>

#include "common/loop.h"
#include "common/tls/tls.h"
#include "proto/transfer.pb-c.h"

enum {
    TRANSFER_PORT_DEFAULT = 4782,
    TRANSFER_GRANT_CHARS_MAX = 128,
    TRANSFER_STREAMS_MAX = 16, /* in each direction; further ones wait or are refused */
};

struct transfer;
struct transfer_offer;
struct transfer_stream;

struct transfer_options {
    struct loop *loop;
    uint16_t port;       /* 0 = TRANSFER_PORT_DEFAULT */
    uint32_t connect_ms; /* how long a target tries to reach the offer; 0 = 15 s */
    uint32_t silence_ms; /* a peer without a sign of life for this long is dead; 0 = 15 s */
    uint32_t idle_ms;    /* a stream without data for this long is ended; 0 = 10 min */
};

/* ---- on the loop thread ---- */

struct transfer *transfer_new(const struct transfer_options *o);
/* Waits for the threads. Offers are withdrawn and streams closed before. NULL is allowed. */
void transfer_free(struct transfer *t);
/* Sets the node's credentials and takes a reference. NULL, when the node leaves its cluster, breaks
 * all streams. */
void transfer_set_tls(struct transfer *t, struct tls_context *tls);

/* The grant's target has connected. The callee owns s. A target may connect any number of times. */
typedef void transfer_accept_fn(void *ctx, struct transfer_stream *s);
/* Accepts streams from the grant's target, which is copied. Returns NULL with e set if the grant is
 * not for this node as its source, or if the port cannot be opened. */
struct transfer_offer *transfer_offer(struct transfer *t, const Skep__TransferGrant *grant,
                                      transfer_accept_fn *accept, void *ctx,
                                      struct err *e) MUST_CHECK;
/* Breaks the offer's streams; their owners still close them. NULL is allowed. */
void transfer_withdraw(struct transfer_offer *offer);

/* ---- on any thread; none of these blocks ---- */

/* Opens a stream to the grant's source, which may be written at once. It keeps trying for
 * connect_ms, because the source may learn of the grant later than the target. Returns NULL with e
 * set for an invalid grant, or ERR_BUSY with TRANSFER_STREAMS_MAX open streams. */
struct transfer_stream *transfer_open(struct transfer *t, const Skep__TransferGrant *grant,
                                      struct err *e) MUST_CHECK;
/* Returns the stream's socket, which is blocking until its user changes that. The stream owns it.
 */
int transfer_fd(const struct transfer_stream *s);
/* Returns 0, or why the stream broke. The reason is set before the socket shows the end. */
int transfer_error(struct transfer_stream *s, struct err *e) MUST_CHECK;
/* Breaks the stream, so that both ends see an error. It still has to be closed. */
void transfer_abort(struct transfer_stream *s);
/* Closes the socket and gives up s. What was written is still delivered. NULL is allowed. */
void transfer_close(struct transfer_stream *s);

#endif
