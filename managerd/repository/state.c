/* Uploads and reads the cluster's state. The nodes' key opens every snapshot, so the state is also
 * sealed with a key that follows from the user's password and the salt.
 *
 *   file := "SKEPSTA1", the store's version (8, little endian), salt (32), its snapshot, tag (16)
 */
#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/random.h"
#include "common/tls/password.h"
#include "common/utf8.h"
#include "managerd/repository/internal.h"

#define MAGIC "SKEPSTA1"

enum {
    STATE_BYTES_MAX = 1 << 30,
    PIECE_BYTES = 256 << 10,
    MARK_CHARS = 8,
    MARKS_BYTES_MAX = 64 << 10
};

struct header {
    char magic[8];
    uint64_t version;
    uint8_t salt[32];
};

/* A state lists its images in a tag, by the ends of their digests. A collision or a missing tag
 * only keeps an image for longer. */
void operation_take_state(struct operation *op, const struct store *store)
{
    CLEANUP_BUF struct buf marks = BUF_INIT(MARKS_BYTES_MAX);

    op->content = store_snapshot_take(store);
    op->cluster_id = arena_strdup(&op->arena, store_cluster(store)->id);
    for (const ProtobufCMessage *o = store_first(store, SKEP__KIND__KIND_IMAGE); o != NULL;
         o = store_next(store, o)) {
        if (buf_printf(&marks, "%s.", utf8_tail(((const Skep__Image *)o)->reference, MARK_CHARS)) <
            0)
            return;
    }
    op->images = arena_strdup(&op->arena, buf_str(&marks));
}

bool listing_needs_image(const struct listing *l, const char *reference)
{
    for (size_t i = 0; i < l->count; i++) {
        const struct listed *s = &l->all[i];

        if (s->complete && s->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__STATE &&
            (s->images == NULL || strstr(s->images, utf8_tail(reference, MARK_CHARS)) != NULL))
            return true;
    }
    return false;
}

/* Seals or opens a file in place. Each key is used once, so the nonce can be constant. */
static bool apply_cipher(const struct buf *file, const char *password, bool seal)
{
    static const uint8_t nonce[AEAD_NONCE_BYTES];
    const struct header *h = (const void *)file->data;
    uint8_t *body = file->data + sizeof(*h);
    size_t size = file->size - sizeof(*h) - AEAD_TAG_BYTES;
    uint8_t key[AEAD_KEY_BYTES];
    bool intact = true;

    password_derive(password, h->salt, sizeof(h->salt), key);
    const struct aead_message m = { key, nonce, file->data, sizeof(*h), body, size };

    if (seal)
        aead_encrypt(&m, body, body + size);
    else
        intact = aead_decrypt(&m, body, body + size);
    explicit_bzero(key, sizeof(key));
    return intact;
}

static bool pack(struct operation *op, struct buf *file)
{
    struct header h = { .version = htole64(store_snapshot_version(op->content)) };

    memcpy(h.magic, MAGIC, sizeof(h.magic));
    random_bytes(h.salt, sizeof(h.salt));
    if (buf_append(file, &h, sizeof(h)) < 0)
        return false;
    for (uint8_t *room; (room = buf_reserve(file, PIECE_BYTES)) != NULL;) {
        size_t size = store_snapshot_next(op->content, room, PIECE_BYTES);

        buf_commit(file, size > 0 ? size : AEAD_TAG_BYTES);
        if (size == 0)
            return apply_cipher(file, op->access->password, true);
    }
    return false;
}

int operation_upload_state(struct operation *op)
{
    CLEANUP_BUF struct buf file = BUF_INIT(STATE_BYTES_MAX);
    Skep__BackupSnapshot *snapshot = op->job->step->snapshot;
    struct arena *a = &op->arena;
    struct err *e = &op->result.error;
    struct restic_summary summary;

    if (!pack(op, &file))
        return err_set(e, ERR_TOO_BIG,
                       "the cluster's state is larger than %d MiB; use `ctl cluster backup`",
                       STATE_BYTES_MAX >> 20);
    CLEANUP_CLOSE int fd = memfd_create("state", MFD_CLOEXEC);

    if (fd < 0 || !fd_write_all(fd, file.data, file.size) || lseek(fd, 0, SEEK_SET) < 0)
        return err_errno(e, errno, "cannot hold the cluster's state in memory");
    snapshot->size_bytes = file.size;
    const char *const *tags =
        RESTIC_ARGS(arena_printf(a, "--tag=cluster=%s", op->cluster_id),
                    op->images != NULL ? arena_printf(a, "--tag=images=%s", op->images) : NULL);
    const struct restic_command c = {
        .args = restic_join_args(a, restic_backup_args(a, snapshot, true), tags), .input_fd = &fd
    };
    int rc = operation_run_locked(op, c);

    if (rc == 0)
        rc = restic_read_summary(operation_output(op), &summary, e);
    if (rc != 0)
        return rc;
    snapshot->id = arena_strdup(a, summary.snapshot_id);
    op->added_bytes = summary.added_bytes;
    op->result.snapshots = &op->job->step->snapshot;
    op->result.snapshot_count = 1;
    return 0;
}

int operation_read_state(struct operation *op)
{
    const char *path = restic_input_path(&op->arena, RESTIC_STATE_PATH);
    const struct restic_command c = { .args = RESTIC_ARGS("dump", "--no-lock", "--",
                                                          op->snapshot_id, path),
                                      .output_max = STATE_BYTES_MAX,
                                      .stall_ms = BRIEF_STALL_MS };
    struct err *e = &op->result.error;
    int rc = operation_run(op, c);

    if (rc < 0)
        return rc;
    const struct buf *file = restic_output(op->restic);
    const struct header *h = (const void *)file->data;

    if (file->size < sizeof(*h) + AEAD_TAG_BYTES || memcmp(h->magic, MAGIC, sizeof(h->magic)) != 0)
        return err_set(e, ERR_CORRUPT,
                       "snapshot %.8s holds no state that this version of Skep can read",
                       op->snapshot_id);
    if (!apply_cipher(file, op->access->password, false))
        return err_set(e, ERR_UNAUTHENTICATED,
                       "the state in snapshot %.8s opens only with the password that the cluster "
                       "had at that time",
                       op->snapshot_id);
    struct store_loader *loader = store_loader_new();

    op->state = store_new();
    rc = store_loader_feed(loader, file->data + sizeof(*h),
                           file->size - sizeof(*h) - AEAD_TAG_BYTES, e);
    if (rc == 0)
        rc = store_loader_finish(loader, le64toh(h->version), op->state, e);
    store_loader_free(loader);
    if (rc < 0)
        return err_wrap(e, rc, "the state in snapshot %.8s", op->snapshot_id);
    op->result.state = op->state;
    return 0;
}
