/* Implements `ctl exec`: runs a command in a task's container, on whichever host has the task. */
#include <unistd.h>

#include "common/id.h"
#include "ctl/client/client.h"
#include "ctl/cli/cli.h"
#include "ctl/client/engine.h"
#include "ctl/cmd/task/task.h"
#include "ctl/parse/parse.h"
#include "ctl/cmd/session.h"
#include "ctl/spec/spec.h"
#include "ctl/cmd/cmd.h"

static json_t *make_config(struct ctl *c, const struct session *s, const struct strings *env)
{
    const struct flags *f = c->flags;
    bool detach = flags_bool(f, "detach");
    json_t *command = json_array();

    for (int i = 1; i < flags_arg_count(f); i++)
        (void)json_array_append_new(command, json_string(flags_arg(f, i)));
    json_t *config = json_pack(
        "{sb,sb,sb,sb,ss,ss,ss,sb,so}", "AttachStdin", s->interactive && !detach, "AttachStdout",
        !detach, "AttachStderr", !detach, "Tty", s->tty, "User", flags_string(f, "user"),
        "WorkingDir", flags_string(f, "workdir"), "DetachKeys", flags_string(f, "detach-keys"),
        "Privileged", flags_bool(f, "privileged"), "Cmd", command);

    if (env->count > 0) {
        json_t *list = json_array();

        for (size_t i = 0; i < env->count; i++)
            (void)json_array_append_new(list, json_string(env->items[i]));
        (void)json_object_set_new(config, "Env", list);
    }
    return config;
}

static int create(struct session *s, const char *ref, json_t *config, struct err *e)
{
    struct engine_request r = {
        .container = ref, .method = "POST", .path = "/containers/{container}/exec", .body = config
    };
    struct exchange_place place;
    struct exchange *x = NULL;
    json_t *answer = NULL;
    int rc = engine_open(s->c->client, &r, false, &x, e);

    if (rc < 0)
        return rc;
    exchange_place(x, &place);
    (void)snprintf(s->node_id, sizeof(s->node_id), "%s", place.node_id);
    rc = engine_take_json(x, &answer, e);
    const char *id = json_string_value(json_object_get(answer, "Id"));

    if (rc == 0 && id == NULL)
        rc = err_set(e, ERR_PROTO, "the engine gave the command no id");
    if (rc == 0)
        s->path = arena_printf(&s->c->arena, "/exec/%s", id);
    json_decref(answer);
    return rc;
}

static int start(struct session *s, bool detach, struct err *e)
{
    struct engine_request r = {
        .node = s->node_id,
        .method = "POST",
        .path = arena_printf(&s->c->arena, "%s/start", s->path),
        .body = json_pack("{sb,sb}", "Detach", detach, "Tty", s->tty),
    };

    if (detach)
        return engine_json(s->c->client, &r, NULL, e);
    int rc = engine_open(s->c->client, &r, true, &s->x, e);
    if (rc < 0)
        return rc;
    rc = session_converse(s, e);
    exchange_free(s->x);
    return rc;
}

static int exit_status(struct session *s, int *ret, struct err *e)
{
    struct engine_request r = { .node = s->node_id,
                                .method = "GET",
                                .path = arena_printf(&s->c->arena, "%s/json", s->path) };
    json_t *answer = NULL;
    int rc = engine_json(s->c->client, &r, &answer, e);

    *ret = (int)json_integer_value(json_object_get(answer, "ExitCode"));
    json_decref(answer);
    return rc;
}

int task_exec_in(struct session *s, const char *ref, const struct strings *env)
{
    bool detach = flags_bool(s->c->flags, "detach");
    struct err e = { 0 };
    int status = 0;
    int rc = create(s, ref, make_config(s->c, s, env), &e);

    if (rc == 0)
        rc = start(s, detach, &e);
    if (rc == 0 && !detach)
        rc = exit_status(s, &status, &e);
    return rc < 0 ? ctl_error(s->c, rc, &e) : status;
}

static int task_exec(struct ctl *c)
{
    struct session s = { .c = c,
                         .tty = flags_bool(c->flags, "tty"),
                         .interactive = flags_bool(c->flags, "interactive") &&
                                        !flags_bool(c->flags, "detach") };
    struct strings env = { 0 };
    struct err e = { 0 };

    if (s.tty && s.interactive && isatty(STDIN_FILENO) != 1)
        return ctl_fail(c, "the input device is not a TTY");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = spec_env(c, &env, &e);

    return rc < 0 ? ctl_error(c, rc, &e) : task_exec_in(&s, flags_arg(c->flags, 0), &env);
}

/* clang-format off */
const struct cmd command_exec = {
    .name = "exec", .run = task_exec,
    ARGS(2, CMD_ARGS_ANY, "TASK COMMAND [ARG...]"), .order = CMD_ARGS_LAST, .complete = "task",
    .summary = "Execute a command in a running task, wherever it runs",
    .details = TASKS " Its host decides what may be done there: engine-calls in agentd.conf.",
    .examples = EXAMPLE("Open a shell in the first replica of the service web", "ctl exec -it web.1 sh"),
    OPTIONS(BOOL("detach", 'd', "Detached mode: run command in the background"),
            STR("detach-keys", 0, NULL, NULL, "Override the key sequence for detaching a container", NULL),
            LIST("env", 'e', NULL, "Set environment variables", NULL),
            LIST("env-file", 0, NULL, "Read in a file of environment variables", "@file"),
            BOOL("interactive", 'i', "Keep STDIN open even if not attached"),
            BOOL("privileged", 0, "Give extended privileges to the command"),
            BOOL("tty", 't', "Allocate a pseudo-TTY"),
            STR("user", 'u', NULL, NULL, "Username or UID (format: \"<name|uid>[:<group|gid>]\")", NULL),
            STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL)),
};
/* clang-format on */
