/* The judge with the real orchestrator, under visitors whose requests fail at the image "bad". */
#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/model/protected.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"
#include "test/lib/disks_rig.h"
#include "test/sim/cluster_files.h"

#define FIRST " update.order=ORDER_START_FIRST rollback.order=ORDER_START_FIRST"
#define WEB "https.routes[0]=a.test:80 replicated.replicas=2" FIRST
#define ONCE " task.restart.condition=RESTART_NONE task.restart.may_exit=true"
#define AFTER " depends_on[0].service=migrate depends_on[0].condition=COMPLETED"

static struct arena arena;
static struct traffic traffic;
static struct releases *judge;
static struct prng dice;
static uint64_t per_second, noise_percent, failed_seconds;
static const char *broken; /* images with this word fail too, as after a migration */

static void send(const char *name, const char *image, const char *more)
{
    Skep__ServiceSpec *spec =
        spec_service(&arena, name,
                     arena_printf(&arena,
                                  "annotations.labels[0].key=com.docker.stack.namespace "
                                  "annotations.labels[0].value=shop task.container.image=%s %s",
                                  image, more));
    int rc = world_service(w, name) != NULL ? world_service_deploy(w, spec)
                                            : world_service_create(w, spec);

    ck_assert_msg(rc == 0, "%s", w->e.message);
}

static uint64_t failing_percent(void)
{
    uint64_t all = 0, bad = 0;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (!task_is_live(t) || !task_serves(t))
            continue;
        all++;
        const char *image = store_task_revision(w->store, t)->spec->task->container->image;

        bad += strstr(image, "bad") != NULL || strstr(image, broken) != NULL;
    }
    return all == 0 ? 100 : MAX(noise_percent, 100 * bad / all);
}

static void visit(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        Skep__TrafficReportRequest report = SKEP__TRAFFIC_REPORT_REQUEST__INIT;
        struct traffic_counts c = { 0 };

        world_run_ms(w, 1000);
        for (uint64_t k = 0; k < per_second; k++)
            c.failures[0] += prng_below(&dice, 100) < failing_percent();
        c.served = per_second - c.failures[0];
        failed_seconds += c.failures[0] > 0;
        Skep__RouteCounts *counts = traffic_counts_pack(&arena, &c);

        counts->service_id = world_service(w, "web")->id;
        counts->route = (char *)"a.test";
        counts->age_ms = 999;
        report.id = w->now_ms;
        report.routes = &counts;
        report.n_routes = 1;
        (void)traffic_take(&traffic, w->store, "n0", &report, w->now_ms);
    }
}

static void protect(bool on)
{
    Skep__ProjectProtectRequest request = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    request.name = (char *)"shop";
    request.protect = on;
    ck_assert_int_eq(world_change(w, control_project_protect, &request.base), 0);
}

static const Skep__Release *release(void)
{
    return protected_project(w->store, "shop")->release;
}

static void ends_as(Skep__Release__State state, const char *reason)
{
    visit(1);
    for (int i = 0; i < 400 && release_is_open(release()); i++)
        visit(1);
    ck_assert_msg(release()->state == state, "state %d: %s; %s", release()->state,
                  release()->reason, release()->n_notes > 0 ? release()->notes[0] : "");
    contains(release()->reason, reason);
}

static void await_rollback(void)
{
    for (int i = 0; i < 100 && (i == 0 || release()->state == RELEASE(WATCHED)); i++)
        visit(1);
    ck_assert_int_eq(release()->rollback, ROLLBACK(RETURNING));
}

static const char *last_note(void)
{
    return release()->n_notes > 0 ? release()->notes[release()->n_notes - 1] : "";
}

static void has_image(const char *name, const char *image)
{
    ck_assert_str_eq(world_service(w, name)->spec->task->container->image, image);
}

