/* Gives the transfers this node's credentials for as long as it has an identity. */
#include "agentd/part/part.h"
#include "agentd/session/membership.h"
#include "agentd/transfer/transfer.h"

static void init(struct agent *ag)
{
    const struct transfer_options o = { .loop = ag->loop, .port = ag->o.transfer_port };

    ag->transfer = transfer_new(&o);
}

static void deinit(struct agent *ag)
{
    transfer_free(ag->transfer);
}

static void follow_identity(struct agent *ag)
{
    transfer_set_tls(ag->transfer, membership_tls(ag->membership));
}

const struct agent_part agent_transfer_part = {
    .init = init,
    .deinit = deinit,
    .on_join = follow_identity,
    .on_leave = follow_identity,
};
