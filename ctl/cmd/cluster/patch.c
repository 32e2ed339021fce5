/* Implements `cluster patch`. The cluster stores whose turn it is, and that host records what it
 * has done in the turn. This command keeps nothing, so any number of runs can share the work, or
 * continue it. */
#include <string.h>

#include "common/clock.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/cli/target.h"
#include "ctl/client/contexts.h"
#include "ctl/cmd/cluster/lookup.h"
#include "ctl/cmd/cluster/patch_rules.h"
#include "ctl/cmd/cluster/playbook.h"
#include "ctl/cmd/service/service.h"
#include "ctl/ops/cluster.h"
#include "ctl/ops/problems.h"
#include "ctl/show/output.h"
#include "ctl/watch/watch.h"

/* A problem takes some seconds to reach the leader's list, and the list must stay clear so long. */
enum { LOOK_MS = 1000, SETTLE_MS = 10 * 1000, SAY_MS = 15 * 1000, TEXT_BYTES_MAX = 1024 };

struct patcher {
    struct ctl *c;
    struct lookup lookup;
    enum patch_tolerance tolerance;  /* until the cluster has first been found well */
    struct strings known;            /* the keys of the faults that were tolerated then */
    struct id turn, node;            /* "" between turns */
    struct strings patched, skipped; /* the IDs of nodes */
    bool is_inherited;               /* the turn is older than this run, so its update may be too */
    bool has_played; /* this run has seen both steps succeed; another may have skipped them */
    bool has_mirrors;
    json_int_t checked_at; /* when the cluster was last found well, in seconds since 1970 */
};

static int read_state(struct context *c, struct patch_state *s, struct err *e)
{
    int rc = volume_view_read(c, &s->view, &s->volumes, e);

    if (rc == 0)
        rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &s->view.services, e);
    return rc < 0 ? rc : problems_get(c, &s->problems, e);
}

static const Skep__PatchTurn *turn_in(const Skep__Cluster *cluster, const struct objects *nodes)
{
    const Skep__PatchTurn *turn = cluster->patch_turn;

    return turn != NULL && objects_node(nodes, turn->node_id) != NULL ? turn : NULL;
}

/* Only the first run tolerates faults. Later ones still stop at those that it has caused. */
static void adopt_turn(struct patcher *p, const Skep__PatchTurn *turn)
{
    p->turn = id_from_str(turn->id);
    p->node = id_from_str(turn->node_id);
    if (p->tolerance == PATCH_TOLERATES_MINOR)
        p->tolerance = PATCH_TOLERATES_NONE;
    for (size_t i = 0; i < turn->n_known_faults; i++)
        strings_add_once(&p->c->arena, &p->known, turn->known_faults[i]);
}

static void note_end_of_turn(struct patcher *p)
{
    if (p->has_played && !p->is_inherited && !strings_has(&p->skipped, p->node.s))
        strings_add_once(&p->c->arena, &p->patched, p->node.s);
    p->turn = p->node = (struct id){ 0 };
    p->is_inherited = p->has_played = false;
}

/* ---- waiting for the cluster ---- */

struct waiter {
    struct patcher *p;
    uint32_t settle_ms;
    uint64_t clear_since_ms, said_ms; /* 0: not yet */
    char obstacle[TEXT_BYTES_MAX];
    bool force_helps;
};

static void note_obstacle(struct waiter *wait, const char *text, uint64_t now_ms)
{
    if (wait->said_ms == 0 || now_ms - wait->said_ms >= SAY_MS) {
        (void)fprintf(wait->p->c->out, "  Waiting, because %s\n", text);
        (void)fflush(wait->p->c->out);
        wait->said_ms = now_ms;
    }
    (void)snprintf(wait->obstacle, sizeof(wait->obstacle), "%s", text);
    wait->clear_since_ms = 0;
}

