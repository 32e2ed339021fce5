#include "test/sim/cluster_rebalance.h"

#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/level.h"
#include "common/message.h"
#include "managerd/store/rebalance.h"
#include "managerd/store/spec.h"
#include "test/lib/spec_text.h"

enum {
    SERVICES = 5,
    REPLICAS_MAX = 8,
    NODES_MAX = 6,
    ROUNDS_MAX = 8,
    PLACEMENTS_MAX = 512,
    ROUND_TICKS = 3000,
    FAULT_PPM = 10000,
    DISTURBANCES = 5,
    CALM_MS = 120 * 1000,
};

struct life {
    struct world world;
    struct prng dice;
    struct arena arena;
    bool watching, has_affinities;
    bool plain[SERVICES];
    size_t node_count;
    uint64_t moves;
    uint64_t moved_in[SERVICES][REPLICAS_MAX + 1]; /* the rebalancing that last moved a slot */
    uint64_t placements[PLACEMENTS_MAX];           /* hashes */
    size_t placement_count;
    int rc;
    struct err e;
};

static const char *const names[SERVICES] = { "s0", "s1", "s2", "s3", "s4" };

int cluster_rebalance_request(struct world *w, const char *name, const char *how)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceRebalanceRequest request = SKEP__SERVICE_REBALANCE_REQUEST__INIT;

    request.ref = arena_strdup(&a, name);
    request.by_load = strcmp(how, "load") == 0;
    request.cancel = strcmp(how, "cancel") == 0;
    return world_change(w, control_service_rebalance, &request.base);
}

static void broken(struct life *l, const char *rule, const char *name)
{
    if (l->rc == 0)
        l->rc = err_set(&l->e, ERR_INTERNAL, "%s: %s", rule, name);
}

/* ---- rules ---- */

static bool is_up(const Skep__Task *t)
{
    return t->desired_state == SKEP__TASK_STATE__TASK_RUNNING && task_serves(t);
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct life *l = ctx;
    const Skep__Task *t = (const Skep__Task *)ev->after;

    if (ev->kind != SKEP__KIND__KIND_TASK || ev->action != STORE_CREATE || t->move == NULL ||
        t->move->drain || !l->watching)
        return;
    const char *name = object_name(&store_service(l->world.store, t->service_id)->base);
    uint64_t *last = &l->moved_in[name[1] - '0'][t->slot];

    if (*last == t->move->rebalancing)
        broken(l, "B3: a slot moves twice", name);
    *last = t->move->rebalancing;
    l->moves++;
}

static void check(void *ctx)
{
    struct life *l = ctx;
    struct store_iter it;

    for (size_t i = 0; l->watching && i < SERVICES; i++) {
        const Skep__Service *s = world_service(&l->world, names[i]);
        uint64_t up = 0, wanted = 0, parallelism = s->spec->update->parallelism;

        for (const Skep__Task *t = store_service_tasks(l->world.store, s->id, &it); t != NULL;
             t = store_iter_next(&it)) {
            up += is_up(t);
            wanted += t->desired_state == SKEP__TASK_STATE__TASK_RUNNING;
        }
        if (up < s->spec->replicated->replicas)
            broken(l, "B2: too few tasks serve", names[i]);
        if (parallelism > 0 && wanted > s->spec->replicated->replicas + parallelism)
            broken(l, "B3: too many tasks move at once", names[i]);
    }
}

/* Ignores which slot is where: two slots that swap their nodes have gone back and forth too. */
static void note_placement(struct life *l)
{
    uint64_t hash = 0;

    for (const ProtobufCMessage *m = store_first(l->world.store, SKEP__KIND__KIND_TASK); m != NULL;
         m = store_next(l->world.store, m)) {
        const Skep__Task *t = (const Skep__Task *)m;

        if (is_up(t))
            hash += hash_str(t->node_id, hash_str(t->service_id, 0));
    }
    for (size_t i = 0; i < l->placement_count; i++) {
        if (l->placements[i] == hash)
            broken(l, "B4: an earlier placement has returned", "all services");
    }
    if (l->placement_count < PLACEMENTS_MAX)
        l->placements[l->placement_count++] = hash;
}

