/* Runs the waits of `service create` and `compose up` against a cluster that stays in one
 * situation. */
#include <string.h>

#include "ctl/compose/wait.h"
#include "ctl/show/progress.h"
#include "proto/problems.pb-c.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/situations.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define S(name) SKEP__TASK_STATE__TASK_##name
#define U(name) SKEP__UPDATE_STATUS__STATE__##name

enum { TIMEOUT_S = 30, TEXT_BYTES = 4096 };
enum command { CREATE, SCALE, UP, UP_WAIT, UP_SCALE, UP_MIGRATION, UP_NEEDS_HEALTH, UP_AFTER_DB };

struct ending {
    enum outcome outcome;
    char text[TEXT_BYTES]; /* both streams */
};

static Skep__ProblemListResponse *problems, *stale_problems;
static Skep__LogsReadResponse *logs;
static bool at_terminal;

static bool service_waits(struct ctl *c, const Skep__Service *s, enum command command)
{
    struct strings notices = { 0 };
    const struct progress_options o = { .service_id = s->id,
                                        .ref = "web",
                                        .timeout_ns = TIMEOUT_S * TEXT_NS_PER_S,
                                        .before = command == SCALE ? s : NULL,
                                        .notices = &notices };
    int status = progress_wait(c, &o);

    (void)fputs("the next service\n", c->out);
    progress_print_notices(c, &notices);
    return status == 0;
}

static Skep__Object *add_starting_database(struct fake *k)
{
    const struct situation pulling = { .replicas = 1,
                                       .tasks = { { .slot = 1, S(PREPARING), S(RUNNING) } } };
    struct situation_objects *db = situation_build(&k->arena, &pulling);

    db->service->id[0] = db->tasks[0]->service_id[0] = db->tasks[0]->id[0] = 'z';
    k->objects[k->object_count++] = db->all[db->count - 1];
    k->objects[k->object_count++] = db->all[ARRAY_LEN(db->nodes)];
    return db->all[ARRAY_LEN(db->nodes)];
}

static bool compose_waits(struct ctl *c, struct fake *k, const struct situation *s,
                          enum command command)
{
    struct situation_objects *deployed = situation_build(&k->arena, s);
    Skep__Object *items[2] = { deployed->all[ARRAY_LEN(deployed->nodes)] };
    struct objects services = { .count = 1, .items = items };
    struct wait_options o = { .services = &services,
                              .since = SITUATION_BEFORE,
                              .verify = command == UP_WAIT,
                              .scales = command == UP_SCALE,
                              .timeout_s = TIMEOUT_S };
    struct err e = { 0 };
    int exit_code = 0;

    if (command == UP_WAIT && service_in_rollback(deployed->service))
        deployed->service->meta->spec_version--; /* this command's update was rolled back */
    if (command == UP_MIGRATION)
        strings_add(&k->arena, &o.must_complete, "web");
    if (command == UP_NEEDS_HEALTH)
        strings_add(&k->arena, &o.must_be_healthy, "web");
    if (command == UP_AFTER_DB)
        items[services.count++] = add_starting_database(k);
    int rc = wait_started(c, &o, &exit_code, &e);

    (void)fputs(e.message, c->err);
    return rc == 0;
}

static struct ending wait_in(const struct situation *s, enum command command)
{
    struct ending end = { 0 };
    struct fake k = { .now_ms = 1, .problems = (const ProtobufCMessage *)problems, .logs = logs };
    struct situation_objects *o = situation_build(&k.arena, s);
    FILE *out = fmemopen(end.text, sizeof(end.text) - 1, "w");
    struct ctl c = { .out = out, .err = out, .client = fake_client(&k), .now_ns = FAKE_NOW_NS };

    c.err_terminal = at_terminal ? out : NULL;
    k.stale_problems = (const ProtobufCMessage *)TAKE_PTR(stale_problems);
    for (size_t i = 0; i < o->count; i++)
        k.objects[k.object_count++] = o->all[i];
    bool ok =
        command < UP ? service_waits(&c, o->service, command) : compose_waits(&c, &k, s, command);

    (void)fclose(out);
    end.outcome = c.report.outcome;
    ck_assert_msg(ok == (end.outcome <= OUTCOME_AWAITS_PROMOTION), "%s: %s", s->name, end.text);
    client_close(c.client);
    arena_deinit(&c.arena);
    fake_deinit(&k);
    return end;
}

