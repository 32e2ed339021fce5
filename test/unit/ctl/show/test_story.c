/* Checks how the timeline is worded, grouped and shortened. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/text.h"
#include "ctl/show/story.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "%s", text)
#define LACKS(text, part) ck_assert_msg(strstr(text, part) == NULL, "%s", text)

static struct arena arena;
static Skep__TimelineListResponse list = SKEP__TIMELINE_LIST_RESPONSE__INIT;

/* Adds a warning. The words are its code, kind, name and summary. */
static void add(int at_s, int lasted_s, const char *words, const char *fields)
{
    Skep__TimelineEntry *e = MESSAGE_NEW(&arena, timeline_entry);
    Skep__Problem *p = e->what = MESSAGE_NEW(&arena, problem);

    p->summary = arena_strdup(&arena, words);
    p->code = strsep(&p->summary, " ");
    p->kind = strsep(&p->summary, " ");
    p->id = p->name = strsep(&p->summary, " ");
    p->severity = SKEP__PROBLEM__SEVERITY__WARNING;
    p->started_at = at_s * TEXT_NS_PER_S;
    e->lasted = lasted_s * TEXT_NS_PER_S;
    list.now = p->ended_at = p->started_at + e->lasted;
    if (strcmp(p->kind, "service") == 0)
        LIST_ADD(&arena, e->n_services, e->services, p->name);
    spec_set_all(&e->base, &arena, fields);
    LIST_ADD(&arena, list.n_entries, list.entries, e);
}

/* Tells the list, and empties it. */
static const char *tell(void)
{
    static char text[8000];
    FILE *out = fmemopen(text, sizeof(text), "w");

    ck_assert_int_eq(setenv("TZ", "CET-1", 1), 0);
    tzset();
    story_print(out, &arena, &list);
    ck_assert_int_eq(fclose(out), 0);
    skep__timeline_list_response__init(&list);
    arena_reset(&arena);
    return text;
}

TEST(a_lost_host_is_told_once_and_in_the_past)
{
    add(100, 5, "manager-unreachable node m1 is unreachable", "");
    add(105, 40, "node-down node m1 is down", "");
    for (int i = 0; i < 20; i++)
        add(106, 9, arena_printf(&arena, "replicas-missing service s%d runs 0 of 1", i),
            i == 7 ? "what.severity=CRITICAL" : "");
    HAS(tell(),
        "(CET)\n  01:01:40  node m1 was down for 45s\n"
        "  01:01:46  service s7 ran 0 of 1 for 9s; also affected: s0, s1, s2 and 16 more\n");
}

TEST(a_reboot_is_told_as_one)
{
    add(100, 0, "node-shut-down node m1 began to shut down", "type=MOVE what.severity=NOTICE");
    add(100, 20, "node-disconnected node m1 is not connected", "");
    add(105, 12, "manager-unreachable node m1 is unreachable", "");
    add(120, 0, "node-returned node m1 came back", "type=MOVE what.severity=NOTICE");
    add(121, 0, "tasks-interrupted node m1 x", "type=MOVE");
    HAS(tell(), "(CET)\n  01:01:40  node m1 began to shut down\n  01:02:00  node m1 came back\n\n");
}

TEST_LOOP(only_a_connected_host_has_failing_paths, 0, 2)
{
    add(100, 14, "manager-unreachable node m1 is unreachable", "");
    if (_i == 0)
        add(100, 17, "node-disconnected node m1 is not connected", "");
    add(105, 9, "path-failing node m1 cannot reach m2", "what.severity=CRITICAL");
    ck_assert_int_eq(strstr(tell(), "could not reach") != NULL, _i);
}

TEST(a_long_incident_keeps_its_outages_and_what_people_did)
{
    static const char *const acts[] = { "deployed", "rolled-back",  "stopped",
                                        "started",  "route-paused", "route-resumed" };

    for (int i = 0; i < 25; i++)
        add(100, 0, "task-crashed service web crashed", "type=CRASH");
    for (size_t i = 0; i < ARRAY_LEN(acts); i++)
        add(110, 0, arena_printf(&arena, "%s service web had %s", acts[i], acts[i]),
            "type=RELEASE what.severity=NOTICE");
    add(120, 9, "replicas-missing service db runs 0 of 1", "what.severity=CRITICAL");
    const char *text = tell();

    for (size_t i = 0; i < ARRAY_LEN(acts); i++)
        HAS(text, acts[i]);
    HAS(text, "db ran 0 of 1");
    HAS(text, "and 5 more");
}

TEST(the_command_ends_with_the_last_crash)
{
    add(100, 9, "requests-failed service web x",
        "type=FAILED_REQUESTS counts[0].failed=7 counts[0].requests=8");
    add(101, 200, "task-crashed service api crashed\033[2J", "type=CRASH count=3 lasted=0");
    add(101, 0, "task-failed service api twice", "");
    const char *text = tell();

    HAS(text, "failed 7 of 8 requests for 9s");
    HAS(text, ", one of 3 times within 3m20s");
    HAS(text, "--since 1970-01-01T00:00:40Z --until 1970-01-01T00:05:06Z api web\n");
    LACKS(text, "twice");
    LACKS(text, "\033");
}

