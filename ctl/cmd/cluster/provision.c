/* Implements `cluster create`, `add` and `upgrade`. The Ansible role does all the work on the
 * hosts; these commands choose the hosts, run it, and save a context. */
#include "ctl/cmd/cluster/provision.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/json_member.h"
#include "ctl/cli/target.h"
#include "ctl/client/contexts.h"
#include "ctl/cmd/cluster/heartbeat.h"
#include "ctl/cmd/cluster/lookup.h"
#include "ctl/ops/image.h"
#include "ctl/ops/redact.h"

/* The playbook writes it into the context's folder; see roles/skep/tasks/finish.yml. */
#define FILE_OUTCOME "outcome.json"

struct provision {
    struct lookup lookup;
    struct lookup_run run;
    bool creates, upgrades;
};

/* ---- the hosts ---- */

static bool is_in_run(const struct provision *p, const char *url)
{
    struct roster scratch = { .arena = &p->lookup.c->arena };
    struct roster_host *h = NULL;

    for (size_t i = 0; i < p->run.host_count && roster_add(&scratch, url, &h, NULL) == 0; i++) {
        if (strcmp(p->run.hosts[i]->name, h->name) == 0)
            return true;
    }
    return false;
}

/* A repeated `create` is welcome, but it must not take the context of another cluster, or forget
 * hosts that were added. */
