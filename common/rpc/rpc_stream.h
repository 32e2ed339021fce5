/* Carries the bytes of a connection over an nng byte stream, with our TLS on top except on the
 * local socket. All work on other threads is here: handshakes (rpc_handshakes.h), reads, and writes
 * that wait for the peer to read. The owner runs on the loop thread and hands over two buffers: one
 * to be filled and one to be sent.
 *
 * Why not nng's own TLS streams: they pass every message through one more thread each way, which
 * costs more than encrypting it (a commit took 730 us of processor time, and takes 400). */
#ifndef SKEP_COMMON_RPC_RPC_STREAM_H
#define SKEP_COMMON_RPC_RPC_STREAM_H

#include <nng/nng.h>
#include <stdbool.h>

#include "common/buf.h"
#include "common/rpc/rpc.h"
#include "common/tls/tls_conn.h"

/* Spare room in a buffer beyond the message, so that the last read does not make it grow. */
enum { RPC_STREAM_ROOM_BYTES = 16 << 10 };

struct rpc_stream;

/* On the loop thread. */
struct rpc_stream_ops {
    /* The buffer of rpc_stream_receive() is the owner's again. rc < 0: it is over; during a
     * handshake, why tells what was wrong. */
    void (*on_received)(void *ctx, int rc, const struct err *why);
    /* After rpc_stream_send() had no room: it has now. */
    void (*on_room)(void *ctx);
};

struct rpc_stream_options {
    struct tls_context *tls; /* NULL: none */
    bool server;
    const char *address; /* of the server that a client connects to */
    const struct rpc_stream_ops *ops;
    void *ctx;
};

/* Takes the stream. */
struct rpc_stream *rpc_stream_new(struct rpc *rpc, nng_stream *nng,
                                  const struct rpc_stream_options *o);
/* Closes; no callback follows. */
void rpc_stream_free(struct rpc_stream *s);
/* Appends received bytes to `in`, which belongs to the stream until on_received(). That is called
 * after at_least new bytes (1 for any), or with fewer at the end of the connection. */
void rpc_stream_receive(struct rpc_stream *s, struct buf *in, size_t at_least);
/* Takes the content of `out`; false while it still has much of what it took before: then on_room()
 * follows. Errors end the connection through on_received(). */
bool rpc_stream_send(struct rpc_stream *s, struct buf *out);
/* Sends a copy of frame, unless earlier bytes are still waiting. Any thread may call this. */
void rpc_stream_offer(struct rpc_stream *s, const struct buf *frame);
/* Returns how many bytes the peer has yet to read. */
size_t rpc_stream_unsent(struct rpc_stream *s);
/* Gives this stream's input priority over ordinary streams, so that Raft messages do not wait
 * behind thousands of agents. Call it only from within on_received(). */
void rpc_stream_go_first(struct rpc_stream *s);
/* tls_conn_check() and tls_conn_outdated(); 0 and false without TLS. */
int rpc_stream_check(struct rpc_stream *s, struct err *e) MUST_CHECK;
bool rpc_stream_outdated(struct rpc_stream *s);
/* false without TLS. */
bool rpc_stream_peer(struct rpc_stream *s, struct tls_peer *ret);
/* Remote "ip:port", "" for the local socket. */
void rpc_stream_address(const struct rpc_stream *s, char *ret_text, size_t size);

#endif
