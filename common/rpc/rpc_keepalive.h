/* Repeats a heartbeat from another thread while the loop is too busy to send the next one. No limit
 * on the work of an iteration limits its duration when the process gets little processor time. */
#ifndef SKEP_COMMON_RPC_RPC_KEEPALIVE_H
#define SKEP_COMMON_RPC_RPC_KEEPALIVE_H

#include "common/buf.h"
#include "common/rpc/rpc.h"

/* These count periods since the last heartbeat. */
enum {
    RPC_KEEPALIVE_CANCEL_PERIODS = 2, /* a running loop has then ended its heartbeats on purpose */
    RPC_KEEPALIVE_REPEAT_PERIODS = 3,
    RPC_KEEPALIVE_PERIODS_MAX = 50, /* a loop that hangs must not seem alive for ever */
};

/* Declares r a heartbeat that the caller sends every period_ms. Its copies may overtake other
 * calls, and their answers are ignored. Does nothing without a connection. */
void rpc_client_keep_alive(struct rpc_client *c, const struct rpc_request *r, uint32_t period_ms);

/* The rest is for rpc_conn.c. */
struct rpc_stream;
struct rpc_keepalive;

/* Returns NULL when no thread can be started. Free the result before the stream. */
struct rpc_keepalive *rpc_keepalive_new(struct loop *l, struct rpc_stream *stream);
void rpc_keepalive_free(struct rpc_keepalive *k);
/* Takes the memory of frame. */
void rpc_keepalive_set(struct rpc_keepalive *k, struct buf frame, uint32_t period_ms);

#endif
