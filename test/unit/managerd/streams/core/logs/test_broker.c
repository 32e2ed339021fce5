/* The log broker: who is asked, what readers get, and what a slow one costs. */
#include <stdlib.h>
#include <string.h>

#include "common/model/level.h"
#include "managerd/streams/core/logs/broker.h"
#include "managerd/streams/core/logs/roll.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

static const char node_a[] = "aaaaaaaaaaaaaaaaaaaaaaaaa", node_b[] = "bbbbbbbbbbbbbbbbbbbbbbbbb";
static const char service[] = "sssssssssssssssssssssssss";

struct world {
    struct fixture f;
    struct core_env env;
    struct log_broker *b;
    struct err e;
    int published; /* the result of the last publish() */
};

static void add_task(struct world *w, const char *id, uint64_t slot, const char *node)
{
    Skep__Task *t = fixture_task(&w->f, id, service, slot);

    t->node_id = (char *)node;
    t->desired_state = SKEP__TASK_STATE__TASK_RUNNING;
    t->status->state = SKEP__TASK_STATE__TASK_RUNNING;
    ck_assert_int_eq(fixture_add(&w->f, t), 0);
}

static struct world *world_new(void)
{
    struct world *w = calloc(1, sizeof(*w));

    fixture_init(&w->f, 3);
    w->b = log_broker_new();
    w->env = (struct core_env){ .store = w->f.s, .now_ms = 1000, .prng = &w->f.prng };
    for (int i = 0; i < 2; i++) {
        Skep__Node *n = fixture_node(&w->f, i == 0 ? node_a : node_b, i == 0 ? "a" : "b");

        n->status->state = SKEP__NODE_STATE__NODE_READY;
        ck_assert_int_eq(fixture_add(&w->f, n), 0);
    }
    ck_assert_int_eq(fixture_add(&w->f, fixture_service(&w->f, service, "web", 2)), 0);
    add_task(w, "t1", 1, node_a);
    add_task(w, "t2", 2, node_b);
    return w;
}

static void world_free(struct world *w)
{
    while (log_broker_take_call(w->b) != NULL)
        ;
    log_broker_free(w->b);
    fixture_deinit(&w->f);
    free(w);
}

static struct id open_service(struct world *w, bool follow)
{
    Skep__LogsOpenRequest req = SKEP__LOGS_OPEN_REQUEST__INIT;
    char *ids[] = { (char *)service };
    struct id id;

    req.service_ids = ids;
    req.n_service_ids = 1;
    req.follow = follow;
    ck_assert_msg(log_broker_open(w->b, &w->env, &req, &id, &w->e) == 0, "%s", w->e.message);
    return id;
}

/* bytes 0: nothing to say but that it is done. */
static Skep__LogPublishResponse publish(struct world *w, const char *node, struct id id,
                                        const char *task, size_t bytes)
{
    struct log_call c = { .env = &w->env, .node_id = node, .arena = &w->f.arena };
    Skep__LogPublishRequest req = SKEP__LOG_PUBLISH_REQUEST__INIT;
    Skep__LogPublishEntry entry = SKEP__LOG_PUBLISH_ENTRY__INIT;
    Skep__LogPublishEntry *entries[] = { &entry };
    Skep__LogPublishResponse answer;

    entry.task_id = (char *)task;
    entry.data = (ProtobufCBinaryData){ .len = bytes, .data = arena_alloc(&w->f.arena, bytes) };
    req.subscription_id = id.s;
    req.entries = entries;
    req.n_entries = bytes > 0 ? 1 : 0;
    req.done = bytes == 0;
    w->published = log_broker_publish(w->b, &c, &req, &answer, &w->e);
    return answer;
}

static void publish_reason(struct world *w, const char *node, struct id id, char fill, size_t bytes)
{
    struct log_call c = { .env = &w->env, .node_id = node, .arena = &w->f.arena };
    Skep__LogPublishRequest req = SKEP__LOG_PUBLISH_REQUEST__INIT;
    Skep__LogPublishResponse answer;

    req.subscription_id = id.s;
    req.error = arena_alloc(&w->f.arena, bytes + 1);
    memset(req.error, fill, bytes);
    ck_assert_int_eq(log_broker_publish(w->b, &c, &req, &answer, &w->e), 0);
}

