#include "managerd/host/local/disk_store.h"

#include <inttypes.h>
#include <string.h>

static int load_snapshot(const struct raft_disk *d, const struct raft_snapshot_meta *meta,
                         struct store *store, struct err *e)
{
    CLEANUP_FREE uint8_t *mem = xmalloc(SNAP_CHUNK_BYTES);
    struct store_loader *loader = store_loader_new();
    struct snap_piece p = { .mem = mem, .max = SNAP_CHUNK_BYTES };
    struct snap_reader *r = NULL;
    size_t size = 1;
    int rc = snap_reader_open(&d->store, meta->index, meta->term, &r, e);

    while (rc == 0 && size > 0) {
        rc = snap_reader_read(r, &p, &size, e);
        if (rc == 0 && size > 0)
            rc = store_loader_feed(loader, mem, size, e);
        p.offset += size;
    }
    if (rc == 0)
        rc = store_loader_finish(loader, meta->index, store, e);
    snap_reader_close(r);
    store_loader_free(loader);
    explicit_bzero(mem, SNAP_CHUNK_BYTES);
    return rc;
}

static int apply_log(const struct raft_loaded *l, struct store *store, struct err *e)
{
    for (size_t i = 0; i < l->entry_count; i++) {
        const struct raft_entry *entry = &l->entries[i];

        if (entry->type != RAFT_ENTRY_NORMAL || entry->data == NULL ||
            (l->snapshot != NULL && entry->index <= l->snapshot->index))
            continue;
        const ProtobufCBinaryData packed = { entry->data->size, (uint8_t *)entry->data->bytes };
        int rc = store_apply_packed(store, entry->index, packed, NULL, e);
        if (rc == -ERR_PROTO) /* other errors are refusals, which change nothing */
            return err_wrap(e, rc, "entry %" PRIu64, entry->index);
    }
    return 0;
}

int disk_store_load(const struct raft_disk *d, const struct raft_loaded *l, struct store *store,
                    struct err *e)
{
    int rc = l->snapshot != NULL ? load_snapshot(d, l->snapshot, store, e) : 0;

    return rc == 0 ? apply_log(l, store, e) : rc;
}
