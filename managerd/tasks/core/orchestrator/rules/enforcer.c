/* Enforces constraints on the tasks of a changed node, and handles those of a removed node.
 * swarmkit manager/orchestrator/constraintenforcer.
 *
 * DEVIATION: a task may stay while its own spec's constraints hold, or the service's newest, which
 * the rolling update looks after; and every offender is found, not only the first. */
#include <string.h>

#include "managerd/tasks/core/orchestrator/rules/rules.h"

static void report(const struct core_env *env, struct store_tx *tx, const Skep__Task *t,
                   Skep__TaskStatus *status)
{
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;

    status->timestamp = env->wall_ns;
    status->applied_at = env->wall_ns;
    status->container = t->status->container;
    d.task_id = t->id;
    d.status = status;
    store_tx_task(tx, &d);
}

static bool room(const struct store_tx *tx)
{
    return !store_tx_full(tx) &&
           store_tx_action_count(tx) + SLOT_ACTIONS_MAX <= STORE_TX_ACTIONS_MAX;
}

/* ---- a node that is gone ---- */

static bool orphan_all(const struct core_env *env, struct store_tx *tx, const char *node_id)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(env->store, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

        if (task_has_ended(t) && !task_is_attached(t))
            continue; /* how it ended stays known: completed jobs are counted */
        if (!room(tx))
            return false;
        if (task_is_attached(t)) {
            store_tx_remove(tx, SKEP__KIND__KIND_TASK, t->id, 0);
            continue;
        }
        status.state = SKEP__TASK_STATE__TASK_ORPHANED;
        status.message = (char *)"Task belonged to a node that has been deleted";
        report(env, tx, t, &status);
    }
    return true;
}

/* ---- a node that changed ---- */

/* A node's remaining resources. */
struct left {
    bool known;
    int64_t nano_cpus, memory_bytes;
    size_t generic_count;
    const Skep__NamedCount **generic; /* as described */
    int64_t *generic_left;
};

static int64_t *generic_left(const struct left *l, const char *kind)
{
    for (size_t i = 0; i < l->generic_count; i++) {
        if (strcmp(l->generic[i]->kind, kind) == 0)
            return &l->generic_left[i];
    }
    return NULL;
}

static bool fits(const struct left *l, const Skep__Resources *r)
{
    if (!l->known || r == NULL)
        return true;
    if (r->nano_cpus > l->nano_cpus || r->memory_bytes > l->memory_bytes)
        return false;
    for (size_t i = 0; i < r->n_generic; i++) {
        const int64_t *left = generic_left(l, r->generic[i]->kind);

        if (left == NULL || *left < r->generic[i]->value)
            return false;
    }
    return true;
}

static void take(struct left *l, const Skep__Resources *r)
{
    if (!l->known || r == NULL)
        return;
    l->nano_cpus -= r->nano_cpus;
    l->memory_bytes -= r->memory_bytes;
    for (size_t i = 0; i < r->n_generic; i++)
        *generic_left(l, r->generic[i]->kind) -= r->generic[i]->value;
}

static const Skep__Resources *reserved(const Skep__TaskSpec *t)
{
    return t->resources != NULL ? t->resources->reservations : NULL;
}

/* Sets *ret to whether constraints let t stay. Returns false if that is not known yet. Global
 * services look after their nodes themselves. */
static bool judge_constraints(const struct core_env *env, const Skep__Revision *own,
                              const Skep__Node *node, bool *ret)
{
    struct matches x = matcher_of_revision(env->matcher, own);

    if (!matches_known(&x, node))
        return false;
    *ret = matches_meet(&x, node);
    const Skep__Service *s = *ret ? NULL : store_service(env->store, own->service_id);

    if (s == NULL)
        return true;
    x = matcher_of_service(env->matcher, s);
    if (!matches_known(&x, node))
        return false;
    *ret = s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL || matches_meet(&x, node);
    return true;
}

/* Assigned, wanted and not finished. */
static bool concerns(const Skep__Task *t)
{
    return task_is_on_node(t) && task_is_wanted(t);
}

/* Tells whether t is held back beside the task that it replaces, whose resources it may take over.
 */
