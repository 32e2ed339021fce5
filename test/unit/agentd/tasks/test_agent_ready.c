/* Readiness checks: their specs, the task machine that takes their results, and what is reported.
 */
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/task_table.h"
#include "common/model/level.h"
#include "common/model/ready_check.h"
#include "common/model/task_features.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define TASK_ID "aaaaaaaaaaaaaaaaaaaaaaaaa"

static const struct container_facts created = { .phase = CONTAINER_CREATED, .id = "c1" };
static const struct container_facts running = { .phase = CONTAINER_RUNNING, .id = "c1", .pid = 7 };
static const struct container_facts rerun = { .phase = CONTAINER_RUNNING, .id = "c1", .pid = 8 };
static const struct container_facts exited = { .phase = CONTAINER_EXITED,
                                               .id = "c1",
                                               .exit_code = 1 };

static struct arena arena;
static struct task_table table;
static struct task_entry *en;
static struct task_inputs inputs;
static struct task *t;
static uint64_t now_ms;

static void teardown(void)
{
    task_table_deinit(&table);
    arena_deinit(&arena);
}

static struct task_effects feed(struct task_event ev)
{
    struct task_effects fx;

    ev.now_ms = now_ms;
    task_step(t, &inputs, &ev, &fx);
    return fx;
}

static struct task_effects done(const struct container_facts *facts)
{
    return feed((struct task_event){ .type = TASK_EV_DONE, .facts = facts });
}

static struct task_effects find(const struct container_facts *facts)
{
    ck_assert_int_eq(feed((struct task_event){ .type = TASK_EV_HINT }).op, TASK_OP_INSPECT);
    return done(facts);
}

/* Delivers a result, which must never start an operation. Returns whether it is reported. */
static bool result(const char *reason)
{
    now_ms += 1000;
    struct task_effects fx = feed((struct task_event){ .type = TASK_EV_CHECKED, .error = reason });

    ck_assert_int_eq(fx.op, TASK_OP_NONE);
    return fx.report;
}

/* Sends a complete set of assignments, as a new leader does. */
static void assign(Skep__TaskStatus *known)
{
    Skep__Task task = SKEP__TASK__INIT;
    Skep__TaskAssignment a = SKEP__TASK_ASSIGNMENT__INIT, *list = &a;
    Skep__AssignmentsResponse resp = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    struct task_table_change *changes;
    size_t count;

    task.id = (char *)TASK_ID;
    task.status = known;
    a.task = &task;
    a.spec =
        spec_service(&arena, "web", "task.container.ready_check.tcp_port=80 task.restart.delay=5s");
    resp.complete = true;
    resp.n_tasks = 1;
    resp.tasks = &list;
    task_table_apply(&table, &resp, &arena, &changes, &count);
    en = task_table_find(&table, TASK_ID);
    ck_assert_ptr_nonnull(en);
    t = &en->task;
}

/* Starts an agent that is assigned the task, and finds its container. */
static void adopt(Skep__TaskStatus *known, const struct container_facts *facts)
{
    task_table_deinit(&table);
    assign(known);
    inputs = (struct task_inputs){ 0 };
    task_init(t, known, CONTAINER_UNKNOWN, "c1");
    task_configure(t, en->assignment);
    (void)feed((struct task_event){ .type = TASK_EV_DESIRED, .desired = STATE(RUNNING) });
    (void)done(facts);
}

static void start(void)
{
    adopt(NULL, &created);
    ck_assert(!task_needs_checks(t));
    ck_assert(done(&running).report);
    ck_assert(task_needs_checks(t));
}

static Skep__TaskStatus *report(void)
{
    Skep__TaskStatusRequest req = SKEP__TASK_STATUS_REQUEST__INIT;

    task_entry_touch(en, 1);
    ck_assert_uint_eq(task_table_report(&table, &arena, &req), 1);
    task_table_report_done(&table, true);
    return req.updates[0]->status;
}

static void assert_report(Skep__TaskState state, bool unready, const char *error)
{
    const Skep__TaskStatus *s = report();

    ck_assert_int_eq(s->state, state);
    ck_assert_int_eq(s->unready, unready);
    ck_assert_str_eq(s->error, error);
}

static void fail_thrice(void)
{
    ck_assert(!result("one"));
    ck_assert(!result("two"));
    ck_assert(result("three"));
}

FIXTURE(NULL, teardown);

TEST(a_task_is_starting_until_a_check_passes)
{
    start();
    assert_report(STATE(STARTING), true, "");
    ck_assert_uint_eq(readiness_interval_ms(&t->readiness), READINESS_FIRST_MS);
    ck_assert(result("refused"));
    for (int i = 0; i < 100; i++)
        ck_assert(!result("refused"));
    assert_report(STATE(STARTING), true, "not ready: refused");
    ck_assert(result(NULL));
    assert_report(STATE(RUNNING), false, "");
    ck_assert_uint_eq(readiness_interval_ms(&t->readiness), READY_INTERVAL_MS);
}

