/* Stands for agentd/mirrors/disk.c: asks the agent's own cores what to do, and does that to the
 * model of DRBD. An agent of 0.5.0 is one that neither sees nor sends the later fields. */
#include "common/hash.h"
#include "test/sim/cluster_mirrors_internal.h"

enum { STAMP_MS = 1000, TELL_MS = 3000, STAMP_OFFSET = 1 << 20, ACTIONS_PER_TICK = 8 };

/* ---- assignments ---- */

void mirror_agent_crash(const struct drbd *d, struct disk *k)
{
    kernel_break_link(d, k);
    free(TAKE_PTR(k->given));
    k->dev = (struct device){ 0 };
    k->agent = (struct agent){ 0 };
    /* A catch-up that a boot interrupts begins anew. */
    k->past.may_renew |= k->stored == NULL || k->stored->own->state == MIRROR_STATE(STALE);
}

void mirror_agent_forget(const struct drbd *d, struct disk *k)
{
    mirror_agent_crash(d, k);
    free(k->stored);
    *k = (struct disk){ .stored = NULL };
}

struct disk *mirror_agent_slot(struct host *h, const char *disk_id)
{
    struct disk *slot = h->disks;

    EACH_DISK(k, h)
    {
        if (strcmp(k->id.s, disk_id) == 0)
            return k;
    }
    for (; slot->id.s[0] != '\0'; slot++)
        ASSERT(slot + 1 < h->disks + DRBD_DISKS_MAX);
    return slot;
}

static void hide_later_fields(Skep__MirrorAssignment *as)
{
    as->proves = false;
    as->compare = NULL;
    as->compare_gently = false;
    as->own->went_back = NULL;
    if (as->peer != NULL)
        as->peer->hangs = false;
}

void mirror_agent_take(struct drbd *d, struct host *h, const ProtobufCMessage *answer)
{
    const Skep__AssignmentsResponse *list = (const Skep__AssignmentsResponse *)answer;

    d->stirred = true;
    EACH_DISK(k, h)
    {
        free(TAKE_PTR(k->given));
        if (k->stored == NULL)
            mirror_agent_forget(d, k);
    }
    for (size_t i = 0; i < list->n_mirrors; i++) {
        const Skep__MirrorAssignment *as = list->mirrors[i];
        struct disk *k = mirror_agent_slot(h, as->own->disk_id);

        (void)snprintf(k->mirror.s, sizeof(k->mirror.s), "%s", as->id);
        (void)snprintf(k->id.s, sizeof(k->id.s), "%s", as->own->disk_id);
        free(k->given);
        k->given = clone_of(as);
        if (h->older)
            hide_later_fields(k->given);
    }
}

static struct side_facts facts_of(const struct drbd *d, struct disk *k)
{
    struct side_facts f = { .stored = k->stored,
                            .given = k->given,
                            .has_files = k->image.exists,
                            .has_mount_point = k->dev.mounted,
                            .mounted = k->dev.mounted,
                            .file_system_busy = k->agent.stamping,
                            .drbd = kernel_state(k),
                            .detached_disk = host_of(d, k)->older ? DRBD_UNKNOWN
                                             : k->image.whole     ? DRBD_CONSISTENT
                                                                  : DRBD_PARTIAL,
                            .link_digest = k->dev.link_digest,
                            .suspended_ms = d->w->now_ms - k->dev.suspended_at_ms,
                            .waiting_ms = d->w->now_ms - k->dev.waiting_at_ms,
                            .attachment = k->dev.attachment,
                            .progress = k->agent.hang.verdict };

    if (k->stored != NULL && host_of(d, k)->older)
        hide_later_fields(k->stored);
    if (k->stored != NULL)
        f.file_bytes = f.device_bytes = f.grown_bytes = side_size_bytes(k->stored);
    side_proof_follow(&k->agent.proof, k->stored, &f.drbd, k->agent.stamping);
    f.proof = k->agent.proof;
    return f;
}

/* ---- actions ---- */

static void store(struct disk *k, const struct side_facts *f)
{
    Skep__MirrorAssignment *as = clone_of(side_to_store(f));

    as->link_key = (ProtobufCBinaryData){ 0 };
    free(k->stored);
    k->stored = as;
    k->image.had_tasks |= as->active && as->formatted;
}