/* OUTCOME_FAILED also stands for a time-out, because the commands differ in their patience. */
static enum outcome outcome_for(const struct situation *s, enum command command)
{
    enum verdict_state state = s->expected.state;

    if (s->mode == AS_SCHEDULE) /* its runs are no part of a start */
        return OUTCOME_CONVERGED;
    if (s->stopped || (s->mode == AS_GLOBAL && s->expected.desired == 0))
        return command == CREATE ? OUTCOME_CONVERGED
                                 : OUTCOME_FAILED; /* `up` must start something */
    if (state == VERDICT_CANARY)
        return OUTCOME_AWAITS_PROMOTION;
    if (state == VERDICT_ROLLED_BACK || (command != CREATE && s->update == U(ROLLBACK_PAUSED)))
        return OUTCOME_ROLLED_BACK;
    if (state == VERDICT_UPDATE_FAILED)
        return OUTCOME_PAUSED;
    uint64_t replicas = s->mode == AS_GLOBAL ? s->expected.desired : s->replicas;

    return s->expected.ready == replicas ? OUTCOME_CONVERGED : OUTCOME_FAILED;
}

static void check_situation(const struct situation *s, enum command command)
{
    struct ending end = wait_in(s, command);
    enum outcome outcome = end.outcome == OUTCOME_TIMED_OUT ? OUTCOME_FAILED : end.outcome;
    const char *cause = s->expected.culprit > 0 ? s->tasks[s->expected.culprit - 1].error : NULL;

    ck_assert_msg(outcome == outcome_for(s, command), "%s: outcome %d: %s", s->name, (int)outcome,
                  end.text);
    if (s->expected.reason == REASON(NODE_DOWN))
        cause = reason_sentence(REASON(NODE_DOWN));
    if (outcome == OUTCOME_FAILED && cause != NULL)
        ck_assert_msg(strstr(end.text, cause) != NULL, "%s: %s", s->name, end.text);
}

TEST_LOOP(service_create_follows_the_verdict, 0, situation_count)
{
    check_situation(&situations[_i], CREATE);
}

TEST_LOOP(compose_up_follows_the_verdict, 0, situation_count)
{
    check_situation(&situations[_i], UP_WAIT);
}

/* clang-format off */
#define TASK(number, now, wanted, ...) { .slot = (number), S(now), S(wanted), __VA_ARGS__ }
#define RUNS(number, ...) TASK(number, RUNNING, RUNNING, __VA_ARGS__)
#define CRASHED(number, ...) TASK(number, FAILED, SHUTDOWN, "exit 1", __VA_ARGS__)
#define CRASHES(times) CRASHED(1, .restarts = (times) - 1), TASK(1, READY, READY, .restarts = (times))
#define UNHEALTHY TASK(1, STARTING, RUNNING, "unhealthy", .unhealthy = true)
#define WITH(kind, count, ...) .name = "", .mode = (kind), (count), { __VA_ARGS__ }

