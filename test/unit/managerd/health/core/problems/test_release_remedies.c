/* The one command of a failed release, with the real orchestrator and judge. */
#include "test/unit/managerd/releases/core/visited_shop.h"

#include "common/message.h"
#include "managerd/access/core/reads.h"
#include "managerd/health/core/problems/problems.h"
#include "managerd/health/core/timeline/timeline.h"
#include "test/lib/control_methods.h"

#define UPLOADS                                                                                    \
    "https.routes[0]=a.test:80 replicated.replicas=2 update.parallelism=1 "                        \
    "task.container.mounts[0].type=BIND task.container.mounts[0].source=/up "                      \
    "task.container.mounts[0].target=/up"

FIXTURE(open_shop, close_shop);

static struct timeline *timeline; /* most tests have none */

static const Skep__ProblemListResponse *open_problems(void)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = w->store,
                                         .now_ns = w->wall_ns,
                                         .now_ms = w->now_ms,
                                         .health = &health,
                                         .timeline = timeline,
                                         .traffic = &traffic };
    struct problems all = { 0 };

    traffic_advance(&traffic, w->now_ms);
    problems_check(&all, &facts);
    const ProtobufCMessage *list = message_clone_arena(&arena, &all.list->base);

    problems_deinit(&all);
    return (const Skep__ProblemListResponse *)list;
}

/* Returns the service's problem, or NULL. */
static const Skep__Problem *problem(const char *name, const char *code)
{
    const Skep__ProblemListResponse *list = open_problems();

    for (size_t i = 0; i < list->n_open; i++) {
        if (strcmp(list->open[i]->name, name) == 0 && strcmp(list->open[i]->code, code) == 0)
            return list->open[i];
    }
    return NULL;
}

static const Skep__Problem *advises(const char *name, const char *code, const char *command)
{
    const Skep__Problem *p = problem(name, code);

    ck_assert_ptr_nonnull(p);
    ck_assert_str_eq(p->command, command);
    ck_assert_int_eq(p->remedy != NULL, strstr(command, "rollback") != NULL);
    contains(p->detail, command);
    ck_assert_int_eq(strstr(p->explanation, "The command starts the former") != NULL,
                     p->remedy != NULL);
    return p;
}

static void follow(const char *name, const char *command)
{
    const Skep__Remedy *r = advises(name, "update-failed", command)->remedy;
    const struct control_method *m = control_method_find(r->method);
    ProtobufCAllocator allocator = message_arena_allocator(&arena);
    const ProtobufCMessage *request =
        protobuf_c_message_unpack(m->request, &allocator, r->body.len, r->body.data);

    ck_assert_msg(world_change(w, m->change, request) == 0, "%s", w->e.message);
    visit(60);
    ck_assert_ptr_null(problem(name, "update-failed"));
    ck_assert_ptr_null(problem("web", "requests-failing"));
}

static void deploy(const char *name, const char *image, const char *more)
{
    send(name, image, more);
    visit(30);
}

TEST(a_stack_goes_back_past_all_failed_updates_and_keeps_its_scaling)
{
    protect(false);
    deploy("worker", "crash-1:2", "");
    advises("worker", "update-failed", "ctl stack rollback --to 2 shop");
    deploy("worker", "reject:3", "");
    deploy("web", "web:1", WEB " replicated.replicas=3");
    follow("worker", "ctl stack rollback --keep-replicas --to 2 shop");
    has_image("worker", "worker:1");
    ck_assert_uint_eq(world_service(w, "web")->spec->replicated->replicas, 3);
}

TEST(a_later_release_of_another_service_stays)
{
    protect(false);
    deploy("worker", "crash-1:2", "");
    deploy("web", "web:2", WEB);
    follow("worker", "ctl service rollback worker");
    has_image("worker", "worker:1");
    has_image("web", "web:2");
}

