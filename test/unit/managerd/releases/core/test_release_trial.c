/* A service that cannot be rolled back keeps former replicas until its new ones are judged. */
#include "test/unit/managerd/releases/core/visited_shop.h"

#define SITE                                                                                       \
    "https.routes[0]=a.test:80 replicated.replicas=2 update.parallelism=1 "                        \
    "task.container.mounts[0].type=BIND task.container.mounts[0].source=/up "                      \
    "task.container.mounts[0].target=/up"

FIXTURE(open_shop, close_shop);

static void open_site(const char *spec)
{
    protect(false);
    send("web", "web:2", spec);
    visit(30);
    protect(true);
    visit(1);
}

static const Skep__Task *serving(const char *image, unsigned *ret_count)
{
    const Skep__Task *found = NULL;
    struct store_iter it;

    *ret_count = 0;
    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (task_is_live(t) && task_serves(t) &&
            strcmp(store_task_revision(w->store, t)->spec->task->container->image, image) == 0) {
            found = t;
            ++*ret_count;
        }
    }
    return found;
}

static unsigned replicas_of(const char *image)
{
    unsigned count;

    (void)serving(image, &count);
    return count;
}

static bool is_on_trial(void)
{
    return release_has_trial(world_service(w, "web")) &&
           (protected_project(w->store, "shop") == NULL || release()->n_cleared == 0);
}

static void await_trial(void)
{
    for (int i = 0; i < 60 && !is_on_trial(); i++)
        visit(1);
    ck_assert(is_on_trial());
}

/* Returns the seconds of trial until the update has completed. */
static unsigned complete(void)
{
    unsigned seconds = 0;

    for (int i = 0; i < 200 && service_is_updating(world_service(w, "web")); i++) {
        seconds += is_on_trial();
        visit(1);
    }
    ck_assert_int_eq(service_update_state(world_service(w, "web")),
                     SKEP__UPDATE_STATUS__STATE__COMPLETED);
    ck_assert(!world_service(w, "web")->update_status->awaits_verdict);
    return seconds;
}

TEST_LOOP(former_replicas_outlast_a_bad_release_and_get_the_requests, 0, 15)
{
    const char *spec = (const char *[]){ SITE, SITE FIRST, SITE FIRST " update.parallelism=0",
                                         SITE " replicated.replicas=8 update.parallelism=5",
                                         SITE " update.failure_action=FAILURE_ROLLBACK" }[_i % 5];

    per_second = (uint64_t[]){ 1, 3, 100 }[_i / 5];
    open_site(spec);
    /* Neither a repetition nor a bad correction takes the last good replica away. */
    for (int i = 0; i < 3; i++) {
        send("web", i < 2 ? "bad:3" : "bad:4", spec);
        ends_as(RELEASE(FAILED), "requests");
        contains(last_note(), "former replicas of web get its requests");
        visit(40);
        ck_assert_uint_ge(replicas_of("web:2"), _i % 5 == 3 ? 2 : 1);
        ck_assert_uint_eq(failing_percent(), 0);
    }
    send("web", "web:5", spec);
    ends_as(RELEASE(PASSED), "");
    ck_assert_uint_eq(replicas_of("web:2"), 0);
}

TEST_LOOP(a_restart_during_the_pause_gets_a_trial, 0, 2)
{
    const char *spec = _i == 0 ? SITE : SITE FIRST;

    open_site(spec);
    send("web", "bad:3", spec);
    ends_as(RELEASE(FAILED), "requests");
    for (int i = 1; i < 3; i++) {
        visit(40);
        send("web", "bad:3", arena_printf(&arena, "%s task.force_update=%d", spec, i));
        visit(60);
        ck_assert(service_is_paused(world_service(w, "web")));
        ck_assert_uint_eq(replicas_of("web:2"), 1);
        ck_assert_uint_eq(failing_percent(), 0);
    }
}

TEST(a_global_service_keeps_a_replica_too)
{
    const char *spec = "global= task.container.mounts[0].type=BIND update.parallelism=1 "
                       "task.container.mounts[0].source=/up task.container.mounts[0].target=/up";

    send("each", "each:1", spec);
    ends_as(RELEASE(PASSED), "");
    send("each", "each:2", spec);
    for (int i = 0; i < 30 && !release_has_trial(world_service(w, "each")); i++)
        visit(1);
    ck_assert(release_has_trial(world_service(w, "each")));
    ends_as(RELEASE(PASSED), "");
}

TEST(a_crash_at_the_start_leaves_the_former_replica)
{
    open_site(SITE);
    send("web", "crash-1:3", SITE);
    ends_as(RELEASE(FAILED), "failed");
    ck_assert_uint_eq(replicas_of("web:2"), 1);
}

