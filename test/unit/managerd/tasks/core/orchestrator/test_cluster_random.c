/* Random lives of the orchestrators (test/sim/cluster_random.h). SEEDS=A..B runs others, SEEDS=A..A
 * prints every change. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "test/lib/unit.h"
#include "test/sim/cluster_max_tasks.h"
#include "test/sim/cluster_random.h"

enum { SEED_FIRST = 1, SEED_COUNT = 100, SEEDS_PER_TEST = 10 };
#ifdef __SANITIZE_ADDRESS__
enum { SEED_TESTS = 3 }; /* `make unit-plain` runs all seeds in a fraction of the time. */
#else
enum { SEED_TESTS = SEED_COUNT / SEEDS_PER_TEST };
#endif

TEST_LOOP(rules_hold_and_faults_heal, 0, SEED_TESTS)
{
    for (int i = 0; i < SEEDS_PER_TEST; i++) {
        uint64_t seed = SEED_FIRST + (uint64_t)(_i * SEEDS_PER_TEST + i);
        struct random_stats stats;
        struct err e = { 0 };

        ck_assert_msg(cluster_random_run(seed, NULL, &stats, &e) == 0, "seed %" PRIu64 ": %s", seed,
                      e.message);
    }
}

TEST(limits_of_tasks_hold)
{
    for (uint64_t seed = SEED_FIRST; seed < SEED_FIRST + 2 * SEEDS_PER_TEST; seed++) {
        struct err e = { 0 };

        ck_assert_msg(cluster_max_tasks_run(seed, &e) == 0, "seed %" PRIu64 " %s", seed, e.message);
    }
}

/* Nothing but the seed decides. */
TEST(a_seed_reproduces)
{
    struct random_stats first, second;

    ck_assert_int_eq(cluster_random_run(7, NULL, &first, NULL), 0);
    ck_assert_int_eq(cluster_random_run(7, NULL, &second, NULL), 0);
    ck_assert_uint_eq(first.store_hash, second.store_hash);
    ck_assert_uint_eq(first.transactions, second.transactions);
    ck_assert_uint_gt(first.tasks_created, 0);
}

/* SEEDS=A..B: a longer search by hand. */
static int search(const char *range)
{
    uint64_t first = 0, last = 0;
    int failed = 0;

    if (sscanf(range, "%" SCNu64 "..%" SCNu64, &first, &last) != 2)
        return EXIT_FAILURE;
    struct random_stats sum = { 0 };
    for (uint64_t seed = first; seed <= last; seed++) {
        struct random_stats s;
        struct err e = { 0 };

        if (cluster_random_run(seed, first == last ? stdout : NULL, &s, &e) < 0) {
            printf("seed %" PRIu64 ": %s\n", seed, e.message);
            failed++;
        }
        sum.transactions += s.transactions;
        sum.tasks_created += s.tasks_created;
        sum.leader_changes += s.leader_changes;
    }
    printf("%" PRIu64 " seeds, %d failed; %" PRIu64 " transactions, %" PRIu64 " tasks, %" PRIu64
           " leader changes\n",
           last - first + 1, failed, sum.transactions, sum.tasks_created, sum.leader_changes);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

INSTEAD_OF_TESTS("SEEDS", search);
