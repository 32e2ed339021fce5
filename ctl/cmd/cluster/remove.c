/* Implements `cluster remove`. The node stays in the cluster until the last step, so that any admin
 * can continue an interrupted removal by repeating the command. */
#include <string.h>

#include "common/model/node.h"
#include "ctl/cli/target.h"
#include "ctl/client/contexts.h"
#include "ctl/cmd/cluster/evacuate.h"
#include "ctl/cmd/cluster/lookup.h"
#include "ctl/cmd/cluster/removal.h"
#include "ctl/ops/node.h"
#include "ctl/watch/watch.h"

#define ROLE(name) SKEP__NODE_ROLE__ROLE_##name

enum { LOOK_MS = 500, VERDICT_MS = 60 * 1000, ROLE_MS = 120 * 1000 };

struct remover {
    struct ctl *c;
    struct lookup lookup;
    struct roster_node *node;
    struct roster_host *host; /* NULL: Skep cannot be uninstalled */
    struct removal_roles roles;
    bool leaves_data;
};

/* ---- waiting for a node ---- */

struct wish {
    struct roster_node *node;
    Skep__NodeRole role;
};

/* `done` is set only when the managers agree, so a call that an election cuts off is repeated. */
static int look_at_role(struct watch *w, struct context *scratch, struct err *e)
{
    const struct wish *wish = w->ctx;
    Skep__Node *n = NULL;
    int rc = node_get(scratch, wish->node->id.s, &n, e);

    if (rc < 0)
        return rc;
    if (n->spec->desired_role != wish->role) {
        n->spec->desired_role = wish->role;
        rc = node_send_spec(scratch, n, 0, e);
        return rc == -ERR_CONFLICT ? 0 : rc;
    }
    w->done = wish->role == ROLE(WORKER)
                  ? n->manager == NULL
                  : n->manager != NULL &&
                        n->manager->reachability == SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    return 0;
}

/* A new manager counts as reachable when it has caught up and votes. A leader that is demoted
 * hands its leadership over first. */
static int set_role(struct ctl *c, struct roster_node *n, Skep__NodeRole role, struct err *e)
{
    struct watch w = { .look = look_at_role,
                       .ctx = &(struct wish){ n, role },
                       .pause_ms = LOOK_MS,
                       .deadline_ms = client_now_ms(c->client) + ROLE_MS };

    if (n->manager != (role == ROLE(MANAGER)))
        (void)fprintf(c->out, "Make %s a %s\n", n->name, n->manager ? "worker" : "manager");
    int rc = watch_run(ctl_context(c), &w, e, "the new role of %s", n->name);

    n->manager = role == ROLE(MANAGER);
    if (rc != WATCH_TIMED_OUT)
        return rc;
    return err_set(e, ERR_TIMEOUT,
                   "%.40s has not become a %s. See journalctl -u skep-managerd there, check that "
                   "all hosts reach the managers at 2377-2378/tcp, and repeat this command",
                   n->name, n->manager ? "manager" : "worker");
}

/* The managers give a silent node some time before they count it as down. */
static int look_at_state(struct watch *w, struct context *scratch, struct err *e)
{
    struct roster_node *node = w->ctx;
    Skep__Node *n = NULL;
    int rc = node_get(scratch, node->id.s, &n, e);

    if (rc < 0)
        return rc;
    node->ready = node_is_ready(n);
    node->down = node_is_down(n);
    w->done = !node_is_disconnected(n);
    return 0;
}

static int await_verdict(struct ctl *c, struct roster_node *n, uint32_t wait_ms, struct err *e)
{
    struct watch w = { .look = look_at_state,
                       .ctx = n,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = client_now_ms(c->client) + wait_ms };
    int rc = watch_run(ctl_context(c), &w, e, "%s to be ready or down", n->name);

    return MIN(rc, 0);
}

