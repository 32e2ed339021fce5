/* From the requests on the hosts to the leader's metrics, graphs and findings. */
#include <stdlib.h>
#include <string.h>

#include "agentd/https/core/tally.h"
#include "common/text.h"
#include "managerd/https/core/traffic/findings.h"
#include "managerd/https/route_metrics.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define BY_TASK(code) ((struct proxy_request){ .status = (code), .task_answered = true })
#define BY_PROXY(code, why)                                                                        \
    ((struct proxy_request){ .status = (code), .reason = PROXY_REASON(why) })
#define HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "%s", text)

static struct fixture f;
static struct traffic traffic;
static struct tally tally;
static uint64_t now_ms, report_id;

static void on_event(void *ctx, const struct store_event *ev)
{
    traffic_on_event(ctx, f.s, ev, now_ms);
}

static void *with(void *message, const char *assignments)
{
    spec_set_all(message, &f.arena, assignments);
    return message;
}

static void change(Skep__Kind kind, const char *id, const char *assignments)
{
    store_tx_update(f.tx, with(fixture_edit(&f, kind, id), assignments), 0, 0);
    ck_assert_msg(fixture_apply(&f, on_event, &traffic) == 0, "%s", f.e.message);
}

/* The leader checks for problems every few seconds. */
static void pass(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++)
        traffic_advance(&traffic, now_ms += 1000);
}

static void setup(void)
{
    fixture_init(&f, 1);
    now_ms = 1000000;
    ck_assert_int_eq(fixture_add(&f, with(fixture_node(&f, "n1", "m1"), "status.state=NODE_READY")),
                     0);
    ck_assert_int_eq(fixture_add(&f, fixture_node(&f, "n2", "w1")), 0);
    ck_assert_int_eq(fixture_add(&f, with(fixture_service(&f, "s1", "web", 1),
                                          "spec.https.routes[0]=web.test:80")),
                     0);
    ck_assert_int_eq(
        fixture_add(&f, with(fixture_task(&f, "t1", "s1", 1),
                             "node_id=n1 desired_state=TASK_RUNNING status.state=TASK_RUNNING")),
        0);
    traffic_advance(&traffic, now_ms);
}

static void teardown(void)
{
    tally_deinit(&tally);
    traffic_deinit(&traffic);
    fixture_deinit(&f);
}
FIXTURE(setup, teardown);

static void count(unsigned times, struct proxy_request r)
{
    r.time_ns = (int64_t)now_ms * TEXT_NS_PER_MS;
    r.service_id = "s1";
    r.route_name = r.route_name != NULL ? r.route_name : "web.test";
    r.route_path = "";
    r.method = "GET";
    r.path = r.path != NULL ? r.path : "/";
    for (unsigned i = 0; i < times; i++)
        tally_count(&tally, &r);
}

static const Skep__TrafficReportRequest *report(const char *node_id)
{
    Skep__TrafficReportRequest *m = tally_take(&tally, &f.arena, (int64_t)now_ms * TEXT_NS_PER_MS);

    m->id = ++report_id;
    (void)traffic_take(&traffic, f.s, node_id, m, now_ms);
    return m;
}

static void send_from(const char *node_id, unsigned times, struct proxy_request r)
{
    count(times, r);
    (void)report(node_id);
}

static const Skep__RouteTraffic *finding(void)
{
    const struct traffic_facts facts = { &traffic, f.s, f.wall_ns, now_ms };
    const Skep__RouteTrafficResponse list =
        traffic_findings(&f.arena, &facts, store_service(f.s, "s1"), true);

    ck_assert_uint_eq(list.n_routes, 1);
    return list.routes[0];
}

static bool fails(void)
{
    return finding()->state == TRAFFIC_STATE(FAILING);
}

/* Sends so many successes and failures a second. Returns for how many seconds the route failed. */
static unsigned load(unsigned seconds, unsigned served, unsigned failed, struct proxy_request r)
{
    unsigned failing = 0;

    for (unsigned i = 0; i < seconds; i++) {
        count(served, BY_TASK(200));
        send_from("n1", failed, r);
        pass(1);
        failing += fails();
    }
    return failing;
}

static const char *metrics(size_t bytes_max)
{
    CLEANUP_FREE char *text = NULL;
    size_t size;
    struct exposition x = { .out = open_memstream(&text, &size) };

    route_metrics_write(&x,
                        with(MESSAGE_NEW(&f.arena, route_list_response),
                             "routes[0].name=web.test routes[0].service_id=s1 "
                             "routes[0].service_name=web routes[0].expires_at=1h "
                             "routes[1].name=unused.test routes[1].expires_at=1h"),
                        &traffic, bytes_max);
    (void)fclose(x.out);
    return arena_strdup(&f.arena, text);
}

