/* Drains, deadlines, disconnected nodes and changes of leader at random, under the rules of
 * test/sim/cluster_drains.c. The services here are never updated, so that the rules apply to every
 * step. */
#include <stdlib.h>

#include "managerd/store/levels.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_internal.h"

enum { SEEDS = 30, STEPS = 40 };

static const char *const nodes[] = { "a", "b", "c" };

static void on_event(void *ctx, const struct store_event *ev)
{
    struct err e = { 0 };

    if (cluster_rules_drain(ctx, ev, &e) < 0)
        ck_abort_msg("%s", e.message);
}

static void disconnect(struct world *w, const char *node)
{
    world_node_silence(w, node);
    world_node_disconnect(w, node);
}

/* A new leader may find all nodes disconnected. They return one by one. */
static void change_leader_slowly(struct world *w, struct prng *dice)
{
    size_t first = prng_below(dice, ARRAY_LEN(nodes));

    world_change_leader(w);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        disconnect(w, nodes[i]);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        world_run_ms(w, prng_below(dice, 3000));
        world_node_connect(w, nodes[(first + i) % ARRAY_LEN(nodes)], true);
    }
}

static void step(struct world *w, struct prng *dice)
{
    const char *node = nodes[prng_below(dice, ARRAY_LEN(nodes))];
    uint64_t what = prng_below(dice, 10);

    if (what == 0)
        world_change_leader(w);
    else if (what == 1)
        world_node_drain_within(w, node, INT64_C(2) * 1000000000);
    else if (what == 2)
        change_leader_slowly(w, dice);
    else if (what == 3)
        disconnect(w, node);
    else if (what == 4)
        world_node_connect(w, node, true);
    else
        world_node_availability(w, node,
                                what <= 6 ? SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
                                          : SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    world_run_ms(w, prng_below(dice, 3000));
}

TEST_LOOP(a_drain_takes_no_more_than_it_may_and_ends, 0, SEEDS)
{
    static const char *const services[][2] = {
        { "web", "replicated.replicas=6 update.parallelism=1" },
        { "api", "replicated.replicas=7 update.parallelism=2 update.delay=1s "
                 "task.container.image=slow-2:1" },
        { "logs", "global=" },
    };
    CLEANUP_ARENA struct arena a = { 0 };
    struct world *w = xcalloc(1, sizeof(*w));
    struct err e = { 0 };
    struct prng dice;

    prng_init(&dice, (uint64_t)_i + 1);
    world_init(w, (uint64_t)_i + 1);
    world_raise_level(w, LEVEL_NEWEST);
    world_use_scheduler(w);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        world_node_add(w, nodes[i]);
    for (size_t i = 0; i < ARRAY_LEN(services); i++)
        ck_assert_int_eq(world_service_create(w, spec_service(&a, services[i][0], services[i][1])),
                         0);
    w->watch = on_event;
    w->watch_ctx = w;
    for (int i = 0; i < STEPS; i++)
        step(w, &dice);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        world_node_connect(w, nodes[i], true);
        world_node_availability(w, nodes[i], SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
    }
    int rc = cluster_rules_drains_end(w, &e);

    ck_assert_msg(rc == 0, "%s", e.message);
    world_deinit(w);
    free(w);
}
