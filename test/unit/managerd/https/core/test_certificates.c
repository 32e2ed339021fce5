/* When the leader checks names and orders certificates, and what it says about routes. */
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "managerd/https/core/status.h"
#include "managerd/model/control.h"
#include "managerd/model/dns_names.h"
#include "managerd/requests/core/requests.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_ca.h"

#define MINUTE_MS UINT64_C(60000)
#define DAY_NS (86400 * TEXT_NS_PER_S)
#define NODE "10.0.0.1"
#define STRANGER "10.0.0.9"
#define PUBLIC "203.0.113.9"

static struct world w;
static struct sim_ca ca;
static struct arena arena;

static void change(const void *object, const char *assignments)
{
    ProtobufCMessage *copy = message_clone_arena(&arena, object);

    spec_set_all(copy, &arena, assignments);
    store_tx_update(w.tx, copy, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

static void up(const char *name)
{
    const char *text =
        arena_printf(&arena, "replicated.replicas=0 https.routes[0]=%s.test:80", name);

    ck_assert_msg(world_service_create(&w, spec_service(&arena, name, text)) == 0, "%s",
                  w.e.message);
}

static void begin_at(uint32_t level)
{
    world_init(&w, 1);
    world_raise_level(&w, level);
    world_use_allocator(&w);
    world_node_add(&w, "n1");
    change(store_node(w.store, "n1"), "status.address=" NODE);
    sim_ca_init(&ca, &w);
    up("web");
}

static void setup(void)
{
    begin_at(LEVEL_NEWEST);
}

static void teardown(void)
{
    sim_ca_deinit(&ca);
    world_deinit(&w);
    arena_deinit(&arena);
    ck_assert_str_eq(ca.broken.message, "");
}

FIXTURE(setup, teardown);

static void after(uint64_t ms)
{
    sim_ca_skip(&ca, ms);
    world_run_ms(&w, 500);
}

static void pass_minutes(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        after(MINUTE_MS);
}

static const Skep__RouteStatus *first_route(uint64_t digest)
{
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct route_facts facts = { w.store, w.wall_ns, &health, digest };

    spec_set_all(&health.base, &arena, "nodes[0].node_id=n1 nodes[0].proxy.error=");
    health.nodes[0]->proxy->digest = 1;
    return route_status_list(&arena, &facts).routes[0];
}

static const struct {
    const char *health;
    uint64_t digest, failed_digest;
    const char *faulty; /* the service, or NULL */
    bool loading;
} hosts[] = {
    { "nodes[0].proxy.error=", 7, 0, NULL, false },
    { "nodes[0].proxy.error=", 6, 0, NULL, true },
    { "nodes[0].proxy.refused[0].service_id=s1", 7, 0, "s1", false },
    { "nodes[0].proxy.error=full nodes[0].proxy.unguarded[0]=s1", 6, 7, "s1", false },
    { "nodes[0].proxy.error=full nodes[0].proxy.unguarded[0]=s1", 5, 6, NULL, true },
    { "nodes[0].proxy.error=full", 6, 7, NULL, false },
    { "nodes[0].proxy.error=full", 6, 0, "", false }, /* an older agent closes nothing */
};

TEST_LOOP(a_host_has_the_rules_or_lacks_them_or_has_yet_to_try, 0, ARRAY_LEN(hosts))
{
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    Skep__RouteListResponse list = SKEP__ROUTE_LIST_RESPONSE__INIT;
    const struct route_facts facts = { w.store, w.wall_ns, &health, 7 };

    spec_set_all(&health.base, &arena,
                 arena_printf(&arena, "nodes[0].node_id=n1 %s", hosts[_i].health));
    health.nodes[0]->proxy->digest = hosts[_i].digest;
    health.nodes[0]->proxy->failed_digest = hosts[_i].failed_digest;
    route_status_add_faults(&arena, &facts, &list);
    ck_assert_uint_eq(list.n_loading_nodes, hosts[_i].loading);
    ck_assert_uint_eq(list.n_faults, hosts[_i].faulty != NULL);
    if (hosts[_i].faulty != NULL)
        ck_assert_str_eq(list.faults[0]->service_id, hosts[_i].faulty);
}

TEST(a_route_that_a_failed_host_has_not_closed_may_still_be_served)
{
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct route_facts facts = { w.store, w.wall_ns, &health, 7 };

    spec_set_all(&health.base, &arena, "nodes[0].node_id=n1 nodes[0].proxy.error=full");
    health.nodes[0]->proxy->failed_digest = 7;
    ck_assert_ptr_nonnull(strstr(route_status_list(&arena, &facts).routes[0]->error, "fails"));
    health.nodes[0]->proxy->digest = 6;
    ck_assert_ptr_nonnull(strstr(route_status_list(&arena, &facts).routes[0]->error, "may still"));
}

#define EXPECT_ROUTE(name, order_count)                                                            \
    do {                                                                                           \
        ck_assert_int_eq(first_route(1)->state, ROUTE_STATE(name));                                \
        ck_assert_uint_eq(ca.orders, order_count);                                                 \
    } while (0)

TEST(a_certificate_is_ordered_once_and_renewed_after_two_thirds)
{
    EXPECT_ROUTE(PENDING, 0);
    after(0);
    ck_assert_int_eq(first_route(2)->state, ROUTE_STATE(PENDING));
    world_change_leader(&w);
    after(60 * CA_DAY_MS - MINUTE_MS);
    EXPECT_ROUTE(READY, 1);
    after(MINUTE_MS);
    EXPECT_ROUTE(READY, 2);
}

TEST(a_route_fails_on_an_agent_that_is_too_old_for_its_options)
{
    after(0);
    change(store_node(w.store, "n1"), "description.feature_level=5");
    EXPECT_ROUTE(READY, 1);
    change(world_service(&w, "web"), "spec.https.sticky=true");
    EXPECT_ROUTE(FAILED, 1);
    ck_assert_ptr_nonnull(strstr(first_route(1)->error, "too old for --https-sticky"));
}

TEST(a_rehearsal_orders_no_certificate)
{
    Skep__BackupRepository repository = SKEP__BACKUP_REPOSITORY__INIT;

    repository.id = (char *)"r";
    repository.rehearsal = true;
    store_tx_create(w.tx, &repository.base);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    after(MINUTE_MS);
    EXPECT_ROUTE(PENDING, 0);
}

TEST(a_certificate_outlives_its_route_until_it_expires)
{
    after(0);
    ck_assert_int_eq(world_service_remove(&w, "web"), 0);
    after(CA_DAY_MS);
    up("web");
    after(0);
    EXPECT_ROUTE(READY, 1);
    ck_assert_int_eq(world_service_remove(&w, "web"), 0);
    after(88 * CA_DAY_MS);
    EXPECT_ROUTE(UNUSED, 1);
    after(CA_DAY_MS);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_CERTIFICATE), 0);
}

