/* Describes a backup for its manifest: what it has, what it lacks, and what was serving. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/text_list.h"
#include "common/utf8.h"
#include "managerd/backups/core/hostnames.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/restore_data.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

/* The manifest has to fit on restic's command line. */
enum { REVISIONS_BYTES_MAX = 200 << 10, STACKS_MAX = 1000 };

/* A replica's volume may have begun anew on another node. A restore must count there too, or an
 * earlier one onto that node would be taken for the last. */
static bool is_same_place(const Skep__BackupStep *step, const Skep__BackupStep *upload)
{
    const Skep__BackupItem *restored = step->snapshot->item, *item = upload->snapshot->item;

    return strcmp(restored->name, item->name) == 0 &&
           (strcmp(step->node_id, upload->node_id) == 0 ||
            (item->type == ITEM(VOLUME) && item->slot != 0 && restored->slot == item->slot &&
             strcmp(restored->service, item->service) == 0));
}

/* Tells whether the service still has the volume that the step has restored. */
static bool is_still_claimed(const struct store *s, const Skep__BackupStep *step,
                             const char *service)
{
    for (const Skep__Volume *v = volume_first_named(s, step->snapshot->item->name); v != NULL;
         v = volume_next_named(s, v)) {
        for (size_t i = 0; strcmp(volume_backup_source(v), step->copy_id) == 0 && i < v->n_claims;
             i++) {
            if (strcmp(v->claims[i]->service, service) == 0 &&
                volume_claimant(s, v, v->claims[i]) != NULL)
                return true;
        }
    }
    return false;
}

/* Services count by their names, because `down` and `up` give them other ids. */
static bool has_brought(const struct store *store, const Skep__BackupStep *step,
                        const Skep__BackupStep *upload)
{
    const Skep__BackupSnapshot *s = upload->snapshot;

    /* A recovery has told the operator to load the dump. */
    if (step->action == ACTION(FETCH) && step->snapshot->item->type == ITEM(DUMP))
        return strcmp(step->snapshot->item->path, s->item->path) == 0;
    if (step->action != ACTION(ACTIVATE) || step->state != STATE(DONE))
        return false;
    if (s->item->type == ITEM(DUMP))
        return is_still_claimed(store, step, s->item->name);
    if (step->snapshot->item->type != s->item->type)
        return false;
    return strcmp(step->copy_id, s->source) == 0 || is_same_place(step, upload);
}

/* Runs are forgotten by type, so an old one can outlast a later restore of the same item. It must
 * not count as the last one again, or the next backup would take its data to be back. */
static bool may_be_outdated(const struct store *s, const Skep__BackupRun *restore, const char *path)
{
    size_t later = 0;

    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN)
        later += run->type >= RUN(RESTORE) && run->meta->version > restore->meta->version;
    return later >= BACKUP_RUNS_KEPT &&
           restore_is_saved(s, backup_record_find(backup_repository(s), path), restore);
}

Skep__BackupSnapshot *backup_last_restored(struct arena *a, const struct store *s,
                                           const Skep__BackupStep *upload, const char *only_id)
{
    const Skep__BackupRun *last = NULL;
    const Skep__BackupStep *found = NULL;
    char *found_id = NULL;

    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        for (size_t i = 0; run->type >= RUN(RESTORE) && run->drill == NULL && i < run->n_steps;
             i++) {
            char *id = run->steps[i]->copy_id[0] != '\0' ? run->steps[i]->copy_id : run->id;

            if ((last == NULL || run->meta->version > last->meta->version) &&
                (only_id == NULL || strcmp(id, only_id) == 0) &&
                has_brought(s, run->steps[i], upload)) {
                last = run;
                found = run->steps[i];
                found_id = id;
            }
        }
    }
    if (found == NULL ||
        (only_id == NULL && may_be_outdated(s, last, upload->snapshot->item->path)))
        return NULL;
    Skep__BackupSnapshot *restored = arena_dup(a, found->snapshot, sizeof(*restored));

    restored->restore_id = found_id;
    /* A restored volume has the copy's id as its mark. */
    if (restored->item->type == ITEM(VOLUME))
        restored->source = found->copy_id;
    return restored;
}

