/* How the agent ships logs, between a fake manager (real TLS) and a fake engine. */
#include "test/lib/agent_rig.h"

#include <stdlib.h>
#include <string.h>

/* What the agent asks its engine for. */
#define LOGS_OF_1                                                                                  \
    "GET /containers/0000000000000000000000000000000000000000000000000000000000000001/logs"

enum { RUNNING = SKEP__TASK_STATE__TASK_RUNNING };

/* Of the first task's log. */
static Skep__LogSubscription subscription(bool follow)
{
    static char id[ID_CHARS + 1], *ids[] = { id };
    Skep__LogSubscription s = SKEP__LOG_SUBSCRIPTION__INIT;

    (void)snprintf(id, sizeof(id), "%s", fake_manager_task_id(1));
    s.id = (char *)(follow ? "follow" : "once");
    s.task_ids = ids;
    s.n_task_ids = 1;
    s.follow = follow;
    s.tail = -1;
    return s;
}

FIXTURE(rig_start, rig_teardown);

TEST(ships_logs_and_ends)
{
    static const char text[] = "1970-01-01T00:00:01Z one\n1970-01-01T00:00:02Z two\n";
    struct fake_rule rule = { .match = LOGS_OF_1, .body = text };
    Skep__TaskAssignment *a = make_task(1);
    Skep__LogSubscription s = subscription(false);

    a->spec->task->container->tty = true;
    fake_engine_rule(fake, &rule);
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == RUNNING);
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_manager_logs_done(manager));
    ck_assert_str_eq(fake_manager_logs(manager), "1:one\n1:two\n");
    fake_manager_subscribe(manager, NULL);
    turns(5);
}

/* Its engine is being restarted, say. */
TEST(says_that_a_log_is_incomplete)
{
    struct fake_rule rule = { .match = LOGS_OF_1, .how = FAKE_REFUSE };
    Skep__LogSubscription s = subscription(false);

    fake_engine_rule(fake, &rule);
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_manager_logs_done(manager));
    ck_assert_ptr_nonnull(strstr(fake_manager_logs_error(manager), s.task_ids[0]));
    fake_manager_subscribe(manager, NULL);
    turns(5);
}

/* The managers' answer about logs may overtake the one that assigns the task. */
TEST(follows_a_task_that_is_yet_to_come)
{
    static const char text[] = "1970-01-01T00:00:01Z one\n";
    struct fake_rule rule = { .match = LOGS_OF_1, .how = FAKE_OPEN, .body = text };
    Skep__TaskAssignment *a = make_task(1);
    Skep__LogSubscription s = subscription(true);

    a->spec->task->container->tty = true;
    fake_engine_rule(fake, &rule);
    UNTIL(fake_manager_stats(manager).sessions == 1);
    fake_manager_subscribe(manager, &s);
    turns(20);
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(strcmp(fake_manager_logs(manager), "1:one\n") == 0);
    ck_assert_uint_eq(fake_manager_stats(manager).sessions, 1); /* another would begin anew */
    fake_manager_subscribe(manager, NULL);
    turns(5);
}

/* Whoever wants new lines only does not get old ones because the engine was restarted. */
TEST(a_break_brings_no_old_lines)
{
    static const char request[] = LOGS_OF_1 "?timestamps=1&stdout=1&stderr=1&follow=1&tail=0";
    struct fake_rule rule = { .match = request, .how = FAKE_OPEN, .body = "" };
    Skep__LogSubscription s = subscription(true);

    s.tail = 0;
    fake_engine_rule(fake, &rule);
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_engine_count(fake, request) == 1);
    fake_engine_hang_up(fake);
    UNTIL(fake_engine_count(fake, request) == 2);
    ck_assert_uint_eq(fake_manager_stats(manager).sessions, 1); /* another would begin anew */
    fake_manager_subscribe(manager, NULL);
    turns(5);
}

/* A task that is listed again is read again, which shows that its stream was freed. */
TEST(a_followed_log_forgets_removed_tasks)
{
    struct fake_rule rule = { .match = LOGS_OF_1, .status = 404, .body = "{}" };
    struct fake_rule other = {
        .match =
            "GET /containers/0000000000000000000000000000000000000000000000000000000000000002/logs",
        .how = FAKE_OPEN
    };
    Skep__LogSubscription s = subscription(true);

    fake_engine_rule(fake, &rule);
    fake_engine_rule(fake, &other);
    assign_task(1);
    UNTIL(state(1) == RUNNING);
    assign_task(2);
    UNTIL(state(2) == RUNNING);
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_engine_count(fake, LOGS_OF_1) == 1);
    turns(20);
    (void)snprintf(s.task_ids[0], ID_CHARS + 1, "%s", fake_manager_task_id(2));
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_engine_count(fake, other.match) == 1);
    s = subscription(true);
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_engine_count(fake, LOGS_OF_1) == 2);
    ck_assert_uint_eq(fake_manager_stats(manager).sessions, 1); /* another would begin anew */
    fake_manager_subscribe(manager, NULL);
    turns(5);
}

/* A path in a task's id reads nothing. */
TEST(log_request_with_a_path_reads_nothing)
{
    char *ids[] = { (char *)"../../containers/x/json?" };
    Skep__LogSubscription s = subscription(false);

    s.task_ids = ids;
    UNTIL(fake_manager_stats(manager).sessions == 1);
    fake_manager_subscribe(manager, &s);
    UNTIL(fake_manager_logs_done(manager));
    ck_assert_str_eq(fake_manager_logs(manager), "");
    ck_assert_uint_eq(fake_engine_count(fake, "GET /containers/x"), 0);
    ck_assert_uint_eq(fake_engine_count(fake, "GET /containers/.."), 0);
}

/* A reader that asks to pause holds the engine's stream; nothing is lost, memory is bounded.
 */
TEST(slow_readers_hold_the_stream)
{
    static char text[3 << 20];
    struct fake_rule rule = { .match = LOGS_OF_1, .body = text };
    Skep__TaskAssignment *a = make_task(1);
    Skep__LogSubscription s = subscription(false);
    size_t lines = 0;

    for (size_t i = 0; i + 16 < sizeof(text); i += 16)
        memcpy(text + i, "0123456789abcde\n", 16);
    a->spec->task->container->tty = true;
    fake_engine_rule(fake, &rule);
    fake_manager_assign(manager, a);
    free(a);
    UNTIL(state(1) == RUNNING);
    fake_manager_logs_answer(manager, false, 50);
    fake_manager_subscribe(manager, &s);
    UNTIL(strlen(fake_manager_logs(manager)) > 1000);
    size_t sent = strlen(fake_manager_logs(manager));
    unsigned calls = fake_manager_logs_calls(manager);
    UNTIL(fake_manager_logs_calls(manager) >= calls + 3);
    ck_assert_uint_eq(strlen(fake_manager_logs(manager)), sent); /* it only asks for room */
    ck_assert(!fake_manager_logs_done(manager));
    fake_manager_logs_answer(manager, false, 0);
    UNTIL(fake_manager_logs_done(manager));
    for (const char *at = fake_manager_logs(manager); *at != '\0'; at++)
        lines += *at == '\n';
    ck_assert_uint_eq(lines, (sizeof(text) - 1) / 16);
    fake_manager_subscribe(manager, NULL);
    turns(5);
}
