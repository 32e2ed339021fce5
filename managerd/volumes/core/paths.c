/* Makes the target of a move check that it has the paths which the tasks bind, before they stop. */
#include <inttypes.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

/* Returns the step for one service; it has no paths if there is nothing to check. */
static Skep__VolumeStep step_of(struct run *r, const Skep__Volume *v, const Skep__Service *service)
{
    const Skep__ContainerSpec *c = service->spec->task->container;
    Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;

    step.id = arena_printf(&r->arena, "%s-%.12s-%" PRIu64 "-paths", v->operation->id, service->id,
                           service->meta->spec_version);
    step.action = STEP_ACTION(CHECK_PATHS);
    step.volume = (char *)volume_name(v);
    step.paths = arena_array(&r->arena, c->n_mounts + 1, sizeof(char *));
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (m->type == SKEP__MOUNT__TYPE__BIND && !m->bind_create && !mount_is_engine_socket(m) &&
            strstr(m->source, "{{") == NULL)
            step.paths[step.n_paths++] = m->source;
    }
    return step;
}

static struct plan plan_to_check(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;
    const Skep__Node *target = op != NULL ? store_node(r->env->store, op->target->node_id) : NULL;

    if (target == NULL || level_of_node(target) < LEVEL_5 || op->type != VOLUME_TYPE(MOVE) ||
        op->holds_tasks)
        return (struct plan){ .service_count = 0 };
    return plan_gather(r->env, &r->arena, v);
}

void paths_want_steps(struct run *r, const Skep__Volume *v)
{
    const struct plan p = plan_to_check(r, v);

    for (size_t i = 0; i < p.service_count; i++) {
        const Skep__VolumeStep step = step_of(r, v, p.services[i]);

        if (step.n_paths > 0)
            steps_want(r->m->steps, v->operation->target->node_id, &step);
    }
}

bool paths_ready(struct run *r, const Skep__Volume *v, const char **ret_error)
{
    const struct plan p = plan_to_check(r, v);
    bool ready = true;

    for (size_t i = 0; i < p.service_count; i++) {
        const Skep__VolumeStep step = step_of(r, v, p.services[i]);
        const struct step_result *result = steps_result(r->m->steps, step.id);

        ready = ready && (step.n_paths == 0 || result->done);
        if (result->failed)
            *ret_error = arena_printf(&r->arena, "service %s cannot run on node %s: %s",
                                      p.services[i]->spec->annotations->name,
                                      v->operation->target->hostname, result->error);
    }
    return ready;
}
