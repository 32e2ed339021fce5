/* Continues the newest segment after a restart on a full disk. Its unused bytes are the manager's
 * reserve: if they were freed to make a new segment, another process could take them first. */
#include <string.h>

#include "common/random.h"
#include "managerd/consensus/disk/wal_internal.h"

/* Removes what a torn write left, so that it cannot reappear behind new records. An interruption
 * leaves just another torn tail. Clean bytes are overwritten too, because after a failed sync the
 * page cache may hold records that the disk does not. */
static int clear_tail(struct disk_file *f, uint64_t from, uint64_t to, struct err *e)
{
    CLEANUP_FREE uint8_t *zeros = xcalloc(1, WAL_BUFFER_BYTES);
    int rc = 0;

    for (uint64_t at = from; rc == 0 && at < to; at += WAL_BUFFER_BYTES)
        rc = disk_file_write(f, at, zeros, MIN(to - at, (uint64_t)WAL_BUFFER_BYTES), e);
    return rc == 0 ? disk_file_sync(f, e) : rc;
}

/* Lost writes and copies of this directory have used nonces that the file does not show. A segment
 * has at most 2^21 records, so a random start among 2^62 avoids theirs. */
static uint64_t fresh_nonce(void)
{
    uint64_t bits;

    random_bytes(&bits, sizeof(bits));
    return bits >> 2 | UINT64_C(1) << 62;
}

bool wal_can_resume(const struct wal *w)
{
    const struct wal_header *h = &w->loaded_header;
    uint64_t bytes = w->segments[w->segment_count - 1].bytes;

    /* A directory with only its first segment counts as unused (raft_disk_check_remnant()). */
    return h->sequence > 1 && h->file_bytes == bytes &&
           h->key_id == keyring_current(w->o.keyring) &&
           wal_reserve_left(bytes, w->previous_end) > 0;
}

int wal_resume(struct wal *w, struct err *e)
{
    const struct wal_header *h = &w->loaded_header;
    char name[DISK_NAME_BYTES_MAX];
    uint8_t head[WAL_HEADER_BYTES];

    wal_segment_name(h->sequence, name);
    int rc = disk_file_open(w->o.disk, name, &w->active, e);
    if (rc == 0)
        rc = clear_tail(&w->active, w->previous_end, h->file_bytes, e);
    if (rc < 0) {
        disk_file_close(&w->active);
        return rc;
    }
    wal_header_encode(h, head);
    wal_cipher_init(&w->cipher, h, head, keyring_key(w->o.keyring, h->key_id));
    memcpy(w->cipher.tag, w->previous_tag, SEAL_TAG_BYTES);
    w->end = w->synced = w->promised = w->previous_end;
    w->nonce = fresh_nonce();
    /* Replayed records may now be acknowledged, even those that no mark covered. */
    return wal_vouch(w, e);
}
