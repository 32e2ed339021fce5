/* Tests the actions of `ctl ui`, its network check, health and events against a fake manager. */
#include <stdlib.h>
#include <string.h>

#include "ctl/ui/action.h"
#include "ctl/ui/changes.h"
#include "ctl/ui/event_stream.h"
#include "ctl/ui/health.h"
#include "ctl/ui/network_check.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

static struct fake k;
static struct arena arena;
static struct context c;
static struct api_answer a;
static struct err e;

static void setup(void)
{
    k = (struct fake){ 0 };
    arena = (struct arena){ 0 };
    a = (struct api_answer){ 0 };
    fake_fill(&k);
    c = (struct context){ .client = fake_client(&k), .arena = &arena, .warnings = stderr };
}

static void teardown(void)
{
    api_answer_deinit(&a);
    client_close(c.client);
    fake_deinit(&k);
    arena_deinit(&arena);
}

static int call(api_handler *handler, const char *body)
{
    struct api_request r = { .c = &c, .body = body, .body_size = strlen(body) };

    api_answer_deinit(&a);
    a = (struct api_answer){ 0 };
    return handler(&r, &a, &e);
}

static const char *answered(const char *key)
{
    const char *text = json_string_value(json_object_get(a.json, key));

    return arena_strdup(&arena, text != NULL ? text : "");
}

/* Asks for the plan of an action on FAKE_WEB, and returns the body that applies it. */
static const char *planned(const char *members)
{
    const char *head = arena_printf(&arena, "{\"target\":\"" FAKE_WEB "\",%s", members);

    ck_assert_int_eq(call(ui_change_plan, arena_printf(&arena, "%s}", head)), 0);
    ck_assert_int_eq(k.mutations, 0);
    return arena_printf(&arena, "%s,\"version\":\"%s\"}", head, answered("version"));
}

static const struct {
    struct ui_action action;
    const char *name, *command;
} commands[] = {
    { { UI_SCALE, "", 3, "", false, "", "" }, "web", "ctl service scale web=3" },
    { { UI_RESTART, "", 0, "", false, "", "" }, "a_b", "ctl service update --force a_b" },
    { { UI_ROLLBACK, "", 0, "", false, "", "" }, "web", "ctl service rollback web" },
    { { UI_ROLLBACK, "", 0, "2", false, "", "" }, "web", "ctl service rollback --to 2 web" },
    { { UI_PROMOTE, "", 0, "", false, "", "" }, "web", "ctl service promote web" },
    { { UI_DRAIN, "", 0, "", false, "", "" },
      "w1.lan",
      "ctl node update --availability drain w1.lan" },
    { { UI_ACTIVATE, "", 0, "", false, "", "" },
      "-w",
      "ctl node update --availability active -- -w" },
    { { UI_FAILOVER, "", 0, "", false, "", "c;1" },
      "data@w2",
      "ctl volume failover --from 'c;1' data@w2" },
    { { UI_ROLLBACK_STACK, "", 0, "1", true, "", "" },
      "a $b;",
      "ctl stack rollback --to 1 --keep-replicas 'a $b;'" },
    { { UI_ROLLBACK_STACK, "", 0, "", false, "", "" }, "it's", "ctl stack rollback 'it'\\''s'" },
    { { UI_ROLLBACK_STACK, "", 0, "", false, "", "" },
      "a\n'\\",
      "ctl stack rollback $'a\\012\\047\\134'" },
    { { UI_ROLLBACK_STACK, "", 0, "", false, "", "" },
      "\xc3\xa9",
      "ctl stack rollback $'\\303\\251'" },
};

FIXTURE(setup, teardown);

TEST_LOOP(commands_are_quoted_for_a_shell, 0, ARRAY_LEN(commands))
{
    ck_assert_str_eq(ui_action_command(&arena, &commands[_i].action, commands[_i].name),
                     commands[_i].command);
}