TEST(a_rollback_that_needs_a_yes_is_not_offered)
{
    deploy("web", "web:2", UPLOADS);
    ends_as(RELEASE(PASSED), "");
    store_tx_author(w->tx, "ann", 7);
    send("web", "bad:3", UPLOADS);
    store_tx_author(w->tx, "ann", 7);
    send("extra", "extra:1", "");
    ends_as(RELEASE(FAILED), "requests");
    follow("web", "ctl service rollback web"); /* the stack's would remove a service */
    has_image("web", "web:2");
}

TEST_LOOP(a_failed_release_that_stays_has_one_way_back, 0, 2)
{
    deploy("web", "web:2", UPLOADS);
    ends_as(RELEASE(PASSED), "");
    for (int i = 0; i <= _i; i++) {
        send("web", arena_printf(&arena, "bad:%d", 3 + i), UPLOADS);
        ends_as(RELEASE(FAILED), "");
    }
    noise_percent = 100;
    visit(20);
    advises("web", "requests-failing", "ctl stack rollback --to 3 shop");
    noise_percent = 0;
    follow("web", "ctl stack rollback --to 3 shop");
    has_image("web", "web:2");
}

TEST(a_rollback_to_a_version_that_was_down_is_named_but_is_no_remedy)
{
    noise_percent = 100;
    visit(2);
    send("web", "web:2", WEB);
    ends_as(RELEASE(FAILED), "the site still fails");
    contains(advises("web", "update-failed", "ctl why web")->explanation,
             "not known whether the former version works; 'ctl stack rollback --to 2 shop'");
}

