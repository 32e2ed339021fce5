#include "ctl/ops/what_if.h"

#include <string.h>

#include "common/model/mirror.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/client/role.h"
#include "ctl/ops/image_loss.h"
#include "ctl/ops/lost_files.h"
#include "ctl/ops/plan_report.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/task.h"

enum { TEXT_WIDTH = 400 };

static const char *const fates[] = {
    [IF_LOST_STAYS] = "stay", [IF_LOST_FOLLOWS] = "failover",      [IF_LOST_UNUSED] = "unused",
    [IF_LOST_WAITS] = "wait", [IF_LOST_LOSES_WRITES] = "failover", [IF_LOST_STARTS_EMPTY] = "fresh",
};

static json_t *text_json(struct arena *a, const char *text)
{
    return json_string(redact_printable(a, text, TEXT_WIDTH));
}

static json_t *names_json(struct arena *a, char *const *names, size_t count)
{
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, text_json(a, names[i]));
    return list;
}

static json_t *nodes_json(struct arena *a, const struct objects *nodes,
                          const struct data_loss *loss)
{
    json_t *list = json_array();

    for (size_t i = 0; i < loss->node_count; i++) {
        const char *id = loss->node_ids[i];
        const Skep__Node *n = objects_node(nodes, id);
        const char *name = n != NULL && node_name(n)[0] != '\0' ? node_name(n) : id;

        (void)json_array_append_new(list, json_pack("{sososb}", "ID", text_json(a, id), "Hostname",
                                                    text_json(a, name), "AlreadyDown",
                                                    n != NULL && node_is_down(n)));
    }
    return list;
}

/* Managers that are unreachable already count as members, but not as remaining. The leader reports
 * no reachability for a manager that is still joining, and has no vote. */
struct what_if_managers what_if_count_managers(const struct objects *nodes,
                                               const struct data_loss *loss)
{
    struct what_if_managers m = { 0 };

    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;

        if (n == NULL || n->manager == NULL ||
            n->manager->reachability == SKEP__REACHABILITY__REACHABILITY_UNKNOWN)
            continue;
        bool lost = data_is_lost(loss, n->id);

        m.total++;
        m.remaining +=
            !lost && n->manager->reachability == SKEP__REACHABILITY__REACHABILITY_REACHABLE;
        m.leader_lost |= lost && n->manager->leader;
    }
    m.needed = m.total / 2 + 1;
    return m;
}

static json_t *managers_json(const struct objects *nodes, const struct data_loss *loss)
{
    const struct what_if_managers m = what_if_count_managers(nodes, loss);

    return json_pack("{sisisisbsb}", "Total", m.total, "Remaining", m.remaining, "Needed", m.needed,
                     "KeepMajority", m.remaining >= m.needed, "LeaderLost", m.leader_lost);
}

static json_t *moment_json(int64_t at_ns, int64_t now_ns)
{
    char text[TEXT_TIME_MAX];
    int64_t age_ns = at_ns > 0 && at_ns < now_ns ? now_ns - at_ns : 0;

    return json_pack("{sssI}", "TakenAt", text_format_time(text, at_ns), "AgeSeconds",
                     (json_int_t)(age_ns / 1000000000));
}

static json_t *volume_json(struct arena *a, const Skep__LostVolume *v, enum data_fate fate,
                           int64_t now_ns)
{
    json_t *standby = json_null();

    if (v->standby_hostname[0] != '\0') {
        standby = moment_json(v->standby_taken_at, now_ns);
        (void)json_object_set_new(standby, "Node", text_json(a, v->standby_hostname));
        (void)json_object_set_new(standby, "Reachable", json_boolean(!v->standby_lost));
    }
    return json_pack("{sososIsosssoso}", "Name", text_json(a, v->name), "Node",
                     text_json(a, v->hostname), "Size", (json_int_t)v->size_bytes, "Services",
                     names_json(a, v->services, v->n_services), "Outcome", fates[fate], "Standby",
                     standby, "Backup",
                     v->backed_up_at != 0 ? moment_json(v->backed_up_at, now_ns) : json_null());
}

