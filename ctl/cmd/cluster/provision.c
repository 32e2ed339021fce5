/* Implements `cluster create`, `add` and `upgrade`. The Ansible role does all the work on the
 * hosts; these commands write its inventory, run it, and save a context. */
#include "ctl/cmd/cluster/provision.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "ctl/cli/target.h"
#include "ctl/client/contexts.h"
#include "ctl/client/hosts.h"
#include "ctl/cmd/cluster/playbook.h"

/* The files in the context's folder. Only a successful run changes the list of hosts, so that a
 * mistyped host does not stay in it. */
#define FILE_HOSTS "hosts"
#define FILE_INVENTORY "inventory.ini"
#define FILE_MANAGERS "managers"

enum { HOSTS_MAX = 1000, LIST_BYTES_MAX = 1 << 20 };

struct target {
    const char *url;
    const char *name; /* in the inventory */
    struct ssh_address ssh;
};

struct provision {
    struct ctl *c;
    struct arena *arena;
    const char *folder;
    struct saved_context context;
    struct target hosts[HOSTS_MAX];
    size_t host_count;
    bool creates, upgrades;
};

/* ---- the hosts ---- */

static char *path_of(const struct provision *p, const char *file)
{
    return arena_printf(p->arena, "%s/%s", p->folder, file);
}

static int read_list(const struct provision *p, const char *file, struct strings *list,
                     struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(LIST_BYTES_MAX);
    int rc = buf_read_file(&text, path_of(p, file), e);
    char *rest = arena_strdup(p->arena, buf_str(&text));

    while (rc == 0 && rest != NULL) {
        const char *word = strsep(&rest, " \t\r\n");

        if (word[0] != '\0')
            strings_add(p->arena, list, word);
    }
    return rc;
}

static int parse_target(struct arena *a, const char *text, struct target *ret, struct err *e)
{
    struct ssh_address ssh;
    int rc = hosts_parse_ssh(a, text, &ssh, e);

    if (rc < 0)
        return rc;
    ret->ssh = ssh;
    ret->url = hosts_is_ssh(text) ? text : arena_printf(a, "ssh://%s", text);
    char *name =
        ssh.port != NULL ? arena_printf(a, "%s_%s", ssh.host, ssh.port) : arena_strdup(a, ssh.host);

    /* In an inventory, a colon would introduce a port. */
    for (char *colon = strchr(name, ':'); colon != NULL; colon = strchr(colon, ':'))
        *colon = '_';
    ret->name = name;
    return 0;
}

static struct target *find_host(struct provision *p, const char *name)
{
    for (size_t i = 0; i < p->host_count; i++) {
        if (strcmp(p->hosts[i].name, name) == 0)
            return &p->hosts[i];
    }
    return NULL;
}

/* A host that is named again keeps its place, and takes the new user. */
static int add_host(struct provision *p, const char *text, struct err *e)
{
    struct target host;
    int rc = parse_target(p->arena, text, &host, e);

    if (rc < 0)
        return rc;
    struct target *known = find_host(p, host.name);

    if (known != NULL)
        *known = host;
    else if (p->host_count < HOSTS_MAX)
        p->hosts[p->host_count++] = host;
    else
        return err_set(e, ERR_TOO_BIG, "a context has at most %d hosts; run the playbook yourself",
                       HOSTS_MAX);
    return 0;
}

static int add_arguments(struct provision *p, struct err *e)
{
    int rc = 0;

    for (int i = 0; rc == 0 && i < flags_arg_count(p->c->flags); i++)
        rc = add_host(p, flags_arg(p->c->flags, i), e);
    return rc;
}

/* A repeated `create` is welcome, but it must not take the context of another cluster, or forget
 * hosts that were added. */
