/* Opens the byte stream of a url for rpc_client.c. A name may have several addresses, some of them
 * unusable (IPv6 without a route, a host that is down, one without a manager): all are tried, in
 * the order that the host's resolver gives. Names are looked up anew for every attempt, in a thread
 * of their own, because a name server may be slow. */
#ifndef SKEP_COMMON_RPC_RPC_DIAL_H
#define SKEP_COMMON_RPC_RPC_DIAL_H

#include <nng/nng.h>
#include <stdbool.h>

#include "common/rpc/rpc.h"

enum {
    RPC_DIAL_ADDRESSES_MAX = 8, /* per name; further addresses are not tried */
    RPC_DIAL_NEXT_MS = 1000,    /* wait for one address before the next is tried */
};

struct rpc_dial;
/* Takes ownership of the stream. If stream is NULL, why has the error of the last address. */
typedef void rpc_dialed_fn(void *ctx, nng_stream *stream, const struct err *why);

struct rpc_dial *rpc_dial_new(struct rpc *rpc, const char *url, rpc_dialed_fn *done, void *ctx,
                              struct err *e);
/* Frees d, which may be NULL; done is not called afterwards. */
void rpc_dial_free(struct rpc_dial *d);
/* Starts an attempt; no other may be under way. done is called once, later. */
void rpc_dial_start(struct rpc_dial *d);
/* Tries the next address after the delivered stream proved unusable. Returns false if there is
 * none; otherwise behaves as rpc_dial_start(). */
bool rpc_dial_next(struct rpc_dial *d);

#endif
