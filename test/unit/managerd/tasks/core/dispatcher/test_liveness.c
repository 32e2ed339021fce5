/* Tests failure detection under a late leader, and when many nodes fall silent at once. */
#include <stdio.h>
#include <string.h>

#include "managerd/model/lag.h"
#include "managerd/tasks/core/dispatcher/load.h"
#include "test/lib/dispatcher_rig.h"
#include "test/lib/unit.h"

#define READY SKEP__NODE_STATE__NODE_READY
#define DISCONNECTED SKEP__NODE_STATE__NODE_DISCONNECTED
#define DOWN SKEP__NODE_STATE__NODE_DOWN

enum { NODES = 9, STEP_MS = 100 };

static struct dispatcher_rig r;

static void add_agents(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char id[16];

        (void)snprintf(id, sizeof(id), "n%u", (unsigned)r.agent_count);
        dispatcher_rig_node(&r, id, (unsigned)r.agent_count + 1);
        (void)dispatcher_rig_agent(&r, id);
    }
}

static void setup(void)
{
    dispatcher_rig_init(&r);
    add_agents(NODES);
}

static void teardown(void)
{
    dispatcher_rig_deinit(&r);
}

FIXTURE(setup, teardown);

static void jump(uint64_t ms)
{
    r.core.now_ms += ms;
    r.core.f.wall_ns += (int64_t)ms * 1000000;
}

static void run_for(uint64_t ms)
{
    for (uint64_t i = 0; i < ms / STEP_MS; i++) {
        jump(STEP_MS);
        dispatcher_rig_step(&r);
    }
}

static size_t count_of(Skep__NodeState state)
{
    size_t count = 0;

    for (size_t i = 0; i < r.agent_count; i++)
        count += store_node(r.core.f.s, r.agents[i].node_id)->status->state == state;
    return count;
}

/* Makes the first agents silent, and lets the others beat. */
static void silence(size_t count)
{
    for (size_t i = 0; i < r.agent_count; i++)
        r.agents[i].silent = i < count;
}

static uint64_t without_power(void *ctx, const char *address, uint64_t now_ms)
{
    (void)ctx, (void)address;
    return now_ms;
}

static void elect(void)
{
    dispatcher_rig_new_leader(&r);
    for (size_t i = 0; i < r.agent_count; i++) {
        const struct net_agent a = r.agents[i];

        if (!a.silent)
            (void)dispatcher_rig_agent(&r, a.node_id);
    }
}

static struct dispatcher_call call_of_n0(void)
{
    static struct core_env env;

    env = (struct core_env){ .store = r.core.f.s,
                             .now_ms = r.core.now_ms,
                             .prng = &r.core.f.prng,
                             .unread_ms = r.core.unread_ms };
    return (struct dispatcher_call){
        .env = &env, .node_id = "n0", .address = "10.1.1.1", .arena = &r.core.f.arena, .call = &r
    };
}

/* ---- a late leader ---- */

TEST_LOOP(waiting_for_the_leader_is_not_silence, 0, 4)
{
    uint64_t *lag_ms = _i % 2 == 0 ? &r.core.unread_ms : &r.core.handshake_wait_ms;

    silence(1);
    if (_i >= 2)
        elect();
    *lag_ms = 20000;
    run_for(60000);
    ck_assert(dispatcher_load(r.d).overloaded);
    ck_assert_uint_eq(dispatcher_load(r.d).lag_ms, _i % 2 == 0 ? 20000 : 5000);
    for (; *lag_ms > 0; *lag_ms -= 500)
        run_for(STEP_MS);
    run_for(3000);
    ck_assert_uint_eq(count_of(READY), NODES);
    run_for(15000);
    ck_assert_uint_eq(count_of(DOWN), 1);
    ck_assert(!dispatcher_load(r.d).overloaded);
}

TEST_LOOP(a_dead_host_is_down_under_permanent_lag, 0, 2)
{
    silence(1);
    r.core.unread_ms = 5000;
    r.core.host_silent_ms = _i == 0 ? without_power : NULL;
    run_for(_i == 0 ? 56000 : 156000);
    ck_assert_uint_eq(count_of(DOWN), 1);
}

