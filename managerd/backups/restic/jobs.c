/* Does the leader's steps of a run, and operators' removals. Each can be interrupted and repeated.
 */
#include <string.h>

#include "common/folder.h"
#include "common/text_match.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/restore_data.h"
#include "managerd/backups/restic/internal.h"

static int check_identity(struct operation *op, const struct catalog *c)
{
    const Skep__BackupManifest *owner = catalog_owner(c);

    /* That saves a run of restic. A copy in the original's place fails for the nodes' key. */
    if (owner != NULL && strcmp(owner->repository_id, op->access->repository_id) == 0)
        return 0;
    int rc = operation_read(op, RESTIC_ARGS("cat", "config"));

    return rc < 0 ? rc : restic_check_config(operation_output(op), op->access, &op->result.error);
}

/* Lists a repository that the job's cluster is about to change. */
static int read_own(struct operation *op, const Skep__BackupJob *job, bool with_lock,
                    struct catalog **ret)
{
    int rc = operation_catalog(op, job->manifest->claim, with_lock, ret);

    if (rc == 0)
        rc = check_identity(op, *ret);
    return rc != 0 ? rc : catalog_check_owner(*ret, job->manifest->claim, &op->result.error);
}

/* Lists the snapshots that a drill may use, newest first. That needs no lock. */
static int prepare_drill(struct operation *op, const Skep__BackupSnapshot *wish)
{
    struct catalog *c = NULL;
    size_t i = 0;
    int rc = operation_catalog(op, op->job->manifest->claim, false, &c);

    if (rc != 0 ||
        (rc = catalog_choose(c, wish->run_id, wish->taken_at, &i, &op->result.error)) < 0)
        return rc;
    op->status.snapshots = c->snapshots + i;
    while (i < c->snapshot_count && text_begins(c->snapshots[i++]->run_id, wish->run_id))
        op->status.n_snapshots++;
    return 0;
}

static int prepare(struct operation *op)
{
    struct catalog *c = NULL;
    int rc = read_own(op, op->job, true, &c);

    if (rc == 0 && op->job->manifest->repository_id[0] != '\0')
        rc = operation_announce(op, c);
    if (rc != 0)
        return rc;
    op->status.sequence = c->last_sequence + 1;
    for (size_t i = 0; i < op->job->n_paths; i++) {
        const struct restore_range all = { c->snapshots, c->snapshot_count };

        if (restore_newest(all, op->job->paths[i]) == NULL)
            LIST_ADD(&op->arena, op->status.n_missing_paths, op->status.missing_paths,
                     op->job->paths[i]);
    }
    return op->job->n_interrupted_hosts == 0 ? 0 : operation_remove_locks(op);
}

/* ---- completing ---- */

/* Gives the uploads their present ids, and lists those that lack the tag. */
static int find_uploads(struct operation *op, const struct catalog *c, const char ***ret_untagged)
{
    const Skep__BackupManifest *m = op->job->manifest;
    const char **untagged = arena_array(&op->arena, m->n_snapshots + 1, sizeof(char *));

    for (size_t i = 0, count = 0; i < m->n_snapshots; i++) {
        Skep__BackupSnapshot *upload = m->snapshots[i];
        const struct stored_snapshot *found = catalog_uploaded(c, upload);

        if (found == NULL)
            return err_set(&op->result.error, ERR_IO,
                           "snapshot %.8s of %.150s is missing; run the backup again", upload->id,
                           upload->item->path);
        upload->id = found->snapshot->id;
        if (!found->complete)
            untagged[count++] = upload->id;
    }
    *ret_untagged = untagged;
    return 0;
}

/* Only the uploads of 0.4.0 lack the tag. With a manifest they need it just for plain restic. */
static int add_tags(struct operation *op, struct catalog **c)
{
    const char **untagged = NULL;
    int rc = find_uploads(op, *c, &untagged);

    if (rc != 0 || untagged[0] == NULL)
        return rc;
    const char *const *args = RESTIC_ARGS("tag", "--add", RESTIC_TAG_COMPLETE);
    bool is_needed = op->job->manifest->sequence == 0;

    rc = operation_run_locked(
        op, (struct restic_command){ .args = restic_join_args(&op->arena, args, untagged) });
    if (rc == 0 || !is_needed)
        rc = read_own(op, op->job, false, c);
    if (rc == 0)
        rc = find_uploads(op, *c, &untagged);
    /* restic exits with 0 also if it has skipped a snapshot. */
    if (rc == 0 && is_needed && untagged[0] != NULL)
        return err_set(&op->result.error, ERR_IO,
                       "snapshot %.8s cannot be marked as complete; run the backup again",
                       untagged[0]);
    return rc;
}

