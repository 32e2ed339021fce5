/* Implements service create, update, rollback and rm. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/route.h"
#include "common/model/service.h"
#include "common/model/service_ports.h"
#include "managerd/access/core/access.h"
#include "managerd/model/anonymous.h"
#include "managerd/model/constraint.h"
#include "managerd/model/container_spec.h"
#include "managerd/model/control.h"
#include "managerd/model/hostnames.h"
#include "managerd/model/network_ports.h"
#include "managerd/model/protected.h"
#include "managerd/model/release.h"
#include "managerd/model/restores.h"
#include "managerd/model/routes.h"
#include "managerd/model/secret_rollout.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/checks.h"
#include "managerd/model/validation/defaults.h"
#include "managerd/model/validation/order.h"
#include "managerd/model/validation/validate.h"
#include "managerd/model/volume_use.h"
#include "managerd/model/way_back.h"
#include "managerd/requests/core/canary.h"
#include "managerd/requests/core/filter.h"
#include "managerd/requests/core/https.h"
#include "managerd/requests/core/requests.h"
#include "managerd/requests/core/rollback.h"
#include "managerd/requests/core/volume_names.h"
#include "managerd/requests/core/writers.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"
#include "managerd/requests/core/mirror_checks.h"

static int name_is_free(const struct store *s, const char *name, struct err *e)
{
    if (store_find_name(s, SKEP__KIND__KIND_SERVICE, name) != NULL)
        return err_set(e, ERR_EXISTS,
                       "name conflicts with an existing object: service %s already exists", name);
    return 0;
}

static const char *stack_rolled_back(const struct control_env *env)
{
    return env->rollback != NULL ? env->rollback->stack : NULL;
}

/* Where all ports are the hosts' own, there is nothing for the allocator to add. */
static Skep__Endpoint first_endpoint(Skep__EndpointSpec *spec)
{
    Skep__Endpoint endpoint = SKEP__ENDPOINT__INIT;

    endpoint.spec = spec;
    if (endpoint_has_ingress(spec))
        return endpoint;
    endpoint.ports = spec->ports;
    endpoint.n_ports = spec->n_ports;
    return endpoint;
}

static bool has_no_completions(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB &&
           spec->replicated_job->total_completions == 0;
}

/* Takes back the default number of completions. It remains the default because clients up to 0.2.0
 * send 0 for "not given". */
static void keep_no_completions(const Skep__ServiceSpec *sent, Skep__ServiceSpec *spec)
{
    if (has_no_completions(sent))
        *spec->replicated_job = *sent->replicated_job;
}

/* A file that lacks a guard removes it, which its author may not have meant. */
static void warn_of_opening(const struct control_env *env, const Skep__ServiceSpec *old,
                            const Skep__ServiceSpec *spec, struct control_subject *subject)
{
    if (routes_lose_protection(old, spec) && subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena,
            "the routes of service %s lose their password or their allowed addresses; if that is "
            "a mistake, set them again, in the service's file if it has one",
            spec->annotations->name);
}

static void warn_of_bypass(const struct control_env *env, const Skep__ServiceSpec *spec,
                           struct control_subject *subject)
{
    const char *warning = route_bypass_warning(env->arena, spec);

    if (warning != NULL && subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = (char *)warning;
}

static void warn_of_ports(const struct control_env *env, const Skep__ServiceSpec *spec,
                          struct control_subject *subject)
{
    char *warning =
        network_ports_warning(env->arena, env->core->store, spec, access_is_deployer(env->who));
    uint32_t own = network_ports_of_skep(env->core->store, spec);

    if (warning != NULL && subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = warning;
    if (own != 0 && subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] =
            arena_printf(env->arena,
                         "port %u/tcp is one of Skep's own, which service %s cannot share with it "
                         "on a host; publish another port",
                         own, spec->annotations->name);
}

static void warn_of_scaling(const struct control_env *env, const Skep__Service *old,
                            const Skep__Service *service, struct control_subject *subject)
{
    const char *name = volume_fresh_by_scaling(env->arena, env->core->store, old, service);

    if (name != NULL && subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] =
            arena_printf(env->arena,
                         "with several replicas, service %s no longer waits for volume %s, and "
                         "replicas on one node write to the same files; set --volume-policy wait "
                         "for a database, or fresh for a cache",
                         service->spec->annotations->name, name);
}

/* Warns of spread preferences that the scheduler ignores, as SwarmKit's does. */
static void warn_of_preferences(const struct control_env *env, const Skep__ServiceSpec *spec,
                                struct control_subject *subject)
{
    const Skep__Placement *p = spec->task->placement;

