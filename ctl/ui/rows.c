#include "ctl/ui/rows.h"

#include "common/model/compose_rules.h"
#include "common/model/labels.h"
#include "common/model/route.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/model/words.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ui/text.h"

static void set(json_t *row, const char *key, json_t *value)
{
    (void)json_object_set_new_nocheck(row, key, value);
}

static void set_text(json_t *row, const char *key, const char *text)
{
    set(row, key, ui_text(text));
}

static void set_number(json_t *row, const char *key, int64_t number)
{
    set(row, key, json_integer(number));
}

static void set_time(json_t *row, const char *key, int64_t ns)
{
    set_number(row, key, ns / TEXT_NS_PER_MS);
}

static void set_cpus(json_t *row, const char *key, int64_t nano_cpus)
{
    set(row, key, json_real((double)nano_cpus / 1e9));
}

static void set_bool(json_t *row, const char *key, bool value)
{
    set(row, key, json_boolean(value));
}

static json_t *set_list(json_t *row, const char *key)
{
    json_t *list = json_array();

    set(row, key, list);
    return list;
}

static void add_text(json_t *list, const char *text)
{
    if (text[0] != '\0')
        (void)json_array_append_new(list, ui_text(text));
}

static const char *either(const char *first, const char *second)
{
    return first[0] != '\0' ? first : second;
}

/* Stands in for a message that is absent. */
#define OR_EMPTY(message, Type, TYPE)                                                              \
    ((message) != NULL ? *(message) : (Skep__##Type)SKEP__##TYPE##__INIT)

static json_t *named_row(const char *id, const Skep__Annotations *a)
{
    json_t *row = json_object();

    set_text(row, "id", id);
    set_text(row, "name", a != NULL ? a->name : "");
    set_text(row, "stack", labels_get(a, STACK_LABEL, ""));
    return row;
}

json_t *ui_cluster_row(const Skep__Cluster *c)
{
    json_t *row = json_object();

    set_text(row, "id", c->id);
    set_text(row, "name", c->spec->annotations != NULL ? c->spec->annotations->name : "");
    set_time(row, "createdAt", c->meta->created_at);
    set_number(row, "featureLevel", MAX(c->feature_level, 1U));
    set_bool(row, "autolock", c->spec->autolock);
    return row;
}

/* ---- nodes ---- */

static void set_description(json_t *row, const Skep__NodeDescription *d)
{
    const Skep__Resources capacity = OR_EMPTY(d->resources, Resources, RESOURCES);
    json_t *faults = set_list(row, "faults");
    CLEANUP_FREE char *platform =
        d->platform != NULL ? xasprintf("%s/%s", d->platform->os, d->platform->architecture) : NULL;

    set_text(row, "platform", platform);
    set_text(row, "version", d->agent_version);
    set_text(row, "engineVersion", d->engine != NULL ? d->engine->version : "");
    set_cpus(row, "cpus", capacity.nano_cpus);
    set_number(row, "memory", capacity.memory_bytes);
    set_text(row, "diskFull", d->disk_full);
    add_text(faults, either(d->degraded, d->engine_down ? "its engine does not answer" : ""));
    if (d->network == NULL)
        return;
    if (d->degraded[0] == '\0')
        add_text(faults, d->network->error);
    for (size_t i = 0; i < d->network->n_closed_ports; i++)
        add_text(faults, d->network->closed_ports[i]->reason);
}

json_t *ui_node_row(const Skep__Node *n, const struct ui_totals *t)
{
    const Skep__NodeDescription d = OR_EMPTY(n->description, NodeDescription, NODE_DESCRIPTION);
    const Skep__NodeStatus status = OR_EMPTY(n->status, NodeStatus, NODE_STATUS);
    const Skep__Annotations *a = n->spec->annotations;
    json_t *row = json_object(), *labels = json_object();

    set_text(row, "id", n->id);
    set_text(row, "name", either(node_name(n), n->id));
    set_text(row, "state", text_node_state(status.state));
    set_text(row, "message", status.message);
    set_time(row, "since", status.since);
    set_text(row, "availability", text_availability(n->spec->availability));
    set_text(row, "role", text_role(n->role));
    set_bool(row, "leader", n->manager != NULL && n->manager->leader);
    set_text(row, "reachability",
             n->manager != NULL ? text_reachability(n->manager->reachability) : "");
    set_text(row, "address", status.address);
    set_description(row, &d);
    if (node_unfit_for_visitors(n)) {
        set_text(row, "unfitFor", node_unfit_for_tasks(n) ? "tasks" : "visitors");
        set_text(row, "unfitReason", n->fitness->reason);
    }
    set_cpus(row, "reservedCpus", t->nano_cpus);
    set_number(row, "reservedMemory", t->memory_bytes);
    set_number(row, "maxTasks", n->spec->max_tasks);
    set_time(row, "certificateIssuedAt", n->certificate_issued_at);
    set_time(row, "certificateExpiresAt", n->certificate_expires_at);
    set_time(row, "drainDeadline", n->drain_deadline);
    for (size_t i = 0; a != NULL && i < a->n_labels; i++) {
        json_t *key = ui_text(a->labels[i]->key);

        set_text(labels, json_string_value(key), a->labels[i]->value);
        json_decref(key);
    }
    set(row, "labels", labels);
    return row;
}

/* ---- services and tasks ---- */

static void set_mode(json_t *row, const Skep__ServiceSpec *spec)
{
    const char *mode = "global";
    uint64_t replicas = 0;

    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED) {
        mode = "replicated";
        replicas = spec->replicated->replicas;
    } else if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB) {
        mode = "replicated-job";
        replicas = spec->replicated_job->total_completions;
    } else if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB) {
        mode = "global-job";
    }
    set_text(row, "mode", mode);
    set_number(row, "replicas", (int64_t)replicas);
}

