/* Declares what few clients need, such as waiting for an overloaded server. The rest is in rpc.h.
 */
#ifndef SKEP_COMMON_RPC_RPC_CLIENT_H
#define SKEP_COMMON_RPC_RPC_CLIENT_H

#include "common/rpc/rpc.h"

/* Lets the server be this late with a handshake or a sign of life, for a caller that would rather
 * wait than connect again. The deadlines of calls still apply. */
void rpc_client_set_patience(struct rpc_client *c, uint32_t patience_ms);
/* Demands this role of the server from now on, after the client's TLS context was updated to check
 * servers. The connection stays only if it passes that check. No call may be in flight. */
void rpc_client_require_server(struct rpc_client *c, enum tls_role role);
/* Returns whether the last attempt found a listener, even if no handshake followed. */
bool rpc_client_reached(const struct rpc_client *c);
/* Returns how many of RPC_CLIENT_CALLS_MAX are in flight. */
uint32_t rpc_client_call_count(const struct rpc_client *c);

#endif