static void open_shop(void)
{
    setup();
    traffic_deinit(&traffic); /* a failed test leaves it */
    judge = releases_new();
    releases_use_traffic(judge, &traffic);
    world_add_core(w, &releases_ops, judge);
    prng_init(&dice, 7);
    per_second = 3;
    noise_percent = 0;
    broken = "bad";
    send("web", "web:1", WEB);
    send("worker", "worker:1", "");
    world_run_ms(w, 10000);
    protect(true);
    visit(20);
    failed_seconds = 0;
}

static void close_shop(void)
{
    teardown();
    releases_free(judge);
    traffic_deinit(&traffic);
    arena_deinit(&arena);
}

FIXTURE(open_shop, close_shop);

TEST_LOOP(good_releases_pass_among_errors, 0, 3)
{
    per_second = (uint64_t[]){ 1, 3, 100 }[_i];
    noise_percent = 2;
    for (int i = 2; i < 32; i++) {
        send("web", arena_printf(&arena, "web:%d", i), WEB);
        ends_as(RELEASE(PASSED), "requests failed");
    }
}

TEST(failing_requests_take_back_the_whole_release_each_time)
{
    for (int i = 0; i < 3; i++) {
        send("worker", "worker:2", "");
        send("extra", "extra:1", "");
        send("web", "bad:2", WEB);
        ends_as(RELEASE(TAKEN_BACK), "requests to https://a.test failed");
        has_image("web", "web:1");
        has_image("worker", "worker:1");
        ck_assert_ptr_null(world_service(w, "extra"));
        ck_assert(service_rolled_back(world_service(w, "web")));
        ck_assert_uint_gt(release()->n_task_ids, 0);
        ck_assert_int_eq(release()->rollback, ROLLBACK(HELPED));
        ck_assert_uint_eq(release()->n_notes, 0);
        ck_assert_uint_eq(failing_percent(), 0);
    }
    contains(world_service(w, "web")->update_status->message, "https://a.test failed");
    send("web", "web:1", WEB);
    ck_assert(!service_rolled_back(world_service(w, "web")));
    send("web", "web:3", WEB);
    ends_as(RELEASE(PASSED), "0 of");
}

TEST_LOOP(a_failed_task_takes_it_back_without_traffic, 0, 4)
{
    per_second = 0;
    send("web", "web:2", WEB);
    send("worker", (const char *[]){ "crash-25:2", "crash-1:2", "reject:2", "crash-1:2" }[_i],
         _i == 3 ? "update.failure_action=FAILURE_ROLLBACK" : "");
    ends_as(RELEASE(TAKEN_BACK), "a new task of worker failed");
    has_image("web", "web:1");
    has_image("worker", "worker:1");
}

TEST(few_requests_judge_nothing)
{
    per_second = 0;
    send("web", "bad:2", WEB);
    ends_as(RELEASE(UNJUDGED), "there were 0");
    per_second = 3;
    visit(60);
    has_image("web", "bad:2");
}

TEST(a_new_leader_goes_on)
{
    send("web", "bad:2", WEB);
    visit(4);
    world_change_leader(w);
    traffic_deinit(&traffic);
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(a_short_burst_is_forgiven)
{
    per_second = 100;
    send("web", "web:2", WEB);
    visit(3);
    noise_percent = 100;
    visit(1);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "100 of");
}

TEST(a_repair_stays_whether_it_helps_or_not)
{
    noise_percent = 100;
    visit(2);
    send("web", "web:2", WEB);
    ends_as(RELEASE(FAILED), "the site still fails");
    ck_assert(service_is_paused(world_service(w, "web")));
    send("web", "warm-15:3", WEB);
    visit(28);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
    has_image("web", "warm-15:3");
}

TEST(a_service_that_crashed_before_is_not_held_against_the_release)
{
    protect(false);
    send("worker", "crash-10:1", "");
    visit(60);
    protect(true);
    send("worker", "crash-10:2", "");
    ends_as(RELEASE(FAILED), "worker");
    has_image("worker", "crash-10:2");
}