static bool read_logs(struct world *w, struct id id, void *call, Skep__LogsReadResponse *out)
{
    struct log_call c = {
        .env = &w->env, .arena = &w->f.arena, .call = call, .until_ms = w->env.now_ms + 1000
    };
    int rc = log_broker_read(w->b, &c, id.s, out, &w->e);

    ck_assert_msg(rc >= 0, "%s", w->e.message);
    return rc == 0;
}

static bool listen_for(struct world *w, const char *node, uint64_t since, void *call,
                       Skep__LogSubscriptionsResponse *out)
{
    struct log_call c = {
        .env = &w->env, .node_id = node, .arena = &w->f.arena, .call = call, .until_ms = 9999
    };
    int rc = log_broker_listen(w->b, &c, since, out, &w->e);

    ck_assert_int_ge(rc, 0);
    return rc == 0;
}

/* A node says why its part is missing in as many words as it likes: the answer must still fit, or
 * the lines that are in it would be lost. */
TEST(reasons_are_cut)
{
    struct world *w = world_new();
    struct id id = open_service(w, true);
    Skep__LogsReadResponse out;
    struct log_broker_limits limits;
    int call;

    publish_reason(w, node_a, id, 'x', LOGS_REASON_BYTES_MAX);
    publish_reason(w, node_a, id, 'y', 3 << 20);
    (void)publish(w, node_a, id, "t1", 5);
    ck_assert(read_logs(w, id, &call, &out));
    ck_assert_uint_eq(out.n_messages, 1);
    ck_assert_uint_eq(out.n_warnings, 2);
    ck_assert_uint_eq(strlen(out.warnings[0]), strlen("node  ") + ID_CHARS + LOGS_REASON_BYTES_MAX);
    ck_assert_uint_eq(strlen(out.warnings[1]), strlen(out.warnings[0]) + strlen("\xe2\x80\xa6"));
    log_broker_limits(w->b, &limits);
    ck_assert_uint_eq(limits.reasons, 1);
    world_free(w);
}

/* Answers hold what fits and no more; a line that fits into none is left out and counted. */
TEST(answers_have_a_size)
{
    struct world *w = world_new();
    struct id id = open_service(w, true);
    Skep__LogsReadResponse out;
    int call;

    (void)publish(w, node_a, id, "t1", 100);
    (void)publish(w, node_a, id, "t1", LOGS_ENTRY_BYTES_MAX);
    (void)publish(w, node_a, id, "t1", LOGS_ENTRY_BYTES_MAX + 1);
    ck_assert(read_logs(w, id, &call, &out));
    ck_assert_uint_eq(out.n_messages, 1);
    ck_assert_uint_eq(out.dropped, 1);
    ck_assert(read_logs(w, id, &call, &out));
    ck_assert_uint_eq(out.n_messages, 1);
    ck_assert_uint_eq(out.messages[0]->data.len, LOGS_ENTRY_BYTES_MAX);
    world_free(w);
}

TEST(finite_log_ends_when_every_node_is_done)
{
    struct world *w = world_new();
    struct id id = open_service(w, false);
    Skep__LogsReadResponse out;
    struct log_due due;
    int call;

    ck_assert(!read_logs(w, id, &call, &out));
    (void)publish(w, node_a, id, "t1", 5);
    (void)publish(w, node_a, id, "t1", 0);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_ptr_eq(due.call, &call);
    ck_assert_uint_eq(due.read.n_messages, 1);
    ck_assert_str_eq(due.read.messages[0]->service_id, service);
    ck_assert(!due.read.done);
    (void)publish(w, node_b, id, "t2", 0);
    ck_assert(read_logs(w, id, &call, &out));
    ck_assert(out.done);
    struct log_call c = { .env = &w->env, .arena = &w->f.arena };
    ck_assert_int_eq(log_broker_read(w->b, &c, id.s, &out, &w->e), -ERR_STALE);
    world_free(w);
}

