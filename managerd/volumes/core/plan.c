#include "managerd/volumes/core/plan.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/host_check.h"
#include "common/model/volume_mark.h"
#include "managerd/model/discard.h"
#include "managerd/model/matcher.h"
#include "managerd/model/restores.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_advice.h"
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

bool volume_may_stay_behind(const struct store *s, const Skep__Volume *v)
{
    return v->released ||
           volume_settings_of(s, v).policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
}

/* ---- what belongs together ---- */

static void add_volume(struct plan *p, const Skep__Volume *v)
{
    for (size_t i = 0; i < p->volume_count; i++) {
        if (p->volumes[i] == v)
            return;
    }
    if (p->volume_count < PLAN_VOLUMES_MAX)
        p->volumes[p->volume_count++] = v;
    else
        p->too_many = true;
}

static void add_service(struct plan *p, const Skep__Service *service)
{
    for (size_t i = 0; i < p->service_count; i++) {
        if (p->services[i] == service)
            return;
    }
    p->services[p->service_count++] = service;
}

static void add_slot(struct plan *p, const Skep__Service *service, struct volume_uses uses)
{
    add_service(p, service);
    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *other =
            volume_on_node(p->env->store, uses.items[i].name, p->volumes[0]->holder->node_id);

        if (other != NULL)
            add_volume(p, other);
    }
}

/* Adds the services that are in one network namespace with a slot. */
static void add_sidecars(struct plan *p, const Skep__Service *service, uint64_t slot)
{
    const struct store *s = p->env->store;
    const Skep__Service *owner = service;

    if (volume_is_sidecar(service, slot))
        owner = store_service_named(s, service->spec->task->network_of);
    for (const Skep__Service *sidecar = NULL;
         owner != NULL && (sidecar = volume_next_sidecar(s, owner, slot, sidecar)) != NULL;) {
        add_slot(p, owner, volume_uses_of_slot(p->arena, s, owner, slot));
        add_slot(p, sidecar, volume_uses_of_slot(p->arena, s, sidecar, slot));
    }
}

/* Adds a slot's service and volumes, if the slot mounts v. Returns whether it does. */
static bool add_user(struct plan *p, const Skep__Volume *v, const Skep__Service *service,
                     struct volume_uses uses)
{
    bool mounts = volume_uses_find(&uses, volume_name(v)) != NULL;

    if (mounts)
        add_slot(p, service, uses);
    return mounts;
}

static void add_users(struct plan *p, const Skep__Volume *v)
{
    const struct store *s = p->env->store;
    struct volume_tasks tasks = volume_tasks_on(p->arena, s, volume_name(v), v->holder->node_id);

    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = store_service_named(s, v->claims[i]->service);
        uint64_t slot = v->claims[i]->slot;

        if (service != NULL &&
            add_user(p, v, service, volume_uses_of_slot(p->arena, s, service, slot)))
            add_sidecars(p, service, slot);
    }
    for (size_t i = 0; i < tasks.count; i++) {
        const Skep__Service *service = store_service(s, tasks.items[i]->service_id);

        if (service != NULL)
            (void)add_user(p, v, service, volume_uses_of_task(p->arena, s, tasks.items[i]));
    }
}

struct plan plan_gather(const struct core_env *env, struct arena *a, const Skep__Volume *v)
{
    struct plan p = { .env = env, .arena = a, .volumes = { v }, .volume_count = 1 };

    p.services = arena_array(a, store_count(env->store, SKEP__KIND__KIND_SERVICE) + 1,
                             sizeof(const Skep__Service *));
    for (size_t i = 0; i < p.volume_count; i++)
        add_users(&p, p.volumes[i]);
    return p;
}

struct project_peers plan_peers(const struct plan *p)
{
    return project_peers_of_all(p->arena, p->env->store,
                                (struct project_services){ p->services, p->service_count });
}

/* ---- checks ---- */

static bool may_stay_behind(const struct plan *p, size_t i)
{
    return i > 0 && volume_may_stay_behind(p->env->store, p->volumes[i]);
}

