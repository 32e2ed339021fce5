#include "ctl/compose/image_removal.h"

#include <string.h>

#include "common/model/image_name.h"
#include "common/model/level.h"
#include "ctl/compose/containers.h"
#include "ctl/ops/image.h"

/* The tasks and containers of a removed service hold its image for a moment. */
enum { IN_USE_MS = 10 * 1000, PAUSE_MS = 500 };

static void add_name(struct ctl *c, struct strings *names, const char *image)
{
    if (parse_image(&c->arena, image, &image, NULL) == 0 && !strings_has(names, image))
        strings_add(&c->arena, names, image);
}

static struct strings names_of(struct ctl *c, const struct deployed *d, bool all)
{
    struct strings names = { 0 };

    for (size_t i = 0; d->project != NULL && i < d->project->service_count; i++) {
        const struct project_service *s = &d->project->services[i];

        if ((d->named.count == 0 || strings_has(&d->named, s->name)) &&
            (all || value_get(s->from->value, "image") == NULL))
            add_name(c, &names, s->image);
    }
    for (size_t i = 0; i < d->selected.count; i++) {
        const Skep__ServiceSpec *spec = d->selected.items[i]->service->spec;
        const char *image = compose_label(spec, STACK_LABEL_IMAGE);
        const char *implied = arena_printf(&c->arena, "%s-%s", d->name, compose_name(spec));

        if (image != NULL && (all || strcmp(image, implied) == 0))
            add_name(c, &names, image);
        /* An engine that pulled by digest knows the image only by that. */
        if (all && !image_name_is_cluster(spec->task->container->image))
            add_name(c, &names, spec->task->container->image);
    }
    return names;
}

/* Tells whether the name is gone from the cluster and from the engines; e says why not. */
static bool remove_name(struct ctl *c, const struct objects *nodes, const char *name, struct err *e)
{
    struct cluster_image image;
    bool gone = true;

    if (image_find(ctl_context(c), NULL, name, &image, NULL) == 0) {
        (void)err_set(e, ERR_PRECONDITION, "a service or one of its revisions needs it");
        return false;
    }
    for (size_t i = 0; i < nodes->count; i++) {
        const struct engine_request r = {
            .node = nodes->items[i]->node->id,
            .method = "DELETE",
            .path = arena_printf(&c->arena, "/images/%s", engine_quote(&c->arena, name)),
            .limit_ms = COMPOSE_ENGINE_MS,
        };
        int rc = engine_json(c->client, &r, NULL, gone ? e : NULL);

        gone &= rc == 0 || rc == -ERR_NOT_FOUND;
    }
    return gone;
}

static int remove_names(struct ctl *c, const struct objects *nodes, struct strings names,
                        struct err *e)
{
    uint64_t end_ms = client_now_ms(c->client) + IN_USE_MS;
    int rc = 0;

    while (rc == 0 && names.count > 0) {
        struct image_inventory pruned;
        struct strings left = { 0 };

        rc = client_sleep(c->client, PAUSE_MS, e);
        if (rc == 0)
            rc = images_prune(ctl_context(c), false, &names, &pruned, e);
        for (size_t i = 0; rc == 0 && i < names.count; i++) {
            struct err why = { 0 };

            if (remove_name(c, nodes, names.items[i], &why))
                continue;
            if (client_now_ms(c->client) < end_ms)
                strings_add(&c->arena, &left, names.items[i]);
            else
                (void)fprintf(c->err, "Keeping image %s: %s\n", names.items[i], why.message);
        }
        names = left;
    }
    return rc;
}

int compose_remove_images(struct ctl *c, const struct deployed *d, bool all, struct err *e)
{
    struct strings names = names_of(c, d, all);
    struct objects nodes = { 0 };
    Skep__Cluster *cluster = NULL;
    int rc = cluster_get(ctl_context(c), &cluster, e);

    if (rc == 0 && cluster->feature_level < LEVEL_5)
        return err_set(e, ERR_PRECONDITION,
                       "--rmi needs feature level 5, so the images stay; 'ctl image prune --all' "
                       "removes those of all projects");
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, e);
    for (size_t i = 0; rc == 0 && i < names.count; i++)
        (void)fprintf(c->out, "Removing image %s\n", names.items[i]);
    return rc < 0 || client_is_dry(c->client) ? rc : remove_names(c, &nodes, names, e);
}
