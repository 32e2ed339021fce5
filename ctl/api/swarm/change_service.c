/* Handles POST /services/create, POST /services/{id}/update and DELETE /services/{id}. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "ctl/api/swarm/change.h"
#include "ctl/json/form.h"
#include "ctl/json/json.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/model/edit.h"
#include "ctl/model/https.h"
#include "ctl/model/specs.h"
#include "ctl/ops/network.h"
#include "ctl/ops/service.h"
#include "ctl/parse/parse.h"

/* Replaces the names of networks by ids, so that the form can record their order. The manager
 * reports a network that does not exist. */
static void resolve_networks(struct api_request *r, const Skep__TaskSpec *t)
{
    for (size_t i = 0; t->n_networks > 1 && i < t->n_networks; i++) {
        Skep__Network *n = NULL;
        struct err e = { 0 };

        if (network_get(r->c, t->networks[i]->target, &n, &e) < 0)
            return;
        t->networks[i]->target = n->id;
    }
}

static bool lacks_restart_condition(const json_t *body)
{
    const json_t *policy = json_member(json_member(body, "TaskTemplate"), "RestartPolicy");

    return json_string_length(json_member(policy, "Condition")) == 0;
}

/* Parses the body as a service spec, and adds the registry credentials from the header. */
static int read_spec(struct api_request *r, Skep__ServiceSpec *s,
                     protobuf_c_boolean *ret_default_restart, struct err *e)
{
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    json_move_networks(body);
    skep__service_spec__init(s);
    rc = json_read_service_spec(r->c->arena, body, s, e);
    if (rc == 0) {
        *ret_default_restart = lacks_restart_condition(body);
        resolve_networks(r, s->task);
        s->form = form_record(r->c->arena, body, s);
        s->task->container->registry_auth = arena_strdup(r->c->arena, r->registry_auth);
    }
    json_decref(body);
    return rc;
}

/* Keeps the members of Placement that Docker lacks. */
static void keep_placement(struct arena *a, const json_t *sent, const Skep__Placement *old,
                           Skep__Placement **p)
{
    if (old == NULL)
        return;
    if (*p == NULL)
        *p = (Skep__Placement *)fields_new_message(a, &skep__placement__descriptor);
    fields_keep_extensions(sent, placement_fields, &old->base, &(*p)->base);
}

/* Docker's clients drop the members that they do not know. A service therefore keeps its
 * shared network and Compose's restart rules, unless the body names them or
 * replaces them with Docker's own settings. */
static int keep_order_settings(struct api_request *r, const Skep__ServiceSpec *old,
                               Skep__ServiceSpec *s, struct err *e)
{
    Skep__RestartPolicy *was = old->task->restart, *is = s->task->restart;
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    const json_t *task = json_member(body, "TaskTemplate");

    if (json_member(task, "NetworkOf") == NULL && s->task->n_networks == 0)
        s->task->network_of = old->task->network_of;
    if (json_member(json_member(task, "RestartPolicy"), "MayExit") == NULL && was != NULL &&
        is != NULL && was->condition == is->condition)
        is->may_exit = was->may_exit;
    json_decref(body);
    return 0;
}

int api_service_create(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__ServiceCreateRequest body = SKEP__SERVICE_CREATE_REQUEST__INIT;
    Skep__ServiceSpec spec;
    Skep__Service *s = NULL;
    struct warnings w;
    json_t *warnings;
    int rc = read_spec(r, &spec, &body.default_restart, e);

    if (rc == 0)
        rc = https_follow_labels(r->c->arena, NULL, &spec, e);
    if (rc < 0)
        return rc;
    warnings_catch(&w, r->c);
    body.spec = &spec;
    rc = service_send_request(r->c, &body, &s, e);
    warnings = warnings_end(&w, r->c);
    if (rc == 0)
        return api_answer_json(a, 201, json_pack("{ssso}", "ID", s->id, "Warnings", warnings));
    json_decref(warnings);
    return rc;
}

static void keep_mount_settings(const json_t *sent, const Skep__ContainerSpec *old, Skep__Mount *m)
{
    const json_t *options = json_member(sent, "VolumeOptions");

    for (size_t i = 0; old != NULL && i < old->n_mounts; i++) {
        const Skep__Mount *was = old->mounts[i];

        if (was->type != m->type || strcmp(was->source, m->source) != 0 ||
            strcmp(was->target, m->target) != 0)
            continue;
        if (json_member(options, "Policy") == NULL)
            m->volume_policy = was->volume_policy;
        if (json_member(options, "Standby") == NULL)
            m->volume_standby = was->volume_standby;
        if (json_member(options, "NoMirror") == NULL)
            m->volume_unmirrored = was->volume_unmirrored;
        if (json_member(options, "Sync") == NULL)
            m->volume_sync = was->volume_sync;
        if (json_member(options, "Shared") == NULL)
            m->volume_shared = was->volume_shared;
    }
}

static void keep_update_limits(struct arena *a, const json_t *sent, const Skep__UpdateConfig *old,
                               Skep__UpdateConfig **u)
{
    if (old == NULL || (old->progress_deadline == 0 && old->canary == 0))
        return;
    if (*u == NULL) {
        *u = MESSAGE_NEW(a, update_config);
        (*u)->parallelism = 1;
    }
    if (json_member(sent, "ProgressDeadline") == NULL)
        (*u)->progress_deadline = old->progress_deadline;
    if (json_member(sent, "Canary") == NULL)
        (*u)->canary = old->canary;
}

