#include "agentd/mirrors/core/side.h"

#include "common/hash.h"
#include "common/message.h"
#include "common/model/mirror.h"

enum { SIZE_STEP_BYTES = 1 << 20 };
enum { VERIFY_MS_MAX = 130 * 1000 }; /* its slice has given up, and only a new link ends it */

/* ---- what the assignments mean ---- */

static bool is_accepted(const struct side_facts *f)
{
    return f->given != NULL && (f->stored == NULL || f->given->epoch >= f->stored->epoch);
}

/* A removal is not stored, so that it works on a disk that is full or broken. */
static bool is_removed(const struct side_facts *f)
{
    return is_accepted(f) && f->given->remove;
}

const Skep__MirrorAssignment *side_confirmed(const struct side_facts *f)
{
    if (f->given == NULL || f->stored == NULL)
        return NULL;
    Skep__MirrorAssignment keyless = *f->given;

    keyless.link_key = (ProtobufCBinaryData){ 0 };
    return message_equal(&keyless.base, &f->stored->base) ? f->given : NULL;
}

static bool is_stale(const Skep__MirrorSide *side)
{
    return side == NULL || side->state == MIRROR_STATE(STALE);
}

static bool is_former(const Skep__MirrorAssignment *a)
{
    return a == NULL || (is_stale(a->own) && a->peer == NULL);
}

const Skep__MirrorAssignment *side_to_store(const struct side_facts *f)
{
    /* The leader forgets a former side that has no files, so nothing would remove its record. */
    if (f->stored == NULL && !f->has_files && is_former(f->given))
        return NULL;
    return is_accepted(f) && !is_removed(f) ? f->given : f->stored;
}

static bool is_active(const struct side_facts *f)
{
    return f->stored != NULL && f->stored->active && f->stored->own->went_back == NULL &&
           f->stored->own->state == MIRROR_STATE(CURRENT) && !is_removed(f);
}

/* This is the rule: nothing else allows a write that the other side does not have. */
static bool may_write_alone(const struct side_facts *f)
{
    return f->stored != NULL && is_stale(f->stored->peer) && is_active(f);
}

uint64_t side_size_bytes(const Skep__MirrorAssignment *a)
{
    return (a->size_bytes + SIZE_STEP_BYTES - 1) / SIZE_STEP_BYTES * SIZE_STEP_BYTES;
}

uint64_t side_link_digest(const Skep__MirrorAssignment *a)
{
    uint64_t digest = hash_bytes(a->link_key.data, a->link_key.len, a->port * 2 + a->encrypted);

    digest = hash_str(a->peer_address, hash_str(a->own_address, digest));
    return hash_str(a->peer != NULL ? a->peer->disk_id : "", digest);
}

/* ---- what the facts mean ---- */

static bool is_linked(const struct side_facts *f)
{
    return f->drbd.link >= DRBD_SYNCING;
}

static bool is_whole(const struct side_facts *f)
{
    return f->drbd.disk >= DRBD_CONSISTENT;
}

static bool proves(const struct side_facts *f)
{
    return f->stored != NULL && f->stored->proves && f->stored->formatted;
}

static bool is_admitted(const struct side_facts *f)
{
    return f->proof.ticket != 0 && f->proof.ticket == f->stored->own->ticket;
}

static bool has_link_of(const struct side_facts *f, const Skep__MirrorAssignment *a)
{
    return a != NULL && a->peer != NULL && f->link_digest == side_link_digest(a);
}

/* The agent itself detaches a disk only when the link is off. The only current copy is tried again,
 * because it cannot have missed anything. */
bool side_has_failed(const struct side_facts *f)
{
    if (f->drbd.disk == DRBD_DISKLESS && f->drbd.link != DRBD_OFF)
        return true;
    return f->failed && (f->drbd.exists || !may_write_alone(f));
}

/* A task cannot end while its disk is frozen, and only a leader could thaw that. */
static bool is_closing(const struct side_facts *f)
{
    return f->closing || (f->leaving && f->drbd.suspended && !may_write_alone(f));
}

static bool must_go_down(const struct side_facts *f)
{
    return is_closing(f) || is_former(f->stored) || is_removed(f) || side_has_failed(f) ||
           !f->has_files || f->drbd.disk == DRBD_DISKLESS;
}

static bool serves(const struct side_facts *f)
{
    return is_active(f) && !must_go_down(f);
}

