/* network create and rm, and services that use networks: what is refused, in which words, and what
 * is stored. managerd/requests/core/{validate_network,network,validate_store,service}.c. */
#include <stdlib.h>
#include <string.h>

#include "managerd/access/core/access.h"
#include "managerd/model/control.h"
#include "managerd/model/predefined_networks.h"
#include "managerd/model/validation/validate.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "test/lib/control_methods.h"
#include "test/lib/core_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

/* ---- a network for itself ---- */

#define SUBNET "ipam[0].subnet=10.1.0.0/24 "
#define MTU "driver.options[0].key=com.docker.network.driver.mtu driver.options[0].value="
#define VNI                                                                                        \
    "driver.options[0].key=com.docker.network.driver.overlay.vxlanid_list "                        \
    "driver.options[0].value="

static const struct spec_case {
    const char *why, *set, *want; /* want NULL: valid */
} spec_cases[] = {
    { "name only", "", NULL },
    { "no name", "annotations.name=", "invalid name" },
    { "name with a slash", "annotations.name=a/b", "invalid name" },
    { "the mesh's name", "annotations.name=Ingress", "for the network of published ports" },
    { "scope", "scope=global", "must be swarm or local" },
    { "local overlay", "scope=local", "always the swarm's" },
    { "local bridge", "driver.name=bridge scope=local", NULL },
    { "bad driver", "driver.name=weave", "\"weave\" is no network driver" },
    { "the engine's own driver", "driver.name=host", "is no network driver" },
    { "unknown option", "driver.options[0].key=colour", NULL },
    { "unknown option of a bridge", "driver.name=bridge driver.options[0].key=colour",
      "colour is unknown for driver bridge" },
    { "macvlan option", "driver.name=macvlan driver.options[0].key=parent", NULL },
    { "overlay option for macvlan", "driver.name=macvlan driver.options[0].key=encrypted",
      "unknown for driver macvlan" },
    { "encrypted", "driver.options[0].key=encrypted", NULL },
    { "encrypted: yes", "driver.options[0].key=encrypted driver.options[0].value=yes", NULL },
    { "mtu", MTU "1400", NULL },
    { "small mtu", MTU "100", "not between 576 and 65535" },
    { "small mtu for IPv6", "ipv6=true " MTU "1200", "not between 1280 and 65535" },
    { "mtu is no number", MTU "big", "not between" },
    { "vni", VNI "4097", NULL },
    { "vni 0", VNI "0", "not one number from 1" },
    { "large vni", VNI "16777216", "not one number from 1" },
    { "several vnis", VNI "1,2", "not one number from 1" },
    { "ingress", "ingress=true annotations.name=ingress", NULL },
    { "attachable ingress", "ingress=true attachable=true", "cannot be attachable" },
    { "internal ingress", "ingress=true internal=true", "cannot be internal" },
    { "ingress macvlan", "ingress=true driver.name=macvlan", "must be an overlay" },
    { "configuration", "config_only=true driver.options[0].key=parent " SUBNET, NULL },
    { "from a configuration", "driver.name=macvlan config_from=x", NULL },
    { "overlay from a configuration", "config_from=x", "user-specified configurations" },
    { "from a configuration, and more", "driver.name=macvlan config_from=x " SUBNET,
      "user-specified configurations" },
    { "subnet", SUBNET "ipam[0].gateway=10.1.0.1", NULL },
    { "IPv6 subnet", "ipam[0].subnet=fd00::/64", NULL },
    { "both families", SUBNET "ipam[1].subnet=fd00::/64", NULL },
    { "no subnet at all", "ipam[0].subnet=ten", "is no subnet" },
    { "subnet without a length", "ipam[0].subnet=10.1.0.0", "is no subnet" },
    { "length of 33", "ipam[0].subnet=10.1.0.0/33", "is no subnet" },
    { "host bits", "ipam[0].subnet=10.1.0.7/24", "10.1.0.0/24 is meant" },
    { "host bits, IPv6", "ipam[0].subnet=fd00::1/64", "fd00::/64 is meant" },
    { "no room", "ipam[0].subnet=10.1.0.0/31", "not between /8 and /30" },
    { "whole internet", "ipam[0].subnet=0.0.0.0/0", "not for networks of hosts" },
    { "loopback", "ipam[0].subnet=127.0.0.0/8", "not for networks of hosts" },
    { "multicast", "ipam[0].subnet=224.1.0.0/16", "not for networks of hosts" },
    { "link local", "ipam[0].subnet=169.254.8.0/24", "not for networks of hosts" },
    { "overlap with each other", SUBNET "ipam[1].subnet=10.1.0.128/25", "overlap" },
    { "several subnets", SUBNET "ipam[1].subnet=10.2.0.0/24", "one subnet per address family" },
    { "several of a macvlan", "driver.name=macvlan " SUBNET "ipam[1].subnet=10.2.0.0/24", NULL },
    { "range", SUBNET "ipam[0].range=10.1.0.128/25", NULL },
    { "range wider than the subnet", SUBNET "ipam[0].range=10.1.0.0/16", "no part of the subnet" },
    { "range elsewhere", SUBNET "ipam[0].range=10.2.0.0/28", "no part of the subnet" },
    { "range with host bits", SUBNET "ipam[0].range=10.1.0.129/25", "10.1.0.128/25 is meant" },
    { "range without a subnet", "ipam[0].range=10.1.0.0/28", "needs a subnet" },
    { "gateway without a subnet", "ipam[0].gateway=10.1.0.1", "needs a subnet" },
    { "gateway elsewhere", SUBNET "ipam[0].gateway=10.2.0.1", "is not in the subnet 10.1.0.0/24" },
    { "gateway of the other family", SUBNET "ipam[0].gateway=fd00::1", "is no IPv4 address" },
    { "gateway is the network", SUBNET "ipam[0].gateway=10.1.0.0", "stands for the whole subnet" },
    { "gateway is broadcast", SUBNET "ipam[0].gateway=10.1.0.255", "stands for the whole subnet" },
    { "gateway with a length", SUBNET "ipam[0].gateway=10.1.0.1/24", "is no IPv4 address" },
    { "aux address", SUBNET "ipam[0].reserved[0].key=nas ipam[0].reserved[0].value=10.1.0.9",
      NULL },
    { "aux address elsewhere",
      SUBNET "ipam[0].reserved[0].key=nas ipam[0].reserved[0].value=10.2.0.9",
      "is not in the subnet" },
    { "aux address twice",
      SUBNET "ipam[0].reserved[0].key=a ipam[0].reserved[0].value=10.1.0.9 "
             "ipam[0].reserved[1].key=b ipam[0].reserved[1].value=10.1.0.9",
      "is given twice" },
    { "aux address is the gateway",
      SUBNET
      "ipam[0].gateway=10.1.0.9 ipam[0].reserved[0].key=a ipam[0].reserved[0].value=10.1.0.9",
      "is the gateway" },
};

