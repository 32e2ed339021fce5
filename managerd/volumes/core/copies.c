/* Cleans up after operations: sets aside data that must no longer be a volume, and removes the
 * copies that the gate (managerd/model/discard.h) lets go. A node that is down does both when it is
 * back. */
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/node.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

/* A prune begins a new step, which does not wait out the failures of the one before. */
static char *key_of(struct run *r, const Skep__VolumeCopy *c)
{
    return arena_printf(&r->arena, "%s-%s%s", c->id, c->in_engine ? "aside" : "remove",
                        c->named ? "-named" : "");
}

const struct step_result *copies_result(struct run *r, const Skep__VolumeCopy *c)
{
    return steps_result(r->m->steps, key_of(r, c));
}

/* Tells whether the engine's volume that was to be set aside has found a new user meanwhile. */
static bool is_claimed_there(const struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    const Skep__Volume *there = volume_on_node(r->env->store, volume_name(v), c->host->node_id);

    return there != NULL && strcmp(there->mirror_id, c->mirror_id) == 0 &&
           ((there == v && !volume_is_deleted(v)) || there->n_claims > 0);
}

/* Tasks on the holder use the volume's own disk, and so not what lies on another one. */
static bool is_in_use(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    if (strcmp(c->host->node_id, v->holder->node_id) == 0 &&
        strcmp(c->mirror_id, v->mirror_id) != 0)
        return false;
    return is_claimed_there(r, v, c) || run_in_use(r, v, c->host->node_id);
}

/* ---- the holder's proof ---- */

static char *proof_key_of(struct run *r, const Skep__VolumeCopy *c)
{
    return arena_printf(&r->arena, "%s-proof", c->id);
}

/* A proof is of use only while the order can follow at once, and a move may have set the volume
 * aside. */
static bool can_prove(const struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    return node_is_ready(store_node(r->env->store, v->holder->node_id)) &&
           node_is_ready(store_node(r->env->store, c->host->node_id)) && !volume_holds_tasks(v);
}

/* A MARK step that wants no generation only compares, so it also works on a full disk. */
static void want_proof(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;

    step.id = proof_key_of(r, c);
    step.action = STEP_ACTION(MARK);
    step.volume = (char *)volume_name(v);
    step.copy_mirror_id = v->mirror_id;
    step.expected = volume_expected(&r->arena, v);
    step.expected->wanted_generation = 0;
    step.expected->has_copy = true;
    steps_want(r->m->steps, v->holder->node_id, &step);
}

/* Each attempt at the removal needs a new proof, and keeps it while the copy's host answers. An
 * agent that knows no marks can show no more than its inventory. */
static enum discard_proof proof_of(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    const struct step_result *result = steps_result(r->m->steps, proof_key_of(r, c));

    if (!steps_is_due(r->m->steps, key_of(r, c)) &&
        node_is_ready(store_node(r->env->store, c->host->node_id)))
        return DISCARD_PROOF_GIVEN;
    if (!can_prove(r, v, c))
        return DISCARD_PROOF_AWAITED;
    if (result->done || level_of_node(store_node(r->env->store, v->holder->node_id)) < LEVEL_5)
        return DISCARD_PROOF_GIVEN;
    return result->failed ? DISCARD_PROOF_FAILED : DISCARD_PROOF_AWAITED;
}

static enum discard_verdict verdict_of(struct run *r, const Skep__Volume *v,
                                       const Skep__VolumeCopy *c, bool without_proof)
{
    Skep__VolumeStep unsent = SKEP__VOLUME_STEP__INIT;

    return discard_judge_copy(r->env, v, c,
                              without_proof ? DISCARD_PROOF_AWAITED : proof_of(r, v, c), &unsent);
}

