#include "ctl/compose/stateless.h"

#include <string.h>

#include "common/model/image_name.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "ctl/compose/containers.h"
#include "ctl/stack/mirrors.h"

enum { NODES_ASKED_MAX = 5 };

enum volumes { VOLUMES_UNKNOWN, VOLUMES_NONE, VOLUMES_SOME };

struct answer {
    const char *image;
    enum volumes volumes;
};

static enum volumes ask_engines(struct ctl *c, const struct objects *nodes, const char *image)
{
    char local[IMAGE_LOCAL_BYTES_MAX];
    size_t asked = 0;

    if (image_name_is_cluster(image) && image_name_hex(image) != NULL) {
        image_name_local(image, local);
        image = local;
    }
    for (size_t i = 0; i < nodes->count && asked < NODES_ASKED_MAX; i++) {
        const Skep__Node *n = nodes->items[i]->node;
        json_auto_t *answer = NULL;

        if (!node_is_ready(n))
            continue;
        asked++;
        int rc = compose_node_image(c, n->id, image, &answer, NULL);
        const json_t *volumes = json_object_get(json_object_get(answer, "Config"), "Volumes");

        if (rc == 0)
            return json_object_size(volumes) > 0 ? VOLUMES_SOME : VOLUMES_NONE;
        if (rc != -ERR_NOT_FOUND)
            break; /* a guess is not worth waiting for one engine after the other */
    }
    return VOLUMES_UNKNOWN;
}

static bool has_dependents(const struct stack_plan *plan, const char *name)
{
    for (size_t i = 0; i < plan->services.count; i++) {
        const Skep__ServiceSpec *other = plan->services.items[i];

        for (size_t k = 0; k < other->n_depends_on; k++) {
            if (strcmp(other->depends_on[k]->service, name) == 0)
                return true;
        }
    }
    return false;
}

void stateless_find(struct ctl *c, const struct objects *nodes, struct deployment *d)
{
    const struct stack_plan *plan = &d->plan;
    struct answer *known = arena_array(&c->arena, plan->services.count + 1, sizeof(*known));
    size_t count = 0;

    for (size_t i = 0; nodes->count > 1 && i < plan->services.count; i++) {
        const Skep__ServiceSpec *spec = plan->services.items[i];
        const char *name = spec->annotations->name, *image = spec->task->container->image;
        size_t at = 0;

        if (!service_has_one_replica(spec) || deployment_find(d, name) != NULL)
            continue;
        while (at < count && strcmp(known[at].image, image) != 0)
            at++;
        if (at == count)
            known[count++] = (struct answer){ image, ask_engines(c, nodes, image) };
        /* Databases and brokers, whose images have volumes, are what other services depend on. */
        if (known[at].volumes == VOLUMES_NONE ||
            (known[at].volumes == VOLUMES_UNKNOWN && !has_dependents(plan, name)))
            strings_add(&c->arena, &d->stateless, name);
    }
}

void stateless_leave_mirror(struct ctl *c, const struct objects *nodes, struct deployment *d)
{
    for (size_t i = 0; i < d->plan.services.count; i++) {
        Skep__ServiceSpec *spec = d->plan.services.items[i];

        if (stack_mirrors_is_guess(d, spec) &&
            ask_engines(c, nodes, spec->task->container->image) == VOLUMES_NONE)
            spec->mirror = NULL;
    }
}
