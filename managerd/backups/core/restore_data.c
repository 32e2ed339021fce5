#include "managerd/backups/core/restore_data.h"

#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "managerd/backups/core/backups.h"
#include "managerd/backups/core/identity.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/constraint.h"
#include "managerd/model/discard.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

void restore_list_add(struct arena *a, char ***list, size_t *count, const char *text)
{
    if (text_list_has(*list, *count, text))
        return;
    char **longer = arena_array(a, *count + 1, sizeof(char *));

    for (size_t i = 0; i < *count; i++)
        longer[i] = (*list)[i];
    longer[(*count)++] = (char *)text;
    *list = longer;
}

const Skep__BackupSnapshot *restore_newest(struct restore_range range, const char *path)
{
    for (size_t i = 0; i < range.count; i++) {
        if (strcmp(range.snapshots[i]->item->path, path) == 0)
            return range.snapshots[i];
    }
    return NULL;
}

const Skep__BackupSnapshot *restore_newest_of(struct restore_range range, const char *identity)
{
    for (size_t i = 0; i < range.count; i++) {
        if (strcmp(range.snapshots[i]->identity, identity) == 0)
            return range.snapshots[i];
    }
    return NULL;
}

static bool has_activated(const Skep__BackupStep *step, const struct backup_item *it)
{
    if (step->action != SKEP__BACKUP_STEP__ACTION__ACTIVATE ||
        step->state != SKEP__BACKUP_STEP__STATE__DONE ||
        step->snapshot->item->type != it->item->type)
        return false;
    if (it->volume != NULL)
        return strcmp(step->copy_id, volume_mark_of(it->volume).identity) == 0;
    return strcmp(step->node_id, it->node_id) == 0 &&
           strcmp(step->snapshot->item->name, it->item->name) == 0;
}

/* A wrong clock can date an earlier backup after the restore, so the store's order must agree. That
 * order does not suffice, because a backup that began before the restore may end after it. */
bool restore_is_saved(const struct store *s, const Skep__BackupRecord *record,
                      const Skep__BackupRun *restore)
{
    size_t later = 0;

    if (record == NULL || record->succeeded_at < restore->started_at)
        return false;
    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->type != SKEP__BACKUP_RUN__TYPE__BACKUP)
            continue;
        if (run->started_at == record->succeeded_at)
            return run->meta->version > restore->meta->version;
        later += run->meta->version > restore->meta->version;
    }
    return later >= BACKUP_RUNS_KEPT; /* only these can have displaced the run of that backup */
}

const Skep__BackupSnapshot *restore_unsaved(const struct store *s, const struct backup_item *it)
{
    const Skep__BackupSnapshot *found = NULL;
    uint64_t version = 0;

    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->meta->version < version)
            continue;
        for (size_t i = 0; i < run->n_steps; i++) {
            if (has_activated(run->steps[i], it) && !restore_is_saved(s, it->record, run)) {
                found = run->steps[i]->snapshot;
                version = run->meta->version;
            }
        }
    }
    return found;
}

/* After a recovery, the item's own path may be that of a former host with its host's name. */
static const char *restored_path(const struct store *s, const struct backup_item *it,
                                 struct restore_range range)
{
    const Skep__BackupSnapshot *restored = restore_unsaved(s, it);

    for (size_t i = 0; restored != NULL && i < range.count; i++) {
        const Skep__BackupSnapshot *stored = range.snapshots[i];

        if (strcmp(stored->identity, restored->identity) == 0 &&
            strcmp(stored->item->name, it->item->name) == 0)
            return stored->item->path;
    }
    return NULL;
}

const char *restore_find_path(const struct store *s, const struct backup_items *all,
                              const struct backup_item *it, struct restore_range range)
{
    const Skep__Node *node = store_node(s, it->node_id);

    const char *restored = backup_has_manifests(s) ? restored_path(s, it, range) : NULL;

    if (restored != NULL)
        return restored;
    if (restore_newest(range, it->item->path) != NULL || !backup_has_manifests(s))
        return it->item->path;
    for (size_t i = 0; i < range.count; i++) {
        const Skep__BackupItem *stored = range.snapshots[i]->item;

        if (!backup_same_owner(stored, it->item, node))
            continue;
        const struct backup_item *other = backup_items_get(all, stored->path);

        if (other == NULL || other->service_count == 0)
            return stored->path;
    }
    return it->item->path;
}