/* Asks the holder for the proof, if the verdict depends on it, and tells whether c may go. */
static bool may_destroy(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c,
                        Skep__VolumeStep *step)
{
    if (can_prove(r, v, c) && steps_is_due(r->m->steps, key_of(r, c)) &&
        level_of_node(store_node(r->env->store, v->holder->node_id)) >= LEVEL_5 &&
        verdict_of(r, v, c, true) == DISCARD_WAIT)
        want_proof(r, v, c);
    steps_hold(r->m->steps, key_of(r, c));
    return discard_judge_copy(r->env, v, c, proof_of(r, v, c), step) == DISCARD_DESTROY;
}

/* ---- steps ---- */

void copies_want_steps(struct run *r, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;
        Skep__VolumeMark former = SKEP__VOLUME_MARK__INIT;

        step.action = STEP_ACTION(SET_ASIDE);
        if (node_is_down(store_node(r->env->store, c->host->node_id)) ||
            (c->in_engine ? is_in_use(r, v, c) : !c->removing || !may_destroy(r, v, c, &step)))
            continue;
        step.id = key_of(r, c);
        step.volume = (char *)volume_name(v);
        step.copy_id = c->id;
        step.copy_mirror_id = c->mirror_id;
        if (c->in_engine && c->removing && verdict_of(r, v, c, true) == DISCARD_DESTROY)
            step.aside_id = c->id; /* a host without room to set it aside deletes it */
        former.identity = c->identity;
        former.generation = c->generation;
        former.wanted_generation = strcmp(c->identity, volume_mark_of(v).identity) == 0
                                       ? MAX(volume_mark_of(v).wanted_generation, c->generation)
                                       : UINT64_MAX;
        /* A user has named the copy itself, whatever it holds. */
        step.expected = c->named && !c->in_engine ? NULL : &former;
        steps_want(r->m->steps, c->host->node_id, &step);
    }
}

/* ---- what is no longer needed ---- */

static bool has_come(struct run *r, int64_t at_ns)
{
    int64_t left_ms = (MAX(at_ns - r->env->wall_ns, (int64_t)0) + NS_PER_MS - 1) / NS_PER_MS;

    return at_ns != 0 && run_reached(r, r->env->now_ms + (uint64_t)left_ms);
}

static bool is_idle(const struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    return !c->removing && volume_moving(v) == NULL &&
           (v->operation == NULL || strcmp(v->operation->copy_id, c->id) != 0) &&
           (!c->in_engine || store_node(r->env->store, c->host->node_id) == NULL);
}

/* A protected project's deleted data keeps its whole day. */
static bool is_spared(const struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    return c->spared_until != 0 && c->kept_until == 0 && is_idle(r, v, c) &&
           !discard_is_last_resort(r->env->store, v);
}

/* The copy of a failed move would keep a mirror that the volume no longer goes to. */
static bool is_stray(const struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    const struct store *s = r->env->store;

    return c->role == VOLUME_ROLE(MOVED_AWAY) && c->mirror_id[0] != '\0' && c->spared_until == 0 &&
           level_of_cluster(s) >= LEVEL_8 && v->mirror_id[0] == '\0' && is_idle(r, v, c) &&
           !discard_is_last_resort(s, v) && volume_settings_of(s, v).in_use &&
           mirrors_named(s, mirrors_name_of_volume(s, v)) != mirrors_get(s, c->mirror_id);
}

static bool lacks_room(const struct store *s, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    enum { COPIES_MAX = 24 }; /* leaves room below INVENTORY_COPIES_MAX */
    const Skep__Mirror *m = mirrors_get(s, c->mirror_id);
    const Skep__Node *host = store_node(s, c->host->node_id);

    return node_is_ready(host) &&
           (v->n_copies > COPIES_MAX || (m != NULL ? mirrors_is_short(m) : node_disk_full(host)));
}

