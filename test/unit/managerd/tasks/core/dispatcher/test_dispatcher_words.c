/* What a worker says of itself and of its tasks: cleaned, limited, and not believed everything. */
#include <stdlib.h>
#include <string.h>

#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

static struct dispatcher_rig r;
static struct net_agent *agent;

static void setup(void)
{
    dispatcher_rig_init(&r);
    dispatcher_rig_node(&r, "n1", 1);
    dispatcher_rig_node(&r, "n2", 2);
    dispatcher_rig_service(&r, "web", "", false);
    dispatcher_rig_task(&r, "web1", "web", "n1", "");
    agent = dispatcher_rig_agent(&r, "n1");
}

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

static struct core_env env(void)
{
    return (struct core_env){ .store = r.core.f.s,
                              .now_ms = r.core.now_ms,
                              .wall_ns = r.core.f.wall_ns,
                              .prng = &r.core.f.prng };
}

static void run_for(uint64_t ms)
{
    for (uint64_t end_ms = r.core.now_ms + ms; r.core.now_ms < end_ms;) {
        r.core.now_ms = MIN(end_ms, r.core.now_ms + 500);
        dispatcher_rig_step(&r);
    }
}

/* A beat with the node's present description, changed by edit. */
static void describe(void (*edit)(Skep__NodeDescription *d, const char *with), const char *with)
{
    struct core_env e = env();
    struct dispatcher_call c = { .env = &e, .node_id = "n1", .address = "10.1.1.1" };
    Skep__NodeDescription d = *store_node(r.core.f.s, "n1")->description;
    Skep__NodeNetwork network = *d.network;
    Skep__HeartbeatRequest req = SKEP__HEARTBEAT_REQUEST__INIT;
    struct err error = { 0 };
    uint32_t ms;

    d.network = &network;
    edit(&d, with);
    req.session_id = agent->session;
    req.description = &d;
    ck_assert_int_eq(dispatcher_beat(r.d, &c, &req, &ms, &error), 0);
    (void)core_rig_run(&r.core);
}

static void set_degraded(Skep__NodeDescription *d, const char *with)
{
    d->degraded = (char *)(uintptr_t)with;
}

static void set_address(Skep__NodeDescription *d, const char *with)
{
    d->network->data_path_address = (char *)(uintptr_t)with;
}

static const Skep__Node *node(const char *id)
{
    return store_node(r.core.f.s, id);
}

FIXTURE(setup, teardown);

/* Every manager writes a description into its log. Of one that changes all the time they write the
 * newest, now and then. */
TEST(descriptions_have_a_rate)
{
    static char text[100001];
    struct dispatcher_limits limits;
    uint64_t writes = 0, version = node("n1")->meta->version;

    for (int i = 0; i < 100; i++) {
        memset(text, 'a' + i % 20, sizeof(text) - 1);
        text[0] = (char)('0' + i / 20);
        describe(set_degraded, text);
        writes += node("n1")->meta->version != version;
        version = node("n1")->meta->version;
    }
    ck_assert_uint_le(writes, DISPATCHER_DESCRIPTIONS_BYTES / 100000 + 1);
    dispatcher_limits(r.d, &limits);
    ck_assert_uint_eq(limits.descriptions, 100 - writes);
    ck_assert_str_ne(node("n1")->description->degraded, text);
    run_for(200 * 1000); /* at 1 KiB a second */
    ck_assert_str_eq(node("n1")->description->degraded, text);
    ck_assert_int_eq(node("n1")->status->state, SKEP__NODE_STATE__NODE_READY);
}

static int report(const char *text, Skep__TaskState state)
{
    struct core_env e = env();
    int call;
    struct dispatcher_call c = { .env = &e, .node_id = "n1", .call = &call };
    Skep__TaskStatusRequest req = SKEP__TASK_STATUS_REQUEST__INIT;
    Skep__TaskStatusUpdate update = SKEP__TASK_STATUS_UPDATE__INIT, *updates = &update;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    struct err error = { 0 };

    status.state = state;
    status.message = (char *)(uintptr_t)text;
    update.task_id = (char *)(uintptr_t) "web1";
    update.status = &status;
    req.session_id = agent->session;
    req.n_updates = 1;
    req.updates = &updates;
    int rc = dispatcher_report(r.d, &c, &req, &error);
    dispatcher_rig_step(&r);
    return rc;
}

