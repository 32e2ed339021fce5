/* Makes the target of a move, and the node of a standby copy or side, get the images of the tasks
 * that may start there. */
#include <inttypes.h>
#include <string.h>

#include "common/crc32c.h"
#include "common/model/mirror.h"
#include "common/model/node.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/registry_logins.h"
#include "managerd/volumes/core/internal.h"

/* A service that is scaled to 0, or a job that has completed, starts nothing on the target. */
static bool wants_tasks(const struct store *s, const Skep__Service *service)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING ||
            (t->desired_state == SKEP__TASK_STATE__TASK_COMPLETE &&
             t->status->state <= SKEP__TASK_STATE__TASK_RUNNING))
            return true;
    }
    return false;
}

/* Returns the cluster's login for a service that has no credentials of its own, or NULL. */
static const Skep__RegistryLogin *cluster_login(const struct run *r, const Skep__ContainerSpec *c)
{
    return c->registry_auth[0] == '\0'
               ? registry_login_of_image(store_cluster(r->env->store), c->image)
               : NULL;
}

/* The key changes with the image, its policy and the login, so an update of the service gives a new
 * step. */
static char *key_of(struct run *r, const char *owner_id, const Skep__Service *service)
{
    const Skep__ContainerSpec *c = service->spec->task->container;
    const Skep__RegistryLogin *login = cluster_login(r, c);
    uint32_t credentials = login != NULL ? crc32c(0, &login->updated_at, sizeof(login->updated_at))
                                         : crc32c(0, c->registry_auth, strlen(c->registry_auth));

    return arena_printf(&r->arena, "%s-%08" PRIx32 "%08" PRIx32 "-pull", owner_id,
                        crc32c(service->spec->never_pulls != 0, c->image, strlen(c->image)),
                        credentials);
}

static bool will_want_tasks(const Skep__Service *x)
{
    return x->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
           (x->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED
                ? x->spec->replicated->replicas > 0
                : x->spec->schedule != NULL);
}

static void want_images(struct run *r, const Skep__Volume *v, const char *node_id,
                        const char *owner_id, const Skep__Mirror *m)
{
    const struct store *s = r->env->store;
    const struct plan p = plan_gather(r->env, &r->arena, v);
    const struct mirrors_services all =
        m != NULL ? mirrors_with_partners(&r->arena, s, mirrors_services_of(&r->arena, s, m))
                  : (struct mirrors_services){ p.services, p.service_count };

    for (size_t i = 0; i < all.count; i++) {
        const Skep__ContainerSpec *c = all.items[i]->spec->task->container;
        const Skep__RegistryLogin *login = cluster_login(r, c);
        Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;

        if (!wants_tasks(s, all.items[i]) && !(m != NULL && will_want_tasks(all.items[i])))
            continue;
        step.id = key_of(r, owner_id, all.items[i]);
        step.action = STEP_ACTION(PULL);
        step.volume = (char *)volume_name(v);
        step.image = c->image;
        step.never_pulls = all.items[i]->spec->never_pulls;
        step.registry_auth = login != NULL ? login->auth : c->registry_auth;
        steps_want(r->m->steps, node_id, &step);
    }
}

static bool is_live_copy(const Skep__VolumeOperation *op)
{
    return op != NULL && op->type == VOLUME_TYPE(MOVE) && op->phase == VOLUME_PHASE(COPYING);
}

void images_want_steps(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeCopy *standby = volume_standby(v);
    const Skep__Mirror *m = mirrors_get(r->env->store, v->mirror_id);
    const Skep__MirrorSide *side = m != NULL ? mirror_standby_side(m) : NULL;

    if (side != NULL && !node_is_down(store_node(r->env->store, side->node_id)))
        want_images(r, v, side->node_id, side->node_id, m);
    if (is_live_copy(v->operation))
        want_images(r, v, v->operation->target->node_id, v->operation->id, NULL);
    /* These steps belong to no refresh, so a slow or failed pull does not affect the copy. */
    if (standby != NULL && !node_is_down(store_node(r->env->store, standby->host->node_id)))
        want_images(r, v, standby->host->node_id, standby->host->node_id, NULL);
}

bool images_ready(struct run *r, const Skep__Volume *v, const char **ret_error)
{
    const Skep__VolumeOperation *op = v->operation;
    bool ready = true;

    if (!is_live_copy(op))
        return true;
    const struct plan p = plan_gather(r->env, &r->arena, v);

    for (size_t i = 0; i < p.service_count; i++) {
        const Skep__Service *service = p.services[i];
        const struct step_result *result = steps_result(r->m->steps, key_of(r, op->id, service));

        if (result->done || !wants_tasks(r->env->store, service))
            continue;
        ready = false;
        if (result->failed)
            *ret_error =
                arena_printf(&r->arena, "node %s cannot get the image of service %s: %s",
                             op->target->hostname, service->spec->annotations->name, result->error);
    }
    return ready;
}
