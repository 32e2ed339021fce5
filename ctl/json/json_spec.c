/* Converts services and their specs to and from Engine API JSON, along their rows. */
#include <string.h>

#include "common/message.h"
#include "common/model/service.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/json/json_rebalance.h"
#include "ctl/model/edit.h"
#include "ctl/model/specs.h"

bool json_spec_is_job(const Skep__ServiceSpec *s)
{
    return service_is_job(s);
}

static Skep__UpdateConfig default_update(void)
{
    Skep__UpdateConfig u = SKEP__UPDATE_CONFIG__INIT;

    u.parallelism = 1;
    u.monitor = SPEC_MONITOR_NS;
    return u;
}

json_t *json_resources(const Skep__Resources *r)
{
    return fields_json(reservation_fields, (const ProtobufCMessage *)r);
}

json_t *json_task_spec(const Skep__TaskSpec *t)
{
    return fields_json(task_spec_fields, &t->base);
}

json_t *json_service_spec(const Skep__ServiceSpec *s)
{
    Skep__UpdateConfig defaults = default_update();
    Skep__ServiceSpec shown = *s;

    if (json_spec_is_job(s)) { /* Docker shows defaults for jobs */
        shown.update = s->update != NULL ? s->update : &defaults;
        shown.rollback = s->rollback != NULL ? s->rollback : &defaults;
    }
    json_t *o = fields_json(service_spec_fields, &shown.base);

    json_set_string(json_object_get(o, "TaskTemplate"), "Runtime", "container");
    return o;
}

int json_read_annotations(struct arena *a, const json_t *o, Skep__Annotations **ret, struct err *e)
{
    *ret = MESSAGE_NEW(a, annotations);
    return fields_read_part(a, o, annotation_fields, &(*ret)->base, e);
}

/* Removes the settings that `service inspect` shows for every job although jobs have none, so that
 * its output can be sent back. */
static void drop_default_update(Skep__UpdateConfig **u)
{
    Skep__UpdateConfig defaults = default_update();

    if (message_equal((const ProtobufCMessage *)*u, &defaults.base))
        *u = NULL;
}

int json_read_service_spec(struct arena *a, const json_t *o, Skep__ServiceSpec *s, struct err *e)
{
    const json_t *task = json_member(o, "TaskTemplate");
    const json_t *runtime = json_member(task, "Runtime");

    if ((json_is_string(runtime) && strcmp(json_string_value(runtime), "") != 0 &&
         strcmp(json_string_value(runtime), "container") != 0) ||
        json_is_object(json_member(task, "PluginSpec")))
        return err_set(e, ERR_UNSUPPORTED, "plugin services are not supported");
    if (!json_is_object(json_member(task, "ContainerSpec")))
        return err_set(e, ERR_INVALID, "mismatched Runtime and *Spec fields");
    int rc = fields_check(o, service_spec_fields, JSON_SPEC_KEYS, e);

    if (rc == 0)
        rc = fields_read_part(a, o, service_spec_fields, &s->base, e);
    if (rc == 0 && json_spec_is_job(s)) {
        drop_default_update(&s->update);
        drop_default_update(&s->rollback);
    }
    return rc;
}

/* Tells whether a virtual IP is in the ingress network, which no spec names. Docker lists that
 * address first. */
static bool is_ingress(const Skep__VirtualIp *v, const Skep__TaskSpec *t)
{
    for (size_t i = 0; t != NULL && i < t->n_networks; i++) {
        if (strcmp(t->networks[i]->target, v->network_id) == 0)
            return false;
    }
    return true;
}

