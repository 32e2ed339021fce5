#include "managerd/volumes/core/plan.h"

#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/host_check.h"
#include "common/model/volume_mark.h"
#include "managerd/model/discard.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/draft.h"
#include "managerd/model/mirrors.h"

enum { REASONS_MAX = 2 }; /* nodes that an error names when none fits */

/* Only a copy on the disk that op goes to counts. */
static const Skep__VolumeCopy *find_role(const Skep__Volume *v, Skep__VolumeCopy__Role role,
                                         const Skep__VolumeOperation *op)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];

        if (c->role == role && volume_copy_exists(c) &&
            strcmp(c->host->node_id, op->target->node_id) == 0 &&
            strcmp(c->mirror_id, op->target_mirror_id) == 0)
            return c;
    }
    return NULL;
}

/* ---- choosing a node ---- */

/* Returns the node that has or is getting a standby copy of the plan's volume with the lowest id,
 * so that all of these volumes agree on one node; "" when there is none. */
static const char *standby_node(const struct plan *p)
{
    const char *node_id = "", *lowest = NULL;

    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Volume *v = p->volumes[i];
        const Skep__VolumeCopy *copy = volume_standby(v);
        const Skep__VolumeHost *host = v->operation != NULL ? v->operation->target
                                       : copy != NULL       ? copy->host
                                                            : NULL;

        if (host != NULL && (lowest == NULL || strcmp(v->id, lowest) < 0)) {
            node_id = host->node_id;
            lowest = v->id;
        }
    }
    return node_id;
}

static size_t count_tasks(const struct store *s, const char *node_id)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it))
        count += t->status->state <= SKEP__TASK_STATE__TASK_RUNNING;
    return count;
}

/* Lower is better. */
static uint64_t cost_of(const struct plan *p, struct project_peers peers, const Skep__Node *node)
{
    const struct store *s = p->env->store;
    uint64_t project = (uint64_t)project_cost(project_tally_on(s, peers, node->id)) << 32;

    if (node_unfit_for_tasks(node))
        return UINT64_MAX;
    if (strcmp(node->id, standby_node(p)) == 0)
        return p->for_standby ? 0 : project;
    if (volume_dormant_on(s, p->volumes[0], node) != NULL)
        return UINT64_MAX - 2;
    return project + 1 + count_tasks(s, node->id);
}

int plan_choose(const struct plan *p, const char *avoid, const Skep__Node **ret, struct err *e)
{
    const struct store *s = p->env->store;
    const struct project_peers peers = plan_peers(p);
    const char *reasons = "";
    const Skep__Node *best = NULL;
    uint64_t best_cost = 0;
    size_t refused = 0;

    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        struct err why = { 0 };

        if (strcmp(node->id, p->volumes[0]->holder->node_id) == 0)
            continue;
        if (plan_check_target(p, node, &why) < 0) {
            if (refused++ < REASONS_MAX)
                reasons = arena_printf(p->arena, "%s; %s", reasons, why.message);
            continue;
        }
        uint64_t cost =
            MAX(cost_of(p, peers, node), strcmp(node->id, avoid) == 0 ? UINT64_MAX - 1 : 0);

        if (best == NULL || cost < best_cost) {
            best = node;
            best_cost = cost;
        }
    }
    if (best == NULL)
        return err_set(e, ERR_PRECONDITION, "no other node can take the volume%s", reasons);
    *ret = best;
    return 0;
}

/* ---- beginning ---- */

/* A disk that is only full has sound data. The heartbeat is newer than the verdict, and a drained
 * host may have no verdict. */
static bool doubts_disk(const struct core_env *env, const Skep__Volume *v)
{
    const Skep__Node *node = store_node(env->store, v->holder->node_id);
    const Skep__NodeHealth *health =
        env->heartbeat != NULL && level_of_cluster(env->store) >= LEVEL_7
            ? env->heartbeat(env->dispatcher_ctx, v->holder->node_id, &(uint64_t){ 0 })
            : NULL;

    for (size_t i = 0; health != NULL && i < health->n_checks; i++) {
        const Skep__HostCheck *c = health->checks[i];

        if (c->kind == HOST_CHECK(DISK) && c->result == CHECK_RESULT(FAILS) &&
            check_symptom(c).cause != SYMPTOM(DISK_FULL))
            return true;
    }
    const Skep__Fitness *f = node != NULL ? node->fitness : NULL;

    return f != NULL && f->fault == HOST_CHECK(DISK) && !f->recovering &&
           fitness_symptom(f).cause != SYMPTOM(DISK_FULL);
}

/* Returns the target's copy that the operation fills or activates. Older data of the volume makes
 * the transfer short, and stays usable until the transfer is complete. A SUPERSEDED copy is never
 * used: it has writes that exist nowhere else. */