TEST(a_paused_rollback_does_not_return_to_what_it_left)
{
    protect(false);
    deploy("worker", "crash-50:2", "");
    ck_assert_int_eq(world_service_update(w, "worker", NULL), 0);
    visit(30);
    Skep__Service paused = *world_service(w, "worker");
    Skep__UpdateStatus status = *paused.update_status;

    status.state = SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED;
    paused.update_status = &status;
    store_tx_update(w->tx, &paused.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    advises("worker", "update-failed", "ctl why worker");
}

TEST_LOOP(an_outage_after_a_release_gets_no_rollback, 0, 2)
{
    protect(_i == 0);
    deploy("web", "web:2", WEB);
    visit(30);
    noise_percent = 100;
    visit(20);
    const Skep__Problem *p =
        advises("web", "requests-failing", "ctl service logs --since 30s --tail 10 web");

    const int64_t first_ns = w->wall_ns - 19 * TEXT_NS_PER_S;
    char first[TEXT_TIME_MAX];

    contains(p->explanation, text_format_time(first, first_ns - first_ns % TEXT_NS_PER_S));
    contains(p->explanation, "The cause is not known.");
    ck_assert_ptr_null(strstr(p->explanation, "revision"));
}

TEST(an_outage_that_is_ending_says_so)
{
    deploy("web", "web:2", WEB);
    visit(30);
    noise_percent = 100;
    visit(20);
    noise_percent = 0;
    visit(6);
    const Skep__Problem *p = advises("web", "requests-failing", "ctl why web");

    contains(p->explanation, "have succeeded.");
    ck_assert_ptr_null(strstr(p->explanation, "not known"));
}

static const struct {
    const char *stack, *text;
    int64_t age_s;
} moves[] = {
    { "shop", "Possible cause: volume data moved at ", 10 },
    { "shop", "not known", 100 },
    { "blog", "not known", 10 },
};

TEST_LOOP(failing_requests_name_a_move_that_has_just_happened, 0, ARRAY_LEN(moves))
{
    Skep__TimelineEntry *e = MESSAGE_NEW(&arena, timeline_entry);

    noise_percent = 100;
    visit(20);
    spec_set_all(&e->base, &arena,
                 "type=MOVE what.code=moved what.kind=volume what.name=data what.summary=moved");
    e->stack = (char *)moves[_i].stack;
    e->what->started_at = e->what->ended_at = w->wall_ns - moves[_i].age_s * TEXT_NS_PER_S;
    timeline_put(timeline = timeline_new(), w->store, e);
    const Skep__Problem *p = problem("web", "requests-failing");

    timeline_free(TAKE_PTR(timeline));
    contains(p->explanation, moves[_i].text);
}

#define FRONT WEB " depends_on[0].service=db depends_on[1].service=worker"

/* In the second case the database is stopped too. */
TEST_LOOP(an_unrelated_paused_update_is_the_last_clue_and_gives_no_rollback, 0, 2)
{
    protect(false);
    deploy("db", "db:1", "");
    deploy("web", "web:1", FRONT);
    deploy("worker", "crash-1:2", "");
    Skep__Service db = *world_service(w, "db");

    db.run_state = _i == 0 ? db.run_state : SKEP__RUN_STATE__RUN_STOPPED;
    store_tx_update(w->tx, &db.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    noise_percent = 100;
    visit(20);
    advises("web", "requests-failing", _i == 0 ? "ctl why worker" : "ctl why db");
}

TEST(the_front_has_the_rollback_of_the_release_that_broke_its_route)
{
    deploy("db", "db:1", UPLOADS " https.routes[0]=b.test:80");
    deploy("web", "web:1", FRONT);
    ends_as(RELEASE(PASSED), "");
    send("db", "db:2", UPLOADS " https.routes[0]=b.test:80");
    visit(3);
    noise_percent = 100;
    ends_as(RELEASE(FAILED), "");
    visit(20);
    const Skep__Problem *cause = problem("db", "update-failed");

    contains(cause->command, "rollback");
    advises("web", "requests-failing", cause->command);
}

TEST(a_worker_of_the_same_release_is_not_blamed_for_the_requests_of_a_stopped_site)
{
    deploy("db", "db:1", "");
    deploy("worker", "worker:1", "");
    deploy("web", "web:1", FRONT);
    visit(60);
    noise_percent = 100;
    visit(60);
    send("web", "web:2", FRONT);
    send("worker", "worker:2", "");
    ends_as(RELEASE(FAILED), "");
    contains(problem("worker", "update-failed")->detail, "the site was already failing or stopped");
    contains(problem("web", "requests-failing")->explanation, "Possible cause: web ");
}

TEST(a_pause_does_not_end_the_failures_of_an_idle_site)
{
    noise_percent = 100;
    visit(20);
    Skep__Service paused = *world_service(w, "web");
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;

    status.state = SKEP__UPDATE_STATUS__STATE__PAUSED;
    paused.update_status = &status;
    store_tx_update(w->tx, &paused.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    traffic_on_event(&traffic, w->store,
                     &(struct store_event){ .kind = SKEP__KIND__KIND_SERVICE,
                                            .after = &world_service(w, "web")->base },
                     w->now_ms);
    world_run_ms(w, 30 * 1000);
    ck_assert_ptr_nonnull(problem("web", "requests-failing"));
}

TEST(a_quiet_site_that_fails_every_request_has_a_problem)
{
    noise_percent = 100;
    for (int i = 0; i < 4; i++) {
        per_second = 1;
        visit(1);
        per_second = 0;
        visit(7);
    }
    ck_assert_int_eq(problem("web", "requests-failing")->severity,
                     SKEP__PROBLEM__SEVERITY__WARNING);
}

TEST(a_deployer_gets_only_the_requests_of_its_role)
{
    Skep__ProblemListResponse list = SKEP__PROBLEM_LIST_RESPONSE__INIT;
    Skep__Grants grants = SKEP__GRANTS__INIT;
    const struct access who = { ACCESS_DEPLOYER, "ci", &grants };

    spec_set_all(&grants.base, &arena, "stacks[0]=shop");
    for (int i = 0; i < 2; i++)
        spec_set_all(
            &list.base, &arena,
            arena_printf(
                &arena, "open[%d].kind=service open[%d].id=%s open[%d].remedy.method=METHOD_%s", i,
                i, world_service(w, "web")->id, i, i == 0 ? "STACK_ROLLBACK" : "NODE_UPDATE"));
    const Skep__ProblemListResponse *seen = (const Skep__ProblemListResponse *)access_answer_view(
        &(struct access_call){ .store = w->store, .who = &who, .arena = &arena }, &list.base);

    ck_assert(seen->open[0]->remedy != NULL && seen->open[1]->remedy == NULL);
}

/* ---- the rollback with data ---- */

/* Sends a service as a part of the release that has made this backup. */
static void send_after(int backup, const char *name, const char *image, const char *more)
{
    store_tx_author(w->tx, "ann", (uint64_t)backup);
    store_tx_backup(w->tx, arena_printf(&arena, "backup%d", backup));
    send(name, image, more);
}

static uint64_t last_revision(void)
{
    const Skep__History *h = revisions_of_stack(w->store, "shop");

    return h->entries[h->n_entries - 1]->number;
}

/* Returns the explanation that names the rollback with data, or "". */
static const char *data_advice(void)
{
    const Skep__ProblemListResponse *list = open_problems();

    for (size_t i = 0; i < list->n_open; i++) {
        if (strstr(list->open[i]->detail, "--with-data") != NULL)
            return list->open[i]->explanation;
    }
    return "";
}

static void visit_without_data_advice(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        visit(1);
        ck_assert_str_eq(data_advice(), "");
    }
}

static void returns_with_data_to(uint64_t number, bool names_later_backup)
{
    contains(data_advice(), arena_printf(&arena, "--to %d --with-data", (int)number));
    ck_assert_int_eq(strstr(data_advice(), "Backup backup2 has") != NULL, names_later_backup);
}

static void fail_requests(void)
{
    noise_percent = 100;
    visit(20);
}

#define TAKEN_BACK WEB " update.failure_action=FAILURE_ROLLBACK"

TEST_LOOP(a_version_that_was_taken_back_to_keeps_its_writes, 0, 2)
{
    const uint64_t first = last_revision();

    protect(_i == 0);
    send_after(1, "web", "crash-1:2", _i == 0 ? WEB : TAKEN_BACK);
    visit_without_data_advice(120);
    has_image("web", "web:1");
    fail_requests();
    returns_with_data_to(first, false);
    const uint64_t served = last_revision();

    protect(false);
    send_after(2, "web", "crash-1:3", TAKEN_BACK);
    visit(60);
    returns_with_data_to(served, false);
}

TEST(a_front_that_has_not_changed_names_the_return_of_the_service_behind_it)
{
    protect(false);
    deploy("web", "web:1", WEB " depends_on[0].service=worker");
    const uint64_t first = last_revision();

    send_after(1, "worker", "crash-1:2", "update.failure_action=FAILURE_ROLLBACK");
    visit_without_data_advice(60);
    has_image("worker", "worker:1");
    fail_requests();
    returns_with_data_to(first, false);
}

TEST_LOOP(a_release_that_still_serves_gets_no_return_because_a_worker_went_back, 0, 2)
{
    protect(false);
    deploy("web", "web:1", WEB " depends_on[0].service=worker");
    send_after(1, "web", "bad:2", WEB " depends_on[0].service=worker");
    send_after(1, "worker", "crash-1:2", "update.failure_action=FAILURE_ROLLBACK");
    visit_without_data_advice(60);
    if (_i == 1) /* which ends its update's status */
        send("web", "bad:2", WEB " depends_on[0].service=worker replicated.replicas=3");
    visit_without_data_advice(60);
    has_image("worker", "worker:1");
    ck_assert_ptr_nonnull(problem("web", "requests-failing"));
}

TEST(a_failed_migration_gives_up_no_writes_until_the_former_version_fails)
{
    send("migrate", "exit-1:1", ONCE);
    send("web", "web:2", WEB AFTER);
    ends_as(RELEASE(PASSED), "");
    const uint64_t first = last_revision();

    send_after(1, "migrate", "crash-1:2", ONCE);
    send_after(1, "web", "web:3", WEB AFTER);
    visit_without_data_advice(120);
    ck_assert_ptr_nonnull(problem("migrate", "update-failed"));
    fail_requests();
    returns_with_data_to(first, false);
    noise_percent = 0;
    visit(120);
    visit_without_data_advice(1);
}

TEST(a_former_version_that_crashes_after_a_rollback_gets_the_return)
{
    protect(false);
    deploy("worker", "crash-50:2", "");
    const uint64_t first = last_revision();

    send_after(1, "worker", "crash-1:3", "");
    visit_without_data_advice(30);
    store_tx_author(w->tx, "ann", 2);
    ck_assert_int_eq(world_service_update(w, "worker", NULL), 0);
    visit_without_data_advice(40);
    for (int i = 0; i < 120 && data_advice()[0] == '\0'; i++)
        visit(1);
    returns_with_data_to(first, false);
}

TEST(the_errors_of_the_version_that_a_rollback_leaves_give_up_no_writes)
{
    protect(false);
    send_after(1, "web", "web:2", WEB);
    visit(30);
    fail_requests();
    store_tx_author(w->tx, "ann", 2);
    ck_assert_int_eq(world_service_update(w, "web", NULL), 0);
    ck_assert_ptr_nonnull(problem("web", "requests-failing"));
    ck_assert_str_eq(data_advice(), "");
    visit(60);
    contains(data_advice(), "--with-data");
}

TEST(an_outage_long_after_a_rollback_gives_up_no_writes)
{
    send_after(1, "web", "crash-1:2", WEB);
    visit(120);
    w->wall_ns += 2 * 3600 * TEXT_NS_PER_S;
    fail_requests();
    ck_assert_ptr_nonnull(problem("web", "requests-failing"));
    visit_without_data_advice(1);
}

/* Ends a series of releases with one that is rolled back to a version whose requests fail. */
static void fail_both_versions(int backup)
{
    send_after(backup, "web", "crash-1:9", TAKEN_BACK);
    visit(60);
    fail_requests();
}

TEST(a_return_past_two_failed_releases_names_the_later_backup)
{
    const uint64_t first = last_revision();

    protect(false);
    send_after(1, "worker", "crash-1:2", "");
    visit(30);
    fail_both_versions(2);
    returns_with_data_to(first, true);
}

TEST(a_rollback_that_was_undone_is_no_place_to_return_to)
{
    send("migrate", "exit-1:1", ONCE);
    ends_as(RELEASE(PASSED), "");
    const uint64_t first = last_revision();

    send_after(1, "migrate", "exit-1:2", ONCE);
    send_after(1, "web", "slow-20:2", WEB);
    broken = "web:1";
    visit(8);
    send_after(1, "worker", "crash-1:2", "");
    await_rollback();
    ends_as(RELEASE(FAILED), "worker");
    visit(60);
    returns_with_data_to(first, false);
}

#define RETRIED                                                                                    \
    "task.restart.condition=RESTART_ON_FAILURE task.restart.may_exit=true "                        \
    "update.failure_action=FAILURE_CONTINUE"

TEST(a_migration_that_is_still_retried_is_no_place_to_return_to)
{
    protect(false);
    deploy("migrate", "exit-1:1", RETRIED);
    deploy("extra", "extra:1", "depends_on[0].service=migrate depends_on[0].condition=COMPLETED");
    const uint64_t first = last_revision();

    send_after(1, "migrate", "crash-8:2", RETRIED);
    visit(30);
    fail_both_versions(2);
    returns_with_data_to(first, true);
}

TEST(half_of_an_interrupted_release_is_no_place_to_return_to)
{
    const uint64_t first = last_revision();

    protect(false);
    send_after(1, "worker", "worker:2", "");
    send("extra", "extra:1", "");
    fail_both_versions(1);
    returns_with_data_to(first, false);
}

TEST(a_release_without_a_backup_gets_no_return_with_data)
{
    protect(false);
    send_after(1, "worker", "worker:2", "");
    visit(30);
    store_tx_author(w->tx, "ann", 2);
    deploy("web", "crash-1:3", TAKEN_BACK);
    fail_requests();
    ck_assert_ptr_nonnull(problem("web", "requests-failing"));
    visit_without_data_advice(1);
}