static const struct {
    enum command command;
    enum outcome outcome;
    const char *says;
    struct situation situation;
} endings[] = {
    { CREATE, OUTCOME_TIMED_OUT, "1 out of 2 tasks\n1/2: running\n2/2: preparing\n", { WITH(AS_SERVER, 2, RUNS(1), CRASHED(2), TASK(2, PREPARING, RUNNING)) } },
    { CREATE, OUTCOME_TIMED_OUT, "1 out of 0 tasks", { WITH(AS_SERVER, 0, RUNS(1)) } },
    { CREATE, OUTCOME_TIMED_OUT, "running (of an older spec)", { WITH(AS_SERVER, 1, RUNS(1, .old_spec = true)) } },
    { CREATE, OUTCOME_TIMED_OUT, "; before: exit 1", { WITH(AS_SERVER, 1, CRASHES(3)) } },
    { CREATE, OUTCOME_FAILED, "will not be restarted", { WITH(AS_SERVER, 2, CRASHED(1), RUNS(2)) } },
    { CREATE, OUTCOME_TIMED_OUT, "1 out of 2", { WITH(AS_SERVER, 2, CRASHED(1, .old_spec = true), RUNS(2)) } },
    { CREATE, OUTCOME_CONVERGED, "2 out of 2 tasks\n1/2: complete\n", { WITH(AS_ONE_SHOT, 2, TASK(1, COMPLETE, SHUTDOWN), RUNS(2)) } },
    { CREATE, OUTCOME_CONVERGED, "waiting for new tasks", { .name = "", .mode = AS_GLOBAL } },
    { CREATE, OUTCOME_TIMED_OUT, "waiting for new tasks", { WITH(AS_GLOBAL, 0, RUNS(0, .node = ON_DOWN_NODE)) } },
    { CREATE, OUTCOME_FAILED, "1 out of 2 tasks\nnode00000000: running", { WITH(AS_GLOBAL, 0, RUNS(0), CRASHED(0, .node = ON_OTHER_NODE)) } },
    { CREATE, OUTCOME_TIMED_OUT, "1 out of 2 complete\nactive tasks: 1 out of 1 tasks\n1/2: complete\n2/2: running", { WITH(AS_JOB, 2, TASK(0, COMPLETE, COMPLETE), TASK(1, RUNNING, COMPLETE)) } },
    { CREATE, OUTCOME_FAILED, "once that service works", { WITH(AS_SERVER, 1, TASK(1, READY, READY, "waiting", REASON(DEPENDENCY_FAILED))) } },
    { CREATE, OUTCOME_AWAITS_PROMOTION, "the next service\nThe update is paused after its canaries", { WITH(AS_SERVER, 1, RUNS(1)), U(PAUSED), .canary = true } },
    { CREATE, OUTCOME_TIMED_OUT, "not yet for the monitor period", { WITH(AS_SERVER, 1, RUNS(1)), U(UPDATING) } },
    /* A failed replacement does not count against a task that may stay, nor does a slot that was scaled away. */
    { CREATE, OUTCOME_CONVERGED, "converged", { WITH(AS_SERVER, 1, RUNS(1), CRASHED(1)) } },
    { CREATE, OUTCOME_CONVERGED, "converged", { WITH(AS_SERVER, 1, RUNS(1), TASK(2, RUNNING, SHUTDOWN, .node = ON_DOWN_NODE)) } },
    { SCALE, OUTCOME_CONVERGED, "still paused", { WITH(AS_SERVER, 2, CRASHES(1), RUNS(2, .old_spec = true)), U(PAUSED) } },
    { SCALE, OUTCOME_TIMED_OUT, "preparing", { WITH(AS_SERVER, 2, CRASHES(1), TASK(2, PREPARING, RUNNING, .old_spec = true)), U(PAUSED) } },
    { SCALE, OUTCOME_PAUSED, "update paused", { WITH(AS_SERVER, 1, CRASHES(1)), U(PAUSED) } },
    { SCALE, OUTCOME_FAILED, "will not be restarted", { WITH(AS_SERVER, 2, RUNS(1), CRASHED(2, .old_spec = true)), U(PAUSED) } },

    { UP, OUTCOME_FAILED, "it has no task", { WITH(AS_SERVER, 2, RUNS(1)) } },
    { UP, OUTCOME_FAILED, "cannot start", { WITH(AS_SERVER, 1, RUNS(1), RUNS(2)) } },
    { UP, OUTCOME_TIMED_OUT, "web: starting", { WITH(AS_SERVER, 1, TASK(1, PREPARING, RUNNING)) } },
    { UP, OUTCOME_TIMED_OUT, "web: starting", { WITH(AS_SERVER, 1, RUNS(1, .old_spec = true), RUNS(1)) } },
    { UP, OUTCOME_TIMED_OUT, "web: starting", { WITH(AS_SERVER, 1, RUNS(1, .node = ON_DOWN_NODE), TASK(1, READY, READY)) } },
    { UP, OUTCOME_TIMED_OUT, "restarting after: exit 1", { WITH(AS_SERVER, 1, CRASHES(1)) } },
    { UP, OUTCOME_FAILED, "cannot start: exit 1", { WITH(AS_SERVER, 1, CRASHES(3)) } },
    { UP_AFTER_DB, OUTCOME_TIMED_OUT, "restarting after: exit 1", { WITH(AS_SERVER, 1, CRASHES(3)) } },
    { UP, OUTCOME_FAILED, "cannot start: no image", { WITH(AS_SERVER, 1, TASK(1, REJECTED, SHUTDOWN, "no image"), TASK(1, READY, READY, .restarts = 1)) } },
    { UP, OUTCOME_FAILED, "cannot start: no node", { WITH(AS_SERVER, 1, CRASHED(1), TASK(1, PENDING, RUNNING, "no node", .restarts = 1)) } },
    { UP_MIGRATION, OUTCOME_TIMED_OUT, "web: starting", { WITH(AS_ONE_SHOT, 1, RUNS(1)) } },
    { UP_MIGRATION, OUTCOME_TIMED_OUT, "web: starting", { WITH(AS_ONE_SHOT, 1, UNHEALTHY) } },
    { UP_MIGRATION, OUTCOME_FAILED, "did not complete", { WITH(AS_ONE_SHOT, 1, CRASHED(1)) } },
    { UP_MIGRATION, OUTCOME_FAILED, "cannot start", { WITH(AS_ONE_SHOT, 1, CRASHED(1, .long_ago = true)) } },
    { UP, OUTCOME_CONVERGED, "Warning: web runs, but cannot answer its route: localhost", { WITH(AS_SERVER, 2, RUNS(1), RUNS(2, "localhost", .port_closed = true)) } },
    { UP, OUTCOME_CONVERGED, "runs, but is unhealthy", { WITH(AS_SERVER, 1, UNHEALTHY) } },
    { UP_NEEDS_HEALTH, OUTCOME_FAILED, "it keeps running", { WITH(AS_SERVER, 1, UNHEALTHY) } },
    { UP, OUTCOME_TIMED_OUT, "starting, unhealthy", { WITH(AS_SERVER, 1, UNHEALTHY), U(UPDATING) } },
    { UP, OUTCOME_FAILED, "it has no task", { WITH(AS_SERVER, 2, UNHEALTHY) } },
    { UP_WAIT, OUTCOME_TIMED_OUT, "web: starting", { WITH(AS_SERVER, 1, RUNS(1)), U(UPDATING) } },
    { UP, OUTCOME_CONVERGED, "web: running", { WITH(AS_SERVER, 1, RUNS(1)), U(ROLLBACK_COMPLETED) } },
    { UP_SCALE, OUTCOME_CONVERGED, "still paused", { WITH(AS_SERVER, 2, CRASHED(1), RUNS(2, .old_spec = true)), U(PAUSED) } },
    { UP_SCALE, OUTCOME_PAUSED, "--wait-timeout", { WITH(AS_SERVER, 2, CRASHED(1), TASK(2, PREPARING, RUNNING, .old_spec = true)), U(PAUSED) } },
};
/* clang-format on */