static void set_task_spec(json_t *row, const Skep__TaskSpec *task)
{
    const Skep__ResourceRequirements r =
        OR_EMPTY(task->resources, ResourceRequirements, RESOURCE_REQUIREMENTS);
    const Skep__Resources reserved = OR_EMPTY(r.reservations, Resources, RESOURCES);
    const Skep__Resources limits = OR_EMPTY(r.limits, Resources, RESOURCES);
    json_t *networks = set_list(row, "networks");

    set_text(row, "image", task->container != NULL ? task->container->image : "");
    for (size_t i = 0; i < task->n_networks; i++)
        add_text(networks, task->networks[i]->target);
    set_cpus(row, "reservedCpus", reserved.nano_cpus);
    set_number(row, "reservedMemory", reserved.memory_bytes);
    set_cpus(row, "limitCpus", limits.nano_cpus);
    set_number(row, "limitMemory", limits.memory_bytes);
}

static void set_ports(json_t *row, const Skep__Endpoint *endpoint)
{
    json_t *ports = set_list(row, "ports");

    for (size_t i = 0; i < endpoint->n_ports; i++) {
        const Skep__PortConfig *p = endpoint->ports[i];
        json_t *port = json_object();

        set_number(port, "published", p->published_port);
        set_number(port, "target", p->target_port);
        set_text(port, "protocol", text_protocol(p->protocol));
        set_text(port, "mode", text_publish_mode(p->publish_mode));
        (void)json_array_append_new(ports, port);
    }
}

static void set_routes(json_t *row, const Skep__HttpsSpec *https)
{
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *list = set_list(row, "routes");
    struct route *routes = NULL;
    size_t count = routes_of(&a, https, &routes);

    for (size_t i = 0; i < count; i++) {
        const struct route *r = &routes[i];
        json_t *route = json_object();

        set_text(route, "address", arena_printf(&a, "%s%s", r->name, r->path));
        set_text(route, "target",
                 r->redirect != NULL ? r->redirect : arena_printf(&a, "%u", r->port));
        (void)json_array_append_new(list, route);
    }
}

/* Returns the state of the last scheduled run that has ended or begun. */
static const char *last_run(const Skep__ScheduleStatus *s)
{
    for (size_t i = s->n_runs; i-- > 0;) {
        if (s->runs[i]->state != SKEP__SCHEDULE_RUN__STATE__WAITING)
            return text_run_state(s->runs[i]->state);
    }
    return "";
}

json_t *ui_service_row(const Skep__Service *s, const struct verdict *v)
{
    const Skep__UpdateStatus update = OR_EMPTY(s->update_status, UpdateStatus, UPDATE_STATUS);
    const Skep__ScheduleStatus runs = OR_EMPTY(s->schedule_status, ScheduleStatus, SCHEDULE_STATUS);
    const Skep__Endpoint endpoint = OR_EMPTY(s->endpoint, Endpoint, ENDPOINT);
    json_t *row = named_row(s->id, s->spec->annotations);

    set_mode(row, s->spec);
    set_task_spec(row, s->spec->task);
    set_ports(row, &endpoint);
    set_routes(row, s->spec->https);
    set_number(row, "wanted", (int64_t)v->desired);
    set_number(row, "running", (int64_t)v->running);
    set_number(row, "completed", (int64_t)v->completed);
    set_number(row, "finished", (int64_t)v->replicas_completed);
    set_text(row, "state", verdict_state_name(v->state));
    set_text(row, "cause", v->cause.text);
    set_number(row, "specVersion", (int64_t)s->meta->spec_version);
    set_text(row, "updateState", text_update_state(update.state));
    set_text(row, "updateMessage", update.message);
    set_time(row, "updateStartedAt", update.started_at);
    set_time(row, "updateCompletedAt", update.completed_at);
    set_text(row, "canary",
             update.awaits_promotion ? "waiting"
             : update.canary_pending ? "pending"
                                     : "");
    set_bool(row, "canRollBack", s->previous_spec != NULL);
    set_bool(row, "stopped", s->run_state == SKEP__RUN_STATE__RUN_STOPPED);
    set_text(row, "schedule", s->spec->schedule != NULL ? s->spec->schedule->expression : "");
    set_time(row, "nextRunAt", runs.next_at);
    set_text(row, "lastRun", last_run(&runs));
    set_text(row, "error", either(endpoint.error, runs.error));
    set_time(row, "createdAt", s->meta->created_at);
    set_time(row, "updatedAt", s->meta->updated_at);
    return row;
}