static int open_new_context(struct provision *p, struct err *e)
{
    struct lookup *l = &p->lookup;
    struct saved_context former = { 0 };
    int rc = contexts_make_folder(&l->c->arena, l->context, &l->folder, e);

    if (rc < 0)
        return rc;
    rc = lookup_read(l, LOOKUP_FILE_HOSTS, &former.hosts, e);
    if (rc == -ERR_NOT_FOUND)
        rc = contexts_load(&l->c->arena, l->context, &former, e);
    for (size_t i = 0; rc == 0 && i < former.hosts.count; i++) {
        if (!is_in_run(p, former.hosts.items[i]))
            return err_set(e, ERR_EXISTS,
                           "context %s already has the host %s; use 'ctl cluster add' for that "
                           "cluster, or --name for another one",
                           l->context, former.hosts.items[i]);
    }
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

/* Without an answer from the managers, the playbook may still start or upgrade them. It does so
 * only if no known host is missing, and it tells at its end which nodes there are. */
static bool include_known_hosts(struct provision *p)
{
    const struct roster *r = &p->lookup.roster;
    struct strings ids = { 0 };
    bool has_manager = false;

    for (size_t i = 0; i < r->host_count; i++) {
        struct roster_host *h = r->hosts[i];

        if (h->answer == ROSTER_NO_LOGIN)
            return false;
        if (h->answer != ROSTER_SILENT &&
            (h->answer != ROSTER_MEMBER || strings_has(&ids, h->node_id)))
            continue;
        strings_add(r->arena, &ids, h->node_id);
        lookup_include(&p->lookup, &p->run, h);
        has_manager |= roster_is_trusted(h) && (h->is_manager || h->answer == ROSTER_SILENT);
    }
    return has_manager;
}

/* A reinstalled host is a new node, and has none of the former one's data. */
static int check_successor(const struct provision *p, const struct roster_node *n, struct err *e)
{
    const struct roster *r = &p->lookup.roster;

    for (size_t i = 0; i < r->host_count && n->down; i++) {
        const struct roster_host *h = r->hosts[i];

        if (!h->named || (h->answer != ROSTER_EMPTY && h->answer != ROSTER_IDLE))
            continue;
        if (n->manager && roster_resembles(h, n))
            return err_set(e, ERR_PRECONDITION,
                           "%.50s has the address of the manager %.40s, which is down; first run "
                           "'ctl cluster remove %s'",
                           h->name, n->name, n->id.s);
        if (roster_resembles(h, n) || strcmp(h->hostname, n->name) == 0)
            (void)fprintf(p->lookup.c->err,
                          "Warning: %s becomes a new node, although it has the name or address of "
                          "%s, which is down. 'ctl cluster remove %s' removes that one.\n",
                          h->name, n->name, n->id.s);
    }
    return 0;
}

static void warn_of_majority(const struct provision *p, const char *missing)
{
    const struct roster *r = &p->lookup.roster;
    size_t managers = 0, reachable = 0;

    for (size_t i = 0; i < r->node_count; i++) {
        managers += r->nodes[i].manager;
        reachable += r->nodes[i].manager && !r->nodes[i].unreachable;
    }
    if (p->upgrades && reachable <= managers / 2 + 1)
        (void)fprintf(p->lookup.c->err,
                      "Warning: the manager %s is unreachable, so the cluster has no leader for "
                      "some seconds while each other one restarts. Containers keep running.\n",
                      missing);
}

/* `upgrade` includes a node that is down if it can log in there, because it may repair it. */
static int include_nodes(struct provision *p, struct err *e)
{
    const struct roster *r = &p->lookup.roster;
    const json_t *told = json_object_get(p->run.variables, "skep_roster");
    const char *missing = NULL;

    for (size_t i = 0; i < r->node_count; i++) {
        const struct roster_node *n = &r->nodes[i];
        struct roster_host *h = roster_host_of(r, n);
        int rc = check_successor(p, n, e);

        if (rc < 0)
            return rc;
        /* A manager whose agentd is switched off is down, and may be the only one. */
        if (h != NULL && (p->upgrades || !n->down || h->named || (n->manager && !n->unreachable))) {
            lookup_include(&p->lookup, &p->run, h);
            json_object_set_new(json_object_get(told, "ids"), h->name, json_string(n->id.s));
            continue;
        }
        (void)fprintf(p->lookup.c->out, "  Leaving out %s, %s\n", n->name,
                      roster_emptied_host(r, n) != NULL ? "where Skep is not installed"
                      : n->down                         ? "which is down"
                                                        : "for which there is no login");
        if (n->manager && (n->unreachable || n->down)) {
            json_array_append_new(json_object_get(told, "absent"), json_string(n->id.s));
            missing = n->name;
        }
    }
    if (missing != NULL)
        warn_of_majority(p, missing);
    return 0;
}

/* Returns the exit status. */
static int open_saved_context(struct provision *p)
{
    struct lookup *l = &p->lookup;
    struct err e = { 0 };

    if (strcmp(l->context, CONTEXTS_DEFAULT) == 0)
        return ctl_fail(
            l->c,
            "this command needs a context from 'ctl cluster create' or 'ctl context create'; "
            "without one, %s",
            p->upgrades
                ? "install the package in the order that 'ctl cluster upgrade --dry-run' shows"
                : "use 'ctl swarm join'");
    int rc = lookup_open(l, &e);

    if (rc < 0)
        return ctl_error(l->c, rc, &e);
    json_object_set_new(json_object_get(p->run.variables, "skep_roster"), "keeps",
                        json_boolean(l->keeps));
    rc = lookup_find_nodes(l, &e);
    /* A host whose package was removed returns on request, like one whose managerd is stopped. */
    for (size_t i = 0; i < p->run.host_count; i++) {
        struct roster_host *h = p->run.hosts[i];
        bool is_known = rc < 0 && (h->cached || h->in_context);

        for (size_t k = 0; k < l->roster.node_count; k++)
            is_known |= roster_resembles(h, &l->roster.nodes[k]);
        if (h->has_keys && is_known)
            h->answer = ROSTER_SILENT;
        else if (h->has_keys)
            return ctl_fail(l->c,
                            "%s has a node's keys, but no known address of this cluster; if it is "
                            "a member, install the package there and start its daemons, and "
                            "otherwise move its /var/lib/skep aside",
                            h->name);
    }
    /* The tunnel refuses the managers of another cluster with ERR_PRECONDITION. */
    if (rc < 0)
        return rc != -ERR_PRECONDITION && include_known_hosts(p) ? 0 : lookup_fail(l, &e);
    rc = include_nodes(p, &e);
    return rc < 0 ? ctl_error(l->c, rc, &e) : 0;
}

int provision_forget_hosts(struct ctl *c, const char *context, struct err *e)
{
    const char *folder = NULL;
    int rc = contexts_make_folder(&c->arena, context, &folder, e);

    if (rc < 0)
        return rc;
    const char *list = arena_printf(&c->arena, "%s/" LOOKUP_FILE_HOSTS, folder);
    const char *aside = arena_printf(&c->arena, "%s.former", list);

    (void)unlink(arena_printf(&c->arena, "%s/" LOOKUP_FILE_INVENTORY, folder));
    if (rename(list, aside) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "rename %.150s", list);
    (void)fprintf(c->err,
                  "The list of hosts for 'ctl cluster add' and 'upgrade' was moved to %s. If the "
                  "cluster is the same, rename it to \"" LOOKUP_FILE_HOSTS "\".\n",
                  aside);
    return 0;
}

/* ---- the playbook ---- */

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

/* Sets the role's variables; roles/skep/defaults/main.yml describes them. */
static int set_variables(const struct provision *p, struct err *e)
{
    const struct flags *flags = p->lookup.c->flags;
    json_auto_t *packages = json_array();
    json_t *all = p->run.variables, *joiners = json_array();

    for (size_t i = 0; i < p->run.host_count; i++)
        json_array_append_new(joiners, json_string(p->run.hosts[i]->name));
    json_object_set_new(all, "skep_upgrade", json_boolean(p->upgrades));
    json_object_set_new(all, "skep_roster",
                        json_pack("{sb so s{} s[] ss}", "creates", p->creates, "joiners", joiners,
                                  "ids", "absent", "outcome", FILE_OUTCOME));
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
    return 0;
}

/* Brings the roster up to date with the nodes that the playbook has seen at its end. */
static int take_outcome(struct provision *p, const json_t *outcome, struct err *e)
{
    const json_t *ids = json_object_get(outcome, "ids"), *rows = json_object_get(outcome, "nodes");
    struct roster *r = &p->lookup.roster;
    struct roster_node *nodes = arena_array(r->arena, json_array_size(rows) + 1, sizeof(*nodes));

    if (json_array_size(rows) == 0)
        return err_set(e, ERR_PRECONDITION, "the playbook has named no node in %s/" FILE_OUTCOME,
                       p->lookup.folder);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *id = json_member_text(row, "ID");
        const struct roster_node *former = roster_node(r, id);
        struct roster_node *n = &nodes[i];

        if (!id_valid(id))
            return err_set(e, ERR_PROTO, "the playbook has named a node without an ID");
        *n = former != NULL ? *former : (struct roster_node){ .id = id_from_str(id) };
        n->manager = json_member_text(row, "ManagerStatus")[0] != '\0';
        n->down = strcmp(json_member_text(row, "Status"), "Down") == 0;
        n->ready = strcmp(json_member_text(row, "Status"), "Ready") == 0 &&
                   strcmp(json_member_text(row, "ManagerStatus"), "Unreachable") != 0;
        (void)snprintf(
            n->name, sizeof(n->name), "%s",
            redact_printable(r->arena, json_member_text(row, "Hostname"), sizeof(n->name)));
    }
    r->nodes = nodes;
    r->node_count = json_array_size(rows);
    for (size_t i = 0; i < p->run.host_count; i++) {
        struct roster_host *h = p->run.hosts[i];

        h->node_id = arena_strdup(r->arena, json_member_text(ids, h->name));
        h->answer = h->node_id[0] != '\0' ? ROSTER_MEMBER : ROSTER_IDLE;
    }
    return 0;
}

