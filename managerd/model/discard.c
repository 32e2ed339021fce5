#include "managerd/model/discard.h"

#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/node.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/store/levels.h"

#define ROLE(name) SKEP__VOLUME_COPY__ROLE__##name

/* ---- the gate ---- */

struct facts {
    enum {
        HOLDS_NOTHING,
        HOLDS_PART, /* it was being filled, and may have become complete unnoticed */
        HOLDS_ALL,
    } holds;
    bool named;       /* by a user */
    bool last_resort; /* the data itself is out of reach */
    enum discard_proof proof;
    bool outlived; /* what the proof shows has all its writes, or the copy has had its time */
};

static enum discard_verdict judge(struct facts f)
{
    if (f.named || f.holds == HOLDS_NOTHING)
        return DISCARD_DESTROY;
    if (!f.last_resort && f.proof == DISCARD_PROOF_AWAITED)
        return DISCARD_WAIT;
    const bool proven = !f.last_resort && f.proof == DISCARD_PROOF_GIVEN;

    if (f.holds == HOLDS_PART)
        return proven ? DISCARD_DESTROY : DISCARD_WAIT;
    return proven && f.outlived ? DISCARD_DESTROY : DISCARD_SPARE;
}

/* ---- copies of volumes ---- */

void discard_copy(Skep__VolumeCopy *c)
{
    c->removing = true;
}

void discard_named_copy(Skep__VolumeCopy *c)
{
    if (!c->named)
        c->error = (char *)""; /* it was about another step */
    c->removing = c->named = true;
}

void discard_spare_copy(const struct core_env *env, Skep__VolumeCopy *c)
{
    c->removing = false;
    c->role = MAX(c->role, ROLE(MOVED_AWAY));
    if (c->spared_until <= env->wall_ns)
        c->spared_until = env->wall_ns + DELETED_KEPT_NS;
}

void discard_supersede_copy(Skep__VolumeCopy *c)
{
    if (c->role == ROLE(SUPERSEDED))
        return;
    c->absent |= c->role == ROLE(INCOMING); /* until its host lists it as complete */
    c->role = ROLE(SUPERSEDED);
    c->removing &= c->named;
    c->spared_until = 0;
}

bool discard_is_last_resort(const struct store *s, const Skep__Volume *v)
{
    return node_is_down(store_node(s, v->holder->node_id)) || volume_is_missing(v);
}

/* Below level 8 the store cannot say who has asked, so only a copy that Skep replaces by itself
 * needs a proof. */
static bool is_named(const struct store *s, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    if (level_of_cluster(s) >= LEVEL_8)
        return c->named;
    return v->n_claims == 0 || (c->role != ROLE(STANDBY) && c->role != ROLE(INCOMING));
}

static bool is_earlier_state(const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    const Skep__VolumeMark own = volume_mark_of(v);

    return c->role != ROLE(SUPERSEDED) && c->generation <= own.generation &&
           (c->identity[0] == '\0' || strcmp(c->identity, own.identity) == 0);
}

/* `absent` alone does not tell, because the copy's disk may have been mounted again. What a restore
 * has fetched has its own id as its identity, and is in the repository. */
static bool is_blank(const struct store *s, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    if (c->role == ROLE(INCOMING))
        return !volume_has_existed(v) && !discard_is_last_resort(s, v);
    return c->absent && strcmp(c->identity, c->id) == 0;
}

enum discard_verdict discard_judge_copy(const struct core_env *env, const Skep__Volume *v,
                                        const Skep__VolumeCopy *c, enum discard_proof proof,
                                        Skep__VolumeStep *step)
{
    const enum discard_verdict verdict = judge((struct facts){
        .holds = is_blank(env->store, v, c)  ? HOLDS_NOTHING
                 : c->role == ROLE(INCOMING) ? HOLDS_PART
                                             : HOLDS_ALL,
        .named = is_named(env->store, v, c),
        .last_resort = discard_is_last_resort(env->store, v),
        .proof = proof,
        .outlived =
            is_earlier_state(v, c) || (c->spared_until != 0 && c->spared_until <= env->wall_ns),
    });

    if (verdict == DISCARD_DESTROY)
        step->action = SKEP__VOLUME_STEP__ACTION__REMOVE_COPY;
    return verdict;
}

/* ---- mirrors ---- */

/* The active host alone is one loss away from nothing, so a disk waits for its successor. Its
 * `whole` may be from a late report, and decides nothing here. */
bool discard_removes_former(const struct store *s, const Skep__Mirror *m,
                            const Skep__MirrorSide *side)
{
    const Skep__MirrorSide *active = mirror_active_side(m), *standby = mirror_standby_side(m);
    const struct data_facts d = mirrors_facts(s, m);

    return judge((struct facts){
               .holds = !m->formatted                    ? HOLDS_NOTHING
                        : mirrors_can_return(s, m, side) ? HOLDS_ALL
                                                         : HOLDS_PART,
               .last_resort = !mirror_side_can_serve(active, d.active),
               .proof = DISCARD_PROOF_GIVEN,
               .outlived = mirror_side_can_serve(standby, d.second) ||
                           node_disk_full(store_node(s, side->node_id)),
           }) == DISCARD_DESTROY;
}

/* Only the mirror's host knows the volumes that have no record yet. */
static bool awaits_list(const struct store *s, const Skep__Mirror *m)
{
    bool has_copy = false;

    for (size_t i = 0; i < m->n_sides; i++)
        has_copy |= m->sides[i]->whole;
    return mirrors_retired_suffix(m) == NULL ||
           (mirrors_has_label(m, MIRRORS_AWAITS_LIST) && has_copy && !mirrors_is_lost(s, m));
}

/* Each volume and copy on a mirror passes the gate by itself, so the mirror goes when it is empty.
 */
bool discard_mirror(const struct store *s, Skep__Mirror *draft)
{
    const bool empty = !mirrors_has_data(s, draft, false) && !mirrors_may_hide_data(s, draft);

    draft->removing =
        judge((struct facts){
            .holds = draft->formatted ? HOLDS_ALL : HOLDS_NOTHING,
            .proof = awaits_list(s, draft) ? DISCARD_PROOF_AWAITED : DISCARD_PROOF_GIVEN,
            .outlived = empty,
        }) == DISCARD_DESTROY;
    return draft->removing;
}