TEST(leaders_that_fail_in_every_order_stay_within_the_limits)
{
    ca.job_ms = 300;
    for (unsigned i = 0; i < 24 * 60; i++) {
        after(MINUTE_MS);
        world_change_leader(&w);
    }
    EXPECT_ROUTE(FAILED, 5);
}

TEST(the_back_off_outlives_the_route_but_not_the_hook)
{
    ca.outcome = ORDER_FAILED;
    for (unsigned i = 0; i < 30; i++) {
        after(MINUTE_MS);
        ck_assert_int_eq(world_service_remove(&w, "web"), 0);
        after(0);
        up("web");
    }
    EXPECT_ROUTE(FAILED, 4);
    ca.outcome = ORDER_ISSUED;
    change(store_cluster(w.store), "spec.https.acme_dns_hook=dns");
    after(0);
    EXPECT_ROUTE(READY, 5);
}

TEST(another_directory_replaces_the_certificate_and_another_hook_does_not)
{
    after(0);
    change(store_cluster(w.store), "spec.https.acme_dns_hook=dns");
    after(0);
    EXPECT_ROUTE(READY, 1);
    ca.outcome = ORDER_NOT_PLACED;
    change(store_cluster(w.store), "spec.https.acme_directory=https://ca.test");
    pass_minutes(200);
    EXPECT_ROUTE(RENEWAL_FAILING, 1);
    ca.outcome = ORDER_ISSUED;
    pass_minutes(15);
    EXPECT_ROUTE(READY, 2);
}

static void update_web(void)
{
    const ProtobufCMessage *spec = &world_service(&w, "web")->spec->base;
    Skep__ServiceSpec *copy = (Skep__ServiceSpec *)message_clone_arena(&arena, spec);

    copy->task->force_update++;
    ck_assert_int_eq(world_service_update(&w, "web", copy), 0);
}

