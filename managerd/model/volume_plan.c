#include "managerd/model/volume_plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/host_check.h"
#include "common/model/volume_mark.h"
#include "managerd/model/matcher.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/node_word.h"
#include "managerd/model/restores.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_advice.h"
#include "managerd/model/volume_identity.h"
#include "managerd/store/levels.h"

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

const Skep__Volume *volume_dormant_on(const struct store *s, const Skep__Volume *v,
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
           volume_dormant_on(p->env->store, p->volumes[i], node) == NULL &&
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
                         const char **ret_step, struct err *e)
{
    const char *name = object_name(&service->base), *host = object_name(&node->base);
    const struct core_env *env = p->env;
    CLEANUP_FREE char *why =
        env->unschedulable != NULL ? env->unschedulable(env->scheduler_ctx, service, node) : NULL;
    struct matches x = matcher_of_service(env->matcher, service);

    if (!matches_meet(&x, node)) {
        *ret_step =
            arena_printf(p->arena, "make node %s meet the constraints of service %s", host, name);
        return err_set(e, ERR_PRECONDITION, "the constraints of service %s exclude node %s", name,
                       host);
    }
    if (why != NULL) {
        *ret_step = arena_printf(p->arena, "change what keeps service %s off node %s (%s)", name,
                                 host, why);
        return err_set(e, ERR_PRECONDITION, "service %s cannot run on node %s (%s)", name, host,
                       why);
    }
    return 0;
}

/* Sets *ret_step to what ends the refusal, unless its message says that. */
static int check_target(const struct plan *p, const Skep__Node *node, const char **ret_step,
                        struct err *e)
{
    const char *host = object_name(&node->base);
    int rc = check_agent(node, e);

    if (rc < 0) {
        if (!node_is_ready(node))
            *ret_step = arena_printf(p->arena, "wait until node %s is ready", host);
        return rc;
    }
    if (node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE) {
        *ret_step = arena_printf(p->arena, "run 'ctl node update --availability active %s'",
                                 node_word(p->arena, p->env->store, &node->base));
        return err_set(e, ERR_PRECONDITION, "node %s is %s", host,
                       node_is_drained(node) ? "drained" : "paused");
    }
    if (node_disk_full(node)) {
        *ret_step = arena_printf(p->arena, "free disk space on node %s", host);
        return err_set(e, ERR_PRECONDITION, "the disk of node %s is full", host);
    }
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
        rc = check_service(p, p->services[i], node, ret_step, e);
    return rc;
}

int plan_check_target(const struct plan *p, const Skep__Node *node, struct err *e)
{
    return check_target(p, node, &(const char *){ NULL }, e);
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
        return volume_advise(p->env, v,
                             err_set(e, ERR_PRECONDITION,
                                     "volume %s is on node %s, which is down; start that node, or ",
                                     volume_name(v), v->holder->hostname),
                             e);
    if (volume_is_missing(v))
        return volume_advise(p->env, v,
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

const Skep__VolumeCopy *plan_copy_beside(const struct plan *p, const Skep__Volume *v)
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

    return volume_advise(p->env, v, rc, e);
}

/* Tells whether a further volume fails over together with the first. */
static bool fails_over_too(const struct plan *p, const Skep__Volume *other, bool down)
{
    const struct store *s = p->env->store;
    const Skep__Volume *v = p->volumes[0];
    const Skep__VolumeCopy *beside = plan_copy_beside(p, other);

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
            p->env, other,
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

static int add_first_step(const struct plan *p, int rc, struct err *e)
{
    if (e == NULL || p->first_step == NULL)
        return rc;
    const size_t used = strlen(e->message);

    (void)snprintf(e->message + used, ERR_MESSAGE_BYTES_MAX - used, "; first %s", p->first_step);
    return rc;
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

    if (node_is_down(target)) {
        if (target != NULL)
            p->first_step = arena_printf(p->arena, "start node %s", copy->host->hostname);
        return add_first_step(
            p,
            err_set(e, ERR_PRECONDITION, "the %scopy of volume %s is on node %s, which %s",
                    copy->role == SKEP__VOLUME_COPY__ROLE__STANDBY ? "standby " : "",
                    volume_name(v), copy->host->hostname,
                    target != NULL ? "is down" : "was removed"),
            e);
    }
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
    rc = check_target(p, target, &p->first_step, e);
    return add_first_step(p, rc, e);
}
