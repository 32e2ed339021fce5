#include "managerd/volumes/core/deleted.h"

#include <string.h>

#include "common/message.h"
#include "common/model/deleted_data.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/protected.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_owner.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/draft.h"

int deleted_keep(const struct control_env *env, Skep__Volume *v, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Project *project = protected_project(s, volume_stack(s, v));
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);
    bool gone = volume_is_gone(s, v) || (m != NULL && mirrors_is_lost(s, m));

    if (project == NULL || volume_is_deleted(v))
        return 0;
    if (!gone && level_of_node(store_node(s, v->holder->node_id)) < LEVEL_5)
        return err_set(e, ERR_PRECONDITION,
                       "volume %.100s is protected, and the agent of node %s is too old to set it "
                       "aside; upgrade it",
                       volume_name(v), v->holder->hostname);
    if (!gone && v->n_copies + 2 > PLAN_COPIES_MAX)
        return err_set(e, ERR_TOO_BIG,
                       "volume %.100s has too many copies; run 'ctl volume prune', if need be with "
                       "--deleted",
                       volume_name(v));
    volume_edit_copies(env->arena, v);
    const Skep__VolumeCopy *data =
        gone ? volume_best_copy(s, v) : volume_supersede(env->core, env->arena, v, v);

    for (size_t i = 0; i < v->n_copies; i++) {
        Skep__VolumeCopy *c = v->copies[i];

        if (!volume_copy_is_complete(c) || c->kept_until != 0)
            continue;
        discard_supersede_copy(c);
        c->kept_until = env->core->wall_ns + DELETED_KEPT_NS;
        if (c != data)
            continue;
        c->deletion = MESSAGE_NEW(env->arena, volume_deletion);
        c->deletion->stack = v->stack = project->name;
        c->deletion->claims = v->claims;
        c->deletion->n_claims = v->n_claims;
    }
    v->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
    v->backed_up_at = v->archived_at = 0; /* the next `up` uses this record for other data */
    return 0;
}

/* ---- volume undelete ---- */

struct undeletion {
    const struct control_env *env;
    const Skep__VolumeUndeleteRequest *req;
    struct store_tx *tx;
    Skep__Volume **drafts; /* of the project's volumes */
    size_t count;
    int64_t latest; /* the last removal that find_next() has seen */
};

/* Returns what the volume was whose deleted data is c, a copy of v. */
static Skep__Volume former_of(const Skep__Volume *v, const Skep__VolumeCopy *c)
{
    Skep__Volume former = *v;

    former.holder = c->host;
    former.claims = c->deletion->claims;
    former.n_claims = c->deletion->n_claims;
    return former;
}

/* Tells whether one volume stands for the other. After `up` it may lie on another node, and an
 * anonymous one has another name. */
static bool has_place_of(const struct store *s, const Skep__Volume *v, const Skep__Volume *other)
{
    bool named = strcmp(volume_name(v), volume_name(other)) == 0, shared = false;
    bool beside = strcmp(v->holder->node_id, other->holder->node_id) == 0;

    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__VolumeClaim *claim = v->claims[i];
        const Skep__Service *user = store_service_named(s, claim->service);

        shared |= volume_has_claim(other, claim->service, claim->slot) &&
                  (claim->slot != 0 || beside || (user != NULL && !service_is_global(user->spec)));
    }
    return named ? shared || beside
                 : shared && v->target[0] != '\0' && strcmp(v->target, other->target) == 0;
}

/* Returns the earliest deleted data that is left, and sets its record; or NULL. Passes over all
 * that has the place of `taken`. */
static Skep__VolumeCopy *find_next(struct undeletion *u, const Skep__Volume *taken,
                                   Skep__Volume **ret)
{
    const struct store *s = u->env->core->store;
    Skep__VolumeCopy *first = NULL;

    for (size_t i = 0; i < u->count; i++) {
        for (size_t k = 0; k < u->drafts[i]->n_copies; k++) {
            Skep__VolumeCopy *c = u->drafts[i]->copies[k];
            const Skep__VolumeOperation *op = u->drafts[i]->operation;

            if (!volume_copy_is_deleted(c) || strcmp(c->deletion->stack, u->req->name) != 0 ||
                store_node(s, c->host->node_id) == NULL ||
                (op != NULL && strcmp(op->copy_id, c->id) == 0))
                continue;
            const Skep__Volume former = former_of(u->drafts[i], c);

            u->latest = MAX(u->latest, c->taken_at);
            c->deletion->passed |= taken != NULL && has_place_of(s, taken, &former);
            if (!c->deletion->passed && c->taken_at >= u->req->since &&
                (first == NULL || c->taken_at < first->taken_at)) {
                first = c;
                *ret = u->drafts[i];
            }
        }
    }
    return first;
}

/* Returns the volume that tasks would use in place of `former`, at best on its node; or NULL. */
static Skep__Volume *find_heir(const struct undeletion *u, const Skep__Volume *former)
{
    const struct store *s = u->env->core->store;
    Skep__Volume *heir = NULL;

    for (size_t i = 0; i < u->count; i++) {
        Skep__Volume *v = u->drafts[i];

        if (v->n_claims > 0 && has_place_of(s, v, former) &&
            (!v->anonymous || volume_settings_of(s, v).in_use) &&
            (heir == NULL || strcmp(v->holder->node_id, former->holder->node_id) == 0))
            heir = v;
    }
    return heir;
}

