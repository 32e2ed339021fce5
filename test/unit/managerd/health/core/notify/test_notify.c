/* What receivers are told and when, the forms of messages, and the checks of new receivers. */
#include <jansson.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/message.h"
#include "common/text.h"
#include "managerd/health/core/notify/forms.h"
#include "managerd/health/delivery.h"
#include "managerd/model/control.h"
#include "managerd/model/receivers.h"
#include "managerd/store/levels.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

enum { SUBJECTS = 4, STEP_S = 5, HOUR_S = 3600 };

static struct fixture f;
static struct world {
    struct outbox outbox;
    Skep__Receiver *stored;
    uint64_t now_ms;
    unsigned open, unchecked; /* a bit per subject */
    unsigned generation;      /* another one gives the subjects new ids */
    bool down, frozen, critical;
    unsigned criticals;
    const char *fault, *cause; /* make the subjects unfit nodes */
    const char *week;          /* makes them outdated services */
    uint32_t level;
    unsigned messages, writes, dropped, starts[SUBJECTS], ends[SUBJECTS];
} w;

static void elect(void)
{
    outbox_deinit(&w.outbox);
    outbox_init(&w.outbox, w.stored);
}

static void setup(void)
{
    fixture_init(&f, 1);
    w = (struct world){ .stored = MESSAGE_NEW(&f.arena, receiver), .level = LEVEL_NEWEST };
    spec_set_all(&w.stored->base, &f.arena, "id=aaaaabbbbbcccccdddddeeeee type=json after=1m");
    elect();
}

