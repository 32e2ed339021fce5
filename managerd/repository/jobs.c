/* Does the leader's steps of a run. Each can be interrupted and repeated. */
#include <string.h>

#include "common/text_list.h"
#include "managerd/repository/internal.h"

enum { FORGOTTEN_MAX = 1000 }; /* by id in one run, so that they fit on a command line */

/* The lock of this command shows that the repository can be written. */
static int check_identity(struct operation *op)
{
    const struct restic_command c = { .args = RESTIC_ARGS("cat", "config"),
                                      .stall_ms = BRIEF_STALL_MS };
    int rc = operation_run_locked(op, c);

    return rc < 0 ? rc : restic_check_config(operation_output(op), op->access, &op->result.error);
}

static int prepare(struct operation *op)
{
    int rc = check_identity(op);

    return rc < 0 || op->job->n_interrupted_hosts == 0 ? rc : operation_remove_locks(op);
}

static char *find_completed_id(const struct listing *l, const Skep__BackupSnapshot *uploaded)
{
    for (size_t i = 0; i < l->count; i++) {
        const struct listed *s = &l->all[i];

        if (s->complete && strncmp(s->first_id, uploaded->id, strlen(uploaded->id)) == 0 &&
            strcmp(s->snapshot->item->path, uploaded->item->path) == 0)
            return s->snapshot->id;
    }
    return NULL;
}

static int complete(struct operation *op)
{
    const Skep__BackupJob *job = op->job;
    const char **ids = arena_array(&op->arena, job->n_snapshots + 1, sizeof(*ids));
    struct listing l = { 0 };

    if (job->n_snapshots == 0)
        return 0; /* without ids, restic would tag every snapshot */
    for (size_t i = 0; i < job->n_snapshots; i++) {
        ids[i] = job->snapshots[i]->id;
        if (!restic_is_id(ids[i]))
            return err_set(&op->result.error, ERR_INVALID, "the upload of %s has named no snapshot",
                           job->snapshots[i]->item->path);
    }
    const struct restic_command c = {
        .args = restic_join_args(&op->arena, RESTIC_ARGS("tag", "--add", RESTIC_TAG_COMPLETE), ids)
    };
    int rc = operation_run_locked(op, c);

    /* restic exits with 0 also if it has skipped a snapshot. */
    if (rc == 0)
        rc = operation_list(op, &l);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < job->n_snapshots; i++) {
        char *id = find_completed_id(&l, job->snapshots[i]);

        if (id == NULL)
            return err_set(&op->result.error, ERR_IO,
                           "snapshot %.8s of %s is missing or cannot be marked as complete; run "
                           "the backup again",
                           ids[i], job->snapshots[i]->item->path);
        job->snapshots[i]->id = id;
    }
    op->result.snapshots = job->snapshots;
    op->result.snapshot_count = job->n_snapshots;
    return 0;
}

/* The last day is kept whole, because its newest backup may already hold the accident. */
static int apply_retention(struct operation *op)
{
    struct arena *a = &op->arena;
    char *rest = arena_strdup(a, op->job->keep);
    const char *const *args =
        RESTIC_ARGS("forget", "--quiet", "--host", RESTIC_HOST, "--tag", RESTIC_TAG_COMPLETE,
                    "--group-by=paths", "--keep-last=1", "--keep-within=1d");

    for (const char *rule; (rule = strsep(&rest, ",")) != NULL;)
        args = restic_join_args(a, args, RESTIC_ARGS(arena_printf(a, "--keep-%s", rule)));
    return operation_run_locked(op, (struct restic_command){ .args = args });
}

static bool is_obsolete(const Skep__BackupJob *job, const struct listing *l, const struct listed *s)
{
    const Skep__BackupItem *item = s->snapshot->item;

    if (!s->complete)
        return true;
    return item->type == SKEP__BACKUP_ITEM__TYPE__IMAGE &&
           !text_list_has(job->paths, job->n_paths, item->path) &&
           !listing_needs_image(l, item->name);
}

static int forget_obsolete(struct operation *op)
{
    const char *args[FORGOTTEN_MAX + 2] = { "forget" };
    size_t count = 0;
    struct listing l = { 0 };
    int rc = operation_list(op, &l);

    for (size_t i = 0; i < l.count && count < FORGOTTEN_MAX; i++) {
        if (is_obsolete(op->job, &l, &l.all[i]))
            args[++count] = l.all[i].snapshot->id;
    }
    return count == 0 ? rc : operation_run_locked(op, (struct restic_command){ .args = args });
}

static int prune(struct operation *op)
{
    const struct restic_command c = { .args = RESTIC_ARGS("prune", "--quiet", "--cleanup-cache"),
                                      .cache = op->cache };
    int rc = check_identity(op);

    if (rc == 0)
        rc = apply_retention(op);
    if (rc == 0)
        rc = forget_obsolete(op);
    return rc < 0 ? rc : operation_run_locked(op, c);
}

static int check(struct operation *op)
{
    struct listing l = { 0 };
    int rc = operation_list(op, &l);
    const struct listed *state = listing_newest_state(&l);
    /* restic refuses to take a sample of an empty repository. */
    const struct restic_command c = {
        .args = RESTIC_ARGS("check", "--quiet", l.count > 0 ? "--read-data-subset=1G" : NULL)
    };

    if (rc == 0)
        rc = operation_run_locked(op, c);
    if (rc < 0 || state == NULL)
        return rc;
    op->snapshot_id = state->snapshot->id;
    return operation_read_state(op);
}

int operation_do_job(struct operation *op)
{
    switch ((int)op->job->step->action) {
    case SKEP__BACKUP_STEP__ACTION__PREPARE:
        return prepare(op);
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
