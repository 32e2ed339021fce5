/* Judges by their stamps whether the copies have gone back, and admits those that may link or
 * serve. managerd/mirrors/README.md gives the reasons. */
#include "managerd/mirrors/core/internal.h"

struct party {
    Skep__MirrorSide *side;         /* of the draft; may be NULL */
    const Skep__MirrorStatus *said; /* in this epoch, by a host that proves; may be NULL */
    bool stands;                    /* its copy cannot have changed since it said that */
    bool behind;
};

static struct party party_of(const struct look *l, const Skep__MirrorSide *side,
                             const struct mirror_host *host)
{
    const Skep__MirrorStatus *s = mirror_status_now(l->m, host);
    struct party p = { .side = (Skep__MirrorSide *)side };

    if (side == NULL || s == NULL || s->attachment == 0)
        return p;
    /* A link that is older than the proofs stands for the first one. */
    if (side->attachment == 0 && (s->connected || s->primary))
        p.side->attachment = s->attachment;
    p.said = s->stamp != NULL ? s : NULL;
    p.stands = p.said != NULL && s->ticket != 0 && s->ticket != side->ticket;
    return p;
}

static bool is_stale(const Skep__MirrorSide *side)
{
    return side == NULL || side->state == MIRROR_STATE(STALE);
}

/* ---- stamps ---- */

/* The witness itself may have been on its way. A higher count from an earlier epoch belongs to
 * writes that an operator has given up. */
static bool lacks(const Skep__MirrorStamp *has, const Skep__MirrorStamp *witness)
{
    return witness != NULL && (has->count + 1 < witness->count ||
                               (has->epoch < witness->epoch && has->count > witness->count));
}

/* Leaves out the fields that a later agent may send. */
static Skep__MirrorStamp *copy_of(const struct look *l, const Skep__MirrorStamp *stamp)
{
    Skep__MirrorStamp *copy = arena_dup(l->arena, stamp, sizeof(*stamp));

    copy->base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&skep__mirror_stamp__descriptor);
    return copy;
}

static void remember(const struct look *l, Skep__MirrorSide *side, const Skep__MirrorStamp *stamp)
{
    if (stamp != NULL && stamp->count > (side->stamp != NULL ? side->stamp->count : 0))
        side->stamp = copy_of(l, stamp);
}

static void check_own(const struct look *l, struct party *p)
{
    p->behind = lacks(p->said->stamp, p->side->stamp);
    if (!p->behind && p->side->went_back == NULL)
        remember(l, p->side, p->said->stamp);
}

static void note_attachment(const struct look *l, const struct party *p)
{
    if (p->side->attachment != 0 && p->side->attachment != p->said->attachment)
        p->side->interrupted_at = l->env->wall_ns;
    p->side->attachment = p->said->attachment;
}

static void set_back(struct look *l, Skep__MirrorSide *side, const Skep__MirrorStamp *stamp)
{
    if (side->went_back == NULL) {
        Skep__MirrorSide *const *all = l->m->sides;
        const bool both = l->m->n_sides == 2 && all[side == all[0]]->went_back != NULL;

        l->m->epoch++;
        l->m->went_back_host =
            both ? arena_printf(l->arena, "%s,%s", all[0]->hostname, all[1]->hostname)
                 : side->hostname;
        l->m->went_back_at = l->env->wall_ns;
    }
    side->went_back = copy_of(l, stamp);
}

/* The verdict stays, unless somebody has put the right disk or agent back. */
static void give_verdict(struct look *l, const struct party *p)
{
    Skep__MirrorSide *side = p->side;

    if (p->behind) {
        set_back(l, side, p->said->stamp);
        note_attachment(l, p);
    } else if (side->went_back != NULL && p->stands && mirror_side_is_current(side) &&
               (side->attachment != p->said->attachment ||
                (side->went_back->count == 0 && p->said->stamp->count > 0))) {
        l->m->epoch++;
        side->went_back = NULL;
    }
}

/* While a copy is being written anew, its stamp says nothing. */
static bool has_telling_stamp(const struct party *b)
{
    return b->stands &&
           !(is_stale(b->side) && (b->side->unproven || b->said->disk != MIRROR_DISK(WHOLE)));
}

static void compare_sides(const struct look *l, struct party *a, struct party *b)
{
    const bool current = mirror_side_is_current(b->side);

    /* The link may break right after a catch-up, before any stamp says what both had. */
    if (current || (a->said != NULL && a->said->in_sync))
        remember(l, b->side, a->side->stamp);
    if (has_telling_stamp(b)) {
        check_own(l, b);
        b->behind |= a->side->stamp != NULL && b->said->stamp->count < a->side->stamp->shared;
    }
    if (!is_stale(b->side) || b->side->ticket != 0)
        b->side->parted_count = 0;
    if (a->said == NULL)
        return;
    if (current && a->stands)
        a->behind |= lacks(a->said->stamp, b->side->stamp);
    /* The active side has gone on alone, and the other one now shows that it had lacked writes. */
    if (b->side->parted_count != 0 && b->side->stamp != NULL)
        a->behind |= b->side->stamp->shared > b->side->parted_count;
    if (a->stands && !a->behind && b->side->parted_count == 0 &&
        (!is_stale(b->side) || b->side->ticket == 0))
        b->side->parted_count = a->said->stamp->count;
}

