/* Uploads and reads the cluster's state. The nodes' key opens every snapshot, so the state is a
 * sealed file (sealed.c), "SKEPSTA1", with the store's version and its snapshot. */
#include <endian.h>
#include <string.h>

#include "common/utf8.h"
#include "managerd/backups/restic/internal.h"

#define MAGIC "SKEPSTA1"

enum {
    STATE_BYTES_MAX = 1 << 30,
    PIECE_BYTES = 256 << 10,
    MARKS_BYTES_MAX = 64 << 10,
    PASSWORD_LISTS_MAX = 8, /* each password takes a fraction of a second */
};

/* A state lists its images in a tag, for the retention. */
void operation_take_state(struct operation *op, const struct store *store)
{
    CLEANUP_BUF struct buf marks = BUF_INIT(MARKS_BYTES_MAX);

    op->content = store_snapshot_take(store);
    op->job->step->snapshot->cluster_id = arena_strdup(&op->arena, store_cluster(store)->id);
    for (const ProtobufCMessage *o = store_first(store, SKEP__KIND__KIND_IMAGE); o != NULL;
         o = store_next(store, o)) {
        if (buf_printf(&marks, "%s.",
                       utf8_tail(((const Skep__Image *)o)->reference, RETENTION_MARK_CHARS)) < 0)
            return;
    }
    op->images = arena_strdup(&op->arena, buf_str(&marks));
}

static bool pack(struct operation *op, struct buf *file)
{
    if (!sealed_begin(file, MAGIC, store_snapshot_version(op->content)))
        return false;
    for (uint8_t *room; (room = buf_reserve(file, PIECE_BYTES)) != NULL;) {
        size_t size = store_snapshot_next(op->content, room, PIECE_BYTES);

        if (size == 0)
            return sealed_end(file, op->access->password);
        buf_commit(file, size);
    }
    return false;
}

int operation_upload_state(struct operation *op)
{
    CLEANUP_BUF struct buf file = BUF_INIT(STATE_BYTES_MAX);
    Skep__BackupSnapshot *snapshot = op->job->step->snapshot;
    const struct restic_upload upload = { .from_input = true, .number = op->job->step->attempts };
    struct arena *a = &op->arena;
    struct restic_summary summary;

    if (!pack(op, &file))
        return err_set(&op->result.error, ERR_TOO_BIG,
                       "the cluster's state is larger than %d MiB; use `ctl backup export-state`",
                       STATE_BYTES_MAX >> 20);
    snapshot->size_bytes = file.size;
    const char *const *args = restic_join_args(
        a, restic_backup_args(a, snapshot, upload),
        RESTIC_ARGS(op->images != NULL ? arena_printf(a, "--tag=images=%s", op->images) : NULL));
    int rc = operation_upload(op, args, &file, &summary);

    if (rc != 0)
        return rc;
    snapshot->id = arena_strdup(a, summary.snapshot_id);
    op->status.added_bytes = summary.added_bytes;
    op->status.snapshots = &op->job->step->snapshot;
    op->status.n_snapshots = 1;
    return 0;
}

/* ---- reading ---- */

static bool same_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}

static int open_with_former_password(struct operation *op, ProtobufCBinaryData file, uint8_t *body)
{
    ProtobufCBinaryData last = { 0 };
    struct catalog *c = NULL;
    size_t tried = 0;
    int rc = operation_catalog(op, NULL, false, &c);

    if (rc != 0)
        return rc;
    for (size_t i = 0;
         i < c->backup_count && tried < PASSWORD_LISTS_MAX && !job_is_canceled(op->cancel_fd, 0);
         i++) {
        const ProtobufCBinaryData sealed = c->backups[i].m.claim->sealed_passwords;

        if (sealed.len == 0 || same_bytes(sealed, last))
            continue;
        last = sealed;
        tried++;
        for (char **p = passwords_open(&op->arena, sealed, op->access->password); *p != NULL; p++) {
            if (sealed_open(file, *p, body))
                return 0;
        }
    }
    return err_set(
        &op->result.error, ERR_UNAUTHENTICATED,
        "the state in snapshot %.8s opens only with the password that the cluster had; "
        "give that one, and first add it with 'restic key add' if the repository lacks it",
        op->snapshot_id);
}

static int load(struct operation *op, ProtobufCBinaryData file, const uint8_t *body)
{
    struct store_loader *loader = store_loader_new();
    struct err *e = &op->result.error;
    struct sealed_header h;

    memcpy(&h, file.data, sizeof(h));
    op->state = store_new();
    int rc = store_loader_feed(loader, body, sealed_body_size(file), e);

    if (rc == 0)
        rc = store_loader_finish(loader, le64toh(h.version), op->state, e);
    store_loader_free(loader);
    if (rc < 0)
        return err_wrap(e, rc, "the state in snapshot %.8s", op->snapshot_id);
    op->result.state = op->state;
    return 0;
}

int operation_read_state(struct operation *op)
{
    const char *path = restic_input_path(&op->arena, RESTIC_STATE_PATH);
    const struct restic_command c = { .args = RESTIC_ARGS("dump", "--no-lock", "--",
                                                          op->snapshot_id, path),
                                      .output_max = STATE_BYTES_MAX,
                                      .stall_ms = BRIEF_STALL_MS };
    int rc = operation_run(op, c);

    if (rc < 0)
        return rc;
    /* A further command would free its output. */
    struct restic *dump = TAKE_PTR(op->restic);
    const ProtobufCBinaryData file = { restic_output(dump)->size, restic_output(dump)->data };

    if (sealed_is_file(file, MAGIC)) {
        CLEANUP_FREE uint8_t *body = xmalloc(sealed_body_size(file) + 1);

        if (!sealed_open(file, op->access->password, body))
            rc = open_with_former_password(op, file, body);
        if (rc == 0)
            rc = load(op, file, body);
    } else {
        rc = err_set(&op->result.error, ERR_CORRUPT,
                     "snapshot %.8s holds no state that this version of Skep can read",
                     op->snapshot_id);
    }
    restic_free(dump);
    return rc;
}
