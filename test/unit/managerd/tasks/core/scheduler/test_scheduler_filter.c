/* managerd/tasks/core/scheduler/filter.c and explain.c: what keeps a task off a node, and in which
 * words. */
#include <stdio.h>
#include <string.h>

#include "test/lib/scheduler_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define S(x) SKEP__TASK_STATE__TASK_##x

static void constrain(Skep__Service *service, const char *key, const char *value)
{
    Skep__Placement *p = service->spec->task->placement;

    p->n_constraints = 1;
    p->constraints = arena_array(&rig.f.arena, 1, sizeof(Skep__Constraint *));
    p->constraints[0] = ARENA_NEW(&rig.f.arena, Skep__Constraint);
    skep__constraint__init(p->constraints[0]);
    p->constraints[0]->key = fixture_str(&rig.f, key);
    p->constraints[0]->value = fixture_str(&rig.f, value);
}

static void publish(Skep__Service *service, uint32_t port, const char *host_ip)
{
    Skep__EndpointSpec *e = service->spec->endpoint;

    e->n_ports = 1;
    e->ports = arena_array(&rig.f.arena, 1, sizeof(Skep__PortConfig *));
    e->ports[0] = ARENA_NEW(&rig.f.arena, Skep__PortConfig);
    skep__port_config__init(e->ports[0]);
    e->ports[0]->publish_mode = SKEP__PUBLISH_MODE__PUBLISH_HOST;
    e->ports[0]->target_port = 80;
    e->ports[0]->published_port = port;
    e->ports[0]->host_ip = fixture_str(&rig.f, host_ip);
}

static void drain(Skep__Node *n, Skep__Service *web)
{
    (void)web;
    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
}
static void pause_node(Skep__Node *n, Skep__Service *web)
{
    (void)web;
    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE;
}
static void down(Skep__Node *n, Skep__Service *web)
{
    (void)web;
    n->status->state = SKEP__NODE_STATE__NODE_DOWN;
}
static void little_memory(Skep__Node *n, Skep__Service *web)
{
    n->description->resources->memory_bytes = 99;
    web->spec->task->resources->reservations->memory_bytes = 100;
}
static void little_cpu(Skep__Node *n, Skep__Service *web)
{
    n->description->resources->nano_cpus = 99;
    web->spec->task->resources->reservations->nano_cpus = 100;
}
static void no_gpu(Skep__Node *n, Skep__Service *web)
{
    Skep__Resources *r = web->spec->task->resources->reservations;

    (void)n;
    r->n_generic = 1;
    r->generic = arena_array(&rig.f.arena, 1, sizeof(Skep__NamedCount *));
    r->generic[0] = ARENA_NEW(&rig.f.arena, Skep__NamedCount);
    skep__named_count__init(r->generic[0]);
    r->generic[0]->kind = fixture_str(&rig.f, "gpu");
    r->generic[0]->value = 1;
}
static void image_by_tag(Skep__Node *n, Skep__Service *web)
{
    n->description->host_access = ARENA_NEW(&rig.f.arena, Skep__HostAccess);
    skep__host_access__init(n->description->host_access);
    n->description->host_access->require_digest = true;
    web->spec->task->container->image = fixture_str(&rig.f, "web:1");
}
static void no_description(Skep__Node *n, Skep__Service *web)
{
    n->description = NULL;
    web->spec->task->resources->reservations->nano_cpus = 1;
}
static void report_plugins(Skep__Node *n)
{
    n->description->engine = ARENA_NEW(&rig.f.arena, Skep__EngineDescription);
    skep__engine_description__init(n->description->engine);
    n->description->engine->n_plugins = 1;
    n->description->engine->plugins = pair("Log", "json-file");
}
static void no_log_driver(Skep__Node *n, Skep__Service *web)
{
    report_plugins(n);
    web->spec->task->log_driver = ARENA_NEW(&rig.f.arena, Skep__Driver);
    skep__driver__init(web->spec->task->log_driver);
    web->spec->task->log_driver->name = fixture_str(&rig.f, "syslog");
}
static void no_volume_driver(Skep__Node *n, Skep__Service *web)
{
    Skep__ContainerSpec *c = web->spec->task->container;

    report_plugins(n);
    c->n_mounts = 1;
    c->mounts = arena_array(&rig.f.arena, 1, sizeof(Skep__Mount *));
    c->mounts[0] = ARENA_NEW(&rig.f.arena, Skep__Mount);
    skep__mount__init(c->mounts[0]);
    c->mounts[0]->type = SKEP__MOUNT__TYPE__VOLUME;
    c->mounts[0]->volume_driver = ARENA_NEW(&rig.f.arena, Skep__Driver);
    skep__driver__init(c->mounts[0]->volume_driver);
    c->mounts[0]->volume_driver->name = fixture_str(&rig.f, "nfs");
}
static void other_volume_driver(Skep__Node *n, Skep__Service *web)
{
    no_volume_driver(n, web);
    n->description->engine->plugins = pair("Volume", "nfs2:latest");
}
static void tagged_volume_driver(Skep__Node *n, Skep__Service *web)
{
    no_volume_driver(n, web);
    n->description->engine->plugins = pair("Volume", "nfs:latest");
}
static void no_network_driver(Skep__Node *n, Skep__Service *web)
{
    Skep__Network lan = SKEP__NETWORK__INIT;

    report_plugins(n);
    lan.id = (char *)"lan";
    spec_set(&lan.base, &rig.f.arena, "spec.annotations.name=lan");
    spec_set(&lan.base, &rig.f.arena, "spec.driver.name=macvlan");
    core_rig_add(&rig, &lan);
    spec_set(&web->base, &rig.f.arena, "spec.task.networks[0].target=lan");
}
static void wrong_role(Skep__Node *n, Skep__Service *web)
{
    (void)n;
    constrain(web, "node.role", "manager");
}
static void wrong_platform(Skep__Node *n, Skep__Service *web)
{
    Skep__Placement *p = web->spec->task->placement;

    (void)n;
    p->n_platforms = 1;
    p->platforms = arena_array(&rig.f.arena, 1, sizeof(Skep__Platform *));
    p->platforms[0] = ARENA_NEW(&rig.f.arena, Skep__Platform);
    skep__platform__init(p->platforms[0]);
    p->platforms[0]->architecture = fixture_str(&rig.f, "arm64");
}
static void old_agent(Skep__Node *n, Skep__Service *web)
{
    n->description->feature_level = 3;
    web->spec->task->container->no_new_privileges = true;
}
static void old_engine(Skep__Node *n, Skep__Service *web)
{
    n->description->feature_level = 4;
    spec_set(&n->base, &rig.f.arena, "description.engine.version=20.10.24+dfsg1");
    spec_set(&web->base, &rig.f.arena, "spec.task.container.mounts[0].volume_subpath=a");
}
static void first_of_two_wins(Skep__Node *n, Skep__Service *web)
{
    wrong_role(n, web);
    little_cpu(n, web); /* Resource is asked before Constraint */
}