TEST_LOOP(an_update_brings_one_order_forward, 0, 2)
{
    sim_ca_resolve(&ca, PUBLIC, _i == 0 ? ANSWER_RIGHT : ANSWER_NONE);
    ca.outcome = ORDER_FAILED;
    while (ca.orders < 5)
        pass_minutes(1);
    pass_minutes(30);
    ck_assert_ptr_nonnull(strstr(first_route(1)->error, "update --force web"));
    update_web();
    pass_minutes(2);
    EXPECT_ROUTE(FAILED, 6);
    pass_minutes(200);
    EXPECT_ROUTE(FAILED, 6);
}

TEST_LOOP(constant_updates_stay_within_the_limits, 0, 3)
{
    bool lost = _i == 2;

    sim_ca_resolve(&ca, PUBLIC, _i == 1 ? ANSWER_NONE : ANSWER_RIGHT);
    ca.outcome = lost ? ORDER_LOST : ORDER_FAILED;
    for (unsigned i = 0; i < 120; i++) {
        update_web();
        pass_minutes(1);
    }
    EXPECT_ROUTE(FAILED, lost ? 4 : 8);
    ck_assert((strstr(first_route(1)->error, "--force") == NULL) == lost);
}

static void up_many(const char *name, unsigned count, const char *suffix)
{
    Skep__ServiceSpec *spec = spec_service(&arena, name, "replicated.replicas=0");

    for (unsigned i = 0; i < count; i++)
        spec_set_all(&spec->base, &arena,
                     arena_printf(&arena, "https.routes[%u]=%s%u.%s:80", i, name, i, suffix));
    ck_assert_msg(world_service_create(&w, spec) == 0, "%s", w.e.message);
    world_run_ms(&w, MINUTE_MS);
}

TEST(a_domain_gets_50_new_certificates_a_week)
{
    up_many("b", 55, "shop.test");
    world_change_leader(&w);
    up_many("a", 1, "eu.shop.test");
    up("other");
    after(7 * CA_DAY_MS - 5 * MINUTE_MS);
    EXPECT_ROUTE(FAILED, 52);
    ck_assert_ptr_nonnull(strstr(first_route(1)->error, "50 new certificates"));
    ck_assert_int_gt(first_route(1)->attempt_at, w.wall_ns);
    pass_minutes(6);
    EXPECT_ROUTE(READY, 58);
}

TEST(renewals_neither_wait_for_their_domain_nor_count)
{
    up_many("c", 50, "shop.test");
    after(59 * CA_DAY_MS);
    up_many("b", 50, "shop.test");
    after(2 * CA_DAY_MS);
    pass_minutes(20);
    EXPECT_ROUTE(READY, 152);
    after(6 * CA_DAY_MS);
    up_many("a", 1, "shop.test");
    EXPECT_ROUTE(READY, 153);
}

TEST(names_whose_orders_failed_keep_their_places)
{
    ca.outcome = ORDER_FAILED;
    up_many("a", 50, "shop.test");
    ca.outcome = ORDER_ISSUED;
    pass_minutes(20);
    EXPECT_ROUTE(READY, 102);
}

TEST(at_most_300_orders_begin_in_3_hours)
{
    up_many("b", 302, "test");
    up("a");
    after(3 * CA_HOUR_MS - 5 * MINUTE_MS);
    EXPECT_ROUTE(FAILED, 300);
    ck_assert_ptr_nonnull(strstr(first_route(1)->error, "300 orders"));
    pass_minutes(6);
    EXPECT_ROUTE(READY, 304);
}

TEST(another_directory_has_no_limits_across_names)
{
    change(store_cluster(w.store), "spec.https.acme_directory=https://ca.test");
    ca.outcome = ORDER_FAILED;
    up_many("a", 302, "shop.test");
    EXPECT_ROUTE(FAILED, 303);
}

TEST(a_result_survives_refused_transactions)
{
    w.flight_ticks_max = 20;
    while (ca.orders == 0)
        world_tick(&w);
    for (unsigned i = 0; i < 30; i++) {
        world_tick(&w);
        world_drop_flight(&w);
    }
    world_run_ms(&w, MINUTE_MS);
    EXPECT_ROUTE(READY, 1);
}

TEST(a_proxy_that_starts_late_causes_no_error)
{
    sim_ca_resolve(&ca, NODE, ANSWER_NONE);
    world_run_ms(&w, 3000);
    EXPECT_ROUTE(PENDING, 0);
    sim_ca_resolve(&ca, NODE, ANSWER_RIGHT);
    world_run_ms(&w, 1200);
    EXPECT_ROUTE(READY, 1);
}