Skep__BackupSnapshot *restore_snapshot_for(struct arena *a, const Skep__BackupSnapshot *found,
                                           Skep__BackupItem *item)
{
    Skep__BackupSnapshot *snapshot = arena_dup(a, found, sizeof(*found));

    snapshot->item = item;
    snapshot->stored_path = strcmp(found->item->path, item->path) != 0
                                ? found->item->path
                                : (char *)protobuf_c_empty_string;
    return snapshot;
}

static bool writes_data(const Skep__Service *service)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__ContainerSpec *c = service->spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (!m->read_only &&
            (volume_mount_may_bind(m) || bind_data_path(&a, service->spec, m) != NULL))
            return true;
    }
    return service->n_volumes > 0;
}

bool restore_lacks_files(const struct store *s, const struct backup_items *all,
                         const Skep__Service *service, struct restore_range range)
{
    for (const struct backup_item *it = all->items; it < all->items + all->count; it++) {
        if (backup_item_is_files(it->item) &&
            text_list_has(it->service_ids, it->service_count, service->id) &&
            restore_service_mounts(s, service, it->item, true) &&
            restore_newest(range, restore_find_path(s, all, it, range)) != NULL)
            return false;
    }
    return writes_data(service);
}

bool restore_task_uses(const struct store *s, const Skep__Task *t, const Skep__BackupItem *item)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Revision *revision = store_task_revision(s, t);

    if (task_has_ended(t) || revision == NULL || revision->spec->task->container == NULL)
        return false;
    if (item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME) {
        const struct volume_uses uses = volume_uses_of_task(&a, s, t);

        return volume_uses_find(&uses, item->name) != NULL;
    }
    const Skep__ContainerSpec *c = revision->spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const char *path = bind_data_path(&a, revision->spec, c->mounts[i]);

        if (path != NULL && bind_path_below(path, item->name) != NULL)
            return true;
    }
    return false;
}

bool restore_reaches_other(const struct store *s, const struct restore_part *part,
                           const char *stack, const Skep__Service *service)
{
    const char *own = compose_label(service->spec, STACK_LABEL);
    const char *tie = compose_label(service->spec, BINDS_LABEL_NODE);
    const Skep__Volume *v = part->volume_id != NULL ? store_volume(s, part->volume_id) : NULL;
    const Skep__Node *node = store_node(s, part->node_id);

    if (strcmp(own != NULL ? own : "", stack) == 0)
        return false;
    for (size_t i = 0; v != NULL && i < v->n_claims; i++) {
        if (strcmp(v->claims[i]->service, object_name(&service->base)) == 0 &&
            volume_claimant(s, v, v->claims[i]) != NULL)
            return true;
    }
    return part->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER && node != NULL &&
           restore_service_mounts(s, service, part->snapshot->item, false) &&
           (tie != NULL ? strcmp(tie, node->id) == 0
                        : node_constraints_match(service->spec->task->placement, node));
}

const Skep__Volume *restore_volume_of(const struct store *s, const Skep__BackupStep *step)
{
    const Skep__Volume *v = store_volume(s, step->volume_id);

    if (step->snapshot->item->type != SKEP__BACKUP_ITEM__TYPE__VOLUME)
        return NULL;
    return v != NULL ? v : volume_on_node(s, step->snapshot->item->name, step->node_id);
}

/* The claim draws the service's task to the data. */
static void add_claim(const struct store *s, struct arena *a, Skep__Volume *v,
                      const Skep__BackupItem *item)
{
    Skep__VolumeClaim *claim = MESSAGE_NEW(a, volume_claim);

    claim->service = item->service;
    claim->slot = item->slot;
    if (volume_claimant(s, v, claim) == NULL)
        return;
    v->claims = arena_dup(a, &claim, sizeof(Skep__VolumeClaim *));
    v->n_claims = 1;
}

