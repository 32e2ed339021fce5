/* How a leader finds out that nodes are there, missed, or gone. */
#include <stdlib.h>
#include <string.h>

#include "common/model/level.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

#define READY SKEP__NODE_STATE__NODE_READY
#define DISCONNECTED SKEP__NODE_STATE__NODE_DISCONNECTED
#define DOWN SKEP__NODE_STATE__NODE_DOWN

enum { TURN_MS = 10000 }; /* between two nodes that become DOWN when many are silent */

static struct dispatcher_rig r;

static void setup(void)
{
    dispatcher_rig_init(&r);
    for (unsigned i = 1; i <= 3; i++) {
        char id[8];

        (void)snprintf(id, sizeof(id), "n%u", i);
        dispatcher_rig_node(&r, id, i);
    }
}

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

static Skep__NodeState state_of(const char *id)
{
    return store_node(r.core.f.s, id)->status->state;
}

/* As for a manager that works all the while; agents that are not silent beat. */
static void run_for(uint64_t ms)
{
    for (uint64_t end_ms = r.core.now_ms + ms; r.core.now_ms < end_ms;) {
        r.core.now_ms = MIN(end_ms, r.core.now_ms + 500);
        r.core.f.wall_ns += 500 * 1000000;
        dispatcher_rig_step(&r);
    }
}

static uint32_t beat(const struct net_agent *a)
{
    struct core_env env = { .store = r.core.f.s,
                            .now_ms = r.core.now_ms,
                            .wall_ns = r.core.f.wall_ns,
                            .prng = &r.core.f.prng };
    struct dispatcher_call c = { .env = &env, .node_id = a->node_id, .address = "10.1.1.1" };
    Skep__HeartbeatRequest req = SKEP__HEARTBEAT_REQUEST__INIT;
    struct err e = { 0 };
    uint32_t ms = 0;

    req.session_id = (char *)(uintptr_t)a->session;
    ck_assert_int_eq(dispatcher_beat(r.d, &c, &req, &ms, &e), 0);
    return ms;
}

FIXTURE(setup, teardown);

/* Between READY and DOWN: since it was last heard, and back with the next sign of life. */
TEST(silent_nodes_are_missed_first)
{
    (void)dispatcher_rig_agent(&r, "n2");
    struct net_agent *a = dispatcher_rig_agent(&r, "n1");
    int64_t heard_ns = r.core.f.wall_ns;

    a->silent = true;
    run_for(9500);
    ck_assert_int_eq(state_of("n1"), READY);
    run_for(500);
    ck_assert_int_eq(state_of("n1"), DISCONNECTED);
    ck_assert_int_eq(store_node(r.core.f.s, "n1")->status->since, heard_ns);
    (void)beat(a);
    run_for(500);
    ck_assert_int_eq(state_of("n1"), READY);
    ck_assert_str_eq(store_node(r.core.f.s, "n1")->status->address, "10.1.1.1");
    run_for(14000);
    ck_assert_int_eq(state_of("n1"), DISCONNECTED);
    run_for(1000);
    ck_assert_int_eq(state_of("n1"), DOWN);
    ck_assert(!dispatcher_session_valid(r.d, "n1", a->session));
}

static uint64_t cut_ms; /* when all hosts at 10.1.1.1 lost their power */

static uint64_t silent_since_cut(void *ctx, const char *address, uint64_t now_ms)
{
    (void)ctx;
    return strcmp(address, "10.1.1.1") == 0 ? now_ms - cut_ms : 0;
}

TEST(without_fast_failover_a_silent_host_has_three_periods)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1");
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__ClusterSpec spec = SKEP__CLUSTER_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;

    spec.no_fast_failover = true;
    annotations.name = (char *)"default";
    spec.annotations = &annotations;
    cluster.id = (char *)"cluster";
    cluster.spec = &spec;
    core_rig_add(&r.core, &cluster);
    (void)dispatcher_rig_agent(&r, "n2");
    (void)dispatcher_rig_agent(&r, "n3");
    run_for(1000);
    a->silent = true;
    cut_ms = r.core.now_ms;
    r.core.host_silent_ms = silent_since_cut;
    run_for(9000);
    ck_assert_int_eq(state_of("n1"), READY);
    run_for(6500);
    ck_assert_int_eq(state_of("n1"), DOWN);
}

