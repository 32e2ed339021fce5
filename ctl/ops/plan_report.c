#include "ctl/ops/plan_report.h"

#include <string.h>

#include "ctl/json/json.h"
#include "ctl/model/kinds.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/spec_diff.h"
#include "ctl/ops/version_numbers.h"

enum { SENTENCE_WIDTH = 400 };

#define UPDATE_DEFAULTS "{\"Parallelism\":1,\"Monitor\":5000000000}"
/* A new service is described by what it has beyond this spec. */
#define DEFAULT_SPEC                                                                               \
    "{\"TaskTemplate\":{\"ContainerSpec\":{\"StopGracePeriod\":10000000000},"                      \
    "\"RestartPolicy\":{\"Condition\":\"any\",\"Delay\":5000000000}},"                             \
    "\"Mode\":{\"Replicated\":{\"Replicas\":1}},\"EndpointSpec\":{\"Mode\":\"vip\"},"              \
    "\"UpdateConfig\":" UPDATE_DEFAULTS ",\"RollbackConfig\":" UPDATE_DEFAULTS "}"

struct report {
    struct dry_run *run;
    struct arena *arena;
    json_t *names; /* what to show for ids, and for images that do not exist yet */
    Skep__ServiceSpec defaults;
};

static void set_text(const struct report *r, json_t *o, const char *key, const char *text)
{
    (void)json_object_set_new(o, key,
                              json_string(redact_printable(r->arena, text, SENTENCE_WIDTH)));
}

static void add_name(struct report *r, const char *id, const char *name)
{
    (void)json_object_set_new(r->names, id, json_string(name));
}

static int collect_names(struct report *r, struct err *e)
{
    struct objects networks = { 0 };
    struct object_parts parts;
    int rc = object_list(&r->run->context, SKEP__KIND__KIND_NETWORK, NULL, &networks, e);

    for (size_t i = 0; i < networks.count; i++) {
        if (object_parts(networks.items[i], &parts) && parts.annotations != NULL)
            add_name(r, parts.id, parts.annotations->name);
    }
    for (size_t i = 0; i < r->run->count; i++) {
        const struct dry_write *w = r->run->writes[i];

        if (w->kind == SKEP__KIND__KIND_IMAGE)
            add_name(r, ((const Skep__ImagePutRequest *)w->request)->image->reference,
                     arena_printf(r->arena, "%s (after the %s)", w->name, w->action));
        else if (w->kind == SKEP__KIND__KIND_NETWORK && w->change.new_id[0] != '\0')
            add_name(r, w->change.new_id, w->name);
    }
    return rc;
}

/* ---- objects other than services ---- */

static int add_object(struct report *r, const struct dry_write *w, json_t *list, struct err *e)
{
    struct spec_diff diff = { 0 };

    if (w->kind == SKEP__KIND__KIND_NODE) {
        Skep__Node *node = NULL;
        int rc = node_get(&r->run->context, w->ref, &node, e);

        if (rc < 0)
            return rc;
        diff = spec_diff_node(r->arena, node->spec,
                              ((const Skep__NodeUpdateRequest *)w->request)->spec);
        if (diff.count == 0)
            return 0;
    }
    json_t *o = json_pack("{ssss}", "Kind", kind_row(w->kind)->name, "Action", w->action);

    set_text(r, o, "Name", dry_run_name(r->run, w));
    (void)json_object_set_new(o, "Changes", spec_diff_json(&diff));
    (void)json_array_append_new(list, o);
    return 0;
}

/* ---- services ---- */

static json_t *task_json(const struct report *r, const Skep__PlanTask *t)
{
    json_t *o = json_pack("{sssI}", "Action",
                          t->action == SKEP__PLAN_TASK__ACTION__CREATE    ? "start"
                          : t->action == SKEP__PLAN_TASK__ACTION__REPLACE ? "replace"
                                                                          : "stop",
                          "Slot", (json_int_t)t->slot);

    set_text(r, o, "OldTask", t->old_task_id);
    set_text(r, o, "OldNode", t->old_hostname[0] != '\0' ? t->old_hostname : t->old_node_id);
    set_text(r, o, "Node", t->hostname[0] != '\0' ? t->hostname : t->node_id);
    set_text(r, o, "Waits", t->waits);
    (void)json_object_set_new(o, "OldKeepsRunning", json_boolean(t->old_keeps_running));
    return o;
}

static struct spec_diff changes_of(const struct report *r, const Skep__PlanService *s)
{
    if (s->after == NULL || s->after->spec == NULL)
        return (struct spec_diff){ 0 };
    if (s->before != NULL) {
        version_numbers_add(&r->run->context, s->before->spec, s->after->spec, true, r->names);
        return spec_diff(r->arena, s->before->spec, s->after->spec, r->names);
    }
    struct spec_diff diff = spec_diff(r->arena, &r->defaults, s->after->spec, r->names);
    size_t count = 0;

    for (size_t i = 0; i < diff.count; i++) {
        diff.changes[i].before = NULL;
        if (diff.changes[i].after != NULL && strcmp(diff.changes[i].field, "name") != 0)
            diff.changes[count++] = diff.changes[i];
    }
    diff.count = count;
    return diff;
}