json_t *ui_task_row(const Skep__Task *t, bool outdated)
{
    const Skep__TaskStatus *s = t->status;
    bool unready = s->unready && s->state == SKEP__TASK_STATE__TASK_RUNNING;
    const char *error = either(s->error, unready ? s->ready_failure : "");
    uint64_t restarts = t->restarts + s->local_restarts;
    json_t *row = json_object();

    set_text(row, "id", t->id);
    set_text(row, "service", t->service_id);
    set_text(row, "node", t->node_id);
    set_number(row, "slot", (int64_t)t->slot);
    set_text(row, "state", text_task_state(s->state));
    set_text(row, "desired", text_task_state(t->desired_state));
    set_time(row, "since", s->timestamp != 0 ? s->timestamp : t->meta->created_at);
    if (task_has_ended(t))
        set_bool(row, "ended", true);
    if (task_failed(t))
        set_bool(row, "failed", true);
    if (!task_is_wanted(t))
        set_bool(row, "unwanted", true);
    if (unready)
        set_bool(row, "unready", true);
    if (outdated)
        set_bool(row, "outdated", true);
    if (error[0] != '\0')
        set_text(row, "error", error);
    if (s->container != NULL && s->container->exit_code != 0)
        set_number(row, "exitCode", s->container->exit_code);
    if (restarts > 0)
        set_number(row, "restarts", (int64_t)restarts);
    return row;
}

/* ---- networks and volumes ---- */

json_t *ui_network_row(const Skep__Network *n)
{
    const Skep__Driver driver = OR_EMPTY(n->spec->driver, Driver, DRIVER);
    json_t *row = named_row(n->id, n->spec->annotations);
    json_t *subnets = set_list(row, "subnets");

    for (size_t i = 0; i < n->n_ipam; i++)
        add_text(subnets, n->ipam[i]->subnet);
    set_text(row, "driver", either(driver.name, "overlay"));
    set_bool(row, "ingress", n->spec->ingress);
    set_bool(row, "internal", n->spec->internal);
    set_bool(row, "attachable", n->spec->attachable);
    set_bool(row, "encrypted", n->key_epoch != 0);
    set_number(row, "mtu", n->mtu);
    set_number(row, "fullness", n->fullness_percent);
    set_text(row, "error", n->error);
    set_text(row, "warning", n->warning);
    set_time(row, "createdAt", n->meta->created_at);
    return row;
}

static const char *host_name(const Skep__VolumeHost *host)
{
    return host != NULL ? either(host->hostname, host->node_id) : "";
}

static void set_move(json_t *row, const Skep__Volume *v)
{
    static const char *const phases[] = { "copying", "stopping", "syncing", "activating" };
    const Skep__VolumeOperation *o = volume_moving(v);
    bool moves = o != NULL && (size_t)o->phase < ARRAY_LEN(phases);

    set_text(row, "move",
             !moves                                          ? ""
             : o->type == SKEP__VOLUME_OPERATION__TYPE__MOVE ? "move"
                                                             : "failover");
    set_text(row, "movePhase", moves ? phases[o->phase] : "");
    set_text(row, "moveTo", moves ? host_name(o->target) : "");
}

json_t *ui_volume_row(const struct data_facts *d)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const Skep__Volume *v = d->volume;
    json_t *row = named_row(v->id, v->spec->annotations);
    json_t *services = set_list(row, "services");
    const Skep__VolumeCopy *standby = volume_standby(v);
    struct strings names = { 0 };

    for (size_t i = 0; i < v->n_claims; i++)
        strings_add_once(&scratch, &names, v->claims[i]->service);
    for (size_t i = 0; i < names.count; i++)
        add_text(services, names.items[i]);
    set_text(row, "state", data_state_str(data_state_of(d)));
    set_bool(row, "mounted", d->mounted);
    set_bool(row, "standbyReachable", data_has_standby(d));
    set_text(row, "holder", v->holder->node_id);
    set_text(row, "holderName", host_name(v->holder));
    set_number(row, "size", (int64_t)v->size_bytes);
    set_time(row, "backedUpAt", v->backed_up_at);
    set_bool(row, "missing", volume_is_missing(v) && !v->released);
    set_text(row, "standby", standby != NULL ? host_name(standby->host) : "");
    set_text(row, "standbyId", standby != NULL ? standby->id : "");
    set_time(row, "standbyAt", standby != NULL ? standby->taken_at : 0);
    set_text(row, "standbyError", v->standby_error);
    set_move(row, v);
    if (d->mirror != NULL)
        set(row, "mirror",
            json_pack("{sssbss}", "id", d->mirror->id, "safe",
                      data_protection_of(d) == PROTECTION_MIRROR, "state",
                      mirror_view_state_of(&scratch, d).brief));
    return row;
}
