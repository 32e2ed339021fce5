/* Which failures do not count against a release, and how its rollback is watched. */
#include "test/unit/managerd/releases/core/visited_shop.h"

FIXTURE(open_shop, close_shop);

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
    visit(200);
    ck_assert(release()->state == RELEASE(PASSED) ||
              (per_second == 1 && release()->state == RELEASE(UNJUDGED)));
    has_image("web", image);
    ck_assert_uint_eq(failing_percent(), 0);
    if (_i / 3 >= 8)
        ck_assert_int_eq(release()->rollback, ROLLBACK(UNWATCHED));
}

TEST(requests_that_hung_in_the_old_tasks_do_not_count)
{
    per_second = 20;
    send("web", "slow-8:2", WEB);
    broken = "web:1";
    while (service_is_updating(world_service(w, "web")))
        visit(1);
    noise_percent = 50; /* their visitors give up */
    visit(10);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
    ck_assert_int_eq(release()->rollback, ROLLBACK(UNWATCHED));
}

#define FOLDER                                                                                     \
    "task.container.mounts[0].type=BIND task.container.mounts[0].source=/db "                      \
    "task.container.mounts[0].target=/db"

TEST(a_stop_is_excused_although_its_task_leaves_the_history)
{
    Skep__Cluster cluster = *store_cluster(w->store);
    Skep__ClusterSpec spec = *cluster.spec;

    spec.task_history_limit = 0;
    cluster.spec = &spec;
    store_tx_update(w->tx, &cluster.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    per_second = 20;
    send("db", "db:1", FOLDER);
    ends_as(RELEASE(PASSED), "");
    send("db", "db:2", FOLDER);
    visit(1);
    noise_percent = 100; /* its clients connect again */
    visit(9);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
}

TEST(requests_that_hung_during_a_rename_do_not_count)
{
    per_second = 20;
    send("db", "db:1", FOLDER);
    ends_as(RELEASE(PASSED), "");
    store_tx_author(w->tx, "operator", 7);
    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    store_tx_author(w->tx, "operator", 7);
    send("store", "slow-5:1", FOLDER);
    store_tx_author(w->tx, "operator", 7);
    send("web", "slow-5:2", WEB);
    per_second = 0; /* a request is counted only when it ends */
    visit(7);
    per_second = 20;
    noise_percent = 50;
    while (service_is_updating(world_service(w, "web")))
        visit(1);
    visit(9);
    noise_percent = 0;
    ends_as(RELEASE(PASSED), "");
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

/* A migration has broken the former version, and a new task fails before visitors meet the new one.
 */
TEST_LOOP(a_rollback_to_a_version_that_a_migration_has_broken_is_undone, 0, 2)
{
    const bool migrates = _i == 0; /* otherwise the cause may lie outside the project */

    send("migrate", migrates ? "exit-1:1" : "other:1", migrates ? ONCE : "");
    ends_as(RELEASE(PASSED), "");
    send("migrate", migrates ? "exit-1:2" : "other:2", migrates ? ONCE : "");
    send("web", "slow-20:2", WEB);
    broken = "web:1";
    visit(8);
    send("worker", "crash-1:2", "");
    await_rollback();
    ends_as(migrates ? RELEASE(FAILED) : RELEASE(TAKEN_BACK), "worker");
    has_image("web", migrates ? "slow-20:2" : "web:1");
}

TEST(an_early_served_request_does_not_keep_a_version_that_a_migration_has_broken)
{
    per_second = 5;
    send("migrate", "exit-1:1", ONCE);
    ends_as(RELEASE(PASSED), "");
    send("migrate", "exit-1:2", ONCE);
    send("web", "slow-20:2", WEB);
    broken = "web:1";
    visit(8);
    send("worker", "crash-1:2", "");
    await_rollback();
    visit(13);
    broken = "none";
    visit(1);
    broken = "web:1";
    ends_as(RELEASE(FAILED), "worker");
    has_image("web", "slow-20:2");
}

/* A busy site serves a tenth of its requests with the release, until its rollback begins. */
static void roll_back_at_a_tenth(bool under_way)
{
    per_second = 50;
    send("web", "web:2", under_way ? WEB " update.delay=60s update.parallelism=1" : WEB);
    visit(15);
    noise_percent = 90;
    await_rollback();
    ck_assert_uint_gt(10 * release()->failed_before, 8 * release()->requests_before);
    noise_percent = 0;
}

TEST(a_release_that_served_little_returns_if_the_former_version_serves_nothing)
{
    roll_back_at_a_tenth(true);
    broken = "web:1";
    for (int i = 0; i < 100 && release()->rollback == ROLLBACK(RETURNING); i++)
        visit(1);
    ck_assert_int_eq(release()->rollback, ROLLBACK(UNDONE));
    has_image("web", "web:2");
}

/* It begins just after the rollback, or during that of a release that has replaced all tasks. */
TEST_LOOP(a_provider_s_outage_does_not_bring_back_a_release_that_served_little, 0, 2)
{
    roll_back_at_a_tenth(_i == 0);
    visit(_i == 0 ? 3 : 0);
    noise_percent = 100;
    ends_as(RELEASE(TAKEN_BACK), "requests");
    ck_assert_int_eq(release()->rollback, ROLLBACK(UNPROVEN));
    has_image("web", "web:1");
}

/* A second passes, in which b.test gets four requests. */
static void visit_both(bool second_fails)
{
    Skep__TrafficReportRequest report = SKEP__TRAFFIC_REPORT_REQUEST__INIT;
    const struct traffic_counts c = { .served = second_fails ? 0 : 4,
                                      .failures[0] = second_fails ? 4 : 0 };
    Skep__RouteCounts *counts = traffic_counts_pack(&arena, &c);

    visit(1);
    counts->service_id = world_service(w, "web")->id;
    counts->route = (char *)"b.test";
    counts->age_ms = 999;
    report.id = w->now_ms;
    report.routes = &counts;
    report.n_routes = 1;
    (void)traffic_take(&traffic, w->store, "n1", &report, w->now_ms);
}

TEST(a_quiet_route_that_fails_alike_does_not_undo_a_rollback)
{
    per_second = 20;
    send("web", "web:1", WEB " https.routes[1]=b.test:80");
    traffic_deinit(&traffic); /* it knows only the first route */
    for (int i = 0; i < 60; i++)
        visit_both(false);
    send("web", "web:2", WEB " https.routes[1]=b.test:80");
    for (int i = 0; i < 120; i++)
        visit_both(i >= 5);
    contains(last_note(), "The former version has failed too");
    has_image("web", "web:1");
}

TEST(the_judge_steps_back_only_once)
{
    send("web", "web:2", WEB);
    send("worker", "crash-10:2", "");
    visit(10);
    broken = "web:1";
    await_rollback();
    ends_as(RELEASE(FAILED), "worker");
    contains(last_note(), "It is not taken back");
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

/* `up --send` stops the service just before it deploys. */
TEST_LOOP(an_operators_stop_does_not_count_against_the_former_version, 0, 4)
{
    ck_assert_int_eq(world_service_run(w, "web", true), 0);
    visit(_i < 2 ? 5 : 20);
    ck_assert_int_eq(world_service_run(w, "web", false), 0);
    visit(_i % 2);
    failed_seconds = 0;
    send("web", "bad:2", WEB);
    ends_as(RELEASE(TAKEN_BACK), "requests");
    has_image("web", "web:1");
    ck_assert_uint_le(failed_seconds, 15);
}

TEST(a_stop_does_not_hide_that_the_site_failed_before)
{
    noise_percent = 100;
    visit(40);
    ck_assert_int_eq(world_service_run(w, "web", true), 0);
    visit(5);
    ck_assert_int_eq(world_service_run(w, "web", false), 0);
    send("web", "web:2", WEB);
    noise_percent = 60;
    visit(90);
    has_image("web", "web:2");
}

TEST(a_service_that_stays_stopped_does_not_condemn_the_release_of_another)
{
    ck_assert_int_eq(world_service_run(w, "web", true), 0);
    visit(20);
    send("worker", "worker:2", "");
    visit(90);
    has_image("worker", "worker:2");
}

TEST(nothing_returns_to_a_version_whose_database_was_renamed)
{
    send("db", "db:1", FOLDER);
    ends_as(RELEASE(PASSED), "");
    store_tx_author(w->tx, "operator", 7);
    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    store_tx_author(w->tx, "operator", 7);
    send("store", "db:1", FOLDER);
    store_tx_author(w->tx, "operator", 7);
    send("web", "bad:2", WEB);
    ends_as(RELEASE(FAILED), "requests");
    has_image("web", "bad:2");
    ck_assert(service_is_paused(world_service(w, "web")));
}

/* Six of the last eleven requests have failed, as they do once in a while if 8 % always do. */
TEST(chance_failures_make_no_repair)
{
    per_second = 1;
    for (int i = 0; i < 11; i++) {
        noise_percent = i % 2 == 0 ? 100 : 0;
        visit(1);
    }
    noise_percent = 0;
    send("worker", "reject:2", "");
    ends_as(RELEASE(TAKEN_BACK), "worker");
    has_image("worker", "worker:1");
}

TEST(the_outage_of_a_replaced_task_makes_no_repair)
{
    struct store_iter it;

    per_second = 20;
    ck_assert(world_task_end(w,
                             store_service_tasks(w->store, world_service(w, "worker")->id, &it)->id,
                             SKEP__TASK_STATE__TASK_SHUTDOWN));
    noise_percent = 100;
    visit(3);
    noise_percent = 0;
    send("web", "reject:2", WEB);
    ends_as(RELEASE(TAKEN_BACK), "web");
}

/* A migration breaks the old tasks of a quiet site at about the time when the first new one serves.
 */
TEST_LOOP(a_quiet_site_keeps_a_release_whose_old_tasks_fail, 0, 24)
{
    const char *web = WEB " replicated.replicas=6 update.parallelism=1";
    const int start_s = 2 + _i % 4;

    per_second = 1 + _i / 4 % 2;
    send("web", "web:1", web);
    visit(40);
    send("web", arena_printf(&arena, "slow-%d:2", start_s), web);
    visit(start_s - 1 + _i / 8);
    broken = "web:1";
    visit(200);
    ck_assert_msg(release()->state < RELEASE(TAKEN_BACK), "%s", release()->reason);
    ck_assert_uint_eq(failing_percent(), 0);
}

TEST(the_outage_of_a_failed_host_is_not_held_against_the_next_release)
{
    struct store_iter it;

    send("db", "db:1",
         "task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=n1");
    ends_as(RELEASE(PASSED), "");
    report_fault("n1");
    ck_assert(world_task_end(w, store_service_tasks(w->store, world_service(w, "db")->id, &it)->id,
                             SKEP__TASK_STATE__TASK_SHUTDOWN));
    noise_percent = 100;
    visit(10);
    send("web", "web:2", WEB);
    ends_as(RELEASE(FAILED), "the site still fails");
    has_image("web", "web:2");
}
