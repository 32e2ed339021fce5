/* Begins or cancels the rebalancing of a service. The orchestrator does the work. */
#include "managerd/model/rebalance.h"

#include "managerd/model/control.h"

int control_service_rebalance(const struct control_env *env, const ProtobufCMessage *request,
                              struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServiceRebalanceRequest *req = (const Skep__ServiceRebalanceRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_SERVICE, req->ref, &found, e);

    if (rc < 0)
        return rc;
    const Skep__Service *service = (const Skep__Service *)found;
    bool running = rebalance_is_running(service);

    if (service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return err_set(e, ERR_PRECONDITION,
                       "service %s is global or a job; only replicated services can be rebalanced",
                       object_name(found));
    subject->id = id_from_str(service->id);
    if (req->cancel && !running)
        return 0;
    Skep__RebalanceStatus status =
        running ? *service->rebalance
                : rebalance_next_status(env->core->store, service, env->core->wall_ns);

    status.automatic = false;
    status.by_load |= req->by_load;
    if (req->cancel) {
        status.state = SKEP__REBALANCE_STATUS__STATE__CANCELLED;
        status.message = (char *)"an operator cancelled the rebalancing";
        status.n_moving = 0;
    }
    rebalance_write_status(tx, service, &status);
    return 0;
}
