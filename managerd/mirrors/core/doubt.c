/* Finds the truth about a mirror after the managers were restored from an older state. The hosts
 * have stored every assignment that has had an effect, so the one with the highest epoch holds. */
#include "managerd/mirrors/core/internal.h"

#define EPOCH_MAX (UINT64_C(1) << 62)

bool doubt_applies(const struct store *s, const Skep__Mirror *m)
{
    return m->in_doubt || (m->epoch > 0 && m->generation != store_cluster(s)->generation);
}

static bool host_is_ahead(const struct look *l)
{
    for (size_t i = 0; i < l->m->n_sides; i++) {
        const Skep__MirrorStatus *status = look_status(l, l->m->sides[i]);

        if (status != NULL && status->epoch > l->m->epoch)
            return true;
    }
    return false;
}

static bool is_plausible(const Skep__MirrorSide *side)
{
    enum { SIDE_BYTES_MAX = 2048 };

    return side->node_id[0] != '\0' && strlen(side->node_id) <= ID_CHARS &&
           side->disk_id[0] != '\0' && (unsigned)side->state <= MIRROR_STATE(CURRENT) &&
           side->base.n_unknown_fields == 0 &&
           message_measure(&side->base).packed <= SIDE_BYTES_MAX;
}

/* That of a former side does not say who has the data. */
static bool names_sides(const Skep__MirrorAssignment *as, const char *node_id)
{
    if (as == NULL || as->own == NULL || as->remove || as->epoch > EPOCH_MAX ||
        !same(as->own->node_id, node_id) || !is_plausible(as->own))
        return false;
    if (as->peer != NULL && (!is_plausible(as->peer) || same(as->peer->node_id, node_id)))
        return false;
    return mirror_side_is_current(as->active ? as->own : as->peer);
}

static const Skep__MirrorAssignment *latest_stored(const struct look *l)
{
    const Skep__MirrorAssignment *best = NULL;

    for (size_t i = 0; i < l->k->report_count; i++) {
        const Skep__MirrorReport *report = l->k->reports[i].message;

        for (size_t k = 0; k < report->n_statuses; k++) {
            const Skep__MirrorAssignment *as = report->statuses[k]->stored;

            if (same(report->statuses[k]->id, l->m->id) &&
                names_sides(as, l->k->reports[i].node.s) &&
                as->epoch > (best != NULL ? best->epoch : l->m->epoch))
                best = as;
        }
    }
    return best;
}

static void adopt_side(struct look *l, const Skep__MirrorSide *told)
{
    Skep__MirrorSide *side = (Skep__MirrorSide *)message_clone_arena(l->arena, &told->base);

    side->whole = mirror_side_is_current(side);
    LIST_ADD(l->arena, l->m->n_sides, l->m->sides, side);
}

/* While a side releases the disk, both are CURRENT and neither is active, so either will do. */
static void adopt(struct look *l, const Skep__MirrorAssignment *as)
{
    Skep__Mirror *m = l->m;

    m->n_sides = 0;
    m->sides = NULL;
    adopt_side(l, as->own);
    if (as->peer != NULL)
        adopt_side(l, as->peer);
    m->active_node_id = m->sides[as->active ? 0 : 1]->node_id;
    m->next_node_id = m->wished_node_id = (char *)"";
    m->releasing = m->removing = false;
    m->epoch = as->epoch;
    m->formatted |= as->formatted;
    m->size_bytes = MAX(m->size_bytes, as->size_bytes);
    m->port = as->port;
    l->failure = "the managers were restored";
}

static bool has_confirmed(const struct look *l, const Skep__MirrorSide *side)
{
    const Skep__MirrorStatus *status = look_status(l, side);

    if (status == NULL)
        return !l->m->formatted && !side->created && look_report(l, side->node_id) != NULL;
    return status->epoch <= l->m->epoch;
}

/* A STALE side cannot have become active without the active one having stored a later epoch. */
static bool is_confirmed(const struct look *l)
{
    const Skep__MirrorSide *active = mirror_active_side(l->m), *standby = mirror_standby_side(l->m);

    return active == NULL ||
           (has_confirmed(l, active) &&
            (standby == NULL || has_confirmed(l, standby) ||
             (standby->state == MIRROR_STATE(STALE) && look_status(l, standby) == NULL)));
}

bool doubt_settle(struct look *l)
{
    Skep__Mirror *m = l->m;

    if (!doubt_applies(l->env->store, m) && !host_is_ahead(l)) {
        m->generation = store_cluster(l->env->store)->generation;
        return false;
    }
    const Skep__MirrorAssignment *latest = latest_stored(l);

    if (latest != NULL)
        adopt(l, latest);
    m->in_doubt = !is_confirmed(l);
    if (!m->in_doubt) {
        m->generation = store_cluster(l->env->store)->generation;
        m->epoch += EPOCH_GAP;
    }
    return true;
}
