/* Decides when an unhealthy replica is stopped. If all are unhealthy, the cause is probably
 * elsewhere, so no more restart together than serve, and at least one.
 * DEVIATION: Swarm stops every unhealthy container at once. */
#include <string.h>

#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/model/task.h"
#include "common/text.h"
#include "managerd/tasks/core/dispatcher/internal.h"

#define TURN_NS (300 * TEXT_NS_PER_S)    /* a stuck restart holds up the others no longer */
#define INTERVAL_NS (30 * TEXT_NS_PER_S) /* the engine's default; only agents know an image's */

struct turn {
    struct known_id head;
    int64_t given_at;
};

struct replicas {
    const Skep__Task *next; /* has waited longest; NULL: none waits */
    size_t serving, restarting;
    int64_t returned_at; /* when the latest restart has succeeded */
};

static bool is_recent(const struct core_env *env, int64_t at, int64_t span_ns)
{
    return at <= env->wall_ns && at > env->wall_ns - span_ns;
}

void turns_note(struct dispatcher *d, const struct store_event *ev)
{
    const struct store *s = d->index.store;
    const Skep__Task *t = (const Skep__Task *)(ev->after != NULL ? ev->after : ev->before);
    struct store_iter it;

    if (ev->kind == SKEP__KIND__KIND_TASK && ev->after != NULL && t->status->awaits_turn)
        known_add(&d->ailing, t->service_id);
    else if (ev->kind == SKEP__KIND__KIND_TASK && known_remove(&d->turns, t->id))
        assign_tell(d, t->node_id, t->id);
    if (ev->kind != SKEP__KIND__KIND_SERVICE || assign_spares((const Skep__Service *)ev->before) ||
        !assign_spares((const Skep__Service *)ev->after))
        return;
    for (t = store_service_tasks(s, object_id(ev->after), &it); t != NULL; t = store_iter_next(&it))
        assign_tell(d, t->node_id, t->id);
}

/* A stop is stuck if the engine fails it, if its host is away, or if it just takes too long. */
static bool is_stopping(const struct core_env *env, const Skep__Task *t, const struct turn *turn)
{
    return task_is_live(t) && task_reason(t) != REASON(RETRYING) &&
           node_is_ready(store_node(env->store, t->node_id)) &&
           is_recent(env, turn->given_at, TURN_NS);
}

/* A restart lasts until the successor serves, or has failed to. */
static void count_restart(const struct store *s, const Skep__Task *old, struct replicas *r)
{
    struct store_iter it;

    r->restarting += task_is_wanted(old);
    for (const Skep__Task *t = old->slot == 0
                                   ? store_node_tasks(s, old->node_id, &it)
                                   : store_slot_tasks(s, old->service_id, old->slot, &it);
         t != NULL && (old->slot == 0 || t->slot == old->slot); t = store_iter_next(&it)) {
        if (t->attempt != old->attempt + 1 || strcmp(t->service_id, old->service_id) != 0)
            continue;
        r->restarting += task_is_live(t) && t->running_at == 0 && !t->status->unhealthy;
        r->returned_at = MAX(r->returned_at, t->running_at);
    }
}

/* Replicas notice a common cause, and its end, only with their next check. So a further restart
 * waits until those that serve could have failed, and those that wait could have recovered. */
static bool is_due(const struct core_env *env, const struct replicas *r)
{
    const Skep__Service *service = store_service(env->store, r->next->service_id);
    const Skep__HealthConfig *c =
        service != NULL ? service->spec->task->container->healthcheck : NULL;
    int64_t round_ns =
        2 * MIN(c != NULL && c->interval > 0 ? c->interval : INTERVAL_NS, TURN_NS / 2);

    return (r->restarting == 0 && r->next->unready_at > r->returned_at) ||
           (r->restarting < MAX(r->serving, (size_t)1) &&
            !is_recent(env, MAX(r->next->unready_at, r->returned_at), round_ns));
}

/* A round must begin in one scan, because its first success postpones the next round. */
static void give_turns(struct dispatcher *d, const struct core_env *env, struct replicas *r)
{
    struct store_iter it;
    const Skep__Task *t = store_service_tasks(env->store, r->next->service_id, &it);

    for (; r->next != NULL; r->next = t, t = t != NULL ? store_iter_next(&it) : NULL) {
        if (!task_is_live(r->next) || !r->next->status->awaits_turn ||
            known_has(d->turns, r->next->id) || !is_due(env, r))
            continue;
        struct turn *turn = known_add_sized(&d->turns, r->next->id, sizeof(*turn));

        turn->given_at = env->wall_ns;
        assign_tell(d, r->next->node_id, r->next->id);
        r->restarting++;
    }
}

void turns_give(struct dispatcher *d, const struct core_env *env)
{
    for (struct known_id *k = d->ailing, *next; k != NULL; k = next) {
        struct replicas r = { 0 };
        struct store_iter it;

        for (const Skep__Task *t = store_service_tasks(env->store, k->id, &it); t != NULL;
             t = store_iter_next(&it)) {
            const struct turn *turn = known_find(d->turns, t->id);

            r.serving += task_is_wanted(t) && task_serves(t);
            if (turn != NULL)
                r.restarting += is_stopping(env, t, turn);
            else if (task_is_live(t) && t->status->awaits_turn)
                r.next = r.next == NULL || t->unready_at < r.next->unready_at ? t : r.next;
            else if (t->running_at != 0 && task_reason(t) == REASON(STOPPED_UNHEALTHY) &&
                     is_recent(env, t->status->applied_at, TURN_NS))
                count_restart(env->store, t, &r);
        }
        next = k->hh.next;
        if (r.next == NULL)
            (void)known_remove(&d->ailing, k->id);
        else if (is_due(env, &r))
            give_turns(d, env, &r);
    }
}