static void check_spread(struct life *l, const char *name)
{
    size_t counts[NODES_MAX] = { 0 }, least = SIZE_MAX, most = 0;
    struct store_iter it;

    for (const Skep__Task *t =
             store_service_tasks(l->world.store, world_service(&l->world, name)->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (is_up(t))
            counts[t->node_id[1] - '0']++;
    }
    for (size_t i = 0; i < l->node_count; i++) {
        least = MIN(least, counts[i]);
        most = MAX(most, counts[i]);
    }
    if (most > least + 1)
        broken(l, "B5: the tasks are not spread", name);
}

/* ---- a life ---- */

static void add_nodes(struct life *l, uint64_t count)
{
    static const char *const zones[] = { "x", "y", "z" };

    for (; count > 0; count--) {
        const char *id = arena_printf(&l->arena, "n%zu", l->node_count++);

        world_node_add(&l->world, id);
        world_node_label(&l->world, id, "zone", zones[prng_below(&l->dice, 3)]);
        world_node_label(&l->world, id, "rack", zones[prng_below(&l->dice, 2)]);
    }
}

static void create_service(struct life *l, size_t index)
{
    static const char *const settings[] = {
        "task.placement.preferences[0].descriptor=node.labels.zone",
        "task.placement.preferences[0].descriptor=node.labels.zone "
        "task.placement.preferences[1].descriptor=node.labels.rack",
        "task.placement.max_replicas=8",
        "task.placement.strategy=STRATEGY_BINPACK",
        "task.placement.strategy=STRATEGY_RANDOM",
        "task.placement.soft_constraints[0].expression=node.labels.zone==z "
        "task.placement.soft_constraints[0].weight=2",
    };
    uint64_t replicas = 1 + prng_below(&l->dice, 2) * prng_below(&l->dice, REPLICAS_MAX);
    Skep__ServiceSpec *spec =
        spec_service(&l->arena, names[index],
                     arena_printf(&l->arena,
                                  "replicated.replicas=%" PRIu64 " update.parallelism=%" PRIu64
                                  " update.order=ORDER_START_FIRST",
                                  replicas, prng_below(&l->dice, 3)));
    uint64_t count = prng_below(&l->dice, 3);

    l->plain[index] = count == 0;
    for (; count > 0; count--)
        spec_set_all(&spec->base, &l->arena, settings[prng_below(&l->dice, ARRAY_LEN(settings))]);
    if (prng_below(&l->dice, 2) == 0 && !l->plain[index])
        spec_set_all(&spec->base, &l->arena,
                     arena_printf(&l->arena, "task.placement.affinities[0]=service%s~%s",
                                  prng_below(&l->dice, 2) == 0 ? "==" : "!=",
                                  names[prng_below(&l->dice, SERVICES)]));
    l->has_affinities |= spec->task->placement != NULL && spec->task->placement->n_affinities > 0;
    if (world_service_create(&l->world, spec) < 0)
        broken(l, l->world.e.message, names[index]);
}

static bool any_running(const struct life *l)
{
    for (size_t i = 0; i < SERVICES; i++) {
        if (rebalance_is_running(world_service(&l->world, names[i])))
            return true;
    }
    return false;
}

static void disturb(struct life *l)
{
    const char *node = arena_printf(&l->arena, "n%" PRIu64, prng_below(&l->dice, l->node_count));
    const char *name = names[prng_below(&l->dice, SERVICES)];
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)message_clone_arena(
        &l->arena, &world_service(&l->world, name)->spec->base);
    uint64_t what = prng_below(&l->dice, 4);

    if (what == 0)
        world_node_connect(&l->world, node, false);
    else if (what == 1)
        world_node_availability(&l->world, node, SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
    else if (what == 2)
        spec->replicated->replicas = 1 + prng_below(&l->dice, REPLICAS_MAX);
    else
        spec->task->force_update++;
    if (what >= 2 && world_service_update(&l->world, name, spec) < 0)
        broken(l, l->world.e.message, name);
}

/* Disturbs a rebalancing, and then repairs the nodes. Only B1 holds for that. */
static void run_disturbed(struct life *l)
{
    for (size_t i = 0; i < SERVICES; i++) {
        if (cluster_rebalance_request(&l->world, names[i], "load") < 0)
            broken(l, l->world.e.message, names[i]);
    }
    for (int i = 0; i < DISTURBANCES; i++) {
        world_run_ms(&l->world, prng_below(&l->dice, 1000));
        disturb(l);
    }
    for (size_t i = 0; i < l->node_count; i++) {
        const char *node = arena_printf(&l->arena, "n%zu", i);

        world_node_connect(&l->world, node, true);
        world_node_availability(&l->world, node, SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    }
    world_run_ms(&l->world, CALM_MS);
    if (any_running(l))
        broken(l, "B1: a disturbed rebalancing does not end", "all services");
}

static void run_round(struct life *l, const char *how)
{
    for (size_t i = 0; i < SERVICES; i++) {
        if (cluster_rebalance_request(&l->world, names[i], how) < 0)
            broken(l, l->world.e.message, names[i]);
    }
    for (int tick = 0; tick < ROUND_TICKS && any_running(l); tick++) {
        if (prng_chance_ppm(&l->dice, FAULT_PPM))
            world_drop_flight(&l->world);
        if (tick < ROUND_TICKS / 10 && prng_chance_ppm(&l->dice, FAULT_PPM))
            world_change_leader(&l->world);
        world_tick(&l->world);
    }
    if (any_running(l))
        broken(l, "B1: a rebalancing does not end", "all services");
}

static void rebalance_until_rest(struct life *l)
{
    const char *how = prng_below(&l->dice, 2) == 0 ? "load" : "";
    uint64_t before = UINT64_MAX;

    for (int round = 0; round < ROUNDS_MAX && l->rc == 0 && l->moves != before; round++) {
        note_placement(l);
        before = l->moves;
        run_round(l, how);
    }
    if (l->moves != before)
        broken(l, "B4: it never comes to rest", "all services");
}

int cluster_rebalance_run(uint64_t seed, uint64_t *moves, struct err *e)
{
    struct life *l = xcalloc(1, sizeof(*l));

    world_init(&l->world, seed);
    prng_init(&l->dice, seed);
    world_raise_level(&l->world, LEVEL_NEWEST);
    l->world.watch = on_event;
    l->world.check = check;
    l->world.watch_ctx = l;
    l->world.flight_ticks_max = (uint32_t)prng_below(&l->dice, 4);
    world_use_scheduler(&l->world);
    add_nodes(l, 1 + prng_below(&l->dice, NODES_MAX / 2));
    for (size_t i = 0; i < SERVICES; i++)
        create_service(l, i);
    world_run_ms(&l->world, 5000);
    add_nodes(l, 1 + prng_below(&l->dice, NODES_MAX / 2));
    if (seed % 3 == 0 && l->rc == 0)
        run_disturbed(l);
    l->watching = l->rc == 0;
    rebalance_until_rest(l);
    for (size_t i = 0; i < SERVICES && l->rc == 0; i++) {
        if (l->plain[i] && !l->has_affinities)
            check_spread(l, names[i]);
    }
    int rc = l->rc;

    *e = l->e;
    *moves += l->moves;
    world_deinit(&l->world);
    arena_deinit(&l->arena);
    free(l);
    return rc;
}
