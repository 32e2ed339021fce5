/* Keeps the repository's record of how the backups of each item stand. */
#include <string.h>

#include "common/text_list.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/words.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"

enum { NOTES_MAX = 20 }; /* the list of problems has all */

Skep__BackupRecord *backup_record_find(const Skep__BackupRepository *repository, const char *path)
{
    for (size_t i = 0; repository != NULL && i < repository->n_records; i++) {
        Skep__BackupRecord *record = repository->records[i];

        if (record->item != NULL && strcmp(record->item->path, path) == 0)
            return record;
    }
    return NULL;
}

void backup_records_load(struct backup_pass *p)
{
    const Skep__BackupRepository *stored = backup_repository(p->env->store);

    if (stored == NULL)
        return;
    p->all = backup_items_find(p->arena, p->env->store);
    p->repository = arena_dup(p->arena, stored, sizeof(*stored));
    p->repository->n_records = p->all.count;
    p->repository->records = arena_array(p->arena, p->all.count, sizeof(Skep__BackupRecord *));
    if (stored->configured_at == 0)
        p->repository->configured_at = p->env->wall_ns;
    for (size_t i = 0; i < p->all.count; i++) {
        struct backup_item *it = &p->all.items[i];
        Skep__BackupRecord *record = MESSAGE_NEW(p->arena, backup_record);

        record->first_seen_at = p->env->wall_ns;
        if (it->record != NULL)
            *record = *it->record;
        record->item = it->item;
        if (it->item->type == ITEM(FOLDER) && backup_has_manifests(p->env->store))
            record->node_id = (char *)it->node_id;
        p->repository->records[i] = record;
        it->record = record;
    }
}

static Skep__BackupRecord *record_of(const struct backup_pass *p, const Skep__BackupStep *step)
{
    return step->snapshot != NULL ? backup_record_find(p->repository, step->snapshot->item->path)
                                  : NULL;
}

/* Tells whether an operator has given v a copy's data after this time, and v still has that. */
static bool has_chosen_data(const Skep__Volume *v, int64_t since)
{
    const Skep__VolumeOperation *op = v != NULL ? v->last_move : NULL;

    return op != NULL && op->chosen[0] != '\0' && op->ended_at > since &&
           strcmp(op->chosen, volume_mark_of(v).identity) == 0;
}

/* The undo of a restore is no accident, nor is the change of the dump that follows from it. */
static bool was_chosen(const struct backup_pass *p, const Skep__BackupSnapshot *snapshot,
                       const Skep__BackupSnapshot *former)
{
    const struct backup_item *own = backup_items_get(&p->all, snapshot->item->path);

    for (const struct backup_item *it = p->all.items; it < p->all.items + p->all.count; it++) {
        if ((it == own ||
             (own->item->type == ITEM(DUMP) &&
              text_list_has(it->service_ids, it->service_count, own->service_ids[0]))) &&
            has_chosen_data(it->volume, former->taken_at))
            return !backup_has_shrunk(former, snapshot->size_bytes, snapshot->files);
    }
    return false;
}

/* Of several former ones the largest is named, because the first may have been a mere detour. */
void backup_record_former(struct backup_pass *p, const Skep__BackupSnapshot *snapshot,
                          const Skep__BackupSnapshot *former)
{
    Skep__BackupRecord *record = backup_record_find(p->repository, snapshot->item->path);

    if (record == NULL)
        return;
    if (record->former != NULL && strcmp(record->former->identity, snapshot->identity) == 0) {
        record->former = NULL;
    } else if (former->id[0] != '\0' && !was_chosen(p, snapshot, former) &&
               (record->former == NULL || record->former->size_bytes < former->size_bytes)) {
        record->former = backup_former_of(p->arena, former);
        record->former->source = former->source;
        if (former->item != NULL && strcmp(former->item->name, snapshot->item->name) != 0)
            record->former->item = former->item;
    }
    /* The source tells that the data is back, unless the data was lost within that source. */
    if (record->former != NULL && strcmp(record->former->source, snapshot->source) == 0)
        record->former = backup_former_of(p->arena, record->former);
    if (record->former != NULL && former->id[0] != '\0' && p->run->n_notes < NOTES_MAX)
        restore_list_add(
            p->arena, &p->run->notes, &p->run->n_notes,
            arena_printf(p->arena, "%s %s. %s.", snapshot->item->name,
                         backup_change_text(record->former, snapshot->size_bytes, snapshot->files),
                         backup_change_advice(p->arena, p->env->store, record)));
}

