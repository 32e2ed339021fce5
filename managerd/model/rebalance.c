#include "managerd/model/rebalance.h"

bool rebalance_is_running(const Skep__Service *service)
{
    return service != NULL && service->rebalance != NULL &&
           service->rebalance->state == SKEP__REBALANCE_STATUS__STATE__RUNNING;
}

Skep__RebalanceStatus rebalance_next_status(const struct store *s, const Skep__Service *service,
                                            int64_t wall_ns)
{
    Skep__RebalanceStatus status = SKEP__REBALANCE_STATUS__INIT;

    status.number = service->rebalance != NULL ? service->rebalance->number + 1 : 1;
    status.started_at = wall_ns;
    status.since_version = store_version(s);
    if (service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
        status.move_limit = (uint32_t)MIN(service->spec->replicated->replicas, UINT32_MAX);
    return status;
}

void rebalance_write_status(struct store_tx *tx, const Skep__Service *service,
                            Skep__RebalanceStatus *status)
{
    Skep__Service changed = *service;

    changed.rebalance = status;
    store_tx_update(tx, &changed.base, service->meta->version, 0);
}
