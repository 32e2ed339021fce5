#include "managerd/requests/core/writers.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/model/title.h"
#include "managerd/access/core/access.h"
#include "managerd/model/constraint.h"
#include "managerd/model/update_order.h"
#include "managerd/model/writer.h"
#include "managerd/store/revisions.h"
#include "managerd/store/each.h"

static const char *stack_of(const Skep__Service *service)
{
    return access_stack_label(service->spec->annotations);
}

static struct title title_for(const struct control_env *env, const Skep__Service *other)
{
    return access_sees(env->who, env->core->store, &other->base)
               ? title_of_service(other->spec)
               : (struct title){ "a service of another project" };
}

static uint64_t replicas_of(const Skep__Service *service)
{
    return service != NULL && service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED
               ? service->spec->replicated->replicas
               : 0;
}

/* Tells whether the service's mount means the files on this node. The members of a cluster often
 * have one volume name or path, each on its own host. */
static bool uses_files_on(const struct store *s, const Skep__Service *service, const Skep__Mount *m,
                          const char *node_id)
{
    const Skep__Placement *placement = service->spec->task->placement;
    const char *tie = compose_label(service->spec, BINDS_LABEL_NODE);
    const Skep__Node *node = store_node(s, node_id);

    if (!volume_mount_may_bind(m))
        return tie != NULL ? strcmp(tie, node_id) == 0 : store_count(s, SKEP__KIND__KIND_NODE) == 1;
    const Skep__Volume *own = volume_of_slot(s, service, m->source, 1);

    if (own != NULL)
        return strcmp(own->holder->node_id, node_id) == 0;
    return node != NULL && node_constraints_match(placement, node);
}

/* Returns a task of `other` that has its node, and would collide with the service there. */
static const Skep__Task *server_in_the_way(const struct store *s, const Skep__Service *service,
                                           const Skep__Service *other)
{
    struct store_iter it;

    if (other->run_state == SKEP__RUN_STATE__RUN_STOPPED || replicas_of(other) == 0)
        return NULL;
    for (const Skep__Task *t = store_service_tasks(s, other->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r =
            task_is_wanted(t) && task_is_on_node(t) ? store_task_revision(s, t) : NULL;
        const Skep__Mount *m =
            r != NULL ? database_collision(service->spec, 1, r->spec, t->slot) : NULL;

        if (m != NULL && uses_files_on(s, service, m, t->node_id))
            return t;
    }
    return NULL;
}

static int check_replicas(const Skep__Service *old, const Skep__Service *service, struct err *e)
{
    const Skep__ServiceSpec *spec = service->spec;
    const Skep__Mount *m = database_collision(spec, 1, spec, 2);

    if (m == NULL || replicas_of(service) <= MAX(replicas_of(old), (uint64_t)1) ||
        !(volume_mount_may_bind(m) ? compose_shares_volume(spec, m)
                                   : compose_label(spec, BINDS_LABEL_NODE) != NULL))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "several replicas would run PostgreSQL on %.60s, which destroys its data; keep "
                   "one replica",
                   m->source);
}

int writers_check(const struct control_env *env, const Skep__Service *old,
                  const Skep__Service *service, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Mount *data = database_collision(service->spec, 1, service->spec, 1);

    if (data != NULL && data->volume_shared)
        return err_set(e, ERR_INVALID,
                       "%.60s has PostgreSQL's data; shared is only for plain files", data->target);
    if (replicas_of(service) == 0 || database_mount(service->spec) == NULL)
        return 0;
    int rc = check_replicas(old, service, e);

    /* A server that has the folder already can always be changed. */
    if (rc < 0 || service->run_state == SKEP__RUN_STATE__RUN_STOPPED ||
        (old != NULL && server_in_the_way(s, service, old) != NULL))
        return rc;
    EACH_OBJECT (Skep__Service, o, s, SKEP__KIND__KIND_SERVICE) {
        const Skep__Mount *m = database_collision(service->spec, 1, o->spec, 1);
        bool own = stack_of(o)[0] != '\0' && strcmp(stack_of(o), stack_of(service)) == 0;
        const char *advice = "stop that one, or start empty on another volume";

        /* A stack's rollback changes the other service in the same transaction. */
        if (m == NULL || (own && env->rollback != NULL) || server_in_the_way(s, service, o) == NULL)
            continue;
        if (own && compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL)
            advice = "name a command, or use 'exec'";
        else if (own)
            advice = compose_rules_apply(service->spec)
                         ? "after a rename, run 'up --remove-orphans'"
                         : "after a rename, deploy with --prune";
        return err_set(
            e, ERR_PRECONDITION,
            "%s runs PostgreSQL on %.60s, and a second server would destroy its data; %s",
            title_for(env, o).s, m->source, advice);
    }
    return 0;
}

void writers_forget_guest(const struct control_env *env, const Skep__Service *service,
                          struct store_tx *tx)
{
    const struct store *s = env->core->store;
    const char *name = service->spec->annotations->name;

