#include "managerd/model/release.h"

#include "common/model/service.h"
#include "managerd/model/spec.h"
#include "managerd/store/revisions.h"

bool release_same_tasks(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    return service_specs_agree(a, b);
}

bool release_is_pending(const Skep__Service *service)
{
    return service_is_updating(service) || service_is_paused(service);
}

bool release_is_held(const Skep__Service *service)
{
    return service_is_paused(service) ||
           (service->update_status != NULL && service->update_status->canary_pending);
}

/* Returns the newest revision that completed with the tasks of `like`, or with any if that is NULL.
 */
static const Skep__Revision *last_completed(const struct store *s, const Skep__Service *service,
                                            const Skep__ServiceSpec *like, uint64_t version_max)
{
    const Skep__History *h = revisions_of_service(s, service->id);

    for (size_t i = h != NULL ? h->n_entries : 0; i-- > 0;) {
        if (!revisions_has_completed(h->entries[i]))
            continue;
        const Skep__HistoryMember *m = h->entries[i]->members[0];
        const Skep__Revision *r = store_revision(s, service->id, m->spec_version);
        if (r != NULL && m->spec_version <= version_max &&
            (like == NULL || release_same_tasks(r->spec, like)))
            return r;
    }
    return NULL;
}

const Skep__Revision *release_completed_by(const struct store *s, const Skep__Service *service,
                                           uint64_t version)
{
    return last_completed(s, service, NULL, version);
}

bool release_has_completed(const struct store *s, const Skep__Service *service,
                           const Skep__ServiceSpec *spec)
{
    return last_completed(s, service, spec, UINT64_MAX) != NULL ||
           last_completed(s, service, NULL, UINT64_MAX) == NULL;
}

bool release_was_only_tried(const struct store *s, const Skep__Service *service,
                            const Skep__ServiceSpec *spec)
{
    const Skep__History *h = revisions_of_service(s, service->id);

    for (size_t i = 0; h != NULL && i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];

        if (entry->n_members == 0 || entry->scaling ||
            entry->cause != SKEP__HISTORY_ENTRY__CAUSE__UPDATE)
            continue;
        const Skep__Revision *r = store_revision(s, service->id, entry->members[0]->spec_version);
        if (r != NULL && release_same_tasks(r->spec, spec))
            return last_completed(s, service, spec, UINT64_MAX) == NULL;
    }
    return false;
}

bool release_returns_to_proven(const struct store *s, const Skep__Service *service)
{
    const Skep__UpdateStatus *u = service->update_status;

    return u != NULL && u->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED &&
           release_has_completed(s, service, service->spec) &&
           !release_was_only_tried(s, service, service->spec);
}

/* A rollback does not count: without replicas, it completes whatever its dependencies do. */
bool release_was_updated(const struct store *s, const Skep__Service *service)
{
    const Skep__History *h = revisions_of_service(s, service->id);

    for (size_t i = 0; h != NULL && i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];

        if (entry->n_members > 0 && !entry->scaling &&
            entry->cause == SKEP__HISTORY_ENTRY__CAUSE__UPDATE &&
            entry->members[0]->outcome == SKEP__OUTCOME__OUTCOME_COMPLETED)
            return true;
    }
    return false;
}

const Skep__Revision *release_proven(const struct store *s, const Skep__Service *service)
{
    if (!release_is_pending(service) || !service_update_brought_spec(s, service))
        return NULL;
    /* The previous spec of a rollback is the one that it leaves, which may have failed. It stays
     * when the rollback's spec is sent again. */
    if (service->update_status->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED ||
        service->previous_spec == NULL ||
        !release_has_completed(s, service, service->previous_spec))
        return last_completed(s, service, NULL, UINT64_MAX);
    return store_revision(s, service->id, service->previous_spec_version);
}

/* A task without its secret would wait for ever. */
bool release_can_run(const struct store *s, const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c =
        spec != NULL && spec->task != NULL ? spec->task->container : NULL;
    bool all = spec != NULL;

    for (size_t i = 0; c != NULL && i < c->n_secrets; i++)
        all = all && store_get(s, SKEP__KIND__KIND_SECRET, c->secrets[i]->secret_id) != NULL;
    for (size_t i = 0; c != NULL && i < c->n_configs; i++)
        all = all && store_get(s, SKEP__KIND__KIND_CONFIG, c->configs[i]->config_id) != NULL;
    for (size_t i = 0; spec != NULL && spec->task != NULL && i < spec->task->n_networks; i++)
        all =
            all && store_get(s, SKEP__KIND__KIND_NETWORK, spec->task->networks[i]->target) != NULL;
    return all;
}

uint64_t release_deployed_version(const Skep__Service *service)
{
    return service->deployed_version != 0 ? service->deployed_version : service->meta->spec_version;
}

void release_note_rollback(const struct store *s, const Skep__Service *old, Skep__Service *service)
{
    service->deployed_version = 0;
    if (!release_same_tasks(old->spec, service->spec))
        service->rolled_back_version = store_version(s);
}

bool release_lost_dependency(const Skep__Service *service, const Skep__Service *dependency)
{
    return dependency->rolled_back_version >= release_deployed_version(service);
}