static int open_new_context(struct provision *p, struct err *e)
{
    const char *name = p->context.name;
    struct saved_context former = { 0 };
    int rc = add_arguments(p, e);

    if (rc == 0)
        rc = contexts_make_folder(p->arena, name, &p->folder, e);
    if (rc < 0)
        return rc;
    rc = read_list(p, FILE_HOSTS, &former.hosts, e);
    if (rc == -ERR_NOT_FOUND)
        rc = contexts_load(p->arena, name, &former, e);
    for (size_t i = 0; rc == 0 && i < former.hosts.count; i++) {
        const char *url = former.hosts.items[i];
        struct target host;

        if (parse_target(p->arena, url, &host, NULL) < 0 || find_host(p, host.name) == NULL)
            return err_set(e, ERR_EXISTS,
                           "context %s already has the host %s; use 'ctl cluster add' for that "
                           "cluster, or --name for another one",
                           name, url);
    }
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

static int open_saved_context(struct provision *p, struct err *e)
{
    const char *name = p->context.name;
    struct saved_context former;
    struct strings urls = { 0 };

    if (strcmp(name, CONTEXTS_DEFAULT) == 0)
        return err_set(
            e, ERR_PRECONDITION,
            "this command needs a context from 'ctl cluster create'; without one, %s",
            p->upgrades
                ? "install the package in the order that 'ctl cluster upgrade --dry-run' shows"
                : "use 'ctl swarm join'");
    int rc = contexts_load(p->arena, name, &former, e);

    if (rc == 0)
        rc = contexts_make_folder(p->arena, name, &p->folder, e);
    if (rc < 0)
        return rc;
    rc = read_list(p, FILE_HOSTS, &urls, e);
    if (rc == -ERR_NOT_FOUND || (rc == 0 && urls.count == 0))
        return err_set(e, ERR_PRECONDITION,
                       "context %s has no list of hosts; run 'ctl cluster create --name %s' with "
                       "all hosts first, which keeps their cluster",
                       name, name);
    for (size_t i = 0; rc == 0 && i < urls.count; i++)
        rc = add_host(p, urls.items[i], e);
    return rc < 0 ? err_wrap(e, rc, "%s", path_of(p, FILE_HOSTS)) : add_arguments(p, e);
}

int provision_forget_hosts(struct ctl *c, const char *context, struct err *e)
{
    const char *folder = NULL;
    int rc = contexts_make_folder(&c->arena, context, &folder, e);

    if (rc < 0)
        return rc;
    const char *list = arena_printf(&c->arena, "%s/" FILE_HOSTS, folder);
    const char *aside = arena_printf(&c->arena, "%s.former", list);

    (void)unlink(arena_printf(&c->arena, "%s/" FILE_INVENTORY, folder));
    if (rename(list, aside) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "rename %.150s", list);
    (void)fprintf(c->err,
                  "The list of hosts for 'ctl cluster add' and 'upgrade' was moved to %s. If the "
                  "cluster is the same, rename it to \"" FILE_HOSTS "\".\n",
                  aside);
    return 0;
}

/* ---- the playbook ---- */

static int write_lines(const struct provision *p, const char *file, struct strings *lines,
                       struct err *e)
{
    strings_add(p->arena, lines, "");
    return buf_replace_file(p->folder, file, strings_join(p->arena, lines, "\n"), e);
}

static int write_inventory(const struct provision *p, struct err *e)
{
    struct strings lines = { 0 };

    strings_add(
        p->arena, &lines,
        "# ctl rewrites this file. Variables belong in group_vars/ and host_vars/.\n[skep]");
    for (size_t i = 0; i < p->host_count; i++) {
        const struct ssh_address *ssh = &p->hosts[i].ssh;
        const char *line =
            arena_printf(p->arena, "%s ansible_host=%s", p->hosts[i].name, ssh->host);

        if (ssh->user != NULL)
            line = arena_printf(p->arena, "%s ansible_user=%s", line, ssh->user);
        if (ssh->port != NULL)
            line = arena_printf(p->arena, "%s ansible_port=%s", line, ssh->port);
        strings_add(p->arena, &lines, line);
    }
    return write_lines(p, FILE_INVENTORY, &lines, e);
}

static int append_package(json_t *list, const char *file, struct err *e)
{
    CLEANUP_FREE char *path = realpath(file, NULL);

    if (path == NULL)
        return err_errno(e, errno, "--package %s", file);
    /* Ansible would evaluate braces as a template. */
    if (strchr(path, '{') != NULL || json_array_append_new(list, json_string(path)) < 0)
        return err_set(e, ERR_INVALID, "--package %s: the path must be UTF-8 without braces", file);
    if (fnmatch("skep_*+*_*.deb", strrchr(path, '/') + 1, 0) != 0)
        return err_set(
            e, ERR_INVALID,
            "--package %s: the name must be skep_VERSION+SYSTEM_ARCH.deb, as in build/packages",
            file);
    return 0;
}

/* Returns the role's variables as JSON; roles/skep/defaults/main.yml describes them. */
static int make_variables(const struct provision *p, const char **ret, struct err *e)
{
    const struct flags *flags = p->c->flags;
    json_auto_t *packages = json_array();
    json_auto_t *all = json_pack("{s:b, s:s}", "skep_upgrade", p->upgrades, "skep_report",
                                 "{{ inventory_dir }}/" FILE_MANAGERS);

    for (size_t i = 0; i < flags_list_count(flags, "package"); i++) {
        int rc = append_package(packages, flags_list_at(flags, "package", i), e);

        if (rc < 0)
            return rc;
    }
    if (json_array_size(packages) > 0)
        json_object_set(all, "skep_package_list", packages);
    if (p->creates && flags_given(flags, "encrypt-networks"))
        json_object_set_new(all, "skep_encrypt_networks",
                            json_boolean(flags_bool(flags, "encrypt-networks")));
    if (p->creates && flags_given(flags, "encryption-port"))
        json_object_set_new(all, "skep_encryption_port",
                            json_integer((json_int_t)flags_u64(flags, "encryption-port")));
    CLEANUP_FREE char *text = json_dumps(all, JSON_COMPACT);

    *ret = arena_strdup(p->arena, text);
    return 0;
}

static int run_playbook(const struct provision *p, const char *variables, struct err *e)
{
    struct playbook playbook = { .folder = p->folder,
                                 .inventory = path_of(p, FILE_INVENTORY),
                                 .variables = variables };

    for (size_t i = 0; i < p->host_count; i++)
        strings_add(p->arena, &playbook.hosts, p->hosts[i].url);
    (void)unlink(path_of(p, FILE_MANAGERS));
    return playbook_run(p->c, &playbook, e);
}

/* ---- the commands ---- */

static int save_context(struct provision *p, struct err *e)
{
    struct strings managers = { 0 }, urls = { 0 };
    int rc = read_list(p, FILE_MANAGERS, &managers, e);

    for (size_t i = 0; i < p->host_count; i++) {
        strings_add(p->arena, &urls, p->hosts[i].url);
        if (strings_has(&managers, p->hosts[i].name))
            strings_add(p->arena, &p->context.hosts, p->hosts[i].url);
    }
    if (rc < 0 || p->context.hosts.count == 0)
        return err_set(e, ERR_PRECONDITION, "the playbook has named no manager in %s",
                       path_of(p, FILE_MANAGERS));
    rc = write_lines(p, FILE_HOSTS, &urls, e);
    if (rc == 0)
        rc = contexts_save(p->arena, &p->context, e);
    if (rc == 0 && p->creates)
        rc = contexts_use(p->arena, p->context.name, e);
    return rc;
}

static int provision(struct ctl *c, struct provision *p)
{
    const char *variables = "";
    struct err e = { 0 };

    p->c = c;
    p->arena = &c->arena;
    p->context.name = p->creates ? flags_string(c->flags, "name") : ctl_context_name(c);
    int rc = make_variables(p, &variables, &e);

    if (rc == 0)
        rc = p->creates ? open_new_context(p, &e) : open_saved_context(p, &e);
    if (rc == 0)
        rc = write_inventory(p, &e);
    if (rc == 0)
        rc = run_playbook(p, variables, &e);
    if (rc == 0)
        rc = save_context(p, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "The cluster is ready (hosts: %zu, managers: %zu).\n", p->host_count,
                  p->context.hosts.count);
    if (p->creates)
        (void)fprintf(c->out, "The current context is now \"%s\".\n", p->context.name);
    return 0;
}

static int cluster_create(struct ctl *c)
{
    return provision(c, &(struct provision){ .creates = true });
}

static int cluster_add(struct ctl *c)
{
    return provision(c, &(struct provision){ 0 });
}

int provision_upgrade(struct ctl *c)
{
    return provision(c, &(struct provision){ .upgrades = true });
}

/* clang-format off */
const struct cmd command_cluster_create = {
    .name = "cluster create", .run = cluster_create, ARGS(1, CMD_ARGS_ANY, "[USER@]HOST[:PORT]..."),
    .summary = "Create a cluster on hosts that you reach with SSH",
    .details = "Runs Skep's Ansible playbook with your SSH configuration. It checks the hosts, installs Docker and Skep, "
               "chooses the managers and joins the hosts. The command then saves a context and makes it the current one. "
               "The user must be root or have sudo. After a failure or an interruption, repeat the command. Hosts that "
               "already form a cluster keep it.",
    OPTIONS(BOOL("encrypt-networks", 0, "Encrypt every network of a new cluster (default: if a host's address is public)"),
            OPT("encryption-port", FLAG_U64, NULL, "First of the 180 UDP ports for the encrypted networks of a new cluster (default 51820)"),
            STR("name", 0, "context", "cluster", "Name of the context to save", NULL),
            FLAG_PACKAGE),
};

const struct cmd command_cluster_add = {
    .name = "cluster add", .run = cluster_add, ARGS(1, CMD_ARGS_ANY, "[USER@]HOST[:PORT]..."),
    .summary = "Add hosts to the cluster of the current context",
    .details = "Works like 'cluster create', which must have saved the context. The other hosts keep their version of Skep.",
    OPTIONS(FLAG_PACKAGE),
};
/* clang-format on */
