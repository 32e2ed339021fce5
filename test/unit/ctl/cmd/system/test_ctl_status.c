/* Checks what `status` and `info` make of the leader's list of problems. */
#include <string.h>

#include "proto/problems.pb-c.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static struct fake manager;
static Skep__ProblemListResponse list;

static void setup(void)
{
    skep__problem_list_response__init(&list);
    manager = (struct fake){ .problems = &list.base };
}

static void teardown(void)
{
    fake_deinit(&manager);
}

FIXTURE(setup, teardown);

/* Returns the number of lines. */
static size_t expect(const char *option, int status, const char *text)
{
    struct result r = fake_run(&manager, (const char *[]){ "status", option, NULL });
    size_t lines = 0;

    ck_assert_msg(r.status == status && strstr(r.out, text) != NULL, "%d: %s%s", r.status, r.out,
                  r.err);
    for (const char *at = r.out; *at != '\0'; at++)
        lines += *at == '\n';
    result_free(&r);
    return lines;
}

static const struct {
    const char *fields;
    int status;
    const char *text;
} lists[] = {
    { "nodes=1 services=2", 0, "healthy: 1 node, 2 services" },
    { "recent[0].kind=node recent[0].name=w1 recent[0].summary=fails", 0, "node w1 fails (ended" },
    { "unchecked[0]=Ports.", 3, "Not checked:\n  Ports." },
    { "open[0].summary=waits", 3, "has 1 problem." },
    { "open[0].severity=WARNING open[0].detail=\x1b[2J", 2, "\\x1b[2J" },
    { "frozen=true", 2, "frozen" },
};

TEST_LOOP(only_a_healthy_cluster_gives_0, 0, ARRAY_LEN(lists))
{
    int status = lists[_i].status;

    spec_set_all(&list.base, &manager.arena, lists[_i].fields);
    expect(NULL, status, lists[_i].text);
    expect("--format=json", status, status == 0 ? "\"Healthy\":true" : "\"Healthy\":false");
}

TEST(json_has_the_cause_and_the_command)
{
    spec_set_all(&list.base, &manager.arena, "open[0].explanation=Full. open[0].command=df");
    expect("--format={{range .Problems}}{{.Explanation}}|{{.Command}}{{end}}", 3, "Full.|df");
}

TEST(a_cluster_without_backups_is_told_so_and_stays_healthy)
{
    ck_assert_uint_eq(expect(NULL, 0, "no backups"), 2);
    expect("--format=json", 0, "\"NoBackups\":true");
    manager.objects[manager.object_count++] = MESSAGE_NEW(&manager.arena, object);
    spec_set_all(&manager.objects[0]->base, &manager.arena, "backup_repository.id=r");
    ck_assert_uint_eq(expect(NULL, 0, "healthy"), 1);
    expect("--format=json", 0, "\"NoBackups\":false");
}

TEST(nothing_is_said_of_backups_without_a_leader)
{
    spec_set_all(&list.base, &manager.arena, "frozen=true open[0].code=no-leader");
    expect("--format=json", 2, "\"NoBackups\":false");
}

TEST(a_terminal_is_told_if_no_host_is_judged)
{
    manager.objects[manager.object_count++] = MESSAGE_NEW(&manager.arena, object);
    spec_set_all(&manager.objects[0]->base, &manager.arena, "cluster.id=c cluster.feature_level=6");
    ck_assert_uint_eq(expect(NULL, 0, "healthy"), 2);
    manager.terminal = true;
    expect(NULL, 0, "below feature level 7");
    manager.objects[0]->cluster->feature_level = 7;
    ck_assert_uint_eq(expect(NULL, 0, "healthy"), 2);
}

TEST(a_terminal_is_not_told_healthy_before_a_floating_address_has_arrived)
{
    spec_set_all(&list.base, &manager.arena, "floating[0].node_id=w1 floating[0].hostname=w1");
    expect(NULL, 0, "healthy");
    manager.terminal = true;
    expect(NULL, 0, "has not arrived yet");
    list.floating[0]->arrived = true;
    expect(NULL, 0, "healthy");
}

