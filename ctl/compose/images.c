#include "ctl/compose/images.h"

#include <string.h>

#include "ctl/client/engine.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/pulled.h"

enum { ENGINE_ANSWER_MS = 10 * 1000, NODES_ASKED_MAX = 20 };

struct chosen_image {
    struct chosen_image *next;
    const char *name;
    struct cluster_image image; /* without a reference: the cluster has none of this name */
    bool used;
    bool shared; /* share_local() has seen it */
};

static const char *policy_of(const struct image_choice *c, const struct project_service *s)
{
    return strcmp(c->pull, "policy") != 0 ? c->pull : s->pull_policy;
}

/* Finds the cluster's image of this service, and builds it if that is due. Does so once per name.
 */
static int find_or_build(struct image_choice *c, const struct project_service *s,
                         struct chosen_image **ret, struct err *e)
{
    struct ctl *ctl = c->project->ctl;
    const struct project_service *source = c->no_build ? NULL : build_source(c->project, s);
    struct chosen_image *x = c->first;

    while (x != NULL && strcmp(x->name, s->image) != 0)
        x = x->next;
    if (x != NULL) {
        *ret = x;
        return 0;
    }
    x = ARENA_NEW(&ctl->arena, struct chosen_image);
    *x = (struct chosen_image){ .next = c->first, .name = s->image };
    bool again = source != NULL && (c->build || strcmp(source->pull_policy, "build") == 0);
    int rc = again ? -ERR_NOT_FOUND : image_find(ctl_context(ctl), s->image, &x->image, e);

    if (rc == -ERR_NOT_FOUND && source != NULL)
        rc = build_service(c->project, source, &(struct build_options){ .quiet = c->quiet },
                           &x->image, e);
    else if (rc == -ERR_NOT_FOUND)
        rc = 0;
    if (rc == 0)
        *ret = c->first = x;
    return rc;
}

static int node_has_image(struct ctl *c, const Skep__Node *node, const char *image)
{
    const struct engine_request r = {
        .node = node->id,
        .method = "GET",
        .path = arena_printf(&c->arena, "/images/%s/json", image),
        .limit_ms = ENGINE_ANSWER_MS,
    };

    return engine_json(c->client, &r, NULL, NULL);
}

/* Brings an image into the cluster that no registry has, but this host's engine: one from `docker
 * build` or `docker load`. That is not needed when every node has an image of its name. */
static int share_local(const struct image_choice *c, const char *image, struct chosen_image *x,
                       struct err *e)
{
    struct ctl *ctl = c->project->ctl;
    bool missing = c->nodes->count > NODES_ASKED_MAX;

    if (x->shared || c->here == NULL || c->nodes->count == 1)
        return 0;
    x->shared = true;
    if (node_has_image(ctl, c->here, image) < 0)
        return 0;
    for (size_t i = 0; !missing && i < c->nodes->count; i++) {
        const Skep__Node *n = c->nodes->items[i]->node;

        missing = n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_READY &&
                  node_has_image(ctl, n, image) == -ERR_NOT_FOUND;
    }
    if (!missing)
        return 0;
    (void)fprintf(ctl->out, "Pushing %s from this host's engine into the cluster\n", x->name);
    return image_push(ctl_context(ctl), x->name, &x->image, e);
}

static int choose(struct image_choice *c, struct pulled *pulled, Skep__ServiceSpec *spec,
                  struct err *e)
{
    struct ctl *ctl = c->project->ctl;
    const struct project_service *s = project_find(c->project, compose_name(spec));
    const char *asked = spec->task->container->image, *policy = policy_of(c, s);
    const struct image *known = pulled_find(pulled, asked);
    bool always = strcmp(policy, "always") == 0;
    struct chosen_image *x = NULL;
    int rc = find_or_build(c, s, &x, e);

    if (rc < 0)
        return rc;
    const struct image *newest =
        always && (build_source(c->project, s) == NULL || c->no_build)
            ? image_resolve(&c->deployment->images, ctl, spec->task->container)
            : NULL;

    if (newest != NULL && known != NULL)
        pulled_set(pulled, newest); /* or the next `up` would go back to the pulled one */
    if (newest != NULL || (known != NULL && x->image.reference == NULL)) {
        image_put(newest != NULL ? newest : known, &ctl->arena, spec->task);
        return 0;
    }
    if (x->image.reference == NULL &&
        !deployment_choose_image(c->deployment, strcmp(policy, "never") == 0 ? "never" : "changed",
                                 spec))
        rc = share_local(c, asked, x, e);
    if (rc == 0 && x->image.reference != NULL) {
        image_pin(ctl_context(ctl), &x->image, spec->task);
        x->used = true;
    }
    return rc;
}

int images_choose(struct image_choice *c, struct err *e)
{
    const struct stack_plan *plan = &c->deployment->plan;
    struct pulled pulled;
    int rc = pulled_read(c->project->ctl, c->project->name, &pulled, e);

    /* A node that cannot get the image says why, and `up` reports that. */
    c->deployment->images.quiet = true;
    for (size_t i = 0; rc == 0 && i < plan->services.count; i++)
        rc = choose(c, &pulled, plan->services.items[i], e);
    return rc < 0 ? rc : pulled_write(&pulled, e);
}

int images_replicate(const struct image_choice *c, struct err *e)
{
    int rc = 0;

    for (const struct chosen_image *x = c->first; rc == 0 && x != NULL; x = x->next)
        rc = x->used ? image_replicate(ctl_context(c->project->ctl), &x->image, e) : 0;
    return rc;
}
