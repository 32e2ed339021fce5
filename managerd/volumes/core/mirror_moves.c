/* Plans the moves that put volumes onto their mirrors and take them off, and keeps such a move safe
 * when the mirror changes its host. A volume leaves a mirror for the disk of the same node. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/mirror.h"
#include "common/model/task.h"
#include "common/text.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirrors.h"
#include "managerd/store/each.h"
#include "managerd/volumes/core/internal.h"
#include "managerd/volumes/core/inventory.h"

static bool is_on(const Skep__VolumeHost *host, const Skep__Node *node)
{
    return node != NULL && strcmp(host->node_id, node->id) == 0;
}

/* ---- where a volume belongs ---- */

/* Returns a mirrored volume that a user of v also mounts, or NULL. */
static const Skep__Volume *mirrored_companion(const struct store *s, const Skep__Volume *v)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; i < v->n_claims && store_count(s, SKEP__KIND__KIND_MIRROR) > 0; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);
        const struct volume_uses uses =
            service != NULL ? volume_uses_of_slot(&a, s, service, v->claims[i]->slot)
                            : (struct volume_uses){ 0 };

        for (size_t k = 0; k < uses.count; k++) {
            const Skep__Volume *other = mirrors_volume_named(s, uses.items[k].name);

            if (other != NULL)
                return other;
        }
    }
    return NULL;
}

/* A reader from outside the stack does not take the volume off while its project is down. */
static bool has_to_leave(const struct store *s, const Skep__Volume *v, const Skep__Mirror *on)
{
    const struct volume_settings settings = volume_settings_of(s, v);

    if (on == NULL || !settings.in_use || mirrors_named(s, settings.mirror) == on)
        return false;
    for (size_t i = 0; i < v->n_claims && !settings.written; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (service != NULL && strcmp(mirrors_stack_of_spec(service->spec), on->stack) == 0)
            return true;
    }
    return settings.written;
}

/* A failover can leave another volume of v's users behind. That follows v only onto a mirror's
 * host. */
static bool awaits_companion(const struct store *s, const Skep__Volume *v)
{
    EACH_OBJECT (Skep__Volume, o, s, SKEP__KIND__KIND_VOLUME) {
        if (o->mirror_id[0] == '\0' && strcmp(o->holder->node_id, v->holder->node_id) != 0 &&
            volume_has_existed(o) && !volume_is_missing(o) && mirrored_companion(s, o) == v &&
            !volume_may_stay_behind(s, o))
            return true;
    }
    return false;
}

/* Returns the mirror whose host v has to go to, onto the mirror or beside it; or NULL. */
static const Skep__Mirror *destination_of(const struct store *s, const Skep__Volume *v)
{
    if (store_count(s, SKEP__KIND__KIND_MIRROR) == 0 || !volume_has_existed(v) ||
        volume_is_missing(v))
        return NULL;
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);

    if (v->mirror_id[0] != '\0')
        return has_to_leave(s, v, m) && !awaits_companion(s, v) ? m : NULL;
    m = mirrors_named(s, mirrors_name_of_volume(s, v));
    const Skep__Volume *other = m == NULL ? mirrored_companion(s, v) : NULL;

    if (other != NULL && strcmp(other->holder->node_id, v->holder->node_id) != 0)
        return mirrors_get(s, other->mirror_id);
    return m;
}

bool mirror_moves_govern(const struct store *s, const Skep__Volume *v)
{
    return v->mirror_id[0] != '\0' || mirrored_companion(s, v) != NULL;
}

static bool is_only_claimed(const struct store *s, const Skep__Volume *v)
{
    /* Restored managers may have missed that it was created and has moved on. */
    return (uint64_t)(v->meta->created_at / TEXT_NS_PER_S) > store_cluster(s)->generation &&
           !volume_has_existed(v) && v->seen_on[0] == '\0' && v->size_bytes == 0 &&
           v->n_copies == 0 && v->operation == NULL && !v->anonymous && !v->remote &&
           (v->last_move == NULL || v->last_move->error[0] != '\0');
}

bool mirror_moves_void_claim(const struct store *s, const Skep__Volume *v, struct inventory *in)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Volume *other = is_only_claimed(s, v) ? mirrored_companion(s, v) : NULL;
    const uint64_t since = in->request->since;
    struct store_iter it;

    if (other == NULL)
        return false;
    in->missing = true; /* nothing else would tell the host to send a later list */
    /* A task can write before it is reported as running, so the list must be newer than its end. */
    for (const Skep__Task *t = store_node_tasks(s, in->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const struct volume_uses uses = volume_uses_of_task(&a, s, t);

        if (volume_uses_find(&uses, volume_name(v)) != NULL &&
            (!task_has_ended(t) || t->running_at != 0 || t->meta->version > since))
            return false;
    }
    return strcmp(other->holder->node_id, in->node_id) != 0 && other->meta->version <= since;
}

bool mirror_moves_demand(const struct plan *p, const char *node_id)
{
    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Mirror *m = destination_of(p->env->store, p->volumes[i]);

        if (m != NULL && strcmp(m->active_node_id, node_id) == 0)
            return true;
    }
    return false;
}

/* ---- planning ---- */

static int check_room(const struct plan *p, const Skep__Mirror *m, struct err *e)
{
    char has[TEXT_SHORT_MAX], needs[TEXT_SHORT_MAX];
    uint64_t bytes = 0;

    for (size_t i = 0; i < p->volume_count; i++) {
        if (strcmp(plan_mirror_for(p, p->volumes[i]), m->id) == 0)
            bytes += MIN(p->volumes[i]->size_bytes, (uint64_t)MIRRORS_BYTES_MAX);
    }
    if (bytes <= mirrors_free_bytes(m))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "mirror %.64s has %s free, but the data takes %s; give the mirror a larger size",
                   object_name(&m->base), text_format_bytes(has, (int64_t)mirrors_free_bytes(m)),
                   text_format_bytes(needs, (int64_t)bytes));
}