/* The failures go on for a while after the host has gone, as when it had the address. */
static void survives_the_host(void)
{
    visit(8);
    ck_assert_str_eq(release()->failed_node, disks_node(d, "n1"));
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
    has_image("web", "web:2");
}

TEST(a_failed_host_suspends_the_watch)
{
    send("web", "web:2", WEB);
    noise_percent = 100;
    visit(6);
    lose("n1");
    survives_the_host();
}

TEST_LOOP(a_bad_release_is_taken_back_when_the_host_has_left, 0, 2)
{
    send("web", _i == 0 ? "bad:2" : "crash-5:2", WEB);
    visit(2);
    lose("n1");
    ends_as(RELEASE(TAKEN_BACK), _i == 0 ? "requests" : "web");
    has_image("web", "web:1");
}

TEST(a_project_that_needs_the_lost_host_gets_no_verdict)
{
    send("db", "db:1",
         "task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=n1");
    ends_as(RELEASE(PASSED), "");
    send("web", "web:2", WEB);
    visit(2);
    lose("n1");
    noise_percent = 100;
    ends_as(RELEASE(UNJUDGED), "host n1 failed");
    contains(last_note(), "requests to https://a.test failed");
    has_image("web", "web:2");
}

/* The verdict stays, as it does when healing is off, so the fault has no time. */
static void report_fault(const char *name)
{
    Skep__Node node = *store_node(w->store, disks_node(d, name));
    Skep__Fitness fitness = SKEP__FITNESS__INIT;

    fitness.fault = SKEP__HOST_CHECK__KIND__ENGINE;
    node.fitness = &fitness;
    store_tx_update(w->tx, &node.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

TEST_LOOP(a_new_leader_knows_of_a_host_that_has_just_failed, 0, 3)
{
    send("web", "web:2", WEB);
    noise_percent = 100;
    visit(3 * _i);
    (_i == 2 ? report_fault : lose)("n1");
    world_change_leader(w);
    if (_i == 2)
        ends_as(RELEASE(UNJUDGED), "host n1 failed"); /* it stays up, and faulty */
    else
        survives_the_host();
}

TEST(a_new_leader_lets_a_correction_roll_out)
{
    per_second = 100;
    send("web", "bad:2", WEB);
    visit(5);
    send("web", "warm-20:3", WEB);
    visit(1);
    world_change_leader(w);
    ends_as(RELEASE(PASSED), "");
}

TEST(a_new_leader_knows_of_a_host_that_came_back_and_failed_again)
{
    world_node_connect(w, disks_node(d, "n1"), false);
    visit(20);
    send("web", "web:2", WEB);
    visit(2);
    world_node_connect(w, disks_node(d, "n1"), true);
    visit(2);
    lose("n1");
    world_change_leader(w);
    survives_the_host();
}

TEST(a_host_that_was_never_ready_excuses_nothing)
{
    send("web", "bad:2", WEB);
    visit(1);
    world_node_add(w, "new");
    Skep__Node node = *store_node(w->store, "new");
    Skep__NodeStatus unknown = SKEP__NODE_STATUS__INIT;

    node.status = &unknown;
    store_tx_update(w->tx, &node.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    visit(1);
    world_node_connect(w, "new", false);
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST_LOOP(a_host_that_failed_before_the_release_excuses_nothing, 0, 2)
{
    report_fault("n1");
    visit(20);
    send("web", "bad:2", WEB);
    visit(4 * _i);
    lose("n1");
    world_change_leader(w);
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

static uint64_t silent_ms;

static const Skep__NodeHealth *last_heard(void *ctx, const char *node_id, uint64_t *ret_heard_ms)
{
    (void)ctx, (void)node_id;
    *ret_heard_ms = silent_ms;
    return NULL;
}

TEST(a_silent_host_delays_the_verdict_for_a_while)
{
    silent_ms = w->now_ms;
    w->heartbeat = last_heard;
    send("web", "bad:2", WEB);
    visit(25);
    has_image("web", "bad:2");
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(a_service_that_must_stop_is_excused)
{
    send("web", "web:1", WEB " replicated.replicas=1");
    visit(10);
    send("web", "warm-25:2", "https.routes[0]=a.test:80");
    ends_as(RELEASE(PASSED), "");
    ck_assert_uint_gt(failed_seconds, 20);
}

TEST_LOOP(a_migration_never_runs_again, 0, 3)
{
    const char *web = _i == 1 ? WEB : WEB AFTER, *image = _i == 2 ? "crash-1:2" : "exit-1:2";

    send("migrate", "exit-1:1", ONCE);
    send("web", "web:1", web);
    ends_as(RELEASE(PASSED), "");
    send("migrate", image, ONCE " update.failure_action=FAILURE_ROLLBACK");
    send("web", "bad:2", web);
    ends_as(RELEASE(TAKEN_BACK), _i == 2 ? "migrate" : "requests");
    visit(60);
    has_image("migrate", image);
    ck_assert_uint_eq(store_service_task_count(w->store, world_service(w, "migrate")->id), 2);
    ck_assert_uint_eq(failing_percent(), 0);
    ck_assert(!service_is_updating(world_service(w, "web")));
    scale("web", 0);
    visit(10);
    scale("web", 1);
    visit(10);
    ck_assert_uint_eq(failing_percent(), 0);
}

TEST_LOOP(a_service_that_has_started_on_its_data_pauses, 0, 3)
{
    const char *image = (const char *[]){ "db:2", "crash-1:2", "reject:2" }[_i];

    send("db", "db:1", DATA "data");
    ends_as(RELEASE(PASSED), "");
    send("db", image, _i == 1 ? DATA "data update.failure_action=FAILURE_ROLLBACK" : DATA "data");
    send("web", "bad:2", WEB);
    ends_as(_i == 2 ? RELEASE(TAKEN_BACK) : RELEASE(FAILED), "failed");
    visit(20);
    has_image("web", "web:1");
    has_image("db", _i == 2 ? "db:1" : image);
    ck_assert(service_is_paused(world_service(w, "db")) == (_i != 2));
    if (_i != 2)
        contains(release()->notes[0], "ctl service rollback --to 1 db");
    scale("db", 0);
    visit(10);
    scale("db", 1);
    visit(1);
    struct store_iter it;
    const Skep__Task *t = store_service_tasks(w->store, world_service(w, "db")->id, &it);

    has_image("db", store_task_revision(w->store, t)->spec->task->container->image);
}

TEST(a_start_on_the_data_outlasts_the_history_of_tasks)
{
    Skep__Cluster cluster = *store_cluster(w->store);
    Skep__ClusterSpec spec = *cluster.spec;

    spec.task_history_limit = 0;
    cluster.spec = &spec;
    store_tx_update(w->tx, &cluster.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    send("db", "db:1", DATA "data");
    ends_as(RELEASE(PASSED), "");
    send("db", "db:2", DATA "data");
    visit(2); /* its update has not completed, so only its task tells */
    struct store_iter it;
    const struct id writer =
        id_from_str(store_service_tasks(w->store, world_service(w, "db")->id, &it)->id);

    send("db", "reject:3", DATA "data");
    ck_assert(world_task_end(w, writer.s, SKEP__TASK_STATE__TASK_FAILED));
    ends_as(RELEASE(FAILED), "failed");
    has_image("db", "reject:3");
}

TEST(a_take_back_keeps_guards_and_replicas)
{
    send("web", "web:1", WEB " https.allow[0]=10.0.0.0/8 https.allow[1]=192.0.2.0/24");
    ends_as(RELEASE(PASSED), "");
    send("web", "bad:2", WEB " https.allow[0]=10.0.0.0/8");
    scale("web", 3);
    ends_as(RELEASE(TAKEN_BACK), "");
    ck_assert_uint_eq(world_service(w, "web")->spec->https->n_allow, 1);
    ck_assert_uint_eq(world_service(w, "web")->spec->replicated->replicas, 3);
}

TEST_LOOP(an_operators_retreat_is_never_undone, 0, 2)
{
    send("worker", "worker:2", "");
    visit(10);
    ck_assert_int_eq(
        _i == 0 ? world_service_remove(w, "worker") : world_service_update(w, "worker", NULL), 0);
    noise_percent = 100;
    visit(60);
    ends_as(RELEASE(UNJUDGED), "an operator");
}

TEST(scaling_and_restarts_are_no_release)
{
    scale("web", 3);
    send("worker", "worker:1", "task.force_update=1");
    visit(5);
    ck_assert_ptr_null(release());
}

TEST(a_service_without_replicas_excuses_nothing)
{
    scale("worker", 0);
    visit(5);
    send("worker", "worker:2", "replicated.replicas=0");
    send("web", "bad:2", WEB);
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(one_failed_page_on_a_quiet_site_is_only_reported)
{
    send("web", "web:2", WEB);
    visit(2);
    per_second = 8;
    noise_percent = 100;
    visit(1);
    per_second = 0;
    ends_as(RELEASE(UNJUDGED), "8 of the last 8");
}

TEST(two_errors_make_no_repair)
{
    per_second = 2;
    noise_percent = 100;
    visit(1);
    noise_percent = 0;
    send("web", "bad:2", WEB);
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(an_added_migration_is_not_killed)
{
    send("import", "exit-300:1", ONCE);
    send("extra", "extra:1", "");
    send("web", "bad:2", WEB);
    ends_as(RELEASE(FAILED), "requests");
    has_image("web", "web:1");
    has_image("import", "exit-300:1");
    has_image("extra", "extra:1");
}

TEST(the_late_failures_of_a_release_do_not_excuse_the_next)
{
    send("web", "bad:2", WEB);
    await_rollback();
    noise_percent = 90;
    visit(8);
    send("web", "bad:3", WEB);
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(a_partial_repair_after_a_take_back_stays)
{
    send("web", "bad:2", WEB);
    ends_as(RELEASE(TAKEN_BACK), "requests");
    noise_percent = 100;
    visit(15);
    send("web", "web:3", WEB);
    visit(1);
    noise_percent = 90;
    ends_as(RELEASE(FAILED), "the site still fails");
}

TEST(a_route_that_moves_back_keeps_its_guard)
{
    send("web", "web:1", "");
    send("worker", "crash-10:2", WEB " https.allow[0]=10.0.0.0/8");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    ck_assert_uint_eq(world_service(w, "web")->spec->https->n_allow, 1);
}

TEST(a_paused_release_that_is_sent_again_is_judged_again)
{
    const char *web = "https.routes[0]=a.test:80" DATA "uploads";

    send("web", "web:1", web);
    ends_as(RELEASE(PASSED), "");
    for (int i = 0; i < 2; i++) {
        send("web", "web:2", web);
        visit(1);
        ck_assert_int_eq(release()->state, RELEASE(WATCHED));
        noise_percent = 100;
        ends_as(RELEASE(FAILED), "requests");
        ck_assert(service_is_paused(world_service(w, "web")));
        const ProtobufCMessage *paused = &world_service(w, "web")->base;

        visit(30);
        traffic_on_event(&traffic, w->store,
                         &(struct store_event){ .action = STORE_UPDATE,
                                                .kind = SKEP__KIND__KIND_SERVICE,
                                                .before = paused,
                                                .after = paused },
                         w->now_ms);
        ck_assert(traffic_of_route(&traffic, object_id(paused), "a.test")->watch.failing);
    }
    noise_percent = 0;
    send("web", "web:2", web);
    ends_as(RELEASE(PASSED), "");
}

#define KEY " task.container.secrets[0].secret_name=key"

static void put_key(const char *data)
{
    ck_assert_msg(world_secret_put(w, "key", data, "") == 0, "%s", w->e.message);
}

/* Leaves a rotation open, at the canary of a service outside the project, after its verdict. */
static void rotate_up_to_canary(void)
{
    put_key("old");
    send("report", "exit-1:1", "replicated_job.max_concurrent=1 schedule.expression=@yearly" KEY);
    ck_assert_int_eq(
        world_service_create(
            w, spec_service(&arena, "other", "replicated.replicas=2 update.canary=1" KEY)),
        0);
    ends_as(RELEASE(PASSED), "");
    put_key("new");
    ends_as(RELEASE(PASSED), "");
}

static bool report_has_current_key(void)
{
    return file_is_used(world_service(w, "report")->spec,
                        object_id(file_current(w->store, SKEP__KIND__KIND_SECRET, "key")));
}

TEST(an_undone_rotation_is_no_release)
{
    rotate_up_to_canary();
    const uint64_t number = release()->number;

    ck_assert_int_eq(world_service_update(w, "other", NULL), 0);
    visit(2);
    ck_assert_uint_gt(protected_project(w->store, "shop")->seen_number, number);
    ck_assert_uint_eq(release()->number, number);
}

TEST(a_take_back_does_not_repeat_an_undone_rotation)
{
    rotate_up_to_canary();
    send("web", "bad:2", WEB);
    visit(1);
    ck_assert_int_eq(world_service_update(w, "other", NULL), 0);
    ends_as(RELEASE(TAKEN_BACK), "requests");
    has_image("web", "web:1");
    ck_assert(report_has_current_key());
}

TEST(a_migration_whose_former_version_never_started_stays)
{
    protect(false);
    send("migrate", "exit-1:1", ONCE);
    visit(10);
    send("migrate", "slow-500:2", ONCE);
    visit(2);
    protect(true);
    send("migrate", "exit-1:3", ONCE);
    send("web", "bad:2", WEB);
    ends_as(RELEASE(TAKEN_BACK), "requests");
    has_image("migrate", "exit-1:3");
}

TEST(a_version_has_written_although_its_tasks_have_left_the_history)
{
    send("db", "db:1", DATA "data");
    ends_as(RELEASE(PASSED), "");
    send("db", "db:2", DATA "data");
    visit(10);
    send("db", "db:2", DATA "data replicated.replicas=0");
    visit(3);
    send("worker", "reject:2", "");
    ends_as(RELEASE(FAILED), "worker");
    has_image("db", "db:2");
}

TEST(a_version_that_never_had_replicas_has_not_written)
{
    send("db", "db:1", DATA "data replicated.replicas=0");
    visit(40);
    send("db", "db:2", DATA "data replicated.replicas=0");
    send("worker", "reject:2", "");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("db", "db:1");
}

TEST(a_take_back_spreads_no_canary_when_the_history_has_only_canaries)
{
    protect(false);
    for (int i = 2; i <= 2 + REVISIONS_KEPT; i++)
        send("web", arena_printf(&arena, "web:%d", i), WEB " update.canary=1");
    visit(10);
    protect(true);
    send("web", "reject:20", WEB);
    ends_as(RELEASE(TAKEN_BACK), "web");
    has_image("web", "web:1");
}

/* ---- failures that do not count ---- */

TEST_LOOP(failures_that_have_ended_do_not_count, 0, 12)
{
    per_second = (uint64_t[]){ 3, 10, 100 }[_i % 3];
    send("web", "web:2", WEB);
    visit(2);
    noise_percent = 100;
    visit(3 + _i / 3);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
}

/* A migration breaks the old tasks 0 to 19 s before the first new one serves. */
TEST_LOOP(the_new_version_serves_in_the_end, 0, 60)
{
    per_second = (uint64_t[]){ 1, 3, 100 }[_i % 3];
    const char *image = arena_printf(&arena, "slow-%d:2", 1 + _i / 3);

    send("worker", "worker:2", "");
    send("web", image, WEB);
    broken = "web:1";
    ends_as(RELEASE(PASSED), "");
    has_image("web", image);
    ck_assert_uint_eq(failing_percent(), 0);
    if (_i / 3 >= 8)
        ck_assert_int_eq(release()->rollback, ROLLBACK(UNWATCHED));
}

/* ---- the watch of the rollback ---- */

#define YEARLY "replicated_job.max_concurrent=1 schedule.expression=@yearly"
#define SLOWLY " update.delay=20s update.parallelism=1"

TEST_LOOP(a_rollback_that_is_worse_is_undone, 0, 2)
{
    per_second = 10;
    send("cleanup", "exit-1:1", YEARLY);
    ends_as(RELEASE(PASSED), "");
    send("cleanup", "exit-1:2", YEARLY); /* the history takes a job's rollback for an operator's */
    send("extra", "extra:1", "");
    send("web", "web:2", WEB SLOWLY);
    visit(2);
    broken = "web:1";
    await_rollback();
    if (_i == 1) {
        world_change_leader(w);
        traffic_deinit(&traffic);
    }
    ends_as(RELEASE(PASSED), "");
    ck_assert_int_eq(release()->rollback, ROLLBACK(UNDONE));
    contains(last_note(), "so Skep has deployed the release again");
    has_image("web", "web:2");
    has_image("extra", "extra:1");
    ck_assert(!service_rolled_back(world_service(w, "web")));
    ck_assert_uint_eq(failing_percent(), 0);
}

TEST(the_judge_steps_back_only_once)
{
    send("web", "web:2", WEB);
    send("worker", "crash-10:2", "");
    visit(10);
    broken = "web:1";
    await_rollback();
    ends_as(RELEASE(FAILED), "worker");
    contains(last_note(), "ctl stack history shop");
    const uint64_t number = protected_project(w->store, "shop")->seen_number;

    visit(200);
    ck_assert_uint_eq(protected_project(w->store, "shop")->seen_number, number);
    has_image("web", "web:2");
    ck_assert_uint_eq(failing_percent(), 0);
}

TEST(a_partial_rollback_is_undone_too_but_the_release_stays_failed)
{
    send("db", "db:1", DATA "data");
    ends_as(RELEASE(PASSED), "");
    send("db", "db:2", DATA "data");
    send("web", "web:2", WEB);
    send("worker", "reject:2", "");
    visit(7);
    await_rollback();
    broken = "web:1";
    ends_as(RELEASE(FAILED), "");
    ck_assert_msg(release()->rollback == ROLLBACK(UNDONE), "%d: %s", release()->rollback,
                  last_note());
    has_image("web", "web:2");
    ck_assert(service_is_paused(world_service(w, "db")));
}

TEST_LOOP(a_former_version_that_fails_alike_clears_the_release, 0, 2)
{
    send("web", "web:2", WEB);
    visit(3);
    noise_percent = 100;
    await_rollback();
    visit(_i == 0 ? 8 : 0);
    noise_percent = _i == 0 ? 0 : 100;
    ends_as(RELEASE(TAKEN_BACK), "requests");
    ck_assert_int_eq(release()->rollback, _i == 0 ? ROLLBACK(HELPED) : ROLLBACK(UNPROVEN));
    contains(last_note(), "The release was probably not the cause");
    has_image("web", "web:1");
}

TEST(a_former_version_that_does_not_run_is_not_called_back)
{
    protect(false);
    send("worker", "crash-100:1", "");
    visit(10);
    protect(true);
    send("worker", "worker:2", "");
    send("web", "bad:2", WEB);
    await_rollback();
    visit(1);
    struct store_iter it;
    const Skep__Task *t = store_service_tasks(w->store, world_service(w, "worker")->id, &it);

    while (!task_is_live(t))
        t = store_iter_next(&it);
    ck_assert(world_task_end(w, t->id, SKEP__TASK_STATE__TASK_FAILED));
    ends_as(RELEASE(TAKEN_BACK), "requests");
    ck_assert_int_eq(release()->rollback, ROLLBACK(UNPROVEN));
    contains(last_note(), "The former version of worker does not run");
}

TEST(an_operators_change_ends_the_watch_of_the_rollback)
{
    send("web", "web:2", WEB SLOWLY);
    visit(2);
    broken = "web:1";
    await_rollback();
    ck_assert_int_eq(world_service_remove(w, "worker"), 0);
    ends_as(RELEASE(TAKEN_BACK), "requests");
    contains(last_note(), "It is not known whether");
    has_image("web", "web:1");
}

/* _i == 1: the one good replica could not take the load of eight. */
TEST_LOOP(a_condemned_replica_does_not_wait_for_its_successor, 0, 2)
{
    const char *web =
        _i == 0 ? WEB SLOWLY : WEB SLOWLY " replicated.replicas=8 update.parallelism=7";

    protect(false);
    send("web", "slow-25:1", web);
    visit(200);
    protect(true);
    send("web", "bad:2", web);
    await_rollback();
    visit(2);
    ck_assert((failing_percent() == 0) == (_i == 0));
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(a_former_version_gets_time_to_warm_up)
{
    per_second = 10;
    send("web", "web:2", WEB);
    send("worker", "crash-5:2", "");
    await_rollback();
    noise_percent = 100;
    visit(12);
    noise_percent = 0;
    ends_as(RELEASE(TAKEN_BACK), "worker");
    ck_assert_int_eq(release()->rollback, ROLLBACK(HELPED));
}

TEST(stopping_the_site_does_not_bring_the_release_back)
{
    send("web", "web:2", WEB);
    send("worker", "crash-5:2", "");
    await_rollback();
    ck_assert_int_eq(world_service_run(w, "web", true), 0);
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("web", "web:1");
}

TEST(bursts_that_come_again_count)
{
    per_second = 10;
    send("web", "web:2", WEB);
    for (int i = 0; i < 3 && (i == 0 || release()->state == RELEASE(WATCHED)); i++) {
        noise_percent = 0;
        visit(9);
        noise_percent = 100;
        visit(3);
    }
    noise_percent = 0;
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST(a_bad_canary_is_taken_back_although_it_failed_beside_a_migration)
{
    send("migrate", "exit-1:1", ONCE);
    ends_as(RELEASE(PASSED), "");
    send("migrate", "exit-10:2", ONCE);
    send("web", "bad:2", WEB " update.canary=1");
    ends_as(RELEASE(TAKEN_BACK), "requests");
}

TEST_LOOP(a_deployment_does_not_inherit_an_undone_or_suspended_watch, 0, 2)
{
    per_second = 10;
    send("web", "web:2", WEB SLOWLY);
    visit(2);
    if (_i == 0)
        report_fault("n1");
    else
        broken = "web:1";
    for (int i = 0; i < 100 && release()->rollback != ROLLBACK(UNDONE); i++)
        visit(1);
    ck_assert(release_is_open(release()));
    visit(_i == 0 ? 0 : 25);
    send("worker", "crash-1:2", "");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("worker", "worker:1");
}

TEST_LOOP(a_release_without_a_new_server_is_judged_too, 0, 2)
{
    send("migrate", "exit-1:1", ONCE);
    ends_as(RELEASE(PASSED), "");
    if (_i == 0)
        send("migrate", "exit-1:2", ONCE);
    else
        send("web", "web:1", WEB " https.routes[0]=a.test:81");
    noise_percent = 100;
    ends_as(RELEASE(TAKEN_BACK), "requests");
}