TEST(unreachable_node_is_a_warning_not_a_wait)
{
    struct world *w = world_new();
    Skep__Node *n = fixture_edit(&w->f, SKEP__KIND__KIND_NODE, node_b);
    Skep__LogsReadResponse out;

    n->status->state = SKEP__NODE_STATE__NODE_DOWN;
    ck_assert_int_eq(fixture_update(&w->f, n), 0);
    add_task(w, "t3", 3, node_b); /* no second warning */
    add_task(w, "t4", 4, "");
    struct id id = open_service(w, false);
    (void)publish(w, node_a, id, "t1", 0);
    ck_assert(read_logs(w, id, w, &out));
    ck_assert(out.done);
    ck_assert(out.n_warnings == 2 && out.n_gaps == 2);
    const size_t of_node = out.gaps[0]->node_id[0] == '\0';

    ck_assert_ptr_nonnull(strstr(out.warnings[of_node], "is not available"));
    ck_assert_str_eq(out.gaps[of_node]->node_id, node_b);
    ck_assert_str_eq(out.gaps[of_node]->task_id, "");
    ck_assert_str_eq(out.gaps[!of_node]->task_id, "t4");
    world_free(w);
}

TEST(removed_node_is_not_missed)
{
    struct world *w = world_new();
    Skep__LogsReadResponse out;

    store_tx_remove(w->f.tx, SKEP__KIND__KIND_NODE, node_b, 0);
    ck_assert_int_eq(fixture_apply(&w->f, NULL, NULL), 0);
    struct id id = open_service(w, false);
    (void)publish(w, node_a, id, "t1", 0);
    ck_assert(read_logs(w, id, w, &out));
    ck_assert(out.done);
    ck_assert_uint_eq(out.n_warnings, 0);
    world_free(w);
}

static void on_event(void *ctx, const struct store_event *ev)
{
    log_broker_on_event(ctx, ev);
}

/* A node that fails while its logs are read never says that it is done. */
TEST(node_that_fails_meanwhile_ends_the_wait)
{
    struct world *w = world_new();
    struct id id = open_service(w, false);
    Skep__LogsReadResponse out;
    struct log_due due;
    int call;

    (void)publish(w, node_a, id, "t1", 0);
    ck_assert(!read_logs(w, id, &call, &out));
    Skep__Node *n = fixture_edit(&w->f, SKEP__KIND__KIND_NODE, node_b);
    n->status->state = SKEP__NODE_STATE__NODE_DOWN;
    store_tx_update(w->f.tx, &n->base, 0, 0);
    ck_assert_int_eq(fixture_apply(&w->f, on_event, w->b), 0);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_ptr_eq(due.call, &call);
    ck_assert(due.read.done);
    ck_assert_uint_eq(due.read.n_warnings, 1);
    ck_assert_ptr_nonnull(strstr(due.read.warnings[0], "is not available"));
    world_free(w);
}

/* Nor does one whose tasks were removed: it is not asked any more. */
TEST(removed_tasks_end_the_wait)
{
    struct world *w = world_new();
    struct id id = open_service(w, false);
    Skep__LogSubscriptionsResponse heard;
    Skep__LogsReadResponse out;
    struct log_due due;
    int reader, agent;

    ck_assert(listen_for(w, node_b, 0, &agent, &heard));
    ck_assert_uint_eq(heard.n_subscriptions, 1);
    ck_assert(!listen_for(w, node_b, heard.token, &agent, &heard));
    (void)publish(w, node_a, id, "t1", 0);
    ck_assert(!read_logs(w, id, &reader, &out));
    store_tx_remove(w->f.tx, SKEP__KIND__KIND_TASK, "t2", 0);
    ck_assert_int_eq(fixture_apply(&w->f, on_event, w->b), 0);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_ptr_eq(due.call, &agent);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_ptr_eq(due.call, &reader);
    ck_assert(due.read.done);
    world_free(w);
}

/* What cannot be read is said with the first lines that can: it is not said again at the end. */
TEST(an_error_is_kept_until_the_end)
{
    struct world *w = world_new();
    struct id id = open_service(w, false);
    struct log_call c = { .env = &w->env, .node_id = node_a, .arena = &w->f.arena };
    Skep__LogPublishRequest req = SKEP__LOG_PUBLISH_REQUEST__INIT;
    Skep__LogPublishResponse answer;
    Skep__LogsReadResponse out;

    req.subscription_id = id.s;
    req.error = (char *)"task t1: its log cannot be read";
    ck_assert_int_eq(log_broker_publish(w->b, &c, &req, &answer, &w->e), 0);
    (void)publish(w, node_a, id, "t1", 0);
    (void)publish(w, node_b, id, "t2", 0);
    ck_assert(read_logs(w, id, w, &out));
    ck_assert(out.done);
    ck_assert_uint_eq(out.n_warnings, 1);
    world_free(w);
}

