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

/* Returns the first line of the last output that has this text. */
static const char *line_with(const char *text)
{
    const char *at = strstr(last.out, text);

    ck_assert_msg(at != NULL, "no line with %s", text);
    return arena_printf(&manager.arena, "%.*s", (int)strcspn(at, "\n"), at);
}

TEST(completion_offers_no_former_name)
{
    RUN("completion", "bash");
    HAS(line_with(" backup) _ctl_words"), " export-state");
    LACKS(line_with(" volume) _ctl_words"), " backup");
    LACKS(line_with(" service) _ctl_words"), " why");
    LACKS(last.out, " --plan");
    LACKS(last.out, " --schedule-timezone");
    RUN("completion", "fish");
    LACKS(last.out, "The former name");
    RUN("completion", "zsh");
    LACKS(last.out, "The former name");
}

TEST(completion_goes_on_after_a_former_name)
{
    RUN("completion", "bash");
    HAS(line_with("'swarm update ''--strategy')"), "binpack");
    HAS(line_with("'volume backup')"), "volume backup");
    RUN("completion", "zsh");
    HAS(line_with("'volume backup')"), "_arguments");
    RUN("completion", "fish");
    HAS(line_with("volume; and __fish_seen_subcommand_from backup'"), "-l exec");
}

static const struct {
    const char *args[4], *hint;
} guesses[] = {
    { { "backup", "import-state" }, "Did you mean 'managerd restore'?" },
    { { "cluster", "restore" }, "Did you mean 'managerd restore'?" },
    { { "volume", "export" }, "Did you mean 'ctl backup export'?" },
    { { "volume", "import" }, "Did you mean 'ctl backup import'?" },
    { { "backup", "restore", "a.tar" }, "'ctl backup import'" },
};

TEST_LOOP(a_likely_guess_leads_to_the_command, 0, ARRAY_LEN(guesses))
{
    run(guesses[_i].args);
    ck_assert_int_eq(last.status, CMD_EXIT_FAILED);
    HAS(last.err, guesses[_i].hint);
}

TEST(every_group_names_a_mistyped_command)
{
    RUN("--help"); /* registers the groups */
    for (size_t i = 0; cmd_group(i) != NULL; i++) {
        RUN(cmd_group(i), "xyzzy");
        ck_assert_int_eq(last.status, CMD_EXIT_FAILED);
        HAS(last.err, arena_printf(&manager.arena, "command: ctl %s xyzzy\n", cmd_group(i)));
        LACKS(last.err, "Did you mean");
        LACKS(last.err, "Docker");
    }
    RUN("image", "prnue");
    HAS(last.err, "Did you mean 'ctl image prune'?");
    RUN("image", "rm", "a");
    ck_assert_int_eq(last.status, CMD_EXIT_FAILED);
    HAS(last.err, "docker.sock image rm\n");
}

TEST(the_help_names_the_counterpart)
{
    RUN("swarm", "update", "--help");
    HAS(last.out, "'ctl cluster update'");
    RUN("backup", "export-state", "--help");
    HAS(last.out, "'managerd restore'");
}

static const struct {
    const char *command, *action, *shown;
} refusals[] = {
    { "backup export", "volume backup", "backup export" },
    { "backup import", "volume restore", "backup import" },
    { "backup export-state", "swarm backup", "backup export-state" },
    { "cluster update", "swarm update", "cluster update" },
    { "backup export", "exec", "exec" },
    { "volume backup", "volume backup", "volume backup" },
};

TEST_LOOP(a_refusal_names_the_typed_command, 0, ARRAY_LEN(refusals))
{
    char text[256] = "";
    const struct cmd cmd = { .name = refusals[_i].command };
    struct ctl c = { .cmd = &cmd, .err = fmemopen(text, sizeof(text), "w") };
    struct err e = { 0 };
    int rc = err_set(&e, ERR_PERMISSION, "it does not allow '%s'; ask", refusals[_i].action);

    ck_assert_int_eq(ctl_error(&c, rc, &e), CMD_EXIT_FAILED);
    ck_assert_int_eq(fclose(c.err), 0);
    HAS(text, arena_printf(&manager.arena, "it does not allow '%s'; ask\n", refusals[_i].shown));
}

TEST(each_update_answers_with_its_own_word)
{
    RUN("swarm", "update", "--strategy=spread");
    ck_assert_msg(strcmp(last.out, "Swarm updated.\n") == 0, "%s%s", last.out, last.err);
    RUN("cluster", "update", "--strategy=spread");
    ck_assert_str_eq(last.out, "Cluster updated.\n");
}

TEST(an_empty_log_option_clears_the_options)
{
    RUN("cluster", "update", "--log-opt=a=b", "--log-opt=", "--log-opt=c=d");
    ck_assert_msg(last.status == 0, "%s", last.err);
    size_t i = 0;

    while (manager.objects[i]->object_case != SKEP__OBJECT__OBJECT_CLUSTER)
        i++;
    const Skep__Driver *driver = manager.objects[i]->cluster->spec->log_driver;

    ck_assert_ptr_nonnull(driver);
    ck_assert_uint_eq(driver->n_options, 1);
    ck_assert_str_eq(driver->options[0]->key, "c");
}

TEST(why_says_what_else_a_name_is)
{
    Skep__Object *volume = MESSAGE_NEW(&manager.arena, object);
    Skep__Object *node = MESSAGE_NEW(&manager.arena, object);

    spec_set_all(&volume->base, &manager.arena, "volume.id=v volume.spec.annotations.name=store");
    spec_set_all(&node->base, &manager.arena, "node.id=zz node.description.hostname=far");
    manager.objects[manager.object_count++] = volume;
    manager.objects[manager.object_count++] = node;
    fake_service(&manager, FAKE_API)->spec->annotations->name = (char *)"shop_db";
    RUN("why", "shop");
    HAS(last.err, "as in 'ctl why shop_db'");
    RUN("why", "shop_db.9");
    HAS(last.err, "'ctl service ps shop_db' lists");
    RUN("why", "store");
    HAS(last.err, "'ctl status --details'");
    RUN("why", "far");
    HAS(last.err, "'ctl status --details'");
    ck_assert_int_eq(last.status, CMD_EXIT_FAILED);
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