/* What a task comes to is always taken; what is said of it meanwhile has a rate. */
TEST(texts_have_a_rate)
{
    struct dispatcher_limits limits;
    static char text[10001];
    int taken = 0;

    memset(text, 'x', sizeof(text) - 1);
    ck_assert_int_eq(report("", SKEP__TASK_STATE__TASK_STARTING), 0);
    for (int i = 0; i < 1000; i++)
        taken += report(text, SKEP__TASK_STATE__TASK_STARTING) == 0;
    ck_assert_int_le(taken, DISPATCHER_TEXTS_BYTES / 10000 + 1);
    ck_assert_int_eq(report(text, SKEP__TASK_STATE__TASK_STARTING), -ERR_BUSY);
    dispatcher_limits(r.d, &limits);
    ck_assert_uint_eq(limits.texts, 1001 - (unsigned)taken);
    ck_assert_int_eq(report("", SKEP__TASK_STATE__TASK_RUNNING), 0);
    run_for(10000);
    ck_assert_int_eq(report("new", SKEP__TASK_STATE__TASK_RUNNING), 0);
    ck_assert_str_eq(store_task(r.core.f.s, "web1")->status->message, "new");
}

/* An operator reads them in a terminal. */
TEST(texts_are_only_text)
{
    ck_assert_int_eq(
        report("a\x1b]0;b\a\x1b[2J\nc\x7f\xc2\x9b\xc3\xa4", SKEP__TASK_STATE__TASK_STARTING), 0);
    ck_assert_str_eq(store_task(r.core.f.s, "web1")->status->message, "a ]0;b  [2J c   \xc3\xa4");
}

/* n1's data path address is 10.77.0.1 from the beginning; managers see it as 10.1.1.1. */
static const struct address_case {
    const char *why, *says, *others_route, *want;
} addresses[] = {
    { "none: as the managers see it", "", "", "" },
    { "the address that they see", "10.1.1.1", "", "10.1.1.1" },
    { "one of a network that another node has, too", "192.168.7.1", "192.168.7.0/24",
      "192.168.7.1" },
    { "anybody's", "198.51.100.1", "192.168.7.0/24", "10.77.0.1" },
    { "anybody's, where half the world is one route", "198.51.100.1", "128.0.0.0/1", "10.77.0.1" },
    { "another node's", "10.77.0.2", "10.77.0.0/24", "10.77.0.1" },
};

TEST_LOOP(nobody_chooses_where_others_send, 0, ARRAY_LEN(addresses))
{
    const struct address_case *c = &addresses[_i];
    char *routes = (char *)(uintptr_t)c->others_route;
    Skep__Node *other = fixture_edit(&r.core.f, SKEP__KIND__KIND_NODE, "n2");

    other->description->network->n_routes = c->others_route[0] != '\0';
    other->description->network->routes = &routes;
    core_rig_update(&r.core, other);
    describe(set_address, c->says);
    ck_assert_msg(strcmp(node("n1")->description->network->data_path_address, c->want) == 0, "%s",
                  c->why);
    ck_assert_msg((node("n1")->status->message[0] != '\0') == (strcmp(c->says, c->want) != 0),
                  "%s: %s", c->why, node("n1")->status->message);
}

/* It was right, only too early: its network is there now. */
TEST(refused_addresses_are_tried_again)
{
    char net[] = "192.168.7.0/24", *routes = net;

    describe(set_address, "192.168.7.1");
    ck_assert_str_eq(node("n1")->description->network->data_path_address, "10.77.0.1");
    Skep__Node *other = fixture_edit(&r.core.f, SKEP__KIND__KIND_NODE, "n2");
    other->description->network->n_routes = 1;
    other->description->network->routes = &routes;
    core_rig_update(&r.core, other);
    run_for(6000);
    ck_assert_str_eq(node("n1")->description->network->data_path_address, "192.168.7.1");
    ck_assert_str_eq(node("n1")->status->message, "");
}