TEST(a_terminal_is_not_told_healthy_while_a_service_is_stopped)
{
    for (int i = 0; i < 6; i++) {
        manager.objects[manager.object_count++] = MESSAGE_NEW(&manager.arena, object);
        spec_set_all(&manager.objects[i]->base, &manager.arena,
                     arena_printf(&manager.arena, "service.id=s%d service.spec.annotations.name=%c",
                                  i, 'a' + i));
    }
    manager.terminal = true;
    expect(NULL, 0, "healthy");
    manager.objects[1]->service->run_state = SKEP__RUN_STATE__RUN_STOPPED;
    expect(NULL, 0, "No problem is known, but 1 service is stopped: b.\n");
    for (int i = 2; i < 6; i++)
        manager.objects[i]->service->run_state = SKEP__RUN_STATE__RUN_STOPPED;
    expect(NULL, 0, "but 5 services are stopped: b, c, d and 2 more.\n");
    spec_set_all(&manager.objects[1]->base, &manager.arena,
                 "service.spec.annotations.labels[0].key=io.skep.drill "
                 "service.spec.annotations.labels[0].value=shop");
    expect(NULL, 0, "but 4 services are stopped: c, d, e and 1 more.\n");
    manager.unlisted = SKEP__KIND__KIND_SERVICE;
    expect(NULL, 0, "but it was not checked whether services are stopped.\n");
    manager.terminal = false;
    expect(NULL, 0, "healthy");
}

TEST(an_older_manager_is_not_called_healthy)
{
    manager.problems = NULL;
    expect(NULL, 3, "too old");
}

TEST(many_problems_fit_on_one_screen)
{
    for (int i = 0; i < 50; i++)
        spec_set_all(&list.base, &manager.arena,
                     arena_printf(&manager.arena, "open[%d].detail=x recent[%d].detail=x", i, i));
    list.open_omitted = 7;
    ck_assert_uint_le(expect(NULL, 3, "and 49 more"), 24);
    ck_assert_uint_gt(expect("--details", 3, "and 7 more"), 100);
}

#define INDENT "\n            "

static const struct {
    const char *explanation, *command, *detail, *brief, *full;
} problems[] = {
    { "It is full.", "df -h", "It is full. It has 9 GB. See 'df -h'.",
      INDENT "It is full." INDENT "Next: df -h\n",
      INDENT "It is full. It has 9 GB." INDENT "Next: df -h\n" },
    { "It is full.", "df", "It is full. Run 'df'. It has 9 GB.",
      INDENT "It is full." INDENT "Next: df\n",
      INDENT "It is full. It has 9 GB." INDENT "Next: df\n" },
    { "", "df", "See 'df'. It has 9 GB.", INDENT "The cause is not known." INDENT "Next: df\n",
      INDENT "It has 9 GB." INDENT "Next: df\n" },
    { "", "df", "See 'df'.", INDENT "The cause is not known." INDENT,
      INDENT "The cause is not known." INDENT },
    { "", "", "", INDENT "The cause is not known.\n", INDENT "The cause is not known.\n" },
    /* as a leader of 0.6.0 says it */
    { "", "", "It is full. See 'df'.", INDENT "It is full. See 'df'.\n",
      INDENT "It is full. See 'df'.\n" },
};

TEST_LOOP(a_problem_has_its_cause_and_one_command, 0, ARRAY_LEN(problems))
{
    spec_set_all(&list.base, &manager.arena, "open[0].kind=node open[0].name=w1");
    list.open[0]->explanation = (char *)problems[_i].explanation;
    list.open[0]->command = (char *)problems[_i].command;
    list.open[0]->detail = (char *)problems[_i].detail;
    /* The headline and the remark on backups come first. */
    ck_assert_uint_eq(expect(NULL, 3, problems[_i].brief), 5 + (problems[_i].command[0] != '\0'));
    expect("--details", 3, problems[_i].full);
    manager.terminal = true;
    expect(NULL, 3, "for details, see 'ctl status --details'");
}

TEST(a_cause_is_shown_or_its_place_is_named)
{
    for (int i = 0; i < 5; i++)
        spec_set_all(&list.base, &manager.arena,
                     arena_printf(&manager.arena, "open[%d].explanation=cause%d", i, i));
    expect(NULL, 3, "cause4");
    spec_set_all(&list.base, &manager.arena, "open[5].detail=cause5");
    expect(NULL, 3, "for details, see");
    expect("--details", 3, "cause5");
}

TEST_LOOP(info_warns_of_a_frozen_state, 0, 2)
{
    list.frozen = _i;
    struct result r = fake_run(&manager, (const char *[]){ "info", NULL });

    ck_assert_int_eq(r.status, 0);
    ck_assert_int_eq(strstr(r.err, "frozen") != NULL, _i);
    result_free(&r);
}