static int look_at_cluster(struct watch *w, struct context *scratch, struct err *e)
{
    struct waiter *wait = w->ctx;
    struct patcher *p = wait->p;
    struct patch_state s = { .node_id = p->node.s };
    struct strings known = { 0 };
    Skep__Cluster *cluster = NULL;
    int rc = read_state(scratch, &s, e);

    if (rc == 0)
        rc = cluster_get(scratch, &cluster, e);
    wait->force_helps =
        rc == 0 &&
        patch_obstacles(scratch->arena, &s, PATCH_TOLERATES_GRAVE, &(struct strings){ 0 }).count ==
            0;
    if (rc < 0) {
        note_obstacle(wait, "the managers do not answer", client_now_ms(scratch->client));
        return client_is_outage(rc) ? 0 : rc; /* the only manager may be rebooting */
    }
    const Skep__PatchTurn *turn = turn_in(cluster, &s.view.nodes);
    uint64_t now_ms = client_now_ms(scratch->client);

    if (p->node.s[0] != '\0' && objects_node(&s.view.nodes, p->node.s) == NULL) {
        p->turn = p->node = (struct id){ 0 };
        return err_set(e, ERR_NOT_FOUND, "This node has been removed. Repeat the command.");
    }
    /* Another run has ended this turn, or has begun one. */
    w->done = strcmp(turn != NULL ? turn->id : "", p->turn.s) != 0;
    if (w->done && p->turn.s[0] != '\0')
        note_end_of_turn(p);
    else if (w->done)
        adopt_turn(p, turn);
    if (w->done)
        return 0;
    for (size_t i = 0; i < p->known.count; i++)
        strings_add(scratch->arena, &known, p->known.items[i]);
    const struct strings obstacles = patch_obstacles(scratch->arena, &s, p->tolerance, &known);

    if (obstacles.count > 0) {
        note_obstacle(wait, obstacles.items[0], now_ms);
        return 0;
    }
    wait->clear_since_ms = wait->clear_since_ms != 0 ? wait->clear_since_ms : now_ms;
    w->done = now_ms - wait->clear_since_ms >= wait->settle_ms;
    for (size_t i = p->known.count; w->done && i < known.count; i++)
        strings_add(&p->c->arena, &p->known, known.items[i]);
    p->tolerance = w->done ? PATCH_TOLERATES_NONE : p->tolerance;
    p->has_mirrors = s.view.mirrors.count > 0;
    p->checked_at = clock_wall_ns() / TEXT_NS_PER_S;
    return 0;
}

/* Returns when nothing has stood in the way for settle_ms, or when p->turn has changed. */
static int await_cluster(struct patcher *p, uint32_t settle_ms, struct err *e)
{
    struct waiter wait = { .p = p, .settle_ms = settle_ms };
    struct watch w = { .look = look_at_cluster,
                       .ctx = &wait,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = ctl_wait_deadline(p->c) };

    w.deadline_ms += w.deadline_ms != 0 ? settle_ms : 0;
    int rc = watch_run(ctl_context(p->c), &w, e, "the cluster to be well");

    if (rc != WATCH_TIMED_OUT)
        return rc;
    (void)fprintf(p->c->err, "In the way: %s\n", wait.obstacle);
    return err_set(e, ERR_TIMEOUT,
                   "The patching has stopped. See 'ctl status', remove the cause, and repeat this "
                   "command.%s",
                   wait.force_helps ? " To go on in spite of it, add --force." : "");
}

/* ---- a turn ---- */

struct sender {
    struct patcher *p;
    Skep__ClusterUpdateRequest body;
};

/* Both requests may be repeated after an election. */
static int look_at_request(struct watch *w, struct context *scratch, struct err *e)
{
    struct sender *s = w->ctx;
    Skep__Cluster *cluster = NULL;
    int rc = cluster_update(scratch, &s->body, &cluster, e);

    w->done = rc == 0;
    if (rc < 0 || s->body.begin_patch_turn == NULL)
        return rc == -ERR_CONFLICT ? 0 : rc;
    if (cluster->patch_turn == NULL)
        return err_set(e, ERR_UNSUPPORTED,
                       "the managers are too old for this command; run 'ctl cluster upgrade'");
    adopt_turn(s->p, cluster->patch_turn);
    return 0;
}

/* Ends p's turn. Between turns it begins this node's, or adopts that of another run. */
static int send_turn(struct patcher *p, const char *node_id, struct err *e)
{
    struct sender s = { p, SKEP__CLUSTER_UPDATE_REQUEST__INIT };
    struct watch w = { .look = look_at_request, .ctx = &s, .pause_ms = LOOK_MS };
    Skep__PatchTurn turn = SKEP__PATCH_TURN__INIT;

    turn.node_id = arena_strdup(&p->c->arena, node_id);
    turn.known_faults = p->known.items;
    turn.n_known_faults = p->known.count;
    s.body.end_patch_turn = p->turn.s;
    s.body.begin_patch_turn = p->turn.s[0] == '\0' ? &turn : NULL;
    return watch_run(ctl_context(p->c), &w, e, "the managers");
}

/* A host may have been rebooting when it was first visited. */
static int find_host(struct patcher *p, const char *node_id, struct roster_host **ret,
                     struct err *e)
{
    struct roster *r = &p->lookup.roster;
    const struct roster_node *n = roster_node(r, node_id);

