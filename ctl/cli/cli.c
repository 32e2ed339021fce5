#include "ctl/cli/cli.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "common/alike.h"
#include "common/assert.h"
#include "common/log.h"
#include "common/os.h"
#include "common/random.h"
#include "common/spawn.h"
#include "common/text.h"
#include "common/text_match.h"
#include "ctl/cli/roles.h"
#include "ctl/cli/target.h"
#include "ctl/client/client.h"
#include "ctl/client/contexts.h"
#include "ctl/client/silence.h"
#include "ctl/client/tunnel.h"
#include "ctl/watch/watch.h"
#include "ctl/client/credential.h"

enum { WORDS_MAX = 2 };                           /* of a command's name */
enum { MESSAGE_BYTES = sizeof(struct err) + 32 }; /* an error with a longer name in it */

/* The command named by the first words of args; ret_words is how many they are. */
static const struct cmd *find_cmd(int count, char *const args[], int *ret_words)
{
    for (int words = MIN(count, WORDS_MAX); words > 0; words--) {
        char name[128];

        (void)snprintf(name, sizeof(name), "%s%s%s", args[0], words > 1 ? " " : "",
                       words > 1 ? args[1] : "");
        for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
            if (strcmp(cmd->name, name) == 0 ||
                (cmd->alias != NULL && strcmp(cmd->alias, name) == 0)) {
                *ret_words = words;
                return cmd;
            }
        }
    }
    return NULL;
}

/* ---- errors ---- */

static int ctl_usage_error(struct ctl *c, int status, const char *format, ...) PRINTF(3, 4);

/* Prints a sentence about wrong usage with "See 'ctl X --help'."; returns status. */
static int ctl_usage_error(struct ctl *c, int status, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vfprintf(c->err, format, args);
    va_end(args);
    (void)fprintf(c->err, "\nSee 'ctl %s%s--help'.\n", c->cmd != NULL ? c->cmd->name : "",
                  c->cmd != NULL ? " " : "");
    return status;
}

int ctl_fail(struct ctl *c, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vfprintf(c->err, format, args);
    va_end(args);
    (void)fputc('\n', c->err);
    va_start(args, format);
    (void)vsnprintf(c->report.error, sizeof(c->report.error), format, args);
    va_end(args);
    return CMD_EXIT_FAILED;
}

/* The managers name a refused action as the audit log does. Where the command has another name by
 * now, this puts that name into the message. */
static void name_refused_command(const struct cmd *cmd, char *message, size_t size)
{
    static const struct {
        const char *command, *action;
    } actions[] = {
        { "backup export", "'volume backup'" },
        { "backup export-state", "'swarm backup'" },
        { "backup import", "'volume restore'" },
        { "cluster update", "'swarm update'" },
    };

    for (size_t i = 0; cmd != NULL && i < ARRAY_LEN(actions); i++) {
        char *at = strstr(message, actions[i].action), rest[MESSAGE_BYTES];

        if (at == NULL || strcmp(cmd->name, actions[i].command) != 0)
            continue;
        (void)snprintf(rest, sizeof(rest), "%s", at + strlen(actions[i].action));
        (void)snprintf(at, size - (size_t)(at - message), "'%s'%s", cmd->name, rest);
    }
}

int ctl_only_warn(struct ctl *c, int rc, const struct err *e)
{
    if (rc >= 0 || rc == -ERR_CANCELED)
        return rc;
    (void)fprintf(c->err, "Warning: %s\n", err_message(e, rc));
    return 0;
}

int ctl_error(struct ctl *c, int rc, const struct err *e)
{
    const char *advice = c->client != NULL ? client_advice(c->client) : "";
    char message[MESSAGE_BYTES];

    (void)snprintf(message, sizeof(message), "%s", err_message(e, rc));
    if (rc == -ERR_PERMISSION)
        name_refused_command(c->cmd, message, sizeof(message));
    (void)snprintf(c->report.error, sizeof(c->report.error), "%s", err_message(e, rc));
    if (c->bad_flag != NULL)
        return ctl_usage_error(c, FLAGS_EXIT_USAGE,
                               "invalid argument \"%.60s\" for \"--%s\" flag: %s", c->bad_value,
                               c->bad_flag, err_message(e, rc));
    (void)fprintf(c->err, "%s\n", message);
    if (advice[0] != '\0')
        (void)fprintf(c->err, "%s", advice);
    return CMD_EXIT_FAILED;
}

static ssize_t drop(void *cookie, const char *data, size_t size)
{
    (void)cookie;
    (void)data;
    return (ssize_t)size;
}

