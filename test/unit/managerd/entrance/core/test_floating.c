/* Who holds a floating address, what the agents are told, and when the hook is called. */
#include <string.h>

#include "common/message.h"
#include "common/model/floating_move.h"
#include "common/model/level.h"
#include "managerd/entrance/core/floating.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/floating.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_plan.h"
#include "test/sim/cluster_world.h"

#define V4 "192.0.2.50"
#define SET "floating.addresses[0]="
#define STATUS "description.floating.statuses[0]."
#define DRAIN SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
#define ROLE(name) SKEP__FLOATING_ASSIGNMENT__ROLE__##name

static struct world w;
static struct floating *core;
static struct arena arena;
static struct floating_call call;

static void change(const char *node_id, const char *assignments)
{
    ProtobufCMessage *copy = message_clone_arena(&arena, &store_node(w.store, node_id)->base);

    spec_set_all(copy, &arena, assignments);
    store_tx_update(w.tx, copy, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    world_run_ms(&w, 200);
}

/* Sends a spec that has only what the assignments say. */
static int set(const char *assignments)
{
    Skep__ClusterUpdateRequest request = SKEP__CLUSTER_UPDATE_REQUEST__INIT;

    request.spec = MESSAGE_NEW(&arena, cluster_spec);
    spec_set_all(&request.spec->base, &arena, assignments);
    int rc = world_change(&w, control_cluster_update, &request.base);

    world_run_ms(&w, 200);
    return rc;
}

static const Skep__FloatingAddress *record(void)
{
    world_run_ms(&w, 200);
    ck_assert_ptr_nonnull(floating_find(w.store, V4));
    return floating_find(w.store, V4);
}

static const Skep__FloatingAssignment *told(const char *node_id)
{
    Skep__FloatingAssignment **all;

    world_run_ms(&w, 200);
    ck_assert_uint_eq(floating_assignments(&arena, w.store, node_id, &all), 1);
    return all[0];
}

static bool calls(void)
{
    const struct core_env env = world_env(&w);

    return floating_next_call(core, &env, &arena, &call) == 0;
}

static void end_call(const char *error)
{
    floating_end_call(core, error, error[0] != '\0', w.now_ms);
    world_wake_cores(&w);
}

static void setup(void)
{
    world_init(&w, 1);
    world_raise_level(&w, LEVEL_NEWEST);
    world_use_allocator(&w);
    core = floating_new();
    world_add_core(&w, &floating_ops, core);
    for (int i = 1; i <= 3; i++) {
        const char *id = arena_printf(&arena, "n%d", i);

        world_node_add(&w, id);
        change(id, arena_printf(&arena,
                                "description.floating.own_addresses[0]=192.0.2.%d/24 " STATUS
                                "address=" V4 " " STATUS "link_address=192.0.2.%d",
                                i, i));
    }
    ck_assert_msg(set(SET V4) == 0, "%s", w.e.message);
    change("n1", STATUS "held=true");
}

static void teardown(void)
{
    world_deinit(&w);
    floating_free(core);
    arena_deinit(&arena);
}

FIXTURE(setup, teardown);

static const char *const refusals[][2] = {
    { SET "shop.test", "not an address" },
    { SET V4 "/24", "without a prefix" },
    { SET "127.0.0.2", "cannot connect" },
    { SET "255.255.255.255", "cannot connect" },
    { SET "fe80::1", "cannot connect" },
    { SET "::ffff:c000:232", "cannot connect" },
    { SET V4 " floating.addresses[1]=192.0.2.51", "at most one" },
    { SET "192.0.2.2", "address of node" },
    { SET "10.77.0.3", "address of node" },
    { SET "10.9.0.9", "network back" },
    { SET "192.0.2.0", "the last address of 192.0.2.0/24" },
    { SET "192.0.2.255", "the last address of 192.0.2.0/24" },
    { SET "192.0.2.255 floating.hook=cloud", "the last address of 192.0.2.0/24" },
    { SET "172.17.0.1", "which Docker uses" },
    { "floating.hook=../sh", "without a path" },
};

TEST_LOOP(bad_settings_are_refused, 0, ARRAY_LEN(refusals))
{
    ck_assert_int_eq(world_network_create(&w, "back", "10.9.0.0/24"), 0);
    change("n2",
           "description.network.routes[0]=192.0.2.0/24 description.network.routes[1]=172.17.0.0/16 "
           "description.network.data_path_address=192.0.2.2");
    ck_assert_int_lt(set(refusals[_i][0]), 0);
    ck_assert_msg(strstr(w.e.message, refusals[_i][1]) != NULL, "%s", w.e.message);
}

TEST(an_unfit_host_gets_the_address_only_if_nobody_else_can_hold_it)
{
    change("n2", "fitness.verdict=NO_VISITORS fitness.fault=ENTRANCE");
    change("n1", "status.state=NODE_DOWN");
    ck_assert_str_eq(record()->node_id, "n3");
    change("n3", "status.state=NODE_DOWN");
    ck_assert_str_eq(record()->node_id, "n2");
}

TEST(only_a_client_that_knows_the_address_removes_it)
{
    ck_assert_int_eq(set("task_history_limit=3"), 0);
    ck_assert_str_eq(record()->node_id, "n1");
    ck_assert_int_eq(set("floating.hook="), 0);
    ck_assert_ptr_null(floating_find(w.store, V4));
    ck_assert_ptr_null(store_cluster(w.store)->spec->floating);
}

TEST(a_new_address_waits_a_while_for_the_best_host)
{
    change("n1", "description.feature_level=6");
    ck_assert_int_eq(set(SET V4 " floating.addresses[1]=2001:DB8::50"), 0);
    change("n2", "description.floating.statuses[1].address=2001:db8::50");
    ck_assert_str_eq(floating_find(w.store, "2001:db8::50")->node_id, "");
    world_run_ms(&w, 5000);
    ck_assert_str_eq(floating_find(w.store, "2001:db8::50")->node_id, "n2");
}

TEST(no_host_gets_an_address_that_another_has_as_its_own)
{
    ck_assert_int_eq(set(SET "192.0.2.51"), 0);
    change("n1", STATUS "address=192.0.2.51 " STATUS "held=false " STATUS
                        "error=own description.floating.own_addresses[1]=192.0.2.51/24");
    change("n2", STATUS "address=192.0.2.51");
    world_run_ms(&w, 6000);
    ck_assert_str_eq(floating_find(w.store, "192.0.2.51")->node_id, "");
    change("n1", "description.floating.own_addresses[1]=192.0.2.52/24");
    ck_assert_str_eq(floating_find(w.store, "192.0.2.51")->node_id, "n2");
}

/* An agent probes when it is told KEEP without rivals. */
TEST(only_an_address_that_nobody_should_answer_for_is_probed)
{
    struct id node;

    for (int i = 3; i >= 1; i--)
        world_node_connect(&w, arena_printf(&arena, "n%d", i), false);
    ck_assert_int_eq(told("n2")->role, ROLE(KEEP));
    ck_assert_uint_eq(told("n2")->rivals, 1);
    ck_assert_int_eq(set(SET "192.0.2.51"), 0);
    ck_assert_int_eq(told("n2")->role, ROLE(KEEP));
    ck_assert_uint_eq(told("n2")->rivals, 0);
    while (floating_next_changed(core, w.store, &node))
        continue;
    ck_assert_int_eq(set(SET "192.0.2.51 floating.hook=cloud"), 0);
    ck_assert(floating_next_changed(core, w.store, &node));
    ck_assert_uint_eq(told("n2")->rivals, 1);
}

TEST(a_new_hook_has_not_succeeded_yet)
{
    ck_assert(record()->arrived);
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(!record()->arrived);
    ck_assert(calls());
    end_call("");
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(store_cluster(w.store)->floating[0]->arrived);
    ck_assert_int_eq(set(SET V4 " floating.hook=other"), 0);
    ck_assert(!record()->arrived);
}

static bool names_n1; /* as the host that the visitors reach, in the last plan */

static Skep__LostEntrance__Fate fate_without(const char *node_id)
{
    struct world_plan plan = { .lost_nodes = { (char *)node_id }, .lost_count = 1 };

    ck_assert_msg(world_plan_run(&w, &plan, 1, &w.e) == 0, "%s", w.e.message);
    Skep__LostEntrance__Fate fate = plan.answer.loss->entrances[0]->fate;

    names_n1 = strcmp(plan.answer.loss->entrances[0]->hostname, "n1") == 0;
    world_plan_deinit(&plan);
    return fate;
}

TEST(what_if_does_not_count_on_a_holder_that_is_not_ready)
{
    world_node_availability(&w, "n3", DRAIN);
    ck_assert_int_eq(fate_without("n2"), SKEP__LOST_ENTRANCE__FATE__STAYS);
    world_node_availability(&w, "n2", DRAIN);
    change("n1", "status.state=NODE_DISCONNECTED");
    ck_assert_int_eq(fate_without("n2"), SKEP__LOST_ENTRANCE__FATE__STRANDED);
}

TEST(what_if_promises_other_records_only_for_a_host_that_is_in_them)
{
    ck_assert_int_eq(set("floating.hook="), 0);
    for (int i = 1; i <= 3; i++)
        change(arena_printf(&arena, "n%d", i),
               arena_printf(&arena, "description.feature_level=6 status.address=%s.%d",
                            i < 3 ? "203.0.113" : "10.0.0", i));
    ck_assert_int_eq(
        world_service_create(
            &w, spec_service(&arena, "web", "replicated.replicas=0 https.routes[0]=a.test:80")),
        0);
    ProtobufCMessage *cluster = message_clone_arena(&arena, &store_cluster(w.store)->base);
    Skep__DnsName *name = MESSAGE_NEW(&arena, dns_name);

    spec_set_all(cluster, &arena, "dns.zones[0]=a.test dns.generation=1 generation=1");
    spec_set_all(&name->base, &arena,
                 arena_printf(&arena, "name=a.test state=KEPT id=%s", dns_name_id("a.test").s));
    store_tx_update(w.tx, cluster, 0, 0);
    store_tx_create(w.tx, &name->base);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    ck_assert_int_eq(fate_without("n2"), SKEP__LOST_ENTRANCE__FATE__DNS_FOLLOWS);
    ck_assert_int_eq(fate_without("n3"), SKEP__LOST_ENTRANCE__FATE__FAILS);
}

static const char *const obstacles[] = {
    "status.state=NODE_DOWN",         "status.state=NODE_DISCONNECTED",
    "description.network.error=oops", "spec.availability=AVAILABILITY_DRAIN",
    STATUS "error=carrier",           STATUS "link_address=",
};

TEST_LOOP(an_unfit_host_loses_the_address_and_does_not_get_it, 0, ARRAY_LEN(obstacles))
{
    change("n2", obstacles[_i]);
    ck_assert_str_eq(record()->node_id, "n1");
    change("n1", obstacles[_i]);
    ck_assert_str_eq(record()->node_id, "n3");
}

TEST(a_failing_proxy_counts_only_with_routes)
{
    change("n1", "description.proxy_fails=true description.feature_level=6");
    change("n2", "description.feature_level=6");
    change("n3", "description.feature_level=6");
    ck_assert_str_eq(record()->node_id, "n1");
    ck_assert_int_eq(
        world_service_create(
            &w, spec_service(&arena, "web", "replicated.replicas=0 https.routes[0]=a.test:80")),
        0);
    ck_assert_str_eq(record()->node_id, "n2");
}

TEST(a_planned_move_makes_before_it_breaks)
{
    world_node_availability(&w, "n1", DRAIN);
    ck_assert_int_eq(told("n1")->role, ROLE(KEEP));
    ck_assert_int_eq(told("n2")->role, ROLE(HOLD));
    ck_assert_str_eq(told("n2")->former_address, "192.0.2.1");
    change("n2", STATUS "held=true");
    world_run_ms(&w, FLOATING_FINISH_MS - 2000);
    ck_assert_int_eq(told("n1")->role, ROLE(FINISH));
    world_run_ms(&w, 2000);
    ck_assert_int_eq(told("n1")->role, ROLE(STAND_BY));
    ck_assert_str_eq(told("n2")->former_address, "");
}

TEST(a_lost_holder_that_returns_lets_go_and_the_new_one_hears_of_it)
{
    struct id node;

    world_node_connect(&w, "n1", false);
    ck_assert_str_eq(told("n2")->former_address, "");
    change("n2", STATUS "held=true");
    world_node_connect(&w, "n1", true);
    ck_assert_int_eq(told("n1")->role, ROLE(STAND_BY));
    ck_assert_uint_eq(told("n2")->rivals, 1);
    while (floating_next_changed(core, w.store, &node))
        continue;
    change("n1", STATUS "held=false");
    ck_assert(floating_next_changed(core, w.store, &node));
    ck_assert_str_eq(node.s, "n2");
    ck_assert_uint_eq(told("n2")->rivals, 0);
}

TEST(the_last_host_keeps_the_address)
{
    world_node_connect(&w, "n2", false);
    world_node_connect(&w, "n3", false);
    world_node_availability(&w, "n1", DRAIN);
    ck_assert_int_eq(told("n1")->role, ROLE(HOLD));
    world_node_connect(&w, "n1", false);
    ck_assert_str_eq(record()->node_id, "");
    ck_assert_int_eq(told("n1")->role, ROLE(KEEP));
}

TEST(the_former_holder_serves_until_the_hook_has_succeeded)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    change("n2", STATUS "link_address=");
    world_node_availability(&w, "n1", DRAIN);
    ck_assert_str_eq(record()->node_id, "n2");
    ck_assert(!calls());
    change("n2", STATUS "held=true");
    ck_assert(calls());
    ck_assert_str_eq(call.node_id, "n2");
    ck_assert(told("n1")->hook_is_moving);
    end_call("no");
    ck_assert_str_eq(record()->hook_error, "no");
    ck_assert(!told("n1")->hook_is_moving);
    ck_assert(!calls());
    world_run_ms(&w, 2 * (uint64_t)FLOATING_FINISH_MS);
    ck_assert_int_eq(told("n1")->role, ROLE(KEEP));
    ck_assert(calls());
    end_call("");
    ck_assert_int_eq(told("n1")->role, ROLE(FINISH));
    ck_assert_str_eq(record()->hook_error, "");
    ck_assert(!calls());
    world_change_leader(&w);
    ck_assert(calls());
}