    for (size_t i = 0; i < p->n_preferences && subject->warning_count < CONTROL_WARNINGS_MAX; i++) {
        const char *label;

        (void)node_property_parse(p->preferences[i]->descriptor, &label);
        if (label[0] == '\0')
            subject->warnings[subject->warning_count++] =
                arena_printf(env->arena,
                             "the placement preference '%s' has no effect: tasks are spread only "
                             "over node.labels.NAME or engine.labels.NAME",
                             p->preferences[i]->descriptor);
    }
}

static int check_run_state(Skep__RunState state, const Skep__ServiceSpec *spec, struct err *e)
{
    if ((unsigned)state > SKEP__RUN_STATE__RUN_PREPARED)
        return err_set(e, ERR_INVALID, "run_state: %d is not known", (int)state);
    if (state == SKEP__RUN_STATE__RUN_PREPARED &&
        (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED || spec->replicated->replicas != 1))
        return err_set(e, ERR_INVALID,
                       "run_state: only a service with one replica can be prepared");
    return 0;
}

static int take_over_volumes(const struct control_env *env, const Skep__ServiceCreateRequest *req,
                             Skep__Service *service, struct err *e)
{
    enum { VOLUMES_MAX = 256 };

    for (size_t i = 0; i < req->n_volumes; i++) {
        if (i == VOLUMES_MAX || !compose_keeps_replicas(service->spec) ||
            !anonymous_add(env->core->store, env->arena, service, req->volumes[i]))
            return err_set(e, ERR_INVALID,
                           "volumes[%zu]: %.64s cannot become an anonymous volume of this service; "
                           "give it a name in the Compose file",
                           i, req->volumes[i]->name);
    }
    return 0;
}

static int take_over_identities(const struct control_env *env,
                                const Skep__ServiceCreateRequest *req, Skep__Service *service,
                                struct err *e)
{
    enum { ADDRESSES_MAX = 1024 };
    struct ip_net address;

