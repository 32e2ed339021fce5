#include "ctl/ops/service.h"

#include "common/id.h"
#include "common/model/level.h"
#include "common/model/service.h"
#include "common/model/route_options.h"
#include "ctl/model/https.h"
#include "ctl/ops/names.h"
#include "ctl/ops/filter.h"

enum { NAME_RETRIES = 5 };

static void print_warnings(struct context *c, size_t count, char *const *warnings)
{
    for (size_t i = 0; i < count; i++)
        (void)fprintf(c->warnings, "%s\n", warnings[i]);
}

int cluster_need_level(struct context *c, uint32_t level, const char *what, struct err *e)
{
    Skep__Cluster *cluster = NULL;
    int rc = cluster_get(c, &cluster, e);

    if (rc < 0 || cluster->feature_level >= level)
        return rc;
    return err_set(
        e, ERR_PRECONDITION,
        "%s needs feature level %u; 'ctl info' says why the cluster does not have it yet", what,
        level);
}

int keep_check(struct context *c, struct keep keep, struct err *e)
{
    if (!keep.replicas && !keep.secrets)
        return 0;
    return cluster_need_level(c, LEVEL_5, keep.replicas ? "--keep-replicas" : "--keep-secrets", e);
}

/* Tells whether spec is a job that must not run yet. Refuses it while a manager may be too old to
 * know that, because such a manager would run the job. */
static int check_no_completions(struct context *c, const Skep__ServiceSpec *spec,
                                protobuf_c_boolean *ret, struct err *e)
{
    if (spec == NULL || spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
        spec->replicated_job->total_completions != 0)
        return 0;
    *ret = true;
    return cluster_need_level(c, LEVEL_4, "a job with 0 replicas", e);
}

/* An older leader would ignore these limits and replace every task. */
static int check_update_limits(struct context *c, const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__UpdateConfig *u = spec != NULL ? spec->update : NULL;
    const Skep__UpdateConfig *back = spec != NULL ? spec->rollback : NULL;

    if (u != NULL && u->canary != 0)
        return cluster_need_level(c, LEVEL_4, "--update-canary", e);
    if ((u != NULL && u->progress_deadline != 0) || (back != NULL && back->progress_deadline != 0))
        return cluster_need_level(c, LEVEL_4, "a progress deadline", e);
    return 0;
}

/* Refuses routes, mirrors, shared files and backup settings that an older leader would ignore. */
static int check_effective(struct context *c, const Skep__ServiceSpec *spec, struct err *e)
{
    if (spec == NULL || spec->task == NULL)
        return 0;
    const Skep__ContainerSpec *k = spec->task->container;

    for (size_t i = 0; k != NULL && i < k->n_labels; i++) {
        if (https_is_label(k->labels[i]->key))
            return err_set(e, ERR_INVALID,
                           "%.60s has no effect as a container's label; set it with --label, or "
                           "under deploy.labels",
                           k->labels[i]->key);
    }
    for (size_t i = 0; k != NULL && i < k->n_mounts; i++) {
        if (k->mounts[i]->volume_shared)
            return cluster_need_level(c, LEVEL_8, "a volume with shared files", e);
    }
    if (spec->https != NULL &&
        (spec->https->compress || spec->https->http2 != SKEP__HTTPS_SPEC__HTTP2__HTTP2_UNLESS_GIT))
        return cluster_need_level(c, LEVEL_8,
                                  spec->https->compress ? "--https-compress" : "--https-http2", e);
    if (spec->https != NULL && spec->https->wait != SKEP__HTTPS_SPEC__WAIT__WAIT_IF_PROTECTED)
        return cluster_need_level(c, LEVEL_8, "--https-wait", e);
    if (spec->mirror != NULL)
        return cluster_need_level(c, LEVEL_6, "a mirror", e);
    if (spec->https != NULL &&
        (spec->https->error_page[0] != '\0' || spec->https->maintenance_page[0] != '\0'))
        return cluster_need_level(c, LEVEL_8, "a route's own page", e);
    if (route_option_of_level_6(spec->https) != NULL)
        return cluster_need_level(c, LEVEL_6, route_option_of_level_6(spec->https), e);
    if (spec->backup != NULL)
        return cluster_need_level(c, LEVEL_5, "a setting of backups", e);
    return spec->https != NULL ? cluster_need_level(c, LEVEL_5, "--https", e) : 0;
}

int service_send_create(struct context *c, Skep__ServiceSpec *spec, Skep__Service **ret,
                        struct err *e)
{
    return service_send_create_in(c, spec, SKEP__RUN_STATE__RUN_ACTIVE, ret, e);
}

int service_send_create_in(struct context *c, Skep__ServiceSpec *spec, Skep__RunState state,
                           Skep__Service **ret, struct err *e)
{
    Skep__ServiceCreateRequest body = SKEP__SERVICE_CREATE_REQUEST__INIT;

    body.run_state = state;
    body.spec = spec;
    return service_send_request(c, &body, ret, e);
}

