#include "managerd/model/exposition.h"

#include <stdlib.h>

#include "common/mem.h"
#include "test/lib/unit.h"

/* Prometheus' text format 0.0.4, character by character: a parser that meets one line that it does
 * not take drops the whole scrape. */

static char *text;
static size_t size;

static struct exposition begin(void)
{
    return (struct exposition){ .out = open_memstream(&text, &size) };
}

static void expect(struct exposition *x, const char *want)
{
    ck_assert_int_eq(fclose(x->out), 0);
    ck_assert_str_eq(text, want);
    free(text);
}

TEST(families_and_samples)
{
    struct exposition x = begin();

    exposition_value(&x, "skep_raft_term", "Raft's term.", 7);
    exposition_family(&x, "skep_nodes", "Nodes.");
    exposition_sample(&x, 2, "role", "worker", "state", "ready", NULL);
    exposition_sample(&x, 0, "role", "worker", "state", "down", NULL);
    exposition_value(&x, "skep_written_bytes_total", "Written.", 123456789012345);
    expect(&x, "# HELP skep_raft_term Raft's term.\n"
               "# TYPE skep_raft_term gauge\n"
               "skep_raft_term 7\n"
               "# HELP skep_nodes Nodes.\n"
               "# TYPE skep_nodes gauge\n"
               "skep_nodes{role=\"worker\",state=\"ready\"} 2\n"
               "skep_nodes{role=\"worker\",state=\"down\"} 0\n"
               "# HELP skep_written_bytes_total Written.\n"
               "# TYPE skep_written_bytes_total counter\n"
               "skep_written_bytes_total 123456789012345\n");
}

/* Quotes are escaped in labels only. */
TEST(what_would_end_a_line_or_a_label_is_escaped)
{
    struct exposition x = begin();

    exposition_family(&x, "skep_x", "a \"b\" \\ c\nd");
    exposition_sample(&x, 0.25, "name", "a\"} 1\nskep_y 2 \\", "empty", "", NULL);
    expect(&x, "# HELP skep_x a \"b\" \\\\ c\\nd\n"
               "# TYPE skep_x gauge\n"
               "skep_x{name=\"a\\\"} 1\\nskep_y 2 \\\\\",empty=\"\"} 0.25\n");
}

/* Every bucket counts what the ones before it do. */
TEST(histograms_add_up)
{
    static const double bounds[] = { 0.0005, 0.001 };
    static const uint64_t counts[] = { 5, 2, 1 };
    struct exposition x = begin();

    exposition_histogram(&x, "skep_sync_seconds", "Syncs.",
                         &(struct exposition_histogram){ bounds, counts, ARRAY_LEN(counts), 0.5 });
    expect(&x, "# HELP skep_sync_seconds Syncs.\n"
               "# TYPE skep_sync_seconds histogram\n"
               "skep_sync_seconds_bucket{le=\"0.0005\"} 5\n"
               "skep_sync_seconds_bucket{le=\"0.001\"} 7\n"
               "skep_sync_seconds_bucket{le=\"+Inf\"} 8\n"
               "skep_sync_seconds_sum 0.5\n"
               "skep_sync_seconds_count 8\n");
}