static void begin_slow_move(const char *cause)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(calls());
    end_call("");
    ck_assert(record()->arrived);
    change("n1", cause);
    change("n2", STATUS "held=true");
    ck_assert(calls());
}

TEST_LOOP(a_host_that_boots_serves_again_while_the_provider_routes_to_it, 0, 2)
{
    struct id node;
    bool hears = false;

    begin_slow_move(_i == 0 ? "spec.availability=AVAILABILITY_DRAIN" : "status.state=NODE_DOWN");
    end_call("unpaid");
    change("n1", "status.state=NODE_DOWN");
    ck_assert_str_eq(told("n2")->former_address, "");
    change("n1", "status.state=NODE_READY");
    while (floating_next_changed(core, w.store, &node))
        continue;
    change("n1", STATUS "held=false");
    ck_assert_int_eq(told("n1")->role, ROLE(HOLD));
    while (floating_next_changed(core, w.store, &node))
        hears |= strcmp(node.s, "n1") == 0;
    ck_assert(hears);
    change("n1", STATUS "held=true");
    ck_assert_int_eq(told("n1")->role, ROLE(KEEP));
}

TEST(a_move_that_turns_back_relays_nothing)
{
    begin_slow_move("status.state=NODE_DOWN");
    change("n1", "status.state=NODE_READY");
    world_node_availability(&w, "n2", DRAIN);
    ck_assert_str_eq(record()->node_id, "n1");
    ck_assert_str_eq(told("n1")->former_address, "");
}

