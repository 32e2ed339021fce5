#include "managerd/backups/core/former.h"

#include <string.h>

#include "common/message.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/retention.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

/* A wrong clock can date the record's backup after an operation that followed it. That of the
 * volume is safe, because the end of a forced failover dates it back. */
static bool has_replaced(const Skep__VolumeOperation *op, const struct backup_item *it)
{
    return op != NULL && op->forced && op->error[0] == '\0' &&
           (op->ended_at == 0 || it->record == NULL || it->record->succeeded_at < op->started_at ||
            it->volume->backed_up_at < op->ended_at);
}

/* Unlike restore_unsaved(), this also finds a restore whose volume was replaced since. */
static bool names_restore(const struct store *s, const struct backup_item *it, const char *name)
{
    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        for (size_t i = 0; i < run->n_steps; i++) {
            const Skep__BackupStep *step = run->steps[i];

            if (step->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE &&
                step->state == SKEP__BACKUP_STEP__STATE__DONE &&
                strcmp(step->snapshot->item->path, it->item->path) == 0 &&
                backup_item_is_named(it->item, name) && !restore_is_saved(s, it->record, run))
                return true;
        }
    }
    return false;
}

/* Such a volume is no item, because no service waits for it. Nobody has given its data up. */
static bool is_lost_while_down(const struct store *s, const Skep__Volume *v)
{
    return v->n_claims > 0 && volume_is_gone(s, v) && !volume_settings_of(s, v).in_use;
}

int backup_former_check(const struct store *s, const Skep__BackupRemoveRequest *request,
                        struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct backup_items all = backup_items_find(&a, s);

    for (const struct backup_item *it = all.items; it < all.items + all.count; it++) {
        const Skep__BackupSnapshot *restored = restore_unsaved(s, it);
        bool named = backup_item_is_named(it->item, request->name);
        bool replaced = it->volume != NULL && (has_replaced(it->volume->operation, it) ||
                                               has_replaced(it->volume->last_move, it));

        if ((replaced && (named || strcmp(it->item->service, request->name) == 0)) ||
            (it->volume != NULL && names_restore(s, it, request->name)) ||
            (restored != NULL &&
             (named || strncmp(restored->run_id, request->name, strlen(request->name)) == 0)))
            return err_set(e, ERR_PRECONDITION,
                           "%.100s was restored after its last backup, so the repository does not "
                           "know its present data; run 'ctl backup run' first",
                           it->item->name);
    }
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        const char *ref = arena_printf(&a, "%s@%s", volume_name(v), v->holder->hostname);

        if (is_lost_while_down(s, v) &&
            (strcmp(volume_name(v), request->name) == 0 || strcmp(ref, request->name) == 0 ||
             strcmp(v->stack, request->name) == 0))
            return err_set(e, ERR_PRECONDITION,
                           "volume %.64s is lost, so its backups may be its only copy; to give it "
                           "up, run 'ctl volume rm %.64s' first",
                           volume_name(v), ref);
    }
    return 0;
}

static bool is_given_up(const struct backup_item *it, const Skep__BackupRemoveRequest *request)
{
    return it != NULL && it->item->type == ITEM(FOLDER) && it->service_count == 0 &&
           !request->keep && request->run_id[0] == '\0' &&
           backup_item_is_named(it->item, request->name);
}

Skep__BackupJob *backup_former_job(struct arena *a, const struct store *s,
                                   const Skep__BackupRemoveRequest *request)
{
    const struct backup_items all = backup_items_find(a, s);
    Skep__BackupJob *job = MESSAGE_NEW(a, backup_job);

    job->access = backup_repository(s) != NULL ? backup_repository(s)->access : NULL;
    job->manifest = MESSAGE_NEW(a, backup_manifest);
    job->manifest->claim = backup_claim_of(a, s);
    for (size_t i = 0; i < all.count; i++) {
        const Skep__BackupSnapshot *restored = restore_unsaved(s, &all.items[i]);
        Skep__BackupSnapshot *now = MESSAGE_NEW(a, backup_snapshot);

        now->item = all.items[i].item;
        now->source = backup_item_source(a, s, &all.items[i], &now->sent_at);
        LIST_ADD(a, job->n_snapshots, job->snapshots, now);
        if (!is_given_up(&all.items[i], request))
            LIST_ADD(a, job->n_paths, job->paths, all.items[i].item->path);
        /* Until its next backup, restored data has only the snapshots under its former name. */
        if (restored != NULL && restored->stored_path[0] != '\0')
            LIST_ADD(a, job->n_paths, job->paths, restored->stored_path);
    }
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (request->name[0] == '\0' || !is_lost_while_down(s, v))
            continue;
        Skep__BackupSnapshot *lost = MESSAGE_NEW(a, backup_snapshot);

        lost->item = MESSAGE_NEW(a, backup_item);
        lost->item->type = ITEM(VOLUME);
        lost->item->name = arena_printf(a, "%s@%s", volume_name(v), v->holder->hostname);
        lost->source = volume_backup_source(v);
        LIST_ADD(a, job->n_snapshots, job->snapshots, lost);
    }
    return job;
}

static bool is_removed(const Skep__BackupSnapshot *former, const Skep__BackupListResponse *removed)
{
    for (size_t i = 0; i < removed->n_snapshots; i++) {
        if (strcmp(removed->snapshots[i]->run_id, former->run_id) == 0 &&
            strcmp(removed->snapshots[i]->identity, former->identity) == 0)
            return true;
    }
    return false;
}

int backup_former_record(const struct store *s, const Skep__BackupRemoveRequest *request,
                         const Skep__BackupListResponse *removed, struct store_tx *tx,
                         struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__BackupRepository *stored = backup_repository(s);
    const struct backup_items all = backup_items_find(&a, s);
    bool found = false;

    if (stored == NULL)
        return err_set(e, ERR_PRECONDITION, "the cluster has no backup repository any more");
    Skep__BackupRepository *r = (Skep__BackupRepository *)message_clone_arena(&a, &stored->base);

    for (size_t i = 0; i < r->n_records; i++) {
        Skep__BackupRecord *record = r->records[i];

        if (is_given_up(backup_items_get(&all, record->item->path), request))
            record->node_id = (char *)protobuf_c_empty_string;
        if (record->former != NULL &&
            (request->keep ? backup_item_is_named(record->item, request->name)
                           : is_removed(record->former, removed))) {
            record->former = NULL;
            found = true;
        }
    }
    if (request->keep && !found)
        return err_set(e, ERR_NOT_FOUND,
                       "no backup has reported other data in %.100s; 'ctl status' names those that "
                       "have",
                       request->name);
    store_tx_update(tx, &r->base, stored->meta->version, 0);
    return 0;
}
