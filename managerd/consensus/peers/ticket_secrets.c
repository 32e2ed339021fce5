/* Shares the secrets of TLS session tickets (common/tls/tls_tickets.h) between managers, so that
 * agents resume their sessions with a new leader: thousands of full handshakes would take too long.
 * Each follower sends its secrets to the leader and gets the leader's back. They never enter the
 * store, which is written to disks and backups. */
#include <string.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/message.h"
#include "managerd/consensus/peers/internal.h"

enum { EXCHANGE_INTERVAL_MS = 3000, EXCHANGE_DEADLINE_MS = 2000 };

void ticket_secrets_export(struct peers *peers, struct ticket_secrets_message *ret)
{
    tls_tickets_export(tls_context_tickets(peers->tls), clock_wall_ns(), &ret->secrets);
    skep__ticket_secrets__init(&ret->message);
    ret->message.root_digest = ret->secrets.root_digest;
    ret->message.n_secrets = ret->secrets.count;
    ret->message.secrets = ret->list;
    for (uint32_t i = 0; i < ret->secrets.count; i++) {
        struct tls_ticket_secret *secret = &ret->secrets.items[i];

        ret->list[i] = &ret->items[i];
        skep__ticket_secret__init(&ret->items[i]);
        ret->items[i].key = (ProtobufCBinaryData){ sizeof(secret->key), secret->key };
        ret->items[i].created_at = secret->created_ns;
    }
}

void ticket_secrets_import(struct peers *peers, const Skep__TicketSecrets *message)
{
    struct tls_ticket_secrets in = { 0 };

    (void)snprintf(in.root_digest, sizeof(in.root_digest), "%s", message->root_digest);
    for (size_t i = 0; i < message->n_secrets && in.count < ARRAY_LEN(in.items); i++) {
        const Skep__TicketSecret *secret = message->secrets[i];

        if (secret->key.len != TLS_TICKET_SECRET_BYTES)
            continue;
        memcpy(in.items[in.count].key, secret->key.data, secret->key.len);
        in.items[in.count++].created_ns = secret->created_at;
        explicit_bzero(secret->key.data, secret->key.len);
    }
    tls_tickets_import(tls_context_tickets(peers->tls), clock_wall_ns(), &in);
    explicit_bzero(&in, sizeof(in));
}

/* A failure costs only full handshakes. A leader of version 0.2.0 does not know the call. */
static void on_exchanged(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct peers *peers = ctx;
    ProtobufCMessage *message = NULL;

    if (rc < 0) {
        log_debug("tickets.exchange", "error=\"%s\"", err_message(e, rc));
        return;
    }
    if (rpc_decode(&response->body, &skep__ticket_secrets__descriptor, &message, NULL) < 0)
        return;
    if (peers->tls != NULL)
        ticket_secrets_import(peers, (const Skep__TicketSecrets *)message);
    message_free(message);
}

void peers_exchange_tickets(struct peers *peers, uint64_t now_ms)
{
    struct ticket_secrets_message own;

    if (peers->tls == NULL || now_ms < peers->ticket_exchange_ms)
        return;
    ticket_secrets_export(peers, &own); /* also wipes the expired ones, on a leader too */
    const char *leader =
        replica_leading(peers->replica) ? "" : replica_leader_address(peers->replica);
    struct rpc_client *client = leader[0] != '\0' ? peers_client(peers, leader, NULL) : NULL;
    const struct rpc_request r = { .method = SKEP__METHOD__METHOD_TICKET_SECRETS,
                                   .body = &own.message.base,
                                   .deadline_ms = EXCHANGE_DEADLINE_MS };

    if (client != NULL && rpc_call_start(client, &r, on_exchanged, peers, NULL) == 0)
        peers->ticket_exchange_ms = now_ms + EXCHANGE_INTERVAL_MS;
    explicit_bzero(&own, sizeof(own));
}

void peers_ticket_secrets_call(struct peers *peers, struct incoming *in)
{
    struct ticket_secrets_message own;
    struct err e = { 0 };

    /* A manager's certificate outlasts its demotion, and a secret lets its holder pose as any
     * node. */
    if (replica_raft(peers->replica) == NULL ||
        replica_member(peers->replica, in->caller.node_id) == NULL) {
        incoming_fail(in, err_set(&e, ERR_PERMISSION, "only Raft members get ticket secrets"), &e);
        return;
    }
    ticket_secrets_import(peers, (const Skep__TicketSecrets *)in->request);
    ticket_secrets_export(peers, &own);
    incoming_reply(in, &own.message.base);
    explicit_bzero(&own, sizeof(own));
}