TEST(what_if_does_not_count_on_a_hook_that_has_not_succeeded)
{
    begin_slow_move("spec.availability=AVAILABILITY_DRAIN");
    ck_assert_int_eq(fate_without("n1"), SKEP__LOST_ENTRANCE__FATE__MOVES);
    end_call("unpaid");
    ck_assert(!record()->arrived);
    ck_assert_int_eq(fate_without("n1"), SKEP__LOST_ENTRANCE__FATE__STRANDED);
    ck_assert(names_n1);
    ck_assert_int_eq(fate_without("n3"), SKEP__LOST_ENTRANCE__FATE__STAYS);
    ck_assert_int_eq(fate_without("n2"), SKEP__LOST_ENTRANCE__FATE__STAYS);
}

TEST(an_address_that_has_arrived_cannot_leave_while_its_hook_fails)
{
    begin_slow_move("spec.availability=AVAILABILITY_DRAIN");
    end_call("");
    change("n3", STATUS "held=false");
    ck_assert_int_eq(fate_without("n2"), SKEP__LOST_ENTRANCE__FATE__MOVES);
    world_change_leader(&w);
    ck_assert(calls());
    end_call("unpaid");
    ck_assert(record()->arrived);
    ck_assert_int_eq(fate_without("n2"), SKEP__LOST_ENTRANCE__FATE__STRANDED);
    ck_assert_int_eq(fate_without("n3"), SKEP__LOST_ENTRANCE__FATE__STAYS);
}