static const struct {
    const char *address;
    enum check_answer answer;
    Skep__Reason reason;
} faults[] = {
    { NODE, ANSWER_NONE, REASON(HTTP_PORT_CLOSED) },
    { NODE, ANSWER_OTHER, REASON(PROXY_FAILED) },
    { STRANGER, ANSWER_OTHER, REASON(DNS_WRONG) },
    { "fd00::9", ANSWER_NONE, REASON(DNS_WRONG) },
};

TEST_LOOP(one_bad_address_costs_one_write_and_no_order, 0, ARRAY_LEN(faults))
{
    ca.check.addresses[1] = ca.check.addresses[0];
    sim_ca_resolve(&ca, faults[_i].address, faults[_i].answer);
    ca.check.address_count = 2;
    pass_minutes(200);
    EXPECT_ROUTE(FAILED, 0);
    ck_assert_uint_eq(first_route(1)->reason, faults[_i].reason);
    ck_assert_uint_eq(ca.writes, 1);
    ca.check.addresses[0].answer = ANSWER_NO_ROUTE;
    pass_minutes(1);
    EXPECT_ROUTE(READY, 1);
}

TEST_LOOP(a_proxied_name_uses_dns_only_where_http_fails, 0, 3)
{
    Skep__DnsName name = SKEP__DNS_NAME__INIT;
    struct id id = dns_name_id("web.test");

    name.id = id.s;
    spec_set_all(&name.base, &arena, "name=web.test state=KEPT traits.proxied=true");
    store_tx_create(w.tx, &name.base);
    change(store_cluster(w.store), arena_printf(&arena, "dns.zones[0]=web.test dns.generation=%u",
                                                (unsigned)store_cluster(w.store)->generation));
    sim_ca_resolve(&ca, STRANGER, _i == 1 ? ANSWER_OTHER : ANSWER_RIGHT);
    ca.outcome = _i == 2 ? ORDER_FAILED : ORDER_ISSUED;
    after(0);
    ca.outcome = ORDER_ISSUED;
    pass_minutes(30);
    EXPECT_ROUTE(READY, _i == 2 ? 2 : 1);
    ck_assert_uint_eq(ca.dns_jobs, _i > 0);
}

TEST_LOOP(a_floating_address_is_no_wrong_record, 0, 2)
{
    change(store_cluster(w.store), "floating[0].address=" STRANGER " floating[0].hostname=n1");
    if (_i == 1)
        change(store_cluster(w.store), "floating[0].arrived=true");
    sim_ca_resolve(&ca, STRANGER, ANSWER_NONE);
    pass_minutes(2); /* the first failure is not reported, because the proxy may be starting */
    ck_assert_uint_eq(first_route(1)->reason, REASON(HTTP_PORT_CLOSED));
    ck_assert_ptr_nonnull(
        strstr(first_route(1)->error, _i == 1 ? "port 80 of n1" : "no host serves yet"));
}

TEST(changing_errors_are_stored_ever_more_rarely)
{
    for (unsigned i = 0; i < 200; i++) {
        sim_ca_resolve(&ca, arena_printf(&arena, "10.1.0.%u", i), ANSWER_OTHER);
        pass_minutes(1);
    }
    ck_assert_uint_lt(ca.writes, 15);
}

TEST(bad_names_delay_no_other)
{
    ca.job_ms = 3000;
    sim_ca_resolve(&ca, STRANGER, ANSWER_NONE);
    for (unsigned i = 0; i < 100; i++)
        up(arena_printf(&arena, "wrong%u", i));
    world_run_ms(&w, 40000);
    up("good");
    world_run_ms(&w, 2 * ca.job_ms + WORLD_TICK_MS);
    EXPECT_ROUTE(READY, 1);
}

TEST(behind_nat_the_ca_decides)
{
    sim_ca_resolve(&ca, PUBLIC, ANSWER_NONE);
    world_run_ms(&w, 40000);
    EXPECT_ROUTE(READY, 1);
    ca.outcome = ORDER_FAILED;
    after(60 * CA_DAY_MS);
    pass_minutes(20 * 60);
    EXPECT_ROUTE(RENEWAL_FAILING, 6);
    ca.outcome = ORDER_ISSUED;
    sim_ca_resolve(&ca, PUBLIC, ANSWER_RIGHT);
    pass_minutes(1);
    EXPECT_ROUTE(READY, 7);
}

