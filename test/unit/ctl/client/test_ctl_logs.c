/* ctl service logs: lines as they are printed, and from when they are asked for. */
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "ctl/cli/cli.h"
#include "ctl/client/log_reader.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

/* Managers hand on whole lines, also of a terminal; those have no label, as docker's. */
TEST(logs_are_lines)
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogMessage one = SKEP__LOG_MESSAGE__INIT, *list[2] = { &one, &one };
    struct result r;

    fake_fill(&k);
    one.task_id = (char *)"task100000000000000000000";
    one.node_id = (char *)FAKE_NODE;
    one.data = (ProtobufCBinaryData){ 2, (uint8_t *)"hi" };
    logs.messages = list;
    logs.n_messages = ARRAY_LEN(list);
    logs.done = true;
    k.logs = &logs;
    r = RUN(&k, "service", "logs", "--no-task-ids", "api9");
    ck_assert_str_eq(r.out, "api9.1@host-1    | hi\napi9.1@host-1    | hi\n");
    result_free(&r);
    r = RUN(&k, "service", "logs", "--no-task-ids", "api9.1"); /* as `service ps` calls it */
    ck_assert_str_eq(r.out, "api9.1@host-1    | hi\napi9.1@host-1    | hi\n");
    result_free(&r);
    one.timestamp = 1500000000; /* of one width, so that lines can be sorted */
    r = RUN(&k, "service", "logs", "--timestamps", "--raw", "api9");
    ck_assert_str_eq(r.out,
                     "1970-01-01T00:00:01.500000000Z hi\n1970-01-01T00:00:01.500000000Z hi\n");
    result_free(&r);
    r = RUN(&k, "service", "logs", "api9.7");
    ck_assert_str_eq(r.err, "no such task or service: api9.7\n");
    result_free(&r);
    fake_service(&k, FAKE_WEB)->spec->task->container->tty = true;
    r = RUN(&k, "service", "logs", "api9");
    ck_assert_str_eq(r.out, "hi\nhi\n");
    result_free(&r);
    fake_deinit(&k);
}

TEST(several_services_have_their_own_labels)
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogMessage one = SKEP__LOG_MESSAGE__INIT, *list[] = { &one };

    fake_fill(&k);
    one.task_id = (char *)"task100000000000000000000";
    one.service_id = (char *)FAKE_WEB;
    one.node_id = (char *)FAKE_NODE;
    one.data = (ProtobufCBinaryData){ 2, (uint8_t *)"hi" };
    logs.messages = list;
    logs.n_messages = ARRAY_LEN(list);
    logs.done = true;
    k.logs = &logs;
    fake_service(&k, FAKE_WEB)->spec->task->container->tty = true;
    struct result r =
        RUN(&k, "service", "logs", "--no-task-ids", "api9", "gone", "api9.1", "api10");

    ck_assert_msg(strncmp(r.out, "api9.1@host-1 ", 14) == 0, "%s", r.out);
    ck_assert_str_eq(r.err, "no such service: gone\nno such service: api9.1\n");
    ck_assert_int_eq(r.status, 1);
    result_free(&r);
    fake_deinit(&k);
}

/* The leader that kept the subscription is gone: following goes on at the next one, without a line
 * lost or shown twice. Others are told. */
TEST(following_survives_the_leader)
{
    struct fake k = { 0 };
    Skep__LogsReadResponse before = SKEP__LOGS_READ_RESPONSE__INIT, after = before;
    Skep__LogMessage one = SKEP__LOG_MESSAGE__INIT, two = one, three = one;
    Skep__LogMessage *first[] = { &one, &two }, *second[] = { &two, &three };

    fake_fill(&k);
    one.task_id = two.task_id = three.task_id = (char *)"task100000000000000000000";
    one.node_id = two.node_id = three.node_id = (char *)FAKE_NODE;
    one.timestamp = FAKE_NOW_NS + 60 * INT64_C(1000000000);
    two.timestamp = one.timestamp + 1;
    three.timestamp = one.timestamp + 2;
    one.data = (ProtobufCBinaryData){ 1, (uint8_t *)"1" };
    two.data = (ProtobufCBinaryData){ 1, (uint8_t *)"2" };
    three.data = (ProtobufCBinaryData){ 1, (uint8_t *)"3" };
    before.messages = first;
    after.messages = second;
    before.n_messages = after.n_messages = 2;
    after.done = true;
    k.has_no_past = true;
    k.first_logs = &before;
    k.logs = &after;
    k.logs_down = 50;
    struct result r = RUN(&k, "service", "logs", "--follow", "--raw", "api9");
    ck_assert_msg(r.status == 0, "%s", r.err);
    ck_assert_int_eq(k.logs_down, 0);
    ck_assert_str_eq(r.out, "1\n2\n3\n");
    ck_assert_int_eq(k.logs_since, two.timestamp - 10 * INT64_C(1000000000));
    result_free(&r);
    /* Among old lines, those of other tasks may still be missing. */
    one.timestamp = FAKE_NOW_NS - 60 * INT64_C(1000000000);
    two.timestamp = one.timestamp + 1;
    three.timestamp = one.timestamp + 2;
    k.first_logs = &before;
    r = RUN(&k, "service", "logs", "--follow", "--raw", "api9");
    ck_assert_str_eq(r.out, "1\n2\n3\n");
    ck_assert_int_eq(k.logs_since, 0);
    result_free(&r);
    k.first_logs = &before;
    k.has_no_past = false;
    r = RUN(&k, "service", "logs", "--raw", "api9");
    ck_assert_str_eq(r.out, "1\n2\n");
    ck_assert_ptr_nonnull(strstr(r.err, "subscription is over"));
    result_free(&r);
    fake_deinit(&k);
}

