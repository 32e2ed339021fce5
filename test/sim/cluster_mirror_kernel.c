/* Models DRBD: links, writes and resyncs. It knows nothing of epochs, and takes a disk from a
 * snapshot for the one that has just left. */
#include "test/sim/cluster_mirrors_internal.h"

enum { SLOW_PERIOD_MS = 30000, SLOW_WORK_MS = 1000, WRITE_KIB = 64 };

static enum drbd_disk disk_state(const struct disk *k)
{
    if (k == NULL || k->dev.attachment == 0)
        return DRBD_UNKNOWN;
    return k->dev.diskless ? DRBD_DISKLESS : k->image.whole ? DRBD_UP_TO_DATE : DRBD_PARTIAL;
}

struct drbd_state kernel_state(const struct disk *k)
{
    const struct disk *peer = k->dev.peer;
    struct drbd_state s = { .exists = k->dev.attachment != 0,
                            .primary = k->dev.primary,
                            .peer_primary = peer != NULL && peer->dev.primary,
                            .suspended = k->dev.suspended,
                            .link = k->dev.secret != 0 ? DRBD_WAITING : DRBD_OFF,
                            .disk = disk_state(k),
                            .peer_disk = disk_state(peer),
                            .written_kib = k->dev.written_kib };

    if (peer != NULL)
        s.link = k->image.whole == peer->image.whole ? DRBD_CONNECTED : DRBD_SYNCING;
    return s;
}

bool kernel_disk_waits(const struct drbd *d, const struct disk *k)
{
    const enum drbd_pace pace = k != NULL ? host_of(d, k)->pace : DRBD_FAST;

    return pace == DRBD_SLOW ? d->w->now_ms % SLOW_PERIOD_MS >= SLOW_WORK_MS : pace == DRBD_HANGS;
}

bool kernel_is_frozen(const struct drbd *d, const struct disk *k)
{
    return k->dev.suspended || kernel_disk_waits(d, k) || kernel_disk_waits(d, k->dev.peer);
}

/* ---- links ---- */

void kernel_lose_peer(const struct drbd *d, struct disk *k, bool peer_was_whole)
{
    k->dev.peer = NULL;
    k->dev.sent = false;
    k->dev.waiting_at_ms = d->w->now_ms;
    /* A primary has written to its own disk what it could not acknowledge. */
    k->image.ahead |= k->dev.primary;
    if (k->dev.primary && peer_was_whole) {
        k->dev.suspended = true;
        k->dev.suspended_at_ms = d->w->now_ms;
        k->dev.secret = 0; /* the fencing helper ends the link */
    }
}

void kernel_break_link(const struct drbd *d, struct disk *k)
{
    struct disk *peer = k->dev.peer;

    if (peer == NULL)
        return;
    kernel_lose_peer(d, k, peer->image.whole);
    kernel_lose_peer(d, peer, k->image.whole);
}

static bool is_target(const struct disk *k, const struct disk *other)
{
    if (!k->image.whole || !other->image.whole)
        return other->image.whole;
    return other->image.ahead && (!k->image.ahead || (k->dev.discards && !other->dev.discards));
}

static void try_connect(struct drbd *d, struct disk *a, struct disk *b)
{
    if (a->dev.peer != NULL || b->dev.peer != NULL || a->dev.secret == 0 ||
        a->dev.secret != b->dev.secret || (a->dev.primary && b->dev.primary) ||
        kernel_disk_waits(d, a) || kernel_disk_waits(d, b))
        return;
    struct disk *target = is_target(a, b) ? a : is_target(b, a) ? b : NULL;

    if ((target != NULL ? target->dev.primary : a->image.ahead || b->image.ahead) || !acts(d))
        return;
    if (target != NULL) {
        truth_on_resync(d, target, target == a ? b : a);
        target->image.whole = target->past.is_refuge = false;
    }
    a->dev.peer = b;
    b->dev.peer = a;
    a->image.ahead = b->image.ahead = false;
}

void kernel_connect(struct drbd *d, struct host *h, struct host *other)
{
    if (h->off || other->off || h->cut || other->cut)
        return;
    EACH_DISK(a, h)
    {
        EACH_DISK(b, other)
        try_connect(d, a, b);
    }
}

/* ---- data ---- */

static void take_data(struct image *target, struct image *source)
{
    target->write = target->clean = source->clean = source->write;
    target->files = source->files;
}

void kernel_write(struct drbd *d, struct disk *k, const void *files)
{
    struct disk *peer = k->dev.peer;
    const uint64_t base = k->image.write;

    truth_on_write(d, k);
    ARRAY_RESERVE(d->bases, d->write_count, d->write_capacity, 64);
    d->bases[d->write_count++] = base;
    truth_of(d, k->mirror.s)->write = k->image.write = d->write_count;
    k->image.files = files;
    k->image.ahead |= peer == NULL;
    k->dev.written_kib += WRITE_KIB;
    if (k->stored->proves)
        d->due_ms = MIN(d->due_ms, k->agent.stamp_ms);
    if (peer != NULL && (peer->image.whole || peer->dev.sent)) {
        peer->image.corrupt |= peer->image.write != base;
        take_data(&peer->image, &k->image);
    }
}

static uint64_t last_common_write(const struct drbd *d, uint64_t a, uint64_t b)
{
    while (a != b) {
        uint64_t *later = a > b ? &a : &b;

        *later = d->bases[*later - 1];
    }
    return a;
}

/* Only the blocks in the two bitmaps are sent, and both then forget them. */
static void send_marked(const struct drbd *d, struct image *target, struct image *source)
{
    const uint64_t common = last_common_write(d, target->write, source->write);

    target->corrupt |= target->clean > common || source->clean > common;
    target->corrupt = source->corrupt || (target->corrupt && !target->blank);
    target->block.is_filled &= !target->blank;
    sim_block_resync(&target->block, &source->block);
    target->blank = false;
    target->stamp = source->stamp;
    take_data(target, source);
}

void kernel_run(struct drbd *d, struct disk *k)
{
    struct disk *peer = k->dev.peer;

    if (peer != NULL && !k->image.whole && peer->image.whole && !kernel_is_frozen(d, k) &&
        acts(d)) {
        send_marked(d, &k->image, &peer->image);
        k->dev.sent = true;
        k->image.whole = host_of(d, k)->pace != DRBD_NEVER_IN_SYNC && acts(d);
    }
    if (k->stored != NULL && sim_block_is_due(&k->image.block, k->stored) && k->image.whole &&
        peer != NULL && peer->dev.primary && acts(d))
        sim_block_compare(&k->image.block, &peer->image.block, k->stored->size_bytes);
    if (!k->dev.mounted || !k->image.had_tasks)
        return;
    if (kernel_is_frozen(d, k))
        d->frozen_ticks++;
    else if (d->destroyed == NULL && !d->idle && truth_is_served(d, k))
        kernel_write(d, k, NULL);
}