TEST(a_failing_check_alone_lets_no_certificate_expire)
{
    after(0);
    sim_ca_resolve(&ca, NODE, ANSWER_NONE);
    after(74 * CA_DAY_MS);
    pass_minutes(2);
    EXPECT_ROUTE(RENEWAL_FAILING, 1);
    after(CA_DAY_MS);
    EXPECT_ROUTE(READY, 2);
}

TEST(a_host_that_is_down_is_named)
{
    change(store_node(w.store, "n1"), "status.state=NODE_DOWN");
    sim_ca_resolve(&ca, NODE, ANSWER_NONE);
    pass_minutes(2);
    ck_assert_ptr_nonnull(strstr(first_route(1)->error, "(" NODE "), which is down"));
    ck_assert_uint_eq(first_route(1)->reason, REASON(DNS_WRONG));
}

/* ---- route renew ---- */

static int control(control_change_fn *method, const ProtobufCMessage *request)
{
    const struct core_env core = { .store = w.store, .wall_ns = w.wall_ns };
    const struct control_env env = { .core = &core, .arena = &arena };
    struct control_subject subject = { 0 };
    int rc = method(&env, request, w.tx, &subject, &w.e);

    return rc < 0 || store_tx_action_count(w.tx) == 0 ? rc : world_apply(&w, w.tx);
}

static int renew(void)
{
    Skep__RouteRenewRequest request = SKEP__ROUTE_RENEW_REQUEST__INIT;

    ca.allows_early = true;
    request.name = (char *)"web.test";
    return control(control_route_renew, &request.base);
}

TEST(a_request_outlasts_the_leader_and_failed_orders)
{
    after(0);
    ca.outcome = ORDER_FAILED;
    ck_assert_int_eq(renew(), 0);
    world_change_leader(&w);
    after(0);
    EXPECT_ROUTE(RENEWAL_FAILING, 2);
    ck_assert(first_route(1)->renewing);
    ca.outcome = ORDER_ISSUED;
    pass_minutes(60);
    EXPECT_ROUTE(READY, 3);
    ck_assert(!first_route(1)->renewing);
}

TEST_LOOP(a_name_gets_four_certificates_in_a_row, 0, 2)
{
    ca.lifetime_ms = _i == 0 ? 90 * CA_DAY_MS : 300000;
    for (unsigned i = 0; i < 3; i++) {
        after(0);
        ck_assert_int_eq(renew(), 0);
    }
    after(0);
    ck_assert_int_eq(renew(), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(w.e.message, "try again after"));
    after(_i == 0 ? 34 * CA_HOUR_MS : 100000);
    ck_assert_int_eq(renew(), 0);
    after(0);
    EXPECT_ROUTE(READY, 5);
}

/* The model of the CA checks its limits. */
TEST_LOOP(constant_requests_stay_within_the_limits, ORDER_FAILED, ORDER_ISSUED + 1)
{
    after(0);
    ca.outcome = (enum order_outcome)_i;
    for (unsigned i = 0; i < 1000; i++) {
        (void)renew();
        after(i < 200 ? MINUTE_MS : 10 * MINUTE_MS);
    }
    ck_assert_uint_ge(ca.orders, 7);
}

TEST(a_request_is_not_overwritten_by_a_late_write)
{
    after(0);
    ca.advice =
        (struct advice){ .start_ns = w.wall_ns + 10 * DAY_NS, .end_ns = w.wall_ns + 11 * DAY_NS };
    w.flight_ticks_max = 20;
    world_change_leader(&w);
    for (unsigned i = 0; i < 30; i++) {
        world_tick(&w);
        world_drop_flight(&w);
    }
    ck_assert_int_eq(renew(), 0);
    world_run_ms(&w, MINUTE_MS);
    EXPECT_ROUTE(READY, 2);
}

TEST(behind_nat_a_request_shows_no_error)
{
    sim_ca_resolve(&ca, PUBLIC, ANSWER_NONE);
    world_run_ms(&w, 40000);
    ck_assert_int_eq(renew(), 0);
    world_run_ms(&w, 25000);
    EXPECT_ROUTE(READY, 1);
    world_run_ms(&w, 15000);
    EXPECT_ROUTE(READY, 2);
}

/* ---- renewal information ---- */

static void advise_days(int64_t start, int64_t end)
{
    ca.allows_early = true;
    ca.advice = (struct advice){ .start_ns = w.wall_ns + start * DAY_NS,
                                 .end_ns = w.wall_ns + end * DAY_NS };
}

static void pass_hours(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        after(CA_HOUR_MS);
}