/* ---- counting ---- */

#define LABELS "{route=\"web.test\",service=\"web\""

TEST(the_metrics_add_up_all_hosts_and_count_a_repeated_report_once)
{
    HAS(metrics(SIZE_MAX), LABELS ",status=\"2xx\"} 0\n");
    send_from("n1", 3, BY_TASK(200));
    count(4, BY_TASK(204));
    count(5, BY_PROXY(200, NONE));
    count(2, BY_PROXY(503, CLIENT_GAVE_UP));
    count(1, BY_PROXY(502, NOT_HTTP));
    (void)traffic_take(&traffic, f.s, "n2", report("n2"), now_ms);
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.https.routes[1]=a.test:80");
    const char *text = metrics(SIZE_MAX);

    HAS(text, "skep_route_requests_total" LABELS ",status=\"2xx\"} 7\n");
    HAS(text, LABELS ",status=\"aborted\"} 2\n");
    HAS(text, LABELS ",status=\"5xx\"} 1\n");
    HAS(text, "skep_route_latency_seconds_count" LABELS "} 7\n");
    HAS(text, "skep_route_certificate_expiry_timestamp_seconds" LABELS "} 3600\n");
    ck_assert_ptr_null(strstr(text, "unused.test"));
    HAS(metrics(100), "\nskep_route_metrics_omitted 1\n");
}

TEST(the_length_of_a_stream_is_no_latency)
{
    send_from("n1", 1,
              (struct proxy_request){
                  .status = 101, .task_answered = true, .answer_ms = 20, .duration_ms = 3600000 });
    HAS(metrics(SIZE_MAX), "_bucket" LABELS ",le=\"0.01\"} 0\n");
    HAS(metrics(SIZE_MAX), "_bucket" LABELS ",le=\"0.025\"} 1\n");
    HAS(metrics(SIZE_MAX), "_sum" LABELS "} 0.02\n");
}

TEST(only_stored_routes_are_counted)
{
    send_from("n1", 1, (struct proxy_request){ .status = 308, .route_name = "other.test" });
    ck_assert_ptr_null(traffic_of_route(&traffic, "s1", "other.test"));
    count(1, (struct proxy_request){ .status = 404, .route_name = "" });
    ck_assert_ptr_null(tally.oldest);
}

TEST(a_report_is_bounded_and_the_rest_goes_first_next_time)
{
    for (unsigned i = 0; i <= TALLY_REPORT_ROUTES_MAX; i++)
        count(1, (struct proxy_request){ .route_name = arena_printf(&f.arena, "%u.test", i) });
    ck_assert_uint_eq(report("n1")->n_routes, TALLY_REPORT_ROUTES_MAX);
    count(1, BY_TASK(200));
    ck_assert_str_eq(report("n1")->routes[0]->route, "1000.test");
}

TEST(a_late_report_makes_neither_a_peak_nor_a_problem)
{
    count(2000, BY_TASK(500));
    pass(200);
    (void)report("n1");
    pass(20);
    const Skep__RouteTraffic *r = finding();

    ck_assert_int_eq(r->state, TRAFFIC_STATE(FINE));
    ck_assert_double_eq_tol(r->total->failed, 2000, 1);
    ck_assert_double_eq_tol(r->history[5]->requests, 100, 1);
    pass(700);
    ck_assert_double_eq(finding()->total->requests, 0);
    ck_assert_uint_eq(finding()->n_history, TRAFFIC_SAMPLES);
}

/* ---- judging ---- */

TEST(a_task_that_speaks_tls_is_named_and_an_update_ends_that)
{
    send_from("n1", 12, BY_PROXY(502, NOT_HTTP));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    pass(11);
    ck_assert(fails());
    ck_assert_str_eq(finding()->summary, "12 of the last 12 requests to https://web.test failed");
    HAS(finding()->advice, "ctl service update --https-task-tls web");
    count(12, BY_PROXY(502, NOT_HTTP));
    pass(1);
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.https.task_tls=true");
    (void)report("n1");
    pass(15);
    ck_assert_str_eq(finding()->summary, "");
}

TEST(a_change_ends_the_failures_only_if_the_next_requests_succeed)
{
    ck_assert_uint_gt(load(20, 0, 5, BY_TASK(500)), 0);
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.task.force_update=1");
    ck_assert(fails());
    ck_assert_uint_eq(load(20, 0, 5, BY_TASK(500)), 20);
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.task.force_update=2");
    ck_assert_uint_eq(load(5, 5, 0, BY_TASK(500)), 0);
}

