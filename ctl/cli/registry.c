/* Holds the tables of commands for dispatch, help, man pages and completion. */
#include "ctl/cli/cli.h"

#include <string.h>

static const struct cmd_registry *registry;

void cmd_register(const struct cmd_registry *r)
{
    registry = r;
}

int cmd_run(struct ctl *c)
{
    return registry->run(c);
}

const struct cmd *cmd_table(void)
{
    return registry->cmds;
}

const struct flag *cmd_global_flags(void)
{
    return registry->global_flags;
}

const char *cmd_group(size_t index)
{
    return index < registry->group_count ? registry->groups[index].word : NULL;
}

const char *cmd_group_summary(const char *word)
{
    for (size_t i = 0; i < registry->group_count; i++) {
        if (strcmp(registry->groups[i].word, word) == 0)
            return registry->groups[i].summary;
    }
    return NULL;
}

const struct flag *cmd_group_flags(const char *name)
{
    size_t size = strcspn(name, " ");

    for (const struct cmd_group_flags *g = registry->group_flags; g->word != NULL; g++) {
        if (strlen(g->word) == size && strncmp(g->word, name, size) == 0)
            return g->flags;
    }
    return NULL;
}

const char *cmd_word_in(const struct cmd *cmd, const char *group)
{
    size_t size = strlen(group);
    bool inside = strncmp(cmd->name, group, size) == 0 && cmd->name[size] == ' ';

    return inside && !cmd->hidden ? cmd->name + size + 1 : NULL;
}

bool cmd_lists(const struct cmd *cmd, const char *name)
{
    const struct flag *f = cmd->flags;

    while (f->name != NULL && strcmp(f->name, name) != 0)
        f++;
    return f->name != NULL;
}
