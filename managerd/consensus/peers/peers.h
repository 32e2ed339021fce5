/* Keeps the connections to other managers and the TLS context for them, carries Raft's messages,
 * and shares the secrets of TLS session tickets. Runs on the loop thread. */
#ifndef SKEP_MANAGERD_CONSENSUS_PEERS_PEERS_H
#define SKEP_MANAGERD_CONSENSUS_PEERS_PEERS_H

#include "common/rpc/rpc.h"
#include "managerd/consensus/replica/replica.h"

/* Reports that the manager at address has refused a Raft message, because this host is no member
 * (-ERR_NOT_FOUND) or no manager (-ERR_PERMISSION). */
typedef void peers_refusal_fn(void *ctx, int rc, const char *address);

struct peers;
struct peers *peers_create(struct loop *l, struct rpc *rpc, struct replica *replica,
                           peers_refusal_fn *on_refusal, void *ctx);
/* The connections must be closed, and the TLS context unset. */
void peers_destroy(struct peers *peers);
/* Sets the period of Raft's heartbeats, which are repeated while the loop is busy. */
void peers_set_heartbeat(struct peers *peers, uint32_t heartbeat_ms);

/* Raft and forwarded calls share a connection, so each has its own share of RPC_CLIENT_CALLS_MAX.
 */
enum { PEERS_RAFT_CALLS_MAX = 192, PEERS_FORWARDED_CALLS_MAX = 768 };

extern const struct raft_transport_ops peers_transport; /* its context is the struct peers */

/* Takes over the context with this host's certificate, or NULL, and frees the former one. No
 * connection or listener may use that any more. */
void peers_set_tls(struct peers *peers, struct tls_context *tls);
struct tls_context *peers_tls(const struct peers *peers);
/* Returns the connection to a manager, which is made on first use. NULL with e set when that
 * fails. */
struct rpc_client *peers_client(struct peers *peers, const char *address, struct err *e);
/* Returns -ERR_BUSY if the connection to the leader has no room to forward a call. */
int peers_check_forward(const struct peers *peers, const char *leader, Skep__Method method,
                        struct err *e) MUST_CHECK;
/* Closes all connections. */
void peers_close(struct peers *peers);

struct peers_refusal {
    uint64_t ms; /* 0: never */
    char why[ERR_MESSAGE_BYTES_MAX / 2];
};
/* Returns the last refusal of this host's certificate by another manager. */
const struct peers_refusal *peers_last_refusal(const struct peers *peers);

/* Exchanges ticket secrets with the leader if that is due. Called every second. */
void peers_exchange_tickets(struct peers *peers, uint64_t now_ms);
/* Answers a follower's exchange of ticket secrets. */
void peers_ticket_secrets_call(struct peers *peers, struct incoming *in);

#endif
