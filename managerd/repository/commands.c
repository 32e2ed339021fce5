/* Runs the commands of restic that all operations need: reading, listing and unlocking. */
#include <string.h>

#include "common/json_member.h"
#include "common/text_list.h"
#include "managerd/repository/internal.h"

enum { OUTPUT_BYTES_MAX = 64 << 20, LOCKS_MAX = 64 };

int operation_run(struct operation *op, struct restic_command c)
{
    if (op->cancelled)
        return err_set(&op->result.error, ERR_CANCELED, "the operation was cancelled");
    c.access = c.access != NULL ? c.access : op->access;
    restic_free(op->restic);
    op->restic = restic_start(&c);
    while (!restic_poll(op->restic, RESTIC_POLL_MS)) {
        if (op->cancelled)
            restic_cancel(op->restic);
    }
    return restic_result(op->restic, &op->result.error);
}

int operation_read(struct operation *op, const char *const *args)
{
    const struct restic_command c = { .args = restic_join_args(&op->arena, args,
                                                               RESTIC_ARGS("--no-lock")),
                                      .output_max = OUTPUT_BYTES_MAX,
                                      .stall_ms = BRIEF_STALL_MS };

    return operation_run(op, c);
}

const char *operation_output(const struct operation *op)
{
    return buf_str(restic_output(op->restic));
}

/* ---- locks ---- */

static bool has_only_interrupted_locks(struct operation *op)
{
    size_t count = 0;

    if (op->job == NULL || op->job->n_interrupted_hosts == 0 ||
        operation_read(op, RESTIC_ARGS("list", "locks")) < 0)
        return false;
    char *rest = arena_strdup(&op->arena, operation_output(op));

    for (const char *id; (id = strsep(&rest, "\n")) != NULL;) {
        if (!restic_is_id(id))
            continue;
        if (++count > LOCKS_MAX || operation_read(op, RESTIC_ARGS("cat", "lock", id)) < 0)
            return false;
        json_auto_t *lock = json_loads(operation_output(op), 0, NULL);

        if (!text_list_has(op->job->interrupted_hosts, op->job->n_interrupted_hosts,
                           json_member_text(lock, "hostname")))
            return false;
    }
    return count > 0;
}

/* restic removes either the stale locks or all of them. */
int operation_remove_locks(struct operation *op)
{
    struct restic_command c = { .args = RESTIC_ARGS("unlock"), .stall_ms = BRIEF_STALL_MS };
    int rc = operation_run(op, c);

    if (rc < 0 || !has_only_interrupted_locks(op))
        return rc;
    c.args = RESTIC_ARGS("unlock", "--remove-all");
    return operation_run(op, c);
}

int operation_run_locked(struct operation *op, struct restic_command c)
{
    int rc = operation_run(op, c);

    if (rc != -ERR_BUSY)
        return rc;
    rc = operation_remove_locks(op);
    return rc < 0 ? rc : operation_run(op, c);
}

/* ---- snapshots ---- */

static int compare_listed(const void *a, const void *b)
{
    const Skep__BackupSnapshot *x = ((const struct listed *)a)->snapshot;
    const Skep__BackupSnapshot *y = ((const struct listed *)b)->snapshot;

    if (x->taken_at != y->taken_at)
        return x->taken_at > y->taken_at ? -1 : 1;
    return strcmp(x->item->path, y->item->path);
}

static const char *copy_tag(struct arena *a, const json_t *entry, const char *name)
{
    const char *value = restic_find_tag(entry, name);

    return value != NULL ? arena_strdup(a, value) : NULL;
}

int operation_list(struct operation *op, struct listing *ret)
{
    struct arena *a = &op->arena;
    int rc = operation_read(op, RESTIC_ARGS("snapshots", "--json", "--host", RESTIC_HOST));

    if (rc < 0)
        return rc;
    json_auto_t *entries = json_loads(operation_output(op), 0, NULL);

    if (!json_is_array(entries))
        return err_set(&op->result.error, ERR_PROTO, "restic has printed no list of snapshots");
    *ret = (struct listing){ .all = arena_array(a, json_array_size(entries), sizeof(*ret->all)) };
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        Skep__BackupSnapshot *snapshot = restic_read_snapshot(a, entry);

        if (snapshot == NULL)
            continue;
        ret->all[ret->count++] = (struct listed){
            .snapshot = snapshot,
            .first_id = arena_strdup(a, json_member_text(entry, "original")),
            .complete = restic_find_tag(entry, RESTIC_TAG_COMPLETE) != NULL,
            .cluster_id = copy_tag(a, entry, "cluster"),
            .images = copy_tag(a, entry, "images"),
        };
    }
    qsort(ret->all, ret->count, sizeof(*ret->all), compare_listed);
    return 0;
}

int operation_list_complete(struct operation *op)
{
    const struct listed *last = NULL;
    struct listing l = { 0 };
    int rc = operation_list(op, &l);

    op->result.snapshots = arena_array(&op->arena, l.count, sizeof(*op->result.snapshots));
    for (size_t i = 0; i < l.count; i++) {
        /* Tagging that was interrupted and repeated leaves a snapshot twice. */
        if (!l.all[i].complete || (last != NULL && compare_listed(last, &l.all[i]) == 0))
            continue;
        last = &l.all[i];
        op->result.snapshots[op->result.snapshot_count++] = last->snapshot;
    }
    return rc;
}

const struct listed *listing_newest_state(const struct listing *l)
{
    for (size_t i = 0; i < l->count; i++) {
        if (l->all[i].complete && l->all[i].snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__STATE)
            return &l->all[i];
    }
    return NULL;
}
