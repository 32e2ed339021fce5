/* Implements node ls, ps, inspect, update, promote, demote and rm. */
#include "ctl/cmd/node/node.h"

#include <string.h>
#include <strings.h>

#include "common/model/level.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/node/drain.h"
#include "ctl/cmd/node/return.h"
#include "ctl/json/json.h"
#include "ctl/ops/lost_writes.h"
#include "ctl/ops/mirror_notes.h"
#include "ctl/ops/node.h"
#include "ctl/ops/task.h"
#include "ctl/parse/parse.h"
#include "ctl/show/consent.h"
#include "ctl/show/output.h"
#include "ctl/show/pretty.h"

enum { CONFLICT_RETRIES = 5, DEMOTION_POLLS = 40, DEMOTION_POLL_MS = 250 };

/* ---- ls ---- */

static const char *manager_status(struct ctl *c, const Skep__Node *n)
{
    if (n->manager == NULL)
        return "";
    return n->manager->leader ? "Leader"
                              : text_title(&c->arena, text_reachability(n->manager->reachability));
}

/* Returns the lowest feature level of a node's daemons. Ignores a daemon that is absent or has not
 * reported yet. */
static json_int_t node_level(const Skep__Node *n)
{
    uint32_t agent = n->description != NULL && n->description->agent_version[0] != '\0'
                         ? MAX(n->description->feature_level, (uint32_t)LEVEL_1)
                         : 0;
    uint32_t manager = n->manager != NULL ? n->manager->feature_level : 0;

    return agent == 0 || manager == 0 ? MAX(agent, manager) : MIN(agent, manager);
}

/* Lists the addresses of the node's clones that still need an operator's attention. */
static const char *clones_of(struct ctl *c, const Skep__Node *n)
{
    const char *list = "";

    for (size_t i = 1; i < n->n_machines; i++) {
        if (!n->machines[i]->settled)
            list = arena_printf(&c->arena, "%s%s%s", list, list[0] != '\0' ? "," : "",
                                n->machines[i]->address);
    }
    return list;
}

static void warn_of_clones(struct ctl *c, const Skep__Node *n)
{
    const char *clones = clones_of(c, n);

    if (clones[0] == '\0')
        return;
    (void)fprintf(c->err,
                  "\nWARNING: Node %s is the machine at %s. A clone at %s is refused.\n"
                  "Run 'ctl swarm leave --force' on the clone, or choose the machine with "
                  "'ctl node update --keep-machine ADDRESS %s'.\n",
                  n->machines[0]->hostname, n->machines[0]->address, clones, n->id);
}

static void warn_of_verdict(struct ctl *c, const Skep__Node *n)
{
    if (!node_unfit_for_visitors(n))
        return;
    (void)fprintf(c->err, "\nWARNING: Node %s is unfit for %s. %s\n", node_name(n),
                  node_unfit_for_tasks(n) ? "tasks" : "visitors",
                  n->fitness->recovering ? "Its fault has ended, and it returns by itself."
                                         : "'ctl status' says why.");
}

static json_t *node_row(struct ctl *c, const Skep__Node *n, const char *self)
{
    const Skep__EngineDescription *engine = n->description != NULL ? n->description->engine : NULL;
    const Skep__Annotations *a = n->spec->annotations;
    json_t *o = json_object();

    json_object_set_new(o, "ID", json_string(n->id));
    json_object_set_new(o, "Self", json_boolean(strcmp(n->id, self) == 0));
    json_object_set_new(o, "Hostname", json_string(node_name(n)));
    json_object_set_new(o, "Status",
                        json_string(text_title(
                            &c->arena, text_node_state(n->status != NULL ? n->status->state : 0))));
    json_object_set_new(
        o, "Availability",
        json_string(text_title(&c->arena, text_availability(n->spec->availability))));
    json_object_set_new(o, "ManagerStatus", json_string(manager_status(c, n)));
    json_object_set_new(o, "EngineVersion", json_string(engine != NULL ? engine->version : ""));
    json_object_set_new(o, "TLSStatus",
                        json_string(n->certificate_expires_at > c->now_ns ? "Ready" : "Unknown"));
    json_object_set_new(o, "AgentVersion",
                        json_string(n->description != NULL ? n->description->agent_version : ""));
    json_object_set_new(o, "ManagerVersion",
                        json_string(n->manager != NULL ? n->manager->version : ""));
    json_object_set_new(o, "FeatureLevel", json_integer(node_level(n)));
    json_object_set_new(
        o, "DiskFull",
        json_boolean(n->description != NULL && n->description->disk_full[0] != '\0'));
    json_object_set_new(o, "Clones", json_string(clones_of(c, n)));
    json_object_set_new(o, "_Label", a != NULL ? json_map(a->n_labels, a->labels) : json_object());
    return o;
}

