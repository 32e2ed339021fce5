/* Checks how the help arranges the commands, and that former names do what the present ones do. */
#include <string.h>

#include "ctl/cli/cli.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define RUN(...) run((const char *const[]){ __VA_ARGS__, NULL })
#define HAS(text, part) ck_assert_msg(strstr(text, part) != NULL, "no '%s' in %s", part, text)
#define LACKS(text, part) ck_assert_msg(strstr(text, part) == NULL, "'%s' in %s", part, text)

static struct fake manager;
static struct result last;

static void setup(void)
{
    manager = (struct fake){ 0 };
    last = (struct result){ 0 };
    fake_fill(&manager);
    Skep__Object *o = MESSAGE_NEW(&manager.arena, object);

    spec_set_all(&o->base, &manager.arena,
                 "cluster.feature_level=6 cluster.spec.annotations.name=c");
    manager.objects[manager.object_count++] = o;
}

static void teardown(void)
{
    result_free(&last);
    fake_deinit(&manager);
}

FIXTURE(setup, teardown);

static void run(const char *const args[])
{
    result_free(&last);
    last = fake_run(&manager, args);
}

TEST(the_main_help_has_every_group_and_single_command)
{
    RUN("--help");
    HAS(last.out, "cluster\n\nDaily Commands:\n  status ");
    HAS(last.out, "systemd's Commands:\n  api ");
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (!cmd->hidden)
            HAS(last.out, arena_printf(&manager.arena, "\n  %.*s  ", (int)strcspn(cmd->name, " "),
                                       cmd->name));
    }
}

TEST(a_group_has_the_sections_of_the_main_help)
{
    RUN("service", "--help");
    HAS(last.out, "Daily Commands:\n  ls ");
    HAS(last.out, "\nCommands:\n  create ");
    LACKS(last.out, "  why ");
    RUN("backup", "--help");
    HAS(last.out, "Expert Commands:\n  export-state ");
}

static const struct {
    const char *former[8], *present[8];
} pairs[] = {
    { { "service", "why", "web" }, { "why", "web" } },
    { { "task", "why", "web.1" }, { "why", "web.1" } },
    { { "cluster", "backup", "-" }, { "backup", "export-state", "-" } },
    { { "volume", "backup", "none", "-" }, { "backup", "export", "none", "-" } },
    { { "volume", "restore", "v", "/none/a" }, { "backup", "import", "v", "/none/a" } },
    { { "swarm", "update", "--strategy=x" }, { "cluster", "update", "--strategy=x" } },
    { { "user", "create", "--role=admin", "--repository=a/b", "u" },
      { "user", "create", "--role=admin", "--image-repository=a/b", "u" } },
    { { "user", "update", "--repository=a/b", "u" },
      { "user", "update", "--image-repository=a/b", "u" } },
};

TEST_LOOP(both_names_give_the_same_answer, 0, ARRAY_LEN(pairs))
{
    struct result former = fake_run(&manager, pairs[_i].former);

    run(pairs[_i].present);
    LACKS(last.err, "unknown command");
    LACKS(last.err, "unknown flag");
    ck_assert_int_eq(last.status, former.status);
    ck_assert_str_eq(last.out, former.out);
    ck_assert_str_eq(last.err, former.err);
    result_free(&former);
}

TEST_LOOP(both_options_set_the_time_zone, 0, 2)
{
    RUN("service", "create", "-d", "--no-resolve-image", "--mode=cron", "--schedule=@daily",
        _i == 0 ? "--time-zone" : "--schedule-timezone", "Europe/Berlin", "busybox");
    ck_assert_msg(last.status == 0, "%s", last.err);
    ck_assert_str_eq(manager.sent->schedule->time_zone, "Europe/Berlin");
}

TEST(each_update_lists_its_own_settings)
{
    RUN("swarm", "update", "--help");
    HAS(last.out, "--autolock");
    LACKS(last.out, "--strategy");
    RUN("cluster", "update", "--help");
    HAS(last.out, "--strategy");
    LACKS(last.out, "--autolock");
}

TEST(completion_has_no_former_name)
{
    static const char *const former[] = { "service why",      "task why",       "cluster backup",
                                          "volume backup",    "volume restore", "--plan",
                                          "schedule-timezone" };

    RUN("completion", "bash");
    HAS(last.out, "backup export-state");
    for (size_t i = 0; i < ARRAY_LEN(former); i++)
        LACKS(last.out, former[i]);
}

TEST(why_names_the_service_that_a_short_name_may_mean)
{
    fake_service(&manager, FAKE_API)->spec->annotations->name = (char *)"shop_db";
    RUN("why", "db");
    ck_assert_int_eq(last.status, CMD_EXIT_FAILED);
    HAS(last.err, "so run 'ctl why shop_db'");
    RUN("why", "db.1");
    HAS(last.err, "so run 'ctl why shop_db.1'");
    RUN("why", "b");
    HAS(last.err, "no such service or task: b; 'ctl service ls'");
}

TEST(why_prefers_a_service_to_a_task)
{
    fake_service(&manager, FAKE_API)->spec->annotations->name = (char *)"web.1";
    RUN("why", "--format=json", "web.1");
    HAS(last.out, "\"Service\":\"web.1\",\"TaskID\":\"\"");
}