    for (size_t i = 0; i < req->n_hostnames; i++) {
        const Skep__ReplicaHostname *h = req->hostnames[i];

        if (hostnames_are_kept(service->spec, h->slot) &&
            !hostnames_put(env->arena, service, h->slot, container_spec_digest(service->spec),
                           h->hostname))
            return err_set(e, ERR_INVALID, "hostnames[%zu]: this is no valid hostname", i);
    }
    if (req->n_addresses > 0 && !compose_keeps_replicas(service->spec))
        return err_set(e, ERR_INVALID, "addresses: only a Compose service's replicas keep theirs");
    for (size_t i = 0; i < req->n_addresses; i++) {
        if (i == ADDRESSES_MAX || strlen(req->addresses[i]->network_id) > ID_CHARS ||
            ip_net_parse_host(req->addresses[i]->address, &address, NULL) < 0)
            return err_set(e, ERR_INVALID, "addresses[%zu]: this is no address in a network", i);
    }
    service->endpoint->wished_addresses = req->addresses;
    service->endpoint->n_wished_addresses = req->n_addresses;
    return 0;
}

int control_service_create(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServiceCreateRequest *req = (const Skep__ServiceCreateRequest *)request;
    const struct store *store = env->core->store;
    Skep__Service service = SKEP__SERVICE__INIT;
    struct id id = id_from_prng(env->core->prng);

    if (req->spec == NULL)
        return err_set(e, ERR_INVALID, "spec: missing");
    int rc = control_validate_service(req->spec, env->arena, &service.spec, e);
    if (rc == 0)
        rc = control_validate_with_stack(service.spec, store, "", stack_rolled_back(env), e);
    if (rc == 0 && env->rollback == NULL) /* a rollback brings back what was accepted before */
        rc = network_ports_check(store, service.spec, NULL, access_is_deployer(env->who), e);
    if (rc == 0)
        rc = control_check_schedule(env, service.spec, e);
    if (rc == 0)
        rc = check_run_state(req->run_state, service.spec, e);
    if (rc == 0 && env->rollback == NULL) /* a rollback may remove the service that has the name */
        rc = name_is_free(store, service.spec->annotations->name, e);
    if (rc == 0)
        rc = https_check_service(env, NULL, service.spec, e);
    if (rc == 0 && env->rollback == NULL)
        rc = restore_check_stack(store, compose_label(service.spec, STACK_LABEL), e);
    if (rc < 0)
        return rc;
    Skep__Endpoint endpoint = first_endpoint(service.spec->endpoint);

    if (req->default_restart)
        defaults_choose_restart(service.spec);
    if (req->no_completions)
        keep_no_completions(req->spec, service.spec);
    subject->warning_count = 0; /* a change can be computed more than once */
    warn_of_bypass(env, service.spec, subject);
    warn_of_ports(env, service.spec, subject);
    warn_of_preferences(env, service.spec, subject);
    writers_warn_of_start_first(env, &service, subject);
    order_warn(env, service.spec, subject);
    service.id = id.s;
    volume_names_warn(env, NULL, &service, subject);
    service.run_state = req->run_state;
    service.endpoint = &endpoint;
    service.waits_by_default = true;
    service.likely_stateless = req->likely_stateless;
    service.spec->task->restart_count = service.spec->task->volume_generation = 0;
    rc = writers_check(env, NULL, &service, e);
    if (rc == 0)
        rc = take_over_volumes(env, req, &service, e);
    if (rc == 0)
        rc = take_over_identities(env, req, &service, e);
    if (rc == 0)
        rc = mirror_check_service(env, NULL, &service, env->rollback != NULL, e);
    if (rc < 0)
        return rc;
    anonymous_add_undeleted(env->core->store, env->arena, &service);
    writers_warn_of_others(env, &service, subject);
    mirror_warn(env, NULL, &service, subject);
    store_tx_create(tx, &service.base);
    for (size_t i = 0; i < service.n_volumes; i++)
        anonymous_claim(env->core, &service, service.volumes[i], tx);
    subject->id = id;
    return 0;
}

static int refuse_forbidden_changes(const Skep__ServiceSpec *old, const Skep__ServiceSpec *new,
                                    struct err *e)
{
    if (strcmp(old->annotations->name, new->annotations->name) != 0)
        return err_set(e, ERR_UNSUPPORTED, "renaming services is not supported");
    if (strcmp(control_service_mode(old), control_service_mode(new)) != 0)
        return err_set(e, ERR_UNSUPPORTED, "service mode change is not allowed (%s to %s)%s",
                       control_service_mode(old), control_service_mode(new),
                       old->schedule != NULL && new->schedule != NULL
                           ? "; Docker's client ignores the schedule under x-skep, so deploy with "
                             "'ctl stack deploy', or set deploy.mode to replicated-job"
                           : "");
    return 0;
}

/* The stored credentials stay unless new ones come along: reads never return them. */
static void keep_registry_auth(const Skep__ServiceSpec *old, Skep__ServiceSpec *new)
{
    if (new->task->container->registry_auth[0] == '\0')
        new->task->container->registry_auth = old->task->container->registry_auth;
}

/* Tells whether the service's spec is unproven: an update to it is under way or has failed. */
static bool is_on_trial(const struct control_env *env, const Skep__Service *service)
{
    const struct store *s = env->core->store;

    if (!release_is_pending(service) || !service_update_brought_spec(s, service))
        return false;
    /* Sending a rollback's spec again makes it an update, whose previous spec is the rejected one.
     */
    if (service_update_state(service) < SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED)
        return !release_was_only_tried(s, service, service->previous_spec) ||
               release_was_only_tried(s, service, service->spec) ||
               !release_has_completed(s, service, service->spec);
    /* A rollback, too, can lead from a spec that worked to one that does not. */
    return release_proven(s, service) != NULL &&
           release_has_completed(s, service, service->previous_spec) &&
           (service_is_paused(service) || !release_has_completed(s, service, service->spec));
}

/* Restores the previous spec after validating it again: the objects and ports that it names may be
 * gone, or taken by other services, by now. */
static int rollback(const struct control_env *env, const struct rollback_keep *keep,
                    Skep__Service *service, struct err *e)
{
    const Skep__Service *old = keep->of;

    if (old->previous_spec == NULL)
        return err_set(e, ERR_PRECONDITION, "service %s does not have a previous spec", old->id);
    Skep__ServiceSpec *copy = rollback_spec(env, keep, old->previous_spec);
    int rc = control_validate_service_in(copy, env->core->store, old->id, e);

    if (rc < 0)
        return err_wrap(e, rc, "the previous spec");
    service->spec = rollback_spec(env, keep, old->previous_spec);
    service->previous_spec = old->spec; /* a second rollback returns to this spec */
    service->previous_spec_version = old->meta->spec_version;
    service->replaced_spec = NULL;
    return 0;
}

/* Restores a numbered revision of the service, or its part of a stack's revision. */
static int restore(const struct control_env *env, uint64_t number, const struct rollback_keep *keep,
                   Skep__Service *service, struct err *e)
{
    const Skep__Service *old = keep->of;
    const struct store *s = env->core->store;
    const Skep__ServiceSpec *spec = env->rollback != NULL ? env->rollback->spec : NULL;
    int rc = spec == NULL ? rollback_find_spec(env, keep, number, &spec, e) : 0;

    if (rc < 0 || revisions_same_spec(old->spec, spec))
        return rc;
    service->spec = (Skep__ServiceSpec *)message_clone_arena(env->arena, &spec->base);
    (void)rollback_renew_credentials(s, old, service->spec); /* or it keeps the revision's */
    service->previous_spec = old->spec;
    service->previous_spec_version = old->meta->spec_version;
    service->replaced_spec = NULL;
    return control_validate_with_stack(service->spec, s, old->id, stack_rolled_back(env), e);
}

/* Tells whether two specs mean the same, however their clients wrote them. */
static bool specs_equal(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    Skep__ServiceSpec as_a = *b;

    as_a.form = a->form;
    as_a.fixed_restart_delay = a->fixed_restart_delay;
    as_a.never_pulls = a->never_pulls;
    return message_equal(&a->base, &as_a.base);
}

static bool differs_in_scale_only(const Skep__ServiceSpec *old, const Skep__ServiceSpec *new)
{
    Skep__ServiceSpec as_old = *new;

    if (old->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
        old->replicated->replicas == new->replicated->replicas)
        return false;
    as_old.replicated = old->replicated;
    return specs_equal(old, &as_old);
}

/* Tells whether a rollback would undo a release. If not, it undoes the last scaling, and so does
 * not return to a release that was rolled back. */
static bool can_undo_release(const Skep__Service *service)
{
    return service_update_state(service) < SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED &&
           !differs_in_scale_only(service->previous_spec, service->spec);
}

/* Sets the spec that a rollback returns to: the last one that worked. DEVIATION: SwarmKit takes the
 * last spec in any case, so a rollback can bring back one that failed. */
static void keep_previous(const struct control_env *env, const Skep__Service *old,
                          Skep__Service *service)
{
    bool scales = differs_in_scale_only(old->spec, service->spec);

    if (old->previous_spec == NULL ||
        !(is_on_trial(env, old) || (scales && can_undo_release(old)))) {
        service->previous_spec = old->spec;
        service->previous_spec_version = old->meta->spec_version;
    } else if (scales) {
        service->previous_spec = ARENA_NEW(env->arena, Skep__ServiceSpec);
        *service->previous_spec = *old->previous_spec;
        service->previous_spec->replicated = service->spec->replicated;
    }
}

/* Keeps the spec that an update replaces, which Docker shows as PreviousSpec, unless it is also the
 * one that a rollback returns to. A service has room for two specs of the largest size. */
static void keep_replaced(const Skep__Service *old, Skep__Service *service)
{
    service->replaced_spec = NULL;
    if (service->previous_spec == old->spec)
        return;
    size_t size =
        message_measure(&old->spec->base).packed + message_measure(&service->spec->base).packed;

    if (service->previous_spec != NULL)
        size += message_measure(&service->previous_spec->base).packed;
    if (size <= 2 * (size_t)VALIDATE_SPEC_BYTES_MAX)
        service->replaced_spec = old->spec;
}

/* Sets the counters that decide what a Compose project's new tasks inherit. */
static void count_requests(const struct control_env *env, const Skep__ServiceUpdateRequest *req,
                           const Skep__Service *old, Skep__TaskSpec *task)
{
    task->restart_count = old->spec->task->restart_count;
    task->volume_generation = old->spec->task->volume_generation;
    if (level_of_cluster(env->core->store) < LEVEL_5 || !compose_keeps_replicas(old->spec))
        return;
    if (req->restart)
        task->restart_count++;
    if (req->renew_volumes)
        task->volume_generation = old->meta->spec_version; /* unused also after a rollback */
}

/* A rollback past `up -V` keeps the present data if the former volumes have been given up. */
static void keep_volume_generation(const struct control_env *env, const Skep__Service *old,
                                   Skep__Service *service)
{
    uint64_t generation = service->spec->task->volume_generation;
    bool known = generation == old->spec->task->volume_generation;

    for (size_t i = 0; i < old->n_volumes; i++)
        known |= old->volumes[i]->generation == generation;
    if (known)
        return;
    service->spec = (Skep__ServiceSpec *)message_clone_arena(env->arena, &service->spec->base);
    service->spec->task->volume_generation = old->spec->task->volume_generation;
}

static int update(const struct control_env *env, const Skep__ServiceUpdateRequest *req,
                  const Skep__Service *old, Skep__Service *service, struct err *e)
{
    if (req->spec == NULL)
        return err_set(e, ERR_INVALID, "spec: missing");
    Skep__ServiceSpec sent = *req->spec;

    if (env->client_lacks_https && sent.https == NULL)
        sent.https = old->spec->https;
    int rc = control_validate_service(&sent, env->arena, &service->spec, e);
    if (rc == 0)
        rc = control_validate_with_stack(service->spec, env->core->store, old->id,
                                         stack_rolled_back(env), e);
    if (rc == 0 && env->rollback == NULL)
        rc = network_ports_check(env->core->store, service->spec, old, access_is_deployer(env->who),
                                 e);
    if (rc == 0)
        rc = refuse_forbidden_changes(old->spec, service->spec, e);
    if (rc == 0)
        rc = control_check_schedule(env, service->spec, e);
    if (rc < 0)
        return rc;
    if (level_of_cluster(env->core->store) < LEVEL_4)
        service->spec->fixed_restart_delay = false; /* it is not stored, so it is no change */
    count_requests(env, req, old, service->spec->task);
    if (req->default_restart)
        defaults_choose_restart(service->spec);
    if (req->keep_registry_auth)
        keep_registry_auth(old->spec, service->spec);
    if (req->no_completions || has_no_completions(old->spec))
        keep_no_completions(req->spec, service->spec);
    /* DEVIATION: after an update that changed nothing, as one to go on with what was paused,
     * SwarmKit rolls back to what is there. */
    if (!specs_equal(old->spec, service->spec))
        keep_previous(env, old, service);
    keep_replaced(old, service);
    return 0;
}

/* Tells whether spec is already in effect. Submitting the same spec restarts a paused update. */
static bool is_in_place(const Skep__Service *old, const Skep__ServiceSpec *spec)
{
    return !service_is_paused(old) && specs_equal(old->spec, spec) &&
           /* Earlier releases did not record these; deploying their jobs again must not run them.
            */
           (service_is_job(spec) ||
            (old->spec->fixed_restart_delay == spec->fixed_restart_delay &&
             (spec->never_pulls || !old->spec->never_pulls || !release_is_pending(old))));
}

/* The pull policy concerns only later tasks, and the first deployment after an upgrade brings it.
 * So it is no release: it runs no job, and leaves the status and the rollback as they are. */
static void set_pull_policy(const struct control_env *env, const Skep__Service *old, bool never,
                            struct store_tx *tx, struct control_subject *subject)
{
    Skep__Service service = *old;
    Skep__ServiceSpec spec = *old->spec;

