/* Tests the decisions about probes (agentd/networks/core/paths.h) against simulated nodes. */
#include "agentd/networks/core/paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

enum { NODES_MAX = 5000, BUDGET = 256, FIVE_SECONDS = 5000 / PATHS_TICK_MS };

static struct paths p;
static struct node {
    bool dead, loses_large, unsendable;
    unsigned one_in; /* answers only every so many probes; 0 = all */
    unsigned probes;
} nodes[NODES_MAX];
static unsigned changes;

static void set(size_t count, bool watched)
{
    struct path *all = xcalloc(count + 1, sizeof(*all));

    for (size_t i = 0; i < count; i++) {
        all[i] = (struct path){ .key = count - 1 - i, .watched = watched };
        (void)snprintf(all[i].node.s, sizeof(all[i].node.s), "n%u", (unsigned)all[i].key);
    }
    paths_set(&p, all, count);
    free(all);
}

static void setup(void)
{
    memset(nodes, 0, sizeof(nodes));
    changes = 0;
    set(3, true);
}

static void teardown(void)
{
    paths_deinit(&p);
}

static void run(unsigned ticks)
{
    struct paths_probe probes[BUDGET];

    while (ticks-- > 0) {
        bool changed = false;
        size_t count = paths_tick(&p, probes, BUDGET, &changed);

        ck_assert_uint_le(count, BUDGET);
        changes += changed;
        for (size_t i = 0; i < count; i++) {
            struct node *n = &nodes[probes[i].path->key];

            n->probes++;
            if (n->unsendable)
                paths_not_sent(&p, &probes[i]);
            else if (!n->dead && !(n->loses_large && probes[i].large) &&
                     (n->one_in == 0 || n->probes % n->one_in == 0))
                paths_answered(&p, probes[i].path->key);
        }
    }
}

FIXTURE(setup, teardown);

TEST(a_path_that_is_kept_open_gets_rare_probes_and_no_verdict)
{
    const struct path only = { .kept_open = true };

    paths_set(&p, &only, 1);
    nodes[0].dead = true;
    run(PATHS_MISSES * 2 * PATHS_OPEN_TICKS);
    ck_assert_uint_eq(nodes[0].probes, PATHS_MISSES * 2);
    ck_assert_uint_eq(changes, 0);
}

TEST(many_paths_are_kept_open_in_turn_with_few_probes)
{
    enum { TICKS = 25000 / PATHS_TICK_MS };
    unsigned sum = 0;

    set(NODES_MAX, false);
    for (size_t i = 0; i < p.count; i++)
        p.items[i].kept_open = true;
    run(TICKS);
    for (size_t i = 0; i < NODES_MAX; i++) {
        ck_assert_uint_ge(nodes[i].probes, 1);
        sum += nodes[i].probes;
    }
    ck_assert_uint_le(sum, (size_t)TICKS * PATHS_OPEN_MAX);
}

TEST_LOOP(a_dead_node_is_silent_within_five_seconds_and_comes_back, 0, 4)
{
    run(20 + (unsigned)_i); /* it dies at each point of the period */
    nodes[1].dead = true;
    run(PATHS_MISSES);
    ck_assert_uint_eq(changes, 0);
    run(FIVE_SECONDS - PATHS_MISSES - 4); /* a second is left for programming the kernel */
    ck_assert(!p.items[0].silent && p.items[1].silent && !p.items[2].silent);
    set(4, true);
    ck_assert(p.items[1].silent);
    nodes[1].dead = false;
    run(PATHS_PERIOD_TICKS + PATHS_ANSWERS);
    ck_assert(!p.items[1].silent);
    ck_assert_uint_eq(changes, 2);
}

TEST(a_steady_path_costs_one_probe_a_second)
{
    nodes[1].dead = true;
    run(40);
    nodes[0].probes = nodes[1].probes = 0;
    run(40);
    ck_assert_uint_eq(nodes[0].probes, 10);
    ck_assert_uint_eq(nodes[1].probes, 10);
}

TEST(losses_and_local_errors_are_no_silence)
{
    nodes[0].one_in = PATHS_MISSES;
    nodes[1].unsendable = true;
    run(1000);
    ck_assert_uint_eq(changes, 0);
}

TEST(single_answers_do_not_end_the_silence)
{
    nodes[0].dead = true;
    run(FIVE_SECONDS);
    nodes[0] = (struct node){ .one_in = 8 };
    run(1000);
    ck_assert(p.items[0].silent);
    ck_assert_uint_eq(changes, 1);
}

TEST(nodes_without_backends_are_not_probed)
{
    nodes[0].dead = true;
    run(FIVE_SECONDS);
    set(3, false);
    nodes[0].probes = 0;
    run(100);
    ck_assert(!p.items[0].silent);
    ck_assert_uint_eq(nodes[0].probes, 0);
}

TEST(thousands_of_nodes_take_turns)
{
    set(NODES_MAX, true);
    for (size_t i = 0; i < NODES_MAX; i++)
        nodes[i].dead = i % 5 == 4;
    run(150);
    for (size_t i = 0; i < NODES_MAX; i++)
        if (p.items[i].silent != nodes[i].dead || nodes[i].probes < 2)
            ck_abort_msg("node %zu: %u probes", i, nodes[i].probes);
}

TEST_LOOP(a_test_tells_what_is_lost, 0, 2)
{
    set(4, _i == 0);
    nodes[1].dead = true;
    nodes[2].loses_large = true;
    nodes[3].unsendable = true;
    run(10);
    paths_test(&p);
    run(PATHS_TEST_TICKS - 1);
    ck_assert(paths_testing(&p));
    run(1);
    ck_assert(!paths_testing(&p));
    ck_assert_int_eq(p.items[0].test, PATH_WORKS);
    ck_assert_int_eq(p.items[1].test, PATH_NO_ANSWER);
    ck_assert_int_eq(p.items[2].test, PATH_LOSES_LARGE);
    ck_assert_int_eq(p.items[3].test, PATH_OUT_OF_TIME);
    ck_assert(!p.items[2].silent);
}

/* A busy host answers late. What is not late enough for silence is no broken path either. */
TEST(a_test_waits_for_late_answers)
{
    paths_test(&p);
    for (int size = 0; size < 2; size++) {
        nodes[0].dead = true;
        run(PATHS_MISSES);
        paths_answered(&p, 0);
        run(1);
    }
    ck_assert_int_eq(p.items[0].test, PATH_WORKS);
    ck_assert_uint_eq(changes, 0);
}
