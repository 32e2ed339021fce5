/* Prints --help from the command table, in docker's layout, with the commands arranged by task. */
#include <string.h>

#include "common/assert.h"
#include "ctl/cli/cli.h"
#include "ctl/cli/service_help.h"

enum { COLUMNS_DEFAULT = 80, PROSE_COLUMNS_MAX = 100, SECTION_ENTRIES_MAX = 12 };

/* An entry names a command or a group. Every group and every command of one word needs one, which a
 * unit test checks. The help of a group lists its commands that have an entry under the same title.
 */
struct section {
    const char *title;
    const char *entries[SECTION_ENTRIES_MAX];
};

/* clang-format off */
static const struct section daily = {
    "Daily Commands",
    { "status", "why", "compose up", "compose ps", "compose logs", "compose down", "service ls", "service logs",
      "service update", "service rollback", "exec", "node ls" },
};
static const struct section tasks[] = {
    { "Application Commands", { "compose", "stack", "service", "run", "secret", "config", "image", "registry" } },
    { "Diagnosis Commands", { "ui", "events", "stats", "top", "inspect", "task", "notify" } },
    { "Data Commands", { "volume", "backup", "cp" } },
    { "Network Commands", { "network", "route", "dns" } },
    { "Cluster Commands", { "cluster", "node", "swarm", "info", "version" } },
    { "Access Commands", { "context", "user", "token", "audit" } },
};
static const struct section expert = {
    "Expert Commands",
    { "backup export-state", "swarm ca", "swarm renew", "import", "metrics", "completion" },
};
static const struct section systemd = { "systemd's Commands", { "api" } };
/* clang-format on */

static size_t help_columns(const struct ctl *c)
{
    return c->columns > 0 ? c->columns : COLUMNS_DEFAULT;
}

/* Returns the size of the first word with the options that follow it. They stay in one line,
 * because a script could take a line that begins with a dash for an option of this command. */
static size_t unbroken_size(const char *text)
{
    size_t size = strcspn(text, " \n");

    while (text[size] == ' ' && text[size + 1] == '-')
        size += 1 + strcspn(text + size + 1, " \n");
    return size;
}

static void print_details(FILE *out, const char *text, size_t width)
{
    (void)fputc('\n', out);
    while (*text != '\0') {
        size_t size = unbroken_size(text);

        while (text[size] == ' ' && size + 1 + unbroken_size(text + size + 1) <= width)
            size += 1 + unbroken_size(text + size + 1);
        (void)fprintf(out, "%.*s\n", (int)size, text);
        text += text[size] != '\0' ? size + 1 : size;
    }
}

/* Leaves long lines whole, so that they can be pasted. */
static void print_examples(FILE *out, const char *text)
{
    (void)fputs("\nExamples:\n", out);
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1)
        (void)fprintf(out, "  %.*s\n", (int)(end - text), text);
}

void cmd_print_help(struct ctl *c, FILE *out, const struct cmd *cmd)
{
    (void)fprintf(out, "Usage:  ctl %s%s%s%s\n\n%s\n", cmd->name,
                  cmd->flags->name != NULL ? " [OPTIONS]" : "", cmd->args[0] != '\0' ? " " : "",
                  cmd->args, cmd->summary);
    if (cmd->details != NULL)
        print_details(out, cmd->details, MIN(help_columns(c), (size_t)PROSE_COLUMNS_MAX));
    if (cmd->alias != NULL)
        (void)fprintf(out, "\nAliases:\n  ctl %s, ctl %s\n", cmd->name, cmd->alias);
    if (cmd->examples != NULL)
        print_examples(out, cmd->examples);
    if (!service_help_print(out, cmd->flags, help_columns(c)))
        flags_print_options(out, "Options", cmd->flags, help_columns(c));
    if (cmd_group_flags(cmd->name) != NULL)
        flags_print_options(out, "Global Options", cmd_group_flags(cmd->name), help_columns(c));
}

static bool in_section(const struct section *s, const char *name)
{
    for (size_t i = 0; i < SECTION_ENTRIES_MAX && s->entries[i] != NULL; i++) {
        if (strcmp(s->entries[i], name) == 0)
            return true;
    }
    return false;
}

/* Prints the commands of a group that are in a section; with NULL, those that are in none. */
static void print_group_section(FILE *out, const char *group, const struct section *s)
{
    size_t count = 0;

    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        const struct section *own = in_section(&daily, cmd->name)    ? &daily
                                    : in_section(&expert, cmd->name) ? &expert
                                                                     : NULL;

        if (cmd_word_in(cmd, group) == NULL || own != s)
            continue;
        if (count++ == 0)
            (void)fprintf(out, "\n%s:\n", s != NULL ? s->title : "Commands");
        (void)fprintf(out, "  %-12s %s\n", cmd_word_in(cmd, group), cmd->summary);
    }
}

static void print_section(FILE *out, const struct section *s)
{
    (void)fprintf(out, "\n%s:\n", s->title);
    for (size_t i = 0; i < SECTION_ENTRIES_MAX && s->entries[i] != NULL; i++) {
        const char *name = s->entries[i], *summary = cmd_group_summary(name);

        for (const struct cmd *cmd = cmd_table(); summary == NULL; cmd++) {
            ASSERT(cmd->name != NULL);
            if (strcmp(cmd->name, name) == 0)
                summary = cmd->summary;
        }
        (void)fprintf(out, "  %-19s %s\n", name, summary);
    }
}

void cmd_print_group_help(struct ctl *c, FILE *out, const char *group)
{
    const struct flag *flags = cmd_group_flags(group);

    (void)fprintf(out, "Usage:  ctl %s%s COMMAND\n\n%s\n", group, flags != NULL ? " [OPTIONS]" : "",
                  cmd_group_summary(group));
    print_group_section(out, group, &daily);
    print_group_section(out, group, NULL);
    print_group_section(out, group, &expert);
    if (flags != NULL)
        flags_print_options(out, "Options", flags, help_columns(c));
    (void)fprintf(out, "\nRun 'ctl %s COMMAND --help' for more information on a command.\n", group);
}

void cmd_print_main_help(struct ctl *c, FILE *out)
{
    (void)fprintf(out, "Usage:  ctl [OPTIONS] COMMAND\n\nOperate a Skep cluster\n");
    print_section(out, &daily);
    for (size_t i = 0; i < ARRAY_LEN(tasks); i++)
        print_section(out, &tasks[i]);
    print_section(out, &expert);
    print_section(out, &systemd);
    flags_print_options(out, "Global Options", cmd_global_flags(), help_columns(c));
    (void)fprintf(out, "\nRun 'ctl COMMAND --help' for more information on a command.\n");
}
