/* Keeps the records of volumes true when no task is placed. It claims the volumes of tasks that
 * were placed before claims existed, and removes records that protect no data any more. It reads
 * all services or volumes, but only after the few kinds of change that can make this necessary. */
#include <string.h>

#include "managerd/model/volume_identity.h"
#include "managerd/store/each.h"
#include "managerd/tasks/core/scheduler/volumes.h"
#include "managerd/model/mirrors.h"

struct upkeep {
    bool claims_due, records_due;
    bool in_flight;
};

struct upkeep *upkeep_new(void)
{
    return xcalloc(1, sizeof(struct upkeep));
}

void upkeep_free(struct upkeep *u)
{
    free(u);
}

void upkeep_restart(struct upkeep *u)
{
    *u = (struct upkeep){ .claims_due = true, .records_due = true };
}

/* ---- tasks ---- */

/* Tells whether t is on a working node, and no other task is about to replace it. */
static bool is_settled(const struct scheduler *s, const Skep__Task *t)
{
    const struct snode *n = nodeset_find(&s->nodes, t->node_id);
    struct store_iter it;

    for (const Skep__Task *other = store_slot_tasks(s->store, t->service_id, t->slot, &it);
         other != NULL && other->slot == t->slot; other = store_iter_next(&it)) {
        if (other != t && task_is_active(other))
            return false;
    }
    return n != NULL && snode_available(n);
}

static bool claimed_anywhere(const struct volume_name *named, const Skep__VolumeClaim *claim)
{
    for (size_t i = 0; i < named->count; i++) {
        if (volume_has_claim(&named->volumes[i]->v, claim->service, claim->slot))
            return true;
    }
    return false;
}

static void claim_for(const struct round *r, const Skep__Service *service, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Node *node = store_node(r->s->store, t->node_id);
    struct volume_uses uses = volume_uses_of_task(&a, r->s->store, t);

    for (size_t i = 0; node != NULL && i < uses.count; i++) {
        const struct volume_use *use = &uses.items[i];
        const struct volume_name *named = claims_named(r->s->claims, use->name);
        const struct claimed_volume *here = claims_on_node(named, node->id);
        bool only;
        const Skep__VolumeClaim claim = volumes_claim_of(service, use, t->slot, &only);

        if (here != NULL && (here->v.n_claims >= CLAIMS_MAX ||
                             volume_has_claim(&here->v, claim.service, claim.slot)))
            continue;
        /* Under the policy fresh, a successor takes the claim along, and may then be withdrawn. */
        bool take = only && claimed_anywhere(named, &claim)
                        ? use->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH && here != NULL &&
                              is_settled(r->s, t)
                        : here == NULL || !here->v.released;

        if (take)
            claims_take(r->s->claims, use, &claim, node, only);
    }
}

static bool claim_for_all(const struct round *r)
{
    const struct store *s = r->s->store;
    struct store_iter it;

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (!volume_service_may_bind(service))
            continue;
        for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
             t = store_iter_next(&it)) {
            if (!claims_have_room(r->s->claims))
                return false;
            if (task_is_active(t))
                claim_for(r, service, t);
        }
    }
    return true;
}

/* ---- records ---- */

static bool only_global_claims(const struct store *s, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (service == NULL || v->claims[i]->slot != 0 ||
            service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
            return false;
    }
    return true;
}

static bool has_twin(const struct store *s, const Skep__Volume *v)
{
    for (const Skep__Volume *o = volume_first_named(s, volume_name(v)); o != NULL;
         o = volume_next_named(s, o)) {
        if (o->n_claims > 0 && strcmp(o->holder->node_id, v->holder->node_id) == 0)
            return true;
    }
    return false;
}

static bool is_obsolete(const struct store *s, const Skep__Volume *v)
{
    if (v->n_copies > 0 || v->operation != NULL)
        return false;
    /* A service that is deployed again must learn that its data was lost meanwhile. */
    if (volume_is_missing(v))
        return !volume_settings_of(s, v).in_use &&
               (v->n_claims == 0 || volume_mark_of(v).identity[0] == '\0');
    /* Without its record, nothing would keep the volume's mirror from being removed. */
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);

    if (m != NULL && !mirrors_is_lost(s, m))
        return false;
    if (store_node(s, v->holder->node_id) == NULL)
        return only_global_claims(s, v);
    return v->n_claims == 0 && has_twin(s, v);
}

