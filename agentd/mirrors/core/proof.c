#include "agentd/mirrors/core/proof.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/text.h"

/* A copy may lack the last stamp, and a machine that is resumed may add one before it freezes. A
 * third one after the last write exposes both. */
enum { STAMPS_AFTER_WRITE = 3, KIB = 1024, DECIMAL = 10 };

void side_proof_follow(struct side_proof *p, const Skep__MirrorAssignment *a,
                       const struct drbd_state *drbd, bool stamping)
{
    const bool linked = drbd->link >= DRBD_SYNCING;

    if (a != NULL && (a->epoch != p->epoch || (bool)a->proves != p->proves)) {
        p->epoch = a->epoch;
        p->proves = a->proves;
        p->ticket = 0;
        p->dialed = p->tuned = false;
        p->stamps_due = STAMPS_AFTER_WRITE;
    }
    if (!drbd->exists || (linked && !drbd->primary))
        p->has_stamp = false;
    if (!p->has_stamp || linked || (drbd->primary && !drbd->suspended))
        p->ticket = 0;
    if (!drbd->primary)
        p->offset = 0;
    p->dialed &= !linked;
    p->tuned &= linked;
    /* Nothing freezes a lone primary that is resumed with its memory. Its count therefore follows
     * the time, so that a few new writes do not make up for the lost ones. */
    if (!stamping && (drbd->written_kib != p->written_kib || !linked)) {
        p->written_kib = drbd->written_kib;
        p->stamps_due = STAMPS_AFTER_WRITE;
    }
}

void side_proof_on_read(struct side_proof *p, const struct drbd_state *before,
                        const Skep__MirrorStamp *stamp, uint64_t random)
{
    /* A primary may have written another one meanwhile. */
    if (!before->primary || !p->has_stamp)
        p->stamp = *stamp;
    p->has_stamp = true;
    /* A machine that is resumed twice may draw the same number, but then for the same stamp. */
    if (before->link == DRBD_OFF && (!before->primary || before->suspended))
        p->ticket = (random + 2 * p->stamp.count) | 1;
}

Skep__MirrorStamp side_proof_next(const struct side_proof *p, const struct drbd_state *drbd,
                                  int64_t wall_ns)
{
    Skep__MirrorStamp next = p->stamp;

    /* The last stamp of an earlier agent may still be on its way to the other side. */
    if (p->offset != 0 && drbd->link == DRBD_CONNECTED && drbd->peer_disk == DRBD_UP_TO_DATE)
        next.shared = next.count;
    next.count++;
    next.epoch = p->epoch;
    next.written_at = wall_ns;
    return next;
}

void side_proof_on_written(struct side_proof *p, const Skep__MirrorStamp *stamp, uint64_t offset)
{
    p->stamp = *stamp;
    p->offset = offset;
    p->written_kib += STAMP_BYTES / KIB;
    p->stamps_due -= p->stamps_due > 0;
}

void stamp_format(char block[STAMP_BYTES], const char *mirror_id, const Skep__MirrorStamp *stamp)
{
    memset(block, 0, STAMP_BYTES);
    (void)snprintf(block, STAMP_BYTES,
                   "skep mirror %s count %" PRIu64 " shared %" PRIu64 " epoch %" PRIu64
                   " time %" PRId64 "\n",
                   mirror_id, stamp->count, stamp->shared, stamp->epoch,
                   stamp->written_at > 0 ? stamp->written_at / TEXT_NS_PER_S : 0);
}

static uint64_t number_after(const char *block, const char *word)
{
    const char *at = block[STAMP_BYTES - 1] == '\0' ? strstr(block, word) : NULL;

    return at != NULL ? strtoull(at + strlen(word), NULL, DECIMAL) : 0;
}

Skep__MirrorStamp stamp_parse(const char block[STAMP_BYTES], const char *mirror_id)
{
    const Skep__MirrorStamp none = SKEP__MIRROR_STAMP__INIT;
    Skep__MirrorStamp stamp = none;
    char again[STAMP_BYTES];

    stamp.count = number_after(block, " count ");
    stamp.shared = number_after(block, " shared ");
    stamp.epoch = number_after(block, " epoch ");
    stamp.written_at = (int64_t)(number_after(block, " time ") * (uint64_t)TEXT_NS_PER_S);
    stamp_format(again, mirror_id, &stamp);
    return memcmp(block, again, STAMP_BYTES) == 0 ? stamp : none;
}