static const Skep__VolumeCopy *take_copy(const struct plan *p, Skep__Volume *draft,
                                         const Skep__VolumeOperation *op)
{
    const Skep__VolumeCopy *copy = find_role(draft, VOLUME_ROLE(STANDBY), op);

    if (op->type == VOLUME_TYPE(FAILOVER))
        return strcmp(draft->id, p->volumes[0]->id) == 0 ? p->from : plan_copy_beside(p, draft);
    if (copy == NULL)
        copy = find_role(draft, VOLUME_ROLE(MOVED_AWAY), op);
    if (copy == NULL || op->doubts_disk)
        copy = find_role(draft, VOLUME_ROLE(INCOMING), op);
    if (copy == NULL) {
        Skep__VolumeCopy *added = volume_add_copy(p->env, p->arena, draft, op->target);

        added->mirror_id = op->target_mirror_id;
        copy = added;
    }
    for (size_t i = 0; i < draft->n_copies; i++) {
        if (draft->copies[i]->role == VOLUME_ROLE(INCOMING) && draft->copies[i] != copy)
            discard_copy(draft->copies[i]);
    }
    return copy;
}

static void absorb_dormant(const struct plan *p, const Skep__Volume *v, Skep__Volume *draft,
                           struct store_tx *tx)
{
    const Skep__Volume *there = volume_dormant_on(p->env->store, v, p->target);

    if (there == NULL)
        return;
    if (!volume_is_deleted(there))
        (void)volume_supersede(p->env, p->arena, draft, there);
    volume_take_copies(p->env, p->arena, draft, there);
    store_tx_remove(tx, SKEP__KIND__KIND_VOLUME, there->id, there->meta->version);
}

/* Each copy gets a later generation than the one before, so a holder that was set back is noticed.
 * Attempts that fail do not add up: they would lift such a holder above its copy. */
static void raise_generation(Skep__Volume *draft)
{
    for (size_t i = 0; draft->mark != NULL && i < draft->n_copies; i++) {
        if (draft->copies[i]->role == VOLUME_ROLE(STANDBY) ||
            draft->copies[i]->role == VOLUME_ROLE(MOVED_AWAY))
            draft->mark->wanted_generation =
                MAX(draft->mark->wanted_generation, draft->copies[i]->generation + 1);
    }
}

const char *plan_mirror_for(const struct plan *p, const Skep__Volume *v)
{
    const struct store *s = p->env->store;
    const Skep__Mirror *m = mirrors_named(s, mirrors_name_of_volume(s, v));

    return v->mirror_id[0] == '\0' && m != NULL && mirrors_host(s, m) == p->target ? m->id : "";
}

void plan_begin(const struct plan *p, const Skep__VolumeOperation *like, struct store_tx *tx)
{
    Skep__VolumeHost target = volume_host_of(p->target);
    struct id id = id_from_prng(p->env->prng);

    for (size_t i = 0; i < p->volume_count; i++) {
        Skep__Volume *draft = draft_of(p->arena, p->volumes[i]);
        Skep__VolumeOperation op = *like;

        op.id = id.s;
        op.source = draft->holder;
        op.target = &target;
        op.started_at = p->env->wall_ns;
        if (op.type == VOLUME_TYPE(FAILOVER))
            volume_cancel_refresh(p->arena, draft);
        if (op.type == VOLUME_TYPE(MOVE))
            op.target_mirror_id = (char *)plan_mirror_for(p, p->volumes[i]);
        op.doubts_disk = op.type == VOLUME_TYPE(MOVE) && doubts_disk(p->env, draft);
        const Skep__VolumeCopy *copy = take_copy(p, draft, &op);
        absorb_dormant(p, p->volumes[i], draft, tx);
        /* The first standby copy must carry the mark, or a failover would change the identity. */
        if (op.type == VOLUME_TYPE(REFRESH) && volume_generation_max(draft) == 0)
            volume_outrank(p->env, p->arena, draft);
        if (op.type != VOLUME_TYPE(FAILOVER))
            raise_generation(draft);

        op.copy_id = copy->id;
        if (op.type == VOLUME_TYPE(FAILOVER)) {
            op.phase = VOLUME_PHASE(STOPPING);
            op.taken_at = copy->taken_at;
            op.target_mirror_id = copy->mirror_id;
        }
        if (strcmp(target.node_id, draft->holder->node_id) == 0)
            op.aside_id = arena_strdup(p->arena, id_from_prng(p->env->prng).s);
        draft->operation = &op;
        if (op.type != VOLUME_TYPE(REFRESH))
            draft->drain_error = (char *)"";
        volume_commit(tx, draft);
    }
}
