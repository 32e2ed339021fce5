/* Compares the copies that a node has on its disk with those that a volume's record names. */
#include <string.h>

#include "common/model/deleted_data.h"
#include "managerd/model/discard.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/inventory.h"

#define ROLE(name) SKEP__VOLUME_COPY__ROLE__##name

static const Skep__InventoryCopy *find_listed(const Skep__VolumeInventoryRequest *req,
                                              const char *id)
{
    for (size_t i = 0; i < req->n_copies; i++) {
        if (strcmp(req->copies[i]->id, id) == 0)
            return req->copies[i];
    }
    return NULL;
}

static bool is_recorded(const struct store *s, const Skep__Volume *v, const char *id)
{
    for (const Skep__Volume *o = volume_first_named(s, volume_name(v)); o != NULL;
         o = volume_next_named(s, o)) {
        if (volume_copy_get(o, id) != NULL)
            return true;
    }
    return volume_copy_get(v, id) != NULL;
}

static void take_mark(const struct store *s, struct arena *a, Skep__Volume *v, Skep__VolumeCopy *c,
                      const Skep__InventoryCopy *listed)
{
    const Skep__VolumeMark own = volume_mark_of(v);
    const Skep__FoundMark *found = listed->mark;
    bool same = own.identity[0] != '\0' && strcmp(found->identity, own.identity) == 0;
    bool credible = volume_may_have_reached(s, v, found->generation);
    bool other =
        !same && own.identity[0] != '\0' && (found->identity[0] != '\0' || c->identity[0] != '\0');

    if (other || !credible) {
        discard_supersede_copy(c);
    } else if (same && found->generation < c->generation) {
        /* Its host was set back, so the policy failover must not take it for recent. */
        c->role = MAX(c->role, ROLE(MOVED_AWAY));
        c->taken_at = MIN(c->taken_at, MAX(listed->taken_at, (int64_t)1));
    } else if (same && found->generation > (c->role == ROLE(SUPERSEDED) ? volume_generation_max(v)
                                                                        : own.generation)) {
        /* The holder has had this generation, and must not be accepted with an earlier one. */
        volume_edit_mark(a, v)->generation = found->generation;
    }
    /* A pass has completed unnoticed. Two such passes share a generation, so the time decides. */
    if (same && c->role != ROLE(SUPERSEDED) && c->generation != 0 &&
        found->generation > c->generation)
        c->taken_at = MAX(c->taken_at, MIN(listed->taken_at, v->meta->updated_at));
    c->identity = found->identity;
    c->generation = credible ? found->generation : 0;
}

static int64_t time_of(const Skep__Volume *v, const Skep__InventoryCopy *listed)
{
    return MIN(MAX(listed->taken_at, (int64_t)1), v->meta->updated_at);
}

/* The copy was superseded while it was being filled. Only a complete one stays until a prune. */
static void settle_unreported(const struct core_env *env, const Skep__Volume *v,
                              Skep__VolumeCopy *c, const Skep__InventoryCopy *listed)
{
    if (listed != NULL) {
        c->taken_at = time_of(v, listed);
        c->spared_until = 0;
    } else if (c->spared_until == 0 && level_of_cluster(env->store) >= LEVEL_8) {
        discard_spare_copy(env, c);
    }
}

static void update_recorded(const struct core_env *env, struct inventory *in, struct arena *a,
                            Skep__Volume *v)
{
    const struct store *s = env->store;
    const Skep__VolumeHost here = volume_host_of(store_node(s, in->node_id));

    for (size_t i = 0; i < v->n_copies; i++) {
        Skep__VolumeCopy *c = v->copies[i];
        const Skep__InventoryCopy *listed = find_listed(in->request, c->id);

        bool is_here = strcmp(c->host->node_id, in->node_id) == 0;

        if (!inventory_covers(s, in, c->mirror_id))
            continue;
        if (listed != NULL && strcmp(listed->mirror_id, c->mirror_id) != 0)
            listed = NULL;
        /* The last pass of a failed move has completed. */
        if (is_here && listed != NULL && c->role == ROLE(INCOMING) && c->removing && !c->named &&
            !c->in_engine && discard_is_last_resort(s, v)) {
            discard_spare_copy(env, c);
            c->taken_at = time_of(v, listed);
        }
        /* The leader has yet to learn what has become of these. */
        in->again |= is_here && (c->in_engine || (listed != NULL && c->role == ROLE(INCOMING)));
        if (c->in_engine || c->removing || c->role == ROLE(INCOMING))
            continue;
        if (listed != NULL && (c->absent || store_node(s, c->host->node_id) == NULL))
            c->host = arena_dup(a, &here, sizeof(here));
        if (strcmp(c->host->node_id, in->node_id) != 0)
            continue;
        c->absent = listed == NULL || listed->mark->unreadable ||
                    (listed->mark->empty && c->role == ROLE(SUPERSEDED) && c->deletion == NULL);
        if (c->role == ROLE(SUPERSEDED) && c->taken_at == 0)
            settle_unreported(env, v, c, listed);
        if (!c->absent)
            take_mark(s, a, v, c, listed);
    }
}

void inventory_copies(const struct core_env *env, struct inventory *in, struct arena *a,
                      Skep__Volume *v)
{
    const Skep__VolumeHost here = volume_host_of(store_node(env->store, in->node_id));

    volume_edit_copies(a, v);
    update_recorded(env, in, a, v);
    for (size_t i = 0; i < in->request->n_copies && v->n_copies < INVENTORY_COPIES_MAX; i++) {
        const Skep__InventoryCopy *listed = in->request->copies[i];
        const Skep__VolumeMark own = volume_mark_of(v);

        if (strcmp(listed->volume, volume_name(v)) != 0 || is_recorded(env->store, v, listed->id) ||
            !inventory_covers(env->store, in, listed->mirror_id))
            continue;
        bool same = v->n_claims > 0 && own.identity[0] != '\0' &&
                    strcmp(own.identity, listed->mark->identity) == 0;
        if (!same && strcmp(v->holder->node_id, in->node_id) != 0)
            continue;
        /* Nothing tells whether it has writes that exist nowhere else, so it is never overwritten.
         */
        Skep__VolumeCopy *c = volume_add_copy(env, a, v, &here);
        c->id = listed->id;
        c->mirror_id = listed->mirror_id;
        c->taken_at = MIN(MAX(listed->taken_at, (int64_t)1), env->wall_ns);
        c->role = ROLE(SUPERSEDED);
        c->kept_until = volume_is_deleted(v) ? env->wall_ns + DELETED_KEPT_NS : 0;
        take_mark(env->store, a, v, c, listed);
    }
}
