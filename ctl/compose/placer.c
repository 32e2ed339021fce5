#include "ctl/compose/placer.h"

#include <string.h>

#include "ctl/compose/deployed.h"
#include "ctl/compose/volumes.h"

const Skep__ServiceSpec *placer_deployed(const struct placer *pl, size_t service)
{
    const Skep__Service *s =
        objects_service_named(pl->cluster->services, pl->p->services[service].cluster_name);

    return s != NULL ? s->spec : NULL;
}

Skep__ServiceSpec *placer_planned(const struct placer *pl, size_t service)
{
    return compose_planned(pl->plan, pl->p->services[service].name);
}

char **placer_host_path(Skep__Mount *m)
{
    for (size_t i = 0; m->volume_driver != NULL && i < m->volume_driver->n_options; i++) {
        if (strcmp(m->volume_driver->options[i]->key, "device") == 0)
            return &m->volume_driver->options[i]->value;
    }
    return m->type == SKEP__MOUNT__TYPE__BIND ? &m->source : NULL;
}

const char *placer_recorded_path(const struct placer *pl, size_t service, const char *target)
{
    Skep__Mount *m = compose_deployed_mount(pl->cluster->services,
                                            pl->p->services[service].cluster_name, target);
    char **path = m != NULL ? placer_host_path(m) : NULL;

    return path != NULL ? *path : NULL;
}

bool placer_is_here(const struct placer *pl, const Skep__Node *n)
{
    return pl->cluster->here != NULL && !pl->cluster->forwarded &&
           strcmp(pl->cluster->here->id, n->id) == 0;
}

/* ---- services that run together ---- */

static void join(struct placer *pl, size_t a, size_t b)
{
    size_t low = MIN(pl->group[a], pl->group[b]), high = MAX(pl->group[a], pl->group[b]);

    if (bind_service_is_global(&pl->p->services[a]) || bind_service_is_global(&pl->p->services[b]))
        return;
    for (size_t i = 0; i < pl->p->service_count; i++)
        pl->group[i] = pl->group[i] == high ? low : pl->group[i];
}

static enum compose_volume_kind kind_of(const struct placer *pl, const char *volume)
{
    return compose_volume_kind(compose_volume_find(pl->p, volume));
}

const char *placer_shared_volume(const struct placer *pl, size_t a, size_t b)
{
    const struct strings *mine = &pl->p->services[a].volumes;

    for (size_t i = 0; a != b && i < mine->count; i++) {
        if (strings_has(&pl->p->services[b].volumes, mine->items[i]) &&
            kind_of(pl, mine->items[i]) != COMPOSE_VOLUME_SHARED)
            return mine->items[i];
    }
    return NULL;
}

void placer_find_groups(struct placer *pl)
{
    pl->group = arena_array(&pl->c->arena, pl->p->service_count + 1, sizeof(*pl->group));
    for (size_t i = 0; i < pl->p->service_count; i++)
        pl->group[i] = i;
    for (size_t i = 0; i < pl->p->service_count; i++) {
        for (size_t k = 0; k < i; k++) {
            if (placer_shared_volume(pl, i, k) != NULL)
                join(pl, i, k);
        }
    }
    for (size_t i = 0; i < pl->paths.count; i++) {
        for (size_t k = 0; k < i; k++) {
            const struct bind_path *a = pl->paths.items[i], *b = pl->paths.items[k];

            if (a->kind == BIND_STAYS && b->kind == BIND_STAYS && bind_paths_overlap(a, b))
                join(pl, a->service, b->service);
        }
    }
}

/* Returns a tmpfs volume that the service shares with another, or among its replicas. The managers
 * claim no such volume, so only a tie keeps its users together. */
static const char *shared_memory(const struct placer *pl, size_t service)
{
    const struct strings *mine = &pl->p->services[service].volumes;
    const Skep__ServiceSpec *spec = placer_planned(pl, service);
    bool several = spec != NULL && service_has_several_replicas(spec);

    for (size_t i = 0; i < mine->count; i++) {
        for (size_t k = 0; k < pl->p->service_count; k++) {
            if ((several || k != service) &&
                strings_has(&pl->p->services[k].volumes, mine->items[i]) &&
                kind_of(pl, mine->items[i]) == COMPOSE_VOLUME_TMPFS)
                return mine->items[i];
        }
    }
    return NULL;
}

bool placer_is_bound(const struct placer *pl, size_t service)
{
    for (size_t i = 0; i < pl->p->service_count; i++) {
        if (pl->group[i] == pl->group[service] && shared_memory(pl, i) != NULL)
            return !bind_service_is_global(&pl->p->services[service]);
    }
    for (size_t i = 0; i < pl->paths.count; i++) {
        const struct bind_path *b = pl->paths.items[i];

        if (b->kind == BIND_STAYS && pl->group[b->service] == pl->group[service])
            return !bind_service_is_global(&pl->p->services[service]);
    }
    return false;
}