/* Returns the volume of v's name that a replica has left on the node when it was scaled away, or
 * that was deleted there; or NULL. It is set aside if v needs its place. */
static const Skep__Volume *dormant_on(const struct store *s, const Skep__Volume *v,
                                      const Skep__Node *node)
{
    const Skep__Volume *there = volume_on_node(s, volume_name(v), node->id);

    return there != NULL && there != v && there->operation == NULL &&
                   (volume_is_dormant(s, there) || volume_is_deleted(there))
               ? there
               : NULL;
}

/* An empty volume makes way. The agent checks that it still is. */
static bool name_is_taken(const struct plan *p, size_t i, const Skep__Node *node)
{
    const Skep__Volume *there = volume_on_node(p->env->store, volume_name(p->volumes[i]), node->id);

    return there != NULL && there != p->volumes[i] &&
           dormant_on(p->env->store, p->volumes[i], node) == NULL &&
           (there->n_claims > 0 || !volume_is_empty(there));
}

bool plan_is_misplaced(const struct core_env *env, const Skep__Volume *v)
{
    const Skep__Node *holder = store_node(env->store, v->holder->node_id);

    for (size_t i = 0; holder != NULL && i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(env->store, v, v->claims[i]);

        if (service == NULL)
            continue;
        struct matches x = matcher_of_service(env->matcher, service);
        if (!matches_meet(&x, holder))
            return !volume_may_stay_behind(env->store, v);
    }
    return false;
}

static int check_agent(const Skep__Node *node, struct err *e)
{
    if (!node_is_ready(node))
        return err_set(e, ERR_PRECONDITION, "node %s is not ready", object_name(&node->base));
    if (level_of_node(node) < LEVEL_4)
        return err_set(e, ERR_PRECONDITION,
                       "the agent of node %s is too old to transfer volumes; upgrade it",
                       object_name(&node->base));
    return 0;
}

static int check_service(const struct plan *p, const Skep__Service *service, const Skep__Node *node,
                         struct err *e)
{
    const struct core_env *env = p->env;
    CLEANUP_FREE char *why =
        env->unschedulable != NULL ? env->unschedulable(env->scheduler_ctx, service, node) : NULL;
    struct matches x = matcher_of_service(env->matcher, service);

    if (!matches_meet(&x, node))
        return err_set(e, ERR_PRECONDITION, "the constraints of service %s exclude node %s",
                       object_name(&service->base), object_name(&node->base));
    if (why != NULL)
        return err_set(e, ERR_PRECONDITION, "service %s cannot run on node %s (%s)",
                       object_name(&service->base), object_name(&node->base), why);
    return 0;
}

int plan_check_target(const struct plan *p, const Skep__Node *node, struct err *e)
{
    const char *host = object_name(&node->base);
    int rc = check_agent(node, e);

    if (rc < 0)
        return rc;
    if (node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return err_set(e, ERR_PRECONDITION, "node %s is %s", host,
                       node_is_drained(node) ? "drained" : "paused");
    if (node_disk_full(node))
        return err_set(e, ERR_PRECONDITION, "the disk of node %s is full", host);
    for (size_t i = 0; i < p->volume_count; i++) {
        const char *name = volume_name(p->volumes[i]);

        if ((p->volumes[i]->anonymous || volume_mark_of(p->volumes[i]).identity[0] != '\0') &&
            level_of_node(node) < LEVEL_5 && p->from == NULL)
            return err_set(
                e, ERR_PRECONDITION,
                "the agent of node %s is too old to keep the identity of volumes; upgrade it",
                host);
        if (!name_is_taken(p, i, node) || may_stay_behind(p, i))
            continue;
        const char *owner = volume_on_node(p->env->store, name, node->id)->stack;

        return err_set(
            e, ERR_EXISTS,
            "node %s has another volume named %s%s%s; remove it with 'ctl volume rm %s@%s'", host,
            name, owner[0] != '\0' ? ", of project " : "", owner, name, host);
    }
    for (size_t i = 0; i < p->service_count && rc == 0; i++)
        rc = check_service(p, p->services[i], node, e);
    return rc;
}

static int check_idle(const struct plan *p, struct err *e)
{
    if (p->too_many)
        return err_set(e, ERR_TOO_BIG,
                       "volume %s shares its services with more than %d volumes, which would all "
                       "have to move; remove some of the services first",
                       volume_name(p->volumes[0]), PLAN_VOLUMES_MAX - 1);
    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__VolumeOperation *op = volume_moving(p->volumes[i]);
        const char *name = volume_name(p->volumes[i]);
        int rc = restore_check_volume(p->env->store, name, e);

        if (rc < 0)
            return rc;
        if (op != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "volume %s is already moving to node %s; wait for that, or run 'ctl "
                           "volume move --cancel %s'",
                           name, op->target->hostname, name);
    }
    return 0;
}