/* A host whose kernel answers no more is given up sooner than one that is busy, unless most are
 * silent. */
TEST(hosts_without_power_are_down_soon)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1"), *b = dispatcher_rig_agent(&r, "n2");

    (void)dispatcher_rig_agent(&r, "n3");
    (void)dispatcher_rig_ask_tasks(&r, a);
    (void)dispatcher_rig_ask_tasks(&r, a); /* waits */
    run_for(1000);
    uint64_t token = a->tasks_token;
    a->silent = true;
    cut_ms = r.core.now_ms;
    r.core.host_silent_ms = silent_since_cut;
    run_for(2000);
    ck_assert_uint_gt(a->tasks_token, token); /* asked: the kernel has something to acknowledge */
    ck_assert_int_eq(state_of("n1"), READY);
    run_for(500);
    ck_assert_int_eq(state_of("n1"), DISCONNECTED);
    run_for(2000);
    ck_assert_int_eq(state_of("n1"), DISCONNECTED);
    run_for(500);
    ck_assert_int_eq(state_of("n1"), DOWN);

    a = dispatcher_rig_agent(&r, "n1");
    a->silent = false;
    run_for(1000);
    cut_ms = r.core.now_ms;
    a->silent = b->silent = true;
    run_for(9000);
    ck_assert_int_eq(state_of("n1"), READY);
    run_for(6500);
    ck_assert_int_eq(state_of("n1"), DOWN);
    ck_assert_int_eq(state_of("n3"), READY);
}

/* The former leader's: its node never comes, and its kernel does not answer the new one. */
TEST(the_former_leaders_host_is_down_soon)
{
    (void)dispatcher_rig_agent(&r, "n1");
    cut_ms = r.core.now_ms;
    run_for(2000);
    dispatcher_rig_new_leader(&r);
    r.core.host_silent_ms = silent_since_cut;
    (void)dispatcher_rig_agent(&r, "n2");
    run_for(2500);
    ck_assert_int_eq(state_of("n1"), READY);
    run_for(500);
    ck_assert_int_eq(state_of("n1"), DOWN);
    ck_assert_int_eq(state_of("n2"), READY);
    ck_assert_int_eq(state_of("n3"), READY); /* may be on its way */
}

#define TASK(name) SKEP__TASK_STATE__TASK_##name

/* Adds a running task on n1, and a replacement with these states. */
static void add_replaced(const char *id, uint64_t slot, Skep__TaskState desired,
                         Skep__TaskState state)
{
    Skep__Task *old = fixture_task(&r.core.f, id, "web", slot);
    Skep__Task *next =
        fixture_task(&r.core.f, arena_printf(&r.core.f.arena, "%s2", id), "web", slot);

    old->node_id = (char *)"n1";
    old->status->state = TASK(RUNNING);
    core_rig_add(&r.core, old);
    next->node_id = fixture_str(&r.core.f, state >= TASK(ASSIGNED) ? "n2" : "");
    next->attempt = old->attempt + 1;
    next->desired_state = desired;
    next->status->state = state;
    core_rig_add(&r.core, next);
}

static bool is_wanted(const char *id)
{
    return store_task(r.core.f.s, id)->desired_state == TASK(RUNNING);
}