/* The former replicas are few, and a migration may have broken them. */
TEST(a_crash_does_not_take_the_requests_from_new_replicas_that_answer)
{
    const char *spec = SITE " replicated.replicas=4 update.parallelism=3";
    unsigned count;

    per_second = 1;
    open_site(spec);
    send("web", "web:3", spec);
    await_trial();
    ck_assert(world_task_end(w, serving("web:3", &count)->id, SKEP__TASK_STATE__TASK_FAILED));
    ends_as(RELEASE(FAILED), "a new task");
    ck_assert_uint_eq(replicas_of("web:2"), 1);
    broken = "web:2";
    ck_assert_uint_le(failing_percent(), 34);
}

static void hand_over_to_broken_replicas(bool with_worker)
{
    per_second = 20;
    open_site(SITE);
    send("web", "slow-5:3", SITE);
    if (with_worker)
        send("worker", "worker:2", "");
    broken = "web:2";
    noise_percent = 30;
    await_rollback();
    ck_assert_int_eq(release()->state, RELEASE(FAILED)); /* so `up` does not wait */
    ck_assert_uint_eq(failing_percent(), 100);
}

TEST_LOOP(a_hand_over_that_is_worse_is_undone_once, 0, 4)
{
    hand_over_to_broken_replicas(_i == 3);
    if (_i == 1)
        world_change_leader(w);
    else if (_i == 2)
        scale("worker", 2);
    ends_as(RELEASE(FAILED), "requests");
    ck_assert_uint_le(failing_percent(), 30);
    ck_assert_int_eq(release()->rollback, ROLLBACK(UNDONE));
    contains(last_note(), _i == 3 ? "not taken back" : "so the update goes on");
    visit(120);
    ck_assert(!release_is_open(release()));
    ck_assert_int_eq(release()->state, RELEASE(FAILED));
    ck_assert_uint_eq(replicas_of("web:2"), 0);
    ck_assert_uint_eq(replicas_of("slow-5:3"), 2);
    has_image("worker", _i == 3 ? "worker:2" : "worker:1");
}

TEST(an_operators_rollback_ends_the_watch_of_a_hand_over)
{
    Skep__StackRollbackRequest request = SKEP__STACK_ROLLBACK_REQUEST__INIT;

    hand_over_to_broken_replicas(false);
    request.stack = (char *)"shop";
    request.number = release()->base_number;
    store_tx_author(w->tx, "operator", 0);
    ck_assert_int_eq(world_change(w, control_stack_rollback, &request.base), 0);
    visit(90);
    has_image("web", "web:2");
    ck_assert_ptr_null(strstr(last_note(), "rollback"));
}

TEST(a_hand_over_that_fails_alike_stays)
{
    hand_over_to_broken_replicas(false);
    broken = "bad";
    ends_as(RELEASE(FAILED), "requests");
    ck_assert(service_is_paused(world_service(w, "web")));
    ck_assert_uint_eq(replicas_of("web:2"), 1);
}

TEST_LOOP(a_correction_sends_no_visitor_to_the_rejected_replicas, 0, 6)
{
    const char *spec =
        (const char *[]){ SITE, SITE FIRST, SITE FIRST " replicated.replicas=8" }[_i % 3];

    open_site(spec);
    send("web", "bad:3", spec);
    ends_as(RELEASE(FAILED), "requests");
    visit(40);
    if (_i >= 3) {
        send("web", "slow-20:4", spec);
        visit(2);
    }
    send("web", "slow-10:5", spec);
    for (int i = 0; i < 200 && service_is_updating(world_service(w, "web")); i++) {
        ck_assert_uint_eq(failing_percent(), 0);
        visit(1);
    }
    ends_as(RELEASE(PASSED), "");
    ck_assert_uint_eq(world_service(w, "web")->update_status->rejected_version, 0);
}

/* A slot without a running task is replaced first, so the rejected replica has the last one. */
TEST(a_correction_replaces_the_rejected_replica_before_the_former_one)
{
    const Skep__Task *last = NULL;
    struct store_iter it;

    open_site(SITE " task.restart.delay=60000000000");
    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "web")->id, &it);
         t != NULL; t = store_iter_next(&it))
        last = task_is_live(t) && t->slot == 2 ? t : last;
    ck_assert_ptr_nonnull(last);
    ck_assert(world_task_end(w, last->id, SKEP__TASK_STATE__TASK_FAILED));
    world_run_ms(w, 200);
    send("web", "bad:3", SITE);
    ends_as(RELEASE(FAILED), "requests");
    visit(40);
    ck_assert_uint_eq(serving("bad:3", &(unsigned){ 0 })->slot, 2);
    send("web", "bad:4", SITE);
    ends_as(RELEASE(FAILED), "requests");
    ck_assert_uint_eq(replicas_of("web:2"), 1);
}

