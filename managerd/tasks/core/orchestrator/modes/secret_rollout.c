/* Watches the services that move to a new version of a secret or config. The rollout ends when
 * their updates have completed. If one of them fails, the rollout records why, moves all services
 * back, and then makes the previous version the current one. Each step is derived from the store,
 * so a new leader continues where the last one stopped. */
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/model/reason.h"
#include "common/text_list.h"
#include "managerd/model/protected.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/secret_rollout.h"
#include "managerd/store/each.h"
#include "managerd/store/secret_versions.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"

/* How long a stack's client may take between storing a version and updating a service to it. */
enum { DEPLOY_MS = 120 * 1000, NS_PER_MS = 1000 * 1000 };

struct watch {
    const struct core_env *env;
    struct arena *arena;
    struct store_tx *tx;
    const ProtobufCMessage *file;
    Skep__FileVersion version; /* copies of what the file has */
    Skep__FileRollout rollout;
};

static void write_version(const struct watch *w, const ProtobufCMessage *file,
                          const Skep__FileVersion *version)
{
    store_tx_update(w->tx, file_copy(w->arena, file, object_name(w->file), version),
                    object_meta(file)->version, 0);
}

/* ---- judging ---- */

/* A job has no update that could fail. The updates that wait for it record its failure. */
static bool blocks_rollout(const struct watch *w, const Skep__Service *job)
{
    EACH_OBJECT (Skep__Service, s, w->env->store, SKEP__KIND__KIND_SERVICE) {
        const struct awaited on = update_awaited(s->update_status);

        if (file_is_rolling_out(s, object_id(w->file)) && on.reason == REASON(DEPENDENCY_FAILED) &&
            strcasecmp(on.service, object_name(&job->base)) == 0)
            return true;
    }
    return false;
}

static bool failed_before(const struct watch *w, const Skep__Service *s)
{
    return text_list_has(w->rollout.failing_ids, w->rollout.n_failing_ids, s->id);
}

/* An operator who rolls back canaries has judged the version, as a failed update would have. */
static bool rejected_canaries(const struct watch *w, const Skep__Service *s)
{
    return s->update_status != NULL &&
           s->update_status->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED &&
           file_is_followed(s->previous_spec, object_id(w->file)) &&
           s->previous_spec->update != NULL && s->previous_spec->update->canary > 0;
}

static bool has_failed(const struct watch *w, const Skep__Service *s)
{
    const char *id = object_id(w->file);

    if (failed_before(w, s))
        return false;
    if (!file_is_followed(s->spec, id))
        return file_lagging_id(s->spec, w->file) != NULL &&
               (service_rolled_back(s) || rejected_canaries(w, s)) &&
               s->meta->spec_version > w->rollout.since_version;
    if (service_is_job(s->spec)) /* a deployment reports the failure of its own jobs */
        return !file_stack_has(w->rollout.stack, s->spec->annotations) &&
               !file_is_followed(s->previous_spec, id) && blocks_rollout(w, s);
    /* If the previous spec has the version too, the update that failed was a later one. */
    return service_is_paused(s) && !s->update_status->awaits_promotion &&
           !file_is_followed(s->previous_spec, id);
}

static bool awaits_deploy(const struct watch *w, const Skep__Service *s)
{
    return s->meta->spec_version <= w->rollout.since_version &&
           file_lagging_id(s->spec, w->file) != NULL &&
           file_stack_has(w->rollout.stack, s->spec->annotations);
}

/* Returns when to look again without an event. */
static uint64_t judge(struct watch *w)
{
    int64_t age_ms = (w->env->wall_ns - w->rollout.started_at) / NS_PER_MS;
    bool updating = false, awaited = false;

    EACH_OBJECT (Skep__Service, s, w->env->store, SKEP__KIND__KIND_SERVICE) {
        if (has_failed(w, s)) {
            w->rollout.failure = arena_printf(w->arena, "version %" PRIu64 " failed in service %s",
                                              w->version.number, object_name(&s->base));
            write_version(w, w->file, &w->version);
            return CORE_NEVER;
        }
        updating |= file_is_rolling_out(s, object_id(w->file));
        awaited |= awaits_deploy(w, s);
    }
    if (updating)
        return CORE_NEVER;
    if (awaited && age_ms > -DEPLOY_MS && age_ms < DEPLOY_MS) /* a leader's clock may be behind */
        return w->env->now_ms + (uint64_t)(DEPLOY_MS - age_ms);
    w->version.rollout = NULL;
    write_version(w, w->file, &w->version);
    return CORE_NEVER;
}

/* ---- going back ---- */

static bool has_port(Skep__PortConfig *const *ports, size_t count, const Skep__PortConfig *port)
{
    for (size_t i = 0; i < count && port->published_port != 0; i++) {
        if (ports[i]->published_port == port->published_port &&
            ports[i]->protocol == port->protocol &&
            (ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS ||
             port->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS))
            return true;
    }
    return false;
}

/* Tells whether another service has taken a port of the previous spec. */
static bool has_lost_port(const struct watch *w, const Skep__Service *s)
{
    const Skep__EndpointSpec *was = s->previous_spec->endpoint;

    if (was == NULL || message_equal(&was->base, (const ProtobufCMessage *)s->spec->endpoint))
        return false;
    EACH_OBJECT (Skep__Service, o, w->env->store, SKEP__KIND__KIND_SERVICE) {
        const Skep__EndpointSpec *asked = o->spec->endpoint;

        for (size_t i = 0; o != s && i < was->n_ports; i++) {
            if ((asked != NULL && has_port(asked->ports, asked->n_ports, was->ports[i])) ||
                (o->endpoint != NULL &&
                 has_port(o->endpoint->ports, o->endpoint->n_ports, was->ports[i])))
                return true;
        }
    }
    return false;
}