static const struct refusal {
    const char *why;
    void (*spoil)(Skep__Node *n, Skep__Service *web);
    const char *want;
} refusals[] = {
    { "old agent", old_agent,
      "no suitable node (agent too old on 1 node: NoNewPrivileges needs an agent of feature level "
      "4)" },
    { "old engine", old_engine,
      "no suitable node (Docker Engine too old on 1 node: a volume subpath needs version 26 or "
      "newer)" },
    { "image policy", image_by_tag,
      "no suitable node (not allowed on 1 node: agentd.conf has \"require-digest\", so name the "
      "image web:1 as NAME@sha256:DIGEST)" },
    { "drained", drain, "no suitable node (1 node not available for new tasks)" },
    { "paused", pause_node, "no suitable node (1 node not available for new tasks)" },
    { "down", down, "no suitable node (1 node not available for new tasks)" },
    { "memory", little_memory,
      "no suitable node (insufficient resources on 1 node): no node has 100B of memory" },
    { "cpu", little_cpu,
      "no suitable node (insufficient resources on 1 node): no node has 0.0000001 CPUs" },
    { "generic resource", no_gpu,
      "no suitable node (insufficient resources on 1 node): no node has 1 gpu" },
    { "unknown resources", no_description,
      "no suitable node (insufficient resources on 1 node): no node has 0.000000001 CPUs" },
    { "log driver", no_log_driver,
      "no suitable node (missing plugin on 1 node): no node has the log plugin syslog" },
    { "volume driver", no_volume_driver,
      "no suitable node (missing plugin on 1 node): no node has the volume plugin nfs" },
    { "volume driver of a longer name", other_volume_driver,
      "no suitable node (missing plugin on 1 node): no node has the volume plugin nfs" },
    { "network driver", no_network_driver,
      "no suitable node (missing plugin on 1 node): no node has the network plugin macvlan" },
    { "constraint", wrong_role,
      "no suitable node (scheduling constraints not satisfied on 1 node): no node has "
      "node.role==manager" },
    { "platform", wrong_platform, "no suitable node (unsupported platform on 1 node)" },
    { "the first filter that refuses is named", first_of_two_wins,
      "no suitable node (insufficient resources on 1 node): no node has 0.0000001 CPUs" },
};

FIXTURE(scheduler_rig_setup, scheduler_rig_teardown);

