/* Containers that people run in attachable networks, as managers see them: who may, what the store
 * has of them, and that others find them by name. */
#include <stdlib.h>
#include <string.h>

#include "managerd/store/levels.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

#define BACK "net00000000000000000000ba"
#define CLOSED "net00000000000000000000cl"
#define OTHER "net00000000000000000000ot"
#define LOOK "task000000000000000000001"

static struct dispatcher_rig r;
static struct net_agent *n1, *n2;
static struct arena arena;
static struct core_env env;
static struct err e;
static const char *second; /* network of `look`; NULL: it has only one */

static void network(const char *id, uint32_t vni, bool attachable)
{
    Skep__Network *n = dispatcher_rig_network(&r, id, vni);
    Skep__IpamConfig *ipam = ARENA_NEW(&r.core.f.arena, Skep__IpamConfig);

    skep__ipam_config__init(ipam);
    ipam->subnet = (char *)"10.1.0.0/24";
    n->ipam = arena_array(&r.core.f.arena, 1, sizeof(ipam));
    n->ipam[0] = ipam;
    n->n_ipam = 1;
    n->spec->attachable = attachable;
    core_rig_update(&r.core, n);
}

static void setup(void)
{
    dispatcher_rig_init(&r);
    core_rig_add(&r.core, fixture_cluster(&r.core.f, "c1"));
    store_tx_raise(r.core.f.tx, LEVEL_3);
    core_rig_apply(&r.core);
    dispatcher_rig_node(&r, "n1", 1);
    dispatcher_rig_node(&r, "n2", 2);
    network(BACK, 4097, true);
    network(CLOSED, 4098, false);
    dispatcher_rig_service(&r, "web", BACK, false);
    dispatcher_rig_task(&r, "web1", "web", "n2", BACK);
    n1 = dispatcher_rig_agent(&r, "n1");
    n2 = dispatcher_rig_agent(&r, "n2");
    e = (struct err){ 0 };
}

static void teardown(void)
{
    arena_deinit(&arena);
    dispatcher_rig_deinit(&r);
}

static struct dispatcher_call call_of(const struct net_agent *a)
{
    env = (struct core_env){ .store = r.core.f.s,
                             .now_ms = r.core.now_ms,
                             .wall_ns = r.core.f.wall_ns,
                             .prng = &r.core.f.prng };
    return (struct dispatcher_call){
        .env = &env, .node_id = a->node_id, .address = "10.77.0.1", .arena = &arena
    };
}

/* The container `look` runs on a's node, in this network; NULL: none does. */
static int tell(struct net_agent *a, const char *network_id, Skep__AttachResponse *ret)
{
    static char *aliases[] = { (char *)"eyes" };
    static Skep__NetworkAttachment at, more, *networks[] = { &at, &more };
    static Skep__AttachedContainer c, *containers[] = { &c };
    Skep__AttachRequest req = SKEP__ATTACH_REQUEST__INIT;
    struct dispatcher_call call = call_of(a);

    skep__network_attachment__init(&at);
    skep__attached_container__init(&c);
    skep__network_attachment__init(&more);
    more.network_id = (char *)second;
    at.network_id = (char *)network_id;
    at.aliases = aliases;
    at.n_aliases = 1;
    c.task_id = (char *)LOOK;
    c.container_id = (char *)"0123456789abcdef";
    c.name = (char *)"look";
    c.networks = networks;
    c.n_networks = second != NULL ? 2 : 1;
    req.session_id = a->session;
    req.containers = containers;
    req.n_containers = network_id != NULL;
    int rc = dispatcher_attach(r.d, &call, &req, r.core.f.tx, &e);
    if (rc < 0)
        return rc;
    core_rig_apply(&r.core);
    call = call_of(a);
    dispatcher_attached(&call, &req, ret);
    return 0;
}

/* What the allocator does. */
static void give_address(void)
{
    static char *addresses[] = { (char *)"10.1.0.9/24" };
    Skep__Task *t = fixture_edit(&r.core.f, SKEP__KIND__KIND_TASK, LOOK);

    t->networks[0]->addresses = addresses;
    t->networks[0]->n_addresses = 1;
    t->status->state = SKEP__TASK_STATE__TASK_RUNNING;
    core_rig_update(&r.core, t);
}

FIXTURE(setup, teardown);