/* Volumes that follow their mirror stay within reach, so they are neither listed nor counted. */
static void add_volumes(struct arena *a, const struct what_if *w, json_t *report)
{
    const Skep__PlanLoss *planned = w->loss.planned;
    json_t *list = json_array();

    for (size_t i = 0; i < planned->n_volumes; i++) {
        for (size_t k = 0; k < w->volumes.count; k++) {
            const Skep__Volume *v = w->volumes.items[k]->volume;

            if (!data_row_is_of(&w->loss, i, v))
                continue;
            const struct data_facts d = volume_view_facts(&w->view, v, NULL);
            enum data_fate fate = data_fate_of(&d, &w->loss);
            json_auto_t *row = volume_json(a, planned->volumes[i], fate, planned->now);

            if (d.mirror != NULL)
                (void)json_object_set_new(row, "Mirror",
                                          text_json(a, d.mirror->spec->annotations->name));
            /* The data goes along even if some of its services cannot. */
            if (d.mirror == NULL ||
                planned->volumes[i]->fate != SKEP__LOST_VOLUME__FATE__FAILS_OVER)
                (void)json_array_append(list, row);
            break;
        }
    }
    size_t count = planned->volume_count - planned->n_volumes + json_array_size(list);

    (void)json_object_set_new(report, "VolumeCount", json_integer((json_int_t)count));
    (void)json_object_set_new(report, "Volumes", list);
}

bool what_if_loses_aside(const struct what_if *w, const Skep__VolumeCopy *copy)
{
    return copy->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED && volume_copy_exists(copy) &&
           copy->mirror_id[0] == '\0' && data_is_lost(&w->loss, copy->host->node_id);
}

static void add_aside(struct arena *a, const struct what_if *w, json_t *report)
{
    json_auto_t *list = json_array();

    for (size_t i = 0; i < w->volumes.count; i++) {
        const Skep__Volume *v = w->volumes.items[i]->volume;

        for (Skep__VolumeCopy **c = v->copies; c < v->copies + v->n_copies; c++) {
            if (what_if_loses_aside(w, *c))
                (void)json_array_append_new(
                    list, json_pack("{sososo}", "ID", text_json(a, (*c)->id), "Name",
                                    text_json(a, v->spec->annotations->name), "Node",
                                    text_json(a, (*c)->host->hostname)));
        }
    }
    if (json_array_size(list) > 0)
        (void)json_object_set(report, "SetAside", list);
}

/* A mirror goes on only if its volumes do. */
static json_t *mirror_json(struct arena *a, const struct what_if *w, const struct data_facts *d)
{
    const Skep__MirrorSide *left = data_remaining_side(d, &w->loss);
    enum data_fate fate = data_fate_of(d, &w->loss);

    for (size_t i = 0; fate == IF_LOST_FOLLOWS && i < w->volumes.count; i++) {
        const Skep__Volume *v = w->volumes.items[i]->volume;

        if (strcmp(v->mirror_id, d->mirror->id) != 0 || volume_is_missing(v))
            continue;
        const struct data_facts own = volume_view_facts(&w->view, v, NULL);

        fate = data_fate_of(&own, &w->loss) == fate ? fate : IF_LOST_WAITS;
    }
    bool hindered = left == mirror_standby_side(d->mirror) && d->mirror->obstacle[0] != '\0';

    return json_pack("{sosssoso*}", "Name", text_json(a, d->mirror->spec->annotations->name),
                     "Outcome", fates[fate], "Node",
                     text_json(a, left != NULL ? left->hostname : ""), "Obstacle",
                     hindered ? text_json(a, d->mirror->obstacle) : NULL);
}

enum data_fate what_if_folders(struct arena *a, const struct what_if *w, const Skep__Service *s,
                               const char **ret_paths)
{
    bool runs_there = false;

    for (size_t i = 0; i < w->tasks.count; i++) {
        const Skep__Task *t = w->tasks.items[i]->task;

        runs_there |=
            strcmp(t->service_id, s->id) == 0 && t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING;
    }
    return s->spec != NULL ? data_fate_of_folders(a, s->spec, runs_there, &w->loss, ret_paths)
                           : IF_LOST_STAYS;
}