TEST(without_a_former_replica_the_rejected_ones_share_the_requests)
{
    const char *spec = SITE " task.restart.delay=60000000000";

    open_site(spec);
    send("web", "bad:3", spec);
    ends_as(RELEASE(FAILED), "requests");
    visit(40);
    ck_assert(
        world_task_end(w, serving("web:2", &(unsigned){ 0 })->id, SKEP__TASK_STATE__TASK_FAILED));
    world_run_ms(w, 50);
    ck_assert_uint_eq(replicas_of("web:2"), 0);
    send("web", "web:4", spec);
    ck_assert_uint_eq(world_service(w, "web")->update_status->rejected_version, 0);
}

TEST(a_correction_is_not_blamed_for_the_replicas_that_it_replaces)
{
    const char *worker = SITE " https.routes[0]=b.test:80 task.container.mounts[0].source=/db";

    send("worker", "worker:1", worker);
    ends_as(RELEASE(PASSED), "");
    open_site(SITE);
    send("web", "bad:3", SITE);
    ends_as(RELEASE(FAILED), "requests");
    per_second = 10;
    visit(60);
    send("worker", "worker:4", worker);
    send("web", "web:4", SITE " depends_on[0].service=worker depends_on[0].condition=HEALTHY");
    visit(3);
    ck_assert_uint_eq(failing_percent(), 0);
    ends_as(RELEASE(PASSED), "");
}

TEST(a_rejected_release_goes_through_without_the_protection)
{
    open_site(SITE);
    send("web", "bad:3", SITE);
    ends_as(RELEASE(FAILED), "requests");
    protect(false);
    send("web", "bad:3", SITE);
    ck_assert_uint_eq(complete(), 0);
    ck_assert_uint_eq(replicas_of("web:2"), 0);
}

TEST_LOOP(a_trial_lasts_as_long_as_the_requests_need, 0, 4)
{
    per_second = (uint64_t[]){ 100, 5, 1, 0 }[_i];
    open_site(SITE);
    visit(60);
    send("web", "web:3", SITE);
    const unsigned seconds = complete();

    ck_assert_uint_ge(seconds, ((unsigned[]){ 1, 4, 7, 1 })[_i]);
    ck_assert_uint_le(seconds, ((unsigned[]){ 3, 6, 9, 3 })[_i]);
}

TEST_LOOP(some_updates_have_no_trial, 0, 5)
{
    const char *spec =
        (const char *[]){ SITE " replicated.replicas=1", SITE " update.parallelism=0",
                          SITE " task.container.mounts[0].read_only=true", SITE, SITE }[_i];

    open_site(spec);
    protect(_i != 3);
    send("web", _i == 4 ? "web:2" : "web:3", arena_printf(&arena, "%s task.force_update=1", spec));
    ck_assert_uint_eq(complete(), 0);
}

TEST(canaries_share_the_requests_as_before)
{
    open_site(SITE);
    send("web", "web:3", SITE " update.canary=1");
    visit(20);
    ck_assert(service_awaits_promotion(world_service(w, "web")));
    ck_assert(!world_service(w, "web")->update_status->awaits_verdict);
}

TEST_LOOP(a_trial_ends_whatever_happens, 0, 8)
{
    unsigned count;

    open_site(SITE);
    send("web", "web:3", SITE);
    await_trial();
    if (_i == 0)
        protect(false);
    else if (_i == 1)
        report_fault("n1");
    else if (_i == 2)
        world_change_leader(w);
    else if (_i == 3)
        send("web", "web:4", SITE);
    else if (_i == 4)
        scale("web", 1);
    else if (_i == 5)
        ck_assert(world_task_end(w, serving("web:2", &count)->id, SKEP__TASK_STATE__TASK_FAILED));
    noise_percent = _i == 6 ? 100 : 0;
    visit(2);
    per_second = _i >= 6 ? 0 : per_second;
    (void)complete();
    ck_assert_uint_eq(replicas_of("web:2"), 0);
}

/* The new version's migration breaks the old tasks before it serves, or just then. */
TEST_LOOP(broken_former_replicas_do_not_count_against_the_release, 0, 6)
{
    per_second = (uint64_t[]){ 1, 3, 100 }[_i % 3];
    open_site(SITE);
    send("web", "slow-10:3", SITE);
    if (_i >= 3)
        await_trial();
    broken = "web:2";
    ends_as(RELEASE(PASSED), "");
}

TEST(a_repair_is_not_held_up)
{
    open_site(SITE);
    broken = "web:2";
    visit(30);
    send("web", "web:3", SITE);
    ck_assert_uint_le(complete(), 3);
    ends_as(RELEASE(PASSED), "");
}