/* ---- the commands ---- */

static bool was_in_run(const struct provision *p, const struct roster_node *n)
{
    for (size_t i = 0; i < p->run.host_count; i++) {
        if (strcmp(p->run.hosts[i]->node_id, n->id.s) == 0)
            return true;
    }
    return false;
}

/* Returns "" if it is unknown. */
static const char *version_in(const json_t *row)
{
    const char *version = json_member_text(row, "AgentVersion");

    return version[0] != '\0' ? version : json_member_text(row, "ManagerVersion");
}

static bool has_several_versions(const json_t *rows)
{
    const char *known = "";

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const char *version = version_in(json_array_get(rows, i));

        if (known[0] == '\0')
            known = version;
        else if (version[0] != '\0' && strcmp(version, known) != 0)
            return true;
    }
    return false;
}

static void report_missed(const struct provision *p, const struct roster_node *n, const json_t *row)
{
    struct ctl *c = p->lookup.c;
    const char *version = version_in(row);
    const struct roster_host *h = roster_emptied_host(&p->lookup.roster, n);

    (void)fprintf(c->err, "%s was not upgraded, and %s version %s.\n", n->name,
                  h != NULL ? "had" : "has",
                  version[0] != '\0' ? redact_printable(&c->arena, version, ID_CHARS) : "unknown");
    if (h != NULL && h->has_keys)
        (void)fprintf(c->err, "  %s.\n", roster_why_empty(&c->arena, h));
    else if (h != NULL && n->down)
        (void)fprintf(c->err,
                      "  No Skep and no node's keys were found at %s. If the node is lost for "
                      "good, run 'ctl cluster remove %s', and add the host again.\n",
                      h->url, n->id.s);
    else if (n->down)
        (void)fprintf(c->err,
                      "  It is down. Start it and repeat this command, or if it is lost for good, "
                      "run 'ctl cluster remove %s'.\n",
                      n->id.s);
    else
        (void)fprintf(c->err,
                      "%s\n  Name an SSH address of it with 'ctl cluster add USER@HOST', and "
                      "repeat this command.\n",
                      roster_why_missed(&p->lookup.roster, n));
}