static int look_at_removal(struct watch *w, struct context *scratch, struct err *e)
{
    const struct roster_node *n = w->ctx;
    int rc = node_send_remove(scratch, n->id.s, true, e);

    w->done = rc == 0 || rc == -ERR_NOT_FOUND;
    return w->done ? 0 : rc;
}

/* ---- the steps ---- */

/* The node to be removed comes last, and the tunnel moves on when its manager is demoted. */
static int connect_to_others(struct remover *m, struct err *e)
{
    const struct roster *r = &m->lookup.roster;
    struct strings urls = { 0 };

    for (int last = 0; last < 2; last++) {
        for (size_t i = 0; i < r->node_count; i++) {
            const struct roster_node *n = &r->nodes[i];
            const struct roster_host *h = roster_host_of(r, n);

            if (roster_is_direct(h) && (n->manager || n == m->roles.promote) &&
                last == (n == m->node || n == m->roles.demote || n == m->roles.promote))
                strings_add(r->arena, &urls, h->url);
        }
    }
    int rc = lookup_connect(&m->lookup, &urls, e);

    return rc < 0 ? rc : lookup_open_client(&m->lookup, e);
}

/* A manager that is alive stays one until its successor votes. A dead one goes first, because it
 * would count against the majority. */
static int change_managers(struct remover *m, struct err *e)
{
    const struct roster *r = &m->lookup.roster;
    int rc = m->node->down || m->node->unreachable ? set_role(m->c, m->node, ROLE(WORKER), e) : 0;

    /* This also waits for a promotion that an interrupted run has begun. */
    for (size_t i = 0; rc == 0 && i < r->node_count; i++) {
        struct roster_node *n = &r->nodes[i];

        if (n == m->roles.promote ||
            (n != m->node && n != m->roles.demote && n->manager && n->ready && !n->unreachable))
            rc = set_role(m->c, n, ROLE(MANAGER), e);
    }
    if (rc == 0) /* the context must name the new manager before the former ones go */
        rc = lookup_save(&m->lookup, e);
    if (rc == 0 && m->roles.demote != NULL)
        rc = set_role(m->c, m->roles.demote, ROLE(WORKER), e);
    if (rc == 0)
        rc = set_role(m->c, m->node, ROLE(WORKER), e);
    return rc < 0 ? rc : lookup_save(&m->lookup, e);
}

/* The playbook refuses a host that is a node with none of these IDs. It takes them over. */
static int uninstall(struct remover *m, json_t *ids, struct err *e)
{
    json_auto_t *variables = json_pack("{so}", "skep_removed_ids", ids);
    struct lookup_run run = { .file = "remove.yml", .variables = variables };

    lookup_include(&m->lookup, &run, m->host);
    return lookup_play(&m->lookup, &run, e);
}

static int forget_node(struct remover *m, struct err *e)
{
    struct watch w = { .look = look_at_removal, .ctx = m->node, .pause_ms = LOOK_MS };
    struct roster *r = &m->lookup.roster;
    int rc = watch_run(ctl_context(m->c), &w, e, "the removal of %s", m->node->name);

    if (rc < 0)
        return rc;
    const struct roster_node gone = *m->node;

    /* The roster keeps the node behind its end. */
    *m->node = r->nodes[--r->node_count];
    m->node = &r->nodes[r->node_count];
    *m->node = gone;
    for (size_t i = 0; i < r->host_count; i++) {
        if (roster_resembles(r->hosts[i], &gone))
            r->hosts[i]->last_id = m->node->id.s;
    }
    return lookup_save(&m->lookup, e);
}

/* ---- the command ---- */

/* Returns a host that was the node and has this answer now, or NULL. */
static struct roster_host *former_host(const struct remover *m, enum roster_answer answer)
{
    const struct roster *r = &m->lookup.roster;

    for (size_t i = 0; i < r->host_count; i++) {
        if (r->hosts[i]->answer == answer && roster_resembles(r->hosts[i], m->node))
            return r->hosts[i];
    }
    return NULL;
}