    if (n == NULL)
        return err_set(e, ERR_CONFLICT, "a node has joined meanwhile; repeat this command");
    for (size_t i = 0; i < r->host_count && roster_host_of(r, n) == NULL; i++) {
        if (r->hosts[i]->answer == ROSTER_NO_LOGIN)
            r->hosts[i]->answer = ROSTER_UNVISITED;
    }
    int rc = lookup_visit(&p->lookup, e);

    *ret = roster_host_of(r, n);
    if (rc < 0 || *ret != NULL)
        return rc;
    (void)fprintf(p->c->err, "%s\n", roster_why_missed(r, n));
    return err_set(e, ERR_NOT_FOUND,
                   "This machine cannot log in to %s. Name an SSH address of it with 'ctl cluster "
                   "add USER@HOST'.",
                   n->name);
}

/* The inventory has all hosts, because runs with the same context share that file. */
static int play(struct patcher *p, bool reboots, struct err *e)
{
    struct roster *r = &p->lookup.roster;
    struct roster_host *host = NULL;
    int rc = find_host(p, p->node.s, &host, e);

    if (rc < 0)
        return rc;
    json_int_t seconds = flags_duration(p->c->flags, "wait-timeout") / TEXT_NS_PER_S;
    json_auto_t *variables = json_pack(
        "{s{ss ss ss sb sb sb sb sI sI}}", "skep_patch", "host", host->name, "node", p->node.s,
        "turn", p->turn.s, "reboots", reboots, "skips", strings_has(&p->skipped, p->node.s),
        "inherited", p->is_inherited, "mirrors", p->has_mirrors, "seconds",
        seconds > 0 ? seconds : INT32_MAX, "checked_at", p->checked_at);
    struct lookup_run run = { .file = "patch.yml", .variables = variables };

    for (size_t i = 0; i < r->node_count; i++) {
        struct roster_host *h = roster_host_of(r, &r->nodes[i]);

        if (h != NULL)
            lookup_include(&p->lookup, &run, h);
    }
    (void)fflush(p->c->out);
    return lookup_play(&p->lookup, &run, e);
}

/* The cluster must be well before the update, before the reboot, and before the turn ends. */
static int complete_turn(struct patcher *p, struct err *e)
{
    const struct roster_node *n = roster_node(&p->lookup.roster, p->node.s);
    enum { STEP_UPDATE, STEP_REBOOT, STEP_END };
    int rc = 0;

    (void)fprintf(p->c->out, "%s %s\n",
                  p->is_inherited ? "Complete the earlier patching of" : "Patch",
                  n != NULL ? n->name : p->node.s);
    for (int step = strings_has(&p->skipped, p->node.s) ? STEP_REBOOT : STEP_UPDATE;
         rc == 0 && step <= STEP_END; step++) {
        rc = await_cluster(p, step == STEP_UPDATE ? 0 : SETTLE_MS, e);
        if (rc == 0 && p->turn.s[0] == '\0') {
            (void)fprintf(p->c->out, "  Another run has ended this host's turn.\n");
            return 0;
        }
        if (rc == 0)
            rc = step == STEP_END ? send_turn(p, "", e) : play(p, step == STEP_REBOOT, e);
        p->has_played |= rc == 0 && step == STEP_REBOOT;
    }
    if (rc == 0)
        note_end_of_turn(p);
    return rc;
}

/* ---- the command ---- */

static int patch_node(struct patcher *p, const Skep__Node *node, struct err *e)
{
    int rc = 0;

    while (rc == 0 && !strings_has(&p->patched, node->id)) {
        struct roster_host *host = NULL;
        Skep__Node *now = NULL;

        rc = await_cluster(p, 0, e);
        if (rc == 0 && p->turn.s[0] == '\0') {
            /* A turn that nobody can complete would hold up all other hosts. */
            rc = node_get(ctl_context(p->c), node->id, &now, e);
            if (rc == 0 && (!node_is_ready(now) || strings_has(&p->skipped, node->id))) {
                (void)fprintf(p->c->out, "Leaving out %s%s\n",
                              problem_safe(&p->c->arena, node_name(now)),
                              node_is_ready(now) ? "" : ", which is not ready");
                return 0;
            }
            if (rc == 0)
                rc = find_host(p, node->id, &host, e);
            if (rc == 0)
                rc = send_turn(p, node->id, e);
        }
        if (rc == 0)
            rc = complete_turn(p, e);
    }
    return rc;
}