/* The fake repeats a line that was not asked for, which shows whether its task is remembered. */
TEST_LOOP(following_forgets_tasks_whose_lines_cannot_repeat, 0, 2)
{
    enum { TASKS = 300 };
    static char ids[TASKS][16];
    static Skep__LogMessage lines[TASKS], *all[TASKS];
    const bool history = _i == 1; /* all of which is asked for again */
    struct fake k = { 0 };
    Skep__LogsReadResponse before = SKEP__LOGS_READ_RESPONSE__INIT, after = before;
    Skep__LogMessage *again[] = { &lines[0], &lines[TASKS - 11] };

    fake_fill(&k);
    for (int i = 0; i < TASKS; i++) {
        (void)snprintf(ids[i], sizeof(ids[i]), "%d", i);
        skep__log_message__init(&lines[i]);
        lines[i].task_id = ids[i];
        lines[i].timestamp = FAKE_NOW_NS + (history ? i - TASKS : i) * INT64_C(1000000000);
        lines[i].data = (ProtobufCBinaryData){ strlen(ids[i]), (uint8_t *)ids[i] };
        all[i] = &lines[i];
    }
    before.messages = all;
    before.n_messages = TASKS;
    after.messages = again;
    after.n_messages = ARRAY_LEN(again);
    after.done = true;
    k.has_no_past = true;
    k.first_logs = &before;
    k.logs = &after;
    struct result r = RUN(&k, "service", "logs", "--follow", "--raw", "api9");

    ck_assert_pstr_eq(strstr(r.out, "299\n"), history ? "299\n" : "299\n0\n");
    result_free(&r);
    fake_deinit(&k);
}

TEST(details_have_the_drivers_attributes)
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogMessage one = SKEP__LOG_MESSAGE__INIT, *list[] = { &one };

    fake_fill(&k);
    one.task_id = (char *)"t";
    one.node_id = (char *)"n";
    one.service_id = (char *)"s";
    one.details = (char *)"A=1,com.docker.swarm.task.id=other,z=2";
    one.data = (ProtobufCBinaryData){ 2, (uint8_t *)"hi" };
    logs.messages = list;
    logs.n_messages = 1;
    logs.done = true;
    k.logs = &logs;
    struct result r = RUN(&k, "service", "logs", "--raw", "--details", "api9");
    ck_assert_str_eq(r.out, "A=1,com.docker.swarm.node.id=n,com.docker.swarm.service.id=s,"
                            "com.docker.swarm.task.id=t,z=2 hi\n");
    result_free(&r);
    fake_deinit(&k);
}

static const struct {
    const char *warning;
    uint64_t dropped, delivered;
    int status;
} endings[] = {
    { "task t has not been scheduled", 0, 0, 0 },
    { "node n is not available", 0, 0, 1 },
    { NULL, 3, 0, 1 },
    { NULL, 0, 3, 1 }, /* an earlier answer never arrived */
};

TEST_LOOP(missing_lines_show_in_the_status, 0, ARRAY_LEN(endings))
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    char *warning = (char *)endings[_i].warning;

    fake_fill(&k);
    logs.warnings = &warning;
    logs.n_warnings = warning != NULL;
    logs.dropped = endings[_i].dropped;
    logs.delivered = endings[_i].delivered;
    logs.done = true;
    k.logs = &logs;
    struct result r = RUN(&k, "service", "logs", "api9");
    ck_assert_int_eq(r.status, endings[_i].status);
    ck_assert_ptr_nonnull(strstr(r.err, warning != NULL ? warning : "3 messages were lost"));
    result_free(&r);
    fake_deinit(&k);
}