TEST_LOOP(a_refusal_has_words, 0, ARRAY_LEN(refusals))
{
    const struct refusal *c = &refusals[_i];
    Skep__Node *n = fixture_node(&rig.f, "n1", "n1");
    Skep__Service *web = service("web");

    c->spoil(n, web);
    core_rig_add(&rig, n);
    core_rig_add(&rig, web);
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    ck_assert_msg(strcmp(error_of("web-1"), c->want) == 0, "%s: %s", c->why, error_of("web-1"));
    ck_assert_int_eq(store_task(rig.f.s, "web-1")->status->state, S(PENDING));
    core_rig_run(&rig);
    ck_assert_int_eq(rig.transactions, 0); /* said once */
}

TEST(a_constraint_that_a_node_meets_is_not_named)
{
    Skep__Node *away = fixture_node(&rig.f, "n2", "n2");
    Skep__Service *web = service("web");

    constrain(web, "node.hostname", "n2");
    drain(away, web);
    core_rig_add(&rig, fixture_node(&rig.f, "n1", "n1"));
    core_rig_add(&rig, away);
    core_rig_add(&rig, web);
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    ck_assert_str_eq(error_of("web-1"),
                     "no suitable node (1 node not available for new tasks; scheduling constraints "
                     "not satisfied on 1 node)");
}

/* Memory that others have reserved may come back. */
TEST(what_others_hold_is_not_free)
{
    Skep__Service *web = service("web");

    core_rig_add(&rig, fixture_node(&rig.f, "n1", "n1"));
    web->spec->task->resources->reservations->memory_bytes = (int64_t)10 << 30;
    core_rig_add(&rig, web);
    add_tasks("web", 1, 2);
    core_rig_run(&rig);
    ck_assert_str_eq(error_of("web-2"), "no suitable node (insufficient resources on 1 node): no "
                                        "node has 10GiB of memory free");
}

TEST(a_plugin_may_have_a_tag)
{
    Skep__Node *n = fixture_node(&rig.f, "n1", "n1");
    Skep__Service *web = service("web");

    tagged_volume_driver(n, web);
    core_rig_add(&rig, n);
    core_rig_add(&rig, web);
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    ck_assert_str_eq(store_task(rig.f.s, "web-1")->node_id, "n1");
}

static void offer_network(Skep__Node *n, const char *error, const char *encryption)
{
    n->description->network = ARENA_NEW(&rig.f.arena, Skep__NodeNetwork);
    skep__node_network__init(n->description->network);
    n->description->network->error = fixture_str(&rig.f, error);
    n->description->network->encryption = fixture_str(&rig.f, encryption);
}

static void add_network(const char *id, bool encrypted)
{
    Skep__Network n = SKEP__NETWORK__INIT;
    Skep__NetworkKey key = SKEP__NETWORK_KEY__INIT, *keys = &key;

    n.id = (char *)id;
    spec_set(&n.base, &rig.f.arena, arena_printf(&rig.f.arena, "spec.annotations.name=%s", id));
    spec_set(&n.base, &rig.f.arena, "spec.driver.name=overlay");
    n.spec->ingress = strcmp(id, "ingress") == 0;
    n.keys = &keys;
    n.n_keys = encrypted;
    core_rig_add(&rig, &n);
}

/* What the node's agent says about overlay networks decides for tasks that have one. */
static const struct network_case {
    const char *why, *network;
    bool publishes;
    const char *error; /* of the only node; NULL: it offers no networks */
    const char *encryption, *want;
} network_cases[] = {
    { "none needed", "", false, NULL, "", "" },
    { "offered", "front", false, "", "", "" },
    { "not offered", "front", false, NULL, "",
      "no suitable node (no overlay networks on 1 node: the agent does not offer any)" },
    { "broken", "front", false, "no vxlan in the kernel", "",
      "no suitable node (no overlay networks on 1 node: no vxlan in the kernel)" },
    { "the routing mesh needs one, too", "", true, "no vxlan in the kernel", "",
      "no suitable node (no overlay networks on 1 node: no vxlan in the kernel)" },
    { "encrypted", "secret", false, "", "esp", "" },
    { "no encryption", "secret", false, "", "",
      "no suitable node (no overlay networks on 1 node: the kernel has neither WireGuard nor ESP "
      "for encrypted ones)" },
    { "unencrypted ones need none", "front", false, "", "", "" },
};

TEST_LOOP(networks_of_the_node, 0, ARRAY_LEN(network_cases))
{
    const struct network_case *c = &network_cases[_i];
    Skep__Service *web = service("web");
    Skep__Node *n = fixture_node(&rig.f, "n1", "n1");

    add_network("front", false);
    add_network("secret", true);
    if (c->error != NULL)
        offer_network(n, c->error, c->encryption);
    core_rig_add(&rig, n);
    if (c->network[0] != '\0')
        spec_set(&web->base, &rig.f.arena,
                 arena_printf(&rig.f.arena, "spec.task.networks[0].target=%s", c->network));
    if (c->publishes)
        spec_set(&web->base, &rig.f.arena, "spec.endpoint.ports[0].target_port=80");
    core_rig_add(&rig, web);
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    ck_assert_msg(strcmp(error_of("web-1"), c->want) == 0, "%s: %s", c->why, error_of("web-1"));
    ck_assert_int_eq(node_of("web-1")[0] != '\0', c->want[0] == '\0');
    if (c->want[0] == '\0')
        return;
    /* The agent has mended it. */
    n = fixture_edit(&rig.f, SKEP__KIND__KIND_NODE, "n1");
    offer_network(n, "", "wireguard");
    core_rig_update(&rig, n);
    rig.now_ms += SCHEDULER_RETRY_MS;
    core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-1"), "n1");
}