TEST(only_failures_in_a_row_count)
{
    start();
    for (int i = 0; i < 100; i++) {
        ck_assert(result(NULL));
        ck_assert(!result("once"));
        ck_assert(!result(NULL));
        fail_thrice();
        assert_report(STATE(RUNNING), true, "not ready: three");
    }
    ck_assert(result(NULL));
    assert_report(STATE(RUNNING), false, "");
    ck_assert_str_eq(report()->ready_failure, "three");
}

TEST(changing_reasons_are_reported_rarely)
{
    int reports = 0;

    start();
    (void)result(NULL);
    fail_thrice();
    for (int i = 1; i <= 300; i++)
        reports += result(arena_printf(&arena, "at\n%d", i));
    ck_assert_int_eq(reports, 300 * 1000 / READINESS_REASON_MS);
    ck_assert_str_eq(report()->ready_failure, "at 300");
}

TEST(a_restarted_agent_goes_on_from_the_stored_status)
{
    start();
    (void)result(NULL);
    adopt(report(), &running);
    assert_report(STATE(RUNNING), false, "");
    fail_thrice();
    adopt(report(), &running);
    assert_report(STATE(RUNNING), true, "not ready: three");
    ck_assert(result(NULL));
    assert_report(STATE(RUNNING), false, "");
}

TEST(a_new_leader_hears_only_what_it_missed)
{
    start();
    (void)result(NULL);
    Skep__TaskStatus *ready = report();

    fail_thrice();
    assign(report());
    ck_assert(!task_table_has_reports(&table));
    assign(ready);
    ck_assert(task_table_has_reports(&table));
}

TEST(a_new_process_must_pass_a_check)
{
    start();
    (void)result(NULL);
    ck_assert(find(&rerun).report);
    assert_report(STATE(RUNNING), true, "not ready: the container was restarted");
    ck_assert(result(NULL));

    (void)find(&exited);
    inputs.leaderless = true;
    now_ms += 60000;
    ck_assert_int_eq(feed((struct task_event){ .type = TASK_EV_TIMER }).op, TASK_OP_START);
    (void)done(&running);
    assert_report(STATE(RUNNING), true, "not ready: the container was restarted");
}

TEST(a_stopped_task_keeps_its_last_failure)
{
    start();
    (void)result("refused");
    (void)feed((struct task_event){ .type = TASK_EV_DESIRED, .desired = STATE(SHUTDOWN) });
    ck_assert(!task_needs_checks(t));
    (void)done(&exited);
    assert_report(STATE(SHUTDOWN), false, "");
    ck_assert_str_eq(report()->ready_failure, "refused");
}

TEST(older_agents_get_no_task_with_a_check)
{
    assign(NULL);
    ck_assert_uint_eq(task_features_find(en->assignment->spec->task).agent_level, LEVEL_4);
}

static const struct {
    const char *http, *path; /* path NULL: refused */
    uint16_t port;
} targets[] = {
    { "8080/ready?a=1", "/ready?a=1", 8080 },
    { ":81", "/", 81 },
    { "/up", "/up", 80 },
    { "http://db/", NULL, 0 },
    { "db:80/", NULL, 0 },
    { "127.0.0.1:80/", NULL, 0 },
    { "80@db/", NULL, 0 },
    { "0/", NULL, 0 },
    { "65536/", NULL, 0 },
    { ":", NULL, 0 },
    { "80/a b", NULL, 0 },
    { "80/\r\nHost: db", NULL, 0 },
    { "", NULL, 0 },
};

TEST_LOOP(an_http_check_has_a_port_and_a_path_and_no_host, 0, ARRAY_LEN(targets))
{
    Skep__ReadyCheck m = SKEP__READY_CHECK__INIT;
    struct ready_check c = { 0 };

    m.http = (char *)targets[_i].http;
    ck_assert_int_eq(ready_check_read(&m, &c, NULL), targets[_i].path != NULL ? 0 : -ERR_INVALID);
    ck_assert_pstr_eq(c.path, targets[_i].path);
    ck_assert_uint_eq(c.port, targets[_i].port);
}

static const struct {
    const char *text;
    int status;
} responses[] = {
    { "", 0 },
    { "HTTP/1.1 20", 0 },
    { "HTTP/1.0 204 No Content\r\n", 204 },
    { "SSH-2.0", -1 },
    { "HTTP/1.1 2x0 ", -1 },
    { "HTTP/1.1 000 ", -1 },
    { "HTTP/1.1 103 Early Hints\r\n", 0 },
    { "HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 503 ", 503 },
};

TEST_LOOP(the_final_status_counts, 0, ARRAY_LEN(responses))
{
    ck_assert_int_eq(readiness_http_status(responses[_i].text, strlen(responses[_i].text)),
                     responses[_i].status);
}
