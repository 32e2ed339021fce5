/* Finds what ties tasks to a faulty host. A project that runs whole on a host which the others
 * cannot reach still serves there, and would fail if only a part of it moved. */
#include <string.h>

#include "common/model/mirror.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/fitness/core/internal.h"
#include "managerd/model/fitness.h"
#include "managerd/model/floating.h"
#include "managerd/model/placement.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_moves.h"
#include "managerd/store/each.h"

/* A task with data that has ended within this time may be about to start again. */
#define RESTART_NS (INT64_C(300) * 1000000000)

struct resident {
    const Skep__Task *task;
    const Skep__Service *service;
    enum task_data data;
    bool stays;
    const Skep__Service *needs; /* a service that runs only here and stays, or NULL */
};

struct residents {
    struct resident **items;
    size_t count;
};

static struct residents residents_of(const struct round *r, const struct host *h)
{
    const struct store *s = r->env->store;
    struct residents all = { 0 };
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, h->node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        struct resident one = { .task = t, .service = store_service(s, t->service_id) };

        const bool runs = task_is_wanted(t) && !task_has_ended(t);

        if (one.service == NULL || service_is_job(one.service->spec) ||
            (!runs && r->env->wall_ns - t->status->applied_at > RESTART_NS))
            continue;
        one.data = fitness_data_of(s, t);
        if (runs || one.data == TASK_DATA_ONE_COPY)
            LIST_ADD(r->arena, all.count, all.items, arena_dup(r->arena, &one, sizeof(one)));
    }
    return all;
}

static bool serves_elsewhere(const struct store *s, const Skep__Task *own)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, own->service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_serves(t) && strcmp(t->node_id, own->node_id) != 0 &&
            node_is_ready(store_node(s, t->node_id)))
            return true;
    }
    return false;
}

uint64_t ties_weight(const struct round *r, struct host *h)
{
    static const uint64_t weights[] = {
        [TASK_DATA_NONE] = 1, [TASK_DATA_MIRRORED] = 1000, [TASK_DATA_ONE_COPY] = 1000000
    };

    if (h->weight != 0)
        return h->weight;
    const struct residents all = residents_of(r, h);

    h->weight = 1;
    for (size_t i = 0; i < all.count; i++)
        h->weight +=
            serves_elsewhere(r->env->store, all.items[i]->task) ? 1 : weights[all.items[i]->data];
    return h->weight;
}

static bool has_target(const struct round *r, const Skep__Service *service)
{
    for (size_t i = 0; r->env->unschedulable != NULL && i < r->target_count; i++) {
        CLEANUP_FREE char *why =
            r->env->unschedulable(r->env->scheduler_ctx, service, r->targets[i]);

        if (why == NULL &&
            r->targets[i]->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
            return true;
    }
    return r->env->unschedulable == NULL || r->target_count == ARRAY_LEN(r->targets);
}

static bool mirrors_can_leave(const struct store *s, const Skep__Node *node)
{
    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        const Skep__MirrorSide *side = mirror_side_on(m, node->id),
                               *second = mirror_standby_side(m);

        if (side == NULL || side == second)
            continue;
        if (second == NULL || fitness_ties_mirror(s, m) ||
            mirror_safety_of(m, node, store_node(s, second->node_id)) != MIRROR_SAFE)
            return false;
    }
    return true;
}

static bool share_network(const Skep__TaskSpec *a, const Skep__TaskSpec *b)
{
    for (size_t i = 0; i < a->n_networks; i++) {
        for (size_t k = 0; k < b->n_networks; k++) {
            if (strcmp(a->networks[i]->target, b->networks[k]->target) == 0)
                return true;
        }
    }
    return false;
}

/* Passes each need on through the networks, as from a database to its API and then to nginx. */
static void spread_needs(const struct round *r, struct residents all, struct residents queue)
{
    for (size_t i = 0; i < queue.count; i++) {
        for (size_t k = 0; k < all.count; k++) {
            if (all.items[k]->needs != NULL || !share_network(queue.items[i]->service->spec->task,
                                                              all.items[k]->service->spec->task))
                continue;
            all.items[k]->needs = queue.items[i]->needs;
            LIST_ADD(r->arena, queue.count, queue.items, all.items[k]);
        }
    }
}

static bool takes_visitors(const Skep__ServiceSpec *spec)
{
    return service_joins_ingress(spec) || (spec->endpoint != NULL && spec->endpoint->n_ports > 0);
}

