/* Which releases are taken back, and what their rollback leaves. */
#include "test/unit/managerd/releases/core/visited_shop.h"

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

/* In the second case only the worker has changed. */
TEST_LOOP(failed_requests_show_the_log_of_a_worker_only_if_no_server_has_changed, 0, 2)
{
    send("worker", "worker:2", "");
    if (_i == 0) {
        send("web", "bad:2", WEB);
    } else {
        visit(10);
        broken = "web";
    }
    await_rollback();
    ck_assert_uint_eq(release()->n_task_ids, 1);
    ck_assert_str_eq(store_task(w->store, release()->task_ids[0])->service_id,
                     world_service(w, _i == 0 ? "web" : "worker")->id);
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
    ends_as(RELEASE(PASSED), "requests failed, after 100 failures during the update");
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

TEST(a_repair_is_not_blamed_for_a_host_that_fails_at_the_end_of_its_watch)
{
    noise_percent = 100;
    visit(2);
    send("web", "web:2", WEB);
    noise_percent = 0;
    while (service_is_updating(world_service(w, "web")))
        visit(1);
    per_second = 1;
    visit(RELEASE_WATCH_MS / 1000 - 3);
    per_second = 20;
    noise_percent = 100;
    visit(6);
    lose("n1");
    visit(1);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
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
        contains(release()->notes[0], "db is paused, because its new version");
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

TEST(a_take_back_of_a_route_spreads_no_canary)
{
    send("web", "web:2", WEB " update.canary=1");
    visit(10);
    protect(false);
    visit(1);
    protect(true);
    send("web", "web:2", WEB " update.canary=1 https.routes[1]=b.test:80");
    send("worker", "reject:2", "");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("web", "web:1");
}

static const char *const other_ports[] = { " https.routes[1]=c.test:9000",
                                           " endpoint.ports[0].target_port=3000" };

TEST_LOOP(a_service_pauses_if_its_canaries_had_other_ports, 0, ARRAY_LEN(other_ports))
{
    protect(false);
    send("web", "web:2", arena_printf(&arena, WEB " update.canary=1%s", other_ports[_i]));
    visit(10);
    protect(true);
    send("web", "reject:3", arena_printf(&arena, WEB "%s", other_ports[_i]));
    ends_as(RELEASE(FAILED), "web");
    has_image("web", "reject:3");
}

#define RETRIED " task.restart.condition=RESTART_ON_FAILURE task.restart.delay=2s"

TEST(a_migration_that_is_retried_for_ever_fails_its_release)
{
    send("migrate", "exit-1:1", RETRIED);
    send("web", "web:1", WEB AFTER);
    ends_as(RELEASE(PASSED), "");
    send("migrate", "crash-1:2", RETRIED " update.failure_action=FAILURE_CONTINUE");
    send("web", "web:2", WEB AFTER);
    visit(200);
    ck_assert_int_eq(release()->state, RELEASE(WATCHED));
    ends_as(RELEASE(TAKEN_BACK), "migrate");
    has_image("web", "web:1");
}

TEST(a_migration_stays_although_failures_have_filled_its_history)
{
    send("migrate", "exit-1:1", RETRIED);
    ends_as(RELEASE(PASSED), "");
    protect(false);
    send("migrate", "crash-1:2", RETRIED);
    visit(1);
    protect(true);
    visit(60);
    send("migrate", "crash-1:3", RETRIED);
    send("worker", "reject:2", "");
    visit(60);
    ck_assert(!release_is_open(release()));
    has_image("migrate", "crash-1:3");
}

TEST(a_migration_stays_although_its_former_version_had_not_ended)
{
    send("migrate", "exit-1:1", ONCE);
    ends_as(RELEASE(PASSED), "");
    protect(false);
    send("migrate", "exit-500:2", ONCE " update.monitor=60s");
    visit(3);
    protect(true);
    send("migrate", "exit-1:3", ONCE);
    send("worker", "reject:2", "");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("migrate", "exit-1:3");
}

/* The new version completes, or fails. */
TEST_LOOP(a_migration_stays_although_its_last_run_was_interrupted, 0, 2)
{
    const char *image = _i == 0 ? "exit-1:3" : "crash-1:3";

    protect(false);
    send("migrate", "exit-1:1", ONCE);
    visit(10);
    send("migrate", "exit-500:2", ONCE);
    visit(60);
    protect(true);
    send("migrate", image, ONCE);
    send("worker", "reject:2", "");
    ends_as(RELEASE(TAKEN_BACK), "failed");
    has_image("migrate", image);
}

/* It has got requests, or has run for long. */
TEST_LOOP(a_server_is_taken_back_although_its_new_version_exits_with_0, 0, 2)
{
    const char *more = _i == 0 ? ONCE " endpoint.ports[0].target_port=80" : ONCE;

    send("server", "server:1", more);
    ends_as(RELEASE(PASSED), "");
    visit(_i == 0 ? 0 : 600);
    send("server", "exit-1:2", more);
    send("worker", "crash-5:2", "");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("server", "server:1");
}