TEST_LOOP(three_failures_in_a_row_count_if_they_last, 0, 2)
{
    (void)load(1, 5, 0, BY_TASK(500));
    for (unsigned i = 0; i < 3; i++) {
        ck_assert(!traffic_may_fail(&traffic, "s1"));
        send_from("n1", 1, BY_TASK(500));
        pass(_i == 0 ? 1 : 8);
    }
    ck_assert_int_eq(finding()->state, _i == 0 ? TRAFFIC_STATE(FINE) : TRAFFIC_STATE(SUSPECT));
    ck_assert_int_eq(traffic_may_fail(&traffic, "s1"), _i);
}

/* The proxy does not see that the messages in the WebSocket fail too. */
TEST(accepted_websockets_end_an_outage_only_as_half_of_its_requests)
{
    (void)load(1, 5, 0, BY_TASK(500));
    for (unsigned i = 0; i < 3; i++) {
        pass(8);
        send_from("n1", 1, BY_TASK(500));
    }
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    pass(8);
    send_from("n1", 1, BY_TASK(101));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    ck_assert(finding()->mostly);
    HAS(finding()->summary, "3 of the last 4 requests");
    send_from("n1", 2, BY_TASK(101));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(FINE));
}

TEST(refusals_and_a_handful_of_failures_are_no_problem)
{
    send_from("n1", 9, BY_TASK(500));
    ck_assert_uint_eq(load(30, 0, 50, BY_PROXY(401, PASSWORD)), 0);
    ck_assert_uint_eq(load(30, 0, 50, BY_PROXY(503, CLIENT_GAVE_UP)), 0);
    ck_assert_uint_eq(load(30, 0, 50, BY_TASK(404)), 0);
    ck_assert_uint_eq(load(60, 19, 1, BY_TASK(500)), 0);
}

TEST(a_short_outage_is_no_problem_and_a_long_one_ends_with_its_repair)
{
    (void)load(30, 50, 0, BY_TASK(500));
    ck_assert_uint_eq(load(8, 0, 50, BY_TASK(500)) + load(30, 50, 0, BY_TASK(500)), 0);
    ck_assert_uint_gt(load(3600, 0, 50, BY_TASK(500)), 3570);
    ck_assert_uint_eq(load(60, 30, 20, BY_TASK(500)), 60);
    ck_assert_uint_lt(load(30, 50, 0, BY_TASK(500)), 11);
}

TEST(a_quiet_route_fails_steadily_and_recovers_without_requests)
{
    for (unsigned i = 1; i < 30; i++) {
        send_from("n1", 1, BY_TASK(500));
        pass(60);
        ck_assert(fails() == (i >= WATCH_FAILURES_MIN));
    }
    pass(30);
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(FINE));
}

TEST(a_slow_replacement_of_the_only_task_is_only_a_warning)
{
    change(SKEP__KIND__KIND_TASK, "t1", "desired_state=TASK_SHUTDOWN status.state=TASK_SHUTDOWN");
    ck_assert_int_eq(fixture_add(&f, with(fixture_task(&f, "t2", "s1", 1),
                                          "node_id=n1 desired_state=TASK_RUNNING "
                                          "status.state=TASK_STARTING")),
                     0);
    (void)load(12, 0, 50, BY_PROXY(503, NO_TASK));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(FINE));
    ck_assert_uint_eq(load(48, 0, 50, BY_PROXY(503, NO_TASK)), 0);
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    change(SKEP__KIND__KIND_TASK, "t2", "status.state=TASK_RUNNING");
    ck_assert_uint_eq(load(2, 0, 50, BY_PROXY(503, NO_TASK)), 0);
    pass(20);
    ck_assert_str_eq(finding()->summary, "");
    ck_assert_uint_gt(load(20, 0, 50, BY_PROXY(503, NO_TASK)), 0);
}

/* On a busy host, the new task reports its progress again and again. */
TEST(a_long_gap_in_an_update_is_a_warning_until_the_new_task_runs)
{
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.task.force_update=1");
    change(SKEP__KIND__KIND_TASK, "t1", "desired_state=TASK_SHUTDOWN status.state=TASK_SHUTDOWN");
    ck_assert_int_eq(fixture_add(&f, with(fixture_task(&f, "t2", "s1", 1),
                                          "node_id=n1 desired_state=TASK_RUNNING")),
                     0);
    for (unsigned i = 0; i < 15; i++) {
        change(SKEP__KIND__KIND_TASK, "t2", "status.state=TASK_STARTING");
        (void)load(2, 0, 4, BY_PROXY(503, NO_TASK));
    }
    ck_assert(traffic_may_fail(&traffic, "s1"));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    change(SKEP__KIND__KIND_TASK, "t2", "status.state=TASK_RUNNING");
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(FINE));
}