/* Whoever follows a log never comes to its end. */
TEST(followers_hear_what_cannot_be_read)
{
    struct world *w = world_new();
    struct log_call c = { .env = &w->env, .node_id = node_a, .arena = &w->f.arena };
    Skep__LogPublishRequest req = SKEP__LOG_PUBLISH_REQUEST__INIT;
    Skep__LogPublishResponse answer;
    Skep__LogsReadResponse out;
    struct log_due due;
    int call;

    add_task(w, "t3", 3, ""); /* will be followed when it has a node */
    struct id id = open_service(w, true);
    ck_assert(!read_logs(w, id, &call, &out));
    req.subscription_id = id.s;
    req.error = (char *)"task t1: its log cannot be read";
    ck_assert_int_eq(log_broker_publish(w->b, &c, &req, &answer, &w->e), 0);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert(!due.read.done);
    ck_assert_uint_eq(due.read.n_warnings, 1);
    ck_assert_int_eq(log_broker_publish(w->b, &c, &req, &answer, &w->e), 0);
    ck_assert(!read_logs(w, id, &call, &out)); /* once is enough */
    world_free(w);
}

TEST(agents_hear_of_their_tasks_only)
{
    struct world *w = world_new();
    Skep__LogSubscriptionsResponse out;
    struct log_due due;
    int call;

    ck_assert(listen_for(w, node_a, 0, &call, &out));
    ck_assert_uint_eq(out.n_subscriptions, 0);
    ck_assert(!listen_for(w, node_a, out.token, &call, &out));
    struct id id = open_service(w, true);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_ptr_eq(due.call, &call);
    ck_assert_uint_eq(due.subscriptions.n_subscriptions, 1);
    ck_assert_str_eq(due.subscriptions.subscriptions[0]->id, id.s);
    ck_assert_uint_eq(due.subscriptions.subscriptions[0]->n_task_ids, 1);
    ck_assert_str_eq(due.subscriptions.subscriptions[0]->task_ids[0], "t1");
    world_free(w);
}