TEST_LOOP(a_wait_says_how_it_ends, 0, ARRAY_LEN(endings))
{
    struct ending end = wait_in(&endings[_i].situation, endings[_i].command);

    ck_assert_msg(end.outcome == endings[_i].outcome && strstr(end.text, endings[_i].says) != NULL,
                  "outcome %d: %s", (int)end.outcome, end.text);
}

TEST_LOOP(a_paused_update_ends_with_the_leaders_one_command, 0, 4)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation s = { WITH(AS_SERVER, 1, CRASHED(1)), U(PAUSED) };

    problems = MESSAGE_NEW(&a, problem_list_response);
    spec_set_all(
        &problems->base, &a,
        "open[0].id=other open[0].command=no open[0].remedy.method=METHOD_NODE_UPDATE "
        "open[1].command=look open[2].command=back open[2].remedy.method=METHOD_NODE_UPDATE");
    problems->open[1]->id = problems->open[2]->id = situation_build(&a, &s)->service->id;
    stale_problems = MESSAGE_NEW(&a, problem_list_response); /* from before the pause */
    LIST_ADD(&a, stale_problems->n_open, stale_problems->open, problems->open[1]);
    at_terminal = _i >= 2;
    const struct ending end = wait_in(&s, _i % 2 == 0 ? CREATE : UP_WAIT);

    at_terminal = false;
    problems = NULL;
    ck_assert_msg(strstr(end.text, "Next: back\nservice ") != NULL, "%s", end.text);
    ck_assert_msg(strstr(end.text, "ctl ") == NULL, "%s", end.text);
}

