/* Nodes go down and return at random, under the rules of test/sim/cluster_rules.c. The services
 * here are never updated, so that NR1 applies to every step. */
#include <stdlib.h>

#include "managerd/store/levels.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_rules.h"

enum { SEEDS = 30, STEPS = 40 };

static const char *const nodes[] = { "a", "b", "c" };

static void on_event(void *ctx, const struct store_event *ev)
{
    struct err e = { 0 };

    if (cluster_rules_change(ctx, ev, &e) < 0)
        ck_abort_msg("%s", e.message);
}

static void step(struct world *w, struct prng *dice)
{
    uint64_t what = prng_below(dice, 9);
    struct err e = { 0 };

    if (what == 0)
        world_change_leader(w);
    else
        world_node_connect(w, nodes[prng_below(dice, ARRAY_LEN(nodes))], what > 4);
    world_run_ms(w, prng_below(dice, 6000));
    if (cluster_rules_always(w, &e) < 0)
        ck_abort_msg("%s", e.message);
}

TEST_LOOP(a_task_stays_until_its_replacement_runs, 0, SEEDS)
{
    static const char *const services[][2] = {
        { "web", "replicated.replicas=3" },
        { "api", "replicated.replicas=4 task.container.image=slow-4:1" },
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
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        world_node_connect(w, nodes[i], true);
    world_run_ms(w, 30000);
    if (cluster_rules_converged(w, &e) < 0)
        ck_abort_msg("%s", e.message);
    world_deinit(w);
    free(w);
}