TEST_LOOP(a_booted_host_returns_without_the_tasks_whose_replacements_start, 0, 2)
{
    dispatcher_rig_service(&r, "web", "", false);
    dispatcher_rig_node_state(&r, "n1", DOWN);
    add_replaced("starting", 1, TASK(RUNNING), TASK(STARTING));
    add_replaced("held", 2, TASK(READY), TASK(READY));
    add_replaced("unplaced", 3, TASK(RUNNING), TASK(PENDING));
    add_replaced("failed", 4, TASK(RUNNING), TASK(FAILED));
    add_replaced("global", 0, TASK(RUNNING), TASK(STARTING));
    r.booted = _i == 1;
    (void)dispatcher_rig_agent(&r, "n1");
    ck_assert_int_eq(state_of("n1"), READY);
    ck_assert_int_eq(is_wanted("starting"), !r.booted);
    ck_assert(is_wanted("held") && is_wanted("unplaced") && is_wanted("failed") &&
              is_wanted("global"));

    add_replaced("moving", 5, TASK(RUNNING), TASK(STARTING)); /* it has started since the boot */
    (void)dispatcher_rig_agent(&r, "n1");
    ck_assert(is_wanted("moving"));
}

TEST_LOOP(nodes_that_fell_silent_together_return_together, 0, 2)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1"), *b = dispatcher_rig_agent(&r, "n2");
    bool both_return = _i == 1;

    (void)dispatcher_rig_agent(&r, "n3");
    a->silent = b->silent = true;
    run_for(20000);
    dispatcher_rig_agent(&r, "n1")->silent = false;
    ck_assert(!dispatcher_rig_ask(&r, a));
    run_for(4000);
    ck_assert_int_eq(state_of("n1"), DOWN);
    ck_assert(a->parked);
    if (both_return)
        dispatcher_rig_agent(&r, "n2")->silent = false;
    ck_assert_int_eq(state_of("n2"), DOWN);
    run_for(both_return ? 1000 : 7000);
    ck_assert_int_eq(state_of("n1"), READY);
    ck_assert_int_eq(state_of("n2"), both_return ? READY : DOWN);
    ck_assert(!a->parked);
    (void)dispatcher_rig_agent(&r, "n2"); /* a latecomer waits for nobody */
    ck_assert_int_eq(state_of("n2"), READY);
}

/* All hosts lose power, and a manager comes back. */
static void boot_cluster(void)
{
    const char *const ids[] = { "n1", "n2", "n3" };

    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        dispatcher_rig_agent(&r, ids[i])->silent = true;
    run_for(500);
    cut_ms = r.core.now_ms;
    dispatcher_rig_new_leader(&r);
    r.core.host_silent_ms = silent_since_cut;
    r.booted = true;
}

TEST(after_a_cluster_boot_hosts_are_awaited_for_a_limited_time)
{
    boot_cluster();
    run_for(20000);
    ck_assert_int_eq(state_of("n1"), DISCONNECTED);
    dispatcher_rig_agent(&r, "n1")->silent = false;
    run_for(20000);
    ck_assert_int_eq(state_of("n2"), DISCONNECTED);
    dispatcher_rig_agent(&r, "n2")->silent = false;
    r.booted = false;
    (void)dispatcher_rig_agent(&r, "n2"); /* its second session says nothing about the cluster */
    run_for(19000);
    ck_assert_int_eq(state_of("n2"), READY);
    ck_assert_int_eq(state_of("n3"), DISCONNECTED);
    run_for(1500 + TURN_MS);
    ck_assert_int_eq(state_of("n3"), DOWN);
}

TEST(one_host_that_kept_running_ends_the_wait)
{
    boot_cluster();
    dispatcher_rig_agent(&r, "n1")->silent = false;
    r.booted = false;
    dispatcher_rig_agent(&r, "n2")->silent = false;
    run_for(5500);
    ck_assert_int_eq(state_of("n3"), DOWN);
}

TEST(a_host_that_fails_after_the_boot_is_not_awaited)
{
    boot_cluster();
    dispatcher_rig_agent(&r, "n1")->silent = false;
    dispatcher_rig_agent(&r, "n2")->silent = false;
    (void)dispatcher_rig_agent(&r, "n3");
    run_for(6000);
    ck_assert_int_eq(state_of("n3"), DOWN);
}