/* After a reboot the task may run, and still let every request hang. */
TEST_LOOP(a_task_that_returns_does_not_end_a_long_outage_before_a_request_is_served, 0, 2)
{
    for (unsigned i = 0; i < 10; i++) {
        change(SKEP__KIND__KIND_TASK, "t1", "status.state=TASK_RUNNING");
        (void)load(2, 0, 4, BY_PROXY(503, NO_TASK));
    }
    change(SKEP__KIND__KIND_TASK, "t1", "status.state=TASK_RUNNING");
    pass(10);
    ck_assert(traffic_may_fail(&traffic, "s1"));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    ck_assert_str_eq(finding()->summary, "80 of the last 80 requests to https://web.test failed");
    (void)load(_i == 0 ? 1 : 5, _i == 0 ? 1 : 0, 0, BY_TASK(500));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(FINE));
}

TEST(the_end_of_an_update_does_not_hide_that_a_quiet_route_fails)
{
    (void)load(1, 5, 0, BY_TASK(500));
    change(SKEP__KIND__KIND_SERVICE, "s1", "spec.task.force_update=1");
    for (unsigned i = 0; i < 3; i++) {
        pass(8);
        send_from("n1", 1, i == 0 ? BY_PROXY(503, NO_TASK) : BY_TASK(500));
    }
    change(SKEP__KIND__KIND_SERVICE, "s1", "update_status.state=COMPLETED");
    pass(7);
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
}

TEST(a_stopped_service_is_no_problem_unless_a_request_fails_after_its_start)
{
    change(SKEP__KIND__KIND_SERVICE, "s1", "run_state=RUN_STOPPED");
    ck_assert_uint_eq(load(60, 0, 50, BY_PROXY(503, NO_TASK)), 0);
    change(SKEP__KIND__KIND_SERVICE, "s1", "run_state=RUN_ACTIVE");
    change(SKEP__KIND__KIND_TASK, "t1", "status.state=TASK_RUNNING");
    (void)load(2, 0, 1, BY_PROXY(503, NO_TASK));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(FINE));
    pass(6);
    (void)load(1, 0, 1, BY_TASK(500));
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
}

TEST(a_host_is_named_only_while_others_work)
{
    for (unsigned i = 0; i < 30; i++) {
        send_from("n2", 2, BY_PROXY(503, CONNECTION_TIMEOUT));
        (void)load(1, 50, 0, BY_TASK(500));
    }
    ck_assert(fails());
    ck_assert_str_eq(finding()->hosts, "w1");
    for (unsigned i = 0; i < 40; i++) {
        send_from("n2", 2, BY_TASK(500));
        (void)load(1, 0, 50, BY_TASK(500));
    }
    ck_assert(fails());
    ck_assert_str_eq(finding()->hosts, "");
}

TEST(a_former_entrance_is_not_blamed_for_an_outage_of_the_whole_route)
{
    for (unsigned i = 0; i < 30; i++) {
        pass(1);
        send_from("n2", 2, BY_TASK(500));
    }
    ck_assert(fails());
    (void)load(25, 2, 0, BY_TASK(500));
    ck_assert(!fails());
    send_from("n2", 2, BY_TASK(500));
    ck_assert_str_eq(finding()->hosts, "w1");
}

/* ---- shares and long waits ---- */

#define LEFT(...)                                                                                  \
    ((struct proxy_request){                                                                       \
        .reason = PROXY_REASON(CLIENT_GAVE_UP), .duration_ms = 8000, __VA_ARGS__ })

/* Sends three requests a second, and reports them in threes of seconds. Every nth is r. */
static void orders(unsigned seconds, unsigned nth, struct proxy_request r)
{
    static unsigned sent;

    for (unsigned i = 0; i < seconds; i += 3) {
        pass(3);
        for (unsigned k = 0; k < 9; k++)
            count(1, ++sent % nth == 0 ? r : BY_TASK(200));
        (void)report("n1");
    }
}

