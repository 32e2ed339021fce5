/* Records which root CAs the nodes trust and use, while the root CA is being replaced. */
#include "common/log.h"
#include "managerd/host/core/ca/ca.h"
#include "managerd/host/core/ca/rotation.h"
#include "managerd/host/internal.h"

static void on_roots_stored(void *ctx, int rc, const struct err *e)
{
    (void)ctx, (void)e;
    if (rc < 0)
        log_debug("ca.roots", "error=\"%s\" next=\"the node says it again\"", err_message(e, rc));
}

void host_note_roots(struct host *host, const char *node_id, const Skep__CertificateRoots *held)
{
    struct replica *replica = host->replica;
    struct core_env env = replica_env(replica);

    if (!ca_roots_news(env.store, node_id, held) || !ca_may_ask(host->ca, &env, node_id))
        return; /* the node will send it again */
    struct store_tx *tx = store_tx_new();

    ca_roots_fill(env.store, node_id, held, tx);
    if (store_tx_action_count(tx) > 0)
        replica_propose_essential(replica, tx, NULL, on_roots_stored, replica);
    store_tx_free(tx);
}
