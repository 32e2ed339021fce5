/* Implements `user create`, `ls` and `rm`: manages certificates for Docker's API over TCP. `create`
 * writes a directory that can be used as DOCKER_CERT_PATH. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/text.h"
#include "ctl/ops/certificate.h"
#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/cmd/cmd.h"

enum { API_PORT = 2376 };

static int write_folder(const char *path, const struct issued_certificate *g, struct err *e)
{
    int rc = 0;

    if (mkdir(path, 0700) < 0)
        return err_errno(e, errno, "make the folder %.150s", path);
    rc = buf_replace_file(path, "ca.pem", buf_str(&g->roots), e);
    if (rc == 0)
        rc = buf_replace_file(path, "cert.pem", buf_str(&g->chain), e);
    return rc < 0 ? rc : buf_replace_file(path, "key.pem", buf_str(&g->key), e);
}

static int user_create(struct ctl *c)
{
    const char *name = flags_arg(c->flags, 0), *given = flags_string(c->flags, "output");
    const char *path = given[0] != '\0' ? given : name;
    struct certificate_options o = { .name = name, .read_only = flags_bool(c->flags, "read-only") };
    CLEANUP_FREE char *whole = NULL;
    struct issued_certificate g;
    Skep__InfoResponse *info = NULL;
    char time[TEXT_TIME_MAX];
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    issued_certificate_init(&g);
    int rc = manager_info(ctl_context(c), &info, &e);
    if (rc == 0)
        rc = issued_certificate_get(ctl_context(c), &o, &g, &e);
    if (rc == 0)
        rc = write_folder(path, &g, &e);
    if (rc == 0) {
        whole = realpath(path, NULL);
        (void)fprintf(c->out,
                      "export DOCKER_HOST=tcp://%s:%d DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=%s\n",
                      info->hostname, API_PORT, whole != NULL ? whole : path);
        (void)fprintf(
            c->err, "The certificate is valid until %.10s. Whoever has the folder may %s.\n",
            text_format_time(time, g.expires_at_ns),
            o.read_only ? "see the cluster's objects" : "do in the cluster what root may");
    }
    issued_certificate_deinit(&g);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* ---- ls ---- */

static const struct column columns[] = {
    { "Name", "NAME" },
    { "Access", "ACCESS" },
    { "CreatedAt", "CREATED" },
    { "ExpiresAt", "EXPIRES" },
    { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.Name}}\t{{.Access}}\t{{.CreatedAt}}\t{{.ExpiresAt}}",
    .raw =
        "name: {{.Name}}\naccess: {{.Access}}\ncreated: {{.CreatedAt}}\nexpires: {{.ExpiresAt}}\n",
};

static json_t *row(const struct ctl *c, const Skep__User *u)
{
    char age[TEXT_SHORT_MAX], time[TEXT_TIME_MAX];

    return json_pack("{sssssssoso}", "ID", u->name, "Name", u->name, "Access",
                     u->read_only ? "read" : "all", "CreatedAt",
                     json_sprintf("%s ago", text_format_age(age, c->now_ns - u->created_at)),
                     "ExpiresAt", json_sprintf("%.10s", text_format_time(time, u->expires_at)));
}

static int compare_users(const void *a, const void *b)
{
    return text_compare_natural((*(Skep__User *const *)a)->name, (*(Skep__User *const *)b)->name);
}

static int user_ls(struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    json_t *rows = json_array();
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = cluster_get(ctl_context(c), &cluster, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    qsort(cluster->users, cluster->n_users, sizeof(*cluster->users), compare_users);
    for (size_t i = 0; i < cluster->n_users; i++) {
        const Skep__User *u = cluster->users[i];

        if (u->created_at > u->refused_until && u->expires_at > c->now_ns)
            (void)json_array_append_new(rows, row(c, u));
    }
    return output_rows(c, &listing, rows);
}

/* ---- rm ---- */

static int remove_one(struct ctl *c, const char *name, void *ctx, struct err *e)
{
    Skep__UserRemoveRequest body = SKEP__USER_REMOVE_REQUEST__INIT;

    (void)ctx;
    body.name = arena_strdup(&c->arena, name);
    int rc = context_send(ctl_context(c), METHOD(USER_REMOVE), &body.base, NULL, e);
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", name);
    return rc;
}

static int user_rm(struct ctl *c)
{
    return ctl_each(c, remove_one, NULL);
}

/* clang-format off */
const struct cmd command_user_create = {
    .name = "user create", .run = user_create, ARGS(1, 1, "NAME"),
    .summary = "Make a certificate for Docker's API over TCP",
    .details = "Writes a folder with a key, a certificate of the cluster's CA and that CA, which docker takes as "
               "DOCKER_CERT_PATH, and prints the variables for it. The key is made here. A certificate is valid as "
               "long as a node's (ctl swarm update --cert-expiry); ctl user rm takes it back before.",
    OPTIONS(STR("output", 'o', "dir", NULL, "The folder to make (default: NAME, here)", "@dir"),
            BOOL("read-only", 0, "Allow only requests that change nothing")),
};

const struct cmd command_user_ls = {
    .name = "user ls", .alias = "user list", .run = user_ls,
    .summary = "List who has a certificate for Docker's API over TCP",
    OPTIONS(STR("format", 0, NULL, NULL, "Format output using a custom template: 'table', 'table TEMPLATE', 'json' or a Go template", "json"),
            BOOL("quiet", 'q', "Only display names")),
};

const struct cmd command_user_rm = {
    .name = "user rm", .alias = "user remove", .run = user_rm, ARGS(1, CMD_ARGS_ANY, "NAME [NAME...]"),
    .summary = "Revoke the certificates of one or more users",
    .details = "No endpoint lets them in any more, and what they have open there is cut. A certificate that is made "
               "for the same name later is good.",
};
/* clang-format on */