bool side_is_usable(const struct side_facts *f)
{
    return serves(f) && f->drbd.primary && f->mounted && !f->damaged;
}

bool side_must_let_go(const struct side_facts *f)
{
    return f->drbd.primary && (!serves(f) || f->damaged);
}

bool side_awaits_file_system(const struct side_facts *f)
{
    return serves(f) && f->stored->formatted && f->drbd.primary && !f->drbd.suspended &&
           !side_is_usable(f);
}

bool side_peer_is_silent(const struct side_facts *f)
{
    return f->drbd.exists && !must_go_down(f) && f->stored->peer != NULL && !is_linked(f) &&
           f->unlinked_ms >= SIDE_SILENT_MS;
}

/* ---- the device's lane ---- */

static bool rests(const struct side_facts *f, enum side_action action)
{
    return (f->resting & (UINT32_C(1) << action)) != 0;
}

static enum side_action tend_link(const struct side_facts *f)
{
    const Skep__MirrorAssignment *a = side_confirmed(f);

    if (a == NULL)
        return SIDE_NONE;
    /* Writes wait for a linked peer even if it is stale. */
    const bool shuns = a->peer == NULL || (a->peer->hangs && may_write_alone(f));

    if (f->drbd.link != DRBD_OFF) {
        bool is_old = f->drbd.link == DRBD_WAITING &&
                      (f->waiting_ms >= SIDE_REDIAL_MS || (a->proves && !f->proof.dialed));

        if (is_old || shuns || !has_link_of(f, a) ||
            (a->compare != NULL && f->verifying_ms >= VERIFY_MS_MAX))
            return SIDE_DISCONNECT;
        return f->drbd.link == DRBD_CONNECTED && !f->proof.tuned && !a->peer->hangs ? SIDE_TUNE
                                                                                    : SIDE_NONE;
    }
    if (shuns || a->link_key.len == 0)
        return SIDE_NONE;
    /* Between two secondaries, DRBD copies from the one that has crashed as a primary, which may be
     * the stale one. */
    return is_stale(a->peer) && !f->drbd.primary && is_whole(f) ? SIDE_NONE : SIDE_CONNECT;
}

static enum side_action let_go(const struct side_facts *f)
{
    if (f->drbd.disk == DRBD_DISKLESS && f->drbd.link != DRBD_OFF)
        return SIDE_DISCONNECT;
    if (!f->drbd.suspended)
        return f->mounted || f->file_system_busy ? SIDE_NONE : SIDE_DEMOTE;
    if (f->drbd.link != DRBD_OFF)
        return SIDE_DISCONNECT;
    bool may_thaw = is_whole(f) && f->stored != NULL && !is_stale(f->stored->own) &&
                    f->stored->own->went_back == NULL && !is_removed(f);
    uint64_t wait_ms = is_closing(f) ? SIDE_CLOSE_WAIT_MS : SIDE_RELEASE_WAIT_MS;

    return may_thaw && f->suspended_ms < wait_ms ? SIDE_NONE : SIDE_ABORT;
}

/* A resize on a primary waits for its writes, and keeps all other commands waiting. If the link
 * broke meanwhile, nothing could thaw it. While there is a link, the secondary therefore asks. */
static bool may_resize(const struct side_facts *f)
{
    return f->device_bytes < f->file_bytes && !f->drbd.suspended && !rests(f, SIDE_RESIZE);
}

static enum side_action keep_primary(const struct side_facts *f)
{
    /* A frozen primary does not wait for its peer. If that has rebooted, DRBD would acknowledge the
     * waiting writes without it. */
    if (!may_write_alone(f) && (!is_linked(f) || f->drbd.peer_disk == DRBD_DISKLESS)) {
        if (f->drbd.link != DRBD_OFF)
            return SIDE_DISCONNECT;
        if (!f->drbd.suspended)
            return SIDE_SUSPEND;
        return proves(f) && f->proof.ticket == 0 ? SIDE_READ_STAMP : SIDE_NONE;
    }
    if (proves(f) && !f->proof.has_stamp && !rests(f, SIDE_READ_STAMP))
        return SIDE_READ_STAMP;
    if (may_resize(f) && !is_linked(f))
        return f->drbd.link != DRBD_OFF ? SIDE_DISCONNECT : SIDE_RESIZE;
    return tend_link(f);
}

