#include "managerd/model/project.h"

#include <string.h>

#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/text.h"
#include "managerd/model/placement.h"
#include "managerd/model/volume_use.h"

enum {
    JOIN_S = 5,      /* for a member that runs again to join the others */
    HURRY_S = 30,    /* before a drain's deadline, no move waits any more */
    RIVALS_MAX = 15, /* that a tally counts */
    OTHERS_MAX = 7,
};

const char *project_of(const Skep__Service *service)
{
    return service != NULL && siblings_considered(service->spec)
               ? compose_label(service->spec, PROJECT_LABEL)
               : NULL;
}

struct project_services project_list(struct arena *a, const struct store *s,
                                     const Skep__Service *service)
{
    const char *name = project_of(service);
    struct project_services all = { 0 };

    if (name == NULL)
        return all;
    all.items = arena_array(a, PROJECT_SERVICES_MAX + 1, sizeof(const Skep__Service *));
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE);
         o != NULL && all.count <= PROJECT_SERVICES_MAX; o = store_next(s, o)) {
        const char *other = project_of((const Skep__Service *)o);

        if (other != NULL && strcmp(other, name) == 0)
            all.items[all.count++] = (const Skep__Service *)o;
    }
    return all;
}

/* ---- a service's data ---- */

enum data {
    DATA_NONE,
    DATA_LOOSE,   /* it has volumes, but does not wait for one node */
    DATA_UNKNOWN, /* only its first start shows whether its image declares a volume */
    DATA_KEPT,
};

struct home {
    enum data data;
    const char *node_id; /* NULL: none yet */
};

/* Judges the anonymous volumes of a single replica that are not recorded yet. */
static enum data unrecorded_data(const struct store *s, const Skep__Service *service)
{
    const Skep__ContainerSpec *c = service->spec->task->container;
    enum data data = service->likely_stateless ? DATA_NONE : DATA_UNKNOWN;
    struct store_iter it;

    for (size_t i = 0; i < c->n_mounts; i++) {
        if (c->mounts[i]->type == SKEP__MOUNT__TYPE__VOLUME && c->mounts[i]->source[0] == '\0')
            return DATA_KEPT;
    }
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->status->n_volumes > 0)
            return DATA_KEPT;
        if (t->running_at != 0 || task_completed(t))
            data = DATA_NONE;
    }
    return data;
}

static struct home home_of(const struct store *s, const Skep__Service *service)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__ServiceSpec *spec = service->spec;
    struct home home = { DATA_KEPT, compose_label(spec, BINDS_LABEL_NODE) };

    if (home.node_id != NULL)
        return home;
    const struct volume_uses uses = volume_uses_of_slot(&a, s, service, 1);

    home.data = uses.count > 0 ? DATA_LOOSE : DATA_NONE;
    for (size_t i = 0; i < uses.count; i++) {
        const struct volume_use *use = &uses.items[i];

        if (spec->replicated->replicas > 1 && !use->together)
            continue;
        const Skep__Volume *v = volume_of_slot(s, service, use->name, 1);
        bool kept = use->policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;

        home.data = kept ? DATA_KEPT : home.data;
        if (v != NULL && volume_moving(v) != NULL)
            home.node_id = v->operation->target->node_id;
        else if (v != NULL && kept && home.node_id == NULL)
            home.node_id = v->holder->node_id;
    }
    if (home.data == DATA_NONE && spec->replicated->replicas == 1 &&
        spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH)
        home.data = unrecorded_data(s, service);
    return home;
}

bool project_lacks_home(const struct store *s, const Skep__Service *service)
{
    const struct home home = home_of(s, service);

    return home.data >= DATA_UNKNOWN && home.node_id == NULL;
}

/* ---- peers ---- */

/* Data that is spread on purpose draws no other data. */
static bool has_rival(struct project_services all, const struct home *homes, size_t at)
{
    for (size_t i = 0; i < all.count; i++) {
        if (i != at && homes[i].data >= homes[at].data &&
            siblings_kinship(all.items[i]->spec, all.items[at]->spec) != KINSHIP_NONE)
            return true;
    }
    return false;
}