FILE *ctl_discard(void)
{
    FILE *f = os_stream(NULL, drop, NULL);

    ASSERT(f != NULL);
    return f;
}

int ctl_each(struct ctl *c, ctl_one_fn *one, void *ctx)
{
    int status = 0;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    for (int i = 0; i < flags_arg_count(c->flags); i++) {
        struct err e = { 0 };
        int rc = one(c, flags_arg(c->flags, i), ctx, &e);

        if (rc < 0)
            status = ctl_error(c, rc, &e);
    }
    return status;
}

/* A machine that has no identity, and has contexts or only the client, has no managerd to start. */
static void advise_context(struct ctl *c, const struct client_options *o, struct err *e)
{
    const struct strings saved = contexts_list(&c->arena);
    CLEANUP_FREE char *managerd = spawn_find("managerd", NULL);

    if (e->code != ERR_UNAVAILABLE || flags_given(c->globals, "host") ||
        strcmp(contexts_current(&c->arena), CONTEXTS_DEFAULT) != 0 ||
        strcmp(ctl_context_name(c), CONTEXTS_DEFAULT) != 0 || access(o->identity_dir, F_OK) == 0 ||
        errno != ENOENT)
        return;
    if (saved.count > 0)
        (void)err_set(e, ERR_UNAVAILABLE,
                      "Cannot connect to managerd: it is not running on this host, and no context "
                      "is in use. Choose the cluster with 'ctl context use %.64s'.",
                      saved.count == 1 ? saved.items[0] : "NAME");
    else if (managerd == NULL)
        (void)err_set(
            e, ERR_UNAVAILABLE,
            "Cannot connect to managerd: this client has no cluster yet. Create one with 'ctl "
            "cluster create USER@HOST...', or name one with 'ctl context create NAME USER@HOST'.");
}

struct client *ctl_client(struct ctl *c)
{
    struct err e = { 0 };
    struct client_options o = { 0 };

    if (c->client != NULL)
        return c->client;
    if (ctl_target_open(c, &o, &e) == 0) {
        c->client = client_open(&o, &e);
        advise_context(c, &o, &e);
    }
    if (c->client != NULL && roles_before_command(c, &e) < 0)
        client_close(TAKE_PTR(c->client));
    if (c->client == NULL)
        (void)ctl_error(c, -e.code, &e);
    return c->client;
}

/* Returns the user who runs the command, also through sudo. */
static uid_t invoking_user(void)
{
    const char *sudo = getenv("SUDO_UID");
    uint64_t uid = 0;

    return getuid() == 0 && sudo != NULL && text_parse_u64(sudo, &uid, NULL) == 0 ? (uid_t)uid
                                                                                  : getuid();
}

struct context *ctl_context(struct ctl *c)
{
    bool has_filter = c->flags != NULL && flags_exists(c->flags, "filter");

    if (c->author == NULL) {
        c->author = context_author(&c->arena, invoking_user());
        random_bytes(&c->batch, sizeof(c->batch));
    }
    c->context = (struct context){
        .author = c->author,
        .batch = c->batch,
        .commit = c->commit,
        .backup_id = c->backup_id,
        .consent = &c->consent,
        .client = c->client,
        .arena = &c->arena,
        .now_ns = c->now_ns,
        .warnings = c->err,
        /* Commands without the option change something, and read what the majority has. */
        .stale =
            c->flags != NULL && flags_exists(c->flags, "stale") && flags_bool(c->flags, "stale"),
    };
    for (size_t i = 0; has_filter && i < flags_list_count(c->flags, "filter"); i++)
        strings_add(&c->arena, &c->context.filters, flags_list_at(c->flags, "filter", i));
    return &c->context;
}

uint64_t ctl_wait_deadline(struct ctl *c)
{
    return watch_deadline(client_now_ms(c->client), flags_duration(c->flags, "wait-timeout"));
}

/* ---- dispatch ---- */

/* docker's words for a wrong number of arguments. False when it is right. */
static bool args_wrong(const struct ctl *c, char *mem, size_t size)
{
    const struct cmd *cmd = c->cmd;
    int count = flags_arg_count(c->flags);
    const char *plural = cmd->args_min == 1 ? "" : "s";

    if (count >= cmd->args_min && (cmd->args_max == CMD_ARGS_ANY || count <= cmd->args_max))
        return false;
    if (cmd->args_max == 0)
        (void)snprintf(mem, size, "'ctl %s' accepts no arguments", cmd->name);
    else if (cmd->args_min == cmd->args_max)
        (void)snprintf(mem, size, "'ctl %s' requires %d argument%s", cmd->name, cmd->args_min,
                       plural);
    else if (count < cmd->args_min)
        (void)snprintf(mem, size, "'ctl %s' requires at least %d argument%s", cmd->name,
                       cmd->args_min, plural);
    else
        (void)snprintf(mem, size, "'ctl %s' requires at most %d argument%s", cmd->name,
                       cmd->args_max, cmd->args_max == 1 ? "" : "s");
    return true;
}