TEST(a_problem_without_a_command_leads_to_why)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation s = { WITH(AS_SERVER, 1, CRASHED(1)), U(PAUSED) };

    problems = MESSAGE_NEW(&a, problem_list_response);
    spec_set_all(&problems->base, &a, "open[0].name=web open[0].detail=paused"); /* as in 0.6.0 */
    problems->open[0]->id = situation_build(&a, &s)->service->id;
    const struct ending piped = wait_in(&s, UP_WAIT);

    ck_assert_ptr_null(strstr(piped.text, "Next:"));
    at_terminal = true;
    const struct ending end = wait_in(&s, UP_WAIT);

    at_terminal = false;
    problems = NULL;
    ck_assert_msg(strstr(end.text, "Next: ctl why web\nservice ") != NULL, "%s", end.text);
}

static void log_line(struct arena *a, const char *line)
{
    Skep__LogMessage *m = MESSAGE_NEW(a, log_message);

    m->data = (ProtobufCBinaryData){ strlen(line), (uint8_t *)arena_strdup(a, line) };
    LIST_ADD(a, logs->n_messages, logs->messages, m);
}

TEST(a_failed_task_shows_each_error_once_and_the_one_before_its_shutdown)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation s = { WITH(AS_SERVER, 1, CRASHES(3)) };

    logs = MESSAGE_NEW(&a, logs_read_response);
    logs->done = true;
    for (int i = 1; i <= 12; i++) {
        log_line(&a, arena_printf(&a, "[20:05:%02d pid %d] Fatal: no table", i, 70000 + i));
        log_line(&a, "#0 index.php");
    }
    const struct ending repeats = wait_in(&s, UP);

    for (int letter = 'a'; letter <= 'z'; letter++)
        log_line(&a, arena_printf(&a, "stopping %c", letter));
    const struct ending shutdown = wait_in(&s, UP);

    logs = NULL;
    ck_assert_msg(
        strstr(repeats.text,
               "exit 1\n  | [20:05:12 pid 70012] Fatal: no table\n  | #0 index.php\nservice") !=
            NULL,
        "%s", repeats.text);
    ck_assert_msg(strstr(shutdown.text, "no table\n  | stopping g\n") != NULL &&
                      strstr(shutdown.text, "stopping z\nservice") != NULL,
                  "%s", shutdown.text);
}

TEST(neither_another_status_nor_earlier_errors_hide_one_of_the_last_lines)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation s = { WITH(AS_SERVER, 1, CRASHES(3)) };

    logs = MESSAGE_NEW(&a, logs_read_response);
    logs->done = true;
    for (int letter = 'a'; letter <= 'z'; letter++)
        log_line(&a, arena_printf(&a, "error_log %c", letter));
    log_line(&a, "GET /health 500");
    log_line(&a, "GET /health 200");
    for (int letter = 'a'; letter <= 'r'; letter++)
        log_line(&a, arena_printf(&a, "stopping %c", letter));
    const struct ending end = wait_in(&s, UP);

    logs = NULL;
    ck_assert_msg(strstr(end.text, "z\n  | GET /health 500\n  | GET /health 200\n") != NULL, "%s",
                  end.text);
}

/* _i == 1: the task's image has a health check, which the task has passed. */
TEST_LOOP(up_watches_a_new_task_for_a_second_unless_it_was_checked, 0, 2)
{
    const struct situation s = { .replicas = 1,
                                 .tasks = { { .slot = 1, S(RUNNING), S(RUNNING) } } };
    struct fake k = { .now_ms = 1 };
    struct situation_objects *o = situation_build(&k.arena, &s);
    Skep__ContainerStatus container = SKEP__CONTAINER_STATUS__INIT;
    FILE *out = tmpfile();
    struct ctl c = { .out = out, .err = out, .client = fake_client(&k), .now_ns = FAKE_NOW_NS };

    container.has_health_check = _i == 1;
    o->tasks[0]->status->container = &container;
    o->tasks[0]->meta->version = SITUATION_BEFORE + 1;
    for (size_t i = 0; i < o->count; i++)
        k.objects[k.object_count++] = o->all[i];
    ck_assert(compose_waits(&c, &k, &s, UP));
    ck_assert_int_eq(k.now_ms > 1000, _i == 0);
    (void)fclose(out);
    client_close(c.client);
    arena_deinit(&c.arena);
    fake_deinit(&k);
}

struct patient {
    struct fake *k;
    Skep__TaskStatus *status;
    uint64_t cured_ms;
};

static int cure_in_time(void *ctx, bool started, struct err *e)
{
    const struct patient *p = ctx;

    (void)started, (void)e;
    if (p->k->now_ms >= p->cured_ms) {
        p->status->state = S(RUNNING);
        p->status->unhealthy = p->status->unready = false;
        p->k->changed = true;
    }
    return 0;
}