/* Another cluster or a person may have removed it. An image would never be uploaded again. */
void backup_record_missing(struct backup_pass *p, const char *path)
{
    Skep__BackupRecord *record = backup_record_find(p->repository, path);

    if (record == NULL || record->succeeded_at == 0)
        return;
    record->succeeded_at = 0;
    record->snapshot_id = (char *)"";
    record->tried_at = 0;
}

void backup_records_restored(struct backup_pass *p)
{
    for (size_t i = 0; i < p->run->n_steps; i++) {
        const Skep__BackupStep *step = p->run->steps[i];
        Skep__BackupRecord *record = record_of(p, step);

        if (step->action == ACTION(ACTIVATE) && step->state == STATE(DONE) && record != NULL &&
            record->former != NULL &&
            backup_same_origin(record->former->identity, step->snapshot->identity))
            record->former = NULL;
    }
}

void backup_records_complete(struct backup_pass *p)
{
    for (size_t i = 0; i < p->run->n_steps; i++) {
        const Skep__BackupStep *step = p->run->steps[i];
        const Skep__Volume *old = store_volume(p->env->store, step->volume_id);
        Skep__BackupRecord *record = record_of(p, step);

        if (record == NULL || step->state != STATE(DONE))
            continue;
        record->succeeded_at = p->run->started_at;
        record->snapshot_id = step->snapshot->id;
        record->size_bytes = step->snapshot->size_bytes;
        record->files = step->snapshot->files;
        record->error = (char *)"";
        if (old == NULL || store_tx_full(p->tx))
            continue;
        Skep__Volume v = *old;

        v.backed_up_at = step->started_at;
        store_tx_update(p->tx, &v.base, old->meta->version, 0);
    }
}

/* An item that has failed stays the next to be checked, so that no other one hides the failure. */
static void end_check(struct backup_pass *p)
{
    Skep__BackupRecord *record = record_of(p, p->run->steps[p->run->n_steps - 1]);

    p->repository->checked_at = p->env->wall_ns;
    if (!p->run->cancelled)
        p->repository->check_error = p->run->error;
    if (record != NULL && backup_run_state(p->run) == RUN_SUCCEEDED)
        record->checked_at = p->env->wall_ns;
}

/* The failure of a dump outlasts the runs that skip it because its service is stopped. */
static void end_backup(struct backup_pass *p)
{
    char *error = p->run->cancelled ? p->repository->error : (char *)"";

    for (size_t i = 0; i < p->run->n_steps; i++) {
        if (p->run->steps[i]->action != ACTION(UPLOAD) && p->run->steps[i]->state == STATE(FAILED))
            error = p->run->steps[i]->error;
    }
    p->repository->error = error;
    for (size_t i = 0; i < p->run->n_steps; i++) {
        const Skep__BackupStep *step = p->run->steps[i];
        Skep__BackupRecord *record = record_of(p, step);

        if (record == NULL)
            continue;
        record->tried_at = p->run->started_at;
        if (step->state == STATE(FAILED))
            record->error = step->error;
        else if (record->succeeded_at != p->run->started_at && !p->run->cancelled &&
                 (error[0] != '\0' || step->snapshot->item->type != ITEM(DUMP)))
            record->error = error;
    }
}

void backup_records_end(struct backup_pass *p)
{
    if (p->run->type == RUN(CHECK))
        end_check(p);
    else
        end_backup(p);
}