static void add_upload(struct arena *a, const struct store *s, const Skep__BackupStep *step,
                       Skep__BackupJob *job)
{
    Skep__BackupManifest *m = job->manifest;
    Skep__BackupSnapshot *snapshot = arena_dup(a, step->snapshot, sizeof(*snapshot));
    Skep__BackupSnapshot *restored = backup_last_restored(a, s, step, snapshot->restore_id);

    if (restored != NULL)
        LIST_ADD(a, job->n_snapshots, job->snapshots, restored);
    snapshot->replica_hostname = (char *)backup_replica_hostname(s, snapshot->item);
    m->sequence = snapshot->sequence;
    LIST_ADD(a, m->n_snapshots, m->snapshots, snapshot);
}

static void add_failure(struct arena *a, const Skep__BackupStep *step, Skep__BackupManifest *m)
{
    enum { REASON_BYTES_MAX = 200 };
    Skep__BackupGap *gap = MESSAGE_NEW(a, backup_gap);

    gap->item = step->snapshot->item;
    gap->reason =
        arena_printf(a, "%.*s", (int)utf8_head(step->error, REASON_BYTES_MAX), step->error);
    gap->intended = step->state == STATE(SKIPPED);
    LIST_ADD(a, m->n_gaps, m->gaps, gap);
}

static bool concerns(const Skep__BackupRun *run, const Skep__Service *service)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == ACTION(UPLOAD) && step->snapshot->item->type != ITEM(IMAGE) &&
            (backup_service_concerns(service->spec, step->snapshot->item) ||
             text_list_has(step->service_ids, step->n_service_ids, service->id)))
            return true;
    }
    return false;
}

static void add_services(struct arena *a, const struct store *s, const Skep__BackupRun *run,
                         Skep__BackupManifest *m, bool stacks)
{
    size_t bytes = 0;

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        const char *stack = compose_label(service->spec, STACK_LABEL);

        if (drill_owns(s, object_name(&service->base)))
            continue;
        if (stacks && stack != NULL && volume_name_valid(stack) && m->n_stacks < STACKS_MAX &&
            !text_list_has(m->stacks, m->n_stacks, stack))
            LIST_ADD(a, m->n_stacks, m->stacks, (char *)stack);
        if (bytes > REVISIONS_BYTES_MAX || !concerns(run, service))
            continue;
        Skep__BackupRevision *revision = backup_revision_of(a, s, service);

        bytes += skep__backup_revision__get_packed_size(revision);
        if (bytes <= REVISIONS_BYTES_MAX)
            LIST_ADD(a, m->n_revisions, m->revisions, revision);
    }
}

void backups_describe(struct arena *a, const struct store *s, Skep__BackupJob *job, bool stacks)
{
    const Skep__BackupRun *run =
        (const Skep__BackupRun *)store_get(s, SKEP__KIND__KIND_BACKUP_RUN, job->manifest->run_id);

    if (run == NULL)
        return;
    const struct backup_items all = backup_items_find(a, s);
    const struct backup_gaps gaps = backup_gaps_find(a, s, &all);
    Skep__BackupManifest *m = job->manifest;

    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == ACTION(UPLOAD) && step->state == STATE(DONE))
            add_upload(a, s, step, job);
        else if (step->action == ACTION(UPLOAD) && step->error[0] != '\0')
            add_failure(a, step, m);
    }
    for (size_t i = 0; i < run->n_gaps; i++)
        LIST_ADD(a, m->n_gaps, m->gaps, run->gaps[i]);
    for (size_t i = 0; i < gaps.count; i++) {
        if (gaps.items[i]->intended)
            LIST_ADD(a, m->n_gaps, m->gaps, gaps.items[i]);
    }
    add_services(a, s, run, m, stacks);
}