/* Returns the least data that draws. A guess draws only while no known data has a node. */
static enum data least_drawing(struct project_services all, const struct home *homes)
{
    for (size_t i = 0; i < all.count; i++) {
        if (homes[i].data == DATA_KEPT && homes[i].node_id != NULL && !has_rival(all, homes, i))
            return DATA_KEPT;
    }
    return DATA_UNKNOWN;
}

struct project_peers project_peers(struct arena *a, const struct store *s,
                                   const Skep__Service *service, struct project_services all)
{
    struct project_peers peers = { 0 };

    if (all.count < 2 || all.count > PROJECT_SERVICES_MAX ||
        placement_strategy(s, service->spec->task->placement) != SKEP__STRATEGY__STRATEGY_SPREAD)
        return peers;
    struct home *homes = arena_array(a, all.count, sizeof(*homes));
    enum data own = home_of(s, service).data;

    peers.items = arena_array(a, all.count, sizeof(*peers.items));
    for (size_t i = 0; i < all.count; i++)
        homes[i] = home_of(s, all.items[i]);
    const enum data least = least_drawing(all, homes);

    for (size_t i = 0; i < all.count; i++) {
        struct project_peer peer = { .service = all.items[i], .node_id = homes[i].node_id };

        if (strcmp(peer.service->id, service->id) == 0)
            continue;
        peer.kinship = siblings_kinship(service->spec, peer.service->spec);
        peer.rivals = peer.kinship != KINSHIP_NONE && (homes[i].data >= own || own == DATA_UNKNOWN);
        peer.draws = peer.kinship == KINSHIP_NONE && own >= DATA_UNKNOWN &&
                     homes[i].data >= least && !has_rival(all, homes, i);
        if (peer.kinship != KINSHIP_NONE || peer.draws)
            peers.items[peers.count++] = peer;
    }
    return peers;
}

static bool is_among(struct project_services list, const Skep__Service *service)
{
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i] == service)
            return true;
    }
    return false;
}

struct project_peers project_peers_of_all(struct arena *a, const struct store *s,
                                          struct project_services moving)
{
    struct project_peers all = { 0 };

    for (size_t i = 0; i < moving.count; i++) {
        const struct project_peers own =
            project_peers(a, s, moving.items[i], project_list(a, s, moving.items[i]));
        struct project_peer *items = arena_array(a, all.count + own.count + 1, sizeof(*items));

        for (size_t k = 0; k < all.count; k++)
            items[k] = all.items[k];
        all.items = items;
        for (size_t k = 0; k < own.count; k++) {
            if (!is_among(moving, own.items[k].service))
                all.items[all.count++] = own.items[k];
        }
    }
    return all;
}

/* ---- tallies ---- */

static void count_up(uint8_t *count, uint32_t more, uint32_t max)
{
    *count = (uint8_t)MIN(*count + more, max);
}

void project_tally_add(struct project_tally *t, const struct project_peer *peer, uint32_t tasks)
{
    if (peer->draws)
        count_up(&t->drawing, 1, OTHERS_MAX);
    else if (!peer->rivals)
        count_up(&t->lesser, tasks, OTHERS_MAX);
    else
        count_up(peer->kinship == KINSHIP_ROLE ? &t->of_role : &t->of_image, tasks, RIVALS_MAX);
}

uint32_t project_crowding(struct project_tally t)
{
    return (uint32_t)t.of_role * (RIVALS_MAX + 1) + t.of_image;
}

/* A helper without data, such as a backup job, must not drive a database from the other data. */
uint32_t project_cost(struct project_tally t)
{
    static_assert((RIVALS_MAX + 1) * (RIVALS_MAX + 1) * (OTHERS_MAX + 1) * (OTHERS_MAX + 1) ==
                      1 << PROJECT_COST_BITS,
                  "the parts fit");
    uint32_t apart = project_crowding(t) * (OTHERS_MAX + 1) + OTHERS_MAX - t.drawing;

    return apart * (OTHERS_MAX + 1) + t.lesser;
}