/* Agents are looked at when there is news for somebody, or a question has waited long enough. */
TEST(questions_without_news_are_answered_in_time)
{
    struct world *w = world_new();
    Skep__LogSubscriptionsResponse out;
    struct log_due due;
    int calls[2];

    ck_assert(listen_for(w, node_a, 0, &calls[0], &out));
    ck_assert(!listen_for(w, node_a, out.token, &calls[0], &out));
    ck_assert(!log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_int_eq(log_broker_invite(w->b, node_a, "10.0.0.1:2377", &w->e), 0);
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_uint_eq(due.subscriptions.n_exchange_managers, 1);
    ck_assert(!listen_for(w, node_a, due.subscriptions.token, &calls[1], &out));
    ck_assert(!log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    w->env.now_ms = 9999 + LOGS_TIMEOUTS_MS;
    ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_ptr_eq(due.call, &calls[1]);
    world_free(w);
}

TEST(a_node_cannot_speak_for_another)
{
    struct world *w = world_new();
    struct id id = open_service(w, true);
    Skep__LogsReadResponse out;

    (void)publish(w, node_a, id, "t2", 5);
    ck_assert(!read_logs(w, id, w, &out));
    world_free(w);
}

/* A reader that pauses for minutes gets every line that the manager took. */
TEST(a_renewed_subscription_stays)
{
    struct world *w = world_new();
    struct id id = open_service(w, false);
    Skep__LogsReadResponse out;
    struct log_due due;

    (void)publish(w, node_a, id, "t1", 5);
    for (int i = 0; i < 10; i++) {
        w->env.now_ms += LOGS_IDLE_MS_MAX / 2;
        ck_assert(!log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
        ck_assert_int_eq(log_broker_renew(w->b, &w->env, id.s, &w->e), 0);
    }
    ck_assert(read_logs(w, id, w, &out));
    ck_assert_uint_eq(out.n_messages, 1);
    world_free(w);
}

TEST(a_task_that_goes_during_a_pause_is_reported)
{
    struct world *w = world_new();
    struct id id = open_service(w, false);
    Skep__LogsReadResponse out;

    ck_assert_uint_gt(publish(w, node_b, id, "t2", LOGS_QUEUE_BYTES_MAX).pause_ms, 0);
    store_tx_remove(w->f.tx, SKEP__KIND__KIND_TASK, "t2", 0);
    ck_assert_int_eq(fixture_apply(&w->f, on_event, w->b), 0);
    ck_assert(read_logs(w, id, w, &out));
    ck_assert_uint_eq(out.n_warnings, 1);
    ck_assert_ptr_nonnull(strstr(out.warnings[0], "was removed"));
    world_free(w);
}

/* A slow reader slows agents down, and costs neither lines nor memory. */
TEST(slow_reader_is_bounded)
{
    struct world *w = world_new();
    struct id id = open_service(w, true);
    Skep__LogsReadResponse out;
    bool paused = false;
    uint64_t taken = 0, read = 0;

    for (int i = 0; i < 100; i++) {
        paused = publish(w, node_a, id, "t1", 100000).pause_ms > 0 || paused;
        taken += w->published == 0;
    }
    ck_assert(paused);
    ck_assert_int_eq(w->published, -ERR_BUSY);
    ck_assert_uint_le(taken * 100000, LOGS_QUEUE_BYTES_HARD_MAX);
    while (read_logs(w, id, w, &out)) {
        read += out.n_messages;
        ck_assert_uint_eq(out.dropped, 0);
        ck_assert_uint_eq(out.delivered, read);
    }
    ck_assert_uint_eq(read, taken);
    w->env.now_ms += LOGS_IDLE_MS_MAX + 1000;
    struct log_due due;
    (void)log_broker_next_call(w->b, &w->env, &w->f.arena,
                               &due); /* the last read waited: answered */
    w->env.now_ms += LOGS_IDLE_MS_MAX + 1000;
    ck_assert(!log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert(publish(w, node_a, id, "t1", 1).stop); /* nobody reads: it has ended */
    world_free(w);
}

static size_t open_share(struct world *w, const char *user)
{
    size_t count = 0;

    for (; log_broker_check_share(w->b, user, &w->e) == 0; count++)
        log_broker_set_reader(w->b, open_service(w, true).s, user, true);
    return count;
}

TEST(a_user_leaves_subscriptions_for_others)
{
    struct world *w = world_new();
    struct log_due due;

    ck_assert_uint_eq(open_share(w, "ci"), LOGS_SUBSCRIPTIONS_MAX / 2);
    ck_assert_int_eq(w->e.code, ERR_BUSY);
    ck_assert_uint_eq(open_share(w, "viewer"), LOGS_SUBSCRIPTIONS_MAX / 4);
    w->env.now_ms += LOGS_IDLE_MS_MAX + 1;
    ck_assert(!log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    ck_assert_uint_eq(open_share(w, "ci"), LOGS_SUBSCRIPTIONS_MAX / 2);
    world_free(w);
}

TEST(a_user_leaves_streams_of_a_node_for_others)
{
    struct world *w = world_new();
    const struct log_call c = { .env = &w->env, .node_id = node_a, .arena = &w->f.arena };
    const size_t fitting = LOGS_NODE_SHARE_MAX / 2;
    Skep__LogSubscriptionsResponse wanted;
    Skep__LogsReadResponse lines;
    struct id last;

    add_task(w, "t3", 3, node_a);
    for (size_t i = 0; i <= fitting; i++) {
        last = open_service(w, true);
        log_broker_set_reader(w->b, last.s, "ci", true);
    }
    struct id other = open_service(w, true);

    log_broker_set_reader(w->b, other.s, "viewer", true);
    ck_assert_int_eq(log_broker_listen(w->b, &c, 0, &wanted, &w->e), 0);
    ck_assert_uint_eq(wanted.n_subscriptions, fitting + 1);
    ck_assert_str_eq(wanted.subscriptions[fitting]->id, other.s);
    ck_assert_int_eq(log_broker_read(w->b, &c, last.s, &lines, &w->e), 0);
    ck_assert_uint_eq(lines.n_warnings, 1);
    world_free(w);
}

static void set_level(struct world *w, const char *id, uint32_t level, Skep__NodeState state)
{
    Skep__Node *n = fixture_node(&w->f, id, id);

    n->status->state = state;
    n->description->feature_level = level;
    ck_assert_int_eq(fixture_add(&w->f, n), 0);
}

TEST(requests_come_from_every_new_node_and_only_for_the_selected_services)
{
    static const char new_node[] = "ccccccccccccccccccccccccc";
    static const char *const services[] = { service, "", "ooooooooooooooooooooooooo" };
    struct world *w = world_new();
    struct log_call c = { .env = &w->env, .node_id = new_node, .arena = &w->f.arena };
    Skep__LogsOpenRequest *open = MESSAGE_NEW(&w->f.arena, logs_open_request);
    Skep__LogPublishRequest *batch = MESSAGE_NEW(&w->f.arena, log_publish_request);
    Skep__LogPublishEntry *entries[ARRAY_LEN(services)];
    Skep__LogSubscriptionsResponse asked;
    Skep__LogPublishResponse answer;
    Skep__LogsReadResponse out;
    struct id id;
    int call;

    set_level(w, new_node, 6, SKEP__NODE_STATE__NODE_READY);
    set_level(w, "ddddddddddddddddddddddddd", 6, SKEP__NODE_STATE__NODE_DOWN);
    open->requests = MESSAGE_NEW(&w->f.arena, request_selector);
    open->requests->only_services = true;
    open->requests->service_ids = (char **)services;
    open->requests->n_service_ids = 1;
    ck_assert_int_eq(log_broker_open(w->b, &w->env, open, &id, &w->e), 0);
    ck_assert(listen_for(w, node_a, 0, &call, &asked));
    ck_assert_uint_eq(asked.n_subscriptions, 0);
    ck_assert(listen_for(w, new_node, 0, &call, &asked));
    ck_assert_uint_eq(asked.n_subscriptions, 1);
    ck_assert(asked.subscriptions[0]->requests->only_services);

    for (size_t i = 0; i < ARRAY_LEN(services); i++) {
        entries[i] = MESSAGE_NEW(&w->f.arena, log_publish_entry);
        entries[i]->service_id = (char *)services[i];
    }
    batch->subscription_id = id.s;
    batch->entries = entries;
    batch->n_entries = ARRAY_LEN(entries);
    batch->done = true;
    ck_assert_int_eq(log_broker_publish(w->b, &c, batch, &answer, &w->e), 0);
    ck_assert(read_logs(w, id, &call, &out));
    ck_assert(out.done);
    ck_assert_uint_eq(out.n_messages, 1);
    ck_assert_str_eq(out.messages[0]->service_id, service);
    ck_assert_uint_eq(out.n_warnings, 3);
    const char *warnings =
        arena_printf(&w->f.arena, "%s %s %s", out.warnings[0], out.warnings[1], out.warnings[2]);

    ck_assert_ptr_nonnull(strstr(warnings, "aaa runs an agentd before 0.5.0"));
    ck_assert_ptr_nonnull(strstr(warnings, "ddd is not available"));
    world_free(w);
}

static const char keeper[] = "kkkkkkkkkkkkkkkkkkkkkkkkk";

/* Only `keeper` is new enough for kept logs. */
static struct id open_kept(struct world *w, const char *degraded)
{
    Skep__LogsOpenRequest req = SKEP__LOGS_OPEN_REQUEST__INIT;
    Skep__Node *n = fixture_node(&w->f, keeper, "k");
    struct id id;

    n->status->state = SKEP__NODE_STATE__NODE_READY;
    n->description->feature_level = LEVEL_7;
    n->description->degraded = (char *)degraded;
    ck_assert_int_eq(fixture_add(&w->f, n), 0);
    req.kept = MESSAGE_NEW(&w->f.arena, kept_log_selector);
    ck_assert_int_eq(log_broker_open(w->b, &w->env, &req, &id, &w->e), -ERR_INVALID);
    LIST_ADD(&w->f.arena, req.kept->n_stacks, req.kept->stacks, (char *)"shop");
    ck_assert_int_eq(log_broker_open(w->b, &w->env, &req, &id, &w->e), 0);
    return id;
}

TEST_LOOP(kept_lines_need_a_valid_origin_that_was_asked_for, 0, 4)
{
    struct world *w = world_new();
    struct id id = open_kept(w, "");
    struct log_call c = { .env = &w->env, .node_id = keeper, .arena = &w->f.arena };
    Skep__LogPublishRequest req = SKEP__LOG_PUBLISH_REQUEST__INIT;
    Skep__LogPublishEntry one = SKEP__LOG_PUBLISH_ENTRY__INIT, two = one, *both[] = { &one, &two };
    Skep__LogPublishResponse answer;
    Skep__LogsReadResponse out;

    one.origin = MESSAGE_NEW(c.arena, log_origin);
    one.task_id = two.task_id = one.origin->task_id = (char *)"ttttttttttttttttttttttttt";
    one.origin->stack = (char *)(_i == 1 ? "wiki" : "shop");
    one.origin->service_id = arena_printf(c.arena, "%s%s", service, _i == 2 ? service : "");
    one.origin->short_name = (char *)(_i == 3 ? "web\nforged" : "web");
    req.subscription_id = id.s;
    req.entries = both;
    req.n_entries = 2;
    req.done = true;
    for (int again = 0; again < 2; again++)
        ck_assert_int_eq(log_broker_publish(w->b, &c, &req, &answer, &w->e), 0);
    ck_assert(read_logs(w, id, w, &out) && out.done);
    ck_assert_uint_eq(out.n_messages, _i == 0 ? 2 : 0);
    ck_assert(_i != 0 || strcmp(out.messages[1]->origin->short_name, "web") == 0);
    ck_assert_ptr_nonnull(strstr(out.notes[0], "runs an agentd before 0.6.0"));
    world_free(w);
}

TEST_LOOP(a_host_that_hangs_is_given_up_but_not_one_that_searches, 0, 3)
{
    static const char *const notes[] = { NULL, "node k is not available: its agent does not answer",
                                         "node k is not available: engine unresponsive" };
    struct world *w = world_new();
    struct id id = open_kept(w, _i == 2 ? "engine unresponsive" : "");
    Skep__LogSubscriptionsResponse list;
    struct log_due due;

    w->env.now_ms += LOGS_SILENCE_MS_MAX;
    ck_assert(_i == 1 || listen_for(w, keeper, 0, &list, &list));
    ck_assert(!read_logs(w, id, w, &due.read));
    ck_assert_int_eq(log_broker_next_call(w->b, &w->env, &w->f.arena, &due), _i != 0);
    ck_assert_pstr_eq(due.read.done ? due.read.notes[due.read.n_notes - 1] : NULL, notes[_i]);
    ck_assert_uint_eq(due.read.n_warnings, 0);
    if (_i == 0) { /* it must soon call again */
        ck_assert(!listen_for(w, keeper, list.token, &list, &list));
        w->env.now_ms += LOGS_ROLL_CALL_MS;
        ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due) && due.is_read);
        ck_assert(log_broker_next_call(w->b, &w->env, &w->f.arena, &due) && due.call == &list);
    }
    world_free(w);
}

TEST(a_silent_host_with_tasks_is_waited_for)
{
    struct world *w = world_new();
    Skep__LogsOpenRequest req = SKEP__LOGS_OPEN_REQUEST__INIT;
    struct log_due due;
    struct id id;

    req.kept = MESSAGE_NEW(&w->f.arena, kept_log_selector);
    LIST_ADD(&w->f.arena, req.kept->n_stacks, req.kept->stacks, (char *)"shop");
    LIST_ADD(&w->f.arena, req.n_service_ids, req.service_ids, (char *)service);
    ck_assert_int_eq(log_broker_open(w->b, &w->env, &req, &id, &w->e), 0);
    w->env.now_ms += 20000;
    ck_assert(!read_logs(w, id, w, &due.read));
    ck_assert(!log_broker_next_call(w->b, &w->env, &w->f.arena, &due));
    world_free(w);
}