/* The pause lets the hosts report the room that the last one has freed. */
void copies_give_way(struct run *r)
{
    enum { PAUSE_MS = 15 * 1000 };
    const Skep__VolumeCopy *oldest = NULL;
    const Skep__Volume *owner = NULL;

    for (size_t i = 0; i < r->volume_count; i++) {
        const Skep__Volume *v = r->volumes[i];

        for (size_t k = 0; k < v->n_copies; k++) {
            const Skep__VolumeCopy *c = v->copies[k];

            if (!is_spared(r, v, c) || !lacks_room(r->env->store, v, c) ||
                (oldest != NULL && oldest->spared_until <= c->spared_until))
                continue;
            oldest = c;
            owner = v;
        }
    }
    if (oldest == NULL || !run_reached(r, r->m->give_way_ms) || !run_may_change(r, &owner, 1))
        return;
    Skep__Volume *draft = draft_of(&r->arena, owner);

    volume_copy_get(draft, oldest->id)->spared_until = r->env->wall_ns;
    r->m->give_way_ms = r->env->now_ms + PAUSE_MS;
    run_commit(r, draft);
}

/* ---- results ---- */

enum change {
    CHANGE_NONE,
    CHANGE_GONE,
    CHANGE_ASIDE,
    CHANGE_SPARED,
    CHANGE_DELETED, /* the day after a user's removal is over */
    CHANGE_NEEDLESS,
    CHANGE_ERROR,
};

static const char *error_of(struct run *r, const Skep__VolumeCopy *c)
{
    const struct step_result *result = copies_result(r, c);

    if (!c->in_engine && !c->removing)
        return "";
    /* A new leader knows nothing until the step has been tried again. */
    return result->failed && level_of_cluster(r->env->store) >= LEVEL_8 ? result->error : c->error;
}

static enum change change_of(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    const struct store *s = r->env->store;
    const struct step_result *result = c->in_engine || c->removing ? copies_result(r, c) : NULL;

    /* Restored managers can have a copy on a mirror that was deleted after their backup. */
    if ((c->mirror_id[0] != '\0' && mirrors_get(s, c->mirror_id) == NULL) ||
        (c->removing &&
         ((!c->in_engine && result->done) || store_node(s, c->host->node_id) == NULL)))
        return CHANGE_GONE;
    /* What the agent refuses to set aside is other data, and stays a volume of its own. */
    if (c->in_engine && (result->done || result->refused || is_claimed_there(r, v, c)))
        return CHANGE_ASIDE;
    if (c->removing && verdict_of(r, v, c, c->in_engine) == DISCARD_SPARE)
        return CHANGE_SPARED;
    /* What it refuses to delete is not what the record says, which its next inventory corrects. */
    if (c->removing && result->refused && !c->named && c->role != VOLUME_ROLE(INCOMING) &&
        level_of_cluster(s) >= LEVEL_8)
        return CHANGE_SPARED;
    if (is_idle(r, v, c) && has_come(r, c->kept_until))
        return CHANGE_DELETED;
    if (is_stray(r, v, c) || (is_spared(r, v, c) && has_come(r, c->spared_until)))
        return CHANGE_NEEDLESS;
    return strcmp(error_of(r, c), c->error) != 0 ? CHANGE_ERROR : CHANGE_NONE;
}

void copies_advance(struct run *r, const Skep__Volume *v)
{
    Skep__Volume *draft = NULL;

    for (size_t i = 0; i < v->n_copies; i++) {
        const enum change change = change_of(r, v, v->copies[i]);

        if (change == CHANGE_NONE)
            continue;
        if (draft == NULL)
            draft = draft_of(&r->arena, v);
        Skep__VolumeCopy *c = volume_copy_get(draft, v->copies[i]->id);

        c->error = (char *)(change == CHANGE_ERROR ? error_of(r, c) : "");
        if (change == CHANGE_GONE)
            draft_drop_copy(draft, c->id);
        c->in_engine &= change != CHANGE_ASIDE;
        if (change == CHANGE_ASIDE && c->deletion != NULL) /* until now it could not come back */
            c->kept_until = r->env->wall_ns + DELETED_KEPT_NS;
        if (change == CHANGE_SPARED)
            discard_spare_copy(r->env, c);
        if (change == CHANGE_DELETED)
            discard_named_copy(c);
        if (change == CHANGE_NEEDLESS)
            discard_copy(c);
    }
    if (draft != NULL && run_may_change(r, &v, 1))
        run_commit(r, draft);
}
