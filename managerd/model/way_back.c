#include "managerd/model/way_back.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/release.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/model/shared_files.h"
#include "common/model/task.h"
#include "managerd/model/failed_start.h"
#include "managerd/model/protected.h"
#include "managerd/model/release.h"
#include "managerd/store/each.h"
#include "managerd/store/revisions.h"

bool way_back_same_version(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    Skep__ServiceSpec unforced = *b;
    Skep__TaskSpec task = *b->task;

    if (a == NULL)
        return false;
    task.force_update = a->task->force_update;
    task.restart_count = a->task->restart_count;
    unforced.task = &task;
    return service_specs_agree(a, &unforced);
}

bool way_back_is_awaited(const struct store *s, const Skep__ServiceSpec *spec)
{
    EACH_OBJECT (Skep__Service, other, s, SKEP__KIND__KIND_SERVICE) {
        for (size_t i = 0; i < other->spec->n_depends_on; i++) {
            const Skep__Dependency *d = other->spec->depends_on[i];

            if (d->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED &&
                strcmp(d->service, spec->annotations->name) == 0)
                return true;
        }
    }
    return false;
}

const Skep__Revision *way_back_last_migration(const struct store *s, const Skep__Service *service)
{
    const Skep__Task *last = NULL;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_completed(t) && task_ended_itself(t) &&
            (last == NULL || t->spec_version > last->spec_version))
            last = t;
    }
    return last != NULL && way_back_is_awaited(s, service->spec) ? store_task_revision(s, last)
                                                                 : NULL;
}

/* A task that was merely stopped shows nothing, because an update also interrupts a migration. */
bool way_back_shows_server(const Skep__Service *service, const Skep__Task *t)
{
    const int64_t until = task_has_ended(t) ? t->status->applied_at : service->meta->updated_at;

    if (t->running_at == 0 || task_ended_itself(t))
        return false;
    return service_gets_requests(service->spec, t) || until - t->running_at >= WAY_BACK_RUN_NS;
}

/* Compose's default policy lets every service exit, so only its tasks tell a migration from a
 * server. After a completion it counts as a migration unless a former task shows otherwise,
 * because that mistake cannot harm data. */
bool way_back_runs_once(const struct store *s, const Skep__Service *service, uint64_t since)
{
    const Skep__Task *former = NULL;
    bool completed = false;
    struct store_iter it;

    if (service->spec->schedule != NULL || !service_may_complete(service->spec))
        return false;
    if (service_is_job(service->spec) || way_back_is_awaited(s, service->spec))
        return true;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        completed |= task_completed(t) && task_ended_itself(t);
        if (t->spec_version <= since && (former == NULL || t->attempt > former->attempt) &&
            (task_ended_itself(t) || way_back_shows_server(service, t)))
            former = t;
    }
    return completed && (former == NULL || task_ended_itself(former));
}

static bool is_cache(const Skep__ServiceSpec *spec, Skep__VolumePolicy own)
{
    return (own != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET ? own : spec->volume_policy) ==
           SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
}

const char *way_back_data_path(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (m->source[0] != '\0' && !m->read_only && !m->volume_shared &&
            !mount_is_engine_socket(m) &&
            (m->type == SKEP__MOUNT__TYPE__BIND || !is_cache(spec, m->volume_policy)))
            return m->target;
    }
    return NULL;
}

const char *way_back_task_path(const Skep__ServiceSpec *spec, const Skep__Task *t)
{
    const char *path = way_back_data_path(spec);

    if (path != NULL || is_cache(spec, SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET))
        return path;
    path = shared_files_lacking(spec, t->volumes, t->n_volumes);
    return path != NULL ? path
                        : shared_files_lacking(spec, t->status->volumes, t->status->n_volumes);
}