    if (spec.never_pulls == never)
        return;
    spec.never_pulls = never;
    service.spec = &spec;
    service.deployed_version = release_deployed_version(old);
    if (!release_is_pending(old))
        store_tx_update(tx, &service.base, 0, old->meta->spec_version);
    else if (subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena,
            "service %s keeps its pull policy during its update; deploy it again afterwards",
            spec.annotations->name);
}

/* A team that has reverted its files deploys what already runs, and that must end the problem. */
static void end_take_back(const struct control_env *env, const Skep__Service *old,
                          struct store_tx *tx)
{
    Skep__Service service = *old;

    service.update_status = NULL;
    if (store_tx_action_count(tx) == 0 && service_rolled_back(old) && !release_is_pending(old) &&
        protected_service(env->core->store, old->spec) != NULL)
        store_tx_update(tx, &service.base, old->meta->version, 0);
}

/* Tells whether the orchestrator may find tasks to replace, including those left by an earlier
 * update. The service counts as updating even before it finds them: a failure would roll back
 * automatically, so the objects that the previous spec names have to stay. */
static bool begins_update(const Skep__Service *old, const Skep__ServiceSpec *to)
{
    const Skep__ServiceSpec *from = old->spec;

    if (release_is_pending(old))
        return true;
    return !message_equal((const ProtobufCMessage *)from->task,
                          (const ProtobufCMessage *)to->task) ||
           !service_same_ports(from, to);
}

/* Scaling, a restart and a new version of a secret are no release, so they end no wait. */
static void keep_release(const struct store *s, const Skep__Service *old, Skep__Service *service)
{
    service->deployed_version = order_is_stranded(s, old) ? release_deployed_version(old) : 0;
}

/* A forced update only runs the same version again. */
static bool changes_version(const Skep__ServiceSpec *old, const Skep__ServiceSpec *new)
{
    Skep__ServiceSpec unforced = *new;
    Skep__TaskSpec task = *new->task;

    task.force_update = old->task->force_update;
    unforced.task = &task;
    return !release_same_tasks(old, &unforced);
}

/* Fills in the status and the marks of a service whose new spec an operator has sent. */
static void begin_release(const struct control_env *env, const Skep__ServiceUpdateRequest *req,
                          const Skep__Service *old, Skep__Service *service)
{
    const struct store *s = env->core->store;
    Skep__UpdateStatus *status = service->update_status;
    bool scales = differs_in_scale_only(old->spec, service->spec);
    bool restarts = req->restart && !req->only_changes;

    /* DEVIATION: in SwarmKit, scaling resumes a paused update. */
    if (scales && release_is_pending(old)) {
        *status = *old->update_status;
        status->started_at = MIN(status->started_at, env->core->wall_ns);
        service->deployed_version = release_deployed_version(old);
        return;
    }
    status->state = SKEP__UPDATE_STATUS__STATE__UPDATING;
    status->message = (char *)"update in progress";
    /* A restart brings no new version, so it neither needs a promotion nor is one. */
    if (!restarts || (old->update_status != NULL && old->update_status->canary_pending))
        status->canary_pending = canary_begins(old, service);
    service->deployed_version = 0;
    if (scales || restarts)
        keep_release(s, old, service);
    else if (changes_version(old->spec, service->spec))
        service->rolled_back_version = 0;
}

static void begin_rollback(const struct control_env *env, const Skep__Service *old,
                           Skep__Service *service)
{
    const struct store *s = env->core->store;

    service->update_status->state = SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED;
    service->update_status->message = (char *)"manually requested rollback";
    service->update_status->reason = REASON(ROLLBACK_REQUESTED);
    if (env->rollback != NULL && env->rollback->message != NULL) {
        service->update_status->message = (char *)env->rollback->message;
        service->update_status->reason = REASON(RELEASE_FAILED);
        service->previous_spec = NULL; /* as after every automatic rollback */
        service->previous_spec_version = 0;
    }
    keep_volume_generation(env, old, service);
    release_note_rollback(s, old, service);
    /* A release that never completed counts as older than every rollback of its dependencies. */
    if (env->rollback == NULL && service->spec->n_depends_on > 0 &&
        !release_has_completed(s, old, service->spec))
        service->deployed_version = 1;
}

static void warn_of_change(const struct control_env *env, const Skep__Service *old,
                           const Skep__Service *service, struct control_subject *subject)
{
    warn_of_preferences(env, service->spec, subject);
    writers_warn_of_start_first(env, service, subject);
    writers_tell_order(env, old, service, subject);
    rollback_warn_of_retry(env, service, subject);
    warn_of_scaling(env, old, service, subject);
    volume_names_warn(env, old, service, subject);
    mirror_warn(env, old, service, subject);
}

int control_service_update(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServiceUpdateRequest *req = (const Skep__ServiceUpdateRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_SERVICE, req->id, &found, e);

    if (rc < 0)
        return rc;
    const Skep__Service *old = (const Skep__Service *)found;
    const struct rollback_keep keep = { old, req->keep_replicas, req->keep_secrets };
    Skep__UpdateStatus status = way_back_next_status(env->core->store, old, env->core->wall_ns);
    Skep__Service service = *old;

    if (req->spec_version != 0 && req->spec_version != old->meta->spec_version)
        return err_set(e, ERR_CONFLICT,
                       "update out of sequence: service %s was changed meanwhile, so this update "
                       "changed nothing; look at it and try again",
                       old->spec->annotations->name);
    service.update_status = &status;
    if (!req->rollback)
        rc = update(env, req, old, &service, e);
    else if (req->to_revision != 0 || env->rollback != NULL)
        rc = restore(env, req->to_revision, &keep, &service, e);
    else
        rc = rollback(env, &keep, &service, e);
    if (rc == 0 && env->rollback == NULL)
        rc = restore_check_stack(env->core->store, compose_label(old->spec, STACK_LABEL), e);
    if (rc == 0)
        rc = https_check_service(env, old, service.spec, e);
    if (rc == 0)
        rc = mirror_check_service(env, old, &service, req->rollback, e);
    if (rc < 0 || (rc = writers_check(env, old, &service, e)) < 0)
        return rc;
    if (req->rollback)
        begin_rollback(env, old, &service);
    else
        begin_release(env, req, old, &service);
    bool retries = order_has_failed(env->core->store, old);
    /* An update would repeat a completed run that a new version of a secret has left alone. */
    bool run_stands = old->update_status == NULL && file_use_count(old->spec) > 0 &&
                      file_run_stands(env->core->store, old) &&
                      release_same_tasks(old->spec, service.spec);
    if (!req->rollback && !retries && (run_stands || !begins_update(old, service.spec)))
        service.update_status = NULL;
    subject->id = id_from_str(old->id);
    subject->warning_count = 0; /* a change can be computed more than once */
    warn_of_bypass(env, service.spec, subject);
    warn_of_ports(env, service.spec, subject);
    writers_warn_of_others(env, &service, subject);
    if (req->only_changes && !retries && is_in_place(old, service.spec) &&
        (req->rollback || !order_is_stranded(env->core->store, old))) {
        set_pull_policy(env, old, service.spec->never_pulls, tx, subject);
        end_take_back(env, old, tx);
        return 0;
    }
    warn_of_change(env, old, &service, subject);
    if (req->rollback)
        rollback_warn(env, old->spec, service.spec, subject);
    else
        warn_of_opening(env, old->spec, service.spec, subject);
    order_warn(env, service.spec, subject);
    if (service_is_job(service.spec)) {
        service.job_iteration += service.spec->schedule == NULL; /* runs have their own numbers */
        service.update_status = NULL; /* jobs have no updater that would complete it */
    }
    if (req->rollback && req->to_revision != 0)
        store_tx_restores(tx, revisions_of_service(env->core->store, old->id), req->to_revision);
    store_tx_update(tx, &service.base, 0, old->meta->spec_version);
    return 0;
}

size_t control_service_follow(const struct control_env *env, const Skep__Service *old,
                              Skep__ServiceSpec *spec, bool stays_paused, struct store_tx *tx)
{
    Skep__UpdateStatus status = way_back_next_status(env->core->store, old, env->core->wall_ns);
    Skep__Service service = *old;

    status.state = SKEP__UPDATE_STATUS__STATE__UPDATING;
    status.message = (char *)"update in progress";
    service.spec = spec;
    service.update_status =
        service_is_job(spec) || file_run_stands(env->core->store, old) ? NULL : &status;
    service.job_iteration += file_job_runs_again(env->core->store, old);
    keep_release(env->core->store, old, &service);
    keep_previous(env, old, &service);
    keep_replaced(old, &service);
    status.canary_pending = canary_begins(old, &service);
    if (stays_paused) {
        status = *old->update_status;
        status.started_at = MIN(status.started_at, env->core->wall_ns); /* by another clock */
    }
    store_tx_update(tx, &service.base, 0, old->meta->spec_version);
    return message_measure(&service.base).packed;
}

int control_service_remove(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServiceRemoveRequest *req = (const Skep__ServiceRemoveRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_SERVICE, req->ref, &found, e);

    if (rc < 0)
        return rc;
    store_tx_remove(tx, SKEP__KIND__KIND_SERVICE, object_id(found), 0);
    writers_forget_guest(env, (const Skep__Service *)found, tx);
    subject->id = id_from_str(object_id(found));
    return 0;
}

int control_service_run(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServiceRunRequest *req = (const Skep__ServiceRunRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_SERVICE, req->ref, &found, e);

    if (rc < 0)
        return rc;
    Skep__Service service = *(const Skep__Service *)found;

    subject->id = id_from_str(service.id);
    if (req->stop && service.run_state == SKEP__RUN_STATE__RUN_STOPPED)
        return 0;
    rc = restore_check_start(env->core->store, &service, e);
    if (rc < 0)
        return rc;
    /* A prepared task has yet to run, so this start must not give it a second attempt. */
    service.start_count += !req->stop && service.run_state != SKEP__RUN_STATE__RUN_PREPARED;
    service.run_state = req->stop ? SKEP__RUN_STATE__RUN_STOPPED : SKEP__RUN_STATE__RUN_ACTIVE;
    rc = writers_check(env, (const Skep__Service *)found, &service, e);
    if (rc == 0)
        store_tx_update(tx, &service.base, service.meta->version, 0);
    return rc;
}

static Skep__Service *changed_service(const struct control_env *env,
                                      const struct control_subject *subject, struct err *e)
{
    const Skep__Service *service = store_service(env->core->store, subject->id.s);

    if (service == NULL) {
        (void)err_set(e, ERR_NOT_FOUND, "service %s was removed meanwhile", subject->id.s);
        return NULL;
    }
    return control_redacted(env, &service->base)->service;
}

int control_service_created(const struct control_env *env, const ProtobufCMessage *request,
                            const struct control_subject *subject, ProtobufCMessage **ret_answer,
                            struct err *e)
{
    Skep__ServiceCreateResponse *answer = MESSAGE_NEW(env->arena, service_create_response);

    (void)request; /* everything is in the subject */
    answer->service = changed_service(env, subject, e);
    answer->warnings = (char **)subject->warnings;
    answer->n_warnings = subject->warning_count;
    *ret_answer = &answer->base;
    return answer->service != NULL ? 0 : -ERR_NOT_FOUND;
}

int control_service_updated(const struct control_env *env, const ProtobufCMessage *request,
                            const struct control_subject *subject, ProtobufCMessage **ret_answer,
                            struct err *e)
{
    Skep__ServiceUpdateResponse *answer = MESSAGE_NEW(env->arena, service_update_response);

    (void)request; /* everything is in the subject */
    answer->service = changed_service(env, subject, e);
    answer->warnings = (char **)subject->warnings;
    answer->n_warnings = subject->warning_count;
    *ret_answer = &answer->base;
    return answer->service != NULL ? 0 : -ERR_NOT_FOUND;
}
