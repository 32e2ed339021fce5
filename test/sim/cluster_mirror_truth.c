/* Checks the rules of cluster_mirrors.h, and sets hosts back. The limits that it allows for are
 * those of "Disk snapshots and cloned hosts" in docs/limits.md. */
#include "common/model/node.h"
#include "managerd/mirrors/core/internal.h"
#include "test/sim/cluster_mirrors_internal.h"

enum { TELLING_STAMPS = 3 }; /* fewer are the last two seconds */

struct truth *truth_of(struct drbd *d, const char *mirror_id)
{
    for (size_t i = 0; i < d->truth_count; i++) {
        if (strcmp(d->truths[i].mirror.s, mirror_id) == 0)
            return &d->truths[i];
    }
    ASSERT(d->truth_count < MIRRORS_MAX);
    struct truth *t = &d->truths[d->truth_count++];

    (void)snprintf(t->mirror.s, sizeof(t->mirror.s), "%s", mirror_id);
    return t;
}

static void fail(struct drbd *d, const struct disk *k, const char *what)
{
    if (d->broken[0] == '\0' && !truth_of(d, k->mirror.s)->excused)
        (void)snprintf(d->broken, sizeof(d->broken), "node %.25s %s", host_of(d, k)->node.s, what);
}

static bool has_all(struct drbd *d, const struct disk *k)
{
    return k->image.whole && !k->image.corrupt && k->image.write == truth_of(d, k->mirror.s)->write;
}

static const Skep__MirrorSide *side_of(const struct drbd *d, const struct disk *k)
{
    const Skep__Mirror *m = mirrors_get(d->w->store, k->mirror.s);
    const Skep__MirrorSide *side = m != NULL ? mirror_side_on(m, host_of(d, k)->node.s) : NULL;

    return side != NULL && strcmp(side->disk_id, k->id.s) == 0 ? side : NULL;
}

static bool is_in_doubt(const struct drbd *d, const Skep__Mirror *m)
{
    return m->in_doubt || m->generation != store_cluster(d->w->store)->generation;
}

static bool is_witnessed(const Skep__MirrorSide *side, const struct image *image)
{
    return side->stamp != NULL && side->stamp->count > image->stamp.count + 1;
}

bool drbd_host_has_all(struct drbd *d, size_t host, const char *mirror_id)
{
    EACH_DISK(k, &d->hosts[host])
    {
        if (strcmp(k->mirror.s, mirror_id) == 0 && has_all(d, k))
            return true;
    }
    return false;
}

bool drbd_has_all(struct drbd *d, const char *mirror_id)
{
    for (size_t i = 0; i < d->host_count; i++) {
        if (drbd_host_has_all(d, i, mirror_id))
            return true;
    }
    return false;
}

bool drbd_has_met_limit(struct drbd *d, const char *mirror_id)
{
    return truth_of(d, mirror_id)->excused;
}

/* ---- rules ---- */

bool truth_is_served(struct drbd *d, const struct disk *k)
{
    if (!k->dev.mounted || k->stored->epoch < k->past.epoch)
        return false;
    if (!k->past.set_back || has_all(d, k))
        return true;
    if (k->dev.suspended || !k->stored->active || k->stored->own->went_back != NULL)
        return false;
    struct truth *t = truth_of(d, k->mirror.s);

    t->excused |= k->past.unwitnessed && (k->dev.peer == NULL || !has_all(d, k->dev.peer));
    return t->excused || !k->past.resumed;
}

void truth_on_write(struct drbd *d, const struct disk *k)
{
    if (!has_all(d, k))
        fail(d, k, "has acknowledged a write, but lacks earlier ones");
}

void truth_on_resync(struct drbd *d, const struct disk *target, const struct disk *source)
{
    /* Before its verdict, a resumed machine can "overwrite a copy that is catching up". */
    truth_of(d, source->mirror.s)->excused |=
        source->past.resumed && !has_all(d, source) && target->dev.discards;
    if (has_all(d, target) && !has_all(d, source))
        fail(d, target, "is overwritten with a copy that lacks its writes");
}

void truth_on_renewal(struct drbd *d, const struct disk *k)
{
    d->renewals++;
    if (!k->past.set_back && !k->past.suspect && !k->past.may_renew)
        fail(d, k, "catches up by checksums without a need");
}