TEST_LOOP(specs_are_checked, 0, ARRAY_LEN(spec_cases))
{
    const struct spec_case *c = &spec_cases[_i];
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT, *complete = NULL;
    struct err e = { 0 };

    spec_set(&spec.base, &a, "annotations.name=net");
    spec_set_all(&spec.base, &a, c->set);
    int rc = control_validate_network(&spec, &a, &complete, &e);
    ck_assert_msg(rc == (c->want == NULL ? 0 : -ERR_INVALID), "%s: %d %s", c->why, rc, e.message);
    if (c->want != NULL) {
        ck_assert_msg(strstr(e.message, c->want) != NULL, "%s: %s", c->why, e.message);
        return;
    }
    ck_assert_ptr_nonnull(complete->driver);
    ck_assert_str_ne(complete->driver->name, "");
    ck_assert_str_ne(complete->scope, "");
    for (size_t i = 0; i < complete->n_ipam; i++)
        ck_assert(strchr(complete->ipam[i]->subnet, ':') == NULL || complete->ipv6);
}

/* ---- a cluster: its store, and the allocator as the leader runs it ---- */

static struct core_rig rig;
static struct allocator *allocator;
static struct err err;
static struct control_subject subject;

static const struct access *caller;

static void setup(void)
{
    struct arena *a;

    caller = NULL;
    allocator = allocator_new();
    core_rig_init(&rig, &allocator_ops, allocator);
    a = &rig.f.arena;
    Skep__Cluster *cluster = fixture_cluster(&rig.f, "cluster000000000000000000");
    cluster->spec = control_cluster_defaults(a);
    core_rig_add(&rig, cluster);
    predefined_networks_add(rig.f.s, &rig.f.prng, cluster, rig.f.tx);
    core_rig_apply(&rig);
    (void)core_rig_run(&rig);
}

static void teardown(void)
{
    allocator_free(allocator);
    core_rig_deinit(&rig);
}

FIXTURE(setup, teardown);