static json_t *endpoint_json(const Skep__Endpoint *e, const Skep__TaskSpec *t)
{
    static const struct field endpoint_fields[] = {
        FIELD("Spec", "spec", .fields = endpoint_spec_fields, .flags = FIELD_ALWAYS),
        FIELD("Ports", "ports", .fields = port_fields),
        { 0 },
    };
    static const Skep__Endpoint none = SKEP__ENDPOINT__INIT;
    json_t *o = json_object();
    json_t *vips = json_array();

    fields_write(o, endpoint_fields, e != NULL ? &e->base : &none.base);
    for (size_t i = 0; e != NULL && i < e->n_virtual_ips; i++) {
        json_t *v = json_object();

        json_set_string(v, "NetworkID", e->virtual_ips[i]->network_id);
        json_set_string(v, "Addr", e->virtual_ips[i]->address);
        (void)json_array_insert_new(
            vips, is_ingress(e->virtual_ips[i], t) ? 0 : json_array_size(vips), v);
    }
    json_set_list(o, "VirtualIPs", vips);
    json_set_string(o, "Error", e != NULL ? e->error : "");
    return o;
}

static json_t *schedule_status_json(const Skep__ScheduleStatus *status)
{
    json_t *o = json_object(), *runs = json_array();

    json_set_time(o, "NextRun", status->next_at);
    json_set_string(o, "Error", status->error);
    for (size_t i = 0; i < status->n_runs; i++) {
        const Skep__ScheduleRun *r = status->runs[i];
        json_t *run = json_object();

        json_set_integer(run, "Number", (int64_t)r->number);
        json_set_string(run, "State", text_run_state(r->state));
        json_set_time(run, "ScheduledAt", r->scheduled_at);
        json_set_time(run, "ScheduledUntil", r->scheduled_until);
        json_set_time(run, "StartedAt", r->started_at);
        json_set_time(run, "EndedAt", r->ended_at);
        json_set_string(run, "TaskID", r->task_id);
        json_set_integer(run, "ExitCode", r->exit_code);
        json_set_string(run, "Error", r->error);
        (void)json_array_append_new(runs, run);
    }
    (void)json_object_set_new(o, "Runs", runs);
    return o;
}

json_t *json_service(const Skep__Service *s)
{
    json_t *o = json_object_head(s->id, s->meta);
    char time[TEXT_TIME_MAX];

    if (s->spec != NULL)
        (void)json_object_set_new(o, "Spec", json_service_spec(s->spec));
    if (s->previous_spec != NULL)
        (void)json_object_set_new(o, "PreviousSpec", json_service_spec(s->previous_spec));
    (void)json_object_set_new(o, "Endpoint",
                              endpoint_json(s->endpoint, s->spec != NULL ? s->spec->task : NULL));
    if (s->update_status != NULL && s->update_status->state != SKEP__UPDATE_STATUS__STATE__NONE) {
        json_t *u = json_object();

        json_set_string(u, "State", text_update_state(s->update_status->state));
        if (s->update_status->started_at != 0)
            json_set_string(u, "StartedAt", text_format_time(time, s->update_status->started_at));
        if (s->update_status->completed_at != 0)
            json_set_string(u, "CompletedAt",
                            text_format_time(time, s->update_status->completed_at));
        json_set_string(u, "Message", s->update_status->message);
        if (s->update_status->awaits_promotion)
            (void)json_object_set_new(u, "AwaitsPromotion", json_true());
        (void)json_object_set_new(o, "UpdateStatus", u);
    }
    if (s->spec != NULL && json_spec_is_job(s->spec)) {
        json_t *job = json_object();
        json_t *iteration = json_object();

        json_set_integer(iteration, "Index", (int64_t)s->job_iteration);
        (void)json_object_set_new(job, "JobIteration", iteration);
        if (s->job_iteration == 0 && s->meta != NULL) /* later runs have no stored time */
            json_set_string(job, "LastExecution", text_format_time(time, s->meta->created_at));
        (void)json_object_set_new(o, "JobStatus", job);
    }
    if (s->rebalance != NULL)
        (void)json_object_set_new(o, "RebalanceStatus", rebalance_status_json(s->rebalance));
    if (s->schedule_status != NULL)
        (void)json_object_set_new(o, "ScheduleStatus", schedule_status_json(s->schedule_status));
    if (s->run_state == SKEP__RUN_STATE__RUN_STOPPED)
        (void)json_object_set_new(o, "Stopped", json_true());
    return o;
}