TEST_LOOP(an_encrypted_ingress_needs_a_node_that_encrypts, 0, 2)
{
    Skep__Service *web = service("web");
    Skep__Node *n = fixture_node(&rig.f, "n1", "n1");

    add_network("ingress", true);
    offer_network(n, "", _i == 0 ? "" : "wireguard");
    spec_set(&n->base, &rig.f.arena, "description.network.data_path_address=fd00::1");
    core_rig_add(&rig, n);
    spec_set(&web->base, &rig.f.arena, "spec.endpoint.ports[0].target_port=80");
    core_rig_add(&rig, web);
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    ck_assert_ptr_nonnull(strstr(error_of("web-1"), _i == 0 ? "neither WireGuard" : "IPv4"));
}

TEST(no_nodes_at_all)
{
    core_rig_add(&rig, service("web"));
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    ck_assert_str_eq(error_of("web-1"), "no suitable node");
}

TEST(all_nodes_are_counted_although_some_tasks_were_placed)
{
    Skep__Service *web = service("web");
    Skep__Node *n = fixture_node(&rig.f, "n0", "n0");

    n->status->state = SKEP__NODE_STATE__NODE_DOWN;
    core_rig_add(&rig, n);
    add_nodes(3);
    web->spec->task->resources->reservations->memory_bytes = (int64_t)10 << 30; /* one per node */
    core_rig_add(&rig, web);
    add_tasks("web", 1, 5);
    core_rig_run(&rig);
    const char *want = "no suitable node (insufficient resources on 3 nodes; 1 node not available "
                       "for new tasks)";
    ck_assert_str_eq(error_of("web-4"), want);
    ck_assert_str_eq(error_of("web-5"), want);
    ck_assert_str_eq(error_of("web-3"), "");
}

static const struct port_case {
    const char *why, *first_ip, *second_ip;
    uint32_t second_port;
    bool fits;
} port_cases[] = {
    { "same port", "", "", 80, false },
    { "other port", "", "", 81, true },
    { "all addresses and one", "", "10.0.0.1", 80, false },
    { "one address and all", "10.0.0.1", "0.0.0.0", 80, false },
    { "two addresses", "10.0.0.1", "10.0.0.2", 80, true },
    { "the same address", "10.0.0.1", "10.0.0.1", 80, false },
};

/* An agent would not take more, and nobody would hear of those that it left out. */
TEST(a_node_has_so_many_tasks)
{
    add_nodes(1);
    core_rig_add(&rig, service("web"));
    add_tasks("web", 1, SCHEDULER_NODE_TASKS_MAX + 1);
    for (int i = 0; i < 100; i++)
        core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-10000"), "n1");
    ck_assert_str_eq(error_of("web-10001"),
                     "no suitable node (limit of 10000 tasks reached on 1 node)");
    core_rig_delta(&rig, "web-1", S(SHUTDOWN), -1);
    for (int i = 0; i < 100 && node_of("web-10001")[0] == '\0'; i++) {
        rig.now_ms += SCHEDULER_RETRY_MS;
        core_rig_run(&rig);
    }
    ck_assert_str_eq(node_of("web-10001"), "n1");
}

TEST_LOOP(host_ports, 0, ARRAY_LEN(port_cases))
{
    const struct port_case *c = &port_cases[_i];
    Skep__Service *web = service("web"), *db = service("db");

    add_nodes(1);
    publish(web, 80, c->first_ip);
    publish(db, c->second_port, c->second_ip);
    core_rig_add(&rig, web);
    core_rig_add(&rig, db);
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    add_tasks("db", 1, 1);
    core_rig_run(&rig);
    ck_assert_msg((node_of("db-1")[0] != '\0') == c->fits, "%s", c->why);
    if (!c->fits) {
        ck_assert_str_eq(error_of("db-1"),
                         "no suitable node (host-mode port already in use on 1 node)");
        core_rig_delta(&rig, "web-1", S(SHUTDOWN), S(SHUTDOWN));
        rig.now_ms += SCHEDULER_RETRY_MS;
        core_rig_run(&rig);
        ck_assert_str_eq(node_of("db-1"), "n1"); /* free again */
    }
}