/* The tunnel needs another manager while its own one reboots, and so does the next run. */
static int connect_to_managers(struct lookup *l, struct err *e)
{
    const struct roster *r = &l->roster;
    struct strings urls = { 0 };

    for (size_t i = 0; i < r->node_count; i++) {
        const struct roster_host *h = roster_host_of(r, &r->nodes[i]);

        if (r->nodes[i].manager && roster_is_direct(h))
            strings_add(r->arena, &urls, h->url);
    }
    int rc = lookup_save(l, e);

    if (rc == 0)
        rc = lookup_connect(l, &urls, e);
    return rc < 0 ? rc : lookup_open_client(l, e);
}

static void warn_of_managers(struct ctl *c, const Skep__Cluster *cluster,
                             const struct objects *nodes)
{
    const struct what_if_managers m = what_if_count_managers(nodes, &(struct data_loss){ 0 });

    if (m.total - 1 < m.needed)
        (void)fprintf(c->err, "Warning: with fewer than three managers, the cluster has no leader "
                              "while one of them reboots.\n");
    if (cluster->spec->autolock)
        (void)fprintf(c->err, "Warning: autolock is on, so run 'ctl swarm unlock' on each manager "
                              "after its reboot. The patching waits for that.\n");
}

/* Reads the cluster, and takes up a turn that an earlier run has left. */
static int begin(struct patcher *p, struct patch_state *s, struct err *e)
{
    struct ctl *c = p->c;
    Skep__Cluster *cluster = NULL;
    int rc = read_state(ctl_context(c), s, e);

    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "skip"); i++) {
        Skep__Node *n = NULL;

        rc = node_get(ctl_context(c), flags_list_at(c->flags, "skip", i), &n, e);
        if (rc == 0)
            strings_add_once(&c->arena, &p->skipped, n->id);
    }
    if (rc == 0)
        rc = cluster_get(ctl_context(c), &cluster, e);
    if (rc < 0)
        return rc;
    warn_of_managers(c, cluster, &s->view.nodes);
    p->is_inherited = turn_in(cluster, &s->view.nodes) != NULL;
    if (p->is_inherited) {
        adopt_turn(p, cluster->patch_turn);
        (void)fprintf(c->err, "The patching of %s has begun, so that host comes first.\n",
                      problem_safe(&c->arena, objects_node_name(&s->view.nodes, p->node.s)));
    }
    return 0;
}

static int patch_all(struct patcher *p)
{
    struct ctl *c = p->c;
    struct patch_state s = { .node_id = p->node.s };
    struct objects nodes = { 0 };
    struct err e = { 0 };
    size_t patched = 0;
    int rc = connect_to_managers(&p->lookup, &e);

    if (rc == 0)
        rc = begin(p, &s, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__Node **order = patch_order(&c->arena, &s);

    for (size_t i = 0; rc == 0 && i < s.view.nodes.count; i++)
        rc = patch_node(p, order[i], &e);
    if (rc == 0) /* a node may have joined meanwhile */
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e);
    if (rc < 0) {
        int status = ctl_error(c, rc, &e);
        const struct roster_node *n = roster_node(&p->lookup.roster, p->node.s);

        if (n != NULL)
            (void)fprintf(c->err,
                          "The next run continues with %s. If that host is ready, '--skip %s' "
                          "ends its turn. If it is lost for good, run 'ctl cluster remove %s'.\n",
                          n->name, n->id.s, n->id.s);
        return status;
    }
    (void)fprintf(c->out, "Spread the tasks\n");
    int status = services_rebalance_all(c);

    for (size_t i = 0; i < nodes.count; i++)
        patched += strings_has(&p->patched, nodes.items[i]->node->id);
    if (patched < nodes.count)
        return ctl_fail(c, "Only %zu of %zu hosts were patched.", patched, nodes.count);
    (void)fprintf(c->out, "All hosts are patched (hosts: %zu).\n", patched);
    return status;
}

static int add_row(struct ctl *c, const Skep__Node *n, json_t *rows, struct err *e)
{
    struct arena *a = &c->arena;
    struct what_if w = { .loss = { &n->id, 1, NULL } };
    int rc = what_if_read(ctl_context(c), &w, e);

    if (rc == 0)
        rc = what_if_plan(ctl_context(c), &w, e);
    if (rc < 0)
        return rc;
    json_auto_t *report = what_if_report(a, &w);
    const struct patch_effects effects = patch_effects_of(a, &w, report);
    const json_t *warning = json_array_get(json_object_get(report, "RebootWarnings"), 0);
    bool waits = n->description != NULL && n->description->reboot_needed_since != 0;

    if (warning != NULL)
        (void)fprintf(c->err, "Warning: %s.\n", json_string_value(warning));
    if (w.plan->incomplete[0] != '\0')
        (void)fprintf(c->err, "Warning: the row of %s is incomplete: %s.\n",
                      problem_safe(a, node_name(n)), problem_safe(a, w.plan->incomplete));
    return json_array_append_new(
        rows, json_pack("{ssssssssss}", "Hostname", problem_safe(a, node_name(n)), "ID", n->id,
                        "Reboot", waits ? "needed" : "if an update needs it", "Away",
                        strings_join(a, &effects.away, ", "), "Moving",
                        strings_join(a, &effects.moving, ", ")));
}