/* The former side stays "until the new one is current", unless its host's disk is full, and with
 * 0.6.0 or later on its hosts (docs/reference/mirrors.md). */
static void note_refuge(struct drbd *d, struct disk *k, const Skep__Mirror *m)
{
    const Skep__Node *node = store_node(d->w->store, host_of(d, k)->node.s);
    const bool is_second = mirror_side_is_current(mirror_standby_side(m));

    if (is_second)
        k->past.is_refuge = side_of(d, k) != NULL;
    k->past.is_refuge &= m->formatted && !is_in_doubt(d, m);
    k->past.is_refuge &= k->image.whole && !node_disk_full(node) && !host_of(d, k)->older &&
                         mirrors_prove(d->w->store, m);
    k->past.may_renew |= side_of(d, k) == NULL;
}

void truth_on_deletion(struct drbd *d, struct disk *k)
{
    const Skep__Mirror *m = mirrors_get(d->w->store, k->mirror.s);

    if (m != NULL)
        note_refuge(d, k, m);
    if (m != NULL && k->past.is_refuge)
        fail(d, k, "deletes its whole copy before another host has a current one");
}

static void note_limits(struct drbd *d, struct disk *k, const Skep__Mirror *m)
{
    const Skep__MirrorSide *side = side_of(d, k);
    const bool blind = is_in_doubt(d, m) || !mirrors_prove(d->w->store, m);

    /* The managers' doubt can end within one tick, but it leaves a gap in the epochs. */
    truth_of(d, m->id)->excused |=
        k->past.set_back &&
        (blind || (k->past.epoch != 0 && m->epoch >= k->past.epoch + EPOCH_GAP));
    k->past.suspect |= host_of(d, k)->older;
    /* A resumed machine goes on counting. */
    if (k->past.resumed && k->dev.primary && side != NULL && side->went_back == NULL)
        k->past.unwitnessed |= !is_witnessed(side, &k->image);
    k->past.may_renew |= blind || k->image.stamp.count == 0 || k->stored->stamp_offset == 0 ||
                         (!k->image.whole && k->dev.peer == NULL);
}

void truth_check(struct drbd *d, struct disk *k)
{
    const Skep__Mirror *m = mirrors_get(d->w->store, k->mirror.s);
    const Skep__MirrorSide *side = side_of(d, k);
    const struct disk *peer = k->dev.peer;

    if (m == NULL || k->stored == NULL)
        return;
    note_limits(d, k, m);
    note_refuge(d, k, m);
    if (side == NULL || is_in_doubt(d, m))
        return;
    if (side->went_back != NULL && !k->past.set_back && !k->past.suspect &&
        !truth_of(d, m->id)->forked)
        fail(d, k, "is said to have gone back, but has not");
    if (!mirror_side_is_current(side) || !k->image.whole || side->went_back != NULL)
        return;
    /* Nobody can know of a setback before the copy has shown itself. */
    const bool counts =
        !k->past.set_back || truth_is_served(d, k) || (peer != NULL && truth_is_served(d, peer));

    if (counts && !has_all(d, k))
        fail(d, k, "is CURRENT, but lacks an acknowledged write");
    if (counts && sim_block_is_forgotten(&k->image.block, m))
        fail(d, k, "has a block that a comparison has found, and has not repaired");
    /* Its cache may have the last writes of its tasks. Restored managers may pick either side. */
    if (k->dev.primary && side != mirror_active_side(m) && m->generation <= 1 && !k->past.set_back)
        fail(d, k, "is no longer active and still CURRENT, but has not let go");
    if (counts && peer != NULL && peer->image.whole && k->stored->epoch == m->epoch &&
        mirror_side_is_current(k->stored->peer) && !is_witnessed(side, &k->image) &&
        k->image.stamp.count > 1)
        k->past = (struct past){ .is_refuge = k->past.is_refuge };
}

const void *drbd_accept_loss(struct drbd *d, size_t host, const char *mirror_id)
{
    const Skep__Mirror *m = mirrors_get(d->w->store, mirror_id);
    const void *files = NULL;

    truth_of(d, mirror_id)->forked |= m != NULL && is_in_doubt(d, m);
    EACH_HOST(h, d)
    {
        EACH_DISK(k, h)
        {
            if (strcmp(k->mirror.s, mirror_id) != 0)
                continue;
            k->past.may_renew = true;
            if (h != &d->hosts[host] && m != NULL)
                k->past.epoch = m->epoch;
            if (h != &d->hosts[host] || !k->image.whole || side_of(d, k) == NULL)
                continue;
            truth_of(d, mirror_id)->write = k->image.write;
            files = k->image.files;
        }
    }
    return files;
}

