/* Checks the explanations and examples in the help of every command. */
#include <string.h>

#include "ctl/cli/cli.h"
#include "ctl/commands.h"
#include "ctl/parse/parse.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

enum { GROUPS_MAX = 64 };

static struct arena arena;
static const struct cmd *reached;

static void teardown(void)
{
    arena_deinit(&arena);
}

FIXTURE(commands_register, teardown);

static char *help_of(const struct cmd *cmd, size_t columns)
{
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    cmd_print_help(&(struct ctl){ .columns = columns }, out, cmd);
    ck_assert_int_eq(fclose(out), 0);
    return arena_strdup(&arena, text);
}

static const char *in_one_line(const char *text)
{
    char *line = arena_strdup(&arena, text);

    for (char *at = line; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    return line;
}

static const size_t widths[] = { 0, 1, 40, 500 };

TEST_LOOP(the_explanation_is_whole_and_no_line_of_it_looks_like_an_option, 0, ARRAY_LEN(widths))
{
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        const char *help = help_of(cmd, widths[_i]);

        ck_assert_msg(strstr(help, "\n-") == NULL, "%s", cmd->name);
        if (cmd->details != NULL)
            ck_assert_msg(strstr(in_one_line(help), in_one_line(cmd->details)) != NULL, "%s",
                          cmd->name);
    }
}

TEST(paragraphs_are_wrapped_and_examples_are_not)
{
    const struct cmd cmd = {
        .name = "x",
        .args = "",
        .flags = (const struct flag[]){ { 0 } },
        .summary = "Try",
        .details = "One and two go on with --all.\n\nThree.",
        .examples = "# Try all\nctl x one two three\n",
    };

    ck_assert_str_eq(help_of(&cmd, 11),
                     "Usage:  ctl x\n\nTry\n\nOne and two\ngo on\nwith --all.\n\nThree.\n\n"
                     "Examples:\n  # Try all\n  ctl x one two three\n");
}

TEST(every_daily_command_has_an_example)
{
    struct result r = fake_run(NULL, (const char *const[]){ "--help", NULL });
    char *daily = strstr(r.out, "Daily Commands:");
    int count = 0;

    ck_assert_ptr_nonnull(daily);
    *strstr(daily, "\n\n") = '\0';
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (strstr(daily, arena_printf(&arena, "\n  %s  ", cmd->name)) == NULL)
            continue;
        ck_assert_msg(cmd->examples != NULL, "%s", cmd->name);
        count++;
    }
    ck_assert_int_gt(count, 0);
    result_free(&r);
}

static int note_command(struct ctl *c)
{
    reached = c->cmd;
    return 0;
}

/* Keeps the real tables, but runs no command. */
static void register_without_effects(void)
{
    static struct cmd_group groups[GROUPS_MAX];
    static struct cmd_group_flags flags[GROUPS_MAX + 1];
    static struct cmd_registry r;

    r = (struct cmd_registry){ cmd_table(), cmd_global_flags(), groups, 0, flags, note_command };
    for (const char *word; (word = cmd_group(r.group_count)) != NULL; r.group_count++) {
        ck_assert_uint_lt(r.group_count, GROUPS_MAX);
        groups[r.group_count] = (struct cmd_group){ word, cmd_group_summary(word) };
        flags[r.group_count] = (struct cmd_group_flags){ word, cmd_group_flags(word) };
    }
    cmd_register(&r);
}

static void check_example(const struct cmd *cmd, const char *line)
{
    struct ctl c = { .out = stdout, .err = stderr };
    struct strings words = { 0 };
    const char *piped = strstr(line, "| ctl ");

    ck_assert_int_eq(parse_words(&arena, piped != NULL ? piped + 2 : line, &words, NULL), 0);
    ck_assert_str_eq(words.items[0], "ctl");
    reached = NULL;
    ck_assert_msg(cmd_main(&c, (int)words.count - 1, words.items + 1) == 0 && reached == cmd, "%s",
                  line);
}

TEST(every_example_parses_as_its_command)
{
    register_without_effects();
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        char *rest = cmd->examples != NULL ? arena_strdup(&arena, cmd->examples) : NULL;

        for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
            if (line[0] != '#' && line[0] != '\0')
                check_example(cmd, line);
        }
    }
    ck_assert_ptr_nonnull(reached);
}