/* Returns the exit status. */
static int confirm_loss(struct remover *m)
{
    struct ctl *c = m->c;
    struct err e = { 0 };

    if (m->host == NULL)
        m->host = former_host(m, ROSTER_IDLE);
    else if (m->host->answer == ROSTER_SILENT) /* it could not leave */
        m->host = NULL;
    bool has_aside = false;
    int status = evacuate_tell_loss(c, m->node, &m->leaves_data, &has_aside);
    /* An interrupted removal leaves such a node. */
    bool has_left = !m->node->active && !m->leaves_data && !(has_aside && user_is_present(c)) &&
                    (former_host(m, ROSTER_IDLE) != NULL || former_host(m, ROSTER_EMPTY) != NULL);

    if (status != 0)
        return status;
    if (!has_left && !flags_bool(c->flags, "force") &&
        !user_confirms(c, arena_printf(&c->arena,
                                       "\n%s is %s, so nothing can be moved off it. "
                                       "Remove it for good?",
                                       m->node->name, m->node->down ? "down" : "not ready")))
        return ctl_fail(c, "Nothing was changed. --force removes it without this question.");
    int rc = await_verdict(c, m->node, 1, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    return m->node->ready ? ctl_fail(c, "%s is ready again; repeat this command to move its data",
                                     m->node->name)
                          : 0;
}

/* Returns the exit status. */
static int empty_node(struct remover *m)
{
    if (m->host != NULL || flags_bool(m->c->flags, "force"))
        return evacuate_node(m->c, m->node);
    return ctl_fail(m->c,
                    "%s is ready, but this machine cannot log in there:\n%s\nNothing was changed. "
                    "Name it as USER@HOST, or add --force to remove it and leave Skep installed.",
                    m->node->name, roster_why_missed(&m->lookup.roster, m->node));
}

static void conclude(const struct remover *m)
{
    const struct roster *r = &m->lookup.roster;
    size_t managers = 0;

    for (size_t i = 0; i < r->node_count; i++)
        managers += r->nodes[i].manager;
    (void)fprintf(m->c->out, "%s was removed (hosts: %zu, managers: %zu).\n", m->node->name,
                  r->node_count, managers);
    if (m->host == NULL && former_host(m, ROSTER_EMPTY) == NULL &&
        former_host(m, ROSTER_MEMBER) == NULL)
        (void)fprintf(m->c->out,
                      "Skep is still installed there. When you can log in, 'ctl cluster remove "
                      "USER@HOST' uninstalls it.\n");
    if (m->leaves_data)
        (void)fprintf(m->c->out, "Its data has not moved. 'ctl status' shows the services that "
                                 "wait for it, and how to bring it back.\n");
}

/* Returns the exit status. */
static int remove_node(struct remover *m)
{
    struct ctl *c = m->c;
    struct err e = { 0 };
    int rc = removal_plan_roles(&m->lookup.roster, m->node, &m->roles, &e);

    if (rc == 0)
        rc = connect_to_others(m, &e);
    if (rc == 0)
        rc = await_verdict(c, m->node, VERDICT_MS, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    m->host = roster_host_of(&m->lookup.roster, m->node);
    if (m->roles.demote != NULL)
        (void)fprintf(c->err,
                      "Warning: no worker can replace this manager, so %s becomes a worker too.\n",
                      m->roles.demote->name);
    evacuate_tell_backups(c, m->node, m->host);
    int status = m->node->ready ? empty_node(m) : confirm_loss(m);

    if (status != 0)
        return status;
    rc = change_managers(m, &e);
    /* That may take minutes, in which a mirror or an address may have come back. */
    status = rc == 0 && m->node->ready ? evacuate_verify(c, m->node) : 0;
    if (status != 0)
        return status;
    if (rc == 0 && m->host != NULL)
        rc = uninstall(m, json_pack("[s]", m->node->id.s), &e);
    if (rc == 0)
        rc = forget_node(m, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    conclude(m);
    return evacuate_await_copies(c, m->node);
}

/* Uninstalls Skep from a host whose node is gone, such as a dead one that has come back. Returns
 * the exit status. */
static int remove_stray(struct remover *m, const char *ref)
{
    Skep__Cluster *cluster = NULL;
    struct err e = { 0 };
    int rc = roster_add(&m->lookup.roster, ref, &m->host, &e);

    if (rc < 0 || m->host->answer == ROSTER_NO_LOGIN || m->host->answer == ROSTER_EMPTY)
        return ctl_fail(
            m->c,
            "the cluster has no node \"%.80s\"; it may be removed already. See 'ctl node ls'.",
            ref);
    rc = connect_to_others(m, &e);
    if (rc == 0)
        rc = cluster_get(ctl_context(m->c), &cluster, &e);
    if (rc < 0)
        return ctl_error(m->c, rc, &e);
    json_t *ids = json_array();

    for (size_t i = 0; i < cluster->n_removed_nodes; i++) {
        const char *id = cluster->removed_nodes[i]->node_id;

        if (id_valid(id) && (m->host->node_id[0] == '\0' || strcmp(id, m->host->node_id) == 0))
            (void)json_array_append_new(ids, json_string(id));
    }
    rc = uninstall(m, ids, &e);
    if (rc < 0)
        return ctl_error(m->c, rc, &e);
    (void)fprintf(m->c->out, "%s was no node of the cluster, and Skep is removed from it.\n", ref);
    return 0;
}

static int cluster_remove(struct ctl *c)
{
    struct remover m = { .c = c, .lookup = lookup_new(c, ctl_context_name(c)) };
    const char *ref = flags_arg(c->flags, 0);
    struct err e = { 0 };

    if (strcmp(m.lookup.context, CONTEXTS_DEFAULT) == 0)
        return ctl_fail(c, "this command needs a context from 'ctl cluster create' or 'ctl context "
                           "create'; without one, drain the node and use 'ctl node rm'");
    int rc = strchr(ref, '@') != NULL ? lookup_name(&m.lookup, ref, &e) : 0;

    if (rc == 0)
        rc = lookup_open(&m.lookup, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (lookup_find_nodes(&m.lookup, &e) < 0)
        return lookup_fail(&m.lookup, &e);
    rc = roster_resolve(&m.lookup.roster, ref, &m.node, &e);
    /* What names no node may be an SSH address. */
    if (rc == -ERR_NOT_FOUND && lookup_name(&m.lookup, ref, NULL) == 0) {
        rc = lookup_visit(&m.lookup, &e);
        if (rc == 0)
            rc = roster_resolve(&m.lookup.roster, ref, &m.node, &e);
    }
    if (rc == -ERR_NOT_FOUND)
        return remove_stray(&m, ref);
    return rc < 0 ? ctl_error(c, rc, &e) : remove_node(&m);
}

/* clang-format off */
const struct cmd command_cluster_remove = {
    .name = "cluster remove", .alias = "cluster rm", .run = cluster_remove, ARGS(1, 1, "HOST"), .complete = "node",
    .summary = "Remove a host from the cluster of the current context",
    .details = "HOST is a node's name, ID or address, or [USER@]HOST[:PORT] as for ssh. The command drains the node, moves its "
               "data, and uninstalls Skep. It promotes a worker or demotes another manager if that makes the number of "
               "managers odd. It deletes the node's tasks with their containers, but no named volume and no folder. After an interruption, repeat it.\n\n"
               "For a node that is down, it shows what would be lost, and asks. It refuses the last manager, a manager that "
               "the majority needs, and a node whose tasks or data cannot move.",
    OPTIONS(BOOL("force", 'f', "Ask no question, and go on if the host refuses the login")),
};
/* clang-format on */
