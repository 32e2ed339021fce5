/* Implements `ctl run`: runs a standalone container on one node's engine, whose agent connects it
 * to the cluster's networks. Makes the same calls as `docker run --rm`. DEVIATION: the container is
 * always removed when the command ends, because ctl has no other command to remove it. */
#include <string.h>
#include <unistd.h>

#include "common/json_member.h"
#include "ctl/client/client.h"
#include "ctl/cli/cli.h"
#include "ctl/client/engine.h"
#include "ctl/client/objects.h"
#include "ctl/parse/parse.h"
#include "ctl/cmd/session.h"
#include "ctl/spec/content_trust.h"
#include "ctl/spec/spec.h"
#include "ctl/cmd/cmd.h"

enum { EXIT_NOT_RUN = 125, EXIT_NOT_EXECUTABLE = 126, EXIT_NOT_FOUND = 127 }; /* as in docker */

struct run {
    struct session s;
    const char *image, *id;
};

/* ---- what it is ---- */

static json_t *texts(const struct flags *f, const char *name)
{
    json_t *list = json_array();

    for (size_t i = 0; i < flags_list_count(f, name); i++)
        (void)json_array_append_new(list, json_string(flags_list_at(f, name, i)));
    return list;
}

static json_t *networks_json(const struct flags *f)
{
    json_t *all = json_object();

    for (size_t i = 0; i < flags_list_count(f, "network"); i++)
        (void)json_object_set_new(all, flags_list_at(f, "network", i),
                                  json_pack("{so,s{ss}}", "Aliases", texts(f, "network-alias"),
                                            "IPAMConfig", "IPv4Address", flags_string(f, "ip")));
    return all;
}

static int make_body(struct run *r, json_t **ret, struct err *e)
{
    const struct flags *f = r->s.c->flags;
    const char *entrypoint = flags_string(f, "entrypoint");
    json_t *command = json_array(), *env = json_array();
    struct strings list = { 0 };
    bool in = r->s.interactive;
    int rc = spec_env(r->s.c, &list, e);

    for (int i = 1; i < flags_arg_count(f); i++)
        (void)json_array_append_new(command, json_string(flags_arg(f, i)));
    for (size_t i = 0; i < list.count; i++)
        (void)json_array_append_new(env, json_string(list.items[i]));
    *ret =
        json_pack("{ss,so,so,sb,sb,sb,sb,sb,sb,ss,ss,ss,s{ss,sb},s{so}}", "Image", r->image, "Cmd",
                  command, "Env", env, "Tty", r->s.tty, "OpenStdin", in, "StdinOnce", in,
                  "AttachStdin", in, "AttachStdout", true, "AttachStderr", true, "User",
                  flags_string(f, "user"), "WorkingDir", flags_string(f, "workdir"), "Hostname",
                  flags_string(f, "hostname"), "HostConfig", "NetworkMode",
                  flags_list_count(f, "network") > 0 ? flags_list_at(f, "network", 0) : "default",
                  "AutoRemove", true, "NetworkingConfig", "EndpointsConfig", networks_json(f));
    if (flags_given(f, "entrypoint"))
        (void)json_object_set_new(*ret, "Entrypoint", json_pack("[s]", entrypoint));
    return rc;
}

/* ---- on its engine ---- */

static int pull(struct run *r, struct err *e)
{
    struct arena *a = &r->s.c->arena;
    const char *slash = strrchr(r->image, '/'), *rest = slash != NULL ? slash : r->image;
    const char *tag = strpbrk(rest, ":@") != NULL ? "" : ":latest";
    const char *auth = "";

    (void)fprintf(r->s.c->err, "Unable to find image '%s%s' locally\n", r->image, tag);
    int rc = registry_auth_read(r->s.c, r->image, &auth, e);

    if (rc < 0)
        return rc;
    return engine_pull(r->s.c->client, r->s.node_id, arena_printf(a, "%s%s", r->image, tag), auth,
                       e);
}

static int create_once(struct run *r, struct err *e)
{
    struct arena *a = &r->s.c->arena;
    const char *name = flags_string(r->s.c->flags, "name");
    struct engine_request q = { .node = r->s.node_id, .method = "POST" };
    json_t *answer = NULL;

    q.path = name[0] == '\0' ? "/containers/create"
                             : arena_printf(a, "/containers/create?name=%s", engine_quote(a, name));
    int rc = make_body(r, &q.body, e);
    if (rc == 0)
        rc = engine_json(r->s.c->client, &q, &answer, e);
    else
        json_decref(q.body);
    if (rc < 0)
        return rc;
    r->id = arena_strdup(a, json_member_text(answer, "Id"));
    r->s.path = arena_printf(a, "/containers/%s", r->id);
    json_decref(answer);
    return 0;
}

static int create(struct run *r, struct err *e)
{
    int rc = create_once(r, e);

    if (rc != -ERR_NOT_FOUND)
        return rc;
    rc = pull(r, e);
    return rc == 0 ? create_once(r, e) : rc;
}

