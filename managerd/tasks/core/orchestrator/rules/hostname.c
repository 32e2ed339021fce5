/* Records the hostnames of a Compose project's replicas, and gives them to their next tasks
 * (managerd/model/hostnames.h). */
#include <string.h>

#include "managerd/model/container_spec.h"
#include "managerd/model/hostnames.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

static bool applies(const struct pass *p, const Skep__ServiceSpec *spec, uint64_t slot)
{
    return hostnames_are_kept(spec, slot) && level_of_cluster(p->env->store) >= LEVEL_6;
}

/* Tells whether t has a successor that was created without a name, and so gets one from its engine.
 */
static bool has_nameless_successor(const struct slot *s, const Skep__Task *t)
{
    const Skep__Task *newest = slot_newest(s);

    return newest != t && task_is_live(newest) && newest->hostname[0] == '\0';
}

bool hostname_record(struct pass *p, const struct slot *s, const Skep__Task *t,
                     Skep__Service *service)
{
    if (t == NULL || t->desired_state >= SKEP__TASK_STATE__TASK_REMOVE ||
        has_nameless_successor(s, t) || !applies(p, service_spec_of(p, t), t->slot))
        return false;
    uint64_t digest = container_spec_digest(service_spec_of(p, t));
    const char *name = hostnames_of_task(&p->o->scratch, t);

    return name != NULL && hostnames_find(service, t->slot, digest) == NULL &&
           hostnames_put(&p->o->scratch, service, t->slot, digest, name);
}

bool hostname_forget_removed(struct pass *p, Skep__Service *service)
{
    const Skep__ServiceSpec *spec = service->spec;
    size_t before = service->n_hostnames, count = 0;

    /* A service that is scaled to zero keeps its names for its data. */
    if (before == 0 || spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
        spec->replicated->replicas == 0)
        return false;
    Skep__ReplicaHostname **kept =
        arena_array(&p->o->scratch, before, sizeof(Skep__ReplicaHostname *));

    for (size_t i = 0; i < before; i++) {
        bool exists = service->hostnames[i]->slot <= spec->replicated->replicas;

        for (size_t k = 0; !exists && k < p->slot_count; k++)
            exists = p->slots[k].number == service->hostnames[i]->slot;
        if (exists)
            kept[count++] = service->hostnames[i];
    }
    service->hostnames = kept;
    service->n_hostnames = count;
    return count != before;
}

void hostname_fit_task(const struct pass *p, Skep__Task *t)
{
    const Skep__ServiceSpec *spec = p->service->spec;
    const char *name = applies(p, spec, t->slot) && p->service->n_hostnames > 0
                           ? hostnames_find(p->service, t->slot, container_spec_digest(spec))
                           : NULL;

    if (name != NULL)
        t->hostname = (char *)name;
}

bool hostname_take_over(struct pass *p, const Skep__Task *from, Skep__Task *t)
{
    const char *name = hostnames_of_task(&p->o->scratch, from);

    if (name == NULL || !applies(p, p->service->spec, t->slot))
        return true;
    if (t->hostname[0] == '\0')
        t->hostname = (char *)name;
    return strcmp(t->hostname, name) == 0;
}
