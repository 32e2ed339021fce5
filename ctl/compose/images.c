#include "ctl/compose/images.h"

#include <string.h>

#include "common/model/level.h"
#include "ctl/compose/local_image.h"
#include "ctl/ops/service.h"

struct chosen_image {
    struct chosen_image *next;
    const char *name;
    const struct local_image
        *local;                 /* NULL: this host has none, or it is older than the last pull */
    struct cluster_image image; /* without a reference: the cluster has none of this name */
    const struct image *pulled; /* if set, the name stands for this image of a registry */
    bool compared;              /* `local` was compared with the images of the other nodes */
    bool passed_over;           /* see is_local_outdone() */
    bool used;
    bool replicated;
};

static const char *policy_of(const struct image_choice *c, const struct project_service *s)
{
    return strcmp(c->pull, "policy") != 0 ? c->pull : s->pull_policy;
}

bool images_may_pull(const struct project_service *s, const char *policy)
{
    return value_get(s->from->value, "image") != NULL && strcmp(policy, "never") != 0 &&
           (strcmp(policy, "build") != 0 || s->build == NULL) &&
           strncmp(s->image, IMAGE_NAME_PREFIX, strlen(IMAGE_NAME_PREFIX)) != 0;
}

static int push_local(struct image_choice *c, struct chosen_image *x, struct err *e)
{
    struct ctl *ctl = c->project->ctl;

    (void)fprintf(ctl->out, "Pushing %s from this host's engine into the cluster\n", x->name);
    x->pulled = NULL;
    x->local = NULL;
    pulled_outdate(&c->pulled, x->name);
    return image_push(ctl_context(ctl), x->name, &x->image, e);
}

/* A build or `compose push` also moves the name on its node's engine. Tells whether this host's
 * image is a project's build, or is older than the latest one of any project. */
static bool is_local_outdone(struct context *c, const struct chosen_image *x)
{
    const char *reference = image_name_reference(c->arena, x->name, x->local->hex);
    struct cluster_image m;

    return (image_find(c, NULL, reference, &m, NULL) == 0 && m.record->n_projects > 0) ||
           (image_find(c, NULL, x->name, &m, NULL) == 0 &&
            !local_image_replaces_record(x->local, m.record));
}

/* Finds out what the name stands for so far. Does so once per name. */
static int look_up(struct image_choice *c, const char *name, struct chosen_image **ret,
                   struct err *e)
{
    struct ctl *ctl = c->project->ctl;
    const struct image *pulled = pulled_find(&c->pulled, name);

    for (*ret = c->first; *ret != NULL; *ret = (*ret)->next) {
        if (strcmp((*ret)->name, name) == 0)
            return 0;
    }
    struct chosen_image *x = ARENA_NEW(&ctl->arena, struct chosen_image);

    *x = (struct chosen_image){ .next = c->first, .name = name };
    *ret = c->first = x;
    int rc = image_find(ctl_context(ctl), c->project->name, name, &x->image, e);

