/* Counts the leader's work for inputs that could stall it: expensive constraints, and many services
 * that rebalance at once. The linker sends the counted calls through this file (module.mk).
 * SERVICES=1000 prints the work and the processor time for so many rebalancings instead. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/message.h"
#include "common/model/expression.h"
#include "managerd/model/constraint.h"
#include "managerd/model/matcher.h"
#include "managerd/model/rebalance.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/scheduler/why.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_world.h"

#define HOST "aaaaaaaaaaaaaaaaaaaa-" /* a search for ^(a+)+$ in it reaches the limit of steps */
#define MOUNT                                                                                      \
    " task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/data "                 \
    "task.container.mounts[0].source=data"

enum {
    NODES = 400,
    AGENTS = 8, /* only these nodes have the label that the services ask for */
    PATTERNS = 4,
    RUN_SEARCHES_MAX = 300, /* one service on all nodes takes 1600 */
    SETTLE_MS = 15 * 1000,
};

static struct world *w;
static struct arena arena;
static const struct core_ops *real_ops[WORLD_CORES];
static struct core_ops counting_ops[WORLD_CORES];
static bool in_core;
static uint64_t core_ns;
static size_t searches, all_searches, services_visited;

int __real_expression_parse(const char *text, size_t start, struct expression *ret, struct err *e);
int __wrap_expression_parse(const char *text, size_t start, struct expression *ret, struct err *e);
const Skep__Service *__real_store_service(const struct store *s, const char *id);
const Skep__Service *__wrap_store_service(const struct store *s, const char *id);
const ProtobufCMessage *__real_store_next(const struct store *s, const ProtobufCMessage *o);
const ProtobufCMessage *__wrap_store_next(const struct store *s, const ProtobufCMessage *o);

int __wrap_expression_parse(const char *text, size_t start, struct expression *ret, struct err *e)
{
    bool slow = strstr(text, "(a+)+") != NULL;

    all_searches += slow;
    searches += slow;
    if (searches > RUN_SEARCHES_MAX)
        ck_abort_msg("one run makes more than %d searches", RUN_SEARCHES_MAX);
    return __real_expression_parse(text, start, ret, e);
}

const Skep__Service *__wrap_store_service(const struct store *s, const char *id)
{
    services_visited += in_core;
    return __real_store_service(s, id);
}

const ProtobufCMessage *__wrap_store_next(const struct store *s, const ProtobufCMessage *o)
{
    services_visited += in_core && o->descriptor == &skep__service__descriptor;
    return __real_store_next(s, o);
}

static uint64_t counting_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    size_t i = 0;

    while (w->cores[i].core != core)
        i++;
    searches = 0;
    in_core = true;
    uint64_t began_ns = clock_thread_ns(), wake_ms = real_ops[i]->run(core, env, tx);

    core_ns += clock_thread_ns() - began_ns;
    in_core = false;
    return wake_ms;
}

static void begin(void)
{
    w = xcalloc(1, sizeof(*w));
    world_init(w, 1);
    world_raise_level(w, LEVEL_NEWEST);
    world_use_scheduler(w);
    world_use_mover(w);
    for (size_t i = 0; i < w->core_count; i++) {
        real_ops[i] = w->cores[i].ops;
        counting_ops[i] = *real_ops[i];
        counting_ops[i].run = counting_run;
        w->cores[i].ops = &counting_ops[i];
    }
}

static void end(void)
{
    world_deinit(w);
    free(w);
    arena_deinit(&arena);
    arena = (struct arena){ 0 };
}

/* ---- constraints ---- */

static const char *host(int number)
{
    return arena_printf(&arena, HOST "%03d", number);
}

static void begin_with_nodes(void)
{
    begin();
    for (int i = 0; i < NODES; i++) {
        world_node_add(w, host(i));
        if (i < AGENTS)
            world_node_label(w, host(i), "zone", "a");
        else
            w->agent_count--;
    }
}