TEST(another_hook_that_fails_leaves_the_visitors_at_the_holder)
{
    begin_slow_move("spec.availability=AVAILABILITY_DRAIN");
    end_call("");
    ck_assert(record()->arrived);
    ck_assert_int_eq(set(SET V4 " floating.hook=other"), 0);
    ck_assert_str_eq(record()->former_node_id, "n2");
    ck_assert(calls());
    end_call("no");
    ck_assert_str_eq(record()->hook_error, "no");
    ck_assert_int_ne(fate_without("n3"), SKEP__LOST_ENTRANCE__FATE__STRANDED);
}

TEST(a_hook_that_has_never_succeeded_brings_no_visitors)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(calls());
    end_call("no");
    ck_assert_str_eq(record()->hook_error, "no");
    ck_assert_int_eq(fate_without("n3"), SKEP__LOST_ENTRANCE__FATE__STRANDED);
}

TEST(a_second_address_calls_a_failed_hook_at_once)
{
    begin_slow_move("status.state=NODE_DOWN");
    end_call("no");
    ck_assert_str_eq(record()->hook_error, "no");
    ck_assert_int_eq(set(SET V4 " floating.addresses[1]=2001:db8::50 floating.hook=cloud"), 0);
    ck_assert_str_eq(record()->hook_error, "");
    ck_assert(calls());
}