/* A task that is about to start may do so before it hears of a rollback. */
bool way_back_may_have_started(const Skep__Task *t)
{
    if (task_state(t) < SKEP__TASK_STATE__TASK_READY)
        return task_is_assigned(t) && t->desired_state == SKEP__TASK_STATE__TASK_RUNNING;
    /* A task that never got a node also ends in a later state. */
    return t->node_id[0] != '\0' && task_state(t) != SKEP__TASK_STATE__TASK_REJECTED &&
           !start_has_failed(t);
}

static bool has_had_replicas(const struct store *s, const Skep__Service *service,
                             const Skep__ServiceSpec *version)
{
    const Skep__History *h = revisions_of_service(s, service->id);

    for (size_t i = 0; h != NULL && i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];
        const Skep__Revision *r =
            entry->n_members > 0 ? store_revision(s, service->id, entry->members[0]->spec_version)
                                 : NULL;

        if (r != NULL && way_back_same_version(version, r->spec) &&
            (r->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
             r->spec->replicated->replicas > 0))
            return true;
    }
    return false;
}

/* Returns the last completed revision if later failures or scaling have removed all its tasks, so
 * that none can tell whether it has run. */
static const Skep__Revision *completed_without_tasks(const struct store *s,
                                                     const Skep__Service *service)
{
    const Skep__Revision *last = release_completed_by(s, service, UINT64_MAX);
    struct store_iter it;

    if (last == NULL || service_is_job(last->spec) || !has_had_replicas(s, service, last->spec))
        return NULL;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(s, t);

        if (r != NULL && way_back_same_version(last->spec, r->spec))
            return NULL;
    }
    return last;
}

const char *way_back_written_path(const struct store *s, const Skep__Service *service,
                                  const Skep__ServiceSpec *former, uint64_t since)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(s, t);

        if (t->spec_version <= since || r == NULL || !way_back_may_have_started(t) ||
            way_back_same_version(former, r->spec))
            continue;
        const char *path = way_back_task_path(r->spec, t);

        if (path != NULL)
            return path;
    }
    const Skep__Revision *last = completed_without_tasks(s, service);

    return former != NULL && last != NULL && last->spec_version > since &&
                   !way_back_same_version(former, last->spec)
               ? way_back_data_path(last->spec)
               : NULL;
}

bool way_back_is_closed(const struct store *s, const Skep__Service *service)
{
    const uint64_t since = service->previous_spec_version;

    return protected_service(s, service->spec) != NULL &&
           (way_back_runs_once(s, service, since) ||
            way_back_written_path(s, service, service->previous_spec, since) != NULL);
}

static bool has_version(const struct store *s, const Skep__Task *t, const Skep__ServiceSpec *spec)
{
    const Skep__Revision *r = store_task_revision(s, t);

    return r != NULL && way_back_same_version(r->spec, spec);
}

bool way_back_is_rejected(const struct store *s, const Skep__Service *service, const Skep__Task *t)
{
    const Skep__UpdateStatus *u = service->update_status;
    const Skep__Revision *r = u != NULL && u->rejected_version != 0
                                  ? store_revision(s, service->id, u->rejected_version)
                                  : NULL;

    return r != NULL && has_version(s, t, r->spec) && !has_version(s, t, service->spec);
}

bool way_back_stands_by(const struct store *s, const Skep__Service *service, const Skep__Task *t)
{
    if (service == NULL || service->update_status == NULL)
        return false;
    return way_back_is_rejected(s, service, t) ||
           (service->update_status->awaits_verdict &&
            has_version(s, t, service->spec) == service_is_paused(service));
}

Skep__UpdateStatus way_back_next_status(const struct store *s, const Skep__Service *service,
                                        int64_t now_ns)
{
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;
    uint64_t version = 0;
    bool others_serve = false;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it);
         t != NULL && !release_has_trial(service); t = store_iter_next(&it)) {
        if (task_is_wanted(t) && way_back_stands_by(s, service, t))
            version = MAX(version, t->spec_version);
        else
            others_serve |= task_is_wanted(t) && task_serves(t);
    }
    /* Otherwise the first replica of the correction would get all requests. */
    status.rejected_version = others_serve ? version : 0;
    status.started_at = now_ns;
    return status;
}