    if (pulled_is_newer(pulled, x->image.record))
        x->pulled = pulled;
    if (strchr(name, '@') == NULL)
        x->local = local_image_find(ctl, c->here, name, x->image.record);
    x->passed_over = x->local != NULL && x->image.record != NULL &&
                     local_image_replaces_record(x->local, x->image.record) &&
                     is_local_outdone(ctl_context(ctl), x);
    if (x->passed_over)
        x->local = NULL;
    /* A pull of 0.3.0 has no time, but its record has one. */
    if (x->local != NULL && x->pulled != NULL &&
        x->local->changed_at <= (pulled->pulled_at != 0 ? pulled->pulled_at : c->pulled.written_at))
        x->local = NULL;
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

/* Lets the name stand for the registry's image. It is recorded where the next `up` would otherwise
 * go back to another image, or pull too soon. */
static void take_pulled(struct image_choice *c, struct chosen_image *x, const struct image *newest,
                        bool periodic)
{
    bool changes =
        x->pulled != NULL ? strcmp(x->pulled->name, newest->name) != 0 : x->image.record != NULL;

    if (changes || periodic || x->local != NULL)
        pulled_set(&c->pulled, newest, c->project->ctl->now_ns);
    x->pulled = newest;
    x->local = NULL;
}

static bool is_pull_due(const struct image_choice *c, const struct project_service *s,
                        const struct chosen_image *x)
{
    int64_t last = x->image.record != NULL ? x->image.record->tagged_at : 0;

    if (x->pulled != NULL)
        last = x->pulled->pulled_at;
    return strcmp(policy_of(c, s), "always") == 0 ||
           (strcmp(c->pull, "policy") == 0 && s->pull_every_ns > 0 &&
            c->project->ctl->now_ns - last >= s->pull_every_ns);
}

/* Returns the deployed service if its file named the same image. */
static Skep__Service *deployed_with(const struct image_choice *c, const Skep__ServiceSpec *spec)
{
    Skep__Service *there = deployment_find(c->deployment, spec->annotations->name);
    const char *before = there != NULL ? compose_label(there->spec, STACK_LABEL_IMAGE) : NULL;

    return before != NULL && strcmp(before, compose_label(spec, STACK_LABEL_IMAGE)) == 0 ? there
                                                                                         : NULL;
}

/* Returns NULL if the service's policy forbids asking, or the registry does not have the image. */
static const struct image *ask_registry(struct image_choice *c, const Skep__ServiceSpec *spec)
{
    const struct project_service *s = project_find(c->project, compose_name(spec));

    return images_may_pull(s, policy_of(c, s))
               ? image_resolve(&c->deployment->images, c->project->ctl, spec->task->container)
               : NULL;
}

static bool is_local_due(struct image_choice *c, const Skep__ServiceSpec *spec,
                         struct chosen_image *x)
{
    struct ctl *ctl = c->project->ctl;
    Skep__Service *there = deployed_with(c, spec);

    if (x->pulled != NULL)
        return true; /* look_up() has compared the times */
    if (x->image.record != NULL)
        return local_image_replaces_record(x->local, x->image.record);
    /* The second host of a new mirror has no other source, and the tasks restart anyway. */
    if (there != NULL && there->spec->mirror == NULL && spec->mirror != NULL &&
        x->local->registry_hexes.count == 0 &&
        image_name_hex(there->spec->task->container->image) == NULL &&
        local_image_is_needed(ctl, x->local, c->nodes))
        return true;
    if (there != NULL)
        return local_image_replaces_running(ctl, x->local, there);
    if (ask_registry(c, spec) != NULL)
        return x->local->registry_hexes.count == 0;
    if (x->compared ||
        (!c->no_build &&
         build_source(c->project, project_find(c->project, compose_name(spec))) != NULL))
        return false;
    x->compared = true;
    return local_image_is_needed(ctl, x->local, c->nodes);
}

/* Takes this host's image from the registry if that has the same, and pushes it otherwise. */
static int take_local(struct image_choice *c, const Skep__ServiceSpec *spec, struct chosen_image *x,
                      struct err *e)
{
    const struct image *newest = x->local->registry_hexes.count > 0 ? ask_registry(c, spec) : NULL;
    const char *hex = newest != NULL ? image_name_hex(newest->name) : NULL;

