/* Strategies, affinities and soft rules: their syntax and the scheduler's choices. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/model/affinity.h"
#include "managerd/tasks/core/scheduler/affinities.h"
#include "test/lib/scheduler_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define RULE(n, text) " task.placement.affinities[" #n "]=" text
#define STRATEGY(name) " task.placement.strategy=STRATEGY_" name
#define BY_ZONE " task.placement.preferences[0].descriptor=node.labels.zone"
#define ON(node)                                                                                   \
    " task.placement.constraints[0].key=node.id task.placement.constraints[0].value=" node
#define PREFER(node, weight)                                                                       \
    " task.placement.soft_constraints[0].key=node.id "                                             \
    "task.placement.soft_constraints[0].value=" node                                               \
    " task.placement.soft_constraints[0].weight=" #weight
#define LIMIT(count) " task.placement.max_replicas=" #count

enum { NODES = 4 };

static const struct {
    const char *text, *result;
} texts[] = {
    { " Service == db ", "service==db" },
    { "service!=~db", "service!=~db" },
    { "20: image ==~ host:5000/a/b:1", "20:image==~host:5000/a/b:1" },
    { "1:image!=~redis", "image!=~redis" },
    { "", "column 1: expected service or image" },
    { "container==db", "column 1: expected service or image" },
    { "service=db", "column 8: expected == or !=" },
    { "service", "column 8: expected == or !=" },
    { "service==", "column 10: expected the name of a service" },
    { "service==db*", "column 12: expected the end" },
    { "5:service==db", "column 12: expected ~" },
    { "0:service==~db", "column 1: the weight" },
    { "99999999999999999999999:service==~db", "column 1: the weight" },
    { "5 service==~db", "column 2: expected a colon" },
};

FIXTURE(scheduler_rig_setup, scheduler_rig_teardown);

TEST_LOOP(rules_are_read_or_refused_with_a_column, 0, ARRAY_LEN(texts))
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct affinity rule;
    struct err e = { 0 };

    if (affinity_parse(texts[_i].text, &rule, &e) == 0)
        ck_assert_str_eq(affinity_text(&a, &rule), texts[_i].result);
    else
        ck_assert_msg(strstr(e.message, texts[_i].result) == e.message, "%s", e.message);
}

static const struct {
    const char *rule, *image;
    bool named;
} images[] = {
    { "image==redis", "docker.io/library/redis:7@sha256:00", true },
    { "image==redis:7", "redis:7@sha256:00", true },
    { "image==redis:latest", "redis", true },
    { "image==shop", "skep.internal/shop:latest@sha256:00", true },
    { "image==host:5000/a", "host:5000/a:1", true },
    { "image==redis:7", "redis:7.2", false },
    { "image==redis", "redis-exporter", false },
    { "image==host", "host:5000/a", false },
};

TEST_LOOP(images_match_by_name_and_tag, 0, ARRAY_LEN(images))
{
    struct affinity rule;

    ck_assert_int_eq(affinity_parse(images[_i].rule, &rule, NULL), 0);
    ck_assert_int_eq(affinity_names(&rule, "web", images[_i].image), images[_i].named);
}

/* n1 and n2 are in one zone, n3 and n4 in another. */
static void add_zones(void)
{
    char id[16];

    add_nodes(NODES);
    for (int i = 1; i <= NODES; i++) {
        (void)snprintf(id, sizeof(id), "n%d", i);
        Skep__Node *n = fixture_edit(&rig.f, SKEP__KIND__KIND_NODE, id);

        n->spec->annotations->n_labels = 1;
        n->spec->annotations->labels = pair("zone", i <= 2 ? "a" : "b");
        core_rig_update(&rig, n);
    }
}

static void define(const char *name, const char *settings)
{
    Skep__Service *s = service(name);

    spec_set_all(&s->spec->base, &rig.f.arena, settings);
    core_rig_add(&rig, s);
}

static void settle(void)
{
    for (int i = 0; i < 3; i++) {
        rig.now_ms += SCHEDULER_RETRY_MS;
        (void)core_rig_run(&rig);
    }
}

static void start(const char *name, const char *settings, int count)
{
    define(name, settings);
    add_tasks(name, 1, count);
    settle();
}

static int count_on(const char *name, int node)
{
    struct store_iter it;
    int count = 0;

    for (const Skep__Task *t = store_service_tasks(rig.f.s, name, &it); t != NULL;
         t = store_iter_next(&it))
        count += t->node_id[0] != '\0' && t->node_id[1] == '0' + node;
    return count;
}

/* Returns the service's number of tasks on each node, such as "0 2 0 1". */
static const char *layout(const char *name)
{
    return arena_printf(&rig.f.arena, "%d %d %d %d", count_on(name, 1), count_on(name, 2),
                        count_on(name, 3), count_on(name, 4));
}