/* Whatever a node asks or says is a sign of life. */
TEST(questions_count_as_heartbeats)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1");

    a->silent = true;
    for (int i = 0; i < 4; i++) {
        run_for(8000);
        a->tasks_token = 0; /* asks for everything */
        ck_assert(dispatcher_rig_ask_tasks(&r, a));
    }
    ck_assert_int_eq(state_of("n1"), READY);
}

/* Nobody is sent to a node that is missed, while its tasks stay and what is established goes on. */
TEST(missed_nodes_leave_the_balancers)
{
    dispatcher_rig_network(&r, "net", 5001);
    dispatcher_rig_service(&r, "web", "net", false);
    dispatcher_rig_task(&r, "web1", "web", "n1", "net");
    dispatcher_rig_task(&r, "web2", "web", "n2", "net");
    struct net_agent *a = dispatcher_rig_agent(&r, "n1"), *b = dispatcher_rig_agent(&r, "n2");
    dispatcher_rig_task_state(&r, "web1", SKEP__TASK_STATE__TASK_RUNNING);
    dispatcher_rig_task_state(&r, "web2", SKEP__TASK_STATE__TASK_RUNNING);
    dispatcher_rig_settle(&r);
    ck_assert_int_eq(dispatcher_rig_endpoint(b, "web1"), SKEP__NETWORK_ENDPOINT__STATE__UP);
    a->silent = true;
    run_for(10500); /* b's question is answered on the way */
    ck_assert_int_eq(dispatcher_rig_endpoint(b, "web1"), SKEP__NETWORK_ENDPOINT__STATE__DRAINING);
    ck_assert_int_eq(dispatcher_rig_endpoint(b, "web2"), SKEP__NETWORK_ENDPOINT__STATE__UP);
    (void)beat(a);
    run_for(500);
    dispatcher_rig_settle(&r);
    ck_assert_int_eq(dispatcher_rig_endpoint(b, "web1"), SKEP__NETWORK_ENDPOINT__STATE__UP);
}

/* Adds so many READY nodes and opens their sessions. */
static void connect_many(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        struct core_env env = { .store = r.core.f.s,
                                .now_ms = r.core.now_ms,
                                .prng = &r.core.f.prng };
        CLEANUP_ARENA struct arena arena = { 0 };
        char id[ID_CHARS + 1];
        struct dispatcher_call c = {
            .env = &env, .node_id = id, .address = "10.1.1.1", .arena = &arena
        };
        Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
        Skep__NodeDescription d = SKEP__NODE_DESCRIPTION__INIT;
        Skep__Resources resources = SKEP__RESOURCES__INIT;
        Skep__SessionResponse answer;
        struct err e = { 0 };

        (void)snprintf(id, sizeof(id), "many%u", i);
        core_rig_add(&r.core, fixture_node(&r.core.f, id, id));
        d.hostname = id;
        d.resources = &resources;
        req.description = &d;
        ck_assert_int_eq(dispatcher_open(r.d, &c, &req, &answer, &e), 0);
    }
}

/* The beats of a few agents are also how these notice soon that the leader is gone. Of many there
 * are as few as the period asks for. */
TEST(few_agents_beat_more_often)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1");
    uint32_t ms = beat(a);

    ck_assert(ms >= 800 && ms <= 1100);
    connect_many(5 * DISPATCHER_BEATS_PER_S);
    ms = beat(a);
    ck_assert(ms >= 5400 && ms <= 6500);
}

/* A manager wakes up ten times a second for beats, however many agents there are. */
TEST(beats_come_together)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1");

    for (unsigned i = 0; i < 20; i++) {
        run_for(37);
        ck_assert_uint_eq((r.core.now_ms + beat(a)) % DISPATCHER_BEAT_SLOT_MS, 0);
    }
}

/* Nodes that were READY have time to find a new leader, and more of it while others are still on
 * their way: thousands need minutes. */