TEST_LOOP(a_flood_of_handshakes_hides_a_dead_agent_for_a_limited_time, 0, 2)
{
    silence(1);
    if (_i == 1)
        elect();
    r.core.handshake_wait_ms = 3600000;
    run_for(156000);
    ck_assert_uint_eq(count_of(DOWN), 1);
}

TEST(a_dead_host_is_down_under_permanent_pauses)
{
    silence(1);
    for (int i = 0; i < 32; i++) {
        jump(3000);
        dispatcher_rig_step(&r);
    }
    ck_assert_uint_eq(count_of(DOWN), 1);
}

TEST(a_flood_of_handshakes_does_not_hide_a_power_loss)
{
    r.core.handshake_wait_ms = 9000;
    r.core.host_silent_ms = without_power;
    silence(1);
    run_for(5200);
    ck_assert_uint_eq(count_of(DOWN), 1);
}

TEST(a_rival_waits_until_the_holders_answer_could_be_read)
{
    Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
    Skep__SessionResponse answer;

    req.description = store_node(r.core.f.s, "n1")->description;
    req.boot_id = (char *)"another";
    silence(1);
    r.core.unread_ms = 10000;
    for (int i = 0; i < 3; i++) {
        struct dispatcher_call c = call_of_n0();

        ck_assert_int_eq(dispatcher_open(r.d, &c, &req, &answer, NULL), i < 2 ? -ERR_BUSY : 0);
        if (i == 1)
            r.core.unread_ms = 0;
        run_for(5000);
    }
}

/* Lets n0 time out while no transaction can be stored, and then sends a heartbeat in its name. */
static void beat_before_down_is_stored(char *session_id)
{
    Skep__HeartbeatRequest req = SKEP__HEARTBEAT_REQUEST__INIT;
    uint32_t beat_ms = 0;

    run_for(14500);
    jump(1000);
    (void)core_rig_decide(&r.core);
    store_tx_clear(r.core.f.tx);
    dispatcher_ops.on_result(r.d, -ERR_BUSY);
    struct dispatcher_call c = call_of_n0();

    req.session_id = session_id;
    ck_assert_int_eq(dispatcher_beat(r.d, &c, &req, &beat_ms, NULL), -ERR_STALE);
}

TEST(a_waiting_down_mark_is_withdrawn_once)
{
    silence(1);
    beat_before_down_is_stored(r.agents[0].session);
    beat_before_down_is_stored(r.agents[0].session);
    ck_assert_uint_eq(count_of(DOWN), 0);
    run_for(STEP_MS);
    ck_assert_uint_eq(count_of(DOWN), 1);
}

TEST(a_wrong_session_id_is_no_sign_of_life)
{
    silence(1);
    beat_before_down_is_stored((char *)"garbage");
    run_for(STEP_MS);
    ck_assert_uint_eq(count_of(DOWN), 1);
}

TEST(a_report_that_is_not_stored_holds_deadlines_back)
{
    Skep__TaskStatusRequest req = SKEP__TASK_STATUS_REQUEST__INIT;
    struct dispatcher_call c = call_of_n0();
    int64_t since_ms = (int64_t)r.core.now_ms;

    req.session_id = r.agents[0].session;
    ck_assert_int_ge(dispatcher_report(r.d, &c, &req, NULL), 0);
    jump(1500);
    ck_assert_uint_eq(lag_counted_ms(dispatcher_note_lag(r.d, call_of_n0().env), since_ms), 0);
}

TEST(an_hour_of_lag_in_small_steps_adds_up)
{
    enum { HOUR_MS = 3600000, BEHIND_MS = 10 * LAG_ROUND_MS };
    struct lag lag;

    lag_init(&lag, 0);
    for (uint64_t now_ms = 0; now_ms <= HOUR_MS + BEHIND_MS; now_ms += 5)
        lag_note(&lag, now_ms, BEHIND_MS);
    for (int64_t age_ms = HOUR_MS; age_ms > 10000; age_ms /= 2) {
        ck_assert_uint_le(lag_counted_ms(&lag, HOUR_MS - age_ms), age_ms / 10 + 1);
        ck_assert_uint_ge(lag_counted_ms(&lag, HOUR_MS - age_ms), age_ms / 13);
    }
}