const Skep__VolumeCopy *restore_record_volume(const struct core_env *env, struct arena *a,
                                              const Skep__BackupStep *step, struct store_tx *tx)
{
    const struct store *s = env->store;
    const Skep__BackupItem *item = step->snapshot->item;
    const Skep__Volume *old = restore_volume_of(s, step);
    const Skep__Volume *here = volume_on_node(s, item->name, step->node_id);
    const Skep__Node *node = store_node(s, step->node_id);
    Skep__VolumeHost holder = volume_host_of(node);
    Skep__Volume v = old != NULL ? *old : volume_draft(a, env->prng, item->name, node);
    Skep__VolumeCopy *former = NULL;

    (void)volume_edit_mark(a, &v);
    volume_start_anew(env, a, &v);
    if (old != NULL && strcmp(old->holder->node_id, step->node_id) != 0)
        v.mirror_id = (char *)""; /* its mirror was lost */
    v.holder = &holder;
    /* The activation has also set aside what an earlier move had left, but only on this disk. */
    for (size_t i = 0; i < v.n_copies; i++) {
        v.copies[i]->in_engine &= strcmp(v.copies[i]->host->node_id, step->node_id) != 0 ||
                                  strcmp(v.copies[i]->mirror_id, v.mirror_id) != 0;
    }
    if (step->aside[0] != '\0') {
        former = volume_supersede(env, a, &v, here != NULL ? here : &v);
        former->id = step->aside;
        former->in_engine = false;
    }
    if (old != NULL && strcmp(old->holder->node_id, step->node_id) != 0 && !volume_is_missing(old))
        former = volume_supersede(env, a, &v, old);
    if (here != NULL && here != old) {
        volume_take_copies(env, a, &v, here);
        store_tx_remove(tx, SKEP__KIND__KIND_VOLUME, here->id, here->meta->version);
    }
    if (v.n_claims == 0)
        add_claim(s, a, &v, item);
    v.mark->identity = step->copy_id; /* the agent has marked the fetched data so */
    v.size_bytes = step->snapshot->size_bytes;
    v.backed_up_at = v.n_claims > 0 ? step->snapshot->taken_at : 0;
    v.released = false;
    v.returned = false;
    volume_commit(tx, &v);
    return former;
}

void restore_record_leftover(const struct core_env *env, struct arena *a,
                             const Skep__BackupStep *step, struct store_tx *tx)
{
    const Skep__Volume *old = restore_volume_of(env->store, step);
    const Skep__Node *node = store_node(env->store, step->node_id);

    if (old == NULL || node == NULL || volume_copy_get(old, step->copy_id) != NULL)
        return;
    Skep__Volume v = *old;
    Skep__VolumeHost host = volume_host_of(node);
    Skep__VolumeCopy *copy = volume_add_copy(env, a, &v, &host);

    copy->id = step->copy_id;
    if (strcmp(old->holder->node_id, node->id) == 0)
        copy->mirror_id = old->mirror_id;
    /* An incoming copy would be kept for a failover if the volume were lost. */
    copy->role = SKEP__VOLUME_COPY__ROLE__SUPERSEDED;
    copy->identity = step->copy_id;
    copy->generation = 1;
    copy->size_bytes = step->snapshot->size_bytes;
    copy->taken_at = step->snapshot->taken_at;
    copy->absent = true; /* it is no state of the volume, and the repository has it */
    discard_copy(copy);
    if (id_valid(step->aside) && strcmp(old->holder->node_id, node->id) == 0) {
        Skep__VolumeCopy *former = volume_supersede(env, a, &v, old);

        former->id = step->aside;
        former->in_engine = false;
        former->absent = true; /* until the node lists it */
    }
    store_tx_update(tx, &v.base, old->meta->version, 0);
}