static Skep__ServiceSpec *slow_spec(const char *name, const char *settings, const char *zone)
{
    Skep__ServiceSpec *spec = spec_service(&arena, name, settings);

    for (int i = 0; i < PATTERNS; i++)
        spec_set(&spec->base, &arena,
                 arena_printf(&arena,
                              "task.placement.constraints[%d].expression=node.hostname=~^(a+)+%d?$ "
                              "or node.id exists",
                              i, i));
    spec_set_all(&spec->base, &arena,
                 arena_printf(&arena,
                              "task.placement.constraints[%d].key=node.labels.zone "
                              "task.placement.constraints[%d].value=%s",
                              PATTERNS, PATTERNS, zone));
    return spec;
}

static void create(Skep__ServiceSpec *spec)
{
    if (world_service_create(w, spec) < 0)
        ck_abort_msg("%s", w->e.message);
}

/* Counts the running tasks of a service, on one node or on all (NULL). */
static size_t running(const char *name, const char *node_id)
{
    struct store_iter it;
    size_t count = 0;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, name)->id, &it);
         t != NULL; t = store_iter_next(&it))
        count += t->status->state == SKEP__TASK_STATE__TASK_RUNNING &&
                 (node_id == NULL || strcmp(t->node_id, node_id) == 0);
    return count;
}

static const struct {
    const char *settings;
    size_t tasks, after_change;
} modes[] = {
    { "replicated.replicas=100", 100, 100 },
    { "global=", AGENTS, AGENTS - 1 },
    { "global_job=", AGENTS, AGENTS - 1 },
    { "replicated.replicas=1" MOUNT, 1, 1 },
};

FIXTURE(begin_with_nodes, end);

TEST_LOOP(tasks_follow_labels_in_bounded_runs, 0, ARRAY_LEN(modes))
{
    create(slow_spec("slow", modes[_i].settings, "a"));
    world_run_ms(w, SETTLE_MS);
    ck_assert_uint_eq(running("slow", NULL), modes[_i].tasks);
    world_change_leader(w);
    for (int i = AGENTS - 1; i < NODES; i++)
        world_node_label(w, host(i), "zone", "b");
    world_run_ms(w, SETTLE_MS);
    ck_assert_uint_eq(running("slow", host(AGENTS - 1)), 0);
    ck_assert_uint_eq(running("slow", NULL), modes[_i].after_change);
}

TEST(a_changed_node_is_matched_once)
{
    create(slow_spec("slow", "global=", "a"));
    world_run_ms(w, SETTLE_MS);
    all_searches = 0;
    world_node_label(w, host(0), "zone", "b");
    world_node_connect(w, host(1), false);
    world_run_ms(w, SETTLE_MS);
    ck_assert_uint_eq(running("slow", host(0)), 0);
    ck_assert_uint_eq(all_searches, PATTERNS);
}

TEST(the_enforcer_checks_many_services_in_bounded_runs)
{
    enum { SERVICES = 100 };

    for (int i = 2; i < NODES; i++) {
        store_tx_remove(w->tx, SKEP__KIND__KIND_NODE, host(i), 0);
        ck_assert_int_eq(world_apply(w, w->tx), 0);
    }
    for (int i = 0; i < SERVICES; i++) {
        searches = 0;
        create(slow_spec(arena_printf(&arena, "s%d", i), "replicated.replicas=2", "a"));
    }
    world_run_ms(w, SETTLE_MS);
    world_node_label(w, host(0), "zone", "b");
    world_run_ms(w, SETTLE_MS);
    for (int i = 0; i < SERVICES; i++)
        ck_assert_uint_eq(running(arena_printf(&arena, "s%d", i), host(1)), 2);
}

TEST(an_update_of_constraints_runs_in_bounded_runs)
{
    create(spec_service(&arena, "web", "replicated.replicas=400"));
    world_run_ms(w, 1000);
    ck_assert_int_eq(
        world_service_update(w, "web",
                             slow_spec("web", "replicated.replicas=400 update.parallelism=0", "a")),
        0);
    world_run_ms(w, SETTLE_MS);
    ck_assert_uint_gt(store_service_task_count(w->store, world_service(w, "web")->id), NODES);
}

