/* Converts services and their specs to and from Engine API JSON, with one table for both
 * directions. */
#include <string.h>

#include "common/mem.h"
#include "common/message.h"
#include "common/text.h"
#include "ctl/json/fields.h"
#include "ctl/json/json.h"
#include "ctl/parse/parse.h"

void json_set_string(json_t *o, const char *key, const char *value)
{
    if (value[0] != '\0')
        (void)json_object_set_new(o, key, json_string(value));
}

void json_set_integer(json_t *o, const char *key, int64_t value)
{
    if (value != 0)
        (void)json_object_set_new(o, key, json_integer(value));
}

void json_set_true(json_t *o, const char *key, bool value)
{
    if (value)
        (void)json_object_set_new(o, key, json_true());
}

void json_set_strings(json_t *o, const char *key, size_t count, char *const *items)
{
    json_t *list;

    if (count == 0)
        return;
    list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_string(items[i]));
    (void)json_object_set_new(o, key, list);
}

json_t *json_map(size_t count, Skep__KeyValue *const *items)
{
    json_t *map = json_object();

    for (size_t i = 0; i < count; i++)
        (void)json_object_set_new(map, items[i]->key, json_string(items[i]->value));
    return map;
}

void json_set_map(json_t *o, const char *key, size_t count, Skep__KeyValue *const *items)
{
    if (count > 0)
        (void)json_object_set_new(o, key, json_map(count, items));
}

/* Takes list; leaves an empty one out. */
void json_set_list(json_t *o, const char *key, json_t *list)
{
    if (json_array_size(list) > 0)
        (void)json_object_set(o, key, list);
    json_decref(list);
}

static json_t *mode_json(const Skep__ServiceSpec *s)
{
    switch (s->mode_case) {
    case SKEP__SERVICE_SPEC__MODE_GLOBAL:
        return json_pack("{s{}}", "Global");
    case SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB:
        return json_pack("{s{sIsI}}", "ReplicatedJob", "MaxConcurrent",
                         (json_int_t)s->replicated_job->max_concurrent, "TotalCompletions",
                         (json_int_t)s->replicated_job->total_completions);
    case SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB:
        return json_pack("{s{}}", "GlobalJob");
    case SKEP__SERVICE_SPEC__MODE_REPLICATED:
        return json_pack("{s{sI}}", "Replicated", "Replicas", (json_int_t)s->replicated->replicas);
    case SKEP__SERVICE_SPEC__MODE__NOT_SET:
    case _SKEP__SERVICE_SPEC__MODE__CASE_IS_INT_SIZE:
        break;
    }
    return json_object();
}

static int read_counts(const json_t *o, const char *key, uint64_t *ret, struct err *e)
{
    const json_t *value = json_member(o, key);

    if (value == NULL || json_is_null(value))
        return 0;
    if (!json_is_integer(value) || json_integer_value(value) < 0)
        return err_set(e, ERR_INVALID, "%s is not zero or more", key);
    *ret = (uint64_t)json_integer_value(value);
    return 0;
}

/* Parses the service mode. Go clients send every mode, with null for all but the chosen one. */
static int read_mode(struct arena *a, const json_t *o, Skep__ServiceSpec *s, struct err *e)
{
    const json_t *replicated = json_member(o, "Replicated");
    const json_t *job = json_member(o, "ReplicatedJob");
    int rc;

    if (json_is_object(json_member(o, "Global"))) {
        s->global = ARENA_NEW(a, Skep__GlobalMode);
        skep__global_mode__init(s->global);
        s->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
    } else if (json_is_object(json_member(o, "GlobalJob"))) {
        s->global_job = ARENA_NEW(a, Skep__GlobalJobMode);
        skep__global_job_mode__init(s->global_job);
        s->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
    } else if (json_is_object(job)) {
        s->replicated_job = ARENA_NEW(a, Skep__ReplicatedJobMode);
        skep__replicated_job_mode__init(s->replicated_job);
        s->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB;
        rc = read_counts(job, "MaxConcurrent", &s->replicated_job->max_concurrent, e);
        s->replicated_job->total_completions = MAX(s->replicated_job->max_concurrent, 1);
        return rc < 0
                   ? rc
                   : read_counts(job, "TotalCompletions", &s->replicated_job->total_completions, e);
    } else if (json_is_object(replicated)) {
        s->replicated = ARENA_NEW(a, Skep__ReplicatedMode);
        skep__replicated_mode__init(s->replicated);
        s->replicated->replicas = 1;
        s->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
        return read_counts(replicated, "Replicas", &s->replicated->replicas, e);
    }
    return 0;
}

static void write_ratio(json_t *o, const char *key, const ProtobufCMessage *m)
{
    uint32_t ppm = ((const Skep__UpdateConfig *)m)->max_failure_ratio_ppm;

    (void)json_object_set_new(
        o, key, ppm % 1000000 == 0 ? json_integer(ppm / 1000000) : json_real((double)ppm / 1e6));
}

static int read_ratio(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    double ratio = json_number_value(value);

    (void)a;
    if (!json_is_number(value) || ratio < 0 || ratio > 1)
        return err_set(e, ERR_INVALID, "is not between 0 and 1");
    ((Skep__UpdateConfig *)m)->max_failure_ratio_ppm = (uint32_t)(ratio * 1e6 + 0.5);
    return 0;
}

static const struct field update_fields[] = {
    FIELD("Parallelism", "parallelism", .flags = FIELD_ALWAYS),
    FIELD("Delay", "delay"),
    FIELD("FailureAction", "failure_action", .words = words_failure_actions),
    FIELD("Monitor", "monitor"),
    FIELD("MaxFailureRatio", NULL, .write = write_ratio, .read = read_ratio),
    FIELD("Order", "order", .words = words_orders),
    { 0 },
};