/* ---- many silent nodes ---- */

TEST_LOOP(up_to_a_third_of_the_hosts_is_down_at_once, 1, 4)
{
    r.core.host_silent_ms = without_power;
    silence((size_t)_i);
    run_for(5200);
    ck_assert_uint_eq(count_of(DOWN), _i);
}

TEST_LOOP(more_than_a_third_is_given_up_one_by_one, 0, 3)
{
    silence(4);
    if (_i == 1)
        r.core.host_silent_ms = without_power;
    if (_i == 2)
        elect();
    run_for(20000);
    for (size_t down = 0; down <= 4; down++) {
        ck_assert_uint_eq(count_of(DOWN), down);
        ck_assert_uint_eq(dispatcher_load(r.d).silent_nodes, 4 - down);
        run_for(10000);
    }
    silence(5);
    run_for(15200);
    ck_assert_uint_eq(count_of(DOWN), 5);
}

TEST(the_first_to_time_out_wait_for_the_size_of_the_outage)
{
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__ClusterSpec spec = SKEP__CLUSTER_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;

    /* Agents then beat once per period, as they do in a large cluster. */
    spec.heartbeat_period = 1000000000;
    annotations.name = (char *)"default";
    spec.annotations = &annotations;
    cluster.id = (char *)"cluster";
    cluster.spec = &spec;
    core_rig_add(&r.core, &cluster);
    run_for(1000);
    r.core.host_silent_ms = without_power;
    silence(3);
    run_for(500);
    silence(NODES);
    jump(1150);
    run_for(2000);
    ck_assert_uint_eq(count_of(DISCONNECTED), NODES);
}

TEST(a_new_leader_keeps_the_limit)
{
    silence(4);
    run_for(40000);
    elect();
    run_for(20000);
    ck_assert_uint_eq(count_of(DOWN), 2);
    run_for(10000);
    ck_assert_uint_eq(count_of(DOWN), 3);
}

TEST(a_short_outage_leaves_tasks_and_balancers_alone)
{
    dispatcher_rig_network(&r, "net", 5001);
    dispatcher_rig_service(&r, "web", "net", false);
    dispatcher_rig_task(&r, "web1", "web", "n0", "net");
    dispatcher_rig_task(&r, "web2", "web", "n8", "net");
    dispatcher_rig_task_state(&r, "web1", SKEP__TASK_STATE__TASK_RUNNING);
    dispatcher_rig_settle(&r);
    silence(8);
    run_for(9000);
    int64_t assigned_ns = r.core.f.wall_ns;

    run_for(11000);
    ck_assert_uint_eq(count_of(DISCONNECTED), 8);
    ck_assert_int_gt(store_node(r.core.f.s, "n0")->status->since, assigned_ns);
    ck_assert_int_eq(dispatcher_rig_endpoint(&r.agents[8], "web1"),
                     SKEP__NETWORK_ENDPOINT__STATE__UP);
    silence(0);
    run_for(500);
    ck_assert_uint_eq(count_of(READY), NODES);
    ck_assert_uint_eq(dispatcher_load(r.d).silent_nodes, 0);
}

TEST_LOOP(a_drain_or_a_shutdown_ends_the_wait, 0, 2)
{
    silence(5);
    run_for(16000);
    Skep__Node node = *store_node(r.core.f.s, "n3");
    Skep__NodeSpec spec = *node.spec;
    Skep__NodeDescription description = *node.description;

    if (_i == 0)
        spec.availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    description.shutting_down = _i == 1;
    node.spec = &spec;
    node.description = &description;
    core_rig_update(&r.core, &node);
    run_for(500);
    ck_assert_int_eq(store_node(r.core.f.s, "n3")->status->state, DOWN);
    ck_assert_uint_eq(count_of(DOWN), 1);
}