static void teardown(void)
{
    outbox_deinit(&w.outbox);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static bool is_unchecked(const void *ctx, const Skep__Problem *p)
{
    (void)ctx;
    return (w.unchecked >> (p->id[0] - '0') & 1) != 0;
}

static void observe(struct arena *a)
{
    Skep__ProblemListResponse list = SKEP__PROBLEM_LIST_RESPONSE__INIT;
    Skep__Problem *open[SUBJECTS];

    list.open = open;
    list.now = (int64_t)w.now_ms * TEXT_NS_PER_MS;
    list.frozen = w.frozen;
    for (unsigned i = 0; i < SUBJECTS; i++) {
        Skep__Problem *p = MESSAGE_NEW(a, problem);

        p->id = arena_printf(a, "%u-%u", i, w.generation);
        p->kind = arena_strdup(a, i % 2 == 0 ? "service" : "volume");
        p->code = arena_strdup(a, i % 2 == 0 ? "task-failed" : "volume-backup-old");
        p->summary = arena_printf(a, "fails at %u", (unsigned)w.now_ms);
        p->detail = p->explanation = arena_strdup(a, "The password hush is wrong.");
        p->command = arena_strdup(a, "ctl why web");
        p->remedy = MESSAGE_NEW(a, remedy);
        p->severity =
            w.critical ? SKEP__PROBLEM__SEVERITY__CRITICAL : SKEP__PROBLEM__SEVERITY__WARNING;
        if (w.fault != NULL) {
            spec_set_all(&p->base, a, "kind=node code=node-unfit");
            p->detail = arena_printf(a, "%s. It is %u.", w.fault, (unsigned)w.now_ms);
            p->cause = (char *)w.cause;
        }
        if (w.week != NULL) {
            p->code = (char *)"image-outdated";
            p->cause = (char *)w.week;
        }
        if (((w.open & ~w.unchecked) >> i & 1) != 0)
            open[list.n_open++] = p;
    }
    outbox_observe(&w.outbox, &(struct observation){ &list, w.now_ms, is_unchecked, NULL });
}

static void receive(const struct news *news)
{
    w.messages++;
    w.dropped += news->dropped;
    for (size_t i = 0; i < news->count; i++) {
        const Skep__Problem *p = news->problems[i];

        ck_assert_ptr_null(strstr(p->detail, "hush"));
        ck_assert(w.fault != NULL || strstr(p->explanation, "hush") == NULL);
        ck_assert_ptr_null(p->remedy);
        w.criticals += p->ended_at == 0 && p->severity == SKEP__PROBLEM__SEVERITY__CRITICAL;
        (p->ended_at != 0 ? w.ends : w.starts)[p->id[0] - '0']++;
    }
}

static void pass(unsigned seconds, unsigned open)
{
    w.open = open;
    for (unsigned s = 0; s < seconds; s += STEP_S) {
        CLEANUP_ARENA struct arena a = { 0 };
        struct news news;

        w.now_ms += STEP_S * UINT64_C(1000);
        observe(&a);
        if (outbox_take(&w.outbox, w.now_ms, &a, &news)) {
            if (!w.down)
                receive(&news);
            outbox_on_result(&w.outbox, w.now_ms, w.down ? arena_printf(&a, "error %u", s) : "");
        }
        const Skep__Receiver *record = outbox_record(&w.outbox, w.stored, w.level, &a);

        if (record != NULL && !w.frozen) {
            w.stored = (Skep__Receiver *)message_clone_arena(&f.arena, &record->base);
            ck_assert_int_eq(level_fit(&w.stored->base, w.level, NULL), 0);
            w.writes++;
        }
    }
}

TEST(short_problems_are_not_sent)
{
    for (int i = 0; i < 5; i++) {
        pass(50, 1);
        pass(90, 0);
    }
    ck_assert_uint_eq(w.messages + w.writes, 0);
}

TEST(outdated_image_is_sent_once_a_week)
{
    w.week = "week-1";
    pass(600, 1);
    elect();
    pass(600, 1);
    ck_assert_uint_eq(w.starts[0], 1);
    w.week = "week-2";
    pass(600, 1);
    ck_assert_uint_eq(w.starts[0], 2);
}

/* Level 7 stores no cause, so a new leader has only the words. */
TEST_LOOP(another_fault_of_an_unfit_node_is_sent_too, LEVEL_7, LEVEL_8 + 1)
{
    w.level = (uint32_t)_i;
    w.fault = "The port is closed";
    w.cause = "port";
    pass(HOUR_S, 1);
    elect();
    w.fault = w.level == LEVEL_8 ? "In other words" : w.fault;
    pass(HOUR_S, 1);
    ck_assert_uint_eq(w.starts[0], 1);
    w.fault = w.level == LEVEL_8 ? w.fault : "The disk is full";
    w.cause = "disk";
    pass(HOUR_S, 1);
    pass(HOUR_S, 0);
    ck_assert(w.starts[0] == 2 && w.ends[0] == 1 && w.writes == 3);
}

TEST_LOOP(a_warning_that_becomes_critical_is_sent_once_more, 0, 2)
{
    pass(HOUR_S, 1);
    w.critical = true;
    pass(30, 1);
    ck_assert_uint_eq(w.messages, 1);
    for (int i = 0; i < 20; i++) {
        w.down = _i == 1 && i == 0;
        w.critical = i % 2 == 0;
        pass(100, 1);
        elect();
        ck_assert_uint_eq(w.criticals, !w.down);
    }
    pass(HOUR_S, 0);
    ck_assert(w.starts[0] == 2 && w.ends[0] == 1);
}

TEST(only_what_was_not_sent_is_retracted)
{
    pass(HOUR_S, 1);
    w.down = true;
    pass(HOUR_S, 3);
    outbox_retract(&w.outbox);
    w.down = false;
    pass(HOUR_S, 0);
    ck_assert(w.ends[0] == 1 && w.starts[1] + w.ends[1] == 0);
}

TEST(a_cause_and_its_effects_are_one_message)
{
    pass(20, 1);
    pass(HOUR_S, 7);
    ck_assert(w.messages == 1 && w.writes == 1 && w.starts[0] == 1 && w.starts[2] == 1);
    pass(20, 6);
    pass(2 * HOUR_S, 0);
    ck_assert(w.messages == 2 && w.writes == 2 && w.ends[0] == 1 && w.ends[2] == 1);
    ck_assert_uint_eq(w.outbox.count, 0);
}

TEST_LOOP(flapping_goes_quiet, 0, 2)
{
    for (int i = 0; i < 50; i++) {
        pass(_i == 0 ? 10 : 100, 1);
        pass(_i == 0 ? 20 : 100, 0);
    }
    ck_assert_uint_eq(w.messages, _i == 0 ? 1 : 3);
    pass(HOUR_S, 0);
    ck_assert_uint_eq(w.starts[0], w.ends[0]);
}

TEST(a_frozen_leader_sends_once_and_ends_nothing)
{
    w.frozen = true;
    pass(HOUR_S, 3);
    pass(HOUR_S, 1);
    w.frozen = false;
    pass(STEP_S, 3);
    elect();
    pass(HOUR_S, 3);
    ck_assert_uint_eq(w.messages, 1);
}

TEST(an_outage_is_stored_once_and_loses_nothing)
{
    w.down = true;
    pass(HOUR_S, 1);
    ck_assert(w.writes == 1 && w.stored->error[0] != '\0');
    pass(HOUR_S, 0);
    elect();
    w.down = false;
    pass(HOUR_S, 0);
    ck_assert(w.messages == 1 && w.ends[0] == 1 && w.stored->error[0] == '\0');
}

TEST(a_full_outbox_counts_what_it_drops)
{
    w.stored->after = TEXT_NS_PER_S;
    elect();
    w.down = true;
    for (; w.generation < OUTBOX_ENTRIES_MAX / SUBJECTS + 10; w.generation++)
        pass(2 * STEP_S, 15);
    pass(2 * STEP_S, 0);
    ck_assert_uint_eq(w.stored->n_notices, OUTBOX_ENTRIES_MAX);
    elect();
    w.down = false;
    pass(STEP_S, 0);
    ck_assert_uint_eq(w.dropped, 40);
}

TEST(the_heartbeat_stops_while_frozen)
{
    w.stored->type = fixture_str(&f, "heartbeat");
    elect();
    pass(HOUR_S, 1);
    w.frozen = true;
    pass(HOUR_S, 1);
    ck_assert(w.messages == 60 && w.writes == 0 && w.starts[0] == 0);
}

TEST_LOOP(elections_and_outages_repeat_and_lose_nothing, 0, 10)
{
    unsigned starts[SUBJECTS] = { 0 }, ends[SUBJECTS] = { 0 };
    struct prng prng;

    prng_init(&prng, (uint64_t)_i);
    for (int round = 0; round < 10; round++) {
        unsigned before = w.open, open = (unsigned)prng_below(&prng, 1 << SUBJECTS);

        for (int i = 0; i < 20; i++) {
            if (prng_below(&prng, 3) == 0)
                elect();
            w.down = prng_below(&prng, 2) == 0;
            w.unchecked = (unsigned)prng_below(&prng, 1 << SUBJECTS);
            pass((unsigned)prng_range(&prng, 1, 200), open);
        }
        w.down = false;
        w.unchecked = 0;
        pass(HOUR_S, open);
        for (unsigned i = 0; i < SUBJECTS; i++) {
            starts[i] += (open & ~before) >> i & 1;
            ends[i] += (before & ~open) >> i & 1;
            ck_assert_uint_eq(w.starts[i], starts[i]);
            ck_assert_uint_eq(w.ends[i], ends[i]);
        }
    }
}

static const char *const types[] = { "slack",       "mattermost", "discord", "teams",
                                     "google-chat", "telegram",   "mail" };

TEST_LOOP(text_stays_text, 0, ARRAY_LEN(types))
{
    Skep__Problem p = SKEP__PROBLEM__INIT;
    const Skep__Problem *many[100];

    p.name = fixture_str(&f, "x``` @all <!here> \"\r\nBcc: x");
    for (size_t i = 0; i < ARRAY_LEN(many); i++)
        many[i] = &p;
    w.stored->type = fixture_str(&f, types[_i]);
    const char *body =
        form_write(&f.arena, &(struct letter){ w.stored, "c", { many, ARRAY_LEN(many), 0 } });

    ck_assert(strpbrk(body, "@<") == NULL && strstr(body, "x`") == NULL &&
              strstr(body, "\nBcc") == NULL);
    ck_assert_ptr_nonnull(strstr(body, "and 99 more"));
    if (receiver_type(w.stored) == RECEIVER_MAIL)
        return;
    json_t *json = json_loads(body, 0, NULL);

    ck_assert(json != NULL && strstr(body, "See 'ctl status' for") != NULL);
    json_decref(json);
    if (receiver_type(w.stored) == RECEIVER_TEAMS)
        ck_assert_ptr_null(strstr(body, "\\n"));
}

TEST(a_message_has_the_three_lines_or_else_the_detail)
{
    Skep__Problem p = SKEP__PROBLEM__INIT;
    const struct letter letter = { w.stored, "c", { (const Skep__Problem *[]){ &p }, 1, 0 } };

    spec_set_all(&p.base, &f.arena, "kind=node name=m1 summary=fails detail=All. explanation=Why.");
    p.command = fixture_str(&f, "ctl node ls");
    ck_assert_ptr_nonnull(strstr(form_write(&f.arena, &letter), "\"Command\":\"ctl node ls\""));
    w.stored->type = fixture_str(&f, "text");
    ck_assert_str_eq(strchr(form_write(&f.arena, &letter), '\n'),
                     "\nnotice: node m1 fails.\n  Why.\n  ctl node ls");
    p.command = fixture_str(&f, "");
    ck_assert_str_eq(strchr(form_write(&f.arena, &letter), '\n'),
                     "\nnotice: node m1 fails.\n  All.");
}

static void stop_loop(void *loop)
{
    loop_stop(loop);
}

TEST(no_delivery_runs_at_exit)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(at);
    int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char request[1024];
    ssize_t got;

    ck_assert(server >= 0 && bind(server, (struct sockaddr *)&at, size) == 0 &&
              listen(server, 1) == 0);
    ck_assert_int_eq(getsockname(server, (struct sockaddr *)&at, &size), 0);
    w.stored->url = arena_printf(&f.arena, "http://127.0.0.1:%d", ntohs(at.sin_port));
    struct loop *loop = loop_new(NULL);
    struct delivery *d = delivery_start(loop, w.stored, "{}", stop_loop, loop);
    int silent = accept4(server, NULL, NULL, SOCK_CLOEXEC);

    ck_assert_int_gt(recv(silent, request, 1, 0), 0);
    delivery_free(d);
    delivery_await_cancelled(10);
    loop_free(loop);
    do {
        got = recv(silent, request, sizeof(request), MSG_DONTWAIT);
    } while (got > 0);
    ck_assert_int_eq(got, 0);
    (void)close(silent);
    (void)close(server);
}

