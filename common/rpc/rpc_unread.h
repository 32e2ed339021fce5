/* Measures how late this process handles its input. Input waits in three queues: the kernel's list
 * of readable sockets, nng's tasks, and the inbox. Only the last can be inspected, but each keeps
 * its order. So the process sends itself a probe through all three. When the probe arrives, earlier
 * input has been handled. */
#ifndef SKEP_COMMON_RPC_RPC_UNREAD_H
#define SKEP_COMMON_RPC_RPC_UNREAD_H

#include "common/rpc/rpc.h"

enum { RPC_PROBE_MS = 100 };

/* Sends a probe every RPC_PROBE_MS, until rpc_free() calls rpc_unread_stop(). */
int rpc_unread_start(struct rpc *rpc, struct err *e) MUST_CHECK;
void rpc_unread_stop(struct rpc *rpc);

/* Returns the age, in loop time, of the oldest input of established connections that may still be
 * unhandled. That is up to RPC_PROBE_MS in an idle process, and 0 without rpc_unread_start().
 * A peer that sends more than two reads take delays its own input further. */
uint64_t rpc_unread_ms(struct rpc *rpc);
void rpc_unread_note_accept(struct rpc *rpc);
/* Returns how much longer than other input new connections may currently wait, to be accepted and
 * for a step of their handshakes. */
uint64_t rpc_handshake_wait_ms(struct rpc *rpc);

#endif