/* A deployment may have changed the image along with the file, and a new image need not work with
 * the old file. Returns the spec that its service ran before, or NULL if only the file can return.
 */
static Skep__ServiceSpec *spec_before_deploy(const struct watch *w, const Skep__Service *s)
{
    if (!file_stack_has(w->rollout.stack, s->spec->annotations) || service_is_job(s->spec) ||
        file_is_followed(s->previous_spec, object_id(w->file)) ||
        !release_can_run(w->env->store, s->previous_spec) ||
        release_was_only_tried(w->env->store, s, s->previous_spec))
        return NULL;
    Skep__ServiceSpec *spec = arena_dup(w->arena, s->previous_spec, sizeof(*spec));
    if (has_lost_port(w, s) || !route_claims_allow_return(w->env->store, s)) {
        spec->endpoint = s->spec->endpoint;
        spec->https = s->spec->https;
    }
    return spec;
}

static void move_back(const struct watch *w, const Skep__Service *old)
{
    Skep__Service service = *old;
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;

    status.state = SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED;
    status.started_at = w->env->wall_ns;
    status.reason = REASON(ROTATION_FAILED);
    status.message = arena_printf(w->arena, "update rolled back because of %s %s: %s",
                                  object_kind_str(object_kind(w->file)), object_name(w->file),
                                  w->rollout.failure);
    service.replaced_spec = NULL;
    if (!file_stack_has(w->rollout.stack, old->spec->annotations))
        service.job_iteration += file_job_runs_again(w->env->store, old);
    service.spec = spec_before_deploy(w, old);
    if (service.spec != NULL) {
        release_note_rollback(w->env->store, old, &service);
    } else {
        service.spec = file_spec_moved(w->arena, old->spec, w->file, w->rollout.previous_id);
        service.deployed_version = release_deployed_version(old);
        /* An update of more than the file stays on trial, and keeps its way back. */
        if (file_update_has_more(w->arena, w->env->store, old, w->file)) {
            status = *old->update_status;
            status.started_at = MIN(status.started_at, w->env->wall_ns); /* by another clock */
            service.update_status = &status;
            store_tx_update(w->tx, &service.base, old->meta->version, 0);
            return;
        }
    }
    /* Without a previous spec a service counts as failed, which holds up those that wait for it to
     * complete. That is right after a deployment, but not when only the file has changed. */
    if (!service_may_exit(old->spec) || file_stack_has(w->rollout.stack, old->spec->annotations) ||
        file_is_used(old->previous_spec, object_id(w->file))) {
        service.previous_spec = NULL;
        service.previous_spec_version = 0;
    }
    bool stands = old->update_status == NULL && file_run_stands(w->env->store, old);

    service.update_status = service_is_job(old->spec) || stands ? NULL : &status;
    store_tx_update(w->tx, &service.base, old->meta->version, 0);
}

static void go_back(struct watch *w)
{
    const ProtobufCMessage *previous =
        store_get(w->env->store, object_kind(w->file), w->rollout.previous_id);

    w->version.rollout = NULL;
    w->version.failure = w->rollout.failure;
    w->version.failed_number = w->version.number;
    if (previous == NULL) { /* it was destroyed */
        write_version(w, w->file, &w->version);
        return;
    }
    EACH_OBJECT (Skep__Service, s, w->env->store, SKEP__KIND__KIND_SERVICE) {
        if (!file_is_followed(s->spec, object_id(w->file)))
            continue;
        /* The judge of releases decides what returns after a protected project's deployment. */
        if (file_stack_has(w->rollout.stack, s->spec->annotations) &&
            protected_service(w->env->store, s->spec) != NULL)
            continue;
        if (store_tx_full(w->tx))
            return;
        move_back(w, s);
    }
    if (store_tx_full(w->tx))
        return;
    w->version.number = file_version(previous)->number;
    w->version.replaces_id = arena_strdup(w->arena, object_id(w->file));
    write_version(w, previous, &w->version);
}

/* ---- all rollouts ---- */

void file_rollouts_on_event(struct file_rollouts *r, const struct store_event *ev)
{
    r->due |= kind_is_file(ev->kind) || (r->any && ev->kind == SKEP__KIND__KIND_SERVICE);
}

bool file_rollouts_run(struct orchestrator *o, const struct core_env *env, struct store_tx *tx)
{
    static const Skep__Kind kinds[] = { SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG };
    struct file_rollouts *r = &o->file_rollouts;
    size_t before = store_tx_action_count(tx);

    if (!r->due && env->now_ms < r->wake_ms)
        return false;
    *r = (struct file_rollouts){ .wake_ms = CORE_NEVER };
    for (size_t k = 0; k < ARRAY_LEN(kinds); k++) {
        for (const ProtobufCMessage *f = store_first(env->store, kinds[k]); f != NULL;
             f = store_next(env->store, f)) {
            if (file_version(f)->rollout == NULL)
                continue;
            struct watch w = {
                env, &o->scratch, tx, f, *file_version(f), *file_version(f)->rollout
            };
            uint64_t wake_ms = CORE_NEVER;

            arena_reset(&o->scratch);
            w.version.rollout = &w.rollout;
            if (w.rollout.failure[0] != '\0')
                go_back(&w);
            else
                wake_ms = judge(&w);
            r->any = true;
            r->wake_ms = MIN(r->wake_ms, wake_ms);
            r->due = store_tx_action_count(tx) > before;
            if (r->due)
                return true;
        }
    }
    return false;
}