TEST(nobody_is_given_up_while_nodes_return)
{
    for (unsigned i = 4; i <= 13; i++) {
        char id[8];

        (void)snprintf(id, sizeof(id), "n%u", i);
        dispatcher_rig_node(&r, id, i);
    }
    dispatcher_rig_new_leader(&r);
    for (unsigned i = 2; i <= 13; i++) {
        char id[8];

        run_for(4000);
        ck_assert_int_eq(state_of("n1"), READY);
        (void)snprintf(id, sizeof(id), "n%u", i);
        (void)dispatcher_rig_agent(&r, id);
    }
    run_for(6000);
    ck_assert_int_eq(state_of("n1"), DOWN);
    ck_assert_int_eq(state_of("n2"), READY);

    dispatcher_rig_new_leader(&r);
    (void)dispatcher_rig_agent(&r, "n2");
    run_for(9500);
    ck_assert_int_eq(state_of("n3"), READY);
    run_for(1000);
    ck_assert_int_eq(state_of("n3"), DISCONNECTED);
    run_for(5000 + 11 * TURN_MS);
    ck_assert_int_eq(state_of("n3"), DOWN);
}

/* An agent that a busy leader has turned away may need more than a period for its next attempt. */
TEST(the_last_of_thousands_has_the_whole_time)
{
    dispatcher_rig_new_leader(&r);
    run_for(9000);
    ck_assert_uint_eq(dispatcher_return_ms(r.core.f.s), 0);
    connect_many(2 * DISPATCHER_RETURNS_PER_S - 3);
    ck_assert_uint_eq(dispatcher_return_ms(r.core.f.s), 2000);
    Skep__Node *drained = fixture_node(&r.core.f, "n1", "n1"); /* it need not wait for its turn */

    drained->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    core_rig_update(&r.core, drained);
    run_for(2 * 2000 + 13000);
    ck_assert_int_eq(state_of("n1"), DISCONNECTED);
    run_for(3500);
    ck_assert_int_eq(state_of("n1"), DOWN);
}

/* Agents whose network records are right are sent nothing by the next leader, only what changes
 * afterwards. Whoever missed something gets everything. */
TEST(another_leader_goes_on)
{
    dispatcher_rig_network(&r, "net", 5001);
    dispatcher_rig_service(&r, "web", "net", false);
    dispatcher_rig_task(&r, "web1", "web", "n1", "net");
    dispatcher_rig_task(&r, "web2", "web", "n2", "net");
    struct net_agent *a = dispatcher_rig_agent(&r, "n1"), *b = dispatcher_rig_agent(&r, "n2");
    dispatcher_rig_settle(&r);
    size_t of_a = a->mirror.taken, of_b = b->mirror.taken;
    dispatcher_rig_new_leader(&r);
    (void)dispatcher_rig_agent(&r, "n1");
    dispatcher_rig_settle(&r);
    ck_assert_uint_eq(a->mirror.taken, of_a);
    dispatcher_rig_task_state(&r, "web1", SKEP__TASK_STATE__TASK_RUNNING);
    dispatcher_rig_settle(&r);
    ck_assert_uint_eq(a->mirror.taken, of_a + 1);
    (void)dispatcher_rig_agent(&r, "n2");
    dispatcher_rig_settle(&r);
    ck_assert_uint_eq(b->mirror.taken, 2 * of_b);
    ck_assert_int_eq(dispatcher_rig_endpoint(b, "web1"), SKEP__NETWORK_ENDPOINT__STATE__UP);
}

/* Agents hear of new managers in the answer to a heartbeat, for which they are asked at once. */
TEST(agents_are_told_of_managers)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1"), *b = dispatcher_rig_agent(&r, "n2");
    uint64_t token;

    dispatcher_rig_settle(&r);
    ck_assert(dispatcher_managers_told(r.d));
    token = a->tasks_token;
    a->silent = b->silent = true;
    dispatcher_managers_changed(r.d);
    ck_assert(!dispatcher_managers_told(r.d));
    dispatcher_rig_step(&r);
    ck_assert_uint_gt(a->tasks_token, token); /* its question was answered: beat now */
    (void)beat(a);
    ck_assert(!dispatcher_managers_told(r.d));
    (void)beat(b);
    ck_assert(dispatcher_managers_told(r.d));
    dispatcher_managers_changed(r.d);
    (void)beat(a);
    run_for(9000);
    (void)beat(a);
    ck_assert(!dispatcher_managers_told(r.d));
    run_for(1500); /* whoever is missed does not count */
    ck_assert(dispatcher_managers_told(r.d));
}