static int change(Skep__Method method, const void *request)
{
    struct core_env core = {
        .store = rig.f.s, .now_ms = rig.now_ms, .wall_ns = rig.f.wall_ns, .prng = &rig.f.prng
    };
    struct control_env env = { .core = &core, .who = caller, .arena = &rig.f.arena };

    err = (struct err){ 0 };
    memset(&subject, 0, sizeof(subject));
    int rc = control_method_find(method)->change(&env, request, rig.f.tx, &subject, &err);
    if (rc < 0) {
        ck_assert_uint_eq(store_tx_action_count(rig.f.tx), 0);
        return rc;
    }
    core_rig_apply(&rig);
    (void)core_rig_run(&rig);
    return 0;
}

static ProtobufCMessage *answer(Skep__Method method, const void *request)
{
    struct core_env core = { .store = rig.f.s, .prng = &rig.f.prng };
    struct control_env env = { .core = &core, .arena = &rig.f.arena };
    ProtobufCMessage *m = NULL;

    ck_assert_int_eq(control_method_find(method)->answer(&env, request, &subject, &m, &err), 0);
    return m;
}

static int create(const char *name, const char *set)
{
    Skep__NetworkCreateRequest req = SKEP__NETWORK_CREATE_REQUEST__INIT;
    Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT;

    spec_set(&spec.base, &rig.f.arena, arena_printf(&rig.f.arena, "annotations.name=%s", name));
    spec_set_all(&spec.base, &rig.f.arena, set);
    req.spec = &spec;
    return change(SKEP__METHOD__METHOD_NETWORK_CREATE, &req);
}

static int rm(const char *ref)
{
    Skep__NetworkRemoveRequest req = SKEP__NETWORK_REMOVE_REQUEST__INIT;

    req.ref = (char *)(uintptr_t)ref;
    return change(SKEP__METHOD__METHOD_NETWORK_REMOVE, &req);
}

static int service(const char *name, const char *set)
{
    Skep__ServiceCreateRequest req = SKEP__SERVICE_CREATE_REQUEST__INIT;

    req.spec = spec_service(&rig.f.arena, name, set);
    return change(SKEP__METHOD__METHOD_SERVICE_CREATE, &req);
}

static int service_update(const char *name, const char *set)
{
    Skep__ServiceUpdateRequest req = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    req.id = (char *)(uintptr_t)name;
    req.rollback = set == NULL;
    if (set != NULL)
        req.spec = spec_service(&rig.f.arena, name, set);
    return change(SKEP__METHOD__METHOD_SERVICE_UPDATE, &req);
}

static int service_rm(const char *name)
{
    Skep__ServiceRemoveRequest req = SKEP__SERVICE_REMOVE_REQUEST__INIT;

    req.ref = (char *)(uintptr_t)name;
    return change(SKEP__METHOD__METHOD_SERVICE_REMOVE, &req);
}

static const Skep__Network *net(const char *name)
{
    return (const Skep__Network *)store_find_name(rig.f.s, SKEP__KIND__KIND_NETWORK, name);
}

static const Skep__Service *svc(const char *name)
{
    return (const Skep__Service *)store_find_name(rig.f.s, SKEP__KIND__KIND_SERVICE, name);
}