TEST(one_command_has_each_cause_of_an_incident)
{
    add(100, 0, "task-crashed service api crashed", "type=CRASH");
    add(101, 5, "replicas-missing service api runs 0 of 1", "");
    add(110, 0, "memory-kill service worker x", "type=MEMORY_KILL");
    const char *text = tell();

    HAS(text, " x\n  Logs:     ctl service logs --since 1970-01-01T00:00:40Z "
              "--until 1970-01-01T00:01:55Z api worker\n\n");
}

TEST(the_command_of_a_large_incident_is_limited)
{
    for (int i = 0; i < 9; i++)
        add(100 + i, 9000, arena_printf(&arena, "replicas-missing service s%d runs 0 of 1", i), "");
    add(101, 0, "task-crashed service db crashed", "type=CRASH");
    HAS(tell(), "--until 1970-01-01T00:15:48Z -n 100 db s0 s1 s2 s3 s4\n");
}

TEST(routine_deployments_neither_hide_a_fault_nor_take_its_blame)
{
    for (int i = 0; i < 30; i++)
        add(100 + i, 0, "deployed service blog was deployed", "type=RELEASE what.severity=NOTICE");
    add(140, 20, "node-down node w1 is down", "");
    const char *text = tell();

    HAS(text, "w1 was down");
    LACKS(text, "Logs:");
}

TEST(two_lost_hosts_and_a_suspect_stay_visible)
{
    add(100, 26, "node-down node m1 is down", "");
    add(146, 30, "node-down node m2 is down", "");
    add(150, 20, "requests-failed service web x", "type=FAILED_REQUESTS");
    add(155, 20, "requests-failing service web x", "services[1]=db");
    const char *text = tell();

    HAS(text, "m2 was down for 30s");
    HAS(text, "Z db\n");
}

TEST(the_time_of_a_problem_is_not_given_as_that_of_its_failed_requests)
{
    add(100, 22, "requests-failed service web x",
        "type=FAILED_REQUESTS counts[0].failed=76 counts[0].requests=91");
    add(107, 30, "requests-failing service web fails most requests to a.test", "");
    HAS(timeline_text(&arena, list.entries[1]),
        "service web failed most requests to a.test; the problem was open for 30s");
    HAS(tell(), "service web failed 76 of 91 requests for 22s");
}

TEST(the_command_covers_a_second_bad_release)
{
    add(100, 0, "deployed service web x", "type=RELEASE what.severity=NOTICE");
    add(102, 0, "task-crashed service web x", "type=CRASH");
    add(120, 0, "deployed service api x", "type=RELEASE what.severity=NOTICE stack=shop");
    add(122, 20, "requests-failed service front x", "type=FAILED_REQUESTS stack=shop");
    HAS(tell(), "00:00:40Z --until 1970-01-01T00:02:27Z web api front\n");
}

TEST(neither_long_problems_nor_traffic_join_incidents)
{
    add(100, 9000, "changes-stalled cluster c cannot store changes", "");
    add(110, 0, "node-down node w1 is down", "what.ended_at=0");
    add(120, 300, "traffic cluster c x", "type=TRAFFIC counts[0].requests=8");
    add(300, 0, "memory-kill service api x", "type=MEMORY_KILL");
    json_t *o = timeline_json(&arena, &list);
    CLEANUP_FREE char *text = json_dumps(o, JSON_COMPACT);

    json_decref(o);
    skep__timeline_list_response__init(&list);
    HAS(text, "the cluster could not store changes for 2h30m");
    HAS(text, "w1 is down (still open)");
    HAS(text, "\"Type\":\"memory-kill\"");
    HAS(text, "\"Incident\":2}],\"Traffic\":[{\"At\":\"1970-01-01T00:02:00Z\"");
}

TEST(a_bad_month_keeps_the_worst_and_the_latest)
{
    for (int i = 0; i < 1000; i++)
        add(100, 0, "task-crashed service old crashed", "type=CRASH what.severity=CRITICAL");
    for (int i = 1; i < 1000; i++)
        add(i * 2000, 0, arena_printf(&arena, "task-crashed service s%d crashed", i), "type=CRASH");
    const char *text = tell();

    HAS(text, "and 980 more");
    HAS(text, "s991 ");
    HAS(text, "of 1000 incidents");
    LACKS(text, "s990 ");
    LACKS(text, "Z old\n"); /* its logs are gone */
}

TEST(an_empty_story_names_its_gaps)
{
    spec_set(&list.base, &arena, "gaps[0]=It begins late.");
    HAS(tell(), "Nothing is recorded for that time.\nIt begins late.\n");
}

TEST(status_gives_advice_and_names_an_old_manager)
{
    Skep__ProblemListResponse problems = SKEP__PROBLEM_LIST_RESPONSE__INIT;
    struct fake k = { 0 };

    fake_fill(&k);
    spec_set(&problems.base, &k.arena, "advice[0]=Set a limit.");
    k.terminal = true;
    k.problems = &problems.base;
    struct result r = fake_run(&k, (const char *[]){ "status", NULL });

    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.err, "Set a limit.\n");
    result_free(&r);
    r = fake_run(&k, (const char *[]){ "status", "--since=1h", NULL });
    ck_assert_int_eq(r.status, 1);
    HAS(r.err, "too old for the timeline");
    result_free(&r);
    fake_deinit(&k);
}