static int copy_option(struct flags *flags, const struct flag *from, const char *to, struct err *e)
{
    int rc = 0;

    if (from->kind == FLAG_BOOL)
        return flags_bool(flags, from->name) ? flags_set(flags, to, "true", e) : 0;
    if (from->kind != FLAG_LIST)
        return flags_set(flags, to, flags_string(flags, from->name), e);
    for (size_t i = 0; rc == 0 && i < flags_list_count(flags, from->name); i++)
        rc = flags_set(flags, to, flags_list_at(flags, from->name, i), e);
    return rc;
}

/* Passes the values of options that were given by a former name on to the present name, which is
 * the only one that commands read. A command that had the former name keeps it as a hidden option.
 */
static int pass_on_former_options(struct ctl *c, struct err *e)
{
    static const struct {
        const char *former, *name;
    } renamed[] = {
        { "plan", "dry-run" },
        { "repository", "image-repository" },
        { "schedule-timezone", "time-zone" },
    };
    int rc = 0;

    for (const struct flag *f = c->cmd->flags; f->name != NULL; f++) {
        for (size_t i = 0; f->hidden && rc == 0 && i < ARRAY_LEN(renamed); i++) {
            if (strcmp(f->name, renamed[i].former) == 0 && flags_given(c->flags, f->name))
                rc = copy_option(c->flags, f, renamed[i].name, e);
        }
    }
    return rc;
}

static int run_cmd(struct ctl *c, int count, char *const args[])
{
    struct err e = { 0 };
    char wrong[256];

    if (c->cmd->order == CMD_UNPARSED)
        return cmd_run(c);
    if (flags_parse(c->flags, count, args,
                    c->cmd->order == CMD_ARGS_LAST ? FLAGS_ARGS_LAST : FLAGS_MIXED, &e) < 0 ||
        pass_on_former_options(c, &e) < 0)
        return ctl_usage_error(c, FLAGS_EXIT_USAGE, "%s", e.message);
    if (flags_bool(c->flags, "help")) {
        cmd_print_help(c, c->out, c->cmd);
        return 0;
    }
    if (flags_bool(c->globals, "version")) /* docker run's -v /a:/b, say */
        return ctl_usage_error(c, FLAGS_EXIT_USAGE, "-v, --version is no option of this command");
    if (args_wrong(c, wrong, sizeof(wrong))) {
        (void)fprintf(c->err, "ctl: %s\n\nUsage:  ctl %s%s%s%s\n\n", wrong, c->cmd->name,
                      c->cmd->flags->name != NULL ? " [OPTIONS]" : "",
                      c->cmd->args[0] != '\0' ? " " : "", c->cmd->args);
        if (strcmp(c->cmd->name, "backup restore") == 0)
            (void)fputs("It reads the repository. For a file, use 'ctl backup import'.\n", c->err);
        (void)fprintf(c->err, "See 'ctl %s --help' for more information\n", c->cmd->name);
        return CMD_EXIT_FAILED;
    }
    int status = report_run(c, cmd_run);

    roles_after_command(c, status);
    return status;
}

/* Tells whether name is a docker command for a single host's containers, images or volumes. */
static bool is_dockers(struct ctl *c, const char *name)
{
    static const char names[] =
        "|attach|build|commit|container|diff|export|history|images|kill|load|login|logout|logs|"
        "pause|port|ps|pull|push|rename|restart|rm|rmi|save|search|start|stop|system|tag|unpause|"
        "update|wait|image build|image history|image import|image inspect|image load|image pull|"
        "image remove|image rm|image save|image tag|";

    return strstr(names, arena_printf(&c->arena, "|%s|", name)) != NULL;
}

/* Guesses the command meant by `ctl word`: the only subcommand of that name, or a similar first
 * word. */
