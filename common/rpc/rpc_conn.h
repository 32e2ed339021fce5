/* Implements one framed connection over rpc_stream.h; the part that rpc_server.c and rpc_client.c
 * share.
 *
 * Wire, after the TLS handshake where there is one: each side sends the 8-byte preface once, then
 * frames of a 12-byte header (big endian: u32 size of what follows, u32 call, u8 kind, 3 zero
 * bytes) and the packed envelope. Many calls share a connection; answers come in any order.
 *
 * Why not nng's REQ/REP sockets: they accept without a limit, give a handshake 10 s, never say why
 * a connection failed, send a request again after a cut although it may have been executed, and
 * keep an abandoned blocking query open. Byte streams of the same library leave that to us. */
#ifndef SKEP_COMMON_RPC_RPC_CONN_H
#define SKEP_COMMON_RPC_RPC_CONN_H

#include <nng/nng.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/inbox.h"
#include "common/loop.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_handshakes.h"
#include "common/tls/tls_conn.h"

enum rpc_frame_kind {
    RPC_FRAME_REQUEST = 1, /* call: chosen by the client, unique among its open calls */
    RPC_FRAME_RESPONSE = 2,
    RPC_FRAME_CANCEL = 3, /* the client no longer waits for call; no body */
    RPC_FRAME_PING = 4,   /* answered by PONG; no body */
    RPC_FRAME_PONG = 5,
};

enum {
    RPC_PREFACE_BYTES = 8,
    RPC_HEADER_BYTES = 12,
    RPC_INBOX_RECORDS_MAX = 1 << 17, /* two for each end of a connection, one per accept and dial */
    RPC_DELAY_MS = 10,               /* how long a frame may wait for company … */
    RPC_DELAYED_FRAMES_MAX = 16,     /* … and how many may */
    RPC_FRAMES_PER_TURN = 64,        /* of one connection, before the loop sees to others */
    RPC_LARGE_BYTES = 64 << 10,      /* larger messages are accounted for one by one */
    RPC_UNSENT_MESSAGES_MAX = 4,     /* of the greatest size, held for one connection */
    RPC_PING_MS = 5000,              /* silence on a busy connection before a ping */
    RPC_SILENCE_MS_MAX = 10000,      /* … before it counts as dead */
    RPC_IDLE_PING_MS = 30000,        /* keeps an idle connection from being closed by the server */
    RPC_IDLE_MS_MAX = 90000,         /* silence after which a server closes */
};

/* Freed objects whose memory a caller up the stack may still look at; released by the loop. */
struct rpc_grave {
    struct rpc_grave *next;
    void *mem;
};

struct rpc {
    struct loop *loop;
    struct inbox *inbox;
    struct inbox
        *managers; /* for managers and this host, so that they do not wait behind `inbox` */
    struct rpc_handshakes *handshakes;
    struct rpc_unread *unread; /* NULL: not measured */
    struct buf scratch;        /* a body while its envelope is packed */
    struct rpc_grave *graves;
    struct loop_timer graves_timer;
};

/* Returns the inbox of a new connection. Only a local one is known to have priority at once. */
struct inbox *rpc_first_inbox(const struct rpc *rpc, const struct tls_context *tls);
/* Frees mem when no callback is on the stack any more. */
void rpc_bury(struct rpc *rpc, void *mem);
/* A code and sentence for an nng error, without an address. */
int rpc_nng_err(struct err *e, int nng_rc);
/* "10.0.0.1:2377" of "tls+tcp://10.0.0.1:2377", the path of ipc. Points into url. */
const char *rpc_address_of(const char *url);
/* Returns the URL for nng: url without "tls+", because Skep does TLS itself. Points into url. */
const char *rpc_nng_url(const char *url);

struct rpc_conn;

struct rpc_conn_ops {
    /* Reports that the peer's preface arrived: the handshake is done and the peer is known. A
     * negative return closes, with e for on_closed. */
    int (*on_ready)(void *ctx, struct err *e);
    /* A negative return closes. body is borrowed. */
    int (*on_frame)(void *ctx, enum rpc_frame_kind kind, uint32_t call, const uint8_t *body,
                    size_t size, struct err *e);
    /* Optional: announces a partly received message of size bytes, more than RPC_LARGE_BYTES. If it
     * returns false, the message is discarded as it arrives. */
    bool (*on_large)(void *ctx, uint32_t call, size_t size);
    /* The connection ended by itself; the owner must free it. */
    void (*on_closed)(void *ctx, const struct err *why);
};

struct rpc_conn_options {
    bool server;
    struct tls_context *tls; /* NULL: none */
    const char *address;     /* of the server that a client connects to */
    size_t message_bytes_max;
    const struct rpc_conn_ops *ops;
    void *ctx;
};

/* Takes the stream and begins the handshake. */
struct rpc_conn *rpc_conn_new(struct rpc *rpc, nng_stream *stream,
                              const struct rpc_conn_options *o);
/* Closes; no callback follows. May be called from one. */
void rpc_conn_free(struct rpc_conn *c);
/* Replaces the connection's callbacks, keeping ctx. */
void rpc_conn_set_ops(struct rpc_conn *c, const struct rpc_conn_ops *ops);

/* Queues a frame; body may be NULL (none). -ERR_TOO_BIG beyond the message size, -ERR_BUSY when
 * the other end does not keep up. */
int rpc_conn_send(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call,
                  const ProtobufCMessage *body, struct err *e) MUST_CHECK;
/* Works like rpc_conn_send() for a frame that is not urgent: it goes out with the next frame, or
 * soon. */
int rpc_conn_send_delayed(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call,
                          const ProtobufCMessage *body, struct err *e) MUST_CHECK;
/* Queues a frame without a body whose loss does no harm. */
void rpc_conn_notify(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call);
/* Sets the request that rpc_keepalive.h repeats. */
void rpc_conn_keep_alive(struct rpc_conn *c, uint32_t call, const ProtobufCMessage *request,
                         uint32_t period_ms);
/* Returns the loop time at which bytes last arrived from the peer. */
uint64_t rpc_conn_received_ms(const struct rpc_conn *c);
bool rpc_conn_ready(const struct rpc_conn *c);
/* Returns the size of a large message being received, plus the bytes that the peer has yet to
 * read. */
size_t rpc_conn_held(const struct rpc_conn *c);
/* Check a ready connection: whether its peer would still be accepted now, and whether the
 * credentials that we presented are outdated. See tls_conn_check() and tls_conn_outdated(). */
int rpc_conn_check(struct rpc_conn *c, struct err *e) MUST_CHECK;
bool rpc_conn_outdated(const struct rpc_conn *c);
/* false for ipc. */
bool rpc_conn_peer(const struct rpc_conn *c, struct tls_peer *ret);
/* Remote "ip:port", "" for ipc. */
void rpc_conn_address(const struct rpc_conn *c, char *ret_text, size_t size);

/* Checks a request from a peer whose own cluster is known, or "" (rpc_envelope.c). */
int rpc_check_request(const Skep__Request *req, const struct id *own, struct err *e) MUST_CHECK;
/* Names the account at the other end of an ipc stream (rpc_account.c); "" if it is unknown. */
void rpc_account_of(nng_stream *stream, char *ret_name, size_t size);

#endif