static const struct {
    const char *scheme;
    const char *answers[6]; /* each but a mail server's first follows a request */
    const char *error;
} refusals[] = {
    { "smtp",
      { "220 a\r\n", "250 a\r\n", "250 a\r\n", "250 a\r\n", "554 5.7.1 hush\r\n" },
      "status 554 to recipient number 2" },
    { "smtp", { "220 a\r\n", "250 a\r\n", "550 hush\r\n" }, "status 550 to the sender" },
    { "http", { "HTTP/1.0 302 hush\r\n\r\n" }, "status 302, a redirect" },
    { "http", { "HTTP/1.0 404 hush\r\n\r\n" }, "does not know this address" },
};

TEST_LOOP(a_refusal_names_its_step_but_not_the_answer, 0, ARRAY_LEN(refusals))
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(at);
    CLEANUP_CLOSE int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_mail = strcmp(refusals[_i].scheme, "smtp") == 0;
    char request[1024];

    ck_assert(bind(server, (struct sockaddr *)&at, size) == 0 && listen(server, 1) == 0 &&
              getsockname(server, (struct sockaddr *)&at, &size) == 0);
    spec_set_all(&w.stored->base, &f.arena,
                 is_mail ? "type=mail mail_from=a@b.test mail_to[0]=c@b.test mail_to[1]=d@b.test"
                         : "type=heartbeat");
    w.stored->url =
        arena_printf(&f.arena, "%s://127.0.0.1:%d", refusals[_i].scheme, ntohs(at.sin_port));
    struct loop *loop = loop_new(NULL);
    struct delivery *d = delivery_start(loop, w.stored, "text", stop_loop, loop);
    int peer = accept4(server, NULL, NULL, SOCK_CLOEXEC);

    for (const char *const *a = refusals[_i].answers; *a != NULL; a++) {
        if (!is_mail || a != refusals[_i].answers)
            ck_assert_int_gt(recv(peer, request, sizeof(request), 0), 0);
        ck_assert_int_gt(send(peer, *a, strlen(*a), MSG_NOSIGNAL), 0);
    }
    (void)close(peer);
    ck_assert_int_eq(loop_run(loop, NULL), 0);
    ck_assert_msg(strstr(delivery_result(d), refusals[_i].error) != NULL, "%s", delivery_result(d));
    ck_assert_ptr_null(strstr(delivery_result(d), "hush"));
    delivery_free(d);
    loop_free(loop);
}