static const struct {
    int64_t interval_s, timeout_s;
    uint64_t cured_s;
    bool rechecked;
    enum outcome outcome;
    uint64_t wait_timeout_s;
} cures[] = {
    { 0, 0, 60, true, OUTCOME_CONVERGED, 600 }, { 120, 40, 160, true, OUTCOME_FAILED, 600 },
    { 0, 0, 90, true, OUTCOME_FAILED, 600 },    { 1, 1, 30, true, OUTCOME_FAILED, 600 },
    { 0, 0, 1, false, OUTCOME_FAILED, 600 },    { 0, 0, 60, true, OUTCOME_FAILED, 15 },
};

TEST_LOOP(a_service_that_the_command_may_have_cured_gets_one_further_check, 0, ARRAY_LEN(cures))
{
    const struct situation s = { WITH(AS_SERVER, 1, UNHEALTHY) };
    struct fake k = { .now_ms = 1 };
    struct situation_objects *o = situation_build(&k.arena, &s);
    struct patient p = { &k, o->tasks[0]->status, cures[_i].cured_s * 1000 };
    const struct objects services = { .count = 1, .items = &o->all[ARRAY_LEN(o->nodes)] };
    struct wait_options options = { .services = &services,
                                    .since = SITUATION_BEFORE,
                                    .verify = true,
                                    .timeout_s = cures[_i].wait_timeout_s,
                                    .on_look = cure_in_time,
                                    .ctx = &p };
    Skep__HealthConfig check = SKEP__HEALTH_CONFIG__INIT;
    FILE *out = tmpfile();
    struct ctl c = { .out = out, .err = out, .client = fake_client(&k), .now_ns = FAKE_NOW_NS };
    struct err e = { 0 };
    int exit_code = 0;

    check.interval = cures[_i].interval_s * TEXT_NS_PER_S;
    check.timeout = cures[_i].timeout_s * TEXT_NS_PER_S;
    o->service->spec->task->container->healthcheck = check.interval > 0 ? &check : NULL;
    if (cures[_i].rechecked)
        strings_add(&k.arena, &options.rechecked, "web");
    for (size_t i = 0; i < o->count; i++)
        k.objects[k.object_count++] = o->all[i];
    int rc = wait_started(&c, &options, &exit_code, &e);

    ck_assert_msg(c.report.outcome == cures[_i].outcome, "%s", e.message);
    ck_assert_int_eq(rc < 0, cures[_i].outcome == OUTCOME_FAILED);
    ck_assert(rc == 0 || strstr(e.message, "cannot start: unhealthy") != NULL);
    (void)fclose(out);
    client_close(c.client);
    arena_deinit(&c.arena);
    fake_deinit(&k);
}

TEST(a_new_placement_is_awaited_until_the_update_ends)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation s = { WITH(AS_SERVER, 1, RUNS(1, .old_spec = true)), U(UPDATING) };
    struct situation_objects *o = situation_build(&a, &s);
    Skep__Placement placement = SKEP__PLACEMENT__INIT;

    o->revisions[0]->spec = o->revisions[1]->spec;
    o->service->spec->task->placement = &placement;
    ck_assert(!situation_verdict(&a, o).converged);
    o->service->update_status->state = U(COMPLETED);
    ck_assert(situation_verdict(&a, o).converged);
}

/* 0.6.0 names the task only in the message. */
TEST_LOOP(a_paused_update_keeps_its_cause_when_an_old_task_fails_later, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct situation s = { WITH(AS_SERVER, 2, CRASHED(1), CRASHED(2, .old_spec = true)),
                                 U(PAUSED) };
    struct situation_objects *o = situation_build(&a, &s);

    o->service->update_status->message = arena_printf(&a, "update paused due to failure of task %s",
                                                      _i == 0 ? o->tasks[0]->id : "one");
    o->service->update_status->failed_task_id = arena_strdup(&a, _i == 0 ? "" : o->tasks[0]->id);
    ck_assert_ptr_eq(situation_verdict(&a, o).update_cause.task, o->tasks[0]);
    o->tasks[0]->id[0] = '-'; /* the named task has left the history */
    ck_assert_ptr_null(situation_verdict(&a, o).update_cause.task);
}