/* Run 0 has one leader. In run 1, the first call's leader is lost. */
TEST_LOOP(a_call_is_repeated_while_a_superseded_one_may_undo_it, 0, 2)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    world_node_availability(&w, "n1", DRAIN);
    change("n2", STATUS "held=true");
    ck_assert(calls());
    world_node_availability(&w, "n2", DRAIN);
    change("n3", STATUS "held=true");
    if (_i == 0)
        end_call("");
    else
        world_change_leader(&w);
    ck_assert(!record()->arrived);
    ck_assert(told("n1")->hook_is_moving);
    ck_assert_int_eq(told("n2")->role, ROLE(KEEP));
    unsigned count = 0;

    for (; count < 20 && calls(); count++) {
        ck_assert_str_eq(call.node_id, "n3");
        end_call("");
        world_run_ms(&w, FLOATING_RETRY_MS_MAX);
    }
    ck_assert_uint_eq(count, 7);
    ck_assert_int_eq(told("n2")->role, ROLE(STAND_BY));
}

TEST(an_undisturbed_move_has_one_call)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(calls());
    end_call("");
    world_run_ms(&w, 2 * (uint64_t)FLOATING_RETRY_MS_MAX);
    ck_assert(!calls());
}

TEST(with_a_hook_only_the_address_of_a_node_itself_is_refused)
{
    ck_assert_int_lt(set(SET "10.77.0.3 floating.hook=cloud"), 0);
    ck_assert_int_eq(set(SET "192.0.2.2 floating.hook=cloud"), 0);
}