static bool shares_reservation(const struct core_env *env, const Skep__Task *t)
{
    struct store_iter it;

    if (t->desired_state != SKEP__TASK_STATE__TASK_READY)
        return false;
    for (const Skep__Task *old = store_node_tasks(env->store, t->node_id, &it); old != NULL;
         old = store_iter_next(&it)) {
        if (old->slot == t->slot && old->attempt < t->attempt && concerns(old) &&
            strcmp(old->service_id, t->service_id) == 0)
            return true;
    }
    return false;
}

/* Asks a single writer to stop instead of rejecting it: a rejected task counts as ended while its
 * container still runs. Returns false for other tasks. */
static bool stop_writer(const struct core_env *env, struct store_tx *tx, const Skep__Task *t)
{
    const Skep__Service *service = store_service(env->store, t->service_id);
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;

    if (service == NULL || service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
        t->desired_state <= SKEP__TASK_STATE__TASK_READY || !writer_is_single(env->store, service))
        return false;
    d.task_id = t->id;
    d.desired_state = SKEP__TASK_STATE__TASK_SHUTDOWN;
    store_tx_task(tx, &d);
    return true;
}

/* Rejects the tasks that no longer fit the node. Running tasks are checked first, so that the
 * others make way. */
static bool reject_misfits(const struct core_env *env, struct store_tx *tx, const Skep__Node *node,
                           struct left *left, bool running)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(env->store, node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(env->store, t);
        Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

        if (!concerns(t) || r == NULL || r->spec->task == NULL ||
            running != (t->status->state == SKEP__TASK_STATE__TASK_RUNNING))
            continue;
        const Skep__Resources *needs = reserved(r->spec->task);
        bool may_stay = false;

        if (needs != NULL && shares_reservation(env, t))
            needs = NULL;
        if (!judge_constraints(env, r, node, &may_stay))
            return false;
        if (may_stay && fits(left, needs)) {
            take(left, needs);
            continue;
        }
        if (!room(tx))
            return false;
        if (stop_writer(env, tx, t))
            continue;
        status.state = SKEP__TASK_STATE__TASK_REJECTED;
        status.evicted = true;
        status.message = (char *)"task rejected by constraint enforcer";
        status.error = (char *)"assigned node no longer meets constraints";
        status.reason = REASON(CONSTRAINT_UNMET);
        report(env, tx, t, &status);
    }
    return true;
}

static void left_init(struct left *l, const Skep__Node *node, struct arena *a)
{
    const Skep__Resources *r = node->description != NULL ? node->description->resources : NULL;

    if (r == NULL)
        return;
    l->known = true;
    l->nano_cpus = r->nano_cpus;
    l->memory_bytes = r->memory_bytes;
    l->generic_count = r->n_generic;
    l->generic = (const Skep__NamedCount **)r->generic;
    l->generic_left = arena_array(a, r->n_generic + 1, sizeof(*l->generic_left));
    for (size_t i = 0; i < r->n_generic; i++)
        l->generic_left[i] = r->generic[i]->value;
}

bool enforcer_overbooked(const struct core_env *env, const char *node_id)
{
    const Skep__Node *node = store_node(env->store, node_id);
    CLEANUP_ARENA struct arena a = { 0 };
    struct left left = { .known = false };
    struct store_iter it;

    if (node == NULL)
        return false;
    left_init(&left, node, &a);
    for (const Skep__Task *t = store_node_tasks(env->store, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(env->store, t);

        if (!task_is_assigned(t) || task_has_ended(t) || r == NULL || r->spec->task == NULL)
            continue;
        if (!fits(&left, reserved(r->spec->task)))
            return true;
        take(&left, reserved(r->spec->task));
    }
    return false;
}

bool enforcer_node(const struct core_env *env, struct store_tx *tx, const char *node_id)
{
    const Skep__Node *node = store_node(env->store, node_id);
    CLEANUP_ARENA struct arena a = { 0 };
    struct left left = { .known = false };

    if (node == NULL)
        return orphan_all(env, tx, node_id);
    if (node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
        return true;
    left_init(&left, node, &a);
    return reject_misfits(env, tx, node, &left, true) &&
           reject_misfits(env, tx, node, &left, false);
}