TEST_LOOP(the_words_of_a_warning_decide_nothing, 0, 2)
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogGap gap = SKEP__LOG_GAP__INIT, *gaps = &gap;
    char *warning = (char *)(_i == 0 ? "a replica has no host" : "task logs are out of reach");

    fake_fill(&k);
    *(_i == 0 ? &gap.task_id : &gap.node_id) = (char *)FAKE_NODE;
    logs.warnings = &warning;
    logs.gaps = &gaps;
    logs.n_warnings = logs.n_gaps = 1;
    logs.done = true;
    k.logs = &logs;
    struct result r = RUN(&k, "service", "logs", "api9");

    ck_assert_int_eq(r.status, _i);
    ck_assert_int_eq(strstr(r.err, " (host-1)") != NULL, _i);
    result_free(&r);
    fake_deinit(&k);
}

TEST(a_pause_renews_the_subscription)
{
    struct fake k = { 0 };
    const Skep__LogsOpenRequest request = SKEP__LOGS_OPEN_REQUEST__INIT;
    struct log_reader *reader = NULL;
    struct err e = { 0 };

    fake_fill(&k);
    const struct log_reader_options o = { .client = fake_client(&k),
                                          .request = &request,
                                          .renew_ms = 1 };
    ck_assert_int_eq(log_reader_open(&o, &reader, &e), 0);
    log_reader_pause(reader);
    for (int i = 0; i < 3000 && k.logs_renewals < 2; i++)
        (void)usleep(10000);
    log_reader_free(reader);
    ck_assert_int_ge(k.logs_renewals, 2);
    client_close(o.client);
    fake_deinit(&k);
}

static const struct {
    const char *since;
    int64_t want_s;
} times[] = {
    { "2026-01-02T15:00:00", 1767384000 }, /* the user's zone, five hours behind */
    { "2026-01-02", 1767330000 },
    { "2026-01-02T15:00:00Z", 1767366000 },
    { "2026-01-02T15:00:00+01:00", 1767362400 },
    { "1767366000", 1767366000 },
};

TEST_LOOP(since_is_in_the_users_zone, 0, ARRAY_LEN(times))
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;

    (void)setenv("TZ", "EST5", 1);
    tzset();
    fake_fill(&k);
    logs.done = true;
    k.logs = &logs;
    struct result r = RUN(&k, "service", "logs", "--since", times[_i].since, "api9");
    ck_assert_msg(r.status == 0, "%s", r.err);
    ck_assert_int_eq(k.logs_since / 1000000000, times[_i].want_s);
    result_free(&r);
    fake_deinit(&k);
}

static const struct {
    const char *option, *remark;
    size_t lines;
    bool also_merged;
} remarks[] = {
    { "--raw", "begin at 1970-01-01T00:00:01Z; --since adds", 1, false },
    { "--tail=1", "--tail may leave out", 1, false },
    { "--since=168h", "01Z.\n", 1, true },
    { "--since=169h", "for a week only", 1, true },
    { "--since=1h", "No lines were found.", 0, false },
    { "--raw", "node " FAKE_NODE " is not available (host-1)\n", 0, true },
};

TEST_LOOP(remarks_fit_the_request_and_stay_out_of_merged_streams, 0, 6)
{
    struct fake k = { 0 };
    Skep__LogsReadResponse logs = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogMessage one = SKEP__LOG_MESSAGE__INIT, *list = &one;
    const char *args[] = { "service", "logs", remarks[_i].option, "api9", NULL };
    char *warning = (char *)"node " FAKE_NODE " is not available", merged[1000] = "";

    fake_fill(&k);
    one.timestamp = 1500000000;
    logs.messages = &list;
    logs.n_messages = remarks[_i].lines;
    logs.warnings = &warning;
    logs.n_warnings = 1;
    logs.done = true;
    k.logs = &logs;
    struct result apart = fake_run(&k, args);

    ck_assert_int_eq(strstr(apart.err, remarks[_i].remark) != NULL,
                     _i == 5); /* lines are missing */
    result_free(&apart);
    k.terminal = true;
    struct result r = fake_run(&k, args);
    FILE *both = tmpfile();
    struct ctl c = { .out = both, .err = both, .now_ns = FAKE_NOW_NS, .client = fake_client(&k) };

    ck_assert_msg(strstr(r.err, remarks[_i].remark) != NULL, "%s", r.err);
    ck_assert_int_eq(cmd_main(&c, 4, (char *const *)(uintptr_t)args), 1);
    ck_assert(pread(fileno(both), merged, sizeof(merged) - 1, 0) > 0);
    ck_assert_int_eq(strstr(merged, remarks[_i].remark) != NULL, remarks[_i].also_merged);
    (void)fclose(both);
    result_free(&r);
    fake_deinit(&k);
}
