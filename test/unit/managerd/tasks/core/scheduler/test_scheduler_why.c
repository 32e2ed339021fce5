/* Checks what the scheduler tells `service why`: the nodes of each filter, and the nearest fix. */
#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "managerd/tasks/core/scheduler/why.h"
#include "test/lib/scheduler_rig.h"
#include "test/lib/unit.h"

#define GIB ((int64_t)1 << 30)

static Skep__Service *web, *db; /* db has a task on n2, unless it is NULL */
static Skep__Node *nodes[3];

static void setup(void)
{
    scheduler_rig_setup();
    web = service("web");
    db = NULL;
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        const char *name = arena_printf(&rig.f.arena, "n%zu", i + 1);

        nodes[i] = fixture_node(&rig.f, name, name);
    }
}

static void constrain_service(Skep__Service *s, const char *key, const char *value)
{
    Skep__Placement *p = s->spec->task->placement;
    Skep__Constraint *c = ARENA_NEW(&rig.f.arena, Skep__Constraint);

    if (p->n_constraints == 0)
        p->constraints = arena_array(&rig.f.arena, 2, sizeof(Skep__Constraint *));
    skep__constraint__init(c);
    c->key = fixture_str(&rig.f, key);
    c->value = fixture_str(&rig.f, value);
    p->constraints[p->n_constraints++] = c;
}

static void constrain(const char *key, const char *value)
{
    constrain_service(web, key, value);
}

static void affinity(const char *rule)
{
    Skep__Placement *p = web->spec->task->placement;

    if (p->n_affinities == 0)
        p->affinities = arena_array(&rig.f.arena, 2, sizeof(char *));
    p->affinities[p->n_affinities++] = fixture_str(&rig.f, rule);
}

static void host_port(Skep__Service *s, const char *address, uint32_t port)
{
    Skep__PortConfig *p = ARENA_NEW(&rig.f.arena, Skep__PortConfig);

    if (s->spec->endpoint == NULL || s->spec->endpoint->n_ports == 0) {
        s->spec->endpoint = ARENA_NEW(&rig.f.arena, Skep__EndpointSpec);
        skep__endpoint_spec__init(s->spec->endpoint);
        s->spec->endpoint->ports = arena_array(&rig.f.arena, 2, sizeof(Skep__PortConfig *));
    }
    skep__port_config__init(p);
    p->publish_mode = SKEP__PUBLISH_MODE__PUBLISH_HOST;
    p->host_ip = fixture_str(&rig.f, address);
    p->published_port = p->target_port = port;
    s->spec->endpoint->ports[s->spec->endpoint->n_ports++] = p;
}

static void label(Skep__Node *n, const char *key, const char *value)
{
    n->spec->annotations->labels = pair(key, value);
    n->spec->annotations->n_labels = 1;
}

/* Returns a line for each filter. */
static const char *explain(const char *node_id)
{
    Skep__PlacementExplainRequest req = SKEP__PLACEMENT_EXPLAIN_REQUEST__INIT;
    Skep__PlacementExplainResponse r;
    struct err e = { 0 };
    const char *text = "";

    req.service_id = fixture_str(&rig.f, "web");
    req.node_id = fixture_str(&rig.f, node_id);
    ck_assert_int_eq(scheduler_why(scheduler, &req, &rig.f.arena, &r, &e), 0);
    for (size_t i = 0; i < r.n_losses; i++)
        text = arena_printf(&rig.f.arena, "%s%u: %s\n", text, r.losses[i]->node_count,
                            r.losses[i]->fix);
    return text;
}

/* Runs the scheduler on `tasks` tasks first. */
static const char *ask(int tasks, const char *node_id)
{
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        core_rig_add(&rig, nodes[i]);
    if (db != NULL) {
        constrain_service(db, "node.hostname", "n2");
        core_rig_add(&rig, db);
        add_tasks("db", 1, 1);
        core_rig_run(&rig);
    }
    core_rig_add(&rig, web);
    add_tasks("web", 1, tasks);
    core_rig_run(&rig);
    return explain(node_id);
}

FIXTURE(setup, scheduler_rig_teardown);

