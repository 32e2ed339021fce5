/* Keeps a single writer from running twice. Its new task is held back (desired READY) until no
 * other task of the slot can be running, however long that takes.
 *
 * A task is known to have ended when its agent says so. With --stop-after-disconnect it has also
 * ended when its lease has run out (common/model/task_lease.h). Without that option nothing is
 * known about a task on a lost host, and the volume's policy decides what happens.
 *
 * DEVIATION: SwarmKit has no such guarantee. */
#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

enum { FORMER_SERVICE_POLL_MS = 250 };

static bool may_run(struct pass *p, const Skep__Task *t)
{
    if (t->desired_state <= SKEP__TASK_STATE__TASK_READY)
        return false;
    if (task_is_wanted(t) && !task_has_ended(t))
        return lost_lease_ms(p, t) != 0 || !task_lost(p, t);
    if (lost_lease_ms(p, t) != 0)
        return lost_lease_runs(p, t);
    return !task_over(t) && !lost_host(p, t);
}

/* Reads the store and not the slot, which lacks the tasks of a job's earlier iterations. The only
 * replica of a service may have had another slot number before the service was scaled down. */
static bool slot_is_taken(struct pass *p, const char *service_id, const struct slot *s)
{
    const Skep__ServiceSpec *spec = p->service->spec;
    bool any_slot =
        spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && spec->replicated->replicas == 1;
    struct store_iter it;

    for (const Skep__Task *t =
             store_slot_tasks(p->env->store, service_id, any_slot ? 0 : s->number, &it);
         t != NULL && (any_slot || t->slot == s->number); t = store_iter_next(&it)) {
        if (may_run(p, t))
            return true;
    }
    return false;
}

static bool writes_data(const Skep__Mount *m)
{
    return !m->read_only && !m->volume_shared && m->source[0] != '\0' &&
           !mount_is_engine_socket(m) && !bind_path_is_system(m->source);
}

static bool share_data(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    const char *stack = compose_label(a, STACK_LABEL), *other = compose_label(b, STACK_LABEL);
    const Skep__ContainerSpec *x = a->task->container, *y = b->task->container;
    bool shared = false;

    for (size_t i = 0; i < x->n_mounts; i++) {
        for (size_t k = 0; writes_data(x->mounts[i]) && k < y->n_mounts; k++)
            shared |= writes_data(y->mounts[k]) &&
                      strcmp(x->mounts[i]->source, y->mounts[k]->source) == 0;
    }
    return shared && stack != NULL && other != NULL && strcmp(stack, other) == 0;
}

static bool has_ever_run(const struct pass *p)
{
    struct store_iter it;
    const Skep__Task *t = store_service_tasks(p->env->store, p->service_id, &it);

    while (t != NULL && t->running_at == 0)
        t = store_iter_next(&it);
    return t != NULL;
}

/* A service with another name succeeds the removed one only if it has never run beside that. */
static bool is_in_the_way(struct pass *p, const char *removed_id, const struct slot *s)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(p->env->store, removed_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(p->env->store, t);

        if (r != NULL &&
            strcmp(r->spec->annotations->name, p->service->spec->annotations->name) == 0)
            return p->single_writer && slot_is_taken(p, removed_id, s);
        if (r != NULL && may_run(p, t))
            return share_data(r->spec, p->service->spec) && !has_ever_run(p);
    }
    return false;
}

/* A removed service may still be stopping, after `stack rm` and `stack deploy`, a rename or its
 * rollback. Its tasks' events do not cause a pass over this service, hence the timer. */
static bool former_service_runs(struct pass *p, const struct slot *s)
{
    for (struct tree_node *n = tree_first(&p->o->services); n != NULL; n = tree_next(n)) {
        const char *id = CONTAINER_OF(n, struct watched, by_id)->id;

        if (store_service(p->env->store, id) == NULL && is_in_the_way(p, id, s)) {
            p->wake_ms = MIN(p->wake_ms, p->env->now_ms + FORMER_SERVICE_POLL_MS);
            return true;
        }
    }
    return false;
}

bool writer_must_wait(struct pass *p, const struct slot *s)
{
    /* The tasks of a global slot share a host, whose agent starts one after the other. */
    return s->node_id == NULL &&
           ((p->single_writer && slot_is_taken(p, p->service_id, s)) ||
            ((p->single_writer || share_data(p->service->spec, p->service->spec)) &&
             former_service_runs(p, s)));
}
