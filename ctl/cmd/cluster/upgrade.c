/* Implements `cluster upgrade --dry-run`: prints the order in which the hosts get a new package,
 * and what blocks the upgrade. Managers come first, one by one, the leader last; then the other
 * hosts in batches of a tenth. The playbook (deploy/ansible) follows this plan. */
#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cluster/provision.h"
#include "ctl/show/output.h"

enum {
    BATCHES = 10,      /* batches of workers */
    BEHIND_MAX = 1000, /* Raft entries: a manager that lacks more is catching up */
    BACKUP_AGE_S_MAX = 24 * 3600,
};

static const struct column columns[] = {
    { "Step", "STEP" },       { "Hostname", "HOSTNAME" }, { "ID", "ID" }, { "Role", "ROLE" },
    { "Version", "VERSION" }, { "Note", "NOTE" },         { NULL, NULL },
};

static const struct listing listing = {
    .columns = columns,
    .table = "{{.Step}}\t{{.Hostname}}\t{{.Role}}\t{{.Version}}\t{{.Note}}",
    .raw = "step: {{.Step}}\nhostname: {{.Hostname}}\n",
};

/* ---- the order ---- */

static int rank(const Skep__Node *n)
{
    return n->manager == NULL ? 2 : n->manager->leader;
}

static int compare(const void *a, const void *b)
{
    const Skep__Node *x = (*(Skep__Object *const *)a)->node;
    const Skep__Node *y = (*(Skep__Object *const *)b)->node;

    return rank(x) != rank(y) ? rank(x) - rank(y)
                              : text_compare_natural(node_name(x), node_name(y));
}

/* Returns a host's version, or both daemons' versions if they differ. Both come from one package,
 * so a difference means that a daemon was not restarted after an upgrade. */
static const char *versions(struct arena *a, const Skep__Node *n)
{
    const char *agent = n->description != NULL ? n->description->agent_version : "";
    const char *manager = n->manager != NULL ? n->manager->version : "";

    if (agent[0] == '\0' || manager[0] == '\0' || strcmp(agent, manager) == 0)
        return manager[0] != '\0' ? manager : agent;
    return arena_printf(a, "%s, agentd %s", manager, agent);
}

static const char *note(const Skep__Node *n)
{
    if (n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_DOWN)
        return "down: upgrade it before it comes back, or right after";
    if (n->manager != NULL && n->manager->leader)
        return "leads: hands leadership over when it stops";
    return "";
}

static json_t *steps(struct ctl *c, const struct objects *nodes)
{
    json_t *rows = json_array();
    size_t managers = 0;

    for (size_t i = 0; i < nodes->count; i++)
        managers += nodes->items[i]->node->manager != NULL;
    size_t batch = (nodes->count - managers + BATCHES - 1) / BATCHES;
    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;
        size_t step = i < managers ? i : managers + (i - managers) / batch;

        json_array_append_new(rows, json_pack("{sIssssssssss}", "Step", (json_int_t)step + 1,
                                              "Hostname", node_name(n), "ID", n->id, "Role",
                                              n->manager != NULL ? "manager" : "worker", "Version",
                                              versions(&c->arena, n), "Note", note(n)));
    }
    return rows;
}

/* ---- what stands in the way ---- */

static bool in_the_way(struct ctl *c, const char *what)
{
    (void)fprintf(c->err, "In the way: %s\n", what);
    return true;
}

/* Tells whether the leader, which serves the reads, reaches a manager. Followers do not hear one
 * another. */
static bool is_reachable(const struct objects *nodes, const char *id)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;

        if (strcmp(n->id, id) == 0)
            return n->manager != NULL &&
                   n->manager->reachability == SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    }
    return false;
}

/* Reports when the other managers would lack a majority while one manager restarts. */
static bool majority_at_risk(struct ctl *c, const Skep__InfoResponse *info,
                             const struct objects *nodes)
{
    size_t voters = 0, reached = 0;
    const char *missing = "";

    for (size_t i = 0; i < info->n_members; i++) {
        const Skep__ManagerInfo *m = info->members[i];
        bool well = is_reachable(nodes, m->node_id) && m->entries_behind <= BEHIND_MAX;

        voters += m->voter;
        reached += m->voter && well;
        if (m->voter && !well)
            missing = m->hostname[0] != '\0' ? m->hostname : m->address;
    }
    if (voters < 3 || reached > voters / 2 + 1 || reached == voters)
        return false; /* no risk, or unavoidable with one or two managers */
    return in_the_way(
        c, arena_printf(&c->arena,
                        "manager %s is missing or behind: while another one restarts there is "
                        "no majority; bring it back or demote it first",
                        missing));
}

