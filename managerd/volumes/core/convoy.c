/* Lets the moves that take a project's data off a drained node stop their tasks together, so that
 * the project is down once. They stay separate operations, each of which may fail alone or have
 * another target. Siblings are never part of one convoy, because they begin one at a time. */
#include <string.h>

#include "common/model/node.h"
#include "managerd/model/volume_moves.h"
#include "managerd/volumes/core/internal.h"

static const Skep__Service *project_user(const struct store *s, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (project_of(service) != NULL)
            return service;
    }
    return NULL;
}

/* A move that has failed before may fail for ever, and replicas stand in for each other. */
static bool is_companion(const struct store *s, const Skep__Volume *v, const Skep__Volume *other)
{
    const Skep__VolumeOperation *op = other->operation;

    if (op->type != VOLUME_TYPE(MOVE) || !op->automatic || op->holds_tasks || op->failures > 0 ||
        strcmp(op->source->node_id, v->holder->node_id) != 0 ||
        !node_is_drained(store_node(s, v->holder->node_id)))
        return false;
    const Skep__Service *a = project_user(s, v), *b = project_user(s, other);

    return a != NULL && b != NULL && a != b && strcmp(project_of(a), project_of(b)) == 0;
}

bool convoy_is_forming(const struct run *r, const Skep__Volume *v)
{
    for (size_t i = 0; i < r->busy_count; i++) {
        if (is_companion(r->env->store, v, r->busy[i]))
            return true;
    }
    return false;
}

bool convoy_waits(struct run *r, const Skep__Volume *v)
{
    const char *node_id = v->holder->node_id;

    if (v->operation->type != VOLUME_TYPE(MOVE) || !v->operation->automatic)
        return false;
    for (size_t i = 0; i < r->busy_count; i++) {
        const Skep__Volume *other = r->busy[i];

        if (!run_memo(r, other)->is_copied && is_companion(r->env->store, v, other) &&
            run_in_use(r, other, node_id))
            return run_in_use(r, v, node_id);
    }
    return false;
}

bool convoy_awaits_job(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    if (op->type != VOLUME_TYPE(MOVE) || !op->automatic || op->holds_tasks)
        return false;
    for (size_t i = 0; i < r->busy_count; i++) {
        const Skep__Volume *other = r->busy[i];

        if (strcmp(other->operation->id, op->id) != 0 &&
            !(is_companion(r->env->store, v, other) && run_in_use(r, v, v->holder->node_id)))
            continue;
        uint64_t wait_ms = volume_job_wait_ms(r->env->store, other, r->env->wall_ns);

        if (!run_reached(r, r->env->now_ms + wait_ms)) {
            r->m->watches_tasks = true;
            return true;
        }
    }
    return false;
}