static const struct field port_fields[] = {
    FIELD("Name", "name"),
    FIELD("Protocol", "protocol", .words = words_protocols),
    FIELD("TargetPort", "target_port"),
    FIELD("PublishedPort", "published_port"),
    FIELD("PublishMode", "publish_mode", .words = words_publish_modes),
    FIELD("HostIP", "host_ip"),
    FIELD("Source", "source", .words = words_sources, .flags = FIELD_NOT_ZERO),
    { 0 },
};
static const struct field endpoint_spec_fields[] = {
    FIELD("Mode", "mode", .words = words_endpoint_modes),
    FIELD("Ports", "ports", .fields = port_fields),
    { 0 },
};
/* The fields of a service's allocated endpoint. */
static const struct field endpoint_fields[] = {
    FIELD("Spec", "spec", .fields = endpoint_spec_fields, .flags = FIELD_ALWAYS),
    FIELD("Ports", "ports", .fields = port_fields),
    { 0 },
};

static void set_update(json_t *o, const char *key, const Skep__UpdateConfig *u)
{
    json_t *v = u != NULL ? json_object() : NULL;

    if (u == NULL)
        return;
    fields_write(v, update_fields, &u->base);
    (void)json_object_set_new(o, key, v);
}

bool json_spec_is_job(const Skep__ServiceSpec *s)
{
    return s->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           s->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

static Skep__UpdateConfig default_update(void)
{
    Skep__UpdateConfig u = SKEP__UPDATE_CONFIG__INIT;

    u.parallelism = 1;
    u.monitor = 5 * TEXT_NS_PER_S;
    return u;
}

json_t *json_service_spec(const Skep__ServiceSpec *s)
{
    static const struct field endpoint_part[] = {
        FIELD("EndpointSpec", "endpoint", .fields = endpoint_spec_fields), { 0 }
    };
    Skep__UpdateConfig defaults = default_update();
    Skep__UpdateConfig *absent =
        json_spec_is_job(s) ? &defaults : NULL; /* Docker shows defaults for jobs */
    json_t *o = json_object();
    json_t *task;

    json_set_string(o, "Name", s->annotations != NULL ? s->annotations->name : "");
    (void)json_object_set_new(o, "Labels",
                              s->annotations != NULL
                                  ? json_map(s->annotations->n_labels, s->annotations->labels)
                                  : json_object());
    task = s->task != NULL ? json_task_spec(s->task) : json_object();
    (void)json_object_set_new(task, "Runtime", json_string("container"));
    (void)json_object_set_new(o, "TaskTemplate", task);
    (void)json_object_set_new(o, "Mode", mode_json(s));
    set_update(o, "UpdateConfig", s->update != NULL ? s->update : absent);
    set_update(o, "RollbackConfig", s->rollback != NULL ? s->rollback : absent);
    fields_write(o, endpoint_part, &s->base);
    return o;
}

/* The fields of a service spec other than its mode and annotations. */
static const struct field service_fields[] = {
    FIELD("TaskTemplate", "task", .fields = json_task_fields),
    FIELD("UpdateConfig", "update", .fields = update_fields),
    FIELD("RollbackConfig", "rollback", .fields = update_fields),
    FIELD("EndpointSpec", "endpoint", .fields = endpoint_spec_fields),
    { 0 },
};

int json_read_annotations(struct arena *a, const json_t *o, Skep__Annotations **ret, struct err *e)
{
    static const struct field fields[] = { FIELD("Name", "name"),
                                           FIELD("Labels", "labels"),
                                           { 0 } };

    *ret = ARENA_NEW(a, Skep__Annotations);
    skep__annotations__init(*ret);
    return fields_read_part(a, o, fields, &(*ret)->base, e);
}

static int check_service_members(const json_t *o, struct err *e)
{
    static const char *const modes[][2] = {
        { "Replicated", "Replicas" },
        { "Global", "" },
        { "ReplicatedJob", "MaxConcurrent TotalCompletions" },
        { "GlobalJob", "" },
    };
    const json_t *mode = json_member(o, "Mode");
    size_t chosen = 0;
    int rc = json_check_members(
        o, JSON_SPEC_KEYS "TaskTemplate Mode UpdateConfig RollbackConfig Networks EndpointSpec", e);

    if (rc == 0)
        rc = json_check_part(o, "Mode", "Replicated Global ReplicatedJob GlobalJob", e);
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(modes); i++) {
        chosen += json_is_object(json_member(mode, modes[i][0]));
        rc = json_check_part(mode, modes[i][0], modes[i][1], e);
    }
    return rc == 0 && chosen > 1
               ? err_set(e, ERR_INVALID, "Mode: must specify only one service mode")
               : rc;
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
    int rc = json_read_annotations(a, o, &s->annotations, e);

    if (rc == 0 && ((json_is_string(runtime) && strcmp(json_string_value(runtime), "") != 0 &&
                     strcmp(json_string_value(runtime), "container") != 0) ||
                    json_is_object(json_member(task, "PluginSpec"))))
        return err_set(e, ERR_UNSUPPORTED, "plugin services are not supported");
    if (rc == 0 && !json_is_object(json_member(task, "ContainerSpec")))
        return err_set(e, ERR_INVALID, "mismatched Runtime and *Spec fields");
    if (rc == 0)
        rc = check_service_members(o, e);
    if (rc == 0)
        rc = fields_read_part(a, o, service_fields, &s->base, e);
    if (rc == 0)
        rc = read_mode(a, json_member(o, "Mode"), s, e);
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
    return o;
}
