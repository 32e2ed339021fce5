/* The notices of filling disks and pending reboots: their words, their times and their metrics. */
#include <string.h>

#include "common/message.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/health/core/timeline/timeline.h"
#include "managerd/health/object_metrics.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define NOW_NS (1000 * HOUR_NS)

static struct fixture f;
static struct problems p;
static struct problem_facts facts;
static Skep__ClusterHealthResponse health;
static Skep__DiskForecast *disk;

static void *with(void *message, const char *assignments)
{
    spec_set_all(message, &f.arena, assignments);
    return message;
}

static void setup(void)
{
    fixture_init(&f, 1);
    store_tx_create(f.tx, with(fixture_cluster(&f, "c"), ""));
    store_tx_create(f.tx,
                    with(fixture_node(&f, "n1", "m1"),
                         "status.state=NODE_READY description.feature_level=8 "
                         "description.reboot_needed_since=900h description.reboot_reason=dbus"));
    store_tx_create(f.tx,
                    with(MESSAGE_NEW(&f.arena, mirror),
                         "id=d spec.annotations.name=shop active_node_id=n1 sides[0].node_id=n1"));
    ck_assert_msg(fixture_apply(&f, NULL, NULL) == 0, "%s", f.e.message);
    skep__cluster_health_response__init(&health);
    with(&health, "nodes[0].node_id=n1 nodes[0].usage.memory_available_bytes=77 "
                  "nodes[0].forecasts[0].folder=/var");
    disk = with(health.nodes[0]->forecasts[0],
                "filling=true full_in_s=270000 size_bytes=4096 free_bytes=3072 bytes_per_day=1024");
    facts = (struct problem_facts){ .store = f.s, .health = &health, .timeline = timeline_new() };
}

static void teardown(void)
{
    problems_deinit(&p);
    timeline_free(facts.timeline);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static const Skep__Problem *first_at(int minute)
{
    facts.now_ns = NOW_NS + minute * MINUTE_NS;
    problems_check(&p, &facts);
    ck_assert_uint_gt(p.list->n_upcoming, 0);
    return p.list->upcoming[0];
}

TEST(a_notice_says_when_a_disk_is_full_and_what_grows)
{
    ck_assert_str_eq(first_at(0)->explanation,
                     "The disk of /var will be full in about 3 days. It is not known what grows. "
                     "The growth is 1KiB a day, and 3KiB of 4KiB is free.");
    with(disk, "grower=VOLUME volume=shop_data full_in_s=0 mirror_id=d");
    ck_assert_str_eq(first_at(0)->name, "shop");
    ck_assert_ptr_nonnull(strstr(
        first_at(0)->detail, "The mirror will be full very soon, mostly from volume shop_data."));
}

TEST(a_notice_of_memory_is_true_while_it_fades)
{
    disk->filling = false;
    with(health.nodes[0]->usage, "memory_short=true memory_available_bytes=2147483648");
    ck_assert_ptr_nonnull(strstr(first_at(0)->explanation, "a task. 2GiB is available now."));
}

TEST(a_notice_keeps_its_start_and_is_recent_after_its_end)
{
    (void)first_at(0);
    ck_assert_int_eq(first_at(10)->started_at, NOW_NS);
    disk->filling = false;
    const Skep__Problem *reboot = first_at(20);

    ck_assert_int_eq(reboot->started_at, 900 * HOUR_NS);
    ck_assert_str_eq(reboot->command, "ctl cluster patch --dry-run");
    ck_assert_uint_eq(p.list->n_recent, 1);
    ck_assert_str_eq(p.list->recent[0]->code, "node-disk-filling");
}

static bool is_unchecked(const char *problem)
{
    return problem_is_unchecked(&facts, with(MESSAGE_NEW(&f.arena, problem), problem));
}

TEST(a_missing_forecast_ends_no_notice)
{
    ck_assert(!is_unchecked("code=node-disk-filling kind=node id=n1"));
    ck_assert(is_unchecked("code=mirror-full-soon id=d"));
    with(disk, "mirror_id=d");
    ck_assert(is_unchecked("code=node-disk-filling kind=node id=n1"));
    ck_assert(!is_unchecked("code=mirror-full-soon id=d"));
    ck_assert(!is_unchecked("code=node-disk-filling kind=node id=removed"));
    ck_assert(!is_unchecked("code=mirror-full-soon id=removed"));
}

TEST(hosts_and_mirrors_have_metrics)
{
    static const char *const samples[] = {
        "disk_free_bytes{node=\"m1\",node_id=\"n1\",folder=\"/var\",mirror=\"\"} 3072\n",
        "disk_size_bytes{node=\"m1\",node_id=\"n1\",folder=\"\",mirror=\"shop\"} 9\n",
        "full_in_seconds{node=\"m1\",node_id=\"n1\",folder=\"/var\",mirror=\"\"} 270000\n",
        "memory_available_bytes{node=\"m1\",node_id=\"n1\"} 77\n",
        "reboot_needed_timestamp_seconds{node=\"m1\",node_id=\"n1\"} 3240000\n",
        "skep_upcoming{code=\"node-disk-filling\",kind=\"node\",name=\"m1\",id=\"n1\"} 1\n",
    };
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    struct exposition x = { .out = open_memstream(&text, &size) };

    with(health.nodes[0], "forecasts[1].mirror_id=d forecasts[1].size_bytes=9");
    object_metrics_write_hosts(&x, f.s, &health);
    (void)first_at(0);
    object_metrics_write_problems(&x, p.list);
    ck_assert_int_eq(fclose(x.out), 0);
    ck_assert_ptr_null(strstr(text, "skep_problem{code=\"node-disk-filling"));
    for (size_t i = 0; i < ARRAY_LEN(samples); i++)
        ck_assert_msg(strstr(text, samples[i]) != NULL, "no %s in %s", samples[i], text);
    ck_assert_ptr_null(strstr(text, "full_in_seconds{node=\"m1\",node_id=\"n1\",folder=\"\""));
}