TEST(a_service_that_waits_for_the_trial_does_not_delay_the_verdict)
{
    const char *after = "depends_on[0].service=web depends_on[0].condition=HEALTHY";

    noise_percent = 15; /* so requests count only after the last step */
    per_second = 20;
    open_site(SITE);
    send("web", "bad:3", SITE);
    send("worker", "worker:2", after);
    ends_as(RELEASE(FAILED), "requests");
    ck_assert_uint_eq(replicas_of("web:2"), 1);
}

TEST(an_older_manager_would_not_end_a_trial)
{
    teardown();
    traffic_deinit(&traffic);
    begin(1, LEVEL_7);
    world_add_core(w, &releases_ops, judge);
    open_site(SITE);
    send("web", "web:3", SITE);
    ck_assert_uint_eq(complete(), 0);
}

TEST(a_new_leader_waits_for_its_own_counts)
{
    open_site(SITE);
    send("web", "bad:3", SITE);
    await_trial();
    world_change_leader(w);
    traffic_deinit(&traffic);
    world_run_ms(w, 4000);
    ends_as(RELEASE(FAILED), "requests");
    ck_assert_uint_eq(replicas_of("web:2"), 1);
}

TEST(the_former_replica_restarts_in_its_own_version)
{
    unsigned count;

    open_site(SITE);
    send("web", "bad:3", SITE);
    ends_as(RELEASE(FAILED), "requests");
    ck_assert(world_task_end(w, serving("web:2", &count)->id, SKEP__TASK_STATE__TASK_FAILED));
    visit(20);
    ck_assert_uint_eq(failing_percent(), 0);
}

#define STORE SITE " https.routes[0]=b.test:80"
#define AFTER_STORE " depends_on[0].service=store depends_on[0].condition=HEALTHY"

/* The baseline shows no outage: it is inherited, from before a stop, or unknown. */
TEST_LOOP(a_trial_does_not_hold_up_the_repair_that_waits_for_it, 0, 3)
{
    per_second = 10;
    send("store", "store:1", STORE);
    ends_as(RELEASE(PASSED), "");
    if (_i == 0) {
        send("web", "web:2", WEB);
        visit(8);
        broken = "web:2";
        visit(4);
    } else if (_i == 1) {
        ck_assert_int_eq(world_service_run(w, "worker", true), 0);
        visit(2);
        ck_assert_int_eq(world_service_run(w, "worker", false), 0);
        broken = "web:1";
        visit(10);
    } else {
        protect(false);
        send("web", "crash-1:2",
             "https.routes[0]=a.test:80 replicated.replicas=2 update.parallelism=0 "
             "task.restart.delay=600s");
        visit(40);
        protect(true);
        traffic_deinit(&traffic);
    }
    ck_assert_uint_eq(failing_percent(), 100);
    send("store", "store:2", STORE);
    send("web", "web:3", WEB AFTER_STORE);
    visit(25);
    ck_assert_uint_eq(failing_percent(), 0);
    ends_as(RELEASE(PASSED), "");
}

/* The broken version still serves at the deployment. Its first crash comes just before or after. */
TEST_LOOP(a_repair_is_not_blamed_for_the_crashes_of_an_unfinished_update, 0, 2)
{
    unsigned count;

    per_second = 10;
    send("store", "store:1", STORE);
    ends_as(RELEASE(PASSED), "");
    protect(false);
    send("web", "web:2", WEB " update.parallelism=0 update.monitor=60s task.restart.delay=600s");
    visit(3);
    protect(true);
    ck_assert_uint_eq(replicas_of("web:2"), 2);
    if (_i == 0)
        ck_assert(world_task_end(w, serving("web:2", &count)->id, SKEP__TASK_STATE__TASK_FAILED));
    world_run_ms(w, 300);
    send("store", "store:2", STORE);
    send("web", "web:3", WEB AFTER_STORE);
    world_run_ms(w, 300);
    for (const Skep__Task *t; (t = serving("web:2", &count)) != NULL; world_run_ms(w, 100))
        ck_assert(world_task_end(w, t->id, SKEP__TASK_STATE__TASK_FAILED));
    ends_as(RELEASE(PASSED), "");
    ck_assert_uint_eq(replicas_of("web:3"), 2);
}

TEST(an_earlier_crash_of_an_unfinished_update_excuses_no_later_release)
{
    unsigned count;

    protect(false);
    send("web", "web:2", WEB " update.parallelism=0 update.monitor=60s");
    visit(3);
    ck_assert(world_task_end(w, serving("web:2", &count)->id, SKEP__TASK_STATE__TASK_FAILED));
    visit(120);
    protect(true);
    send("web", "web:3", WEB);
    visit(2);
    ck_assert(!release()->corrected);
}
