/* Refuses the commands and options of Compose that Skep lacks, and names what to use instead. */
#include <string.h>

#include "ctl/cmd/cmd.h"
#include "ctl/cmd/compose/compose.h"

#define WATCH "run 'ctl compose up -d --build' after a change"
#define ATTEST "build with 'docker compose build --push', and then run 'ctl compose pull'"
#define DOCKER "it needs no cluster, so run it with 'docker compose'"

/* clang-format off */
static const struct refusal {
    const char *command, *flag; /* without a flag, the whole command is refused */
    const char *instead;
} refusals[] = {
    { "compose attach", NULL, "use 'ctl compose logs -f' or 'ctl compose exec'" },
    { "compose bridge", NULL, DOCKER },
    { "compose commit", NULL, "run 'docker commit' on the node that 'ctl compose ps' names" },
    { "compose export", NULL, "use 'ctl compose cp SERVICE:/ -'" },
    { "compose pause", NULL, "use 'ctl compose stop'" },
    { "compose publish", NULL, DOCKER },
    { "compose unpause", NULL, "use 'ctl compose start'" },
    { "compose watch", NULL, WATCH },
    { "compose build", "builder", "choose the node that builds with --node" },
    { "compose build", "check", DOCKER },
    { "compose build", "print", DOCKER },
    { "compose build", "provenance", ATTEST },
    { "compose build", "sbom", ATTEST },
    { "compose config", "hash", "'ctl compose up --dry-run' shows which services have changed" },
    { "compose config", "lock-image-digests", DOCKER },
    { "compose config", "resolve-image-digests", DOCKER },
    { "compose stats", "all", "'ctl compose ps --all' lists the containers that have ended" },
    { "compose up", "watch", WATCH },
};
/* clang-format on */

/* An option that is set to false asks for nothing. */
static bool is_asked_for(const struct ctl *c, const char *name)
{
    for (const struct flag *f = c->cmd->flags; f->name != NULL; f++) {
        if (strcmp(f->name, name) == 0 && flags_given(c->flags, name))
            return f->kind == FLAG_BOOL ? flags_bool(c->flags, name)
                                        : strcmp(flags_string(c->flags, name), "false") != 0;
    }
    return false;
}

int compose_refuse_missing(struct ctl *c)
{
    for (const struct refusal *r = refusals; r < refusals + ARRAY_LEN(refusals); r++) {
        if (strcmp(r->command, c->cmd->name) != 0)
            continue;
        if (r->flag == NULL)
            return ctl_fail(c, "'ctl %s' is not supported; %s", r->command, r->instead);
        if (is_asked_for(c, r->flag)) {
            (void)ctl_fail(c, "'ctl %s --%s' is not supported; %s", r->command, r->flag,
                           r->instead);
            return FLAGS_EXIT_USAGE;
        }
    }
    return 0;
}

/* clang-format off */
#define MISSING(word) \
    { .name = "compose " word, .run = compose_refuse_missing, .hidden = true, ARGS(0, CMD_ARGS_ANY, ""), \
      .order = CMD_UNPARSED, .summary = "Not supported" }

const struct cmd command_compose_attach = MISSING("attach");
const struct cmd command_compose_bridge = MISSING("bridge");
const struct cmd command_compose_commit = MISSING("commit");
const struct cmd command_compose_export = MISSING("export");
const struct cmd command_compose_pause = MISSING("pause");
const struct cmd command_compose_publish = MISSING("publish");
const struct cmd command_compose_unpause = MISSING("unpause");
const struct cmd command_compose_watch = MISSING("watch");
/* clang-format on */
