#include "managerd/model/secret_rollout.h"

#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "managerd/model/release.h"
#include "managerd/model/spec.h"

bool file_is_rolling_out(const Skep__Service *service, const char *id)
{
    bool at_canary = service->update_status != NULL && service->update_status->awaits_promotion;

    return service->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
           (service_is_updating(service) || at_canary) && file_is_followed(service->spec, id) &&
           !file_is_followed(service->previous_spec, id);
}

static bool has_dependents(const struct store *s, const Skep__Service *service)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        const Skep__ServiceSpec *other = ((const Skep__Service *)o)->spec;

        for (size_t i = 0; i < other->n_depends_on; i++) {
            if (strcasecmp(other->depends_on[i]->service, object_name(&service->base)) == 0)
                return true;
        }
    }
    return false;
}

bool file_job_runs_again(const struct store *s, const Skep__Service *service)
{
    return service_is_job(service->spec) && service->spec->schedule == NULL &&
           has_dependents(s, service);
}

bool file_run_stands(const struct store *s, const Skep__Service *service)
{
    const Skep__Task *last = NULL;
    struct store_iter it;

    if (!service_may_exit(service->spec) || release_is_pending(service))
        return false;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN)
            return false;
        if (last == NULL || t->attempt > last->attempt)
            last = t;
    }
    return last != NULL && last->status->state == SKEP__TASK_STATE__TASK_COMPLETE &&
           !has_dependents(s, service);
}

bool file_run_counts(const struct store *s, const Skep__Service *service, const Skep__Task *run)
{
    const Skep__Revision *r = store_task_revision(s, run);
    CLEANUP_ARENA struct arena a = { 0 };
    size_t count = file_use_count(service->spec);
    struct store_iter it;

    if (service->update_status != NULL || service_is_job(service->spec) || r == NULL ||
        count == 0 || file_use_count(r->spec) != count)
        return false;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->slot == run->slot && t->attempt > run->attempt &&
            (t->slot != 0 || strcmp(t->node_id, run->node_id) == 0))
            return false;
    }
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)message_clone_arena(&a, &r->spec->base);

    for (size_t i = 0; i < count; i++)
        *file_use_at(spec, i).id = *file_use_at(service->spec, i).id;
    return release_same_tasks(spec, service->spec);
}

bool file_update_has_more(struct arena *a, const struct store *s, const Skep__Service *service,
                          const ProtobufCMessage *file)
{
    const Skep__UpdateStatus__State state = service_update_state(service);
    bool unproven = state == SKEP__UPDATE_STATUS__STATE__PAUSED ||
                    state == SKEP__UPDATE_STATUS__STATE__UPDATING ||
                    (state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED &&
                     release_was_only_tried(s, service, service->spec));

    return unproven && service->previous_spec != NULL &&
           !message_equal(
               (const ProtobufCMessage *)file_spec_moved(a, service->spec, file, "")->task,
               (const ProtobufCMessage *)file_spec_moved(a, service->previous_spec, file, "")
                   ->task);
}
