/* The sorted reader against a leader that ignores `until` and `contains`, as 0.5.0 does. */
#include <string.h>

#include "common/text.h"
#include "ctl/client/log_reader.h"
#include "test/lib/unit.h"

enum { TASKS = 3, BATCH = 700 };

/* Line n of each task has the time of n seconds. One task is sent after the other. */
static struct {
    int64_t lines, growth; /* of each task; added at the second subscription */
    int64_t first, at;
    int task, opened, reads, stale_read;
    bool clock_set_back, stalls;
    int64_t since, behind_s, future_line; /* behind_s: of the first task's clock */
} leader;
static Skep__LogsOpenRequest request;
static char notes[1000];

static void open_logs(const Skep__LogsOpenRequest *q)
{
    leader.lines += leader.opened++ == 1 ? leader.growth : 0;
    leader.since = q->since;
    leader.first = q->tail < 0 ? 0 : leader.lines - q->tail + 1;
    leader.at = leader.first = MAX(leader.first, (int64_t)1);
    leader.task = 0;
}

static void read_logs(struct arena *a, Skep__LogsReadResponse *r)
{
    while (r->n_messages < BATCH && leader.task < TASKS) {
        Skep__LogMessage *m = MESSAGE_NEW(a, log_message);
        char *text = arena_printf(a, "%100d Line", (int)leader.at);

        m->task_id = arena_printf(a, "%d", leader.task);
        m->timestamp = (leader.clock_set_back && leader.at == 5 ? 1 : leader.at) * TEXT_NS_PER_S;
        m->data = (ProtobufCBinaryData){ strlen(text), (uint8_t *)text };
        m->timestamp += leader.task > 0 ? leader.behind_s * TEXT_NS_PER_S : 0;
        m->timestamp += leader.at == leader.future_line ? 3000 * TEXT_NS_PER_S : 0;
        if (m->timestamp >= leader.since)
            LIST_ADD(a, r->n_messages, r->messages, m);
        if (leader.at++ == leader.lines) {
            leader.at = leader.first;
            leader.task++;
        }
    }
    r->done = r->n_messages == 0;
}

static int start(void *ctx, const struct client_wire *w, struct client_flight *f, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__LogsReadResponse r = SKEP__LOGS_READ_RESPONSE__INIT;

    (void)e;
    f->done = f->answered = true;
    if (w->method == METHOD(LOGS_OPEN))
        open_logs((const Skep__LogsOpenRequest *)w->body);
    else if (++leader.reads == leader.stale_read)
        f->rc = err_set(&f->e, ERR_STALE, "the leader has changed");
    else if (leader.stalls && leader.reads == 1)
        *(uint64_t *)ctx += 10000;
    else if (w->method == METHOD(LOGS_READ) &&
             ((const Skep__LogsReadRequest *)w->body)->wait_ms > 0) /* else it renews */
        read_logs(&a, &r);
    f->body = xmalloc(skep__logs_read_response__get_packed_size(&r) + 1);
    f->body_size = skep__logs_read_response__pack(&r, f->body);
    return 0;
}

static int pass_time(void *ctx, uint32_t wait_ms, struct err *e)
{
    (void)e;
    *(uint64_t *)ctx += wait_ms;
    return 0;
}

static uint64_t now_ms(void *ctx)
{
    return *(uint64_t *)ctx;
}

static void begin(int64_t lines, int64_t tail)
{
    static char *id = (char *)"web";

    memset(&leader, 0, sizeof(leader));
    leader.lines = lines;
    notes[0] = '\0';
    skep__logs_open_request__init(&request);
    request.service_ids = &id;
    request.n_service_ids = 1;
    request.tail = tail;
}

/* Expects these lines of each task, once and in order. Returns whether all were sorted stably. */
static bool reads(long first, long last)
{
    const struct client_transport t = { .start = start,
                                        .wait = pass_time,
                                        .now_ms = now_ms,
                                        .free = free,
                                        .ctx = xcalloc(1, sizeof(uint64_t)),
                                        .name = "fake" };
    const struct log_reader_options o = { client_new(&t, 1000), &request,
                                          .now_ns = (leader.lines + 3600) * TEXT_NS_PER_S,
                                          .wait_ms = 1, .sorted = true };
    long next[TASKS] = { first, first, first }, place = first * TASKS, wrong = 0, unsorted = 0;
    const Skep__LogsReadResponse *r = NULL;
    struct log_reader *reader = NULL;
    struct err e = { 0 };

    ck_assert_int_eq(log_reader_open(&o, &reader, &e), 0);
    do {
        ck_assert_msg(log_reader_next(reader, &r, &e) == 0, "%s", e.message);
        for (size_t i = 0; i < r->n_notes; i++)
            (void)snprintf(notes + strlen(notes), sizeof(notes) - strlen(notes), "%s", r->notes[i]);
        for (size_t i = 0; i < r->n_messages; i++) {
            long line = strtol((const char *)r->messages[i]->data.data, NULL, 10);
            int task = r->messages[i]->task_id[0] - '0';

            wrong += line != next[task]++;
            unsorted += line * TASKS + task != place++;
        }
    } while (!r->done);
    ck_assert_int_eq(wrong, 0);
    ck_assert_int_eq(place, (last + 1) * TASKS);
    log_reader_free(reader);
    client_close(o.client);
    return unsorted == 0;
}

TEST_LOOP(a_long_log_is_sorted_in_a_file_or_else_in_pieces, 0, 2)
{
    begin(30000, -1);
    (void)setenv("TMPDIR", _i == 0 ? "/tmp" : "/nonexistent", 1);
    ck_assert_int_eq(reads(1, 30000), _i == 0);
    ck_assert_int_eq(strstr(notes, "only in pieces") != NULL, _i == 1);
}

TEST(a_task_keeps_its_order)
{
    begin(9, -1);
    leader.clock_set_back = true;
    (void)reads(1, 9);
}

TEST(the_tail_counts_after_the_filters)
{
    begin(99, 3);
    request.until = 50 * TEXT_NS_PER_S;
    ck_assert(reads(47, 49));
    begin(99, 1);
    request.contains = (char *)"7 lINE";
    ck_assert(reads(97, 97));
}

/* The reader's clock is an hour ahead. The leader changes at each of the first reads in turn. */
TEST_LOOP(following_loses_and_doubles_nothing, 0, 24)
{
    begin(100, _i % 2 == 0 ? -1 : 5);
    request.follow = true;
    leader.growth = _i / 2 % 2 == 0 ? 10 : 2000;
    leader.stale_read = _i / 4;
    long past_end = 100 + (leader.stale_read == 1 || leader.stale_read == 2 ? leader.growth : 0);

    (void)reads(request.tail < 0 ? 1 : past_end - 4, 100 + leader.growth);
}

TEST_LOOP(following_bears_a_clock_that_is_behind_or_was_set_back, 0, 4)
{
    begin(100, _i % 2 == 0 ? -1 : 5);
    request.follow = true;
    leader.growth = 10;
    leader.behind_s = _i < 2 ? 60 : 0;
    leader.future_line = _i < 2 ? 0 : 98;
    (void)reads(request.tail < 0 ? 1 : 96, 110);
}

TEST_LOOP(a_follower_leaves_a_stalled_past_only_if_it_goes_on, 0, 2)
{
    begin(100, -1);
    request.follow = leader.stalls = true;
    request.until = _i == 0 ? 0 : 200 * TEXT_NS_PER_S;
    ck_assert_int_eq(reads(1, 100), _i == 1);
}