int service_send_request(struct context *c, const Skep__ServiceCreateRequest *request,
                         Skep__Service **ret, struct err *e)
{
    Skep__ServiceCreateRequest body = *request;
    Skep__ServiceSpec *spec = body.spec;
    bool named = spec->annotations->name[0] != '\0';
    int rc = check_no_completions(c, spec, &body.no_completions, e);

    if (rc == 0)
        rc = check_update_limits(c, spec, e);
    if (rc == 0)
        rc = check_effective(c, spec, e);
    if (rc == 0 && body.run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        rc = cluster_need_level(c, LEVEL_4, "a service that does not start at once", e);
    if (rc < 0)
        return rc;
    rc = -ERR_EXISTS;
    for (int attempt = 0; attempt < NAME_RETRIES && rc == -ERR_EXISTS; attempt++) {
        ProtobufCMessage *m = NULL;
        const Skep__ServiceCreateResponse *answer;

        if (!named)
            spec->annotations->name = arena_strdup(c->arena, name_random(c->arena));
        rc = context_send(c, METHOD(SERVICE_CREATE), &body.base, &m, e);
        if (rc == 0) {
            answer = (const Skep__ServiceCreateResponse *)m;
            if (answer->service == NULL)
                return err_set(e, ERR_PROTO, "managerd answered without the service");
            print_warnings(c, answer->n_warnings, answer->warnings);
            *ret = answer->service;
        }
        if (named)
            break;
    }
    return rc;
}

int service_send_update(struct context *c, const Skep__ServiceUpdateRequest *body,
                        Skep__Service **ret, struct err *e)
{
    Skep__ServiceUpdateRequest sent = *body;
    ProtobufCMessage *m = NULL;
    const Skep__ServiceUpdateResponse *answer;
    int rc = check_no_completions(c, body->spec, &sent.no_completions, e);

    if (rc == 0)
        rc = check_update_limits(c, body->spec, e);
    if (rc == 0)
        rc = check_effective(c, body->spec, e);
    if (rc == 0)
        rc = keep_check(c, (struct keep){ body->keep_replicas, body->keep_secrets }, e);
    if (rc == 0)
        rc = context_send(c, METHOD(SERVICE_UPDATE), &sent.base, &m, e);
    if (rc < 0)
        return rc;
    answer = (const Skep__ServiceUpdateResponse *)m;
    print_warnings(c, answer->n_warnings, answer->warnings);
    if (ret != NULL)
        *ret = answer->service;
    return 0;
}

int service_send_spec(struct context *c, const Skep__Service *s, struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    body.id = s->id;
    body.spec_version = s->meta != NULL ? s->meta->spec_version : 0;
    body.spec = s->spec;
    body.keep_registry_auth = s->spec->task->container->registry_auth[0] == '\0';
    return service_send_update(c, &body, NULL, e);
}

int service_send_rollback(struct context *c, const Skep__Service *s, struct keep keep,
                          struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;

    body.id = s->id;
    body.spec_version = s->meta != NULL ? s->meta->spec_version : 0;
    body.rollback = true;
    body.keep_replicas = keep.replicas;
    body.keep_secrets = keep.secrets;
    return service_send_update(c, &body, NULL, e);
}

int service_spec_scale(Skep__ServiceSpec *spec, uint64_t replicas, struct err *e)
{
    if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
        spec->replicated->replicas = replicas;
    else if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
        spec->replicated_job->total_completions = replicas;
    else
        return err_set(e, ERR_INVALID,
                       "scale can only be used with replicated or replicated-job mode");
    return 0;
}

int services_filter(struct context *c, Skep__ObjectFilter *f, struct err *e)
{
    static const char *const keys[] = { "id", "label", "mode", "name", NULL };

    return filter_fill(c, keys, f, e);
}

int service_send_remove(struct context *c, const char *ref, struct err *e)
{
    enum { ATTEMPTS = 10 };
    Skep__ServiceRemoveRequest body = SKEP__SERVICE_REMOVE_REQUEST__INIT;
    int rc = -ERR_CONFLICT; /* a removal may also change volumes, which others use */

    body.ref = arena_strdup(c->arena, ref);
    for (int attempt = 0; rc == -ERR_CONFLICT && attempt < ATTEMPTS; attempt++)
        rc = context_send(c, METHOD(SERVICE_REMOVE), &body.base, NULL, e);
    return rc;
}

int service_send_run(struct context *c, const char *ref, bool stop, struct err *e)
{
    Skep__ServiceRunRequest body = SKEP__SERVICE_RUN_REQUEST__INIT;
    int rc = cluster_need_level(c, LEVEL_4, stop ? "stopping a service" : "starting a service", e);

    if (rc < 0)
        return rc;
    body.ref = arena_strdup(c->arena, ref);
    body.stop = stop;
    return context_send(c, METHOD(SERVICE_RUN), &body.base, NULL, e);
}

bool specs_agree(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    return service_specs_agree(a, b);
}