/* ---- admission ---- */

static void admit(const struct look *l, const struct party *p)
{
    note_attachment(l, p);
    p->side->ticket = p->said->ticket;
}

/* DRBD forgets each block that it has sent, and the stamp does not tell how far that had come. */
static bool needs_checksums(const struct party *b)
{
    const Skep__MirrorSide *side = b->side;
    const bool attached_anew = side->attachment != b->said->attachment;

    if (side->went_back != NULL || (side->ticket != 0 && attached_anew))
        return true;
    /* It was resumed in the middle of an earlier catch-up. */
    if (lacks(b->said->stamp, side->stamp))
        return true;
    return b->said->disk == MIRROR_DISK(WHOLE) ? attached_anew && b->said->stamp->count == 0
                                               : side->ticket == 0 && side->attachment != 0;
}

/* The stale copy is overwritten only when the active one has passed and serves. */
static void admit_alone(const struct look *l, const struct party *a, const struct party *b)
{
    if (!a->said->primary) {
        if (a->stands)
            admit(l, a);
        /* A failover on a late report has interrupted a resync, which only its source can end. */
        if (a->said->disk == MIRROR_DISK(PARTIAL) && has_telling_stamp(b) &&
            b->side->went_back == NULL && !lacks(b->said->stamp, a->side->stamp))
            admit(l, b);
        return;
    }
    if (!b->stands || a->side->hangs || b->side->hangs)
        return;
    b->side->unproven |= needs_checksums(b);
    b->side->parted_count = 0;
    if (b->side->unproven)
        b->side->stamp = NULL;
    admit(l, b);
}

/* Either may overwrite the other, so both must stand. A new epoch brings new tickets. */
static void admit_together(struct look *l, const struct party *a, const struct party *b)
{
    if (a->said->primary || b->said == NULL || b->side->went_back != NULL)
        return;
    l->m->epoch += a->stands != b->stands;
    if (a->stands && b->stands) {
        admit(l, a);
        admit(l, b);
    }
}

/* ---- older agents ---- */

bool proof_is_impossible(const struct store *s, const Skep__MirrorSide *side)
{
    return side != NULL && side->attachment != 0 && !mirrors_node_proves(node_of(s, side));
}

/* A host that returns with an older agent has probably come from a snapshot. That agent cannot
 * catch up by checksums either, so a standby side gets a new disk. */
static void meet_older_agents(struct look *l, struct mirror_facts *f)
{
    const struct store *s = l->env->store;
    const Skep__MirrorSide *standby = mirror_standby_side(l->m);

    for (size_t i = 0; i < l->m->n_sides; i++) {
        if (proof_is_impossible(s, l->m->sides[i]) && l->m->sides[i]->went_back == NULL)
            set_back(l, l->m->sides[i], MESSAGE_NEW(l->arena, mirror_stamp));
    }
    f->needs_new_disk = proof_is_impossible(s, standby) ||
                        (standby != NULL && standby->unproven && !mirrors_prove(s, l->m));
}

bool proof_judge(struct look *l, struct mirror_facts *f)
{
    Skep__Mirror *m = l->m;

    meet_older_agents(l, f);
    if (!mirrors_prove(l->env->store, m))
        return m->epoch != l->stored->epoch;
    struct party a = party_of(l, mirror_active_side(m), &f->active);
    struct party b = party_of(l, mirror_standby_side(m), &f->standby);

    a.side->parted_count = 0;
    if (a.said != NULL)
        check_own(l, &a);
    a.behind |= a.said != NULL && l->forked;
    if (b.side != NULL) {
        compare_sides(l, &a, &b);
        give_verdict(l, &b);
    }
    give_verdict(l, &a);
    if (a.said == NULL || a.side->went_back != NULL || m->epoch != l->stored->epoch)
        return m->epoch != l->stored->epoch;
    if (a.said->stamp_offset != 0 && a.said->stamp_offset != m->stamp_offset) {
        m->stamp_offset = a.said->stamp_offset;
        m->epoch++;
    } else if (is_stale(b.side)) {
        admit_alone(l, &a, &b);
    } else if (mirror_side_is_current(b.side)) {
        admit_together(l, &a, &b);
    }
    return m->epoch != l->stored->epoch;
}

void proof_start_anew(Skep__Mirror *draft)
{
    for (size_t i = 0; i < draft->n_sides; i++) {
        Skep__MirrorSide *side = draft->sides[i];

        side->stamp = side->went_back = NULL;
        side->parted_count = 0;
        side->unproven = side != mirror_active_side(draft) && draft->stamp_offset != 0;
        side->attachment = side->unproven ? side->attachment : 0;
    }
    draft->epoch++;
}
