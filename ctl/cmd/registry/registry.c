/* Implements `registry login`, `logout` and `ls`: manages the registry logins that the cluster
 * keeps. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/buf.h"
#include "common/model/registry_name.h"
#include "common/saved_text.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/registry.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"
#include "ctl/spec/local_engine.h"
#include "ctl/spec/spec.h"
#include "ctl/watch/watch.h"

enum { PASSWORD_BYTES_MAX = 16 << 10, FIRST_RUN_MS_MAX = 90 * 1000 };

/* Reads the optional argument, whose default is Docker Hub as in `docker login`. */
static int registry_argument(struct ctl *c, char ret[REGISTRY_NAME_BYTES_MAX], struct err *e)
{
    return registry_name_parse(flags_arg_count(c->flags) > 0 ? flags_arg(c->flags, 0) : "docker.io",
                               ret, e);
}

/* ---- login ---- */

static int check_options(struct ctl *c, struct err *e)
{
    bool has_user = flags_string(c->flags, "username")[0] != '\0';
    bool has_helper = flags_string(c->flags, "helper")[0] != '\0';

    if (has_user + has_helper + flags_bool(c->flags, "from-docker") != 1)
        return err_set(e, ERR_INVALID,
                       "give exactly one of --username, --from-docker and --helper");
    if (flags_bool(c->flags, "password-stdin") && !has_user)
        return err_set(e, ERR_INVALID, "--password-stdin needs --username");
    if (flags_given(c->flags, "renew-every") && !has_helper)
        return err_set(e, ERR_INVALID, "--renew-every needs --helper");
    return 0;
}

static int read_password(struct ctl *c, const char **ret, struct err *e)
{
    CLEANUP_BUF struct buf input = BUF_INIT(PASSWORD_BYTES_MAX);
    char *password = NULL;

    if (flags_bool(c->flags, "password-stdin")) {
        const char *text = "";
        int rc = buf_read_all(&input, STDIN_FILENO, e);

        if (rc == 0)
            rc = saved_text_decode(&c->arena, input.data, input.size, &text, e);
        if (rc < 0)
            return err_wrap(e, rc, "read the password");
        password = arena_strdup(&c->arena, text);
    } else if (isatty(STDIN_FILENO)) {
        password = arena_alloc(&c->arena, PASSWORD_BYTES_MAX);
        if (!read_secret_line(c, "Password: ", password, PASSWORD_BYTES_MAX))
            password[0] = '\0';
    } else {
        return err_set(e, ERR_INVALID,
                       "cannot ask for the password without a terminal; use --password-stdin");
    }
    size_t size = strlen(password);

    /* Only the last line ending goes: spaces may be part of the password. */
    size -= size > 0 && password[size - 1] == '\n';
    size -= size > 0 && password[size - 1] == '\r';
    password[size] = '\0';
    *ret = password;
    return size > 0 ? 0 : err_set(e, ERR_INVALID, "the password is empty");
}

/* Returns the credentials as the Engine API's AuthConfig, which the caller owns. */
static int read_credentials(struct ctl *c, const char *registry, json_t **ret, struct err *e)
{
    const char *text = "";
    bool from_docker = flags_bool(c->flags, "from-docker");
    int rc = from_docker
                 ? registry_auth_read(c, arena_printf(&c->arena, "%s/any", registry), &text, e)
                 : read_password(c, &text, e);

    if (rc < 0)
        return rc;
    if (!from_docker) {
        *ret = json_pack("{ssssss}", "username", flags_string(c->flags, "username"), "password",
                         text, "serveraddress", registry_name_server(registry));
        return *ret != NULL ? 0 : err_set(e, ERR_INVALID, "the credentials are not UTF-8");
    }
    text = base64_decode(&c->arena, text, NULL);
    *ret = json_loads(text != NULL ? text : "", 0, NULL);
    if (json_object_size(*ret) > 1) /* more than the server's address */
        return 0;
    return err_set(e, ERR_NOT_FOUND,
                   "docker has no credentials for %.100s; run docker login, or use --username",
                   registry);
}

static const char *json_text(struct arena *a, const json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT);
    const char *copy = arena_strdup(a, text != NULL ? text : "");

    if (text != NULL)
        xfree_secret(text, strlen(text));
    return copy;
}

/* Returns the password without the white space that an editor may have added, or NULL if it has
 * none. */
static const char *trimmed_password(struct arena *a, const json_t *credentials)
{
    const char *given = json_string_value(json_object_get(credentials, "password"));
    char *trimmed = NULL;

    if (given == NULL || saved_text_clean(a, given, strlen(given), &trimmed, NULL) < 0)
        return NULL;
    return trimmed[0] != '\0' && strcmp(trimmed, given) != 0 ? trimmed : NULL;
}