static int open_with(const char *id, const char *hostname, Skep__FloatingReport *floating)
{
    struct core_env env = { .store = r.core.f.s,
                            .now_ms = r.core.now_ms,
                            .wall_ns = r.core.f.wall_ns,
                            .prng = &r.core.f.prng };
    CLEANUP_ARENA struct arena arena = { 0 };
    struct dispatcher_call c = {
        .env = &env, .node_id = id, .address = "10.1.1.1", .arena = &arena
    };
    Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
    Skep__NodeDescription d = SKEP__NODE_DESCRIPTION__INIT;
    Skep__Resources resources = SKEP__RESOURCES__INIT;
    Skep__SessionResponse answer;
    struct err e = { 0 };

    d.hostname = (char *)(uintptr_t)hostname;
    d.floating = floating;
    d.resources = &resources;
    req.description = &d;
    return dispatcher_open(r.d, &c, &req, &answer, &e);
}

static int open_of(const char *id, const char *hostname)
{
    return open_with(id, hostname, NULL);
}

TEST_LOOP(a_new_agent_keeps_its_report_only_while_an_address_floats, 0, 2)
{
    Skep__Cluster *cluster = fixture_cluster(&r.core.f, "c");
    Skep__FloatingSettings settings = SKEP__FLOATING_SETTINGS__INIT;
    Skep__FloatingReport told = SKEP__FLOATING_REPORT__INIT, fresh = told;
    char *address = (char *)"192.0.2.50";

    settings.n_addresses = told.n_own_addresses = 1;
    settings.addresses = told.own_addresses = &address;
    told.assigned = true;
    cluster->feature_level = LEVEL_6;
    cluster->spec->floating = _i == 1 ? &settings : NULL;
    core_rig_add(&r.core, cluster);
    ck_assert_int_eq(open_with("n1", "n1", &told), 0);
    run_for(500);
    ck_assert_ptr_nonnull(store_node(r.core.f.s, "n1")->description->floating);
    ck_assert_int_eq(open_with("n1", "n1", &fresh), 0);
    run_for(500);
    const Skep__FloatingReport *stored = store_node(r.core.f.s, "n1")->description->floating;

    ck_assert_uint_eq(stored != NULL ? stored->n_own_addresses : 0, _i);
}

/* Who leaves on purpose is not waited for, does not come back by itself, and makes room for the
 * same host when that joins again. */
TEST(nodes_leave_for_good)
{
    struct net_agent *a = dispatcher_rig_agent(&r, "n1");

    a->silent = true;
    dispatcher_left(r.d, "n1");
    ck_assert_int_eq(open_of("n1", "n1"), -ERR_PERMISSION); /* its agent does not know yet */
    run_for(500);
    ck_assert_int_eq(state_of("n1"), DOWN);
    ck_assert_str_eq(store_node(r.core.f.s, "n1")->status->message, "left the swarm");
    ck_assert_int_eq(open_of("n1", "n1"), -ERR_PERMISSION);

    for (int i = 0; i < 2; i++) {
        Skep__Node *fresh = fixture_node(&r.core.f, i == 0 ? "x1" : "x2", "");

        fresh->description = NULL;
        core_rig_add(&r.core, fresh);
    }
    ck_assert_int_eq(open_of("x1", "n2"), 0);
    run_for(500);
    ck_assert_ptr_nonnull(store_node(r.core.f.s, "n1"));
    ck_assert_ptr_nonnull(store_node(r.core.f.s, "n2")); /* is there, or lost: not ours to remove */
    dispatcher_rig_new_leader(&r);                       /* knows, too, who has left */
    ck_assert_int_eq(open_of("x2", "n1"), 0);
    run_for(500);
    ck_assert_ptr_null(store_node(r.core.f.s, "n1"));
}