static uint32_t count_on(const struct store *s, const struct project_peer *peer,
                         const char *node_id)
{
    struct store_iter it;
    uint32_t count = 0;

    if (peer->node_id != NULL)
        return strcmp(peer->node_id, node_id) == 0;
    for (const Skep__Task *t = store_service_tasks(s, peer->service->id, &it); t != NULL;
         t = store_iter_next(&it))
        count += task_is_live(t) && strcmp(t->node_id, node_id) == 0;
    return count;
}

struct project_tally project_tally_on(const struct store *s, struct project_peers peers,
                                      const char *node_id)
{
    struct project_tally tally = { 0 };

    for (size_t i = 0; i < peers.count; i++) {
        uint32_t count = count_on(s, &peers.items[i], node_id);

        if (count > 0)
            project_tally_add(&tally, &peers.items[i], count);
    }
    return tally;
}

/* ---- moving one at a time ---- */

/* A time in the future is from another clock, and is not waited for. */
static bool is_within(int64_t since_ns, int64_t wall_ns, int64_t seconds)
{
    return since_ns <= wall_ns && wall_ns - since_ns < seconds * TEXT_NS_PER_S;
}

static bool has_joined(const struct store *s, const Skep__Task *t, int64_t wall_ns)
{
    return task_serves(t) && node_is_ready(store_node(s, t->node_id)) &&
           !is_within(t->running_at, wall_ns, JOIN_S);
}

/* Returns the latest end of a move of the slot's volumes; INT64_MAX while one is under way. */
static int64_t volumes_moved_at(const struct store *s, const Skep__Service *service, uint64_t slot)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_slot(&a, s, service, slot);
    int64_t at_ns = 0;

    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *v = volume_of_slot(s, service, uses.items[i].name, slot);

        if (v != NULL && volume_moving(v) != NULL)
            return INT64_MAX;
        if (v != NULL && v->last_move != NULL)
            at_ns = MAX(at_ns, v->last_move->ended_at);
    }
    return at_ns;
}

bool project_is_steady(const struct store *s, const Skep__Service *service, int64_t wall_ns)
{
    struct store_iter it;
    uint64_t working = 0;
    bool completed = false;

    if (service->run_state != SKEP__RUN_STATE__RUN_ACTIVE || service_is_updating(service))
        return false;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_is_live(t) && !has_joined(s, t, wall_ns))
            return false;
        working += task_is_live(t);
        completed |= task_completed(t);
    }
    return working >= service->spec->replicated->replicas || (working == 0 && completed);
}

bool project_is_on_its_way(const struct store *s, const Skep__Service *service, int64_t wall_ns)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!task_is_live(t))
            continue;
        int64_t moved_ns = volumes_moved_at(s, service, t->slot);
        bool finds_no_node = !task_is_assigned(t) && t->status->error[0] != '\0';

        if (moved_ns == INT64_MAX)
            return true;
        if (t->move != NULL && t->move->failures == 0 && !finds_no_node)
            moved_ns = MAX(moved_ns, t->meta->created_at);
        if (moved_ns != 0 && is_within(moved_ns, wall_ns, PROJECT_RECOVER_S) &&
            !has_joined(s, t, wall_ns))
            return true;
    }
    return false;
}

bool project_awaits_sibling(const struct store *s, struct project_peers peers,
                            const Skep__Node *node, int64_t wall_ns)
{
    if (node_is_drained(node) && node->drain_deadline != 0 &&
        node->drain_deadline - wall_ns < HURRY_S * TEXT_NS_PER_S)
        return false;
    for (size_t i = 0; i < peers.count; i++) {
        if (peers.items[i].kinship != KINSHIP_NONE &&
            project_is_on_its_way(s, peers.items[i].service, wall_ns))
            return true;
    }
    return false;
}