static const char *meant_first(const char *word)
{
    struct alike a = { .typed = word, .size = strlen(word) };
    const struct cmd *found = NULL;
    int count = 0;

    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        const char *space = strchr(cmd->name, ' ');

        /* Compose repeats the verbs of other groups, and applies only to a project. Who types
         * `logs` wants a container's output, as in Docker. */
        if (cmd->hidden || strncmp(cmd->name, "compose ", strlen("compose ")) == 0 ||
            strcmp(cmd->name, "route logs") == 0)
            continue;
        if (space != NULL && strcmp(space + 1, word) == 0) {
            found = cmd;
            count++;
        }
        if (space == NULL)
            alike_try(&a, cmd->name);
    }
    for (size_t i = 0; cmd_group(i) != NULL; i++)
        alike_try(&a, cmd_group(i));
    return count == 1 && (a.best == NULL || a.cost > 1) ? found->name : a.best;
}

/* Guesses the command meant by `ctl group word`. */
static const char *meant_second(const char *group, const char *word)
{
    struct alike a = { .typed = word, .size = strlen(word) };

    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (cmd_word_in(cmd, group) != NULL)
            alike_try(&a, cmd_word_in(cmd, group));
    }
    return a.best != NULL ? a.best - strlen(group) - 1 : NULL;
}

/* Returns a suggestion to append to an error; "" when meant is NULL. */
static const char *did_you_mean(struct ctl *c, const char *meant)
{
    return meant != NULL ? arena_printf(&c->arena, "\n\nDid you mean 'ctl %s'?", meant) : "";
}

/* Returns a suggestion for `ctl group word`. For some likely guesses, the command with the nearest
 * spelling does something else. */
static const char *suggest_second(struct ctl *c, const char *group, const char *word)
{
    static const struct {
        const char *group, *word, *meant;
    } guesses[] = {
        { "backup", "import-state", "managerd restore" },
        { "cluster", "restore", "managerd restore" },
        { "volume", "export", "ctl backup export" },
        { "volume", "import", "ctl backup import" },
    };

    for (size_t i = 0; i < ARRAY_LEN(guesses); i++) {
        if (strcmp(guesses[i].group, group) == 0 && strcmp(guesses[i].word, word) == 0)
            return arena_printf(&c->arena, "\n\nDid you mean '%s'?", guesses[i].meant);
    }
    return did_you_mean(c, meant_second(group, word));
}

/* advice names Skep's own way on, unless Docker's client has the command. */
static int unknown(struct ctl *c, const char *name, const char *suggestion, const char *advice)
{
    if (is_dockers(c, name))
        advice = arena_printf(&c->arena,
                              "Docker's own client has it, on a manager:\n"
                              "  docker -H unix:///run/skep/docker.sock %s\n"
                              "'ctl compose' and 'ctl service' work on any machine.",
                              name);
    return ctl_fail(c, "ctl: unknown command: ctl %s%s\n\n%s", name, suggestion, advice);
}

/* args[0] names no command: print why, or the help of a group of commands. */
static int no_cmd(struct ctl *c, int count, char *const args[])
{
    const char *group = args[0];

    if (cmd_group_summary(group) == NULL)
        return unknown(c, group, did_you_mean(c, meant_first(group)),
                       "Run 'ctl --help' for more information");
    for (int i = 1; i < count; i++) {
        if (strcmp(args[i], "--help") == 0 || strcmp(args[i], "-h") == 0)
            continue;
        if (args[i][0] == '-') {
            (void)fprintf(c->err, "unknown flag: %s\nSee 'ctl %s --help'.\n", args[i], group);
            return FLAGS_EXIT_USAGE;
        }
        return unknown(
            c, arena_printf(&c->arena, "%s %s", group, args[i]), suggest_second(c, group, args[i]),
            arena_printf(&c->arena,
                         "Usage:  ctl %s COMMAND\n\nRun 'ctl %s --help' for more information",
                         group, group));
    }
    cmd_print_group_help(c, c->out, group);
    return 0;
}

static int find_and_run(struct ctl *c, struct flags *parent, int count, char *const args[])
{
    int words = 0;

    c->cmd = find_cmd(count, args, &words);
    if (c->cmd == NULL)
        return flags_bool(c->globals, "help") && cmd_group_summary(args[0]) == NULL
                   ? (cmd_print_main_help(c, c->out), 0)
                   : no_cmd(c, count, args);
    c->flags = flags_new(c->cmd->flags, parent);
    /* The command's own --dry-run hides that of its group. */
    int rc = flags_exists(parent, "dry-run") && flags_bool(parent, "dry-run")
                 ? flags_set(c->flags, "dry-run", "true", NULL)
                 : 0;

    ASSERT(rc == 0);
    int status = run_cmd(c, count - words, args + words);

    flags_free(c->flags);
    c->flags = NULL;
    return status;
}