static enum side_action become_primary(const struct side_facts *f)
{
    if (is_whole(f) && may_write_alone(f))
        return f->drbd.link != DRBD_OFF ? SIDE_DISCONNECT : SIDE_PROMOTE_ALONE;
    if (is_linked(f) && f->drbd.disk == DRBD_UP_TO_DATE && !f->drbd.peer_primary &&
        f->drbd.peer_disk != DRBD_DISKLESS)
        return SIDE_PROMOTE;
    return tend_link(f);
}

static bool must_renew(const struct side_facts *f)
{
    const Skep__MirrorSide *own = f->stored->own;

    return own->unproven && is_stale(own) && (is_whole(f) || f->proof.renewed_since != own->since);
}

/* A secondary without a link stands still until the leader has judged its stamp. */
static enum side_action prove(const struct side_facts *f)
{
    if (f->drbd.link != DRBD_OFF)
        return SIDE_DISCONNECT;
    if (f->proof.ticket == 0)
        return SIDE_READ_STAMP;
    return is_admitted(f) && side_confirmed(f) != NULL ? SIDE_RENEW : SIDE_NONE;
}

static enum side_action go_down(const struct side_facts *f)
{
    /* Taking a connected secondary down would mark its disk as Outdated. */
    if (f->drbd.link != DRBD_OFF)
        return SIDE_DISCONNECT;
    if (f->drbd.exists || f->has_loops)
        return SIDE_DOWN;
    if (is_removed(f))
        return f->has_files || f->stored != NULL ? SIDE_DELETE : SIDE_NONE;
    const Skep__MirrorAssignment *a = side_confirmed(f);
    bool is_new = a != NULL && !a->own->created && (a->active || a->peer != NULL);

    return is_new && !f->has_files && !f->closing && !side_has_failed(f) ? SIDE_CREATE : SIDE_NONE;
}

static enum side_action next_for_device(const struct side_facts *f)
{
    bool is_news = is_accepted(f) && side_confirmed(f) == NULL;

    /* Going on under the stored assignment is as safe as not having heard the leader. */
    if (!is_removed(f) && !rests(f, SIDE_STORE) && side_to_store(f) != NULL &&
        (is_news || side_has_failed(f) != f->stored_failed))
        return SIDE_STORE;
    if (f->drbd.suspended && is_whole(f) && may_write_alone(f))
        return f->drbd.link != DRBD_OFF ? SIDE_DISCONNECT : SIDE_RESUME;
    if (f->drbd.primary && !serves(f))
        return let_go(f);
    if (must_go_down(f))
        return go_down(f);
    if (f->file_bytes < side_size_bytes(f->stored) && !rests(f, SIDE_GROW_FILES))
        return SIDE_GROW_FILES;
    if (!f->drbd.exists)
        return side_confirmed(f) != NULL ? SIDE_ATTACH : SIDE_NONE;
    if (f->drbd.primary)
        return keep_primary(f);
    if (proves(f) && !is_linked(f) && (!is_admitted(f) || must_renew(f)))
        return prove(f);
    if (!is_active(f) && f->drbd.link == DRBD_CONNECTED && f->drbd.peer_primary && may_resize(f))
        return SIDE_RESIZE;
    return is_active(f) ? become_primary(f) : tend_link(f);
}

enum side_action side_next_for_device(const struct side_facts *f)
{
    enum side_action action = next_for_device(f);

    return rests(f, action) ? SIDE_NONE : action;
}

/* ---- the file system's lane ---- */

static enum side_action next_for_file_system(const struct side_facts *f)
{
    if (!f->drbd.primary || f->drbd.suspended)
        return SIDE_NONE;
    /* The next mount repairs damage. */
    if (f->damaged || !serves(f))
        return (f->damaged || f->has_mount_point) && !f->file_system_busy ? SIDE_UNMOUNT
                                                                          : SIDE_NONE;
    if (!f->mounted)
        return f->drbd.disk == DRBD_UP_TO_DATE ? SIDE_MOUNT : SIDE_NONE;
    return f->grown_bytes != f->device_bytes ? SIDE_GROW_FILE_SYSTEM : SIDE_NONE;
}

enum side_action side_next_for_file_system(const struct side_facts *f)
{
    enum side_action action = next_for_file_system(f);

    return rests(f, action) ? SIDE_NONE : action;
}

static bool may_write_for(const struct side_facts *f, enum side_action action)
{
    return side_is_usable(f) && !f->drbd.suspended && (is_linked(f) || may_write_alone(f)) &&
           !rests(f, action);
}