static json_t *image_json(struct arena *a, const Skep__LostImage *m)
{
    return json_pack("{sososo}", "Name", text_json(a, m->name), "Reference",
                     text_json(a, m->reference), "Services",
                     names_json(a, m->services, m->n_services));
}

/* The managers miss one of theirs before its node is down. */
static bool is_unreachable(const struct objects *nodes, const char *hostname)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;

        if (n != NULL && n->manager != NULL && strcmp(node_name(n), hostname) == 0 &&
            n->manager->reachability == SKEP__REACHABILITY__REACHABILITY_UNREACHABLE)
            return hostname[0] != '\0';
    }
    return false;
}

static json_t *entrances_json(struct arena *a, const struct objects *nodes,
                              const Skep__PlanLoss *loss)
{
    static const char *const outcomes[] = {
        [SKEP__LOST_ENTRANCE__FATE__FAILS] = "fail",
        [SKEP__LOST_ENTRANCE__FATE__DNS_FOLLOWS] = "dns",
        [SKEP__LOST_ENTRANCE__FATE__MOVES] = "move",
        [SKEP__LOST_ENTRANCE__FATE__STRANDED] = "strand",
        [SKEP__LOST_ENTRANCE__FATE__STAYS] = "stay",
    };
    json_t *list = json_array();

    for (size_t i = 0; i < loss->n_entrances; i++) {
        const Skep__LostEntrance *n = loss->entrances[i];
        const char *outcome = outcomes[(size_t)n->fate < ARRAY_LEN(outcomes) ? n->fate : 0];

        (void)json_array_append_new(
            list, json_pack("{sososssosIsbsb}", "Address", text_json(a, n->address), "Node",
                            text_json(a, n->hostname), "Outcome", outcome, "NextNode",
                            text_json(a, n->next_hostname), "TTLSeconds",
                            (json_int_t)n->ttl_seconds, "ByHook", n->by_hook, "NextUnreachable",
                            is_unreachable(nodes, n->next_hostname)));
    }
    return list;
}

int what_if_warn_of_images(struct context *c, const Skep__PlanResponse *plan, json_t *warnings,
                           struct err *e)
{
    struct arena *a = c->arena;
    struct objects services = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    for (size_t i = 0; rc == 0 && i < plan->n_services; i++) {
        const Skep__PlanService *s = plan->services[i];
        const Skep__Service *service = objects_service(&services, s->id);

        if (service == NULL || !service->spec->never_pulls ||
            s->created + s->replaced <= s->waiting)
            continue;
        const char *text =
            arena_printf(a,
                         "%s has the pull policy \"never\", so it fails unless the other nodes "
                         "already have its image; 'ctl image push' and another 'up' bring it",
                         s->name);

        (void)json_array_append_new(warnings, text_json(a, text));
    }
    return rc;
}

/* People also ask before a reboot, and then expect the host's copies to come back. */
static void add_reboot_warnings(struct arena *a, const struct what_if *w, json_t *report)
{
    json_auto_t *warnings = json_array();

    for (size_t i = 0; w->view.mirrors.count > 0 && i < w->view.nodes.count; i++) {
        const Skep__Node *node = w->view.nodes.items[i]->node;
        const Skep__NodeDescription *d = node->description;

        if (!data_is_lost(&w->loss, node->id) || d == NULL || d->mirrors == NULL ||
            d->mirrors->boot_lack[0] == '\0')
            continue;
        const char *text = arena_printf(a, "%s could hold no mirror after a reboot. %s",
                                        d->hostname, d->mirrors->boot_lack);

        (void)json_array_append_new(warnings, text_json(a, text));
    }
    if (json_array_size(warnings) > 0)
        (void)json_object_set(report, "RebootWarnings", warnings);
}

