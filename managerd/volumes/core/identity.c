/* Has holders mark their volumes, and lets a claim follow its data when another node turns out to
 * have it: after a disk was moved, or after the managers were restored from before a move. */
#include <inttypes.h>
#include <string.h>

#include "common/model/node.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirrors.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

static bool can_be_marked(const struct run *r, const Skep__Volume *v)
{
    const Skep__Node *holder = store_node(r->env->store, v->holder->node_id);

    return v->mark != NULL && v->n_claims > 0 && !v->missing &&
           strcmp(v->seen_on, v->holder->node_id) == 0 && v->operation == NULL &&
           node_is_ready(holder) && level_of_node(holder) >= LEVEL_5;
}

void identity_want_steps(struct run *r, const Skep__Volume *v)
{
    Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;

    if (!can_be_marked(r, v) || v->mark->generation >= v->mark->wanted_generation)
        return;
    step.id = arena_printf(&r->arena, "%s-%" PRIu64 "-mark", v->id, v->mark->wanted_generation);
    step.action = STEP_ACTION(MARK);
    step.volume = (char *)volume_name(v);
    step.copy_mirror_id = v->mirror_id; /* where the volume must lie */
    step.expected = volume_expected(&r->arena, v);
    steps_want(r->m->steps, v->holder->node_id, &step);
}

static void follow(struct run *r, Skep__Volume *draft, const Skep__Volume *twin)
{
    volume_cancel_refresh(&r->arena, draft);
    if (twin->mark->generation < volume_generation_max(draft)) /* it may be an earlier clone */
        volume_go_on_with(r->env->store, &r->arena, draft, NULL);
    /* This also stops the tasks that are still on the former holder. */
    if (store_node(r->env->store, draft->holder->node_id) != NULL &&
        (!volume_is_missing(draft) || run_in_use(r, draft, draft->holder->node_id)))
        (void)volume_supersede(r->env, &r->arena, draft, draft);
    for (size_t i = 0; i < draft->n_copies; i++) {
        Skep__VolumeCopy *c = draft->copies[i];

        if (c->role == VOLUME_ROLE(STANDBY) && strcmp(c->host->node_id, twin->holder->node_id) == 0)
            discard_supersede_copy(c);
    }
    draft->holder = twin->holder;
    draft->mirror_id = twin->mirror_id;
    draft->seen_on = twin->seen_on;
    draft->size_bytes = twin->size_bytes;
    draft->missing = false;
    draft->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
    draft->mark->identity = twin->mark->identity;
    draft->mark->generation = twin->mark->generation;
    /* It rises only by one, because a third node may have still later data. */
    draft->mark->wanted_generation = volume_generation_max(draft) + 1;
}

/* Returns whether the twin has become part of the draft. */
static bool settle_twin(struct run *r, Skep__Volume *draft, const Skep__Volume *twin)
{
    const Skep__VolumeMark *own = draft->mark, *other = twin->mark;
    bool gone = volume_is_gone(r->env->store, draft) && !mirrors_keep_volume(r->env->store, draft);
    bool has_files = other->filled || !own->filled;

    if (has_files && (other->generation > volume_generation_max(draft) ||
                      (gone && own->generation > 0 && other->generation >= own->generation))) {
        follow(r, draft, twin);
        return true;
    }
    if (has_files && other->generation >= own->generation && !gone)
        return false;
    Skep__VolumeCopy *copy = volume_supersede(r->env, &r->arena, draft, twin);

    copy->absent = !has_files; /* nobody is to be sent to it */
    return true;
}

void identity_advance(struct run *r, const Skep__Volume *v)
{
    if (v->mark == NULL || v->n_claims == 0 || volume_moving(v) != NULL)
        return;
    const Skep__Volume *twin = v->n_copies < PLAN_COPIES_MAX ? volume_twin(r->env->store, v) : NULL;
    const Skep__Volume *both[] = { v, twin };
    /* A twin that nothing tells from the volume is a clone, and must fall behind. */
    bool outranks = can_be_marked(r, v) &&
                    (v->mark->wanted_generation == 0 ||
                     (twin != NULL && twin->mark->generation >= v->mark->wanted_generation));

    if ((twin == NULL && !outranks) || !run_may_change(r, both, twin != NULL ? 2 : 1))
        return;
    Skep__Volume *draft = draft_of(&r->arena, v);
    if (twin != NULL && settle_twin(r, draft, twin))
        run_absorb(r, draft, twin);
    else if (outranks && twin != NULL)
        draft->mark->wanted_generation = volume_generation_max(v) + 1;
    else if (outranks)
        volume_outrank(r->env, &r->arena, draft);
    else
        return;
    run_commit(r, draft);
}