TEST(a_window_costs_one_write_and_moves_the_renewal_into_it)
{
    after(0);
    unsigned writes = ca.writes;

    advise_days(10, 12);
    for (unsigned i = 0; i < 5; i++) {
        pass_hours(12);
        world_change_leader(&w);
    }
    int64_t at_ns = first_route(1)->attempt_at;

    ck_assert(at_ns > ca.advice.start_ns && at_ns < ca.advice.end_ns);
    ck_assert_uint_eq(ca.writes, writes + 1);
    ca.advice = (struct advice){ .unreachable = true };
    after((uint64_t)((at_ns - w.wall_ns) / TEXT_NS_PER_MS) - MINUTE_MS);
    EXPECT_ROUTE(READY, 1);
    pass_minutes(2);
    EXPECT_ROUTE(READY, 2);
}

TEST(a_later_window_does_not_postpone_the_renewal)
{
    advise_days(10, 12);
    after(0);
    advise_days(80, 82);
    pass_hours(7);
    after(59 * CA_DAY_MS);
    EXPECT_ROUTE(READY, 1);
    after(CA_DAY_MS);
    EXPECT_ROUTE(READY, 2);
}

TEST(windows_in_the_past_renew_at_once_but_within_the_limits)
{
    for (unsigned i = 0; i < 600; i++) {
        advise_days(-2, -1);
        ca.advice.start_ns = ca.advice.end_ns - 1;
        ca.advice.retry_after_s = 1;
        after(i == 0 ? 0 : MINUTE_MS);
        if (i == 0)
            EXPECT_ROUTE(READY, 2);
    }
    EXPECT_ROUTE(READY, 4);
    ck_assert_uint_le(ca.writes, 12);
}

TEST(level_5_has_only_regular_renewals_and_advice_counts_after_it)
{
    teardown();
    begin_at(LEVEL_5);
    advise_days(-2, -1);
    after(0);
    pass_hours(7);
    EXPECT_ROUTE(READY, 1);
    after(60 * CA_DAY_MS);
    EXPECT_ROUTE(READY, 2);
    ck_assert_uint_eq(ca.questions, 0);
    ck_assert_uint_eq(ca.writes, 4);
    world_raise_level(&w, LEVEL_6);
    pass_hours(1);
    ck_assert_uint_gt(ca.orders, 2);
}

static const struct {
    struct advice advice;
    unsigned questions; /* in 25 hours */
} paces[] = {
    { { 0 }, 5 },
    { { .start_ns = 2, .end_ns = 1 }, 5 },
    { { .retry_after_s = 7200 }, 13 },
    { { .retry_after_s = INT64_MAX }, 2 },
    { { .unreachable = true }, 12 },
};

TEST_LOOP(questions_keep_their_pace_and_write_nothing, 0, ARRAY_LEN(paces))
{
    ca.advice = paces[_i].advice;
    after(0);
    pass_minutes(25 * 60);
    ck_assert_uint_eq(ca.questions, paces[_i].questions);
    ck_assert_uint_eq(ca.writes, 2);
}

/* ---- the external account binding ---- */

TEST(a_binding_is_hidden_and_belongs_to_its_directory)
{
    Skep__ClusterUpdateRequest request = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    uint8_t key[32] = { 1 };

    spec_set_all(&request.base, &arena, "acme_binding.key_id=customer");
    request.acme_binding->key = (ProtobufCBinaryData){ sizeof(key), key };
    ck_assert_int_eq(control(control_cluster_update, &request.base), -ERR_INVALID);
    change(store_cluster(w.store), "spec.https.acme_directory=https://ca.test");
    ck_assert_int_eq(control(control_cluster_update, &request.base), 0);
    after(0);
    EXPECT_ROUTE(READY, 1);
    ck_assert_str_eq(store_cluster(w.store)->acme_account->thumbprint, "thumbprint");
    ck_assert_str_eq(record_settings(&arena, w.store).binding->key_id, "customer");
    const struct control_env env = { .arena = &arena };
    const Skep__AcmeAccount *shown =
        control_redacted(&env, &store_cluster(w.store)->base)->cluster->acme_account;

    ck_assert(shown != NULL && shown->key_pem.len == 0 && shown->binding->key.len == 0);
    ck_assert_str_eq(shown->binding->key_id, "");
    change(store_cluster(w.store), "spec.https.acme_directory=https://other.test");
    ck_assert_ptr_null(record_settings(&arena, w.store).binding);
}