/* ---- snapshots ---- */

static void copy_disk(struct disk *to, const struct disk *from)
{
    free(to->stored);
    free(to->given);
    *to = *from;
    to->stored = clone_of(from->stored);
    to->given = clone_of(from->given);
}

static void save(const struct drbd *d, struct disk *to, const struct disk *k)
{
    copy_disk(to, k);
    if (k->dev.peer != NULL)
        kernel_lose_peer(d, to, k->dev.peer->image.whole);
}

void drbd_take_snapshot(struct drbd *d, size_t host)
{
    for (size_t i = 0; i < DRBD_DISKS_MAX; i++)
        save(d, &d->hosts[host].snapshot[i], &d->hosts[host].disks[i]);
}

static bool can_be_told(const struct drbd *d, const struct disk *k, const struct disk *old,
                        bool with_memory)
{
    const Skep__Mirror *m = mirrors_get(d->w->store, k->mirror.s);
    const Skep__MirrorSide *side = side_of(d, k);
    const uint64_t now = k->image.stamp.count, then = old->image.stamp.count;

    if (side == NULL || !id_equal(&k->id, &old->id) || k->stored == NULL || old->stored == NULL ||
        !old->stored->formatted || !old->image.exists || is_in_doubt(d, m) ||
        !mirrors_prove(d->w->store, m) || (with_memory && !old->stored->proves))
        return false;
    /* That would be the loss of a disk, and perhaps of the last one. */
    if (!old->image.whole && mirror_side_is_current(side))
        return false;
    /* One "that is resumed with its memory while its copy catches up, is found only by the next
     * comparison". */
    if (with_memory && side->state == MIRROR_STATE(STALE) &&
        ((side->ticket != 0 && d->destroyed != NULL) || old->stored->own->since == side->since))
        return false;
    /* The caller's rules for its files know no excuse. */
    if (d->destroyed != NULL && mirror_side_is_current(side) &&
        (!is_witnessed(side, &old->image) ||
         (with_memory && old->stored->active && !mirror_side_is_current(old->stored->peer))))
        return false;
    return k->image.write == old->image.write || MAX(now, then) - MIN(now, then) >= TELLING_STAMPS;
}

size_t drbd_set_back(struct drbd *d, size_t host, enum drbd_return how)
{
    struct host *h = &d->hosts[host];
    size_t count = 0;

    drbd_set_power(d, host, false);
    while (h->history.count > 0)
        free(h->history.items[--h->history.count]);
    EACH_DISK(k, h)
    {
        struct disk *old = &h->snapshot[k - h->disks];

        if (!can_be_told(d, k, old, how == DRBD_RESUMED))
            continue;
        const struct past past = { .set_back = true,
                                   .resumed = how == DRBD_RESUMED,
                                   .unwitnessed = !is_witnessed(side_of(d, k), &old->image),
                                   .epoch = MAX(k->past.epoch, k->stored->epoch) };
        const struct disk replaced = *k;
        const Skep__Mirror *m = mirrors_get(d->w->store, k->mirror.s);

        *k = *old;
        *old = replaced;
        if (how != DRBD_SWAPPED)
            copy_disk(old, k);
        if (how != DRBD_RESUMED)
            mirror_agent_crash(d, k);
        k->past = past;
        /* The repair is among "the later writes" that such a copy lacks. */
        if (!sim_block_is_forgotten(&replaced.image.block, m) &&
            sim_block_is_forgotten(&k->image.block, m))
            k->image.block.marked_by = SIM_BLOCK_RETURNED;
        count++;
    }
    return count;
}

void drbd_clone(struct drbd *d, size_t host, size_t original)
{
    EACH_DISK(k, &d->hosts[original])
    {
        struct disk *twin = mirror_agent_slot(&d->hosts[host], k->id.s);

        if (twin->id.s[0] != '\0' || side_of(d, k) == NULL)
            continue;
        save(d, twin, k);
        mirror_agent_crash(d, twin);
        twin->past.set_back = d->stirred = true;
    }
}