/* What cannot be removed now is left to the next prune. */
static void forget_failed_uploads(struct operation *op, const struct catalog *c)
{
    const struct removal failed = retention_failed_uploads(&op->arena, c, op->job->manifest);

    if (operation_forget(op, failed.ids, failed.id_count) < 0)
        op->result.error = (struct err){ 0 };
}

static int complete(struct operation *op)
{
    const Skep__BackupManifest *m = op->job->manifest;
    struct catalog *c = NULL;
    int rc = read_own(op, op->job, false, &c);

    if (rc == 0)
        rc = add_tags(op, &c);
    if (rc != 0)
        return rc;
    if (m->sequence != 0) {
        const struct catalog_backup *earlier = catalog_backup(c, m->run_id);

        m = backup_identify(&op->arena, c, op->job, &op->status.formers);
        op->status.n_formers = m->n_snapshots;
        if (earlier == NULL || earlier->manifest_id == NULL)
            rc = operation_add_manifest(op, c, m);
        if (rc == 0)
            forget_failed_uploads(op, c);
    }
    op->status.snapshots = m->snapshots;
    op->status.n_snapshots = m->n_snapshots;
    return rc;
}

/* ---- removing and checking ---- */

/* restic removes the snapshots of one command in any order. */
static int forget(struct operation *op, const struct removal *r)
{
    size_t count = r->id_count - r->manifest_count;
    int rc = operation_forget(op, r->ids, count);

    return rc < 0 || r->manifest_count == 0
               ? rc
               : operation_forget(op, r->ids + count, r->manifest_count);
}

static int prune(struct operation *op)
{
    const struct restic_command command = { .args =
                                                RESTIC_ARGS("prune", "--quiet", "--cleanup-cache"),
                                            .cache = op->cache };
    struct catalog *c = NULL;
    int rc = read_own(op, op->job, false, &c);

    if (rc != 0)
        return rc;
    const struct removal removal = retention_apply(&op->arena, c, op->job);

    rc = forget(op, &removal);
    if (rc == 0)
        rc = operation_run_locked(op, command);
    if (rc == -ERR_PERMISSION)
        return err_set(&op->result.error, rc,
                       "the storage refuses to remove old backups; check its permissions, or run "
                       "'ctl backup configure --keep all' if it is append-only");
    return rc;
}

int operation_remove(struct operation *op)
{
    const Skep__BackupJob *job = op->removal_job;
    const struct removal_query q = { op->removal, job };
    struct removal removal = { 0 };
    struct catalog *c = NULL;
    int rc = read_own(op, job, false, &c);

    if (rc == 0)
        rc = retention_remove(&op->arena, c, &q, &removal, &op->result.error);
    op->result.snapshots = removal.snapshots;
    op->result.snapshot_count = removal.snapshot_count;
    return rc != 0 || op->removal->dry_run ? rc : forget(op, &removal);
}

static int check(struct operation *op)
{
    struct catalog *c = NULL;
    int rc = operation_catalog(op, op->job->manifest->claim, false, &c);

    if (rc != 0)
        return rc;
    /* restic refuses to take a sample of an empty repository. It makes a temporary cache inside
     * this one; without any it would fetch each folder by itself. */
    const struct restic_command command = {
        .args =
            RESTIC_ARGS("check", "--quiet", c->stored.count > 0 ? "--read-data-subset=1G" : NULL),
        .cache = op->cache,
    };

    rc = folder_make(op->cache, 0700, &op->result.error);
    if (rc == 0)
        rc = operation_run_locked(op, command);
    for (size_t i = 0; rc == 0 && i < c->snapshot_count; i++) {
        if (c->snapshots[i]->item->type == SKEP__BACKUP_ITEM__TYPE__STATE) {
            op->snapshot_id = c->snapshots[i]->id;
            return operation_read_state(op);
        }
    }
    return rc;
}

int operation_do_job(struct operation *op)
{
    switch ((int)op->job->step->action) {
    case SKEP__BACKUP_STEP__ACTION__PREPARE:
        return op->job->step->snapshot != NULL ? prepare_drill(op, op->job->step->snapshot)
                                               : prepare(op);
    case SKEP__BACKUP_STEP__ACTION__UPLOAD:
        return operation_upload_state(op);
    case SKEP__BACKUP_STEP__ACTION__COMPLETE:
        return complete(op);
    case SKEP__BACKUP_STEP__ACTION__PRUNE:
        return prune(op);
    case SKEP__BACKUP_STEP__ACTION__CHECK:
        return check(op);
    default:
        return err_set(&op->result.error, ERR_UNSUPPORTED, "this step needs a node");
    }
}
