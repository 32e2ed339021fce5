/* Renews this host's certificate (agentd does the same on its host; dedicated managers have no
 * agent). During a rotation of the root CA, tells the leader which roots this host trusts and
 * uses. */
#include <string.h>

#include "common/identity/renew.h"
#include "common/log.h"
#include "managerd/host/core/ca/rotation.h"
#include "managerd/host/internal.h"

enum { TELL_CALL_MS = 1000 };

static Skep__CertificateRoots own_roots(const struct host *host)
{
    Skep__CertificateRoots roots = SKEP__CERTIFICATE_ROOTS__INIT;

    roots.signer = host->identity->roots.signer;
    roots.trusted = host->identity->roots.trusted;
    return roots;
}

bool certificate_of_other_root(const struct host *host)
{
    if (host->identity == NULL)
        return false;
    const Skep__CertificateRoots roots = own_roots(host);

    return !ca_roots_wanted(store_cluster(replica_store(host->replica)), &roots);
}

/* ---- renewing ---- */

static void on_renewed(void *ctx, int rc, const struct err *e)
{
    if (rc < 0 && rc != -ERR_CONFLICT) /* ERR_CONFLICT: agentd has renewed it */
        log_warn("identity.renew", "error=\"%s\" next=\"tried again\"", err_message(e, rc));
    host_note(ctx, &(struct membership_event){ .type = MEMBERSHIP_EV_RENEWED, .rc = rc });
    /* Acts on the new certificate at once. After a forced new cluster it may be a worker's, and
     * this host's agent may get a manager's again from the former managers. */
    if (rc == 0)
        host_follow_soon(ctx);
}

/* Asks the leader, else any other manager; a leader asks itself. */
void certificate_renew(struct host *host, const char *from)
{
    char own[MANAGER_ADDRESS_MAX];
    struct err e = { 0 };
    const char *address = from;

    if (address[0] == '\0')
        address = replica_leading(host->replica) ? address_local(host->listen, own)
                                                 : replica_leader_address(host->replica);
    if (address[0] == '\0')
        address = identity_manager(host->identity, host->renew_next++);
    if (address != NULL && !replica_leading(host->replica) && strcmp(address, host->advertise) == 0)
        /* this host is in the list itself */
        address = identity_manager(host->identity, host->renew_next++);
    struct rpc_client *client = address != NULL ? host_client(host, address, &e) : NULL;

    if (client == NULL ||
        renew_start(client, host->state_dir, host->identity, on_renewed, host, &e) < 0)
        on_renewed(host, -ERR_UNAVAILABLE, &e);
}

/* ---- the root rotates ---- */

static void on_roots_told(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    (void)ctx, (void)rc, (void)response, (void)e; /* repeated until the store has it */
}

void certificate_tell_roots(struct host *host)
{
    if (host->membership.phase != MEMBERSHIP_ACTIVE)
        return;
    Skep__CertificateRoots roots = own_roots(host);
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_CERTIFICATE_ROOTS,
                             .body = &roots.base,
                             .deadline_ms = TELL_CALL_MS };
    const char *leader = replica_leader_address(host->replica);

    if (!ca_roots_news(replica_store(host->replica), host->identity->tls.node.s, &roots))
        return;
    if (replica_leading(host->replica)) {
        host_note_roots(host, host->identity->tls.node.s, &roots);
        return;
    }
    struct rpc_client *client = leader[0] != '\0' ? peers_client(host->peers, leader, NULL) : NULL;
    if (client != NULL && rpc_call_start(client, &r, on_roots_told, host, NULL) < 0)
        return; /* repeated in a second */
}