static int compare_nodes(const void *a, const void *b)
{
    const Skep__Node *x = (*(Skep__Object *const *)a)->node;
    const Skep__Node *y = (*(Skep__Object *const *)b)->node;
    int order = text_compare_natural(node_name(x), node_name(y));

    return order != 0 ? order : strcmp(x->id, y->id);
}

static int node_ls(struct ctl *c)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    Skep__InfoResponse *info = NULL;
    struct objects list;
    struct err e = { 0 };
    bool none = false;
    json_t *rows;
    int rc = nodes_filter(ctl_context(c), &f, &none, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = manager_info(ctl_context(c), &info, &e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, &f, &list, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (list.count > 1)
        qsort(list.items, list.count, sizeof(*list.items), compare_nodes);
    rows = json_array();
    for (size_t i = 0; i < list.count && !none; i++) {
        if (list.items[i]->node->spec != NULL)
            json_array_append_new(rows, node_row(c, list.items[i]->node, info->node_id));
    }
    int status = output_rows(c, kind_row(SKEP__KIND__KIND_NODE)->listing, rows);
    bool for_people = !flags_given(c->flags, "format") && !flags_bool(c->flags, "quiet");

    for (size_t i = 0; i < list.count && for_people && !none; i++) {
        warn_of_clones(c, list.items[i]->node);
        warn_of_verdict(c, list.items[i]->node);
    }
    return status;
}

/* ---- ps ---- */

static int node_ps(struct ctl *c)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct err e = { 0 };
    int count = flags_arg_count(c->flags);
    int status = 0;
    int rc;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = tasks_filter(ctl_context(c), &f, false, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (int i = 0; i < MAX(count, 1); i++) {
        Skep__Node *n = NULL;

        rc = node_get(ctl_context(c), count > 0 ? flags_arg(c->flags, i) : "self", &n, &e);
        if (rc < 0)
            status = ctl_error(c, rc, &e);
        else
            LIST_ADD(&c->arena, f.n_node_ids, f.node_ids, n->id);
    }
    if (f.n_node_ids == 0)
        return status;
    return tasks_print_matching(c, &f) | status;
}

/* ---- inspect ---- */

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    Skep__Node *n = NULL;
    int rc = node_get(ctl_context(c), ref, &n, e);

    if (rc < 0)
        return rc;
    if (flags_bool(c->flags, "pretty"))
        pretty_node(c, c->out, n);
    else
        json_array_append_new(objects, node_json(ctl_context(c), n));
    return 0;
}

static int node_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}

/* ---- changes ---- */

/* Changes a node's spec. Returns 1 when there is nothing to change, 0, or -ERR_*. */
typedef int node_change_fn(struct ctl *c, Skep__NodeSpec *spec, const void *ctx, struct err *e);

/* Reads, changes and writes; starts over when somebody else wrote in between. */
static int node_change(struct ctl *c, const char *ref, node_change_fn *change, const void *ctx,
                       struct err *e)
{
    for (int attempt = 0;; attempt++) {
        Skep__Node *n = NULL;
        int64_t drain_within_ns = 0;
        int rc = node_get(ctl_context(c), ref, &n, e);

        if (rc < 0)
            return rc;
        if (n->spec->annotations == NULL) {
            n->spec->annotations = MESSAGE_NEW(&c->arena, annotations);
        }
        rc = change(c, n->spec, ctx, e);
        if (rc != 0)
            return rc;
        if (flags_exists(c->flags, "deadline") && flags_given(c->flags, "deadline"))
            drain_within_ns = MAX(flags_duration(c->flags, "deadline"), (int64_t)1);
        rc = node_send_spec(ctl_context(c), n, drain_within_ns, e);
        if (rc != -ERR_CONFLICT || attempt == CONFLICT_RETRIES)
            return rc;
    }
}

/* A plain --wait follows a drain, and has to fail if that was called off. */
static bool activates(const struct ctl *c)
{
    Skep__NodeAvailability asked = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;

    return flags_given(c->flags, "availability") &&
           availability_parse(flags_string(c->flags, "availability"), &asked) &&
           asked == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
}