/* On one node, only the volumes that take the same way as the first have to move. */
static void keep_same_way(struct plan *p, const Skep__Mirror *m)
{
    size_t count = 1;

    for (size_t i = 1; i < p->volume_count; i++) {
        const Skep__Volume *v = p->volumes[i];

        if (destination_of(p->env->store, v) == m &&
            strcmp(v->mirror_id, p->volumes[0]->mirror_id) == 0)
            p->volumes[count++] = v;
    }
    p->volume_count = count;
}

int mirror_moves_plan(const struct core_env *env, struct arena *a, const Skep__Volume *v,
                      struct plan *ret, struct err *e)
{
    const Skep__Mirror *m = destination_of(env->store, v);
    const Skep__Node *target = mirrors_host(env->store, m);

    ret->target = NULL;
    if (m != NULL && !m->formatted && m->error[0] != '\0')
        return err_set(e, ERR_PRECONDITION, "mirror %.64s has no host: %s", object_name(&m->base),
                       m->error);
    if (target != NULL && node_is_down(target) && !is_on(v->holder, target))
        return err_set(e, ERR_PRECONDITION, "mirror %.64s is on node %s, which is down",
                       object_name(&m->base), object_name(&target->base));
    if (target == NULL || !node_is_ready(target) ||
        !node_is_ready(store_node(env->store, v->holder->node_id)))
        return 0;
    *ret = plan_gather(env, a, v);
    if (is_on(v->holder, target))
        keep_same_way(ret, m);
    int rc = plan_move(ret, target, e);

    return rc < 0 ? rc : check_room(ret, m, e);
}

/* ---- other volumes of the same name ---- */

void mirror_moves_clear_way(struct run *r, const Skep__Volume *v)
{
    const struct store *s = r->env->store;
    const Skep__Mirror *m = v->n_claims > 0 ? mirrors_get(s, v->mirror_id) : NULL;

    for (const Skep__Volume *o = m != NULL ? volume_first_named(s, volume_name(v)) : NULL;
         o != NULL && v->n_copies < PLAN_COPIES_MAX; o = volume_next_named(s, o)) {
        const Skep__Volume *both[] = { v, o };

        if (o->mirror_id[0] != '\0' || o->remote || o->operation != NULL ||
            mirror_side_on(m, o->holder->node_id) == NULL || volume_settings_of(s, o).in_use ||
            !run_may_change(r, both, 2))
            continue;
        /* After a restore of the managers it may be the real data; identity_advance() decides. */
        if (o == volume_twin(s, v) && volume_mark_of(o).filled &&
            volume_mark_of(o).generation >= volume_mark_of(v).generation)
            continue;
        Skep__Volume *draft = draft_of(&r->arena, v);

        if (!volume_is_missing(o))
            (void)volume_supersede(r->env, &r->arena, draft, o);
        run_absorb(r, draft, o);
        run_commit(r, draft);
    }
}

/* ---- a change of the host during an operation ---- */

static const Skep__Mirror *mirror_at_work(const struct store *s, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    if (op->target_mirror_id[0] != '\0')
        return mirrors_get(s, op->target_mirror_id);
    return op->aside_id[0] != '\0' ? mirrors_get(s, v->mirror_id) : NULL;
}

bool mirror_moves_must_go_on(const struct store *s, const Skep__Volume *v)
{
    const Skep__Mirror *m = mirror_at_work(s, v);

    return m != NULL && v->operation->phase == VOLUME_PHASE(ACTIVATING) &&
           v->operation->aside_id[0] != '\0' && !mirrors_is_lost(s, m);
}

bool mirror_moves_lack_host(const struct store *s, const Skep__Volume *v)
{
    const Skep__Mirror *m = mirror_at_work(s, v);

    return m != NULL && !is_on(v->operation->target, mirrors_host(s, m));
}

bool mirror_moves_turned_back(const Skep__VolumeOperation *op)
{
    return strcmp(op->aside_id, op->copy_id) == 0;
}

/* The former host may have made the mirror's volume the copy aside_id, and its own copy a volume.
 * The operation now undoes both. */
static void turn_back(struct run *r, Skep__Volume *draft)
{
    Skep__VolumeOperation *op = draft->operation;
    Skep__VolumeCopy *left = volume_copy_get(draft, op->copy_id);

    if (left != NULL) {
        left->in_engine = true;
        if (op->type == VOLUME_TYPE(MOVE))
            discard_copy(left);
    }
    Skep__VolumeCopy *aside = volume_supersede(r->env, &r->arena, draft, draft);

    aside->in_engine = false;
    aside->id = op->copy_id = op->aside_id;
    op->target_mirror_id = draft->mirror_id;
}

bool mirror_moves_redirect(struct run *r, const Skep__Volume *v)
{
    const struct store *s = r->env->store;
    const Skep__Node *node = mirrors_host(s, mirror_at_work(s, v));

    if (node == NULL || is_on(v->operation->target, node) || !mirror_moves_must_go_on(s, v))
        return false;
    Skep__Volume *draft = draft_of(&r->arena, v);
    Skep__VolumeHost host = volume_host_of(node);

    if (draft->operation->target_mirror_id[0] == '\0')
        turn_back(r, draft);
    draft->operation->target = &host;
    run_commit(r, draft);
    return true;
}