/* Takes a group's options out from between the two words of a command, and runs the command. */
static int run_in_group(struct ctl *c, const struct flag *table, int count, char *args[])
{
    struct flags *group = flags_new(table, c->globals);
    struct err e = { 0 };
    int status = FLAGS_EXIT_USAGE;

    if (flags_parse(group, count - 1, args + 1, FLAGS_ARGS_LAST, &e) < 0) {
        (void)fprintf(c->err, "%s\nSee 'ctl %s --help'.\n", e.message, args[0]);
    } else {
        int rest = flags_arg_count(group);

        args[count - rest - 1] = args[0];
        status = find_and_run(c, group, rest + 1, args + count - rest - 1);
    }
    flags_free(group);
    return status;
}

static int dispatch(struct ctl *c)
{
    enum log_level level;
    int count = flags_arg_count(c->globals);
    char **args = arena_array(&c->arena, (size_t)count + 1, sizeof(*args));
    int words = 0;

    for (int i = 0; i < count; i++)
        args[i] = arena_strdup(&c->arena, flags_arg(c->globals, i));
    if (log_level_parse(flags_string(c->globals, "log-level"), &level) < 0)
        return ctl_usage_error(c, FLAGS_EXIT_USAGE,
                               "invalid argument \"%s\" for \"-l, --log-level\" flag: use debug, "
                               "info, warn or error",
                               flags_string(c->globals, "log-level"));
    log_set_level(level);
    if (flags_bool(c->globals, "version"))
        return fprintf(c->out, "Skep version %s\n", SKEP_VERSION) > 0 ? 0 : CMD_EXIT_FAILED;
    if (count == 0 || strcmp(args[0], "help") == 0) {
        c->cmd = count > 1 ? find_cmd(count - 1, args + 1, &words) : NULL;
        if (c->cmd != NULL)
            cmd_print_help(c, c->out, c->cmd);
        else if (count > 1)
            return no_cmd(c, count - 1, args + 1);
        else
            cmd_print_main_help(c, c->out);
        return 0;
    }
    if (cmd_group_summary(args[0]) != NULL && cmd_group_flags(args[0]) != NULL)
        return run_in_group(c, cmd_group_flags(args[0]), count, args);
    return find_and_run(c, c->globals, count, args);
}

/* Reads only the listed environment variables: others, such as SKEP_VERSION, belong to other
 * programs. */
static char *environment(const char *name)
{
    static const char *const names[] = { "SKEP_HOST", "SKEP_IDENTITY", "SKEP_TIMEOUT",
                                         "SKEP_LOG_LEVEL" };

    return TEXT_IS_IN(name, names) ? getenv(name) : NULL;
}

/* Lets SKEP_CREDENTIAL supply --identity and --host. An empty value is an error: a CI job whose
 * secret is missing must not continue with the rights of its host. */
static int apply_credential(struct ctl *c, struct err *e)
{
    const char *line = credential_take_variable();
    struct credential credential;

    if (line == NULL || flags_given(c->globals, "identity"))
        return 0;
    int rc = credential_parse(&c->arena, line, &credential, e);

    if (rc == 0 && !flags_given(c->globals, "host"))
        rc = flags_set(c->globals, "host", credential.managers, e);
    return rc < 0 ? rc : flags_set(c->globals, "identity", CREDENTIAL_IN_VARIABLE, e);
}

int cmd_main(struct ctl *c, int count, char *const args[])
{
    struct err e = { 0 };
    int status;

    silence.terminal = c->err_terminal != NULL ? c->err : NULL;
    c->globals = flags_new(cmd_global_flags(), NULL);
    if (flags_parse_env(c->globals, "SKEP_", environment, &e) < 0 ||
        flags_parse(c->globals, count, args, FLAGS_ARGS_LAST, &e) < 0)
        status = ctl_usage_error(c, FLAGS_EXIT_USAGE, "%s", e.message);
    else if (flags_bool(c->globals, "help") && flags_arg_count(c->globals) == 0)
        status = (cmd_print_main_help(c, c->out), 0);
    else if (apply_credential(c, &e) < 0)
        status = ctl_fail(c, "%s", e.message);
    else
        status = dispatch(c);
    silence.terminal = NULL;
    client_close(TAKE_PTR(c->client));
    tunnel_close(TAKE_PTR(c->tunnel));
    flags_free(TAKE_PTR(c->globals));
    arena_deinit(&c->arena);
    if (fflush(c->out) != 0 && status == 0)
        status = ctl_fail(c, "standard output: %s", strerror(errno));
    else if (ferror(c->out) != 0 && status == 0) /* an earlier write failed unreported */
        status = ctl_fail(c, "standard output: not everything could be written");
    return status;
}