static void check_server(void *ctx, struct job *job)
{
    (void)job;
    ck_assert_int_eq(delivery_check_server(ctx, &f.e), 0);
}

TEST(a_checked_mail_server_gets_a_whole_session)
{
    static const char *const commands[] = { "EHLO", "NOOP", "QUIT" };
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(at);
    CLEANUP_CLOSE int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert(bind(server, (struct sockaddr *)&at, size) == 0 &&
              getsockname(server, (struct sockaddr *)&at, &size) == 0);
    char *origin = arena_printf(&f.arena, "smtp://127.0.0.1:%d", ntohs(at.sin_port));
    struct err refused = { 0 };

    ck_assert_int_eq(delivery_check_server(origin, &refused), -ERR_UNAVAILABLE);
    ck_assert_int_eq(listen(server, 1), 0);
    struct loop *loop = loop_new(NULL);
    struct job *job = job_launch(loop, check_server, stop_loop, origin, &f.e);
    int peer = accept4(server, NULL, NULL, SOCK_CLOEXEC);

    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        char request[1024] = "";

        ck_assert_int_gt(send(peer, i == 0 ? "220 a\r\n" : "250 a\r\n", 7, MSG_NOSIGNAL), 0);
        ck_assert_int_gt(recv(peer, request, sizeof(request), 0), 0);
        ck_assert_mem_eq(request, commands[i], strlen(commands[i]));
    }
    (void)close(peer);
    job_join(job);
    loop_free(loop);
}

