/* Runs the commands of restic that all operations need: reading, unlocking, listing and uploading.
 */
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/fd.h"
#include "common/json_member.h"
#include "common/text_list.h"
#include "managerd/backups/restic/internal.h"

enum {
    OUTPUT_BYTES_MAX = 192 << 20,
    LOCKS_MAX = 64,
    FORGOTTEN_MAX = 1000, /* at a time, so that they fit on a command line */
};

int operation_run(struct operation *op, struct restic_command c)
{
    if (job_is_canceled(op->cancel_fd, 0))
        return err_set(&op->result.error, ERR_CANCELED, "the operation was cancelled");
    c.access = c.access != NULL ? c.access : op->access;
    restic_free(op->restic);
    op->restic = restic_start(&c);
    restic_wait(op->restic, op->cancel_fd);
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

static bool read_entry(struct arena *a, const json_t *entry, struct stored_snapshot *ret)
{
    const char *images = restic_find_tag(entry, "images");

    *ret = (struct stored_snapshot){
        .snapshot = restic_read_snapshot(a, entry),
        .original_id = arena_strdup(a, json_member_text(entry, "original")),
        .time = arena_strdup(a, json_member_text(entry, "time")),
        .images = images != NULL ? arena_strdup(a, images) : NULL,
        .complete = restic_find_tag(entry, RESTIC_TAG_COMPLETE) != NULL,
    };
    if (ret->snapshot != NULL)
        return true;
    ret->manifest = manifest_from_tags(a, entry);
    if (ret->manifest == NULL)
        return false;
    ret->snapshot = MESSAGE_NEW(a, backup_snapshot);
    ret->snapshot->id = arena_strdup(a, json_member_text(entry, "id"));
    ret->snapshot->run_id = ret->manifest->run_id;
    ret->snapshot->item = MESSAGE_NEW(a, backup_item);
    ret->snapshot->item->path = (char *)RESTIC_MANIFEST_PATH;
    return restic_is_id(ret->snapshot->id);
}

struct stored_list stored_list_from_json(struct arena *a, const json_t *entries)
{
    struct stored_list list = { arena_array(a, json_array_size(entries) + 1, sizeof(*list.items)),
                                0 };

    for (size_t i = 0; i < json_array_size(entries); i++)
        list.count += read_entry(a, json_array_get(entries, i), &list.items[list.count]);
    return list;
}

/* Without a cache, restic fetches each snapshot by itself. But it skips one whose cached copy is
 * damaged, so what is removed or counted is decided without. */
static const char *listing_cache(const struct operation *op)
{
    if (op->job == NULL || (op->job->step->action != SKEP__BACKUP_STEP__ACTION__PREPARE &&
                            op->job->step->action != SKEP__BACKUP_STEP__ACTION__CHECK))
        return NULL;
    return op->cache;
}

int operation_list(struct operation *op, bool with_lock)
{
    const struct restic_command c = {
        .args = RESTIC_ARGS("snapshots", "--json", "--host", RESTIC_HOST,
                            with_lock ? NULL : "--no-lock"),
        .cache = listing_cache(op),
        .output_max = OUTPUT_BYTES_MAX,
        .stall_ms = BRIEF_STALL_MS,
    };
    int rc = with_lock ? operation_run_locked(op, c) : operation_run(op, c);

    if (rc < 0)
        return rc;
    json_auto_t *entries = json_loads(operation_output(op), 0, NULL);

    if (!json_is_array(entries))
        return err_set(&op->result.error, ERR_PROTO, "restic has printed no list of snapshots");
    op->result.stored = stored_list_from_json(&op->arena, entries);
    return 0;
}

int operation_catalog(struct operation *op, const Skep__BackupClaim *claim, bool with_lock,
                      struct catalog **ret)
{
    int rc = operation_list(op, with_lock);

    if (rc < 0)
        return rc;
    *ret = catalog_read(&op->arena, op->result.stored, clock_wall_ns());
    catalog_view(&op->arena, *ret, claim);
    return 0;
}

int operation_forget(struct operation *op, char *const *ids, size_t count)
{
    int rc = 0;

    for (size_t first = 0; rc == 0 && first < count; first += FORGOTTEN_MAX) {
        const char *args[FORGOTTEN_MAX + 2] = { "forget" };

        for (size_t i = first; i < MIN(count, first + FORGOTTEN_MAX); i++)
            args[1 + i - first] = ids[i];
        rc = operation_run_locked(op, (struct restic_command){ .args = args });
    }
    return rc;
}

int operation_upload(struct operation *op, const char *const *args, const struct buf *data,
                     struct restic_summary *ret)
{
    CLEANUP_CLOSE int fd = memfd_create("upload", MFD_CLOEXEC);
    const struct restic_command c = { .args = args, .input_fd = &fd };

    if (fd < 0 || !fd_write_all(fd, data->data, data->size) || lseek(fd, 0, SEEK_SET) < 0)
        return err_errno(&op->result.error, errno, "cannot hold an upload in memory");
    int rc = operation_run_locked(op, c);

    return rc < 0 ? rc : restic_read_summary(operation_output(op), ret, &op->result.error);
}