/* The service db has one task on n3, with the image redis:7; then web gets four tasks. */
static const struct {
    const char *db, *web, *layout;
} choices[] = {
    { "", STRATEGY("SPREAD"), "1 1 1 1" },
    { "", STRATEGY("BINPACK"), "0 0 4 0" },
    { "", STRATEGY("BINPACK") LIMIT(3), "1 0 3 0" },
    { "", STRATEGY("BINPACK") BY_ZONE, "2 0 2 0" },
    { "", RULE(0, "service==db"), "0 0 4 0" },
    { "", RULE(0, "service==db") LIMIT(1), "0 0 1 0" },
    { "", RULE(0, "service!=db"), "2 1 0 1" },
    { "", RULE(0, "image==redis"), "0 0 4 0" },
    { "", RULE(0, "image==redis:6"), "0 0 0 0" },
    { "", RULE(0, "image!=redis:7"), "2 1 0 1" },
    { "", RULE(0, "service!=missing"), "1 1 1 1" },
    { "", RULE(0, "service==web"), "4 0 0 0" },
    { "", RULE(0, "service!=web") STRATEGY("BINPACK"), "1 1 1 1" },
    { "", RULE(0, "service!=web") RULE(1, "service!=db"), "1 1 0 1" },
    { RULE(0, "service!=web"), "", "2 1 0 1" },
    { RULE(0, "service!=~web"), "", "1 1 1 1" },
    { "", RULE(0, "service==~db"), "0 0 4 0" },
    { "", RULE(0, "service==~db") BY_ZONE, "0 0 4 0" },
    { "", RULE(0, "service==~db") LIMIT(2), "1 1 2 0" },
    { "", RULE(0, "service==~missing"), "1 1 1 1" },
    { "", RULE(0, "service!=~db") ON("n3"), "0 0 4 0" },
    { "", RULE(0, "service==~web"), "4 0 0 0" },
    { "", RULE(0, "service!=~web") STRATEGY("BINPACK"), "1 1 1 1" },
    { "", PREFER("n4", 1) BY_ZONE, "0 0 0 4" },
    { "", PREFER("n4", 5) RULE(0, "4:service==~db"), "0 0 0 4" },
    { "", PREFER("n4", 5) RULE(0, "6:service==~db"), "0 0 4 0" },
    { "", PREFER("n9", 5), "1 1 1 1" },
};

TEST_LOOP(rules_choose_nodes, 0, ARRAY_LEN(choices))
{
    add_zones();
    start("db",
          arena_printf(&rig.f.arena, "task.container.image=redis:7" ON("n3") "%s", choices[_i].db),
          1);
    start("web", choices[_i].web, 4);
    ck_assert_str_eq(layout("web"), choices[_i].layout);
}

TEST(binpack_goes_by_reservations_first)
{
    add_zones();
    start("many", ON("n2"), 5);
    start("big", ON("n4") " task.resources.reservations.memory_bytes=256MiB", 1);
    start("web", STRATEGY("BINPACK"), 2);
    ck_assert_str_eq(layout("web"), "0 0 0 2");
}

/* With so many nodes a single task takes the short way of few.c when it is spread. */
TEST(the_clusters_strategy_is_the_default)
{
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;

    cluster.id = (char *)"cluster";
    spec_set_all(&cluster.base, &rig.f.arena,
                 "spec.annotations.name=default spec.strategy=STRATEGY_BINPACK");
    core_rig_add(&rig, &cluster);
    add_nodes(20);
    start("db", ON("n3"), 1);
    start("web", "", 1);
    ck_assert_str_eq(node_of("web-1"), "n3");
    start("api", STRATEGY("SPREAD"), 1);
    ck_assert_str_eq(node_of("api-1"), "n1");
}

/* The seed is fixed. Each count has a standard deviation of 19. */
TEST(random_is_uniform_but_not_even)
{
    add_zones();
    start("web", STRATEGY("RANDOM"), 2000);
    for (int node = 1; node <= NODES; node++)
        ck_assert_msg(abs(count_on("web", node) - 500) < 80, "%s", layout("web"));
    ck_assert_str_ne(layout("web"), "500 500 500 500");
}

TEST(a_waiting_task_says_why_and_follows)
{
    add_zones();
    start("web", RULE(0, "service==db"), 1);
    ck_assert_str_eq(error_of("web-1"), "no suitable node (affinity not satisfied on 4 nodes: "
                                        "service==db): no node has a task of service db");
    start("db", ON("n2") RULE(0, "service!=batch"), 1);
    ck_assert_str_eq(node_of("web-1"), "n2");
    start("batch", ON("n2"), 1);
    ck_assert_ptr_nonnull(strstr(error_of("batch-1"), "1 node: service!=batch of service db"));
    Skep__Service *db = fixture_edit(&rig.f, SKEP__KIND__KIND_SERVICE, "db");

    db->spec->task->placement->n_affinities = 0;
    core_rig_update(&rig, db);
    settle();
    ck_assert_str_eq(node_of("batch-1"), "n2");
}