    if (hex == NULL || !strings_has(&x->local->registry_hexes, hex))
        return push_local(c, x, e);
    take_pulled(c, x, newest, false);
    return 0;
}

static int build(struct image_choice *c, const struct project_service *source,
                 struct chosen_image *x, struct err *e)
{
    x->pulled = NULL;
    x->local = NULL;
    x->passed_over = false;
    return build_service(&c->builder, source, &x->image, e);
}

/* Project "shop" can take the name that "shop-x" gives its own image by default. */
static bool is_of_other_stack(const struct image_choice *c, const struct project_service *source,
                              const Skep__Image *record)
{
    return record != NULL && record->stack[0] != '\0' &&
           strcmp(record->stack, c->project->name) != 0 &&
           value_get(source->from->value, "image") == NULL;
}

/* Tells whether the name stands for an image that was pushed into the cluster, or made on this
 * host. */
static bool is_own_image(const struct image_choice *c, const Skep__ServiceSpec *spec,
                         const struct chosen_image *x)
{
    const Skep__Service *there = deployed_with(c, spec);

    if (x->pulled != NULL || x->image.record != NULL)
        return x->pulled == NULL;
    return x->local != NULL && x->local->registry_hexes.count == 0 &&
           (there == NULL || image_name_hex(there->spec->task->container->image) == NULL);
}

/* Asks the registry as the policy demands. As in Compose, "always" fails without an answer unless
 * the image has another source; a deployment must not seem to have brought a new version. */
static int pull(struct image_choice *c, const Skep__ServiceSpec *spec, struct chosen_image *x,
                struct err *e)
{
    const struct project_service *s = project_find(c->project, compose_name(spec));
    const struct image *newest = ask_registry(c, spec);

    if (newest != NULL) {
        take_pulled(c, x, newest, s->pull_every_ns > 0);
        return 0;
    }
    bool fails = strcmp(policy_of(c, s), "always") == 0 && build_source(c->project, s) == NULL &&
                 !is_own_image(c, spec, x);

    /* The reason has a line of its own, because an error has no room for it and the remedy. */
    (void)fprintf(c->project->ctl->err, "%s%s: cannot pull %s. %s\n",
                  fails ? "" : "Warning: ", s->name, x->name,
                  image_failure(&c->deployment->images, x->name));
    if (!fails)
        return 0;
    return err_set(e, ERR_UNAVAILABLE,
                   "service %.60s: its pull policy is \"always\", but the pull has failed; try "
                   "again, or keep the present image with --pull missing",
                   s->name);
}

/* Pulls, pushes or builds the service's image if that is due. */
static int provide(struct image_choice *c, const Skep__ServiceSpec *spec, struct chosen_image *x,
                   struct err *e)
{
    const struct project_service *s = project_find(c->project, compose_name(spec));
    const struct project_service *source = c->no_build ? NULL : build_source(c->project, s);
    const Skep__Service *there = deployed_with(c, spec);

    if (source != NULL && (c->build || strcmp(policy_of(c, source), "build") == 0))
        return build(c, source, x, e);
    int rc = is_pull_due(c, s, x) && images_may_pull(s, policy_of(c, s)) ? pull(c, spec, x, e) : 0;