static const char *action_of(const Skep__PlanService *s, const struct spec_diff *diff)
{
    if (s->before == NULL || s->after == NULL)
        return s->before == NULL ? "create" : "remove";
    if (diff->count > 0)
        return "update";
    if (s->before->run_state != s->after->run_state)
        return s->after->run_state == SKEP__RUN_STATE__RUN_ACTIVE ? "start" : "stop";
    return s->created + s->replaced + s->stopped > 0 ? "reschedule" : "none";
}

static json_t *service_json(const struct report *r, const Skep__PlanService *s)
{
    struct spec_diff diff = changes_of(r, s);
    json_t *o = json_object(), *tasks = json_array();

    set_text(r, o, "Name", s->name);
    set_text(r, o, "Action", action_of(s, &diff));
    set_text(r, o, "Summary", diff.count > 0 ? spec_diff_summary(r->arena, &diff) : "");
    (void)json_object_set_new(o, "Changes", spec_diff_json(&diff));
    (void)json_object_set_new(o, "TaskCounts",
                              json_pack("{sIsIsIsIsIsI}", "Start", (json_int_t)s->created,
                                        "Replace", (json_int_t)s->replaced, "Stop",
                                        (json_int_t)s->stopped, "Wait", (json_int_t)s->waiting,
                                        "Keep", (json_int_t)s->kept, "Outdated",
                                        (json_int_t)s->outdated));
    for (size_t i = 0; i < s->n_tasks; i++)
        (void)json_array_append_new(tasks, task_json(r, s->tasks[i]));
    (void)json_object_set_new(o, "Tasks", tasks);
    (void)json_object_set_new(o, "StopsFirst", json_boolean(s->stops_first));
    set_text(r, o, "Note", s->note);
    return o;
}

json_t *plan_report_service(struct arena *a, const Skep__PlanService *s)
{
    return service_json(&(struct report){ .arena = a }, s);
}

/* ---- the whole plan ---- */

static void add_warning(const struct report *r, json_t *list, const char *text)
{
    (void)json_array_append_new(list,
                                json_string(redact_printable(r->arena, text, SENTENCE_WIDTH)));
}

static json_t *move_json(const struct report *r, const Skep__PlanVolumeMove *move)
{
    json_t *o = json_object();

    set_text(r, o, "Name", move->name);
    set_text(r, o, "OldNode", move->source_hostname);
    set_text(r, o, "Node", move->target_hostname);
    (void)json_object_set_new(o, "Size", json_integer((json_int_t)move->size_bytes));
    return o;
}

static int fill(struct report *r, json_t *o, struct err *e)
{
    const Skep__PlanResponse *plan = r->run->plan;
    json_t *warnings = json_object_get(o, "Warnings");
    int rc = 0;

    for (size_t i = 0; i < plan->n_harms; i++)
        add_warning(r, warnings, plan->harms[i]);
    for (size_t i = 0; rc == 0 && i < r->run->count; i++) {
        const struct dry_write *w = r->run->writes[i];

        for (size_t k = 0; k < plan->results[i]->n_warnings; k++)
            add_warning(r, warnings, plan->results[i]->warnings[k]);
        if (w->kind != SKEP__KIND__KIND_SERVICE && w->kind != SKEP__KIND__KIND_NONE &&
            plan->results[i]->changed)
            rc = add_object(r, w, json_object_get(o, "Objects"), e);
    }
    for (size_t i = 0; i < plan->n_services; i++)
        (void)json_array_append_new(json_object_get(o, "Services"),
                                    service_json(r, plan->services[i]));
    for (size_t i = 0; i < plan->n_volume_moves; i++)
        (void)json_array_append_new(json_object_get(o, "VolumeMoves"),
                                    move_json(r, plan->volume_moves[i]));
    if (plan->n_mirror_warnings > 0)
        (void)json_object_set_new(o, "MirrorWarnings", json_array());
    for (size_t i = 0; i < plan->n_mirror_warnings; i++)
        add_warning(r, json_object_get(o, "MirrorWarnings"), plan->mirror_warnings[i]);
    set_text(r, o, "Incomplete", plan->incomplete);
    return rc;
}

int plan_report(struct dry_run *d, json_t **ret, struct err *e)
{
    struct report r = { d, d->context.arena, json_object(), SKEP__SERVICE_SPEC__INIT };
    json_t *defaults = json_loads(DEFAULT_SPEC, 0, NULL);
    json_t *o = json_pack("{sIs[]s[]s[]s[]}", "Version", (json_int_t)d->plan->version, "Objects",
                          "Services", "VolumeMoves", "Warnings");
    int rc = json_read_service_spec(r.arena, defaults, &r.defaults, e);

    if (rc == 0)
        rc = collect_names(&r, e);
    if (rc == 0)
        rc = fill(&r, o, e);
    if (rc == 0)
        *ret = json_incref(o);
    json_decref(o);
    json_decref(defaults);
    json_decref(r.names);
    return rc;
}