static void keep_projects_whole(const struct round *r, struct host *h, struct residents all)
{
    struct residents anchors = { 0 };

    for (size_t i = 0; i < all.count; i++) {
        if (!all.items[i]->stays || serves_elsewhere(r->env->store, all.items[i]->task))
            continue;
        all.items[i]->needs = all.items[i]->service;
        LIST_ADD(r->arena, anchors.count, anchors.items, all.items[i]);
    }
    spread_needs(r, all, anchors);
    for (size_t i = 0; i < all.count && h->next.verdict != FITNESS(FIT); i++) {
        const struct resident *one = all.items[i];
        const bool is_site = takes_visitors(one->service->spec);

        if (one->needs == NULL || (one->stays && !is_site))
            continue;
        h->next.verdict = is_site ? FITNESS(FIT) : FITNESS(NO_VISITORS);
        h->next.restraint =
            arena_printf(r->arena, "service %s cannot leave it, and %s may need that",
                         object_name(&one->needs->base), is_site ? "visitors" : "other tasks");
    }
}

/* A host that has never had the overlay may have served its own visitors all along. They follow a
 * task only through a floating address and the ingress network. */
static void keep_own_visitors(const struct round *r, struct host *h, struct residents all)
{
    const bool floats = floating_settings(r->env->store)->n_addresses > 0;

    for (size_t i = 0; i < all.count && h->next.verdict != FITNESS(FIT); i++) {
        const Skep__Service *s = all.items[i]->service;

        if (!takes_visitors(s->spec) ||
            (floats && (all.items[i]->stays || service_joins_ingress(s->spec))))
            continue;
        h->next.verdict = FITNESS(FIT);
        h->next.restraint = arena_printf(r->arena, "visitors of service %s may know only this host",
                                         object_name(&s->base));
    }
}

static bool reserves(const Skep__ServiceSpec *spec)
{
    const Skep__Resources *r =
        spec->task->resources != NULL ? spec->task->resources->reservations : NULL;

    return r != NULL && (r->memory_bytes > 0 || r->nano_cpus > 0);
}

/* The orchestrator hands a task over only by starting its successor first. */
static bool may_run_twice(const struct store *s, const struct resident *one)
{
    return service_spec_address(one->service->spec, NULL) == NULL &&
           !fitness_writes_remotely(s, one->service->spec, one->task->node_id) &&
           !volume_any_sidecar(s, one->task, fitness_has_data);
}

static bool follows_a_leaver(const struct resident *one, struct residents all)
{
    struct affinity rules[AFFINITIES_MAX];
    const size_t count = placement_affinities(one->service->spec, rules);

    for (const struct affinity *rule = rules; rule < rules + count; rule++) {
        for (size_t i = 0; i < all.count && !rule->apart && rule->weight == 0; i++) {
            if (!all.items[i]->stays && placement_names(rule, all.items[i]->service->spec))
                return true;
        }
    }
    return false;
}

/* A task with a hard affinity finds a host only when the one that it follows has left. */
static void release_followers(const struct store *s, struct residents all)
{
    for (bool again = true; again;) {
        again = false;
        for (size_t i = 0; i < all.count; i++) {
            struct resident *one = all.items[i];
            const bool is_stateless_replica = one->task->slot != 0 && one->data == TASK_DATA_NONE;

            if (one->stays && is_stateless_replica && follows_a_leaver(one, all) &&
                may_run_twice(s, one)) {
                one->stays = false;
                again = true;
            }
        }
    }
}

void ties_restrain(const struct round *r, struct host *h)
{
    const struct residents all = residents_of(r, h);
    const bool fails_over = mirrors_can_leave(r->env->store, h->node);
    const Skep__Service *homeless = NULL;
    bool any_leaves = false;

    for (size_t i = 0; i < all.count; i++) {
        struct resident *one = all.items[i];

        if (one->data == TASK_DATA_MIRRORED) {
            one->stays = !fails_over;
        } else if (one->task->slot == 0 || one->data == TASK_DATA_ONE_COPY ||
                   !may_run_twice(r->env->store, one)) {
            one->stays = true;
        } else if (!has_target(r, one->service)) {
            one->stays = true;
            homeless = reserves(one->service->spec) ? one->service : homeless;
        }
        any_leaves |= !one->stays;
    }
    release_followers(r->env->store, all);
    if (homeless != NULL && !any_leaves) {
        h->next.verdict = FITNESS(NO_VISITORS);
        h->next.restraint =
            arena_printf(r->arena, "no fit host can take service %s", object_name(&homeless->base));
    }
    if (h->next.fault == HOST_CHECK(PATH))
        keep_projects_whole(r, h, all);
    if (h->next.fault == HOST_CHECK(PATH) && h->overlay != OVERLAY_HAS_WORKED)
        keep_own_visitors(r, h, all);
}