/* Docker's clients drop the members that they do not know. The settings that protect a service's
 * data, and Skep's own settings of its container, therefore stay unless the body names them. */
static int keep_own_settings(struct api_request *r, const Skep__ServiceSpec *old,
                             Skep__ServiceSpec *s, struct err *e)
{
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    const json_t *task = json_member(body, "TaskTemplate");
    const json_t *container = json_member(task, "ContainerSpec");
    const json_t *mounts = json_member(container, "Mounts");

    fields_keep_extensions(container, container_fields, &old->task->container->base,
                           &s->task->container->base);
    keep_update_limits(r->c->arena, json_member(body, "UpdateConfig"), old->update, &s->update);
    keep_update_limits(r->c->arena, json_member(body, "RollbackConfig"), old->rollback,
                       &s->rollback);
    keep_placement(r->c->arena, json_member(task, "Placement"), old->task->placement,
                   &s->task->placement);
    s->fixed_restart_delay = old->fixed_restart_delay;
    s->never_pulls =
        old->never_pulls && strcmp(s->task->container->image, old->task->container->image) == 0;
    fields_keep_extensions(body, service_spec_fields, &old->base, &s->base);
    if (json_member(task, "StopAfterDisconnect") == NULL)
        s->task->stop_after_disconnect = old->task->stop_after_disconnect;
    for (size_t i = 0; i < s->task->container->n_mounts; i++)
        keep_mount_settings(json_array_get(mounts, i), old->task->container,
                            s->task->container->mounts[i]);
    json_decref(body);
    return 0;
}

/* A constraint from x-skep looks like any other, so it cannot be kept as the settings above are. */
static void warn_of_constraints(struct context *c, const Skep__ServiceSpec *old,
                                const Skep__ServiceSpec *s)
{
    const Skep__Placement *was = old->task->placement, *is = s->task->placement;

    if (was == NULL || compose_label(old, STACK_LABEL) == NULL)
        return;
    for (size_t i = 0; i < was->n_constraints; i++) {
        bool stays = false;

        for (size_t k = 0; is != NULL && k < is->n_constraints; k++)
            stays |= same_constraint(was->constraints[i], is->constraints[k]);
        if (!stays)
            (void)fprintf(c->warnings,
                          "service %s loses the constraint %s; if that stands under x-skep, which "
                          "Docker's client ignores, deploy with 'ctl stack deploy'\n",
                          old->annotations->name, constraint_text(c->arena, was->constraints[i]));
    }
}

int api_service_update(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    const char *rollback = api_param(r, "rollback"), *from = api_param(r, "registryAuthFrom");
    Skep__ServiceSpec spec;
    Skep__Service *s = NULL;
    struct warnings w;
    json_t *warnings;
    uint64_t read = 0;
    int rc = api_param_version(r, "service", &read, e);

    if (rc == 0 && from[0] != '\0' && strcmp(from, "spec") != 0 &&
        strcmp(from, "previous-spec") != 0)
        rc = err_set(e, ERR_INVALID, "unsupported registryAuthFrom value");
    if (strcmp(rollback, "none") == 0) /* docker 29 and later send "none" */
        rollback = "";
    if (rc == 0 && rollback[0] != '\0' && strcmp(rollback, "previous") != 0)
        rc = err_set(e, ERR_INTERNAL, "unrecognized rollback option %.40s", rollback);
    if (rc == 0)
        rc = read_spec(r, &spec, &body.default_restart, e);
    if (rc == 0)
        rc = service_get(r->c, r->names.items[0], &s, e);
    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "service %.120s not found", r->names.items[0]);
    if (rc == 0 && s->spec->task != NULL)
        rc = keep_order_settings(r, s->spec, &spec, e);
    if (rc == 0)
        rc = change_version(s->meta, read, &body.spec_version, e);
    if (rc == 0)
        rc = keep_own_settings(r, s->spec, &spec, e);
    if (rc == 0)
        rc = https_follow_labels(r->c->arena, s->spec->annotations, &spec, e);
    if (rc < 0)
        return rc;
    body.id = s->id;
    body.spec = &spec;
    body.rollback = rollback[0] != '\0';
    body.keep_registry_auth = r->registry_auth[0] == '\0';
    warnings_catch(&w, r->c);
    rc = service_send_update(r->c, &body, NULL, e);
    if (!body.rollback)
        warn_of_constraints(r->c, s->spec, &spec);
    warnings = warnings_end(&w, r->c);
    if (rc == 0)
        return api_answer_json(a, 200, json_pack("{so}", "Warnings", warnings));
    json_decref(warnings);
    return rc;
}

int api_service_remove(struct api_request *r, struct api_answer *a, struct err *e)
{
    int rc = service_send_remove(r->c, r->names.items[0], e);

    a->status = 200;
    return rc == -ERR_NOT_FOUND
               ? err_set(e, ERR_NOT_FOUND, "service %.120s not found", r->names.items[0])
               : rc;
}