json_t *what_if_report(struct arena *a, const struct what_if *w)
{
    const Skep__PlanLoss *loss = w->loss.planned;
    const struct objects *nodes = &w->view.nodes;
    json_t *services = json_array(), *images = json_array(), *folders = json_array();
    json_auto_t *mirrors = json_array();

    for (size_t i = 0; i < w->plan->n_services; i++)
        (void)json_array_append_new(services, plan_report_service(a, w->plan->services[i]));
    for (size_t i = 0; i < loss->n_images; i++)
        (void)json_array_append_new(images, image_json(a, loss->images[i]));
    for (size_t i = 0; i < w->view.mirrors.count; i++) {
        const struct data_facts d =
            volume_view_facts(&w->view, NULL, w->view.mirrors.items[i]->mirror);

        if (data_loses_copy(&d, &w->loss))
            (void)json_array_append_new(mirrors, mirror_json(a, w, &d));
    }
    for (size_t i = 0; i < w->view.services.count; i++) {
        const Skep__Service *s = w->view.services.items[i]->service;
        const char *paths = "";

        if (what_if_folders(a, w, s, &paths) != IF_LOST_STAYS && paths[0] != '\0')
            (void)json_array_append_new(folders, json_pack("{soso}", "Service",
                                                           text_json(a, service_name(s)), "Paths",
                                                           text_json(a, paths)));
    }
    json_t *report =
        json_pack("{sosososnsnsIsosososo}", "Nodes", nodes_json(a, nodes, &w->loss), "Managers",
                  managers_json(nodes, &w->loss), "Services", services, "VolumeCount", "Volumes",
                  "ImageCount", (json_int_t)loss->image_count, "Images", images, "Incomplete",
                  text_json(a, w->plan->incomplete), "Entrances", entrances_json(a, nodes, loss),
                  "Folders", folders);

    add_volumes(a, w, report);
    add_aside(a, w, report);
    add_reboot_warnings(a, w, report);
    if (json_array_size(mirrors) > 0)
        (void)json_object_set(report, "Mirrors", mirrors);
    return report;
}

int what_if_read(struct context *c, struct what_if *w, struct err *e)
{
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &w->view.services, e);

    if (rc == 0)
        rc = tasks_of_nodes(c, w->loss.node_ids, w->loss.node_count, &w->tasks, e);
    return rc < 0 ? rc : volume_view_read(c, &w->view, &w->volumes, e);
}

int what_if_plan(struct context *c, struct what_if *w, struct err *e)
{
    Skep__PlanRequest body = SKEP__PLAN_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.lost_nodes = (char **)w->loss.node_ids;
    body.n_lost_nodes = w->loss.node_count;
    body.omits_loss = w->for_project && role_is_deployer(c->client);
    body.fills_volumes = w->for_project;
    int rc = context_send(c, METHOD(PLAN), &body.base, &m, e);

    w->plan = (const Skep__PlanResponse *)m;
    w->loss.planned = rc == 0 ? w->plan->loss : NULL;
    if (rc == -ERR_UNSUPPORTED || (rc == 0 && w->loss.planned == NULL))
        return err_set(e, ERR_UNSUPPORTED,
                       "the managers are too old for `node what-if`; upgrade all of them to 0.3.0 "
                       "or later");
    if (rc == 0)
        image_loss_correct_plan(c, &w->view.services, &body, (Skep__PlanResponse *)m);
    return rc;
}

int what_if_ask(struct context *c, const char *const *refs, size_t count, json_t **ret,
                struct err *e)
{
    struct strings ids = { 0 };
    json_auto_t *warnings = json_array();
    json_t *containers = NULL;

    for (size_t i = 0; i < count; i++) {
        Skep__Node *node = NULL;
        int rc = node_get(c, refs[i], &node, e);

        if (rc < 0)
            return rc;
        strings_add_once(c->arena, &ids, node->id);
    }
    struct what_if w = { .loss = { ids.items, ids.count, NULL } };
    int rc = what_if_read(c, &w, e);

    if (rc == 0)
        rc = what_if_plan(c, &w, e);
    if (rc == 0)
        rc = what_if_warn_of_images(c, w.plan, warnings, e);
    if (rc == 0)
        rc = lost_files_ask(c, &w.view.nodes, w.plan, &containers, e);
    if (rc < 0)
        return rc;
    *ret = what_if_report(c->arena, &w);
    (void)json_object_set_new(*ret, "Containers", containers);
    (void)json_object_set(*ret, "ImageWarnings", warnings);
    return 0;
}
