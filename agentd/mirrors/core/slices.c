#include "agentd/mirrors/core/slices.h"

#include "common/model/mirror.h"

enum { REST_FACTOR = 9, TOOK_MS_MAX = 5 * SLICE_MS, KIB = 1024 };

bool slice_adopts(const Skep__MirrorFindings *own, const Skep__MirrorFindings *told)
{
    return told != NULL &&
           (own == NULL || own->id != told->id || own->done_bytes < told->done_bytes);
}

/* On a primary, the command waits for the writes, and hangs for good if the link breaks. */
static bool can_compare(const struct drbd_state *s)
{
    return !s->primary && s->link == DRBD_CONNECTED && s->disk == DRBD_UP_TO_DATE &&
           s->peer_disk == DRBD_UP_TO_DATE;
}

/* After a difference, the leader decides first: its repair would cut the next slice. */
bool slice_is_due(const struct side_facts *f, const Skep__MirrorFindings *own)
{
    const Skep__MirrorAssignment *a = side_confirmed(f);

    return a != NULL && a->compare != NULL && own != NULL && !own->complete &&
           !a->compare->complete && own->used_bytes <= a->compare->used_bytes && !a->active &&
           mirror_side_is_current(a->own) && !f->closing && can_compare(&f->drbd) &&
           f->drbd.peer_primary && !f->drbd.verifying;
}

/* DRBD does not say how a verification has ended. A secondary reads for nothing else, so its
 * counter tells. That has 32 bits for sectors, and so 31 for KiB. */
enum slice_state slice_judge(const struct drbd_state *before, const struct drbd_state *now,
                             uint64_t bytes)
{
    uint64_t read_kib = (now->read_kib - before->read_kib) & INT32_MAX;

    if (!can_compare(now))
        return SLICE_ABORTED;
    return now->verifying || read_kib < bytes / KIB ? SLICE_RUNS : SLICE_DONE;
}

uint64_t slice_marks(const struct drbd_state *before, const struct drbd_state *now, uint64_t seen)
{
    if (now->link == DRBD_SYNCING || now->unsynced_bytes <= before->unsynced_bytes + seen)
        return seen;
    return now->unsynced_bytes - before->unsynced_bytes;
}

uint64_t slice_next_bytes(uint64_t bytes, uint64_t took_ms)
{
    uint64_t fitting = bytes * SLICE_MS / MAX(took_ms, (uint64_t)SLICE_MS / 4);

    fitting = MAX(fitting - fitting % SLICE_BYTES_MIN, (uint64_t)SLICE_BYTES_MIN);
    return MIN(fitting, (uint64_t)SLICE_BYTES_MAX);
}

/* The tasks keep nine tenths of their speed even if a slice should stop them altogether. A far
 * longer slice than planned has only waited for a disk that hung. */
uint64_t slice_rest_ms(uint64_t took_ms, bool yields)
{
    return yields ? MIN(took_ms, (uint64_t)TOOK_MS_MAX) * REST_FACTOR : 0;
}