TEST(a_repeated_command_calls_a_failed_hook_at_once)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(calls());
    end_call("no");
    ck_assert_str_eq(record()->hook_error, "no");
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(calls());
    ck_assert_str_eq(record()->hook_error, "");
    end_call("");
    ck_assert(record()->arrived);
    ck_assert(!calls());
}

TEST(only_a_repeated_command_clears_the_error_and_the_arrival_stays)
{
    ck_assert_int_eq(set(SET V4 " floating.hook=cloud"), 0);
    ck_assert(calls());
    end_call("");
    ck_assert(record()->arrived);
    world_change_leader(&w);
    world_run_ms(&w, 200);
    ck_assert(calls());
    end_call("no");
    ck_assert_str_eq(record()->hook_error, "no");
    for (int repeated = 0; repeated < 2; repeated++) {
        ck_assert_int_eq(set(SET V4 " floating.hook=cloud heartbeat_period=9000000000"), 0);
        ck_assert_str_eq(record()->hook_error, repeated ? "" : "no");
        ck_assert(record()->arrived);
    }
}

static enum { SILENT, HAS_THE_RECORDS, NO_HOST_HAS_RECORDS, ON_A_LINK, OTHER_FAULT, TRIALS } trial;

static const Skep__NodeHealth *finds_silence(void *ctx, const char *node_id, uint64_t *ret_heard_ms)
{
    Skep__NodeHealth *health = MESSAGE_NEW(&arena, node_health);

    (void)ctx;
    *ret_heard_ms = w.now_ms;
    spec_set_all(&health->base, &arena, "checks[0].kind=ENTRANCE checks[0].result=NEVER_PASSED");
    spec_set(&health->base, &arena,
             trial == OTHER_FAULT ? "checks[0].symptom.cause=PORT_SILENT"
                                  : "checks[0].symptom.cause=FLOATING_PORT_SILENT");
    return strcmp(node_id, "n2") == 0 ? health : NULL;
}

TEST_LOOP(a_silent_address_without_a_hook_takes_no_records, 0, TRIALS)
{
    ProtobufCMessage *cluster = message_clone_arena(&arena, &store_cluster(w.store)->base);
    Skep__DnsName *name = MESSAGE_NEW(&arena, dns_name);

    trial = (unsigned)_i;
    spec_set_all(cluster, &arena, "dns.zones[0]=a.test");
    spec_set_all(
        &name->base, &arena,
        arena_printf(&arena, "name=a.test published[0]=203.0.113.1 published[1]=203.0.113.%d id=%s",
                     trial == HAS_THE_RECORDS ? 10 : 9, dns_name_id("a.test").s));
    store_tx_update(w.tx, cluster, 0, 0);
    store_tx_create(w.tx, &name->base);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    if (trial != NO_HOST_HAS_RECORDS)
        change("n3", "status.address=203.0.113.9");
    ck_assert_int_eq(set(SET "203.0.113.10 heartbeat_period=100000000000"), 0);
    change("n1", STATUS "address=203.0.113.10");
    if (trial == ON_A_LINK)
        change("n1", "description.floating.own_addresses[0]=203.0.113.2/24");
    world_run_ms(&w, 25000); /* until the next heartbeat */
    ck_assert_str_eq(told("n2")->holder_id, "n1");
    w.heartbeat = finds_silence;
    world_run_ms(&w, 60000);
    world_change_leader(&w);
    world_run_ms(&w, 60000);
    ck_assert_int_eq(store_cluster(w.store)->floating[0]->arrived, trial != SILENT);
    w.heartbeat = NULL;
    world_run_ms(&w, FLOATING_TRIAL_MS + 22000);
    ck_assert(store_cluster(w.store)->floating[0]->arrived);
}