/* Finds the node that a holder has become, if its agent is too old to send an inventory. A volume
 * that an agent has ever listed did not come from such a host. */
static const Skep__Node *old_agent_of(const struct store *s, const Skep__Volume *v)
{
    if (store_node(s, v->holder->node_id) != NULL || v->seen_on[0] != '\0' || v->n_copies > 0 ||
        v->mark != NULL || v->mirror_id[0] != '\0')
        return NULL;
    const Skep__Node *node =
        (const Skep__Node *)store_find_name(s, SKEP__KIND__KIND_NODE, v->holder->hostname);

    return node != NULL && level_of_node(node) < LEVEL_4 ? node : NULL;
}

static bool tidy_records(const struct round *r)
{
    const struct store *s = r->s->store;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o)) {
        Skep__Volume v = *(const Skep__Volume *)o;
        const Skep__Node *back = old_agent_of(s, &v);

        if (store_tx_full(r->tx))
            return false;
        if (back != NULL) {
            Skep__VolumeHost holder = volume_host_of(back);

            v.holder = &holder;
            store_tx_update(r->tx, &v.base, v.meta->version, 0);
        } else if (is_obsolete(s, &v)) {
            store_tx_remove(r->tx, SKEP__KIND__KIND_VOLUME, v.id, v.meta->version);
        }
    }
    return true;
}

/* ---- when ---- */

static bool was_withdrawn(const struct store *s, const Skep__Task *before, const Skep__Task *after)
{
    if (!task_is_active(before) || task_is_active(after) || before->left_volume == NULL)
        return false;
    return store_service(s, before->service_id) != NULL;
}

static bool is_new_host(const Skep__Node *before, const Skep__Node *after)
{
    return before == NULL || strcmp(object_name(&before->base), object_name(&after->base)) != 0;
}

static bool may_be_obsolete(const struct store *s, const Skep__Volume *before,
                            const Skep__Volume *v)
{
    return is_obsolete(s, v) ||
           (before != NULL && strcmp(before->holder->node_id, v->holder->node_id) != 0);
}

void upkeep_on_event(struct upkeep *u, const struct store *s, const struct store_event *ev)
{
    const void *before = ev->before, *after = ev->after;

    if (ev->kind == SKEP__KIND__KIND_TASK)
        u->claims_due |= was_withdrawn(s, before, after);
    else if (ev->kind == SKEP__KIND__KIND_CLUSTER && before != NULL && after != NULL)
        u->claims_due |= ((const Skep__Cluster *)before)->feature_level !=
                         ((const Skep__Cluster *)after)->feature_level;
    else if (ev->kind == SKEP__KIND__KIND_NODE)
        u->records_due |= after == NULL || is_new_host(before, after);
    else if (ev->kind == SKEP__KIND__KIND_SERVICE && before != NULL)
        u->records_due |= after == NULL && volume_service_may_bind(before);
    else if (ev->kind == SKEP__KIND__KIND_VOLUME && after != NULL && !u->records_due)
        u->records_due = may_be_obsolete(s, before, after);
}

bool upkeep_run(struct upkeep *u, const struct round *r)
{
    if ((!u->claims_due && !u->records_due) || level_of_cluster(r->s->store) < LEVEL_4)
        return true;
    if (u->records_due)
        u->records_due = !tidy_records(r);
    if (u->claims_due && store_tx_action_count(r->tx) == 0) {
        u->claims_due = !claim_for_all(r);
        claims_write(r->s->claims);
    }
    u->in_flight = store_tx_action_count(r->tx) > 0;
    return !u->in_flight;
}

void upkeep_on_result(struct upkeep *u, int rc)
{
    if (u->in_flight && rc < 0)
        upkeep_restart(u);
    u->in_flight = false;
}
