#include "managerd/model/volume_moves.h"

#include <string.h>

#include "common/model/host_shutdown.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/protected.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"

#define NS_PER_MS INT64_C(1000000)

/* The move has to stop the tasks before the deadline does, because only a move starts them again
 * whatever their restart policy. */
enum { DEADLINE_LEAD_MS = 1000 };

bool volume_follows_drain(const struct store *s, const Skep__Volume *v)
{
    const struct volume_settings settings = volume_settings_of(s, v);
    bool replicated = false;

    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = store_service_named(s, v->claims[i]->service);

        replicated |= service != NULL && !service_is_global(service->spec);
    }
    if (!settings.in_use || !replicated)
        return false;
    if (settings.policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH)
        return true;
    for (const Skep__Volume *other = volume_first_named(s, volume_name(v)); other != NULL;
         other = volume_next_named(s, other)) {
        if (other != v && other->n_claims > 0)
            return false;
    }
    return true;
}

bool volume_keeps_task(const struct store *s, const Skep__Task *t)
{
    const Skep__Node *node = store_node(s, t->node_id);
    CLEANUP_ARENA struct arena a = { 0 };

    if (store_count(s, SKEP__KIND__KIND_VOLUME) == 0 || node == NULL || node->status == NULL ||
        node->status->state == SKEP__NODE_STATE__NODE_DOWN)
        return false;
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *v = volume_on_node(s, uses.items[i].name, t->node_id);

        if (v != NULL && (v->drain_error[0] == '\0' || v->returned) && volume_follows_drain(s, v))
            return true;
    }
    return false;
}

uint64_t volume_job_wait_ms(const struct store *s, const Skep__Volume *v, int64_t wall_ns)
{
    const Skep__Node *node = store_node(s, v->holder->node_id);
    CLEANUP_ARENA struct arena a = { 0 };

    if (!node_is_drained(node) || node_is_shutting_down(node))
        return 0;
    int64_t left_ms = (node->drain_deadline - wall_ns) / NS_PER_MS - DEADLINE_LEAD_MS;

    if (left_ms <= 0)
        return 0;
    const struct volume_tasks tasks = volume_tasks_on(&a, s, volume_name(v), node->id);

    for (size_t i = 0; i < tasks.count; i++) {
        const Skep__Service *service = store_service(s, tasks.items[i]->service_id);

        if (tasks.items[i]->desired_state == SKEP__TASK_STATE__TASK_COMPLETE && service != NULL &&
            protected_service(s, service->spec) != NULL)
            return (uint64_t)left_ms;
    }
    return 0;
}

bool volume_moves_for(const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        for (const Skep__Volume *v = volume_first_named(s, uses.items[i].name); v != NULL;
             v = volume_next_named(s, v)) {
            const Skep__VolumeOperation *done = v->last_move;

            if (volume_moving(v) != NULL)
                return true;
            /* The scheduler has yet to act on a move that has just ended. */
            if (done != NULL && done->error[0] == '\0' && done->ended_at > t->meta->updated_at)
                return true;
        }
    }
    return false;
}

bool volume_is_unsettled(const Skep__Volume *v)
{
    for (size_t i = 0; v != NULL && i < v->n_copies; i++) {
        if (v->copies[i]->in_engine)
            return true;
    }
    return v != NULL && (volume_holds_tasks(v) || v->mirror_id[0] != '\0');
}

static bool leaves(const struct store *s, const Skep__Volume *v, const char *node_id)
{
    if (strcmp(v->holder->node_id, node_id) == 0)
        return volume_holds_tasks(v);
    bool was_mirrored = v->mirror_id[0] != '\0';

    for (size_t i = 0; i < v->n_copies; i++) {
        if (v->copies[i]->in_engine && strcmp(v->copies[i]->host->node_id, node_id) == 0)
            return true;
        was_mirrored |= v->copies[i]->in_engine && v->copies[i]->mirror_id[0] != '\0';
    }
    /* A mirror leaves nothing behind on its former host. */
    return was_mirrored && v->n_claims > 0 && volume_on_node(s, volume_name(v), node_id) == NULL;
}

bool volume_evicts_task(const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        for (const Skep__Volume *v = volume_first_named(s, uses.items[i].name); v != NULL;
             v = volume_next_named(s, v)) {
            if (leaves(s, v, t->node_id))
                return true;
        }
    }
    return false;
}