TEST(the_least_shortage_is_named)
{
    web->spec->task->resources->reservations->memory_bytes = 16 * GIB + GIB / 2;
    nodes[0]->description->resources->memory_bytes = GIB;
    const char *text = ask(1, "");

    ck_assert_str_eq(text, "3: 2 nodes are 512MiB of memory short\n");
}

TEST(reservations_count_and_excluded_nodes_do_not)
{
    web->spec->task->resources->reservations->memory_bytes = 10 * GIB;
    constrain("node.labels.zone", "b");
    label(nodes[1], "zone", "b");
    nodes[0]->description->resources->memory_bytes = 9 * GIB;
    const char *text = ask(2, "");

    ck_assert_str_eq(text, "1: n2 is 4GiB of memory short\n2: n1 lacks label zone=b\n");
}

TEST(a_label_that_no_node_has)
{
    constrain("node.hostname", "n2");
    constrain("node.labels.zone", "b");
    const char *text = ask(1, "");

    ck_assert_str_eq(text, "3: no node has label zone=b\n");
}

TEST(an_expression_that_no_node_meets)
{
    constrain("", "");
    web->spec->task->placement->constraints[0]->expression =
        fixture_str(&rig.f, "node.labels.zone in (a,b)");
    const char *text = ask(1, "");

    ck_assert_str_eq(text, "3: no node meets node.labels.zone in (a,b)\n");
}

TEST(a_drained_node_that_would_fit_comes_first)
{
    constrain("node.hostname", "n3");
    nodes[1]->status->state = SKEP__NODE_STATE__NODE_DOWN;
    nodes[2]->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    const char *text = ask(1, "");

    ck_assert_str_eq(text,
                     "2: n3 would fit, but is drained\n1: n1 does not meet node.hostname==n3\n");
}

TEST(a_task_with_a_given_node_asks_about_that_one)
{
    web->spec->task->placement->max_replicas = 1;
    const char *text = ask(4, "n2");

    ck_assert_str_eq(text, "1: n2 is at --replicas-max-per-node 1; raise it, or add a node\n");
}

TEST(a_node_at_its_limit_of_tasks_is_named)
{
    nodes[1]->spec->max_tasks = 1;
    const char *text = ask(4, "n2");

    ck_assert_str_eq(text, "1: n2 has 1 task and a limit of 1; 'ctl node update --max-tasks 2 n2' "
                           "makes room for one more\n");
}

TEST(the_node_that_exceeds_its_limit_least_is_named)
{
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        nodes[i]->spec->max_tasks = 4;
    (void)ask(13, "");
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        Skep__Node *n = fixture_edit(&rig.f, SKEP__KIND__KIND_NODE, nodes[i]->id);

        n->spec->max_tasks = i == 1 ? 2 : 1;
        core_rig_update(&rig, n);
    }
    const char *text = explain("");

    ck_assert_str_eq(text, "3: n2 has 4 tasks and a limit of 2; 'ctl node update --max-tasks 5 n2' "
                           "makes room for one more\n");
}

TEST(a_plugin_is_missed_only_where_the_constraints_hold)
{
    Skep__Driver driver = SKEP__DRIVER__INIT;

    driver.name = fixture_str(&rig.f, "loki");
    web->spec->task->log_driver = &driver;
    constrain("node.hostname", "n3");
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        Skep__EngineDescription *engine = ARENA_NEW(&rig.f.arena, Skep__EngineDescription);

        skep__engine_description__init(engine);
        engine->plugins = pair("Log", "json-file");
        engine->n_plugins = 1;
        nodes[i]->description->engine = engine;
    }
    const char *text = ask(1, "");

    ck_assert_str_eq(text,
                     "1: n3 lacks the log plugin loki\n2: n1 does not meet node.hostname==n3\n");
}

static const struct {
    const char *os, *text;
    size_t count;
} platforms[] = {
    { "linux", "3: n1 is linux/amd64, but the image is for linux/s390x\n", 1 },
    { "", "3: n1 is linux/amd64, but the image is for s390x and others\n", 2 },
};