static struct local_engine_answer try_login(struct arena *a, const json_t *credentials)
{
    const struct local_engine_request r = { .path = "/auth", .body = json_text(a, credentials) };

    return local_engine_call(a, &r);
}

static void warn_of_spaces(struct ctl *c, const json_t *credentials)
{
    if (trimmed_password(&c->arena, credentials) != NULL)
        (void)fprintf(c->err, "Warning: the password is stored with white space around it or at "
                              "the end of a line; if that is no part of it, remove it and log in "
                              "again.\n");
}

/* Tries the credentials, so that a typing error cannot replace a login that works. As with `docker
 * login`, an identity token from the registry takes the place of the password. */
static int verify(struct ctl *c, json_t *credentials, struct err *e)
{
    struct local_engine_answer answer = try_login(&c->arena, credentials);
    const char *trimmed = trimmed_password(&c->arena, credentials);

    if (answer.error != NULL && trimmed != NULL &&
        json_object_set_new(credentials, "password", json_string(trimmed)) == 0)
        answer = try_login(&c->arena, credentials);
    if (answer.no_engine) {
        (void)fprintf(c->err, "Warning: the credentials were not verified, because no Docker "
                              "engine answers on this host.\n");
        warn_of_spaces(c, credentials);
        return 0;
    }
    if (answer.error != NULL) {
        (void)fprintf(c->err, "%s\n", answer.error);
        return err_set(e, ERR_PRECONDITION,
                       "the login failed and was not stored; check the credentials, or use "
                       "--no-verify if this host cannot reach the registry");
    }
    json_t *token = json_object_get(answer.json, "IdentityToken");

    if (json_string_length(token) > 0) {
        (void)json_object_set(credentials, "identitytoken", token);
        (void)json_object_del(credentials, "password");
    }
    json_decref(answer.json);
    return 0;
}

static int fill_credentials(struct ctl *c, Skep__RegistryLoginRequest *body, struct err *e)
{
    json_t *credentials = NULL;
    int rc = read_credentials(c, body->registry, &credentials, e);

    if (rc == 0 && !flags_bool(c->flags, "no-verify"))
        rc = verify(c, credentials, e);
    else if (rc == 0)
        warn_of_spaces(c, credentials);
    if (rc == 0) {
        const char *text = json_text(&c->arena, credentials);
        const char *username = json_string_value(json_object_get(credentials, "username"));

        body->auth = base64_encode(&c->arena, text, strlen(text), BASE64_URL);
        body->username = arena_strdup(&c->arena, username != NULL ? username : "<token>");
    }
    json_decref(credentials);
    return rc;
}

static int look_at_login(struct watch *w, struct context *scratch, struct err *e)
{
    const Skep__RegistryLogin *login = NULL;
    int rc = watch_for_change(w, scratch, e);

    if (rc == 0)
        rc = registry_login_get(scratch, w->ctx, &login, e);
    if (rc != 0)
        return rc;
    w->done = login->error[0] != '\0' || login->attempted_at != 0 || login->helper[0] == '\0';
    return login->error[0] != '\0' ? err_set(e, ERR_PRECONDITION, "%s", login->error) : 0;
}

/* Waits until the leader has run the new login's helper once, and returns its error. */
static int wait_for_helper(struct ctl *c, char *registry, struct err *e)
{
    struct watch w = { .look = look_at_login,
                       .ctx = registry,
                       .deadline_ms = client_now_ms(c->client) + FIRST_RUN_MS_MAX };
    int rc = watch_run(ctl_context(c), &w, e, "the leader to run the helper for %s", registry);

    if (rc < 0 && w.done)
        (void)fprintf(c->err,
                      "The leader keeps trying, and pulls use the previous credentials, if "
                      "any. 'ctl registry logout %s' removes the login.\n",
                      registry);
    if (rc != WATCH_TIMED_OUT)
        return rc;
    return err_set(e, ERR_PRECONDITION,
                   "the leader has not run the helper yet; 'ctl registry ls' will show the result");
}

static int registry_login(struct ctl *c)
{
    Skep__RegistryLoginRequest body = SKEP__REGISTRY_LOGIN_REQUEST__INIT;
    char registry[REGISTRY_NAME_BYTES_MAX];
    struct err e = { 0 };
    int rc = 0;

    if (check_options(c, &e) < 0 || registry_argument(c, registry, &e) < 0)
        return ctl_error(c, -ERR_INVALID, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    body.registry = registry;
    body.helper = arena_strdup(&c->arena, flags_string(c->flags, "helper"));
    if (body.helper[0] != '\0')
        body.renew_every = flags_duration(c->flags, "renew-every");
    else
        rc = fill_credentials(c, &body, &e);
    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(REGISTRY_LOGIN), &body.base, NULL, &e);
    if (rc == 0 && body.helper[0] != '\0')
        rc = wait_for_helper(c, registry, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "The cluster is logged in to %s\n", registry);
    return 0;
}