static int check_movable(const struct plan *p, struct err *e)
{
    const Skep__Volume *v = p->volumes[0];
    const Skep__Node *source = store_node(p->env->store, v->holder->node_id);

    if (node_is_down(source))
        return volume_advise(p->env->store, v,
                             err_set(e, ERR_PRECONDITION,
                                     "volume %s is on node %s, which is down; start that node, or ",
                                     volume_name(v), v->holder->hostname),
                             e);
    if (volume_is_missing(v))
        return volume_advise(p->env->store, v,
                             err_set(e, ERR_PRECONDITION, "volume %s %s node %s; ", volume_name(v),
                                     volume_loss_text(v->loss), v->holder->hostname),
                             e);
    for (size_t i = 0; i < p->service_count; i++) {
        const Skep__ServiceSpec *spec = p->services[i]->spec;

        if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL)
            return err_set(e, ERR_PRECONDITION,
                           "volume %s cannot move: the global service %s needs its data on node %s",
                           volume_name(v), spec->annotations->name, v->holder->hostname);
    }
    for (size_t i = 0; i < p->volume_count; i++) {
        if (p->volumes[i]->n_copies + 2 > PLAN_COPIES_MAX)
            return err_set(e, ERR_TOO_BIG, "volume %s has too many copies; run 'ctl volume prune'",
                           volume_name(p->volumes[i]));
    }
    return check_agent(source, e);
}

static void drop_volume(struct plan *p, size_t i)
{
    p->volumes[i] = p->volumes[--p->volume_count];
}

static int check_unmirrored(const struct plan *p, struct err *e)
{
    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Volume *v = p->volumes[i];

        if (v->mirror_id[0] != '\0')
            return err_set(
                e, ERR_PRECONDITION,
                "volume %.64s lies on a mirror; move that one with 'ctl volume move', and "
                "the other volumes follow",
                volume_name(v));
    }
    return 0;
}

int plan_move(struct plan *p, const Skep__Node *target, struct err *e)
{
    bool leaves = strcmp(target->id, p->volumes[0]->holder->node_id) != 0;
    int rc = check_idle(p, e);

    if (rc == 0)
        rc = check_movable(p, e);
    if (rc == 0 && leaves)
        rc = check_unmirrored(p, e);
    if (rc == 0 && leaves)
        rc = plan_check_target(p, target, e);
    if (rc < 0)
        return rc;
    for (size_t i = p->volume_count; i-- > 1;) {
        if (name_is_taken(p, i, target))
            drop_volume(p, i);
    }
    p->target = target;
    return 0;
}

/* Returns the copy of a further volume that belongs with p->from: on its node, and closest in time.
 */
static const Skep__VolumeCopy *copy_beside(const struct plan *p, const Skep__Volume *v)
{
    const Skep__VolumeCopy *best = NULL;

    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];

        if (volume_copy_is_complete(c) && strcmp(c->host->node_id, p->from->host->node_id) == 0 &&
            (c->role == VOLUME_ROLE(SUPERSEDED)) == (p->from->role == VOLUME_ROLE(SUPERSEDED)) &&
            (best == NULL ||
             llabs(c->taken_at - p->from->taken_at) < llabs(best->taken_at - p->from->taken_at)))
            best = c;
    }
    return best;
}