TEST(waiting_tasks_are_explained_in_bounded_runs)
{
    Skep__PlacementExplainRequest request = SKEP__PLACEMENT_EXPLAIN_REQUEST__INIT;
    Skep__PlacementExplainResponse answer;
    struct store_iter it;
    int rc = -ERR_UNAVAILABLE;

    create(slow_spec("slow", "replicated.replicas=1", "nowhere"));
    world_run_ms(w, SETTLE_MS);
    request.service_id = world_service(w, "slow")->id;
    ck_assert_ptr_nonnull(strstr(
        store_service_tasks(w->store, request.service_id, &it)->status->error, "zone==nowhere"));
    world_change_leader(w);
    for (int tries = 0; tries < NODES && rc == -ERR_UNAVAILABLE; tries++) {
        searches = 0;
        rc = scheduler_why(w->scheduler, &request, &arena, &answer, &w->e);
    }
    ck_assert_int_eq(rc, 0);
    ck_assert_str_eq(answer.losses[0]->fix, "no node has label zone=nowhere");
}

/* After a change of leader, the first to need the slow service's constraints is another service. */
TEST_LOOP(other_services_wait_in_bounded_runs, 0, 3)
{
    static const char *const pairs[][2] = {
        { "global=", "replicated.replicas=1 depends_on[0].service=slow" },
        { "replicated.replicas=1 task.placement.affinities[0]=service==other",
          "replicated.replicas=1 task.placement.affinities[0]=service==slow" },
        { "replicated.replicas=1" MOUNT, "replicated.replicas=1" MOUNT },
    };

    create(slow_spec("slow", pairs[_i][0], "a"));
    create(spec_service(&arena, "other", pairs[_i][1]));
    world_run_ms(w, SETTLE_MS);
    ck_assert_uint_gt(running("slow", NULL), 0);
    ck_assert_uint_gt(store_service_task_count(w->store, world_service(w, "other")->id), 0);
    if (_i != 0)
        ck_assert_uint_eq(running("other", NULL), 1);
}

TEST(slow_services_delay_no_other)
{
    enum { SERVICES = 10 };
    Skep__ServiceSpec *quick = spec_service(&arena, "quick", "replicated.replicas=1");

    for (int i = 0; i < SERVICES; i++)
        create(slow_spec(arena_printf(&arena, "s%d", i), "replicated.replicas=1", "a"));
    world_run_ms(w, 200);
    spec_set(&quick->base, &arena, "task.placement.constraints[0].expression=node.labels.zone=~a");
    create(quick);
    world_run_ms(w, 1500);
    ck_assert_uint_eq(running("quick", NULL), 1);
    for (int i = 0; i < SERVICES; i++)
        ck_assert_uint_eq(running(arena_printf(&arena, "s%d", i), NULL), 0);
}

TEST(rebalancing_searches_in_bounded_runs)
{
    world_node_availability(w, host(0), SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE);
    create(slow_spec("slow", "replicated.replicas=8", "a"));
    world_run_ms(w, SETTLE_MS);
    world_change_leader(w);
    world_node_availability(w, host(0), SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE);
    ck_assert_int_eq(world_service_rebalance(w, "slow", ""), 0);
    world_run_ms(w, SETTLE_MS);
    ck_assert_uint_eq(running("slow", host(0)), 1);
}

TEST(a_volume_finds_its_target_in_bounded_runs)
{
    create(slow_spec("slow", "replicated.replicas=1" MOUNT, "a"));
    world_run_ms(w, SETTLE_MS);
    world_change_leader(w);
    world_node_availability(
        w, arena_strdup(&arena, volume_first_named(w->store, "data")->holder->node_id),
        SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN);
    world_run_ms(w, 3000);
    ck_assert_ptr_nonnull(volume_first_named(w->store, "data")->operation);
    ck_assert_uint_eq(running("slow", NULL), 1);
}

