#include "managerd/tasks/clone_calls.h"

#include "common/log.h"
#include "common/message.h"
#include "managerd/consensus/address.h"
#include "managerd/model/machines.h"
#include "managerd/tasks/core/dispatcher/clones.h"
#include "managerd/tasks/part.h"

/* No call waits for the result: the caller was refused or admitted by what is stored already. */
static void on_stored(void *ctx, int rc, const struct err *e)
{
    (void)ctx, (void)rc, (void)e;
}

void clone_calls_record(struct incoming *in, const struct dispatcher_call *c, int rc)
{
    struct replica *replica = calls_of(in)->replica;
    struct store_tx *tx = store_tx_new();

    clones_record(replica_dispatcher(replica), c, (const Skep__SessionRequest *)in->request, rc,
                  tx);
    if (store_tx_action_count(tx) > 0) {
        if (rc < 0)
            log_warn("node.clone", "node=%s address=%s remedy=\"see 'ctl node ls'\"", c->node_id,
                     c->address);
        replica_propose_essential(replica, tx, NULL, on_stored, NULL);
    }
    store_tx_free(tx);
}

static void note_leaving(struct incoming *in, const Skep__Node *old, const char *address)
{
    Skep__Node node = *old;

    machines_settle(&node, address, &in->arena);
    if (message_equal(&node.base, &old->base))
        return;
    struct store_tx *tx = store_tx_new();

    store_tx_update(tx, &node.base, old->meta->version, 0);
    replica_propose_essential(calls_of(in)->replica, tx, NULL, on_stored, NULL);
    store_tx_free(tx);
}

int clone_calls_check(struct incoming *in, struct err *e)
{
    struct replica *replica = calls_of(in)->replica;
    char address[MANAGER_ADDRESS_MAX];

    /* A registration tells more about its machine than the address. */
    if (!replica_leading(replica) || in->method == SKEP__METHOD__METHOD_SESSION)
        return 0;
    const Skep__Node *node = store_node(replica_store(replica), in->caller.node_id);

    if (node == NULL || node->n_machines == 0)
        return 0;
    address_host(in->caller.address, address);
    if (!machines_refuse_address(node, address))
        return 0;
    bool beats = in->method == SKEP__METHOD__METHOD_HEARTBEAT;
    /* ERR_STALE makes an agent register again. */
    int rc = machines_explain(node, address, beats ? ERR_STALE : ERR_PRECONDITION, e);

    if (beats && ((const Skep__HeartbeatRequest *)in->request)->leaving)
        note_leaving(in, node, address);
    return rc;
}