#define OK(call) ck_assert_msg((call) == 0, "%s: %s", #call, err.message)
#define REFUSED(call, code, text)                                                                  \
    do {                                                                                           \
        int rc_ = (call);                                                                          \
        ck_assert_msg(rc_ == -(code), "%s: %d %s", #call, rc_, err.message);                       \
        ck_assert_msg(strstr(err.message, (text)) != NULL, "%s: %s", #call, err.message);          \
    } while (0)

/* Names are unique, the cluster's own are taken, and so is their label. */
TEST(names_clash)
{
    OK(create("front", ""));
    REFUSED(create("Front", ""), ERR_EXISTS, "network Front already exists");
    REFUSED(create("host", ""), ERR_EXISTS, "not permitted on predefined host network");
    REFUSED(create("bridge", "driver.name=bridge"), ERR_EXISTS, "predefined bridge network");
    REFUSED(create("x", "annotations.labels[0].key=com.docker.swarm.predefined"), ERR_INVALID,
            "is for the cluster's own networks");
    REFUSED(rm("host"), ERR_PRECONDITION, "host is a pre-defined network and cannot be removed");
    REFUSED(rm("nothing"), ERR_NOT_FOUND, "network nothing not found");
    OK(rm("front"));
    ck_assert_ptr_null(net("front"));
}

TEST(hosts_may_have_the_configuration)
{
    Skep__Node *old = fixture_node(&rig.f, "n1", "alpha");

    OK(create("own", "driver.name=macvlan config_from=wan"));
    ck_assert_ptr_nonnull(strstr(net("own")->warning, "each host that runs its tasks needs"));
    REFUSED(create("wan", "config_only=true"), ERR_EXISTS, "from each host");
    REFUSED(create("x", "driver.name=macvlan config_from=a/b"), ERR_INVALID, "not the name");
    OK(create("lan", "config_only=true " SUBNET));
    ck_assert_str_eq(net("lan")->warning, "");
    OK(create("shared", "driver.name=macvlan config_from=lan"));
    ck_assert_ptr_nonnull(strstr(net("shared")->warning, "get the same address"));
    OK(create("direct", "driver.name=ipvlan " SUBNET));
    ck_assert_ptr_nonnull(strstr(net("direct")->warning, "get the same address"));
    spec_set_all(&old->base, &rig.f.arena,
                 "description.feature_level=3 description.engine.version=20");
    core_rig_add(&rig, old);
    REFUSED(create("x", "driver.name=macvlan config_from=wan"), ERR_PRECONDITION,
            "alpha is too old");
}

#define FIXED "task.networks[0].target=back task.networks[0].ipv4_address="

TEST(fixed_addresses_are_checked)
{
    static const char *const refusals[][2] = {
        { FIXED "db", "not an IPv4 address" },
        { FIXED "fd00::1", "not an IPv4 address" },
        { FIXED "10.1.0.9 replicated.replicas=2", "only one task can have it" },
        { FIXED "10.1.0.9 update.order=ORDER_START_FIRST", "update order stop-first" },
        { FIXED "10.1.0.9 rollback.order=ORDER_START_FIRST", "rollback order stop-first" },
        { FIXED "10.2.0.9",
          "address 10.2.0.9 in network back: it is outside the subnet 10.1.0.0/24" },
        { FIXED "10.1.0.1", "the gateway" },
        { FIXED "10.1.0.255", "the whole subnet" },
        { FIXED "10.1.0.7", "reserved for printer" },
        { FIXED "10.1.0.2", "virtual address of service web" },
        { FIXED "10.1.0.8", "in use by service db" },
        { FIXED "10.1.0.9 task.networks[0].target=auto", "created with a subnet" },
    };

    OK(create("auto", ""));
    OK(create("back", SUBNET "ipam[0].reserved[0].key=printer ipam[0].reserved[0].value=10.1.0.7"));
    OK(service("web", "task.networks[0].target=back"));
    OK(service("db", FIXED "10.1.0.8"));
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        REFUSED(service("x", refusals[i][0]), ERR_INVALID, refusals[i][1]);
    OK(service_rm("db"));
    OK(service("x", FIXED "10.1.0.8"));
}

/* What another network, or a host, has cannot be had. */
TEST(subnets_clash)
{
    Skep__Node *n = fixture_node(&rig.f, "n1", "alpha");

    n->status->address = (char *)"192.168.77.11";
    spec_set_all(&n->base, &rig.f.arena,
                 "description.network.data_path_address=172.30.0.5 "
                 "description.network.routes[0]=172.17.0.0/16 manager.address=10.66.0.1:2377");
    core_rig_add(&rig, n);
    OK(create("early", "ipam[0].subnet=10.176.4.0/24")); /* nobody uses ingress: it moves */
    ck_assert_str_eq(net("early")->ipam[0]->subnet, "10.176.4.0/24");
    ck_assert_str_eq(net("ingress")->ipam[0]->subnet, "10.176.16.0/20");
    OK(service("web", "endpoint.ports[0].target_port=80"));
    REFUSED(create("a", "ipam[0].subnet=10.176.20.0/24"), ERR_INVALID,
            "10.176.20.0/24 overlaps with 10.176.16.0/20 of network ingress");
    REFUSED(create("a", "ipam[0].subnet=192.168.0.0/16"), ERR_INVALID,
            "192.168.0.0/16 overlaps with 192.168.77.11, which node alpha needs itself");
    REFUSED(create("a", "ipam[0].subnet=172.30.0.0/24"), ERR_INVALID, "172.30.0.5");
    OK(create("routed", "ipam[0].subnet=172.17.5.0/24"));
    REFUSED(create("a", "ipam[0].subnet=10.66.0.0/24"), ERR_INVALID, "10.66.0.1");
    OK(create("a", "ipam[0].subnet=10.99.0.0/24 ipam[1].subnet=fd01::/64"));
    REFUSED(create("b", "ipam[0].subnet=fd01::/96"), ERR_INVALID, "of network a");
    OK(create("m", "driver.name=macvlan "
                   "ipam[0].subnet=10.99.0.0/24")); /* the hosts' own */
    OK(create("v", VNI "5000"));
    REFUSED(create("w", VNI "5000"), ERR_INVALID, "VNI 5000 is used by network v");
}

/* One ingress network, which goes when nobody publishes through it, and may come back. */
TEST(one_ingress_network)
{
    Skep__Node *n = fixture_node(&rig.f, "n1", "alpha");

    REFUSED(create("mesh", "ingress=true"), ERR_EXISTS,
            "ingress network (ingress) is already present");
    OK(service("web", "endpoint.ports[0].target_port=80"));
    REFUSED(rm("ingress"), ERR_PRECONDITION,
            "ingress network cannot be removed because service web depends on it");
    REFUSED(service("x", "task.networks[0].target=ingress"), ERR_INVALID,
            "cannot be explicitly attached to the ingress network");
    OK(service_rm("web"));
    OK(rm("ingress"));
    spec_set_all(&n->base, &rig.f.arena, "description.network.routes[0]=172.17.0.0/16");
    core_rig_add(&rig, n);
    REFUSED(create("mesh", "ingress=true ipam[0].subnet=172.17.5.0/24"), ERR_INVALID,
            "172.17.0.0/16, which node alpha needs");
    OK(create("mesh", "ingress=true ipam[0].subnet=10.77.0.0/24"));
    OK(service("web", "endpoint.ports[0].target_port=80"));
    ck_assert_str_eq(svc("web")->endpoint->virtual_ips[0]->address, "10.77.0.3/24"); /* node: .2 */
}

static void complete_update(const char *name)
{
    Skep__Service *service = fixture_edit(&rig.f, SKEP__KIND__KIND_SERVICE, svc(name)->id);

    service->update_status->state = SKEP__UPDATE_STATUS__STATE__COMPLETED;
    core_rig_update(&rig, service);
}

/* The error names who uses it: services, then tasks that are still wanted. */
TEST(networks_in_use_stay)
{
    OK(create("front", ""));
    OK(service("web", "task.networks[0].target=front"));
    OK(service("db", "task.networks[0].target=front"));
    err = (struct err){ 0 };
    ck_assert_int_eq(rm("front"), -ERR_PRECONDITION);
    ck_assert_msg(strstr(err.message, "network front is in use by services ") != NULL &&
                      strstr(err.message, "web") != NULL && strstr(err.message, "db") != NULL,
                  "%s", err.message);
    OK(service_rm("db"));
    REFUSED(rm("front"), ERR_PRECONDITION, "network front is in use by service web");
    Skep__Task *t = fixture_task(&rig.f, "t", svc("web")->id, 1);
    t->status->state = SKEP__TASK_STATE__TASK_NEW;
    core_rig_add(&rig, t);
    (void)core_rig_run(&rig);
    ck_assert_uint_eq(store_task(rig.f.s, "t")->n_networks, 1);
    OK(service_update("web", ""));
    REFUSED(rm("front"), ERR_PRECONDITION,
            "network front is in use by service web"); /* may return */
    complete_update("web");
    REFUSED(rm("front"), ERR_PRECONDITION, "network front is in use by task t");
    core_rig_delta(&rig, "t", SKEP__TASK_STATE__TASK_SHUTDOWN, -1);
    OK(rm("front")); /* its task is on its way out */
    REFUSED(service_update("web", NULL), ERR_INVALID, "the previous spec: task.networks");
}

/* Engines choose a port of the host when none is given; the agent, on overlays, does not. */
TEST(host_ports_on_overlays)
{
#define HOST_PORT "endpoint.ports[0].target_port=80 endpoint.ports[0].publish_mode=PUBLISH_HOST "
    OK(create("front", ""));
    OK(service("a", HOST_PORT));
    REFUSED(service("b", HOST_PORT "task.networks[0].target=front"), ERR_INVALID,
            "port 80 in host mode needs a published port");
    REFUSED(service("b", HOST_PORT "endpoint.ports[1].target_port=81"), ERR_INVALID,
            "port 80 in host mode needs a published port");
    OK(service("b", HOST_PORT "task.networks[0].target=front "
                              "endpoint.ports[0].published_port=8080"));
}

/* The engines' networks are names that services may use, alone. */
TEST(node_local_networks)
{
    OK(service("a", "task.networks[0].target=host"));
    ck_assert_str_eq(svc("a")->spec->task->networks[0]->target, net("host")->id);
    OK(create("front", ""));
    REFUSED(service("b", "task.networks[0].target=host task.networks[1].target=front"), ERR_INVALID,
            "network host goes with no other network");
    REFUSED(service("b", "task.networks[0].target=none endpoint.ports[0].target_port=80"),
            ERR_INVALID, "cannot be published in ingress mode by tasks with network none");
    OK(create("lan", "config_only=true driver.options[0].key=parent driver.options[0].value=eth1"));
    ck_assert_str_eq(net("lan")->spec->driver->name, "null");
    REFUSED(service("b", "task.networks[0].target=lan"), ERR_INVALID, "is a configuration");
    REFUSED(create("m", "driver.name=macvlan config_from=front"), ERR_INVALID,
            "front is not a configuration network");
    OK(create("m", "driver.name=macvlan config_from=lan"));
    REFUSED(rm("lan"), ERR_PRECONDITION, "configuration network lan is in use by network m");
    OK(service("b", "task.networks[0].target=m task.networks[1].target=front"));
    REFUSED(rm("m"), ERR_PRECONDITION, "network m is in use by service b");
    OK(service_rm("b"));
    OK(rm("m"));
    OK(rm("lan"));
}

/* Ports 0 and 70000, one that is taken, and what goes with dnsrr. */
TEST(ports)
{
    REFUSED(service("a", "endpoint.ports[0].published_port=80"), ERR_INVALID, "target port 0");
    REFUSED(service("a", "endpoint.ports[0].target_port=70000"), ERR_INVALID, "target port 70000");
    REFUSED(service("a", "endpoint.ports[0].target_port=80 endpoint.ports[0].published_port=70000"),
            ERR_INVALID, "published port 70000");
    REFUSED(service("a", "endpoint.mode=ENDPOINT_DNSRR endpoint.ports[0].target_port=80"),
            ERR_INVALID, "can't be used with dnsrr mode");
    OK(service("a", "endpoint.ports[0].target_port=80 endpoint.ports[0].source=SOURCE_LOCAL "
                    "endpoint.ports[0].host_ip=192.168.77.11"));
    ck_assert_uint_eq(svc("a")->endpoint->ports[0]->published_port, 30000);
    ck_assert_int_eq(svc("a")->endpoint->ports[0]->source, SKEP__SOURCE_POLICY__SOURCE_LOCAL);
    ck_assert_str_eq(svc("a")->endpoint->ports[0]->host_ip, "192.168.77.11");
    REFUSED(service("b", "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=30000"),
            ERR_INVALID, "port '30000' is already in use by service 'a'");
    REFUSED(service("b", "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=30000 "
                         "endpoint.ports[0].publish_mode=PUBLISH_HOST"),
            ERR_INVALID, "port '30000' is already in use by service 'a'");
    OK(service("h", "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port=30001 "
                    "endpoint.ports[0].publish_mode=PUBLISH_HOST"));
    OK(service("b", "endpoint.ports[0].target_port=1"));
    ck_assert_uint_eq(svc("b")->endpoint->ports[0]->published_port, 30002);
    /* An update that was computed before the allocator wrote does not undo it. */
    OK(service_update("b", "endpoint.ports[0].target_port=1 task.force_update=1"));
    ck_assert_uint_eq(svc("b")->endpoint->ports[0]->published_port, 30002);
}

/* Keys never leave: neither from create nor from get and list. */
TEST(keys_are_kept)
{
    Skep__ObjectGetRequest get = SKEP__OBJECT_GET_REQUEST__INIT;
    Skep__ObjectListRequest list = SKEP__OBJECT_LIST_REQUEST__INIT;

    OK(create("secret", "driver.options[0].key=encrypted"));
    const Skep__NetworkCreateResponse *created =
        (Skep__NetworkCreateResponse *)answer(SKEP__METHOD__METHOD_NETWORK_CREATE, &get);
    ck_assert_str_eq(created->network->id, net("secret")->id);
    ck_assert_uint_eq(created->network->n_keys, 0);
    ck_assert_uint_eq(net("secret")->n_keys, 1);
    get.kind = list.kind = SKEP__KIND__KIND_NETWORK;
    get.ref = (char *)"secret";
    const Skep__ObjectGetResponse *got =
        (Skep__ObjectGetResponse *)answer(SKEP__METHOD__METHOD_OBJECT_GET, &get);
    ck_assert_str_eq(got->object->network->ipam[0]->subnet, "10.176.16.0/20");
    ck_assert_uint_eq(got->object->network->n_keys, 0);
    const Skep__ObjectListResponse *listed =
        (Skep__ObjectListResponse *)answer(SKEP__METHOD__METHOD_OBJECT_LIST, &list);
    ck_assert_uint_eq(listed->n_objects, 5);
    for (size_t i = 0; i < listed->n_objects; i++)
        ck_assert_uint_eq(listed->objects[i]->network->n_keys, 0);
}

/* ---- encrypting all networks ---- */

static int encrypt_networks(bool on)
{
    Skep__ClusterUpdateRequest req = SKEP__CLUSTER_UPDATE_REQUEST__INIT;

    req.spec = control_cluster_defaults(&rig.f.arena);
    req.spec->encrypt_networks = on;
    return change(SKEP__METHOD__METHOD_CLUSTER_UPDATE, &req);
}

TEST(the_setting_encrypts_ingress_and_every_new_overlay)
{
    ck_assert_int_eq(encrypt_networks(true), 0);
    ck_assert_uint_gt(net("ingress")->n_keys, 0);
    const struct id ingress = id_from_str(net("ingress")->id);

    ck_assert_int_eq(encrypt_networks(true), 0);
    ck_assert_str_eq(net("ingress")->id, ingress.s);
    ck_assert_int_eq(create("small", MTU "1300"), 0);
    ck_assert_uint_gt(net("small")->n_keys, 0);
    ck_assert_uint_eq(net("small")->mtu, 1300);
    ck_assert_int_eq(
        create("unwilling", "driver.options[0].key=encrypted driver.options[0].value=false"), 0);
    ck_assert_uint_gt(net("unwilling")->n_keys, 0);
    ck_assert_int_eq(create("local", "driver.name=bridge"), 0);
    ck_assert_uint_eq(net("local")->spec->driver->n_options, 0);

    ck_assert_int_eq(encrypt_networks(false), 0);
    ck_assert_int_eq(create("later", ""), 0);
    ck_assert_uint_eq(net("later")->n_keys, 0);
    ck_assert_uint_gt(net("small")->n_keys, 0);
}

TEST(the_setting_is_refused_while_a_network_is_plain)
{
    ck_assert_int_eq(create("back", ""), 0);
    ck_assert_int_eq(encrypt_networks(true), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(err.message, "deploy again: back"));
    ck_assert_int_eq(rm("back"), 0);
    ck_assert_int_eq(service("web", "endpoint.ports[0].target_port=80"), 0);
    ck_assert_int_eq(encrypt_networks(true), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(err.message, "published ports"));
    ck_assert_int_eq(service_rm("web"), 0);
    ck_assert_int_eq(encrypt_networks(true), 0);
}

/* ---- the ports of networks ---- */

#define PORT "endpoint.ports[0].target_port=1 endpoint.ports[0].published_port="
#define UDP " endpoint.ports[0].protocol=PROTOCOL_UDP"

static int set_encryption_port(uint32_t port, bool move)
{
    Skep__ClusterUpdateRequest req = SKEP__CLUSTER_UPDATE_REQUEST__INIT;

    req.spec = control_cluster_defaults(&rig.f.arena);
    req.spec->encrypt_networks = true;
    req.spec->encryption_port = port;
    req.move_networks = move;
    return change(SKEP__METHOD__METHOD_CLUSTER_UPDATE, &req);
}

TEST(a_port_that_works_on_no_node_cannot_be_published)
{
    ck_assert_int_eq(service("vpn", PORT "51820" UDP), 0);
    ck_assert_int_eq(service("vxlan", PORT "4789" UDP), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(err.message, "4789/udp carries the traffic of network ingress"));
    ck_assert_int_eq(service_update("vpn", PORT "4789" UDP), -ERR_INVALID);
    ck_assert_int_eq(service("tcp", PORT "4789"), 0);
    ck_assert_uint_eq(subject.warning_count, 0);
}

static void expect_warning(int rc, const char *text)
{
    ck_assert_int_eq(rc, 0);
    ck_assert_uint_eq(subject.warning_count, 1);
    ck_assert_ptr_nonnull(strstr(subject.warnings[0], text));
}

TEST(a_service_that_works_in_part_gets_a_warning)
{
    static const char range[] = PORT "51820" UDP " endpoint.ports[1].target_port=2 "
                                     "endpoint.ports[1].published_port=51819 "
                                     "endpoint.ports[1].protocol=PROTOCOL_UDP";

    ck_assert_int_eq(encrypt_networks(true), 0);
    ck_assert_int_eq(create("back", ""), 0);
    expect_warning(service("media", range), "51820/udp carries the traffic of network ingress");
    expect_warning(service_update("media", range), "network ingress");
    expect_warning(service("edge", PORT "51823" UDP " endpoint.ports[0].publish_mode=PUBLISH_HOST"),
                   "network back");
    ck_assert_int_eq(service("vpn", PORT "51821" UDP), -ERR_INVALID);
    Skep__Node *n = fixture_node(&rig.f, "n1", "n1");

    spec_set(&n->base, &rig.f.arena, "description.network.encryption=esp");
    core_rig_add(&rig, n);
    expect_warning(service("vpn", PORT "51821" UDP), "network ingress");
}

TEST(a_tcp_port_of_skep_gets_a_warning)
{
    Skep__Node *n = fixture_node(&rig.f, "n1", "n1");

    spec_set(&n->base, &rig.f.arena, "manager.address=[fd00::1]:3377");
    core_rig_add(&rig, n);
    expect_warning(service("a", PORT "3377"), "3377/tcp is one of Skep's own");
    expect_warning(service_update("a", PORT "3378"), "3378/tcp");
    expect_warning(service("b", PORT "4782"), "4782/tcp");
    ck_assert_int_eq(service("c", PORT "2377"), 0);
    ck_assert_uint_eq(subject.warning_count, 0);
    ck_assert_int_eq(service("d", PORT "3377" UDP), 0);
    ck_assert_uint_eq(subject.warning_count, 0);
}

TEST(a_deployer_is_told_of_no_network_and_no_move)
{
    static const Skep__Grants grants = SKEP__GRANTS__INIT;
    static const struct access deployer = { ACCESS_DEPLOYER, "ci", &grants };

    ck_assert_int_eq(encrypt_networks(true), 0);
    ck_assert_int_eq(create("back", ""), 0);
    caller = &deployer;
    expect_warning(service("edge", PORT "51823" UDP), "of an overlay network");
    ck_assert_ptr_null(strstr(subject.warnings[0], "ctl"));
    ck_assert_int_eq(service("vpn", PORT "51821" UDP), -ERR_INVALID);
    ck_assert_ptr_null(strstr(err.message, "ctl"));
}

TEST(a_stored_conflict_can_be_updated_and_moved_away)
{
    ck_assert_int_eq(encrypt_networks(true), 0);
    ck_assert_int_eq(create("back", ""), 0);
    ck_assert_int_eq(service("vpn", PORT "51900" UDP), 0);
    Skep__Network old = *net("ingress");

    old.encryption_port = 51898;
    core_rig_update(&rig, &old);
    ck_assert_int_eq(service_update("vpn", PORT "51900" UDP " task.container.image=other"), 0);
    ck_assert_int_eq(set_encryption_port(0, true), 0);
    ck_assert_uint_eq(net("ingress")->encryption_port, 51820);
    ck_assert_uint_eq(net("back")->encryption_port, 51823);
}

TEST(networks_follow_the_first_port_only_on_request)
{
    ck_assert_int_eq(encrypt_networks(true), 0);
    ck_assert_int_eq(set_encryption_port(29900, false), -ERR_INVALID);
    ck_assert_int_eq(set_encryption_port(65357, false), -ERR_INVALID);
    ck_assert_int_eq(set_encryption_port(21820, false), 0);
    ck_assert_int_eq(encrypt_networks(true), 0); /* as a client that does not know the setting */
    ck_assert_int_eq(create("back", ""), 0);
    ck_assert_uint_eq(net("back")->encryption_port, 21820);
    ck_assert_uint_eq(net("ingress")->encryption_port, 51820);
    ck_assert_str_eq(net("ingress")->warning, "");
    ck_assert_int_eq(service("vpn", PORT "51820" UDP), -ERR_INVALID);
    ck_assert_int_eq(set_encryption_port(21820, true), 0);
    ck_assert_uint_eq(net("back")->encryption_port, 21820);
    ck_assert_uint_eq(net("ingress")->encryption_port, 21823);
    ck_assert(!net("ingress")->move_requested);
    ck_assert_int_eq(service("vpn", PORT "51820" UDP), 0);
}
