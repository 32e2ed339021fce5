/* Derives the hosts' assignments from the store alone, so that no host hears of a decision that is
 * not committed. */
#include "managerd/mirrors/core/internal.h"

static char *address_of(const struct store *s, const Skep__MirrorSide *side)
{
    const Skep__Node *node = node_of(s, side);

    return node != NULL && node->status != NULL ? node->status->address : (char *)"";
}

static uint32_t mtu_of(const Skep__Node *node)
{
    const Skep__NodeDescription *d = node != NULL ? node->description : NULL;

    return d != NULL && d->network != NULL ? d->network->mtu : 0;
}

/* Leaves out what the host has reported itself, because it stores every change. */
static Skep__MirrorSide *side_for_host(struct arena *a, const Skep__MirrorSide *side)
{
    Skep__MirrorSide *copy = arena_dup(a, side, sizeof(*side));

    copy->error = (char *)"";
    copy->whole = false;
    copy->stamp = NULL;
    copy->parted_count = 0;
    copy->interrupted_at = 0;
    return copy;
}

static Skep__MirrorAssignment *assignment_of(const struct store *s, struct arena *a,
                                             const Skep__Mirror *m, const Skep__MirrorSide *own)
{
    Skep__MirrorAssignment *as = MESSAGE_NEW(a, mirror_assignment);

    as->id = m->id;
    as->name = (char *)object_name(&m->base);
    as->epoch = m->epoch;
    as->size_bytes = m->size_bytes;
    as->port = m->port;
    as->large_sectors = m->large_sectors;
    as->encrypted = store_cluster(s)->spec->encrypt_networks;
    as->own = side_for_host(a, own);
    as->own_address = address_of(s, own);
    as->formatted = m->formatted;
    return as;
}

static Skep__MirrorAssignment *assign_side(const struct store *s, struct arena *a,
                                           const Skep__Mirror *m, const Skep__MirrorSide *own)
{
    const Skep__MirrorSide *active = mirror_active_side(m);
    const Skep__MirrorSide *peer = own == active ? mirror_standby_side(m) : active;
    Skep__MirrorAssignment *as = assignment_of(s, a, m, own);

    /* Two older agents would let DRBD mix copies of different ages. */
    if (!proof_is_impossible(s, own))
        as->link_key = m->link_key;
    as->proves = mirrors_prove(s, m);
    as->stamp_offset = m->stamp_offset;
    as->active = own == active && !m->releasing && !proof_is_impossible(s, own);
    as->peer = peer != NULL ? side_for_host(a, peer) : NULL;
    as->peer_address = address_of(s, peer);
    as->peer_mtu = as->encrypted ? mtu_of(node_of(s, peer)) : 0;
    if (own != active && m->comparing != NULL && same(m->comparing->disk_id, own->disk_id)) {
        as->compare = compare_order(a, m);
        as->compare_gently = m->comparing->cause != SKEP__MIRROR_COMPARISON__CAUSE__REQUEST;
    }
    return as;
}

size_t keeper_assignments(const struct store *s, const char *node_id, struct arena *a,
                          Skep__MirrorAssignment ***ret)
{
    Skep__MirrorAssignment **list = NULL;
    size_t count = 0;

    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        if (doubt_applies(s, m))
            continue;
        if (mirror_side_on(m, node_id) != NULL &&
            !mirrors_has_label(m, mirror_side_on(m, node_id)->disk_id))
            LIST_ADD(a, count, list, assign_side(s, a, m, mirror_side_on(m, node_id)));
        for (size_t i = 0; i < m->n_former_sides; i++) {
            if (!same(m->former_sides[i]->node_id, node_id) ||
                mirrors_has_label(m, m->former_sides[i]->disk_id))
                continue;
            LIST_ADD(a, count, list, assignment_of(s, a, m, m->former_sides[i]));
            list[count - 1]->remove = discard_removes_former(s, m, m->former_sides[i]);
        }
    }
    *ret = list;
    return count;
}