static int change_as_flags(struct ctl *c, Skep__NodeSpec *spec, const void *ctx, struct err *e)
{
    Skep__Annotations *a = spec->annotations;
    const char *availability = flags_string(c->flags, "availability");
    const char *role = flags_string(c->flags, "role");

    (void)ctx;
    if (flags_given(c->flags, "availability") &&
        !availability_parse(availability, &spec->availability))
        return err_set(e, ERR_INVALID,
                       "invalid availability \"%.40s\", only \"active\", \"pause\" and \"drain\" "
                       "are supported",
                       availability);
    if (spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN &&
        ((node_drain_is_awaited(c) && !activates(c)) || flags_given(c->flags, "deadline")))
        return err_set(e, ERR_INVALID,
                       "--wait and --deadline apply to a drain; add --availability drain");
    if (flags_duration(c->flags, "deadline") < 0)
        return err_set(e, ERR_INVALID, "--deadline must not be negative");
    if (flags_given(c->flags, "role") && !role_parse(role, &spec->desired_role))
        return err_set(e, ERR_INVALID,
                       "invalid role \"%.40s\", only \"worker\" and \"manager\" are supported",
                       role);
    if (flags_given(c->flags, "max-tasks")) {
        if (flags_u64(c->flags, "max-tasks") > UINT32_MAX)
            return err_set(e, ERR_INVALID, "--max-tasks is too large; use 0 for no limit");
        spec->max_tasks = (uint32_t)flags_u64(c->flags, "max-tasks");
    }
    for (size_t i = 0; i < flags_list_count(c->flags, "label-add"); i++) {
        int rc = parse_label(&c->arena, flags_list_at(c->flags, "label-add", i), &a->n_labels,
                             &a->labels, e);

        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < flags_list_count(c->flags, "label-rm"); i++) {
        const char *key = flags_list_at(c->flags, "label-rm", i);

        if (!kv_remove(&a->n_labels, a->labels, key))
            return err_set(e, ERR_INVALID, "key %.80s doesn't exist in node's labels", key);
    }
    return 0;
}

static int write_update(struct ctl *c, const void *ref)
{
    return node_change(c, ref, change_as_flags, NULL, &(struct err){ 0 });
}

static int node_update(struct ctl *c)
{
    struct err e = { 0 };
    int rc = 0;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    if (strcasecmp(flags_string(c->flags, "availability"), "drain") == 0)
        rc = consent_tell_of_mirrors(c, write_update, flags_arg(c->flags, 0), &e);
    if (rc == 0)
        rc = node_change(c, flags_arg(c->flags, 0), change_as_flags, NULL, &e);
    if (rc == 0 && flags_given(c->flags, "keep-machine"))
        rc = node_keep_machine(ctl_context(c), flags_arg(c->flags, 0),
                               flags_string(c->flags, "keep-machine"), &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", flags_arg(c->flags, 0));
    if (!node_drain_is_awaited(c) || flags_bool(c->flags, "dry-run"))
        return 0;
    return activates(c) ? node_return_wait(c, flags_arg(c->flags, 0))
                        : node_drain_wait(c, flags_arg(c->flags, 0));
}

/* Adds the labels of the JSON object ctx that the node lacks. */
static int change_by_labels(struct ctl *c, Skep__NodeSpec *spec, const void *ctx, struct err *e)
{
    Skep__Annotations *a = spec->annotations;
    size_t before = a->n_labels;
    const char *key;
    json_t *value;

    (void)e;
    json_object_foreach((json_t *)(uintptr_t)ctx, key, value)
    {
        if (json_is_string(value) && kv_get(a->n_labels, a->labels, key) == NULL)
            kv_set(&c->arena, &a->n_labels, &a->labels, key, json_string_value(value));
    }
    return a->n_labels == before;
}

int node_add_labels(struct ctl *c, const char *ref, const json_t *labels, struct err *e)
{
    return node_change(c, ref, change_by_labels, labels, e);
}

static int change_role(struct ctl *c, Skep__NodeSpec *spec, const void *ctx, struct err *e)
{
    const Skep__NodeRole *role = ctx;

    (void)c;
    (void)e;
    if (spec->desired_role == *role)
        return 1;
    spec->desired_role = *role;
    return 0;
}

static int promote_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    int rc =
        node_change(c, ref, change_role, &(Skep__NodeRole){ SKEP__NODE_ROLE__ROLE_MANAGER }, e);

    (void)ctx; /* has none */
    if (rc == 1)
        (void)fprintf(c->out, "Node %s is already a manager.\n", ref);
    else if (rc == 0)
        (void)fprintf(c->out, "Node %s promoted to a manager in the swarm.\n", ref);
    return rc;
}

static int node_promote(struct ctl *c)
{
    return ctl_each(c, promote_one, NULL);
}

static int demote_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    int rc = node_change(c, ref, change_role, &(Skep__NodeRole){ SKEP__NODE_ROLE__ROLE_WORKER }, e);

    (void)ctx; /* has none */
    if (rc == 1)
        (void)fprintf(c->out, "Node %s is already a worker.\n", ref);
    else if (rc == 0)
        (void)fprintf(c->out, "Manager %s demoted in the swarm.\n", ref);
    return rc;
}

static int node_demote(struct ctl *c)
{
    return ctl_each(c, demote_one, NULL);
}