    if (rc < 0)
        return rc;
    if (x->local != NULL && is_local_due(c, spec, x))
        return take_local(c, spec, x, e);
    if (source != NULL && x->pulled == NULL && is_of_other_stack(c, source, x->image.record))
        return build(c, source, x, e);
    if (source == NULL || x->pulled != NULL || x->image.record != NULL)
        return 0;
    if (there != NULL && image_name_hex(there->spec->task->container->image) != NULL)
        return 0;
    x->pulled = ask_registry(c, spec);
    return x->pulled != NULL ? 0 : build(c, source, x, e);
}

static void pin(struct image_choice *c, Skep__ServiceSpec *spec, struct chosen_image *x)
{
    struct ctl *ctl = c->project->ctl;
    const struct project_service *s = project_find(c->project, compose_name(spec));

    if (x->pulled != NULL) {
        image_put(x->pulled, &ctl->arena, spec->task);
    } else if (x->image.record == NULL) {
        (void)deployment_choose_image(
            c->deployment, images_may_pull(s, policy_of(c, s)) ? "changed" : "never", spec);
        spec->never_pulls =
            strcmp(policy_of(c, s), "never") == 0 &&
            cluster_need_level(ctl_context(ctl), LEVEL_7, "the pull policy", NULL) == 0;
    } else {
        if (!x->used && x->local != NULL && x->image.record->pushed &&
            strcmp(x->local->hex, image_name_hex(x->image.reference)) != 0)
            (void)fprintf(ctl->err,
                          "This host's image %s is not used, because it is older than the "
                          "cluster's or for another platform; 'ctl image push' overrides that\n",
                          x->name);
        image_pin(ctl_context(ctl), &x->image, spec->task);
        x->used = true;
    }
}

/* A `docker build` that yields another project's image from the cache looks just like the name that
 * that project has left. So scripts get the warning too, in one line for all images. */
static void warn_passed_over(struct image_choice *c)
{
    struct ctl *ctl = c->project->ctl;
    struct strings names = { 0 };

    for (struct chosen_image *x = c->first; x != NULL; x = x->next) {
        if (x->passed_over && x->pulled == NULL)
            strings_add(&ctl->arena, &names, x->name);
        x->passed_over = false;
    }
    if (names.count > 0)
        (void)fprintf(ctl->err,
                      "Warning: this host's %s is not used, as another project has built it; "
                      "'up --build' or 'ctl image push' overrides that\n",
                      strings_join(&ctl->arena, &names, ", "));
}

int images_choose(struct image_choice *c, struct err *e)
{
    const struct stack_plan *plan = &c->deployment->plan;
    struct ctl *ctl = c->project->ctl;
    struct chosen_image **chosen =
        arena_array(&ctl->arena, plan->services.count + 1, sizeof(struct chosen_image *));
    int rc = pulled_read(ctl, c->project->name, &c->pulled, e);

    c->builder = (struct builder){ .project = c->project, .pulled = &c->pulled, .quiet = c->quiet };
    /* A node that cannot get the image says why, and `up` reports that. */
    c->deployment->images.quiet = true;
    c->deployment->images.registry_only = true;
    for (size_t i = 0; rc == 0 && i < plan->services.count; i++) {
        rc = look_up(c, plan->services.items[i]->task->container->image, &chosen[i], e);
        if (rc == 0)
            rc = provide(c, plan->services.items[i], chosen[i], e);
    }
    /* Pinning comes last, so that services with one image get the same version. */
    for (size_t i = 0; rc == 0 && i < plan->services.count; i++)
        pin(c, plan->services.items[i], chosen[i]);
    if (rc == 0)
        warn_passed_over(c);
    return rc < 0 ? rc : pulled_write(&c->pulled, e);
}

int images_find_built(struct image_choice *c, const char *name, struct cluster_image *ret,
                      struct err *e)
{
    struct chosen_image *x = NULL;
    int rc = look_up(c, name, &x, e);

    warn_passed_over(c);
    if (rc == 0 && x->local != NULL &&
        (x->pulled != NULL || x->image.record == NULL ||
         local_image_replaces_record(x->local, x->image.record)))
        rc = push_local(c, x, e);
    if (rc == 0 && x->pulled == NULL && x->image.record == NULL)
        return err_set(e, ERR_NOT_FOUND, "%.150s was not built yet; run 'ctl compose build'", name);
    if (rc == 0)
        *ret = x->pulled == NULL ? x->image : (struct cluster_image){ 0 };
    return rc;
}

int images_replicate(const struct image_choice *c, struct err *e)
{
    int failure = 0;

    for (struct chosen_image *x = c->first; x != NULL && failure != -ERR_CANCELED; x = x->next) {
        struct err why = { 0 };

        if (!x->used || x->replicated)
            continue;
        int rc = image_replicate(ctl_context(c->project->ctl), &x->image, &why);

        x->replicated = rc == 0;
        if (rc == -ERR_CANCELED || (rc < 0 && failure == 0))
            failure = err_set(e, -rc, "%s", why.message);
    }
    return failure;
}
