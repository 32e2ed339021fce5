#include "managerd/requests/core/canary.h"

#include "common/message.h"
#include "common/model/service_ports.h"
#include "managerd/model/control.h"

bool canary_begins(const Skep__Service *old, const Skep__Service *service)
{
    const Skep__ServiceSpec *from = old->spec, *to = service->spec;

    if (to->update == NULL || to->update->canary == 0 || service->previous_spec == NULL)
        return false;
    /* Sending the same spec again neither promotes nor asks for a second promotion. */
    return (old->update_status != NULL && old->update_status->canary_pending) ||
           !message_equal((const ProtobufCMessage *)from->task,
                          (const ProtobufCMessage *)to->task) ||
           !service_same_ports(from, to);
}

/* The canaries may have failed at any time since the update was paused. */
static int check_canaries(const struct store *s, const Skep__Service *service, struct err *e)
{
    const char *name = service->spec->annotations->name;
    struct store_iter it;
    bool any = false;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        bool wanted = t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
        bool runs =
            wanted && t->status->state == SKEP__TASK_STATE__TASK_RUNNING && !t->status->unready;

        if (t->spec_version <= service->previous_spec_version)
            continue;
        if (wanted && !runs)
            return err_set(
                e, ERR_PRECONDITION,
                "canary task %s of service %s is not running or not ready; roll the service back, "
                "or promote it with --force",
                t->id, name);
        any |= runs || t->status->state == SKEP__TASK_STATE__TASK_COMPLETE;
    }
    return any ? 0
               : err_set(e, ERR_PRECONDITION,
                         "no canary of service %s is running; roll the service back, update it "
                         "again, or promote "
                         "it with --force",
                         name);
}

static int check_state(const Skep__Service *service, bool force, struct err *e)
{
    const Skep__UpdateStatus *u = service->update_status;
    const char *name = service->spec->annotations->name;

    if (u == NULL || !u->canary_pending)
        return err_set(e, ERR_PRECONDITION,
                       "service %s has no update that waits for promotion; --update-canary makes "
                       "an update wait",
                       name);
    if (u->state == SKEP__UPDATE_STATUS__STATE__PAUSED && !u->awaits_promotion)
        return err_set(e, ERR_PRECONDITION,
                       "the canaries of service %s have failed; roll it back, or update it again",
                       name);
    if (!u->awaits_promotion && !force)
        return err_set(e, ERR_PRECONDITION,
                       "the canaries of service %s are still being started or monitored; wait for "
                       "the update to pause, or promote it with --force",
                       name);
    return 0;
}

int control_service_promote(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServicePromoteRequest *req = (const Skep__ServicePromoteRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_SERVICE, req->ref, &found, e);

    if (rc < 0)
        return rc;
    Skep__Service service = *(const Skep__Service *)found;

    rc = check_state(&service, req->force, e);
    if (rc == 0 && !req->force)
        rc = check_canaries(env->core->store, &service, e);
    if (rc < 0)
        return rc;
    Skep__UpdateStatus status = *service.update_status;

    status.state = SKEP__UPDATE_STATUS__STATE__UPDATING;
    status.message = (char *)"update in progress";
    status.reason = REASON(NONE);
    status.canary_pending = status.awaits_promotion = false;
    service.update_status = &status;
    store_tx_update(tx, &service.base, service.meta->version, 0);
    subject->id = id_from_str(service.id);
    return 0;
}