    if (revisions_stack_name(service->spec) != NULL || strchr(name, '_') == NULL ||
        compose_name_is_of_run(name))
        return;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME);
         o != NULL && !store_tx_full(tx); o = store_next(s, o)) {
        const Skep__Volume *old = (const Skep__Volume *)o;
        Skep__Volume v = *old;

        /* Among several volumes of one name, only its claim leads a service back to its own. */
        if (v.stack[0] == '\0' || v.anonymous || !access_has_stack(env->who, v.stack) ||
            volume_first_named(s, volume_name(old)) != old || volume_next_named(s, old) != NULL)
            continue;
        v.claims = arena_array(env->arena, old->n_claims + 1, sizeof(Skep__VolumeClaim *));
        v.n_claims = 0;
        for (size_t i = 0; i < old->n_claims; i++) {
            if (strcmp(old->claims[i]->service, name) != 0)
                v.claims[v.n_claims++] = old->claims[i];
        }
        if (v.n_claims == old->n_claims)
            continue;
        /* A volume without a claim gets no backup, so the last one becomes that of a run. */
        if (v.n_claims == 0) {
            v.claims[v.n_claims++] =
                arena_dup(env->arena, old->claims[0], sizeof(Skep__VolumeClaim));
            v.claims[0]->service =
                arena_printf(env->arena, "%.40s" COMPOSE_RUN_INFIX "00000000", name);
        }
        store_tx_update(tx, &v.base, old->meta->version, 0);
    }
}

/* ---- warnings ---- */

static bool both_write(const struct store *s, const Skep__Service *service, const Skep__Mount *m,
                       const Skep__Service *other)
{
    const Skep__ContainerSpec *c = other->spec->task->container;
    bool writes = false;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++)
        writes |= !c->mounts[i]->read_only && strcmp(c->mounts[i]->source, m->source) == 0;
    if (!writes || strcmp(stack_of(other), stack_of(service)) == 0)
        return false;
    if (m->type == SKEP__MOUNT__TYPE__BIND) {
        const char *tie = compose_label(other->spec, BINDS_LABEL_NODE);

        return tie != NULL && uses_files_on(s, service, m, tie);
    }
    const Skep__Volume *v = volume_of_slot(s, other, m->source, 1);

    return v == NULL || uses_files_on(s, service, m, v->holder->node_id);
}

static char *warning_of(const struct control_env *env, const Skep__Service *service,
                        const Skep__Mount *m)
{
    const struct store *s = env->core->store;
    const char *name = service->spec->annotations->name;

    EACH_OBJECT (Skep__Service, o, s, SKEP__KIND__KIND_SERVICE) {
        if (strcmp(o->id, service->id) != 0 && both_write(s, service, m, o))
            return arena_printf(
                env->arena,
                "Warning: service %s and %s both write to %s; if they are not meant to "
                "share these files, give each its own",
                name, title_for(env, o).s, m->source);
    }
    /* The owner is down, or was renamed, so this is said only until the service has the volume. */
    for (const Skep__Volume *v = volume_first_named(s, m->source); v != NULL;
         v = volume_next_named(s, v)) {
        if (v->stack[0] != '\0' && strcmp(v->stack, stack_of(service)) != 0 &&
            (service->meta == NULL || !volume_has_claim(v, name, 1)) &&
            access_has_stack(env->who, v->stack) &&
            uses_files_on(s, service, m, v->holder->node_id))
            return arena_printf(
                env->arena,
                "Warning: service %s writes to volume %s, which has the data of project %s", name,
                m->source, v->stack);
    }
    return NULL;
}

void writers_warn_of_others(const struct control_env *env, const Skep__Service *service,
                            struct control_subject *subject)
{
    const Skep__ContainerSpec *c = service->spec->task->container;

    for (size_t i = 0; c != NULL && stack_of(service)[0] != '\0' && i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        /* Files such as /etc/localtime are often bound without `ro`, and never written. */
        if (m->read_only || m->source[0] == '\0' || mount_is_engine_socket(m) ||
            strncmp(m->source, "/etc/", strlen("/etc/")) == 0 ||
            strstr(m->source, ".Service.") != NULL)
            continue;
        char *warning = warning_of(env, service, m);

        if (warning != NULL && subject->warning_count < CONTROL_WARNINGS_MAX)
            subject->warnings[subject->warning_count++] = warning;
    }
}

void writers_warn_of_start_first(const struct control_env *env, const Skep__Service *service,
                                 struct control_subject *subject)
{
    const Skep__UpdateConfig *u = service->spec->update;

    if (u != NULL && u->order == SKEP__UPDATE_ORDER__ORDER_START_FIRST &&
        subject->warning_count < CONTROL_WARNINGS_MAX &&
        writer_stops_first(env->core->store, service))
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena,
            "service %s is updated stop-first, not start-first: it is the only writer of its data, "
            "so two of its tasks must not run at once",
            service->spec->annotations->name);
}

void writers_tell_order(const struct control_env *env, const Skep__Service *old,
                        const Skep__Service *service, struct control_subject *subject)
{
    const Skep__ServiceSpec *spec = service->spec;
    const Skep__UpdateConfig *u = service_in_rollback(service) ? spec->rollback : spec->update;

    if (u == NULL || u->order != SKEP__UPDATE_ORDER__ORDER_AUTO ||
        service_specs_agree(old->spec, spec) ||
        old->spec->task->restart_count != spec->task->restart_count ||
        subject->warning_count >= CONTROL_WARNINGS_MAX)
        return;
    const Skep__Task *t = update_order_witness(env->core->store, old);
    const char *why = update_order_obstacle(env->arena, env->core->store, service);

    /* A migration that has completed has nothing to stop. */
    if (why != NULL && t != NULL && !task_completed(t) &&
        old->run_state == SKEP__RUN_STATE__RUN_ACTIVE)
        subject->warnings[subject->warning_count++] =
            arena_printf(env->arena, "Service %s stops each task before its successor starts: %s",
                         spec->annotations->name, why);
    else if (why == NULL && replicas_of(service) == 1 && !service_gets_requests(spec, NULL))
        subject->warnings[subject->warning_count++] = arena_printf(
            env->arena, "Service %s listens on a port, so its new task starts beside the old one",
            spec->annotations->name);
}