static const struct {
    const char *body, *named;
} bad[] = {
    { "{\"action\":\"failover\",\"target\":\"data\"}", "\"copy\"" },
    { "{\"target\":\"web\"}", "\"action\"" },
    { "{\"action\":\"remove\",\"target\":\"web\"}", "\"action\"" },
    { "{\"action\":\"restart\"}", "\"target\"" },
    { "{\"action\":\"restart\",\"target\":7}", "\"target\"" },
    { "{\"action\":\"restart\",\"target\":\"web\"}", "\"version\"" },
    { "{\"action\":\"scale\",\"target\":\"web\"}", "\"replicas\"" },
    { "{\"action\":\"scale\",\"target\":\"web\",\"replicas\":-1}", "\"replicas\"" },
    { "{\"action\":\"scale\",\"target\":\"web\",\"replicas\":1.5}", "\"replicas\"" },
    { "{\"action\":\"rollback\",\"target\":\"web\",\"revision\":\"1 2\"}", "\"revision\"" },
};

TEST_LOOP(a_bad_request_names_its_fault, 0, ARRAY_LEN(bad))
{
    ck_assert_int_eq(call(ui_change_apply, bad[_i].body), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, bad[_i].named));
    ck_assert_int_eq(k.mutations, 0);
}

TEST(scaling_survives_a_lost_race_with_the_leader)
{
    const char *body = planned("\"action\":\"scale\",\"replicas\":7");

    ck_assert_str_eq(answered("command"), "ctl service scale api9=7");
    ck_assert_ptr_nonnull(strstr(answered("refusal"), "too old")); /* the fake cannot plan */
    k.conflicts = 1;
    ck_assert_int_eq(call(ui_change_apply, body), 0);
    ck_assert_int_eq(a.status, 200);
    ck_assert_uint_eq(k.sent->replicated->replicas, 7);
    ck_assert_uint_eq(k.sent->task->force_update, 0);
    ck_assert_uint_eq(k.sent_version, fake_service(&k, FAKE_WEB)->meta->spec_version);
}

TEST(a_restart_forces_an_update)
{
    ck_assert_int_eq(call(ui_change_apply, planned("\"action\":\"restart\"")), 0);
    ck_assert_uint_eq(k.sent->task->force_update, 1);
}

TEST_LOOP(an_outdated_plan_is_not_applied, 0, 2)
{
    const char *body = planned("\"action\":\"rollback\"");
    Skep__Service *web = fake_service(&k, FAKE_WEB);

    if (_i == 0)
        web->meta->spec_version++;
    else
        web->run_state = SKEP__RUN_STATE__RUN_STOPPED;
    ck_assert_int_eq(call(ui_change_apply, body), 0);
    ck_assert_int_eq(a.status, 409);
    ck_assert_int_eq(k.mutations, 0);
    ck_assert_int_eq(call(ui_change_apply, planned("\"action\":\"rollback\"")), 0);
    ck_assert(k.sent_rollback);
}

TEST(the_network_check_tells_what_it_has_left_out)
{
    Skep__NetworkCheckNode one = SKEP__NETWORK_CHECK_NODE__INIT, two = one;
    Skep__NetworkDifference path = SKEP__NETWORK_DIFFERENCE__INIT, port = path;
    Skep__NetworkCheckResponse check = SKEP__NETWORK_CHECK_RESPONSE__INIT;

    one.difference_count = 3;
    two.node_id = (char *)"two";
    two.error = (char *)"no answer";
    path.node_id = (char *)"one";
    path.what = (char *)"path";
    path.object = (char *)"to \xff";
    port.what = (char *)"port";
    check.n_nodes = 2;
    check.nodes = (Skep__NetworkCheckNode *[]){ &one, &two };
    check.n_differences = 1;
    check.differences = (Skep__NetworkDifference *[]){ &path };
    check.n_warnings = 1;
    check.warnings = (Skep__NetworkDifference *[]){ &port };
    k.check = &check;
    ck_assert_int_eq(call(ui_network_check, "{}"), 0);
    CLEANUP_FREE char *text = json_dumps(a.json, JSON_COMPACT);

    ck_assert_str_eq(text,
                     "{\"checked\":1,\"unchecked\":[{\"node\":\"two\",\"error\":\"no answer\"}],"
                     "\"problems\":[{\"node\":\"one\",\"network\":\"\",\"what\":\"path\","
                     "\"object\":\"to \\\\xff\",\"problem\":\"\"}],"
                     "\"warnings\":[{\"node\":\"\",\"network\":\"\",\"what\":\"port\","
                     "\"object\":\"\",\"problem\":\"\"}],\"omitted\":2}");
}