static int remove_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    const bool force = flags_bool(c->flags, "force");

    if (lost_writes_of_node(ctl_context(c), ref, force) && !force && user_is_present(c) &&
        !user_confirms(c, "Remove the node?"))
        return err_set(e, ERR_PRECONDITION, "node %.100s was not removed", ref);
    int rc = node_send_remove(ctl_context(c), ref, force, e);

    /* `node demote` returns before Raft has removed the member. */
    for (int i = 0;
         i < DEMOTION_POLLS && rc == -ERR_PRECONDITION && e->reason == REASON(NODE_DEMOTING); i++) {
        *e = (struct err){ 0 };
        rc = client_sleep(ctl_client(c), DEMOTION_POLL_MS, e);
        if (rc == 0)
            rc = node_send_remove(ctl_context(c), ref, force, e);
    }
    *(bool *)ctx |= rc == 0;
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return rc;
}

static int node_rm(struct ctl *c)
{
    bool removed = false;
    int status = ctl_each(c, remove_one, &removed);

    if (removed)
        mirror_notes_of_nodes(ctl_context(c), c->err);
    return status;
}

/* clang-format off */
const struct cmd command_node_ls = {
    .name = "node ls", .alias = "node list", .run = node_ls,
    .summary = "List nodes in the swarm",
    .details = "Filters: id, label (engine label), node.label, membership, name, role.",
    .examples = EXAMPLE("List only the managers", "ctl node ls --filter role=manager"),
    OPTIONS(FLAGS_LS),
};

const struct cmd command_node_ps = {
    .name = "node ps", .run = node_ps, ARGS(0, CMD_ARGS_ANY, "[NODE...]"), .complete = "node",
    .summary = "List tasks running on one or more nodes, defaults to current node",
    .details = "Filters: id, name, desired-state.",
    OPTIONS(FLAGS_PS),
};

const struct cmd command_node_inspect = {
    .name = "node inspect", .run = node_inspect, ARGS(1, CMD_ARGS_ANY, "self|NODE [NODE...]"), .complete = "node",
    .summary = "Display detailed information on one or more nodes",
    .details = OBJECTS,
    OPTIONS(FLAGS_INSPECT),
};

const struct cmd command_node_update = {
    .name = "node update", .run = node_update, ARGS(1, 1, "NODE"), .complete = "node",
    .summary = "Update a node",
    .details = OBJECTS,
    .examples = EXAMPLE("Move the tasks off a node before maintenance", "ctl node update --availability drain --wait m3")
                EXAMPLE("Let it take tasks again", "ctl node update --availability active m3"),
    OPTIONS(STR("availability", 0, NULL, NULL, "Availability of the node (\"active\", \"pause\", \"drain\")", AVAILABILITY),
            OPT("deadline", FLAG_DURATION, NULL, "Give a drain this long to replace tasks, then stop those that are left " NS_UNITS),
            FLAG_EXIT_CODE,
            FLAG_DRY_RUN,
            FLAG_DRY_RUN_FORMAT,
            STR("keep-machine", 0, NULL, NULL, "Address of the machine that is the node when clones claim it too", NULL),
            LIST("label-add", 0, NULL, "Add or update a node label (\"key=value\")", NULL),
            LIST("label-rm", 0, NULL, "Remove a node label if exists", NULL),
            OPT("max-tasks", FLAG_U64, NULL, "Maximum number of tasks on the node (0 = unlimited)"),
            FLAG_PROGRESS,
            FLAG_QUIET,
            STR("role", 0, NULL, NULL, "Role of the node (\"worker\", \"manager\")", "worker|manager"),
            BOOL("wait", 0, "Show the progress of a drain, and return when the node is empty and the moved tasks run; with --availability active, return when the node is ready and projects' members have parted again"),
            OPT("wait-timeout", FLAG_DURATION, NULL, "Stop waiting after this time, exit with 1 " NS_UNITS)),
};

const struct cmd command_node_promote = {
    .name = "node promote", .run = node_promote, ARGS(1, CMD_ARGS_ANY, "NODE [NODE...]"), .complete = "node",
    .summary = "Promote one or more nodes to manager in the swarm",
    .details = "The node gets a manager's certificate; an installed managerd notices and joins the managers.",
};

const struct cmd command_node_demote = {
    .name = "node demote", .run = node_demote, ARGS(1, CMD_ARGS_ANY, "NODE [NODE...]"), .complete = "node",
    .summary = "Demote one or more nodes from manager in the swarm",
};

const struct cmd command_node_rm = {
    .name = "node rm", .alias = "node remove", .run = node_rm,
    ARGS(1, CMD_ARGS_ANY, "NODE [NODE...]"), .complete = "node",
    .summary = "Remove one or more nodes from the swarm, and give up the writes to volumes and mirrors that only they have",
    OPTIONS(BOOL("force", 'f', "Force remove a node from the swarm")),
};
/* clang-format on */
