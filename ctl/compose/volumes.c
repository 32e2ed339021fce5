#include "ctl/compose/volumes.h"

#include <string.h>

#include "ctl/ops/volume_remove.h"
#include "ctl/ops/volume_view.h"

static void add_once(struct ctl *c, struct strings *names, const char *name)
{
    if (name[0] != '\0' && !strings_has(names, name))
        strings_add(&c->arena, names, name);
}

static bool is_mounted(const struct deployed *d, const char *volume)
{
    for (size_t i = 0; i < d->project->service_count; i++) {
        const struct project_service *s = &d->project->services[i];

        if (strings_has(&d->named, s->name) && strings_has(&s->volumes, volume))
            return true;
    }
    return false;
}

/* Lists the volumes that the files define, or else those that the services were given by the
 * project. External volumes are in neither list. */
static struct strings own_volumes(struct ctl *c, const struct deployed *d)
{
    const struct value *all = d->project != NULL ? value_get(d->project->model, "volumes") : NULL;
    struct strings names = { 0 };

    for (size_t i = 0; all != NULL && i < all->count; i++) {
        const char *name = value_get_text(all->members[i].value, "name");

        if (strcmp(value_get_text(all->members[i].value, "external"), "true") != 0 &&
            (d->named.count == 0 || is_mounted(d, name)))
            add_once(c, &names, name);
    }
    for (size_t i = 0; d->project == NULL && i < d->selected.count; i++) {
        const Skep__ContainerSpec *k = d->selected.items[i]->service->spec->task->container;

        for (size_t m = 0; m < k->n_mounts; m++) {
            const char *stack =
                kv_get(k->mounts[m]->n_volume_labels, k->mounts[m]->volume_labels, STACK_LABEL);

            if (stack != NULL && strcmp(stack, d->name) == 0)
                add_once(c, &names, k->mounts[m]->source);
        }
    }
    return names;
}

/* A name with a template stands for the volumes that the removed services made from it. */
static bool is_own(const struct deployed *d, const struct strings *names, const Skep__Volume *v)
{
    const char *name = v->spec->annotations->name;
    bool claimed = false;

    for (size_t i = 0; i < v->n_claims; i++) {
        for (size_t k = 0; k < d->selected.count; k++)
            claimed |=
                strcmp(v->claims[i]->service, service_name(d->selected.items[k]->service)) == 0;
    }
    for (size_t i = 0; claimed && i < names->count; i++) {
        const char *template = strstr(names->items[i], "{{");

        if (template != NULL && template != names->items[i] &&
            strncmp(name, names->items[i], (size_t)(template - names->items[i])) == 0)
            return true;
    }
    return strings_has(names, name);
}

int compose_remove_volumes(struct ctl *c, const struct deployed *d, bool only_anonymous)
{
    struct strings names = only_anonymous ? (struct strings){ 0 } : own_volumes(c, d);
    struct objects all = { 0 };
    struct err e = { 0 };
    int status = 0;
    int rc =
        names.count > 0 ? object_list(ctl_context(c), SKEP__KIND__KIND_VOLUME, NULL, &all, &e) : 0;

    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t i = 0; i < all.count; i++) {
        if (!volume_is_whole(all.items[i]) || !is_own(d, &names, all.items[i]->volume))
            continue;
        const Skep__Volume *v = all.items[i]->volume;

        (void)fprintf(c->out, "Removing volume %s on %s\n", v->spec->annotations->name,
                      v->holder->hostname);
        if (volume_remove(ctl_context(c), v, false, &e) < 0)
            status = ctl_fail(c, "ctl volume rm: %s", e.message);
    }
    return status;
}
