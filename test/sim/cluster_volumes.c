#include "test/sim/cluster_volumes.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "managerd/model/volume_use.h"
#include "test/lib/spec_text.h"

void cluster_volumes_mount(Skep__ServiceSpec *spec, struct prng *dice, struct arena *a)
{
    uint64_t count = prng_below(dice, 2) == 0 ? 0 : 1 + prng_below(dice, 4) / 3;
    size_t at = spec->task->container->n_mounts;

    for (uint64_t i = 0; i < count; i++, at++) {
        const char *own = spec->annotations->name;
        const char *names[] = { own, arena_printf(a, "%s-{{.Task.Slot}}", own), "shared" };
        const char *policy = prng_below(dice, 4) != 0 ? "WAIT" : "FRESH";
        const char *mount = arena_printf(a, "task.container.mounts[%zu]", at);

        spec_set_all(&spec->base, a,
                     arena_printf(a,
                                  "%s.type=VOLUME %s.target=/volume%zu %s.source=%s-%s "
                                  "%s.volume_policy=VOLUME_POLICY_%s",
                                  mount, mount, at, mount, policy,
                                  names[prng_below(dice, ARRAY_LEN(names))], mount, policy));
    }
}

void cluster_volumes_repair(Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        if (c->mounts[i]->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET)
            c->mounts[i]->volume_policy = SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
    }
}

static struct volume_place *place_of(struct volume_model *m, const char *service, uint64_t slot,
                                     const char *volume)
{
    for (size_t i = 0; i < m->count; i++) {
        struct volume_place *p = &m->places[i];

        if (p->slot == slot && strcmp(p->service, service) == 0 && strcmp(p->volume, volume) == 0)
            return p;
    }
    ASSERT(m->count < VOLUME_PLACES_MAX);
    struct volume_place *p = &m->places[m->count++];

    p->slot = slot;
    (void)snprintf(p->service, sizeof(p->service), "%.15s", service);
    (void)snprintf(p->volume, sizeof(p->volume), "%.31s", volume);
    return p;
}

/* A replica that was scaled away does not return to a volume that another one has used since. */
static void take_over(struct volume_model *m, const struct store *s, const Skep__Task *t,
                      const struct volume_place *taken)
{
    for (struct volume_place *p = m->places; p < m->places + m->count; p++) {
        struct store_iter it;
        bool wanted = false;

        if (p == taken || strcmp(p->service, taken->service) != 0 ||
            strcmp(p->volume, taken->volume) != 0 || strcmp(p->node_id, taken->node_id) != 0)
            continue;
        for (const Skep__Task *o = store_slot_tasks(s, t->service_id, p->slot, &it);
             o != NULL && o->slot == p->slot; o = store_iter_next(&it))
            wanted |= o->desired_state < SKEP__TASK_STATE__TASK_REMOVE;
        if (!wanted)
            p->node_id[0] = '\0';
    }
}

static int on_assigned(struct volume_model *m, const struct store *s, const Skep__Task *t,
                       struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Revision *r = store_task_revision(s, t);

    if (r == NULL || r->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return 0;
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count; i++) {
        struct volume_place *p =
            place_of(m, r->spec->annotations->name, t->slot, uses.items[i].name);

        p->unprotected |= uses.items[i].policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
        if (!p->unprotected && p->task_count > 0 && p->node_id[0] != '\0' &&
            strcmp(p->node_id, t->node_id) != 0)
            return err_set(e, ERR_INTERNAL,
                           "V1: task %s of %s.%" PRIu64 " goes to %s, but %s is on %s", t->id,
                           p->service, p->slot, t->node_id, p->volume, p->node_id);
        p->task_count = p->node_id[0] != '\0' ? p->task_count + 1 : 1;
        m->returns += !p->unprotected && p->node_id[0] != '\0';
        (void)snprintf(p->node_id, sizeof(p->node_id), "%s", t->node_id);
        take_over(m, s, t, p);
    }
    return 0;
}

static bool was_rejected(const Skep__Task *t)
{
    return t != NULL && t->status->state == SKEP__TASK_STATE__TASK_REJECTED && !t->status->evicted;
}

/* A task that could not be prepared has written nothing. */
static void on_rejected(struct volume_model *m, const struct store *s, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Revision *r = store_task_revision(s, t);
    struct volume_uses uses = volume_uses_of_task(&a, s, t);

    for (size_t i = 0; i < uses.count && r->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED;
         i++)
        place_of(m, r->spec->annotations->name, t->slot, uses.items[i].name)->task_count--;
}

/* A move takes the data along, and a release gives it up. */
static void on_volume(struct volume_model *m, const Skep__Volume *before, const Skep__Volume *after)
{
    for (size_t i = 0; i < m->count; i++) {
        struct volume_place *p = &m->places[i];

        if (strcmp(p->volume, volume_name(before)) == 0 &&
            strcmp(p->node_id, before->holder->node_id) == 0)
            (void)snprintf(p->node_id, sizeof(p->node_id), "%s",
                           after->released ? "" : after->holder->node_id);
    }
}

static bool is_assigned(const Skep__Task *t)
{
    return t != NULL && t->node_id[0] != '\0';
}

int cluster_volumes_change(struct volume_model *m, const struct store *s,
                           const struct store_event *ev, struct err *e)
{
    const void *before = ev->before, *after = ev->after;

    if (ev->kind == SKEP__KIND__KIND_VOLUME && ev->action == STORE_UPDATE)
        on_volume(m, before, after);
    if (ev->kind == SKEP__KIND__KIND_TASK && is_assigned(before) && was_rejected(after) &&
        !was_rejected(before))
        on_rejected(m, s, after);
    if (ev->kind == SKEP__KIND__KIND_TASK && is_assigned(after) && !is_assigned(before))
        return on_assigned(m, s, after, e);
    return 0;
}
