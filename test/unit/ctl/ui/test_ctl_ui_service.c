/* Tests the pure parts behind a service's page: log lines as text, and the samples of usage. */
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "ctl/ui/log_batch.h"
#include "ctl/ui/usage_store.h"
#include "test/lib/unit.h"

#define BYTES(s) s, sizeof(s) - 1

static const struct {
    const char *given;
    size_t size;
    const char *want;
} lines[] = {
    { BYTES(""), "" },
    { BYTES("<b>caf\xc3\xa9</b>\tx\r"), "<b>caf\xc3\xa9</b>\tx" },
    { BYTES("\033[1;31mred\033[m"), "red" },
    { BYTES("\033[2J\033]0;title\a"), "\\x1b[2J\\x1b]0;title\\x07" },
    { BYTES("\033[31"), "\\x1b[31" },
    { BYTES("a\0b\rc\nd\x7f"), "a\\x00b\\x0dc\\x0ad\\x7f" },
    { BYTES("\xff \xc2\x9b \xe2\x82"), "\\xff \\xc2\\x9b \\xe2\\x82" },
    { BYTES("\xe2\x80\xaez\xe2\x80\xac"), "\\xe2\\x80\\xaez\\xe2\\x80\\xac" },
};

TEST_LOOP(lines_are_harmless_text, 0, ARRAY_LEN(lines))
{
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert_str_eq(log_line_text(&a, (const uint8_t *)lines[_i].given, lines[_i].size),
                     lines[_i].want);
}

TEST(long_lines_are_cut_between_characters)
{
    CLEANUP_ARENA struct arena a = { 0 };
    uint8_t data[LOG_LINE_BYTES_MAX + 11];

    memset(data, 'x', sizeof(data));
    data[LOG_LINE_BYTES_MAX - 1] = 0xc3;
    data[LOG_LINE_BYTES_MAX] = 0xa9;
    ck_assert_str_eq(log_line_text(&a, data, sizeof(data)) + LOG_LINE_BYTES_MAX - 2,
                     "x\xc3\xa9 ... (10 more bytes)");
}

TEST(a_batch_keeps_the_last_lines_and_counts_the_rest)
{
    Skep__LogsReadResponse answer = SKEP__LOGS_READ_RESPONSE__INIT;
    Skep__LogMessage early = SKEP__LOG_MESSAGE__INIT, last = SKEP__LOG_MESSAGE__INIT;
    Skep__LogMessage *messages[LOG_BATCH_LINES_MAX + 7];

    last.is_stderr = true;
    for (size_t i = 0; i < ARRAY_LEN(messages); i++)
        messages[i] = i + 1 < ARRAY_LEN(messages) ? &early : &last;
    answer.messages = messages;
    answer.n_messages = ARRAY_LEN(messages);
    answer.dropped = 3;
    json_t *batch = log_batch_json(&answer), *list = json_object_get(batch, "lines");

    ck_assert_uint_eq(json_array_size(list), LOG_BATCH_LINES_MAX);
    ck_assert(
        json_is_true(json_object_get(json_array_get(list, LOG_BATCH_LINES_MAX - 1), "stderr")));
    ck_assert_int_eq(json_integer_value(json_object_get(batch, "skipped")), 10);
    json_decref(batch);
}

TEST(a_batch_warns_only_of_missing_lines)
{
    Skep__LogsReadResponse answer = SKEP__LOGS_READ_RESPONSE__INIT;
    char unplaced[] = "task t1 has not been scheduled", lost[] = "node n1 is not available";

    answer.warnings = (char *[]){ unplaced, lost };
    answer.n_warnings = 2;
    json_t *batch = log_batch_json(&answer), *list = json_object_get(batch, "warnings");

    ck_assert_uint_eq(json_array_size(list), 1);
    ck_assert_str_eq(json_string_value(json_array_get(list, 0)), lost);
    json_decref(batch);
}

static struct usage_store store;
static struct usage_place place;

static void clear_store(void)
{
    usage_store_deinit(&store);
}

FIXTURE(NULL, clear_store);

/* Records a sample of a host with two cores. */
static void record(uint64_t now_ms, double used_ms)
{
    const struct usage_place where = { "n1", "c1" };
    json_t *stats =
        json_pack("{s{s{sf}sfsi}s{sis{si}}}", "cpu_stats", "cpu_usage", "total_usage",
                  used_ms * 1e6, "system_cpu_usage", (double)now_ms * 2e6, "online_cpus", 2,
                  "memory_stats", "usage", 500, "stats", "inactive_file", 100);

    usage_record(&store, "t", &where, stats, now_ms);
    json_decref(stats);
}

static void expect_usage(uint64_t now_ms, const char *want)
{
    json_t *usage = usage_json(&store, "t", now_ms);
    char *text = json_dumps(usage, JSON_COMPACT);

    ck_assert_str_eq(text, want);
    free(text);
    json_decref(usage);
}

TEST(cpu_is_the_average_between_samples)
{
    ck_assert(usage_claim(&store, "t", 1000, &place));
    record(1000, 100);
    record(2000, 600);
    record(5000, 10); /* restarted */
    expect_usage(5000, "{\"error\":\"\",\"samples\":[[4000,null,400.0],[3000,50.0,400.0],"
                       "[0,null,400.0]]}");
    usage_fail(&store, "t", "node \xff is down");
    expect_usage(4000 + USAGE_KEEP_MS,
                 "{\"error\":\"node \\\\xff is down\",\"samples\":[[299000,null,400.0]]}");
}

TEST(pages_share_the_samples)
{
    ck_assert(usage_claim(&store, "t", 1000, &place));
    ck_assert(!usage_claim(&store, "t", 1001, &place));
    record(1100, 0);
    ck_assert(usage_claim(&store, "t", 2000, &place));
    ck_assert_str_eq(place.container, "c1");
    record(2100, 0);
    ck_assert(!usage_claim(&store, "t", 1999 + USAGE_INTERVAL_MS, &place));
    usage_fail(&store, "t", "no such container");
    ck_assert(usage_claim(&store, "t", 2000 + USAGE_INTERVAL_MS, &place));
    ck_assert_str_eq(place.container, "");
}

TEST(tasks_and_samples_are_bounded)
{
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert(usage_claim(&store, "t", 1, &place));
    for (uint64_t ms = 1; ms <= 1000; ms++)
        record(ms, 0);
    json_t *usage = usage_json(&store, "t", 1000), *samples = json_object_get(usage, "samples");
    size_t count = json_array_size(samples);

    ck_assert_uint_le(count, USAGE_KEEP_MS / USAGE_INTERVAL_MS + 2);
    ck_assert_int_eq(json_integer_value(json_array_get(json_array_get(samples, 0), 0)), count - 1);
    json_decref(usage);
    for (int i = 1; i < USAGE_TASKS_MAX; i++)
        ck_assert(usage_claim(&store, arena_printf(&a, "t%d", i), 1000, &place));
    ck_assert_uint_eq(usage_interval_ms(&store, 1000),
                      (uint64_t)USAGE_TASKS_MAX * USAGE_MS_PER_TASK);
    ck_assert(!usage_claim(&store, "another", 1000, &place));
    ck_assert(usage_claim(&store, "another", USAGE_KEEP_MS, &place));
    ck_assert_ptr_null(usage_json(&store, "t", USAGE_KEEP_MS));
    ck_assert_uint_eq(usage_interval_ms(&store, USAGE_KEEP_MS), USAGE_INTERVAL_MS);
}
