/* Completion and help have every command and option, and what completion offers is never run. */
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "ctl/cli/cli.h"
#include "ctl/model/specs.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/tmpdir.h"
#include "ctl/commands.h"
#include "test/lib/unit.h"

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

TEST(completion_knows_every_command)
{
    static const char *const shells[] = { "bash", "zsh", "fish" };

    for (size_t i = 0; i < ARRAY_LEN(shells); i++) {
        struct result r = RUN(NULL, "completion", shells[i]);

        ck_assert_int_eq(r.status, 0);
        commands_register();
        for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
            const char *word = strrchr(cmd->name, ' ');

            if (!cmd->hidden)
                ck_assert_msg(strstr(r.out, word != NULL ? word + 1 : cmd->name) != NULL, "%s: %s",
                              shells[i], cmd->name);
        }
        ck_assert_ptr_nonnull(strstr(r.out, "update-failure-action"));
        result_free(&r);
    }
}

static const char try_in_bash[] = "compopt() { :; }\n"
                                  "try() {\n"
                                  "    COMP_WORDS=(\"$@\") COMP_CWORD=$(($# - 1)) COMPREPLY=()\n"
                                  "    _ctl\n"
                                  "    printf '<%s>' \"${COMPREPLY[@]}\"\n"
                                  "}\n";

/* Completes a command line in a bash where ctl prints names that workers may have chosen, and a
 * candidate that no filter has seen; prints what is offered, one a line. */
static const char in_bash[] =
    "ctl() { printf '%s\\n' w1 '$(touch${IFS}ran)' '`touch ran`' 'a;b' '*' --force w.2-b_c; }\n"
    "try ctl node inspect ''\n"
    "try ctl service create --network w.\n"
    "try ctl node update --role man\n"
    "try ctl stack deploy -c 'a '\n"
    "cur='' && _ctl_words '$(touch${IFS}ran) b' && printf '<%s>' \"${COMPREPLY[@]}\"\n"
    "[ ! -e ran ] && echo '<nothing was run>'\n";

static void assert_bash_prints(const char *commands, const char *expected)
{
    struct result r = RUN(NULL, "completion", "bash");
    char *dir = tmpdir_new();
    CLEANUP_FREE char *command = xasprintf("cd '%s' && >'a b' && exec bash ./script", dir);
    CLEANUP_FREE char *script = xasprintf("%s%s%s", r.out, try_in_bash, commands);
    CLEANUP_BUF struct buf offered = BUF_INIT(4096);

    ck_assert_int_eq(buf_replace_file(dir, "script", script, NULL), 0);
    FILE *bash = popen(command, "r");
    ck_assert_ptr_nonnull(bash);
    ck_assert_int_eq(buf_read_all(&offered, fileno(bash), NULL), 0);
    ck_assert_int_eq(pclose(bash), 0);
    ck_assert_str_eq(buf_str(&offered), expected);
    tmpdir_remove(dir);
    result_free(&r);
}

TEST(bash_expands_no_name)
{
    assert_bash_prints(in_bash, "<w1><w.2-b_c><self><w.2-b_c><manager><a b>"
                                "<$(touch${IFS}ran)><b><nothing was run>\n");
}

TEST(bash_asks_for_volumes_and_compose_services)
{
    assert_bash_prints("ctl() { echo \"$1.$2\"; }\n"
                       "try ctl backup export ''\n"
                       "try ctl compose logs -f ''\n"
                       "try ctl compose exec ''\n"
                       "try ctl compose ls ''\n",
                       "<volume.ls><compose.config><compose.config><>");
}

TEST(bash_offers_tokens_registries_and_compose_files)
{
    assert_bash_prints("ctl() { echo \"$1.$2$3\"; }\n"
                       "try ctl token revoke ''\n"
                       "try ctl registry logout ''\n"
                       "try ctl compose -f a\n",
                       "<token.ls-q><registry.ls-q><a b>");
}

/* Counts the lines of a help text that introduce an option. */
static int count_option(const char *help, const struct flag *f)
{
    CLEANUP_FREE char *line = f->letter != 0 ? xasprintf("\n  -%c, --%s ", f->letter, f->name)
                                             : xasprintf("\n      --%s ", f->name);
    int count = 0;

    for (const char *at = strstr(help, line); at != NULL; at = strstr(at + 1, line))
        count++;
    return count;
}

TEST_LOOP(grouped_help_has_every_option_once, 0, 2)
{
    struct result r = RUN(NULL, "service", _i == 0 ? "create" : "update", "--help");
    const struct flag *table = _i == 0 ? service_create_flags : service_update_flags;
    char *second_group = strstr(r.out, "\nPlacement Options:\n");

    for (const struct flag *f = table; f->name != NULL; f++)
        ck_assert_msg(count_option(r.out, f) == (f->hidden ? 0 : 1), "--%s", f->name);
    ck_assert_ptr_nonnull(second_group);
    *second_group = '\0';
    ck_assert_ptr_nonnull(strstr(r.out, "\nExamples:\n"));
    ck_assert_ptr_nonnull(strstr(r.out, "--secret"));
    ck_assert_ptr_null(strstr(r.out, "--cap-add"));
    result_free(&r);
}
