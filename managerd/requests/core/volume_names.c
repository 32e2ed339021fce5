#include "managerd/requests/core/volume_names.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "managerd/model/matcher.h"
#include "managerd/model/volume_use.h"

/* Tells whether one of the volumes does not exist yet. A `target` of NULL stands for any path. */
static bool has_new_volume(const struct store *s, const struct volume_uses *uses,
                           const char *target)
{
    for (const struct volume_use *use = uses->items; use != NULL && use < uses->items + uses->count;
         use++) {
        if ((target == NULL || strcmp(use->mount->target, target) == 0) &&
            volume_first_named(s, use->name) == NULL)
            return true;
    }
    return false;
}

/* Another name is another volume, as under Compose, but a rename in the file is easily meant to
 * keep the data. After `down`, `old` is NULL, and only the claims tell what the service had. */
static void warn_of_new_volume(const struct control_env *env, const Skep__Service *old,
                               const Skep__Service *service, struct control_subject *subject)
{
    const struct store *s = env->core->store;
    const char *name = service->spec->annotations->name;
    const struct volume_uses was =
        volume_uses_of_slot(env->arena, s, old != NULL ? old : service, 1);
    const struct volume_uses is = volume_uses_of_slot(env->arena, s, service, 1);

    if (!compose_rules_apply(service->spec) || !has_new_volume(s, &is, NULL))
        return;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME);
         o != NULL && subject->warning_count < CONTROL_WARNINGS_MAX; o = store_next(s, o)) {
        const Skep__Volume *v = (const Skep__Volume *)o;
        const struct volume_use *former = volume_uses_find(&was, volume_name(v));

        if (!v->anonymous && volume_has_claim(v, name, 1) &&
            volume_uses_find(&is, volume_name(v)) == NULL &&
            (old == NULL || (former != NULL && has_new_volume(s, &is, former->mount->target))))
            subject->warnings[subject->warning_count++] =
                arena_printf(env->arena,
                             "service %s gets a new volume; its former data stays on %s, and "
                             "\"name: %s\" in the volume's definition brings it back",
                             name, v->holder->hostname, volume_name(v));
    }
}

/* A restore or a rollback may have left the service on another volume than its file names. */
static void warn_of_return(const struct control_env *env, const Skep__Service *service,
                           const struct volume_uses *was, const struct volume_use *use,
                           struct control_subject *subject)
{
    const struct store *s = env->core->store;
    const char *name = service->spec->annotations->name;

    if (service_in_rollback(service) || volume_of_slot(s, service, use->name, 1) == NULL)
        return; /* a rollback has its own warning */
    for (size_t i = 0; i < was->count && subject->warning_count < CONTROL_WARNINGS_MAX; i++) {
        if (was->items[i].writes && strcmp(was->items[i].mount->target, use->mount->target) == 0)
            subject->warnings[subject->warning_count++] =
                arena_printf(env->arena,
                             "Warning: service %s returns to volume %s at %s; what it has written "
                             "to volume %s stays there",
                             name, use->name, use->mount->target, was->items[i].name);
    }
}

/* Tells whether each service has nodes, and none of them is common to both. */
static bool are_apart(const struct store *s, const Skep__Service *a, const Skep__Service *b)
{
    const struct matches x = matcher_of_service(NULL, a), y = matcher_of_service(NULL, b);
    bool a_runs = false, b_runs = false;

    if (matcher_keeps(x.placement) || matcher_keeps(y.placement))
        return false; /* a request must not wait for expensive constraints */
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        bool has_a = matches_meet(&x, (const Skep__Node *)o),
             has_b = matches_meet(&y, (const Skep__Node *)o);

        if (has_a && has_b)
            return false;
        a_runs |= has_a;
        b_runs |= has_b;
    }
    return a_runs && b_runs;
}

static void warn_of_split(const struct control_env *env, const Skep__Service *service,
                          const char *name, struct control_subject *subject)
{
    const struct store *s = env->core->store;
    const char *project = compose_label(service->spec, PROJECT_LABEL);

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE);
         o != NULL && subject->warning_count < CONTROL_WARNINGS_MAX; o = store_next(s, o)) {
        const Skep__Service *other = (const Skep__Service *)o;

        if (!compose_rules_apply(other->spec) ||
            strcmp(compose_label(other->spec, PROJECT_LABEL), project) != 0)
            continue;
        const struct volume_uses uses = volume_uses_of_slot(env->arena, s, other, 1);

        if (volume_uses_find(&uses, name) == NULL || !are_apart(s, service, other))
            continue;
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena,
            "the constraints of %s and %s allow no common node, so they do not see each other's "
            "files in volume %s",
            service->spec->annotations->name, other->spec->annotations->name, name);
        return;
    }
}

void volume_names_warn(const struct control_env *env, const Skep__Service *old,
                       const Skep__Service *service, struct control_subject *subject)
{
    const struct store *s = env->core->store;
    const struct volume_uses was =
        old != NULL ? volume_uses_of_slot(env->arena, s, old, 1) : (struct volume_uses){ 0 };
    const struct volume_uses is = volume_uses_of_slot(env->arena, s, service, 1);

    warn_of_new_volume(env, old, service, subject);
    for (size_t i = 0; compose_rules_apply(service->spec) &&
                       compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) == NULL && i < is.count;
         i++) {
        if (volume_uses_find(&was, is.items[i].name) != NULL ||
            volume_use_is_cache(service, &is.items[i]))
            continue;
        warn_of_return(env, service, &was, &is.items[i], subject);
        warn_of_split(env, service, is.items[i].name, subject);
    }
}