#define IN_STACK " annotations.labels[0].key=com.docker.stack.namespace"

static const struct {
    const char *web, *db, *node;
} stacks[] = {
    { IN_STACK RULE(0, "service==~db"), ON("n3"), "n3" },
    { IN_STACK RULE(0, "service!=~db"), ON("n1"), "n2" },
    { IN_STACK RULE(0, "service!=db"), ON("n1"), "n2" },
    { IN_STACK RULE(0, "service==~db"), NULL, "n1" },
};

/* The clock is set back, because each transaction of the fixture takes a second. */
TEST_LOOP(a_stack_waits_briefly_for_the_services_that_it_names, 0, ARRAY_LEN(stacks))
{
    add_zones();
    define("web", stacks[_i].web);
    int64_t created = store_service(rig.f.s, "web")->meta->created_at;

    add_tasks("web", 1, 1);
    rig.f.wall_ns = created;
    ck_assert_uint_le(core_rig_run(&rig), rig.now_ms + AFFINITIES_STACK_SETTLE_MS);
    ck_assert_str_eq(node_of("web-1"), "");
    ck_assert_str_eq(error_of("web-1"), "");
    if (stacks[_i].db != NULL) {
        define("db", stacks[_i].db);
        add_tasks("db", 1, 1);
        rig.f.wall_ns = created;
        (void)core_rig_run(&rig);
        ck_assert_str_ne(node_of("db-1"), "");
    }
    rig.f.wall_ns = created + (int64_t)AFFINITIES_STACK_SETTLE_MS * 1000000;
    rig.now_ms += AFFINITIES_STACK_SETTLE_MS;
    (void)core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-1"), stacks[_i].node);
}

TEST(a_cycle_begins_where_all_can_follow)
{
    add_zones();
    define("a", RULE(0, "service==b"));
    define("b", RULE(0, "service==c"));
    define("c", RULE(0, "service==a") ON("n4"));
    add_tasks("a", 1, 1);
    add_tasks("b", 1, 1);
    add_tasks("c", 1, 1);
    settle();
    ck_assert_str_eq(node_of("a-1"), "n4");
    ck_assert_str_eq(node_of("b-1"), "n4");
    ck_assert_str_eq(node_of("c-1"), "n4");
}

TEST(cycles_that_share_a_service_meet_on_one_node)
{
    add_zones();
    define("hub", RULE(0, "service==a") RULE(1, "service==b"));
    start("a", RULE(0, "service==hub"), 1);
    start("b", RULE(0, "service==hub"), 1);
    add_tasks("hub", 1, 1);
    settle();
    ck_assert_str_eq(node_of("hub-1"), "n1");
}

TEST(a_soft_rule_gives_way_to_failures)
{
    char id[16];

    add_zones();
    define("web", PREFER("n3", 100) BY_ZONE);
    for (int i = 1; i <= SCHEDULER_FAILURES_MIN; i++) {
        (void)snprintf(id, sizeof(id), "web-%d", i);
        add_tasks("web", i, 1);
        settle();
        ck_assert_str_eq(node_of(id), "n3");
        core_rig_delta(&rig, id, SKEP__TASK_STATE__TASK_SHUTDOWN, SKEP__TASK_STATE__TASK_FAILED);
    }
    add_tasks("web", 9, 1);
    settle();
    ck_assert_str_eq(node_of("web-9"), "n1");
}

static void place_early(const char *id, uint64_t slot)
{
    struct core_env env = { .store = rig.f.s, .now_ms = rig.now_ms, .prng = &rig.f.prng };

    store_tx_create(rig.f.tx, &fixture_task(&rig.f, id, "web", slot)->base);
    ck_assert(scheduler_place(scheduler, &env, rig.f.tx));
    core_rig_apply(&rig);
}

TEST(tasks_that_are_placed_early_see_changed_nodes)
{
    add_zones();
    define("web", STRATEGY("BINPACK"));
    settle();
    place_early("web-1", 1);
    place_early("web-2", 2);
    ck_assert_str_eq(layout("web"), "2 0 0 0");
    Skep__Node *n = fixture_edit(&rig.f, SKEP__KIND__KIND_NODE, "n1");

    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE;
    core_rig_update(&rig, n);
    place_early("web-3", 3);
    ck_assert_str_eq(layout("web"), "2 1 0 0");
}