bool volume_any_sidecar(const struct store *s, const Skep__Task *owner,
                        bool (*test)(const struct store *s, const Skep__Task *t))
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, owner->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->network_owner == NULL || t->slot != owner->slot ||
            strcmp(t->network_owner->task_id, owner->id) != 0)
            continue;
        const Skep__Service *service = store_service(s, t->service_id);

        if (service != NULL && volume_is_sidecar(service, t->slot) && test(s, t))
            return true;
    }
    return false;
}

static bool mirror_has_left(const struct store *s, const char *name, const char *node_id)
{
    const Skep__Volume *v = mirrors_volume_named(s, name);

    return v != NULL && strcmp(v->holder->node_id, node_id) != 0 && leaves(s, v, node_id);
}

static bool has_lost_mirror(const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        if (mirror_has_left(s, uses.items[i].name, t->node_id))
            return true;
    }
    return false;
}

static bool writes_outside_volumes(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (!m->read_only && m->source[0] != '\0' && !volume_mount_may_bind(m))
            return true;
    }
    return false;
}

/* A service without a mirror of its own may share a mirrored volume, and write to others too. */
static bool writes_other_volume(const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        if (uses.items[i].writes && !mirror_has_left(s, uses.items[i].name, t->node_id))
            return true;
    }
    return false;
}

bool volume_outruns_fence(const struct store *s, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(s, t);

    return r != NULL && writes_outside_volumes(r->spec) &&
           (r->spec->mirror != NULL || has_lost_mirror(s, t));
}

bool volume_fences_task(const struct store *s, const Skep__Task *t)
{
    if (store_count(s, SKEP__KIND__KIND_MIRROR) == 0 || t->node_id[0] == '\0')
        return false;
    const Skep__Revision *r = store_task_revision(s, t);
    const Skep__Task *owner =
        t->network_owner != NULL ? store_task(s, t->network_owner->task_id) : NULL;

    /* Tasks in one network namespace move together. */
    return r != NULL && !writes_outside_volumes(r->spec) &&
           (r->spec->mirror != NULL || !writes_other_volume(s, t)) &&
           (has_lost_mirror(s, t) || (owner != NULL && has_lost_mirror(s, owner)) ||
            volume_any_sidecar(s, t, has_lost_mirror));
}

/* ---- news ---- */

static bool is_new(const Skep__VolumeOperation *before, const Skep__VolumeOperation *after)
{
    return after != NULL && after->type != SKEP__VOLUME_OPERATION__TYPE__REFRESH &&
           (before == NULL || strcmp(before->id, after->id) != 0);
}

struct volume_news volume_news_of(const Skep__Volume *before, const Skep__Volume *after)
{
    if (before == NULL || after == NULL)
        return (struct volume_news){ .action = NULL };
    const Skep__VolumeOperation *op = is_new(before->last_move, after->last_move) ? after->last_move
                                      : is_new(before->operation, after->operation)
                                          ? after->operation
                                          : NULL;

    if (op != NULL)
        return (struct volume_news){
            .action = op->type == SKEP__VOLUME_OPERATION__TYPE__MOVE ? "move" : "failover",
            .state = op == after->operation ? "started"
                     : op->error[0] != '\0' ? "failed"
                                            : "completed",
            .error = op->error,
            .operation = op,
        };
    if (after->reset_at != before->reset_at)
        return (struct volume_news){ "reset", "completed", "", NULL };
    if (after->n_claims > 0 && after->missing && !before->missing)
        return (struct volume_news){ "lost", "failed", "its node no longer has its data", NULL };
    if (volume_mark_of(after).identity[0] != '\0' && !after->missing &&
        (before->missing || strcmp(before->holder->hostname, after->holder->hostname) != 0))
        return (struct volume_news){ "found", "completed", "", NULL };
    if (after->drain_error[0] != '\0' && strcmp(before->drain_error, after->drain_error) != 0)
        return (struct volume_news){ "drain", "failed", after->drain_error, NULL };
    if (after->standby_error[0] != '\0' && strcmp(before->standby_error, after->standby_error) != 0)
        return (struct volume_news){ "standby", "failed", after->standby_error, NULL };
    return (struct volume_news){ .action = NULL };
}