#define MAIL " mail_from=a@b.test mail_to[0]=c@b.test"
static const struct {
    const char *fields, *type, *error;
} additions[] = {
    { "url=https://hooks.slack.com/hush", .type = "slack" },
    { "url=https://b.test/hush", .type = "json" },
    { "url=smtps://a:hush@b.test" MAIL, .type = "mail" },
    { "url=smtp://a:1/hush@b.test" MAIL, .error = "%2F" },
    { "url=smtp://b.test" MAIL ">", .error = "plain address" },
    { "url=smtp://b.test", .error = "needs --from" },
    { "url=http://a:hush@b.test", .error = "without TLS" },
    { "url=https://[fd00::1]:8443/hush", .type = "json" },
    { "url=https://a:hush@b_c.test.:65535?x=a@b:c", .type = "json" },
    { "url=https://b.test:99999/hush", .error = "port" },
    { "url=https://b.test:0/hush", .error = "port" },
    { "url=https://b.test:hush", .error = "port" },
    { "url=https://:443/hush", .error = "host" },
    { "url=https://a:hush@/", .error = "host" },
    { "url=https://b..test/hush", .error = "host" },
    { "url=https://[fd00::1/hush", .error = "host" },
    { "url=https://[hush]/", .error = "host" },
    { "url=https://a@b:hush@b.test", .error = "%40" },
    { "url=https://api.telegram.org/bothush/sendMessage", .error = "chat_id" },
    { "url='https://b.test/hush'", .error = "quotes" },
    { "url=<https://b.test/hush>", .error = "quotes" },
    { "url=file:///hush", .error = "must begin" },
    { "url=https://b.test type=hush", .error = "--type" },
    { "url=https://b.test after=0s", .error = "--after" },
};

TEST_LOOP(receivers_are_checked_and_hide_their_url, 0, ARRAY_LEN(additions))
{
    struct prng prng;
    const struct core_env core = { .store = f.s, .prng = &prng };
    const struct control_env env = { .core = &core, .arena = &f.arena };
    Skep__ReceiverAddRequest request = SKEP__RECEIVER_ADD_REQUEST__INIT;
    struct control_subject subject = { 0 };
    ProtobufCMessage *answer = NULL;

    prng_init(&prng, 1);
    request.receiver = w.stored;
    w.stored->type = fixture_str(&f, "");
    spec_set_all(&w.stored->base, &f.arena, additions[_i].fields);
    int rc = control_receiver_add(&env, &request.base, f.tx, &subject, &f.e);

    if (additions[_i].error != NULL) {
        ck_assert(rc < 0 && strstr(f.e.message, additions[_i].error) != NULL);
        ck_assert_ptr_null(strstr(f.e.message, "hush"));
        return;
    }
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    ck_assert_int_eq(control_receiver_added(&env, &request.base, &subject, &answer, &f.e), 0);
    ck_assert_str_eq(((Skep__Receiver *)answer)->type, additions[_i].type);
    ck_assert_str_eq(((Skep__Receiver *)answer)->url, "");
    ck_assert_int_eq(control_receiver_add(&env, &request.base, f.tx, &subject, &f.e), -ERR_EXISTS);
}