static void create(struct drbd *d, struct disk *k)
{
    const bool first = k->stored->active && !k->stored->formatted;

    /* A mirror whose data is gone may begin anew. */
    if (first && !drbd_has_all(d, k->mirror.s))
        truth_of(d, k->mirror.s)->write = 0;
    k->image = (struct image){
        .exists = true, .whole = first, .blank = !first, .stamp = SKEP__MIRROR_STAMP__INIT
    };
}

static void delete_files(struct drbd *d, struct host *h, struct disk *k)
{
    const bool had_all = drbd_has_all(d, k->mirror.s);

    truth_on_deletion(d, k);
    free(TAKE_PTR(k->stored));
    k->image = (struct image){ 0 };
    /* No deposed leader lasts until a disk is deleted, which its answers would make again. */
    while (h->history.count > 0)
        free(h->history.items[--h->history.count]);
    if (d->destroyed != NULL && had_all && !drbd_has_all(d, k->mirror.s))
        d->destroyed(d->destroyed_ctx, k->mirror.s);
}

static void read_stamp(struct drbd *d, struct disk *k, const struct side_facts *f)
{
    const Skep__MirrorStamp none = SKEP__MIRROR_STAMP__INIT;

    side_proof_on_read(&k->agent.proof, &f->drbd,
                       k->stored->stamp_offset == STAMP_OFFSET ? &k->image.stamp : &none,
                       prng_below(&d->prng, UINT64_C(1) << 62));
    k->past.resumed &= k->dev.primary;
}

static void renew(struct drbd *d, struct disk *k)
{
    truth_on_renewal(d, k);
    k->dev = (struct device){ 0 };
    k->image.whole = k->image.ahead = false;
    k->image.blank = true;
    k->agent.proof.renewed_since = k->stored->own->since;
}

static void dial(const struct drbd *d, struct disk *k)
{
    const Skep__MirrorAssignment *as = k->given;

    k->dev.secret = hash_bytes(as->link_key.data, as->link_key.len,
                               as->port + (as->proves ? as->epoch << 16 : 0));
    k->dev.link_digest = side_link_digest(as);
    k->dev.discards = as->own->state == MIRROR_STATE(STALE);
    k->dev.waiting_at_ms = d->w->now_ms;
    k->agent.proof.dialed = true;
}

static void change_device(struct drbd *d, struct disk *k, enum side_action action)
{
    struct device *dev = &k->dev;

    if (action == SIDE_ATTACH) {
        dev->attachment = ++d->attachment_count;
    } else if (action == SIDE_TUNE) {
        dev->secret = k->given->proves ? hash_str(k->id.s, 0) : dev->secret;
        k->agent.proof.tuned = true;
    } else if (action == SIDE_DISCONNECT) {
        kernel_break_link(d, k);
        dev->secret = 0;
    } else if (action == SIDE_PROMOTE || action == SIDE_PROMOTE_ALONE || action == SIDE_DEMOTE) {
        dev->primary = action != SIDE_DEMOTE;
        k->image.ahead |= action == SIDE_PROMOTE_ALONE;
    } else if (action == SIDE_SUSPEND || action == SIDE_RESUME) {
        dev->suspended = action == SIDE_SUSPEND;
        dev->suspended_at_ms = d->w->now_ms;
    } else if (action == SIDE_ABORT) {
        dev->diskless = true;
        dev->suspended = dev->mounted = k->agent.stamping = false;
    } else if (action == SIDE_DOWN) {
        *dev = (struct device){ 0 };
    } else {
        ASSERT(action == SIDE_MOUNT || action == SIDE_UNMOUNT);
        dev->mounted = action == SIDE_MOUNT;
    }
}

static enum side_action next_action(const struct drbd *d, const struct disk *k,
                                    const struct side_facts *f)
{
    enum side_action action = side_next_for_device(f);

    if (kernel_disk_waits(d, k))
        return action == SIDE_DISCONNECT || action == SIDE_SUSPEND ? action : SIDE_NONE;
    if (action == SIDE_NONE && !kernel_is_frozen(d, k))
        action = side_next_for_file_system(f);
    return action == SIDE_UNMOUNT && host_of(d, k)->busy ? SIDE_NONE : action;
}

