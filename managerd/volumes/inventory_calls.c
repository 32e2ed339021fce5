/* Handles the lists of local volumes that agents send. managerd/volumes/core/inventory.c decides.
 */
#include "managerd/volumes/core/inventory.h"
#include "managerd/volumes/part.h"

struct inventory_call {
    struct incoming *in;
    bool again, missing;
};

static void on_recorded(void *ctx, int rc, const struct err *e)
{
    const struct inventory_call *c = ctx;
    Skep__VolumeInventoryResponse answer = SKEP__VOLUME_INVENTORY_RESPONSE__INIT;

    (void)e; /* whatever the reason, the agent sends a new list */
    answer.version = store_version(replica_store(calls_of(c->in)->replica));
    answer.again = c->again || rc < 0;
    answer.missing = c->missing;
    incoming_reply(c->in, &answer.base);
}

void volume_inventory_call(struct incoming *in)
{
    struct core_env env = replica_env(calls_of(in)->replica);
    struct inventory inventory = { .node_id = in->caller.node_id,
                                   .request = (const Skep__VolumeInventoryRequest *)in->request };
    struct inventory_call *c = ARENA_NEW(&in->arena, struct inventory_call);
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };
    int rc = inventory_record(&env, &inventory, tx, &e);

    *c = (struct inventory_call){ in, inventory.again, inventory.missing };
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else if (store_tx_action_count(tx) == 0)
        on_recorded(c, 0, &e);
    else
        replica_propose_essential(calls_of(in)->replica, tx, NULL, on_recorded, c);
    store_tx_free(tx);
}