TEST_LOOP(a_lasting_share_is_a_steady_problem_until_its_cure, 0, 4)
{
    unsigned nth = _i < 2 ? 3 : 10;
    const struct proxy_request r = _i % 2 == 0 ? BY_TASK(500) : LEFT();

    orders(60, 1, BY_TASK(200));
    orders(nth == 3 ? 18 : 36, nth, r);
    for (unsigned i = 0; i < 200; i++) {
        ck_assert(fails() && !finding()->mostly);
        orders(3, nth, r);
    }
    orders(nth == 3 ? 12 : 21, 1, BY_TASK(200));
    ck_assert(!fails());
}

TEST(a_tenth_counts_although_some_reports_show_less)
{
    for (unsigned i = 0; i < 8; i++) {
        pass(3);
        count(13 + i % 2, BY_TASK(200));
        count(2 - i % 2, BY_TASK(500));
        (void)report("n1");
    }
    ck_assert(fails());
}

TEST_LOOP(a_hanging_site_fails_whether_or_not_its_path_is_known, 0, 2)
{
    orders(_i == 0 ? 60 : 3, 1, BY_TASK(200));
    orders(15, 1, LEFT());
    ck_assert(fails() && finding()->passed_on);
    HAS(finding()->summary, "45 of the last 45 ");
    HAS(finding()->causes[0], "45 times, the client gave up");
    HAS(metrics(SIZE_MAX), LABELS ",status=\"aborted\"} 45\n");
    ck_assert_double_eq(finding()->total->failed, 0);
    orders(12, 1, BY_TASK(200));
    ck_assert(!fails());
}

TEST(polls_streams_and_uploads_are_no_failures)
{
    orders(60, 1, BY_TASK(200));
    ck_assert_uint_eq(load(60, 0, 5, LEFT(.is_upload = true)), 0);
    ck_assert_uint_eq(load(60, 0, 5, LEFT(.status = 200, .task_answered = true)), 0);
    ck_assert_uint_eq(load(60, 1, 5, LEFT(.path = "/poll/1")), 0);
    count(1, (struct proxy_request){
                 .status = 204, .task_answered = true, .answer_ms = 6000, .path = "/poll/2" });
    ck_assert_uint_eq(load(60, 0, 5, LEFT(.path = "/poll/3")), 0);
    count(1, (struct proxy_request){ .status = 200, .task_answered = true, .answer_ms = 30000 });
    ck_assert_uint_eq(load(60, 0, 5, LEFT()), 0);
    orders(9, 1, BY_TASK(200)); /* so the late answer was an accident */
    ck_assert_uint_gt(load(20, 1, 1, LEFT()), 0);
}

TEST_LOOP(a_scanner_s_guesses_count_only_if_a_gateway_fails, 0, 2)
{
    struct proxy_request r = BY_TASK(_i == 0 ? 500 : 502);

    for (int i = 0; i < 26; i++) {
        r.path = arena_printf(&f.arena, "/%c.php", 'a' + i);
        (void)load(1, 2, 1, r);
    }
    ck_assert(fails() == (_i == 1));
}

TEST(the_maintenance_page_is_not_counted)
{
    const struct proxy_request page = { .status = 503, .reason = PROXY_REASON(PAUSED) };

    orders(1, 1, BY_TASK(200));
    ck_assert_uint_eq(load(60, 0, 5, page), 0);
    ck_assert_double_eq(finding()->total->failed, 0);
}

TEST(two_short_bursts_among_rare_failures_are_no_problem)
{
    for (int i = 0; i < 2; i++)
        ck_assert_uint_eq(load(2, 0, 50, BY_TASK(502)) + load(10, 49, 1, BY_TASK(500)), 0);
}

TEST(polls_that_never_get_an_answer_are_no_failures_on_an_idle_site)
{
    orders(60, 1, BY_TASK(200));
    ck_assert_uint_eq(load(60, 0, 5, LEFT(.path = "/events")), 0);
    count(1, (struct proxy_request){ .status = 200, .task_answered = true, .path = "/order" });
    ck_assert_uint_eq(load(60, 1, 5, LEFT(.path = "/order")), 0);
    ck_assert_uint_gt(load(60, 0, 5, LEFT(.path = "/order")), 0);
}

/* The agent does not know yet that the page usually answers at once. */
TEST(a_request_that_hangs_belongs_to_the_outage_of_a_quiet_route)
{
    for (unsigned i = 0; i < 3; i++) {
        pass(8);
        send_from("n1", 1, i < 2 ? BY_TASK(502) : LEFT());
    }
    ck_assert_int_eq(finding()->state, TRAFFIC_STATE(SUSPECT));
    HAS(finding()->summary, "3 of the last 3 requests");
}

TEST(a_front_page_that_has_never_answered_fails)
{
    ck_assert_uint_gt(load(60, 0, 5, LEFT()), 0);
}