/* Gives v the copy c of `owner`, and the records that would be in its way or left without use. */
static void hand_over(struct undeletion *u, Skep__Volume *v, Skep__Volume *owner,
                      const Skep__VolumeCopy *c)
{
    const struct core_env *core = u->env->core;

    draft_drop_copy(owner, c->id);
    *volume_add_copy(core, u->env->arena, v, c->host) = *c;
    for (size_t i = u->count; i-- > 0;) {
        const Skep__Volume *o = u->drafts[i];

        if (o == v || o->n_claims > 0 || strcmp(o->holder->node_id, c->host->node_id) != 0 ||
            (o != owner && strcmp(volume_name(o), volume_name(v)) != 0))
            continue;
        if (!volume_is_missing(o) && strcmp(volume_name(o), volume_name(v)) == 0)
            (void)volume_supersede(core, u->env->arena, v, o);
        volume_take_copies(core, u->env->arena, v, o);
        store_tx_remove(u->tx, SKEP__KIND__KIND_VOLUME, o->id, o->meta->version);
        u->drafts[i] = u->drafts[--u->count];
    }
}

/* Tells whether v can take c as it lies in its host's engine, whether or not a step is setting it
 * aside at this moment. */
static bool can_take_in_place(const struct store *s, const Skep__Volume *v,
                              const Skep__Volume *owner, const Skep__VolumeCopy *c)
{
    return level_of_cluster(s) >= LEVEL_8 &&
           level_of_node(store_node(s, c->host->node_id)) >= LEVEL_8 &&
           strcmp(volume_name(v), volume_name(owner)) == 0 &&
           (volume_is_missing(v) || strcmp(c->host->node_id, v->holder->node_id) != 0);
}

/* Begins a failover to c, which stops the tasks and sets their present data aside. */
static int bring_back(struct undeletion *u, Skep__Volume *owner, const Skep__VolumeCopy *c,
                      struct err *e)
{
    const struct core_env *core = u->env->core;
    const Skep__Volume former = former_of(owner, c);
    Skep__Volume *heir = find_heir(u, &former), *v = heir != NULL ? heir : owner;
    Skep__VolumeOperation *op = MESSAGE_NEW(u->env->arena, volume_operation);
    bool is_ready = node_is_ready(store_node(core->store, c->host->node_id));

    if (!is_ready || (c->in_engine && !can_take_in_place(core->store, v, owner, c)))
        return err_set(e, ERR_PRECONDITION, "volume %.100s comes back only when node %s %s",
                       volume_name(owner), c->host->hostname,
                       is_ready ? "has set it aside" : "is ready");
    if (volume_moving(v) != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "the replicas with volume %.64s have changed their nodes; take the project "
                       "down with its volumes, and try again",
                       volume_name(v));
    if (v->n_claims == 0) {
        v->claims = former.claims;
        v->n_claims = former.n_claims;
        v->anonymous &= v->target[0] == '\0'; /* see anonymous_add_undeleted() */
    }
    volume_cancel_refresh(u->env->arena, v);
    hand_over(u, v, owner, c);
    op->id = arena_strdup(u->env->arena, id_from_prng(core->prng).s);
    op->type = VOLUME_TYPE(FAILOVER);
    op->phase = VOLUME_PHASE(STOPPING);
    op->holds_tasks = op->forced = true;
    op->source = v->holder;
    op->target = c->host;
    op->copy_id = c->id;
    op->target_mirror_id = c->mirror_id;
    op->taken_at = c->taken_at;
    op->started_at = core->wall_ns;
    if (strcmp(c->host->node_id, v->holder->node_id) == 0 && !c->in_engine)
        op->aside_id = op->id;
    volume_copy_get(v, c->id)->in_engine = false; /* this cancels its step */
    volume_copy_get(v, c->id)->error = (char *)"";
    v->operation = op;
    return restore_check_volume(core->store, volume_name(v), e);
}

int control_volume_undelete(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeUndeleteRequest *req = (const Skep__VolumeUndeleteRequest *)request;
    const struct store *s = env->core->store;
    struct undeletion u = { .env = env, .req = req, .tx = tx };
    Skep__Volume *owner = NULL;

    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (strcmp(volume_stack(s, v), req->name) != 0)
            continue;
        if (volume_moving(v) != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "volume %.100s is being moved; wait until that has ended",
                           volume_name(v));
        Skep__Volume *draft = draft_of(env->arena, v);

        for (size_t i = 0; req->since != 0 && i < v->n_copies; i++) {
            if (v->copies[i]->deletion != NULL)
                draft->copies[i]->deletion->passed &= v->copies[i]->taken_at < req->since;
        }
        LIST_ADD(env->arena, u.count, u.drafts, draft);
    }
    const Skep__VolumeCopy *c = find_next(&u, NULL, &owner);
    char at[TEXT_TIME_MAX];

    if (c == NULL && u.latest != 0)
        return err_set(e, ERR_NOT_FOUND,
                       "choose by time among what 'ctl volume ls --deleted' lists; 'ctl volume "
                       "undelete %.64s --since %s' puts the latest in place of the present data",
                       req->name, deleted_time(at, u.latest));
    if (c == NULL)
        return err_set(e, ERR_NOT_FOUND, "project %.64s has nothing to bring back", req->name);
    subject->id = id_from_str(owner->id);
    while (c != NULL) {
        const Skep__Volume taken = former_of(owner, c);
        int rc = bring_back(&u, owner, c, e);

        if (rc < 0)
            return rc;
        c = find_next(&u, &taken, &owner);
    }
    for (size_t i = 0; i < u.count; i++) {
        if (!message_equal(&u.drafts[i]->base, &store_volume(s, u.drafts[i]->id)->base))
            volume_commit(tx, u.drafts[i]);
    }
    return 0;
}