TEST_LOOP(both_platforms_are_named, 0, ARRAY_LEN(platforms))
{
    Skep__Platform own = SKEP__PLATFORM__INIT, p = SKEP__PLATFORM__INIT, *list[] = { &p, &p };

    own.os = fixture_str(&rig.f, "linux");
    own.architecture = fixture_str(&rig.f, "amd64");
    nodes[0]->description->platform = &own;
    p.os = fixture_str(&rig.f, platforms[_i].os);
    p.architecture = fixture_str(&rig.f, "s390x");
    web->spec->task->placement->platforms = list;
    web->spec->task->placement->n_platforms = platforms[_i].count;
    const char *text = ask(1, "");

    ck_assert_str_eq(text, platforms[_i].text);
}

TEST(the_host_port_that_is_in_the_way_is_named)
{
    db = service("db");
    host_port(db, "192.0.2.1", 80);
    host_port(db, "", 443);
    host_port(web, "192.0.2.2", 80);
    host_port(web, "", 443);
    const char *text = ask(3, "");

    ck_assert_str_eq(text, "3: another task has port 443 on n2\n");
}

TEST(replicas_cannot_share_a_host_port)
{
    host_port(web, "", 80);
    const char *text = ask(4, "");

    ck_assert_str_eq(text, "3: each task needs host port 80 for itself; add a node\n");
}

TEST(resources_are_missed_only_where_the_affinities_hold)
{
    db = service("db");
    affinity("service==db");
    web->spec->task->resources->reservations->memory_bytes = 20 * GIB;
    nodes[1]->description->resources->memory_bytes = 8 * GIB;
    const char *text = ask(1, "");

    ck_assert_str_eq(text,
                     "1: n2 is 12GiB of memory short\n2: 2 nodes are excluded by service==db\n");
}

TEST(affinities_that_leave_no_node_are_both_named)
{
    db = service("db");
    db->spec->task->container->image = fixture_str(&rig.f, "postgres:17");
    affinity("service==db");
    affinity("image!=postgres");
    const char *text = ask(1, "");

    ck_assert_str_eq(
        text, "3: 2 nodes are excluded by service==db, and n2 is excluded by image!=postgres\n");
}

TEST_LOOP(a_service_that_does_not_exist_is_named, 0, 2)
{
    db = service("db");
    db->spec->annotations->name = fixture_str(&rig.f, _i == 0 ? "shop_db" : "shop_cache");
    affinity("service==db");
    const char *text = ask(1, "");

    ck_assert_str_eq(text, _i == 0 ? "3: there is no service db; did you mean shop_db?\n"
                                   : "3: there is no service db\n");
}

TEST(a_limit_is_nearer_than_an_affinity)
{
    db = service("db");
    affinity("service==db");
    nodes[1]->spec->max_tasks = 1;
    const char *text = ask(1, "");

    ck_assert_msg(strncmp(text, "1: n2 has 1 task", 16) == 0, "%s", text);
}

TEST(memory_does_not_help_replicas_that_avoid_each_other)
{
    affinity("service!=web");
    web->spec->task->resources->reservations->memory_bytes = 10 * GIB;
    const char *text = ask(4, "");

    ck_assert_str_eq(text, "3: each task needs a node of its own; add a node\n");
}

TEST_LOOP(a_long_error_ends_between_characters, 0, 2)
{
    const char *value = _i == 0 ? "" : "x";

    for (int i = 0; i < 495; i++)
        value = arena_printf(&rig.f.arena, "%s\xc3\xa4", value);
    constrain("node.labels.zone", value);
    (void)ask(1, "");
    ck_assert_uint_gt(strlen(error_of("web-1")), 1000);
    ck_assert(text_printable(error_of("web-1")));
}

TEST(unknown_services_and_versions_are_refused)
{
    Skep__PlacementExplainRequest req = SKEP__PLACEMENT_EXPLAIN_REQUEST__INIT;
    Skep__PlacementExplainResponse r;
    struct err e = { 0 };

    (void)ask(1, "");
    ck_assert_int_eq(scheduler_why(scheduler, &req, &rig.f.arena, &r, &e), -ERR_NOT_FOUND);
    req.service_id = fixture_str(&rig.f, "web");
    req.spec_version = 999999;
    ck_assert_int_eq(scheduler_why(scheduler, &req, &rig.f.arena, &r, &e), -ERR_NOT_FOUND);
}