static const char *health_at(uint64_t now_ms)
{
    json_t *health = NULL;

    if (ui_health_get(&c, now_ms, &health, &e) < 0)
        return "failed";
    CLEANUP_FREE char *text = json_dumps(health, JSON_COMPACT);

    json_decref(health);
    return arena_strdup(&arena, text);
}

TEST(pages_share_one_answer_about_health)
{
    enum { HOUR_MS = 3600 * 1000 };
    static const char expected[] =
        "{\"usage\":{\"a\":{\"cpu\":0.25,\"memory\":7}},"
        "\"paths\":[{\"from\":\"a\",\"to\":\"b\",\"network\":\"n\"}],"
        "\"standbyIntervals\":{},\"rootExpiresAt\":5,\"backedUpAt\":null}";
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    Skep__NodeHealth node = SKEP__NODE_HEALTH__INIT, old_agent = node;
    Skep__HostUsage usage = SKEP__HOST_USAGE__INIT;
    Skep__SilentPath path = SKEP__SILENT_PATH__INIT;

    usage.cpu_ppm = 250000;
    usage.memory_bytes = 7;
    path.network_id = (char *)"n";
    path.node_id = old_agent.node_id = (char *)"b";
    node.node_id = (char *)"a";
    node.usage = &usage;
    node.n_silent_paths = 1;
    node.silent_paths = (Skep__SilentPath *[]){ &path };
    health.n_nodes = 2;
    health.nodes = (Skep__NodeHealth *[]){ &node, &old_agent };
    health.root_ca_expires_at = 5000000;
    k.health = &health;
    ck_assert_str_eq(health_at(0), expected);
    k.health = NULL; /* the manager fails */
    ck_assert_str_eq(health_at(UI_HEALTH_KEEP_MS - 1), expected);
    ck_assert_str_eq(health_at(HOUR_MS), "failed");
    k.health = &health;
    ck_assert_str_eq(health_at(HOUR_MS + 1), "failed");
    ck_assert_str_eq(health_at(2 * (uint64_t)HOUR_MS), expected);
}

TEST(the_stream_has_the_newest_events_once)
{
    static const char head[] = "event: events\ndata: ";
    Skep__EventsResponse recent = SKEP__EVENTS_RESPONSE__INIT;
    CLEANUP_BUF struct buf text = BUF_INIT(1 << 20);
    char piece[4096];
    ssize_t size;

    for (int64_t i = 0; i <= UI_EVENTS_MAX; i++) {
        Skep__Event *event = ARENA_NEW(&arena, Skep__Event);

        skep__event__init(event);
        event->time_ns = i * 1000000;
        LIST_ADD(&arena, recent.n_events, recent.events, event);
    }
    recent.version = 7;
    k.events = &recent;
    ck_assert_int_eq(call(ui_event_stream, ""), 0);
    while ((size = a.stream->read(a.stream, piece, sizeof(piece))) > 0)
        ck_assert_int_eq(buf_printf(&text, "%.*s", (int)size, piece), 0);
    ck_assert_int_eq(size, 0);
    ck_assert_mem_eq(buf_str(&text), head, strlen(head));
    json_t *message = json_loads(buf_str(&text) + strlen(head), 0, NULL);
    const json_t *events = json_object_get(message, "events");

    ck_assert_uint_eq(json_array_size(events), UI_EVENTS_MAX);
    ck_assert_int_eq(json_integer_value(json_object_get(json_array_get(events, 0), "time")), 1);
    json_decref(message);
    k.events = NULL; /* the manager fails */
    ck_assert_int_eq(a.stream->read(a.stream, piece, sizeof(piece)), API_STREAM_END);
}