static int ask(struct run *r, const char *method, const char *what, bool upgrade,
               struct exchange **ret, struct err *e)
{
    struct engine_request q = { .node = r->s.node_id,
                                .method = method,
                                .path = arena_printf(&r->s.c->arena, "%s%s", r->s.path, what) };

    return engine_open(r->s.c->client, &q, upgrade, ret, e);
}

static int ask_only(struct run *r, const char *method, const char *what, struct err *e)
{
    struct exchange *x = NULL;
    int rc = ask(r, method, what, false, &x, e);

    return rc < 0 ? rc : engine_take_json(x, NULL, e);
}

/* ---- with its user ---- */

/* Starts the container and relays its streams. Requests /wait first: the container may exit at once
 * and be removed. */
static int start(struct run *r, int *ret_status, struct err *e)
{
    struct exchange *wait = NULL;
    json_t *answer = NULL;
    int rc = ask(r, "POST",
                 r->s.interactive ? "/attach?stream=1&stdout=1&stderr=1&stdin=1"
                                  : "/attach?stream=1&stdout=1&stderr=1",
                 true, &r->s.x, e);

    if (rc == 0)
        rc = ask(r, "POST", "/wait?condition=removed", false, &wait, e);
    if (rc == 0)
        rc = ask_only(r, "POST", "/start", e);
    if (rc == 0)
        rc = session_converse_with_signals(&r->s, e);
    if (rc == 0)
        rc = engine_take_json(TAKE_PTR(wait), &answer, e);
    *ret_status = (int)json_integer_value(json_object_get(answer, "StatusCode"));
    json_decref(answer);
    exchange_free(wait);
    exchange_free(r->s.x);
    return rc;
}

static int choose_node(struct run *r, struct err *e)
{
    const char *name = flags_string(r->s.c->flags, "node");
    Skep__Node *node = NULL;
    int rc = node_get(ctl_context(r->s.c), name[0] != '\0' ? name : "self", &node, e);

    if (rc == 0)
        (void)snprintf(r->s.node_id, sizeof(r->s.node_id), "%s", node->id);
    return rc;
}

static int exit_status(const struct err *e)
{
    if (e->reason == REASON(PROGRAM_NOT_FOUND))
        return EXIT_NOT_FOUND;
    return e->reason == REASON(PROGRAM_NOT_EXECUTABLE) ? EXIT_NOT_EXECUTABLE : EXIT_NOT_RUN;
}

static int container_run(struct ctl *c)
{
    struct run r = { .s = { .c = c,
                            .tty = flags_bool(c->flags, "tty"),
                            .interactive = flags_bool(c->flags, "interactive") },
                     .image = flags_arg(c->flags, 0) };
    struct err e = { 0 };
    int status = 0;

    if (r.s.tty && r.s.interactive && isatty(STDIN_FILENO) != 1)
        return ctl_fail(c, "the input device is not a TTY");
    if (ctl_client(c) == NULL)
        return EXIT_NOT_RUN;
    int rc = content_trust_check(r.image, &e);

    if (rc == 0)
        rc = choose_node(&r, &e);
    if (rc == 0)
        rc = create(&r, &e);
    if (rc < 0) {
        (void)ctl_error(c, rc, &e);
        return EXIT_NOT_RUN;
    }
    rc = start(&r, &status, &e);
    if (rc == 0)
        return status;
    (void)ctl_error(c, rc, &e);
    /* Removes the container: engines auto-remove only containers that have run. */
    (void)ask_only(&r, "DELETE", "?force=1", NULL);
    return exit_status(&e);
}

/* clang-format off */
const struct cmd command_run = {
    .name = "run", .run = container_run, ARGS(1, CMD_ARGS_ANY, "IMAGE [COMMAND] [ARG...]"), .order = CMD_ARGS_LAST,
    .summary = "Run a container beside the services, in attachable networks",
    .details = "In an attachable network the container finds services and tasks by name, and they find it.",
    .examples = EXAMPLE("Open a shell inside the network back", "ctl run --rm -it --network back busybox sh"),
    OPTIONS(STR("entrypoint", 0, NULL, NULL, "Overwrite the default ENTRYPOINT of the image", NULL),
            LIST("env", 'e', NULL, "Set environment variables", NULL),
            LIST("env-file", 0, NULL, "Read in a file of environment variables", "@file"),
            STR("hostname", 0, NULL, NULL, "Container host name", NULL),
            BOOL("interactive", 'i', "Keep STDIN open even if not attached"),
            STR("ip", 0, NULL, NULL, "IPv4 address (e.g., 172.30.100.104)", NULL),
            STR("name", 0, NULL, NULL, "Assign a name to the container", NULL),
            LIST("network", 0, NULL, "Connect a container to a network", "@network"),
            LIST("network-alias", 0, NULL, "Add network-scoped alias for the container", NULL),
            STR("node", 0, NULL, NULL, "Run it on this node instead of the manager's own", "@node"),
            BOOL("rm", 0, "Taken as by docker run: the container is removed in any case when it exits"),
            BOOL("tty", 't', "Allocate a pseudo-TTY"),
            STR("user", 'u', NULL, NULL, "Username or UID (format: <name|uid>[:<group|gid>])", NULL),
            STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL)),
};
/* clang-format on */