static int choose_copy(struct plan *p, bool down, struct err *e)
{
    const Skep__Volume *v = p->volumes[0];

    p->from = volume_best_copy(p->env->store, v);
    if (!down && !volume_is_missing(v))
        return err_set(
            e, ERR_PRECONDITION,
            "volume %s is on node %s, which is not down; 'ctl volume move' loses no data",
            volume_name(v), v->holder->hostname);
    if (p->from != NULL && p->from->role != VOLUME_ROLE(SUPERSEDED) &&
        volume_twin(p->env->store, v) == NULL)
        return 0;
    int rc = err_set(e, ERR_PRECONDITION, "volume %s has %s standby copy; start node %s, or ",
                     volume_name(v),
                     volume_standby(v) != NULL && p->from != NULL ? "later data than its" : "no",
                     v->holder->hostname);

    return volume_advise(p->env->store, v, rc, e);
}

/* Tells whether a further volume fails over together with the first. */
static bool fails_over_too(const struct plan *p, const Skep__Volume *other, bool down)
{
    const struct store *s = p->env->store;
    const Skep__Volume *v = p->volumes[0];
    const Skep__VolumeCopy *beside = copy_beside(p, other);

    if (beside == NULL)
        return false;
    /* Data that was superseded at one moment, as by a restore, belongs together. */
    if (beside->role == VOLUME_ROLE(SUPERSEDED) && beside->taken_at == p->from->taken_at &&
        !volume_is_missing(v))
        return true;
    if (mirrors_keep_volume(p->env->store, other))
        return false;
    /* A move loses nothing of an intact volume, so it comes along only if the operator goes back.
     */
    if (!down && !volume_is_missing(other))
        return !volume_is_missing(v) && strcmp(p->from->host->node_id, v->holder->node_id) != 0;
    return beside == volume_best_copy(s, other) || p->from != volume_best_copy(s, v);
}

static int refuse_apart(const struct plan *p, const Skep__Volume *other, struct err *e)
{
    const Skep__Volume *v = p->volumes[0];
    const Skep__VolumeCopy *best = volume_best_copy(p->env->store, other);

    if (best == NULL)
        return volume_advise(
            p->env->store, other,
            err_set(e, ERR_PRECONDITION,
                    "volume %s is used together with %s, which has no standby copy on node %s; ",
                    volume_name(v), volume_name(other), p->from->host->hostname),
            e);
    return err_set(e, ERR_PRECONDITION,
                   "volume %s is used together with %s, whose newest copy is on node %s; run 'ctl "
                   "volume failover %s --from %.12s' to take one at a time",
                   volume_name(v), volume_name(other), best->host->hostname, volume_name(v),
                   p->from->id);
}

int plan_failover(struct plan *p, struct err *e)
{
    const Skep__Volume *v = p->volumes[0];
    bool down = node_is_down(store_node(p->env->store, v->holder->node_id));
    bool named = p->from != NULL;
    int rc = check_idle(p, e);

    if (rc == 0 && p->from == NULL)
        rc = choose_copy(p, down, e);
    if (rc < 0 || p->from == NULL)
        return rc;
    const Skep__VolumeCopy *copy = p->from;
    const Skep__Node *target = store_node(p->env->store, copy->host->node_id);

    if (node_is_down(target))
        return err_set(e, ERR_PRECONDITION,
                       "the standby copy of volume %s is on node %s, which is down too",
                       volume_name(v), copy->host->hostname);
    for (size_t i = p->volume_count; i-- > 1;) {
        const Skep__Volume *other = p->volumes[i];
        bool can_follow = (!down && !volume_is_missing(other)) ||
                          mirrors_keep_volume(p->env->store, other) ||
                          (named && volume_best_copy(p->env->store, other) != NULL);

        if (fails_over_too(p, other, down))
            continue;
        if (!can_follow && !may_stay_behind(p, i))
            return refuse_apart(p, other, e);
        drop_volume(p, i);
    }
    p->target = target;
    return plan_check_target(p, target, e);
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
    if (dormant_on(s, p->volumes[0], node) != NULL)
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
        return strcmp(draft->id, p->volumes[0]->id) == 0 ? p->from : copy_beside(p, draft);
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
    const Skep__Volume *there = dormant_on(p->env->store, v, p->target);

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