TEST(others_find_it_until_it_is_gone)
{
    Skep__AttachResponse answer;

    ck_assert_int_eq(tell(n1, BACK, &answer), 0);
    ck_assert_uint_eq(answer.containers[0]->n_networks, 0);
    ck_assert_str_eq(answer.containers[0]->error, "");
    give_address();
    ck_assert_int_eq(tell(n1, BACK, &answer), 0); /* changes nothing */
    ck_assert_str_eq(answer.containers[0]->networks[0]->addresses[0], "10.1.0.9/24");
    dispatcher_rig_settle(&r);
    const Skep__NetworkRecord *record =
        net_mirror_find(&n2->mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, LOOK);
    ck_assert_ptr_nonnull(record);
    ck_assert_str_eq(record->endpoint->name, "look");
    ck_assert_str_eq(record->endpoint->hostname, "0123456789ab");
    ck_assert_str_eq(record->endpoint->networks[0]->aliases[0], "eyes");
    ck_assert_int_eq(record->endpoint->state, SKEP__NETWORK_ENDPOINT__STATE__UP);
    ck_assert_int_eq(dispatcher_rig_endpoint(n1, "web1"), SKEP__NETWORK_ENDPOINT__STATE__STARTING);
    ck_assert_int_eq(dispatcher_rig_told(n1, LOOK), -1); /* not its agent's to run */
    ck_assert_int_eq(tell(n1, NULL, &answer), 0);
    dispatcher_rig_settle(&r);
    ck_assert_ptr_null(store_task(r.core.f.s, LOOK));
    ck_assert_int_eq(dispatcher_rig_endpoint(n2, LOOK), -1);
    ck_assert_int_eq(dispatcher_rig_endpoint(n1, "web1"), -1); /* n1 has no part in it any more */
}

/* A node that was given up comes back with its containers. */
TEST(it_begins_anew_after_its_end)
{
    Skep__AttachResponse answer;

    ck_assert_int_eq(tell(n1, BACK, &answer), 0);
    core_rig_delta(&r.core, LOOK, 0, SKEP__TASK_STATE__TASK_ORPHANED);
    ck_assert_int_eq(tell(n1, BACK, &answer), 0);
    ck_assert_int_eq(store_task(r.core.f.s, LOOK)->status->state, SKEP__TASK_STATE__TASK_NEW);
    ck_assert_int_eq(tell(n2, NULL, &answer), 0); /* another node's words */
    ck_assert_ptr_nonnull(store_task(r.core.f.s, LOOK));
}

/* Nobody on a host that has left the swarm says any more that its containers are gone. */
TEST(it_goes_with_its_host)
{
    Skep__AttachResponse answer;

    ck_assert_int_eq(tell(n1, BACK, &answer), 0);
    give_address();
    n1->silent = true;
    dispatcher_left(r.d, n1->node_id);
    dispatcher_rig_settle(&r);
    ck_assert_ptr_null(store_task(r.core.f.s, LOOK));
}

/* A container that runs joins another network, and keeps its address in the first. */
TEST(it_joins_another_network)
{
    Skep__AttachResponse answer;

    network(OTHER, 4099, true);
    ck_assert_int_eq(tell(n1, BACK, &answer), 0);
    give_address();
    second = OTHER;
    ck_assert_int_eq(tell(n1, BACK, &answer), 0);
    second = NULL;
    const Skep__Task *t = store_task(r.core.f.s, LOOK);
    ck_assert_int_eq(t->status->state, SKEP__TASK_STATE__TASK_NEW); /* the allocator's again */
    ck_assert_uint_eq(t->n_networks, 2);
    ck_assert_str_eq(t->networks[0]->addresses[0], "10.1.0.9");
    ck_assert_uint_eq(t->networks[1]->n_addresses, 0);
}

static int ask(const char *name)
{
    char *names[] = { (char *)name };
    Skep__AttachableRequest req = SKEP__ATTACHABLE_REQUEST__INIT;
    Skep__AttachableResponse answer;
    struct dispatcher_call call = call_of(n1);

    req.networks = names;
    req.n_networks = 1;
    int rc = dispatcher_attachable(&call, &req, &answer, &e);
    if (rc == 0)
        ck_assert_str_eq(answer.networks[0]->id, BACK);
    return rc;
}

TEST(only_attachable_networks)
{
    Skep__AttachResponse answer;

    ck_assert_int_eq(ask("net-" BACK), 0);
    ck_assert_int_eq(ask(BACK), 0);
    ck_assert_int_eq(ask("nothing"), -ERR_NOT_FOUND);
    ck_assert_str_eq(e.message, "network nothing not found");
    ck_assert_int_eq(ask("net-" CLOSED), -ERR_PERMISSION);
    ck_assert_ptr_nonnull(strstr(e.message, "not manually attachable"));
    ck_assert_int_eq(tell(n1, CLOSED, &answer), 0);
    ck_assert_ptr_null(store_task(r.core.f.s, LOOK));
    ck_assert_ptr_nonnull(strstr(answer.containers[0]->error, "not manually attachable"));
}
