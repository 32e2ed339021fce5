/* Cleans up after operations: sets aside data that must no longer be a volume, and removes copies.
 * A node that is down does both when it is back. */
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/node.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/volumes/core/deleted.h"
#include "managerd/volumes/core/internal.h"

static char *key_of(struct run *r, const Skep__VolumeCopy *c)
{
    return arena_printf(&r->arena, "%s-%s", c->id, c->in_engine ? "aside" : "remove");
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

/* A move may have failed because its source has lost the data, and then its copy is the last. The
 * source gets a moment to report that. */
static bool awaits_source(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    enum { REPORT_MS = 3000 };
    const Skep__VolumeOperation *move = v->last_move;

    if (c->role != VOLUME_ROLE(INCOMING) || c->in_engine || v->n_claims == 0 || move == NULL ||
        strcmp(move->copy_id, c->id) != 0)
        return false;
    int64_t age_ms = (r->env->wall_ns - move->ended_at) / NS_PER_MS;

    return age_ms >= 0 && age_ms < REPORT_MS &&
           !run_reached(r, r->env->now_ms + (uint64_t)(REPORT_MS - age_ms));
}

void copies_want_steps(struct run *r, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;
        Skep__VolumeMark former = SKEP__VOLUME_MARK__INIT;

        if ((!c->in_engine && !c->removing) || volume_spares_copy(r->env->store, v, c) ||
            node_is_down(store_node(r->env->store, c->host->node_id)) || awaits_source(r, v, c))
            continue;
        if (c->in_engine && is_in_use(r, v, c))
            continue;
        step.id = key_of(r, c);
        step.action = c->in_engine ? STEP_ACTION(SET_ASIDE) : STEP_ACTION(REMOVE_COPY);
        step.volume = (char *)volume_name(v);
        step.copy_id = c->id;
        step.copy_mirror_id = c->mirror_id;
        former.identity = c->identity;
        former.generation = c->generation;
        former.wanted_generation = strcmp(c->identity, volume_mark_of(v).identity) == 0
                                       ? MAX(volume_mark_of(v).wanted_generation, c->generation)
                                       : UINT64_MAX;
        step.expected = &former;
        steps_want(r->m->steps, c->host->node_id, &step);
    }
}

static bool has_expired(struct run *r, const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    int64_t left_ms = MAX(c->kept_until - r->env->wall_ns, (int64_t)0) / NS_PER_MS;

    return c->kept_until != 0 && !c->removing && volume_moving(v) == NULL &&
           (!c->in_engine || store_node(r->env->store, c->host->node_id) == NULL) &&
           run_reached(r, r->env->now_ms + (uint64_t)left_ms);
}

void copies_advance(struct run *r, const Skep__Volume *v)
{
    Skep__Volume *draft = NULL;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        bool expired = has_expired(r, v, c);
        /* Restored managers can have a copy on a mirror that was deleted after their backup. */
        bool vanished = c->mirror_id[0] != '\0' && mirrors_get(r->env->store, c->mirror_id) == NULL;

        if (!c->in_engine && !c->removing && !expired && !vanished)
            continue;
        const struct step_result *result = copies_result(r, c);
        /* What the agent refuses to set aside is other data, and stays a volume of its own. */
        bool aside = c->in_engine && (result->done || result->refused || is_claimed_there(r, v, c));
        bool gone =
            vanished || (c->removing && ((!c->in_engine && result->done) ||
                                         store_node(r->env->store, c->host->node_id) == NULL));

        bool kept = c->role == VOLUME_ROLE(STANDBY) && volume_spares_copy(r->env->store, v, c);

        if (!aside && !gone && !kept && !expired)
            continue;
        if (draft == NULL)
            draft = draft_of(&r->arena, v);
        Skep__VolumeCopy *changed = volume_copy_get(draft, c->id);

        if (gone) {
            draft_drop_copy(draft, c->id);
        } else if (aside) {
            changed->in_engine = false;
            if (c->deletion != NULL) /* until now it could not be brought back */
                changed->kept_until = r->env->wall_ns + DELETED_KEPT_NS;
        } else if (expired) {
            changed->removing = true;
        } else {
            changed->removing = false;
            changed->role = VOLUME_ROLE(MOVED_AWAY);
        }
    }
    if (draft != NULL && run_may_change(r, &v, 1))
        run_commit(r, draft);
}
