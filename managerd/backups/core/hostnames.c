#include "managerd/backups/core/hostnames.h"

#include <string.h>

#include "common/model/service.h"
#include "common/text_list.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/model/container_spec.h"
#include "managerd/model/hostnames.h"
#include "managerd/model/release.h"
#include "managerd/store/levels.h"

static const Skep__Service *owner_of(const struct store *s, const Skep__BackupItem *item)
{
    if (!backup_item_is_files(item) || item->disposable)
        return NULL;
    return store_service_named(s, item->service);
}

/* Data that replicas can share names no slot, but it is that of a service's only replica. */
static uint64_t slot_of(const Skep__Service *service, const Skep__BackupItem *item)
{
    return item->slot == 0 && service_has_one_replica(service->spec) ? 1 : item->slot;
}

const char *backup_replica_hostname(const struct store *s, const Skep__BackupItem *item)
{
    const Skep__Service *service = owner_of(s, item);
    const char *name = NULL;

    if (service != NULL && hostnames_are_kept(service->spec, slot_of(service, item)))
        name = hostnames_find(service, slot_of(service, item),
                              container_spec_digest(backup_serving_spec(s, service)));
    return name != NULL ? name : "";
}

/* The orchestrator drops the hostname of a replica that was scaled away, so a restore that wrote it
 * would do so for ever. */
static bool has_replica(const struct store *s, const Skep__Service *service, uint64_t slot)
{
    const Skep__ServiceSpec *spec = service->spec;
    struct store_iter it;
    const Skep__Task *t = store_slot_tasks(s, service->id, slot, &it);

    return spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
           spec->replicated->replicas == 0 || slot <= spec->replicated->replicas ||
           (t != NULL && t->slot == slot);
}

/* Returns the stopped service whose hostname the step decides, or NULL. */
static const Skep__Service *restored_service(const struct store *s, const Skep__BackupStep *step)
{
    if (step->action != ACTION(ACTIVATE) || step->state != STATE(DONE) ||
        step->snapshot->replica_hostname[0] == '\0')
        return NULL;
    const Skep__Service *service = owner_of(s, step->snapshot->item);

    if (service == NULL || service->run_state != SKEP__RUN_STATE__RUN_STOPPED ||
        !text_list_has(step->service_ids, step->n_service_ids, service->id))
        return NULL;
    uint64_t slot = slot_of(service, step->snapshot->item);

    return hostnames_are_kept(service->spec, slot) && has_replica(s, service, slot) ? service
                                                                                    : NULL;
}

/* A replica's volumes may come from different backups, and then the first one decides. */
static bool is_first_of_replica(const struct store *s, const Skep__BackupRun *run, size_t at,
                                const Skep__Service *service)
{
    const Skep__BackupItem *item = run->steps[at]->snapshot->item;

    for (size_t i = 0; i < at; i++) {
        const Skep__BackupSnapshot *other = run->steps[i]->snapshot;

        if (other != NULL && strcmp(other->item->service, item->service) == 0 &&
            restored_service(s, run->steps[i]) != NULL &&
            slot_of(service, other->item) == slot_of(service, item))
            return false;
    }
    return true;
}

/* Returns whether that changes the service. */
static bool put_hostname(struct arena *a, Skep__Service *service, const Skep__ServiceSpec *spec,
                         const Skep__BackupSnapshot *snapshot)
{
    uint64_t slot = slot_of(service, snapshot->item), digest = container_spec_digest(spec);
    const char *present = hostnames_find(service, slot, digest);

    return (present == NULL || strcmp(present, snapshot->replica_hostname) != 0) &&
           hostnames_put(a, service, slot, digest, snapshot->replica_hostname);
}

bool restore_hostnames(const struct store *s, struct arena *a, const Skep__BackupRun *run,
                       struct store_tx *tx)
{
    for (size_t i = 0; i < run->n_steps && level_of_cluster(s) >= LEVEL_6; i++) {
        const Skep__Service *old = restored_service(s, run->steps[i]);

        if (old == NULL)
            continue;
        const Skep__BackupSnapshot *snapshot = run->steps[i]->snapshot;
        const Skep__Revision *proven = release_proven(s, old);
        Skep__Service service = *old;
        bool changed = put_hostname(a, &service, old->spec, snapshot);

        /* Until an update has ended, either of its revisions may start on the data. */
        if (proven != NULL)
            changed |= put_hostname(a, &service, proven->spec, snapshot);
        if (!changed || !is_first_of_replica(s, run, i, old))
            continue;
        store_tx_update(tx, &service.base, old->meta->version, 0);
        return true;
    }
    return false;
}