/* Returns a metric's value; -1 when the manager does not report it. */
static double figure(const char *text, const char *name)
{
    size_t size = strlen(name);

    for (const char *line = text; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (strncmp(line, name, size) == 0 && line[size] == ' ')
            return strtod(line + size, NULL);
    }
    return -1;
}

/* Fetches metrics directly from a manager: no other host knows the state of its disk. */
static int ask_figures(struct ctl *c, const char *address, const char **ret, struct err *e)
{
    struct client_options o = client_options_of(c->client);
    struct client_request r = { .method = METHOD(METRICS) };

    if (c->tunnel == NULL)
        o.host = address;
    struct client *client = client_open(&o, e);
    ProtobufCMessage *m = NULL;

    if (client == NULL)
        return -e->code;
    int rc = client_call(client, &r, &c->arena, &m, e);
    client_close(client);
    if (rc == 0)
        *ret = ((const Skep__MetricsResponse *)m)->text;
    return rc;
}

static bool disk_or_backup_missing(struct ctl *c, const Skep__InfoResponse *info)
{
    double backup = -1;
    bool bad = false;

    for (size_t i = 0; i < info->n_members; i++) {
        const Skep__ManagerInfo *m = info->members[i];
        const char *text = "";
        struct err e = { 0 };

        if (m->address[0] == '\0')
            continue;
        /* SSH leads to one manager, and this machine has no certificate for the others. */
        if (c->tunnel != NULL && strcmp(m->node_id, info->node_id) != 0) {
            (void)fprintf(c->err,
                          "The disk and the backups of manager %s are not checked over SSH.\n",
                          m->hostname);
            continue;
        }
        if (ask_figures(c, m->address, &text, &e) < 0)
            bad = in_the_way(c, arena_printf(&c->arena, "manager %s does not answer: %s",
                                             m->hostname, e.message));
        if (figure(text, "skep_log_short_of_space") > 0)
            bad =
                in_the_way(c, arena_printf(&c->arena, "the disk of manager %s is full: make space",
                                           m->hostname));
        backup = MAX(backup, figure(text, "skep_backup_timestamp_seconds"));
    }
    if (backup >= 0 && (double)c->now_ns / 1e9 - backup > BACKUP_AGE_S_MAX)
        bad = in_the_way(c, "no backup of the last 24 hours: ctl backup export-state FILE");
    return bad;
}

static bool cannot_go_on(struct ctl *c, const Skep__InfoResponse *info, const struct objects *nodes)
{
    bool bad = majority_at_risk(c, info, nodes);

    if (!info->quorum)
        bad = in_the_way(c, "there is no majority of managers now: see ctl info");
    if (info->root_rotation != NULL)
        bad = in_the_way(c, "the root CA is being replaced: let that end first (ctl info)");
    return disk_or_backup_missing(c, info) || bad;
}

static int cluster_upgrade(struct ctl *c)
{
    Skep__InfoResponse *info = NULL;
    struct objects nodes;
    struct err e = { 0 };

    if (!flags_bool(c->flags, "dry-run"))
        return provision_upgrade(c);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = manager_info(ctl_context(c), &info, &e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (nodes.count > 1)
        qsort(nodes.items, nodes.count, sizeof(*nodes.items), compare);
    int status = output_rows(c, &listing, steps(c, &nodes));
    return status == 0 && cannot_go_on(c, info, &nodes) ? CMD_EXIT_FAILED : status;
}

/* clang-format off */
const struct cmd command_cluster_upgrade = {
    .name = "cluster upgrade", .run = cluster_upgrade, .own_dry_run = true,
    .summary = "Upgrade the cluster's hosts, or show how to",
    .details = "Installs the version of this ctl, or --package, on all nodes of the current context's cluster. "
               "Their daemons restart one host at a time. If a host is down or refuses the login, the command upgrades the "
               "others, names it, and exits with 1.\n\n"
               "With --dry-run it changes nothing, and needs no context. "
               "Hosts with the same step may be upgraded together. Containers go on meanwhile, and old and new "
               "versions work together for as long as it takes. Exits with 1 when something stands in the way, and "
               "names it. The package restarts the daemons itself. New features that the whole cluster must know are "
               "there when the last manager runs the new version (ctl info shows the feature level); until then every "
               "host can go one version back.",
    OPTIONS(BOOL("dry-run", 0, "Show the order in which hosts get the new package, and what stands in the way"),
            FLAG_FORMAT(""),
            FLAG_PACKAGE,
            HIDDEN("plan", FLAG_BOOL)),
};
/* clang-format on */
