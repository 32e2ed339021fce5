/* Declares what the files of managerd/consensus/peers share. Private to this folder. */
#ifndef SKEP_MANAGERD_CONSENSUS_PEERS_INTERNAL_H
#define SKEP_MANAGERD_CONSENSUS_PEERS_INTERNAL_H

#include "common/tls/tls.h"
#include "managerd/consensus/address.h"
#include "managerd/consensus/peers/peers.h"
#include "proto/raft_control.pb-c.h"

struct peers {
    struct loop *loop;
    struct rpc *rpc;
    struct replica *replica;
    peers_refusal_fn *on_refusal;
    void *ctx;
    uint32_t heartbeat_ms;
    struct tls_context *tls;  /* with this host's certificate, for both directions */
    struct peer *connections; /* by address */
    struct peers_refusal refused;
    uint64_t ticket_exchange_ms; /* when ticket secrets are next exchanged with the leader */
};

/* ticket_secrets.c; the host must have a TLS context */
struct ticket_secrets_message { /* `message` points into the other members; wipe it after use */
    Skep__TicketSecrets message;
    Skep__TicketSecret items[TLS_TICKET_SECRETS_MAX], *list[TLS_TICKET_SECRETS_MAX];
    struct tls_ticket_secrets secrets;
};
void ticket_secrets_export(struct peers *peers, struct ticket_secrets_message *ret);
/* Adds another manager's secrets, and wipes them in the message. */
void ticket_secrets_import(struct peers *peers, const Skep__TicketSecrets *message);

#endif