/* ---- logout ---- */

static int registry_logout(struct ctl *c)
{
    Skep__RegistryLogoutRequest body = SKEP__REGISTRY_LOGOUT_REQUEST__INIT;
    char registry[REGISTRY_NAME_BYTES_MAX];
    struct err e = { 0 };

    if (registry_argument(c, registry, &e) < 0)
        return ctl_error(c, -ERR_INVALID, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    body.registry = registry;
    int rc = context_send(ctl_context(c), METHOD(REGISTRY_LOGOUT), &body.base, NULL, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "The cluster is logged out of %s\n", registry);
    return 0;
}

/* ---- ls ---- */

static const struct column columns[] = {
    { "Registry", "REGISTRY" },
    { "Username", "USERNAME" },
    { "UpdatedAt", "UPDATED" },
    { "Helper", "HELPER" },
    { "RenewEvery", "RENEW EVERY" },
    { "Error", "ERROR" },
    { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table =
        "{{.Registry}}\t{{.Username}}\t{{.UpdatedAt}}\t{{.Helper}}\t{{.RenewEvery}}\t{{.Error}}",
    .raw = "registry: {{.Registry}}\nusername: {{.Username}}\nupdated: {{.UpdatedAt}}\n"
           "helper: {{.Helper}}\nrenew_every: {{.RenewEvery}}\nerror: {{.Error}}\n",
};

static json_t *row(struct ctl *c, const Skep__RegistryLogin *l)
{
    char age[TEXT_SHORT_MAX], every[TEXT_SHORT_MAX];
    const char *updated =
        l->updated_at == 0
            ? "never"
            : arena_printf(&c->arena, "%s ago", text_format_age(age, c->now_ns - l->updated_at));

    return json_pack("{ssssssssssssss}", "ID", l->registry, "Registry", l->registry, "Username",
                     terminal_line(&c->arena, l->username), "UpdatedAt", updated, "Helper",
                     l->helper, "RenewEvery",
                     l->helper[0] != '\0' ? text_format_duration(every, l->renew_every) : "",
                     "Error", l->error);
}

static int compare_logins(const void *a, const void *b)
{
    return text_compare_natural((*(Skep__RegistryLogin *const *)a)->registry,
                                (*(Skep__RegistryLogin *const *)b)->registry);
}

static int registry_ls(struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = cluster_get(ctl_context(c), &cluster, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    if (cluster->n_registry_logins > 1)
        qsort(cluster->registry_logins, cluster->n_registry_logins, sizeof(Skep__RegistryLogin *),
              compare_logins);
    for (size_t i = 0; i < cluster->n_registry_logins; i++)
        (void)json_array_append_new(rows, row(c, cluster->registry_logins[i]));
    return output_rows(c, &listing, rows);
}

/* clang-format off */
const struct cmd command_registry_login = {
    .name = "registry login", .run = registry_login, ARGS(0, 1, "[SERVER]"),
    .summary = "Store a registry login in the cluster",
    .details = "Nodes get the login when they pull an image from SERVER (default: Docker Hub). No command shows the "
               "password again. With --helper, the leader periodically runs "
               "/etc/skep/credential-helpers/docker-credential-NAME, which root must install on every manager.",
    OPTIONS(BOOL("from-docker", 0, "Take the credentials that docker has on this host"),
            STR("helper", 0, "name", NULL, "Get and renew the credentials with docker-credential-NAME on the managers", NULL),
            BOOL("no-verify", 0, "Store the credentials without trying them first"),
            BOOL("password-stdin", 0, "Take the password from standard input"),
            OPT("renew-every", FLAG_DURATION, "1h", "Time between runs of the helper"),
            STR("username", 'u', "string", NULL, "Username", NULL)),
};

const struct cmd command_registry_logout = {
    .name = "registry logout", .run = registry_logout, ARGS(0, 1, "[SERVER]"), .complete = "registry",
    .summary = "Remove a registry login from the cluster",
    .details = "Running tasks are not affected. The default SERVER is Docker Hub.",
};

const struct cmd command_registry_ls = {
    .name = "registry ls", .alias = "registry list", .run = registry_ls,
    .summary = "List the cluster's registry logins",
    OPTIONS(FLAG_FORMAT(""),
            BOOL("quiet", 'q', "Only display the registries")),
};
/* clang-format on */