static void compare_with_direct_matching(const char *name)
{
    struct matches x = matcher_of_service(scheduler_matcher(w->scheduler), world_service(w, name));

    for (const ProtobufCMessage *o = store_first(w->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(w->store, o)) {
        const Skep__Node *node = (const Skep__Node *)o;

        searches = 0;
        if (x.table == NULL ||
            matches_meet(&x, node) != node_constraints_match(x.placement, node) ||
            matches_weight(&x, node) != node_soft_weight(x.placement, node))
            ck_abort_msg("the result for %s is wrong", node->id);
    }
}

FIXTURE(NULL, NULL);

/* Nodes come, change and go, and old versions of the service are dropped. */
TEST(kept_results_equal_direct_ones)
{
    enum { HOSTS = 20, STEPS = 1000 };
    static const char *const zones[] = { "a", "b", "c" };
    Skep__ServiceSpec *spec = spec_service(
        &arena, "web",
        "replicated.replicas=0 task.placement.constraints[0].expression=node.labels.zone=~a|b "
        "task.placement.soft_constraints[0].expression=node.labels.zone=~b|c "
        "task.placement.soft_constraints[0].weight=3");

    begin();
    create(spec);
    for (int step = 0; step < STEPS; step++) {
        const char *id = host((int)prng_below(&w->prng, HOSTS));
        uint64_t what = prng_below(&w->prng, 8);

        if (store_node(w->store, id) == NULL) {
            world_node_add(w, id);
            w->agent_count--;
        } else if (what < 2) {
            store_tx_remove(w->tx, SKEP__KIND__KIND_NODE, id, 0);
            ck_assert_int_eq(world_apply(w, w->tx), 0);
        } else if (what == 2) {
            spec->task->force_update++;
            ck_assert_int_eq(world_service_update(w, "web", spec), 0);
        } else {
            world_node_label(w, id, "zone", zones[prng_below(&w->prng, ARRAY_LEN(zones))]);
        }
        world_tick(w);
        compare_with_direct_matching("web");
    }
    end();
}

/* ---- rebalancing ---- */

/* Returns how many services the cores look at while all of them rebalance onto new nodes. */
static size_t rebalance_all(int count)
{
    enum { HOSTS = 8, LIMIT_MS = 3600 * 1000 };
    int done = 0;

    begin();
    for (int i = 0; i < HOSTS; i++)
        world_node_add(w, host(i));
    world_run_ms(w, 40 * 1000);
    for (int i = 0; i < count; i++)
        create(spec_service(&arena, arena_printf(&arena, "s%d", i),
                            "replicated.replicas=2 rebalance=REBALANCE_AUTO"));
    world_run_ms(w, 1000);
    for (int i = HOSTS; i < 2 * HOSTS; i++)
        world_node_add(w, host(i));
    w->now_ms += WORLD_TICK_MS;
    world_tick(w);
    w->now_ms += 30 * 1000;
    services_visited = 0;
    core_ns = 0;
    while (done < count) {
        const Skep__Service *s = world_service(w, arena_printf(&arena, "s%d", done));

        ASSERT(w->now_ms < LIMIT_MS);
        if (s->rebalance != NULL && !rebalance_is_running(s))
            done++;
        else
            world_tick(w);
    }
    size_t moved = 0;

    for (int i = 0; i < count; i++)
        moved += world_service(w, arena_printf(&arena, "s%d", i))->rebalance->moved_count;
    ASSERT(moved >= (size_t)count * 9 / 10);
    end();
    return services_visited;
}

TEST(rebalancing_is_linear_in_services)
{
    size_t few = rebalance_all(40), many = rebalance_all(160);

    ck_assert_uint_lt(many, 5 * few);
}

static int measure(const char *services)
{
    size_t visits = rebalance_all((int)strtol(services, NULL, 10));

    printf("%zu looks at services, %.2f s in the cores\n", visits, (double)core_ns / 1e9);
    return EXIT_SUCCESS;
}

INSTEAD_OF_TESTS("SERVICES", measure);
