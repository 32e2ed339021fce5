/* Answers a follower's exchange of ticket secrets (managerd/host/ticket_secrets.c). */
#include <string.h>

#include "managerd/calls/calls.h"
#include "managerd/host/host.h"

void ticket_secrets_call(struct incoming *in)
{
    struct manager *m = in->manager;
    struct ticket_secrets_message own;
    struct err e = { 0 };

    /* A manager's certificate outlasts its demotion, and a secret lets its holder pose as any
     * node. */
    if (m->raft == NULL || peers_member(m, in->caller.node_id) == NULL) {
        incoming_fail(in, err_set(&e, ERR_PERMISSION, "only Raft members get ticket secrets"), &e);
        return;
    }
    ticket_secrets_import(m, (const Skep__TicketSecrets *)in->request);
    ticket_secrets_export(m, &own);
    incoming_reply(in, &own.message.base);
    explicit_bzero(&own, sizeof(own));
}
