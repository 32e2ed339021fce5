#include "managerd/plans/core/agents.h"

#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/spec.h"

struct ideal_agents {
    const Skep__Task **noticed; /* each holds a reference */
    size_t count, capacity;
    struct map awaited; /* ids of the services that others wait for to complete */
    struct arena arena;
};

struct ideal_agents *ideal_agents_new(void)
{
    return xcalloc(1, sizeof(struct ideal_agents));
}

void ideal_agents_free(struct ideal_agents *a)
{
    for (size_t i = 0; i < a->count; i++)
        object_unref(a->noticed[i]);
    free(a->noticed);
    map_deinit(&a->awaited);
    arena_deinit(&a->arena);
    free(a);
}

static bool same_text(const void *value, const void *key)
{
    return strcmp(value, key) == 0;
}

static bool is_awaited(const struct ideal_agents *a, const char *service_id)
{
    return map_find(&a->awaited, hash_str(service_id, 0), same_text, service_id) != NULL;
}

/* Only its dependents tell a one-shot service, such as a migration, from a server that is not
 * restarted. */
static void find_awaited(struct ideal_agents *a, const struct store *s,
                         const Skep__ServiceSpec *dependent)
{
    for (size_t i = 0; i < dependent->n_depends_on; i++) {
        const Skep__Dependency *on = dependent->depends_on[i];
        const Skep__Service *service = store_service_named(s, on->service);

        if (on->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED && service != NULL &&
            service_may_exit(service->spec) &&
            service->spec->task->restart->condition != SKEP__RESTART_CONDITION__RESTART_ANY &&
            !is_awaited(a, service->id))
            map_add(&a->awaited, hash_str(service->id, 0), arena_strdup(&a->arena, service->id));
    }
}

void ideal_agents_begin(struct ideal_agents *a, const struct store *s)
{
    const ProtobufCMessage *o;

    for (o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL; o = store_next(s, o))
        find_awaited(a, s, ((const Skep__Service *)o)->spec);
    for (o = store_first(s, SKEP__KIND__KIND_TASK); o != NULL; o = store_next(s, o))
        ideal_agents_notice(a, (const Skep__Task *)o);
}

/* Returns the task's own state when its agent has nothing to do. */
static Skep__TaskState next_state(const struct ideal_agents *a, const Skep__Task *t)
{
    Skep__TaskState state = t->status->state;

    if (!task_is_on_node(t) || task_is_attached(t))
        return state;
    if (t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN)
        return SKEP__TASK_STATE__TASK_SHUTDOWN;
    if (t->desired_state <= SKEP__TASK_STATE__TASK_READY)
        return MAX(state, SKEP__TASK_STATE__TASK_READY);
    bool ends = t->desired_state == SKEP__TASK_STATE__TASK_COMPLETE || is_awaited(a, t->service_id);

    return state == SKEP__TASK_STATE__TASK_RUNNING && ends ? SKEP__TASK_STATE__TASK_COMPLETE
                                                           : SKEP__TASK_STATE__TASK_RUNNING;
}

void ideal_agents_notice(struct ideal_agents *a, const Skep__Task *t)
{
    if (next_state(a, t) == t->status->state)
        return;
    ARRAY_RESERVE(a->noticed, a->count, a->capacity, 64);
    a->noticed[a->count++] = object_ref(t);
}

void ideal_agents_report(struct ideal_agents *a, const struct core_env *env, struct store_tx *tx)
{
    while (a->count > 0 && !store_tx_full(tx)) {
        const Skep__Task *t = a->noticed[--a->count];
        Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
        Skep__ContainerStatus container = SKEP__CONTAINER_STATUS__INIT;
        Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

        /* A task that has changed since was noticed again. */
        if (store_task(env->store, t->id) == t &&
            node_is_ready(store_node(env->store, t->node_id))) {
            container.container_id = t->id; /* tasks that share its network ask for one */
            status.container = t->status->container != NULL ? t->status->container : &container;
            status.state = next_state(a, t);
            status.timestamp = env->wall_ns;
            delta.task_id = t->id;
            delta.status = &status;
            store_tx_task(tx, &delta);
        }
        object_unref(t);
    }
}

bool ideal_agents_move_volumes(struct mover *m, const struct core_env *env)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct id node;
    bool due = false;

    while (mover_next_changed(m, &node)) {
        Skep__VolumeStep **steps;
        size_t count =
            node_is_ready(store_node(env->store, node.s)) ? mover_steps(m, node.s, &a, &steps) : 0;

        for (size_t i = 0; i < count; i++) {
            Skep__VolumeStepStatus status = SKEP__VOLUME_STEP_STATUS__INIT, *statuses = &status;
            Skep__VolumeStepReport report = SKEP__VOLUME_STEP_REPORT__INIT;

            status.id = steps[i]->id;
            status.state = SKEP__VOLUME_STEP_STATUS__STATE__DONE;
            status.taken_at = env->wall_ns;
            report.statuses = &statuses;
            report.n_statuses = 1;
            due |= mover_report(m, node.s, &report);
        }
    }
    return due;
}

/* A copy catches up at once, but only while both hosts are up. */
static Skep__MirrorStatus *ideal_status(struct arena *a, const struct store *s,
                                        const Skep__MirrorAssignment *as)
{
    const Skep__Mirror *m = mirrors_get(s, as->id);
    const Skep__MirrorSide *own = mirror_side_on(m, as->own->node_id);
    Skep__MirrorStatus *status = MESSAGE_NEW(a, mirror_status);

    status->id = as->id;
    status->disk_id = as->own->disk_id;
    status->epoch = as->epoch;
    status->connected = status->in_sync =
        as->peer != NULL && node_is_ready(store_node(s, as->peer->node_id));
    bool whole = own != NULL && (own->whole || status->connected || !m->formatted);

    status->disk = whole ? SKEP__MIRROR_STATUS__DISK__WHOLE : SKEP__MIRROR_STATUS__DISK__PARTIAL;
    if (as->remove)
        status->disk = SKEP__MIRROR_STATUS__DISK__ABSENT;
    status->primary = status->mounted = as->active && whole;
    status->frozen = as->active && as->peer != NULL && !status->connected &&
                     as->peer->state != MIRROR_STATE(STALE);
    status->progress = as->own->hangs ? MIRROR_PROGRESS(HANGS) : MIRROR_PROGRESS(WORKS);
    status->used_bytes = m->used_bytes;
    status->free_bytes = m->free_bytes;
    status->used_inodes = m->used_inodes;
    status->free_inodes = m->free_inodes;
    return status;
}

bool ideal_agents_keep_mirrors(struct keeper *k, const struct store *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct id node;
    bool due = false;

    while (keeper_next_changed(k, &node)) {
        Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;
        Skep__MirrorAssignment **list;
        size_t count = keeper_assignments(s, node.s, &a, &list);

        for (size_t i = 0; i < count; i++)
            LIST_ADD(&a, report.n_statuses, report.statuses, ideal_status(&a, s, list[i]));
        due |= node_is_ready(store_node(s, node.s)) && keeper_report(k, node.s, &report);
    }
    return due;
}