static bool act(struct drbd *d, struct host *h, struct disk *k, bool is_first)
{
    const struct side_facts f = facts_of(d, k);
    const enum side_action action = next_action(d, k, &f);

    /* Most actions follow each other much faster than a message travels. */
    if (action == SIDE_NONE || ((is_first || prng_below(&d->prng, 4) == 0) && !acts(d)))
        return false;
    if (action == SIDE_STORE)
        store(k, &f);
    else if (action == SIDE_CREATE)
        create(d, k);
    else if (action == SIDE_DELETE)
        delete_files(d, h, k);
    else if (action == SIDE_READ_STAMP)
        read_stamp(d, k, &f);
    else if (action == SIDE_RENEW)
        renew(d, k);
    else if (action == SIDE_CONNECT)
        dial(d, k);
    else
        change_device(d, k, action);
    k->agent.tell_ms = 0;
    return true;
}

/* ---- time ---- */

static bool reached(struct drbd *d, uint64_t at_ms)
{
    if (at_ms > d->w->now_ms)
        d->due_ms = MIN(d->due_ms, at_ms);
    return at_ms <= d->w->now_ms;
}

/* Either disk may get a stamp first, and a break may come before the other one does. */
static void write_stamp(struct drbd *d, struct disk *k)
{
    const struct side_facts f = facts_of(d, k);
    struct disk *peer = k->dev.peer != NULL ? k->dev.peer : k;
    struct agent *a = &k->agent;

    if (!a->stamping && side_next_stamp(&f) == SIDE_STAMP && reached(d, a->stamp_ms)) {
        struct disk *first = prng_below(&d->prng, 2) == 0 ? k : peer;

        a->next = side_proof_next(&a->proof, &f.drbd, d->w->wall_ns);
        a->stamping = true;
        /* DRBD holds a write back while an earlier one to that block is on its way. */
        if (!kernel_disk_waits(d, first) && k->image.stamp.count == peer->image.stamp.count)
            first->image.stamp = a->next;
    }
    if (!a->stamping || kernel_is_frozen(d, k))
        return;
    d->due_ms = 0;
    if (prng_chance_ppm(&d->prng, d->delay_ppm))
        return;
    d->stirred |= a->proof.offset == 0;
    k->image.stamp = peer->image.stamp = a->next;
    k->dev.written_kib += STAMP_BYTES >> 10;
    side_proof_on_written(&a->proof, &a->next, STAMP_OFFSET);
    a->stamping = false;
    a->stamp_ms = d->w->now_ms + STAMP_MS;
}

static void watch_disk(struct drbd *d, const struct host *h, struct disk *k)
{
    const struct hang_counters own = { .pending = kernel_disk_waits(d, k) && !h->older };
    const struct hang_counters all = { .writes = h->pace == DRBD_HANGS ? 0 : d->w->now_ms };
    const Skep__MirrorStatus__Progress before = k->agent.hang.verdict;

    hang_observe(&k->agent.hang, own, all, d->w->now_ms);
    d->stirred |= k->agent.hang.verdict != before;
    if (h->pace != DRBD_FAST)
        d->due_ms = 0;
}

void mirror_agent_run(struct drbd *d, struct host *h, struct disk *k)
{
    struct agent *a = &k->agent;

    watch_disk(d, h, k);
    for (int i = 0; i < ACTIONS_PER_TICK && act(d, h, k, i == 0);)
        i++;
    write_stamp(d, k);
    if (kernel_state(k).link == DRBD_WAITING)
        (void)reached(d, k->dev.waiting_at_ms + SIDE_REDIAL_MS);
    if (k->dev.suspended)
        (void)reached(d, k->dev.suspended_at_ms + SIDE_RELEASE_WAIT_MS);
    if (a->tell_ms == 0 || (a->told.count != a->proof.stamp.count && reached(d, a->tell_ms))) {
        a->told = a->proof.stamp;
        a->tell_ms = d->w->now_ms + TELL_MS;
        d->stirred = true;
    }
}

void mirror_agent_report(struct drbd *d, struct disk *k, struct arena *a, Skep__MirrorReport *r)
{
    const struct side_facts f = facts_of(d, k);
    Skep__MirrorStatus *s = MESSAGE_NEW(a, mirror_status);

    if (!side_status(&f, s))
        return;
    if (s->stamp != NULL)
        s->stamp = &k->agent.told;
    if (s->progress == MIRROR_PROGRESS(HANGS))
        s->error = (char *)"its disk hangs";
    sim_block_report(&k->image.block, s);
    LIST_ADD(a, r->n_statuses, r->statuses, s);
}