enum side_action side_next_flush(const struct side_facts *f)
{
    return may_write_for(f, SIDE_FLUSH) ? SIDE_FLUSH : SIDE_NONE;
}

enum side_action side_next_stamp(const struct side_facts *f)
{
    const struct side_proof *p = &f->proof;

    if (!proves(f) || !p->has_stamp || p->stamps_due == 0 || !may_write_for(f, SIDE_STAMP))
        return SIDE_NONE;
    /* The count must not run ahead in a place where the next agent would not look for it. */
    return p->offset == 0 || p->offset == f->stored->stamp_offset ? SIDE_STAMP : SIDE_NONE;
}

/* ---- the report ---- */

static void report_proof(const struct side_facts *f, Skep__MirrorStatus *ret)
{
    ret->attachment = f->attachment;
    ret->stamp_offset = f->proof.offset;
    /* A primary that may write, or that lets go, does not stand still. */
    if (!f->drbd.primary || (serves(f) && !may_write_alone(f)))
        ret->ticket = f->proof.ticket;
    if (f->proof.has_stamp && (f->drbd.primary || ret->ticket != 0))
        ret->stamp = (Skep__MirrorStamp *)&f->proof.stamp;
}

static Skep__MirrorStatus__Disk disk_of(const struct side_facts *f)
{
    if (!f->has_files || side_has_failed(f))
        return SKEP__MIRROR_STATUS__DISK__ABSENT;
    /* A catch-up may have begun or ended unreported, and a stale side is not attached again once it
     * is replaced, or while restored managers send no assignment. */
    const bool stays_down = !f->drbd.exists && f->stored != NULL && is_stale(f->stored->own) &&
                            (is_former(f->stored) || f->given == NULL);
    const enum drbd_disk disk = stays_down ? f->detached_disk : f->drbd.disk;

    if (disk >= DRBD_CONSISTENT)
        return SKEP__MIRROR_STATUS__DISK__WHOLE;
    return disk == DRBD_PARTIAL ? SKEP__MIRROR_STATUS__DISK__PARTIAL
                                : SKEP__MIRROR_STATUS__DISK__UNKNOWN;
}

static bool waits_for_leader(const struct side_facts *f)
{
    if (!is_whole(f) || is_linked(f) || f->stored == NULL || is_stale(f->stored->own) ||
        is_stale(f->stored->peer))
        return false;
    return f->drbd.primary ? f->drbd.suspended : serves(f);
}

bool side_status(const struct side_facts *f, Skep__MirrorStatus *ret)
{
    const Skep__MirrorAssignment *a = is_removed(f) ? f->given : f->stored;
    /* A side that cannot store its first assignment must still be able to say why. */
    const Skep__MirrorAssignment *named = a != NULL ? a : f->given;

    if (named == NULL)
        return false;
    skep__mirror_status__init(ret);
    ret->id = named->id;
    ret->disk_id = named->own->disk_id;
    ret->epoch = a != NULL ? a->epoch : 0;
    ret->disk = disk_of(f);
    /* A link of another assignment may lead to another host. */
    ret->connected =
        is_linked(f) && is_accepted(f) && f->given->epoch == ret->epoch && has_link_of(f, f->given);
    ret->in_sync = ret->connected && f->drbd.link == DRBD_CONNECTED && !f->drbd.suspended &&
                   f->drbd.disk == DRBD_UP_TO_DATE && f->drbd.peer_disk == DRBD_UP_TO_DATE;
    ret->primary = f->drbd.primary;
    ret->mounted = f->mounted;
    ret->frozen = waits_for_leader(f);
    ret->unsynced_bytes = ret->in_sync ? 0 : f->drbd.unsynced_bytes;
    ret->size_bytes = f->file_bytes;
    ret->progress = f->progress;
    if (proves(f) && f->drbd.exists)
        report_proof(f, ret);
    /* A former side shows its record, because a removal comes without a new epoch. */
    ret->stored =
        is_accepted(f) && !is_former(f->stored) ? NULL : (Skep__MirrorAssignment *)f->stored;
    /* The leader forgets a disk that is absent, so a removal counts only when it is complete. */
    if (is_removed(f) && f->stored != NULL && ret->disk == SKEP__MIRROR_STATUS__DISK__ABSENT)
        ret->disk = SKEP__MIRROR_STATUS__DISK__UNKNOWN;
    return true;
}