/* Returns the exit status. */
static int conclude(const struct provision *p, const json_t *rows)
{
    const struct roster *r = &p->lookup.roster;
    struct ctl *c = p->lookup.c;
    struct strings ailing = { 0 };
    size_t managers = 0, missed = 0;

    for (size_t i = 0; i < r->node_count; i++) {
        const struct roster_node *n = &r->nodes[i];

        managers += n->manager;
        if (was_in_run(p, n))
            continue;
        missed++;
        if (p->upgrades)
            report_missed(p, n, json_array_get(rows, i));
        else if (!n->ready)
            strings_add(&c->arena, &ailing, n->name);
    }
    if (p->upgrades && missed > 0)
        return ctl_fail(c, "Only %zu of %zu hosts were upgraded.", r->node_count - missed,
                        r->node_count);
    if (ailing.count == 0)
        (void)fprintf(c->out, "The cluster is ready (hosts: %zu, managers: %zu).\n", r->node_count,
                      managers);
    else
        (void)fprintf(c->out,
                      "The hosts have joined (hosts: %zu, managers: %zu), but these are not "
                      "ready: %s. 'ctl cluster remove' removes one that is lost for good.\n",
                      r->node_count, managers, strings_join(&c->arena, &ailing, ", "));
    if (!p->upgrades && has_several_versions(rows))
        (void)fprintf(c->err, "Warning: the nodes have different versions of Skep; see 'ctl "
                              "cluster upgrade --dry-run'.\n");
    if (p->creates)
        (void)fprintf(c->out, "The current context is now \"%s\".\n", p->lookup.context);
    return 0;
}

/* An image that was built while the cluster had one host would be lost with that host. The hosts
 * have joined in any case, so a failure is only a warning. */
static int copy_single_images(const struct provision *p, struct err *e)
{
    struct ctl *c = p->lookup.c;
    struct heartbeat beat = { .out = c->out, .step = "Copy the built images" };

    if (p->creates || p->upgrades || p->lookup.roster.guide == NULL)
        return 0;
    heartbeat_start(&beat);
    int rc = lookup_open_client(&p->lookup, e);

    if (rc == 0)
        rc = images_replicate_single(ctl_context(c), c->out, e);
    heartbeat_stop(&beat);
    if (rc < 0 && rc != -ERR_CANCELED)
        rc = err_wrap(e, rc, "repeat this command to give each built image a second copy");
    return ctl_only_warn(c, rc, e);
}

/* Only a successful run changes the cache, so that a mistyped host does not stay in it. */
static int play(struct provision *p)
{
    struct ctl *c = p->lookup.c;
    const char *path = arena_printf(&c->arena, "%s/" FILE_OUTCOME, p->lookup.folder);
    struct err e = { 0 };

    (void)unlink(path);
    int rc = lookup_play(&p->lookup, &p->run, &e);
    json_auto_t *outcome = json_load_file(path, 0, NULL);

    if (rc == 0)
        rc = take_outcome(p, outcome, &e);
    if (rc == 0)
        rc = lookup_save(&p->lookup, &e);
    if (rc == 0 && p->creates)
        rc = contexts_use(&c->arena, p->lookup.context, &e);
    if (rc == 0)
        rc = copy_single_images(p, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : conclude(p, json_object_get(outcome, "nodes"));
}

static int provision(struct ctl *c, bool creates, bool upgrades)
{
    json_auto_t *variables = json_object();
    struct provision p = {
        .lookup = lookup_new(c, creates ? flags_string(c->flags, "name") : ctl_context_name(c)),
        .run.variables = variables,
        .creates = creates,
        .upgrades = upgrades,
    };
    struct err e = { 0 };
    int rc = 0;

    for (int i = 0; rc == 0 && i < flags_arg_count(c->flags); i++)
        rc = lookup_name(&p.lookup, flags_arg(c->flags, i), &e);
    for (size_t i = 0; i < p.lookup.roster.host_count; i++)
        lookup_include(&p.lookup, &p.run, p.lookup.roster.hosts[i]);
    if (rc == 0)
        rc = set_variables(&p, &e);
    if (rc == 0 && creates)
        rc = open_new_context(&p, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    int status = creates ? 0 : open_saved_context(&p);

    return status != 0 ? status : play(&p);
}

static int cluster_create(struct ctl *c)
{
    return provision(c, true, false);
}

static int cluster_add(struct ctl *c)
{
    return provision(c, false, false);
}

int provision_upgrade(struct ctl *c)
{
    return provision(c, false, true);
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
    .details = "Works like 'cluster create'. The other hosts keep their version of Skep, and those that are down are left out. "
               "For a host that is a node already, it only notes the SSH address.",
    OPTIONS(FLAG_PACKAGE),
};
/* clang-format on */