static int show_plan(struct patcher *p)
{
    static const struct column columns[] = {
        { "Hostname", "HOSTNAME" },       { "ID", "ID" },         { "Reboot", "REBOOT" },
        { "Away", "AWAY IN THE REBOOT" }, { "Moving", "MOVING" }, { NULL, NULL },
    };
    static const struct listing listing = {
        .columns = columns,
        .table = "{{.Hostname}}\t{{.Reboot}}\t{{.Away}}\t{{.Moving}}",
        .raw = "hostname: {{.Hostname}}\n",
    };
    struct ctl *c = p->c;
    struct patch_state s = { .node_id = p->node.s };
    struct err e = { 0 };
    int rc = begin(p, &s, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__Node **order = patch_order(&c->arena, &s);
    json_auto_t *rows = json_array();

    for (size_t i = 0; rc == 0 && i < s.view.nodes.count; i++)
        rc = strings_has(&p->skipped, order[i]->id) ? 0 : add_row(c, order[i], rows, &e);
    int status = rc < 0 ? ctl_error(c, rc, &e) : output_rows(c, &listing, json_incref(rows));

    (void)fflush(c->out);
    const struct strings obstacles = patch_obstacles(&c->arena, &s, p->tolerance, &p->known);

    for (size_t i = 0; i < obstacles.count; i++)
        (void)fprintf(c->err, "In the way: %s\n", obstacles.items[i]);
    return obstacles.count > 0 ? CMD_EXIT_FAILED : status;
}

static int cluster_patch(struct ctl *c)
{
    struct patcher p = {
        .c = c,
        .lookup = lookup_new(c, ctl_context_name(c)),
        .tolerance = flags_bool(c->flags, "force") ? PATCH_TOLERATES_GRAVE : PATCH_TOLERATES_MINOR,
    };
    struct err e = { 0 };

    if (flags_bool(c->flags, "dry-run"))
        return ctl_client(c) != NULL ? show_plan(&p) : CMD_EXIT_FAILED;
    if (flags_given(c->flags, "format"))
        return ctl_fail(c, "--format needs --dry-run");
    if (strcmp(p.lookup.context, CONTEXTS_DEFAULT) == 0)
        return ctl_fail(c, "this command needs a context from 'ctl cluster create' or 'ctl context "
                           "create'; without one, see \"Patch the hosts\" in the manual");
    int rc = playbook_check(c, &e); /* a turn that cannot be completed would stay open */

    if (rc == 0)
        rc = lookup_open(&p.lookup, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return lookup_find_nodes(&p.lookup, &e) < 0 ? lookup_fail(&p.lookup, &e) : patch_all(&p);
}

/* clang-format off */
const struct cmd command_cluster_patch = {
    .name = "cluster patch", .run = cluster_patch, .own_dry_run = true,
    .summary = "Install the hosts' system updates, and reboot them one at a time",
    .details = "Upgrades the packages of each host over SSH, and reboots the host if that is needed. Before each step it waits until "
               "all managers are reachable, all mirrors have two copies, and the cluster has no critical problem and no new one. "
               "It asks no question, and ends with a rebalancing.\n\n"
               "After a failure or an interruption, repeat the command. Runs at the same time work on the same host.\n\n"
               "A dry run needs no context. It exits with 1 if something stands in the way.",
    .examples = EXAMPLE("See which services a reboot interrupts", "ctl cluster patch --dry-run")
                EXAMPLE("Patch all hosts", "ctl cluster patch"),
    OPTIONS(BOOL("dry-run", 0, "Show the order of the hosts, which services will be away, and what stands in the way"),
            BOOL("force", 'f', "Go on despite the problems that are open now, unless a manager or a mirror's copy is missing"),
            FLAG_FORMAT(""),
            LIST("skip", 0, "node", "Leave this host out, and end its turn if it has begun; the command then exits with 1", "@node"),
            OPT("wait-timeout", FLAG_DURATION, "10m", "Stop if a host is not back, or the cluster is not well, this long after a step; 0 waits for ever")),
};
/* clang-format on */
