/* Implements `compose push`, `build` and `pull`. None changes a service; the next `up` does. */
#include <string.h>

#include "common/model/image_name.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/containers.h"
#include "ctl/compose/images.h"
#include "ctl/ops/task.h"
#include "ctl/spec/content_trust.h"
#include "ctl/spec/spec.h"

static int load(struct ctl *c, bool with_dependencies, struct project *p, struct err *e)
{
    struct project_options o = compose_options(c, flags_arg_count(c->flags));

    o.no_env_resolution = true;
    o.no_deps = !with_dependencies;
    int rc = project_load(c, &o, p, e);

    return rc < 0 ? rc : compose_connect(c, e);
}

/* ---- push ---- */

static bool is_pushable(const struct project_service *s)
{
    return s->build != NULL && value_get(s->from->value, "image") != NULL;
}

/* Gives the image a name on the first of its keepers that answers, and pushes it from there. */
static int push_as(struct ctl *c, const Skep__Image *image, const char *name, struct err *e)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    const char *auth = "";
    int rc = parse_image(&c->arena, name, &name, e);

    if (rc == 0)
        rc = registry_auth_read(c, name, &auth, e);
    if (rc < 0)
        return rc;
    image_name_local(image->reference, tag);
    struct engine_request r = {
        .method = "POST",
        .path = arena_printf(&c->arena, "/images/%s/tag?repo=%s", engine_quote(&c->arena, tag),
                             engine_quote(&c->arena, name)),
        .limit_ms = COMPOSE_ENGINE_MS,
    };

    for (size_t i = 0; i < image->n_keepers; i++) {
        r.node = image->keepers[i];
        rc = engine_json(c->client, &r, NULL, e);
        if (rc == 0)
            return engine_push(c->client, r.node, name, auth, e);
    }
    return rc;
}

static int push_service(struct ctl *c, const struct project_service *s,
                        const struct cluster_image *image, struct err *e)
{
    for (size_t i = 0; i <= s->build->tags.count; i++) {
        const char *name = i == 0 ? s->image : s->build->tags.items[i - 1];
        int rc = push_as(c, image->record, name, e);

        if (rc < 0)
            return err_wrap(e, rc, "cannot push %.100s", name);
        if (!flags_bool(c->flags, "quiet"))
            (void)fprintf(c->out, "%s: pushed %s\n", s->name, name);
    }
    return 0;
}

static int push_last_build(struct image_choice *choice, const struct project_service *s,
                           struct err *e)
{
    struct ctl *c = choice->project->ctl;
    struct cluster_image image = { 0 };
    const char *name = NULL;
    int rc = parse_image(&c->arena, s->image, &name, e);

    if (rc == 0 && is_pushable(s))
        rc = images_find_built(choice, name, &image, e);
    if (rc == 0 && image.record != NULL)
        return push_service(c, s, &image, e);
    if (rc == 0 && !flags_bool(c->flags, "quiet"))
        (void)fprintf(c->out, "%s: skipped, because %s\n", s->name,
                      is_pushable(s) ? "its image was pulled"
                                     : "a push needs both image and build");
    return rc;
}

static int compose_push(struct ctl *c)
{
    struct project p = { 0 };
    struct image_choice choice = { .project = &p };
    struct objects nodes = { 0 };
    struct err e = { 0 };
    int status = 0;
    int rc = load(c, flags_bool(c->flags, "include-deps"), &p, &e);

    if (rc == 0)
        rc = pulled_read(c, p.name, &choice.pulled, &e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    choice.here = compose_this_node(c, &nodes);
    for (size_t i = 0; i < p.service_count; i++) {
        if (p.services[i].selected && push_last_build(&choice, &p.services[i], &e) < 0)
            status = ctl_fail(c, "service %s: %s", p.services[i].name, e.message);
    }
    return flags_bool(c->flags, "ignore-push-failures") ? 0 : status;
}

/* ---- build ---- */

static int read_build_options(struct ctl *c, struct builder *o, struct err *e)
{
    int rc = 0;

    if (flags_given(c->flags, "memory"))
        strings_add(&c->arena, &o->options,
                    arena_printf(&c->arena, "--memory=%s", flags_string(c->flags, "memory")));
    o->node = flags_string(c->flags, "node");
    o->avoid_data = flags_bool(c->flags, "avoid-data");
    o->no_cache = flags_bool(c->flags, "no-cache");
    o->pull = flags_bool(c->flags, "pull");
    o->quiet = flags_bool(c->flags, "quiet");
    for (size_t i = 0; i < flags_list_count(c->flags, "ssh"); i++)
        strings_add(&c->arena, &o->options,
                    arena_printf(&c->arena, "--ssh=%s", flags_list_at(c->flags, "ssh", i)));
    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "build-arg"); i++)
        rc = parse_env(&c->arena, flags_list_at(c->flags, "build-arg", i), getenv, &o->args, e);
    return rc;
}

/* The build has succeeded even if no second node takes a copy. */
static int copy_built(struct ctl *c, const struct cluster_image *image, struct err *e)
{
    if (client_is_dry(c->client))
        return 0;
    return ctl_only_warn(c, image_replicate(ctl_context(c), image, e), e);
}

static int compose_build(struct ctl *c)
{
    struct project p = { 0 };
    struct pulled pulled = { 0 };
    struct builder o = { .project = &p, .pulled = &pulled };
    struct strings built = { 0 };
    struct err e = { 0 };
    int rc = read_build_options(c, &o, &e);

    if (rc == 0)
        rc = load(c, flags_bool(c->flags, "with-dependencies"), &p, &e);
    if (rc == 0)
        rc = pulled_read(c, p.name, &pulled, &e);
    for (size_t i = 0; rc == 0 && i < p.service_count; i++) {
        const struct project_service *s =
            p.services[i].selected ? build_source(&p, &p.services[i]) : NULL;
        struct cluster_image image;

        if (s == NULL || strings_has(&built, s->image))
            continue;
        strings_add(&c->arena, &built, s->image);
        rc = build_service(&o, s, &image, &e);
        if (rc == 0)
            rc = pulled_write(&pulled, &e);
        if (rc == 0)
            rc = copy_built(c, &image, &e);
        if (rc == 0 && !o.quiet)
            (void)fprintf(c->out, "Built %s on %s\n", s->image, image.node);
        if (rc == 0 && flags_bool(c->flags, "push") && is_pushable(s))
            rc = push_service(c, s, &image, &e);
    }
    if (rc == 0 && built.count == 0)
        (void)fprintf(c->err, "No service has a build section.\n");
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

/* ---- pull ---- */

/* Downloads the image on the nodes that run the service now, so that its update is quick. */
static int download(struct ctl *c, const struct project_service *s, const char *image,
                    struct err *e)
{
    Skep__Service *service = NULL;
    struct objects tasks = { 0 };
    struct strings nodes = { 0 };
    const char *auth = "";
    int rc = service_get(ctl_context(c), s->cluster_name, &service, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    rc = tasks_of_services(ctl_context(c), &service->id, 1, &tasks, e);
    if (rc == 0)
        rc = registry_auth_read(c, image, &auth, e);
    for (size_t i = 0; rc == 0 && i < tasks.count; i++) {
        const Skep__Task *t = tasks.items[i]->task;

        if (t->status == NULL || t->status->state != SKEP__TASK_STATE__TASK_RUNNING ||
            t->desired_state > SKEP__TASK_STATE__TASK_RUNNING || strings_has(&nodes, t->node_id))
            continue;
        strings_add(&c->arena, &nodes, t->node_id);
        /* The node tries again when it gets the task, and only then does a failure count. */
        if (engine_pull(c->client, t->node_id, image, auth, e) < 0)
            (void)fprintf(c->err, "%s: a node will download its image later: %s\n", s->name,
                          e->message);
    }
    return rc;
}

static int pull_service(struct pulled *pulled, struct images *known,
                        const struct project_service *s, struct err *e)
{
    struct ctl *c = pulled->c;
    Skep__ContainerSpec k = SKEP__CONTAINER_SPEC__INIT;
    const char *asked = NULL;
    int rc = parse_image(&c->arena, s->image, &asked, e);

    if (rc == 0)
        rc = content_trust_check(asked, e);
    if (rc < 0)
        return rc;
    k.image = arena_strdup(&c->arena, asked);
    const struct image *image = image_resolve(known, c, &k);

    if (image == NULL)
        return err_set(e, ERR_NOT_FOUND, "cannot pull %s. %s", asked, image_failure(known, asked));
    pulled_set(pulled, image, c->now_ns);
    rc = download(c, s, image->name, e);
    if (rc == 0 && !flags_bool(c->flags, "quiet"))
        (void)fprintf(c->out, "%s: pulled %s\n", s->name, image->name);
    return rc;
}

static bool is_in_cluster(struct ctl *c, const struct project_service *s)
{
    struct cluster_image image;

    return image_find(ctl_context(c), NULL, s->image, &image, NULL) == 0;
}

/* As in Compose, an image with the tag "latest" always counts as missing. */
static bool is_present(const struct pulled *pulled, const struct project_service *s)
{
    struct ctl *c = pulled->c;
    Skep__Service *service = NULL;
    const char *name = NULL;

    if (parse_image(&c->arena, s->image, &name, NULL) < 0 ||
        strcmp(strrchr(name, ':'), ":latest") == 0)
        return false;
    const char *deployed = service_get(ctl_context(c), s->cluster_name, &service, NULL) == 0
                               ? compose_label(service->spec, STACK_LABEL_IMAGE)
                               : NULL;

    return (deployed != NULL && strcmp(deployed, s->image) == 0) ||
           pulled_find(pulled, name) != NULL || is_in_cluster(c, s);
}

static int compose_pull(struct ctl *c)
{
    struct images known = { .quiet = true, .registry_only = true };
    const char *policy = flags_string(c->flags, "policy");
    struct project p = { 0 };
    struct pulled pulled;
    struct err e = { 0 };
    int status = 0;

    if (policy[0] != '\0' && strcmp(policy, "missing") != 0 && strcmp(policy, "always") != 0)
        return ctl_fail(c, "invalid --policy \"%.40s\": use missing or always", policy);
    int rc = load(c, flags_bool(c->flags, "include-deps"), &p, &e);

    if (rc == 0)
        rc = pulled_read(c, p.name, &pulled, &e);
    for (size_t i = 0; rc == 0 && i < p.service_count; i++) {
        const struct project_service *s = &p.services[i];
        bool buildable = build_source(&p, s) != NULL;

        if (!s->selected || !images_may_pull(s, policy[0] != '\0' ? policy : s->pull_policy) ||
            (buildable && flags_bool(c->flags, "ignore-buildable")) ||
            (strcmp(policy, "missing") == 0 && is_present(&pulled, s)))
            continue;
        if (pull_service(&pulled, &known, s, &e) == 0)
            continue;
        if (buildable || is_in_cluster(c, s))
            (void)fprintf(c->err,
                          "Warning: service %s uses an image that is built or pushed here: %s\n",
                          s->name, e.message);
        else
            status = ctl_fail(c, "service %s: %s", s->name, e.message);
    }
    if (rc == 0)
        rc = pulled_write(&pulled, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    return flags_bool(c->flags, "ignore-pull-failures") ? 0 : status;
}

/* clang-format off */
const struct cmd command_compose_build = {
    .name = "compose build", .run = compose_build, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Build the images of a project",
    .details = "The next 'ctl compose up' rolls them out.",
    OPTIONS(BOOL("avoid-data", 0, "Build on a node without volumes, mirrors or written folders, if there is one"),
            LIST("build-arg", 0, NULL, "Set a build-time variable", NULL),
            HIDDEN("builder", FLAG_STRING),
            HIDDEN("check", FLAG_BOOL),
            HIDDEN("compress", FLAG_BOOL),
            HIDDEN("force-rm", FLAG_BOOL),
            STR("memory", 'm', NULL, NULL, "Limit the memory of the legacy builder", NULL),
            BOOL("no-cache", 0, "Do not use the build cache"),
            HIDDEN("no-rm", FLAG_BOOL),
            STR("node", 0, NULL, NULL, "Build on this node (default: where the image was built before)", "@node"),
            HIDDEN("parallel", FLAG_BOOL),
            HIDDEN("print", FLAG_BOOL),
            HIDDEN("provenance", FLAG_STRING),
            BOOL("pull", 0, "Always look for a newer version of the base images"),
            BOOL("push", 0, "Push the images to their registries"),
            BOOL("quiet", 'q', "Print the build's output only when it fails"),
            HIDDEN("sbom", FLAG_STRING),
            LIST("ssh", 0, NULL, "Give the build an SSH agent socket or keys (\"default\" for this user's agent)", NULL),
            BOOL("with-dependencies", 0, "Also build the services that the named ones depend on")),
};

const struct cmd command_compose_pull = {
    .name = "compose pull", .run = compose_pull, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Look up and download the newest images of a project",
    .details = "The next 'ctl compose up' rolls them out.",
    OPTIONS(BOOL("ignore-buildable", 0, "Skip images that can be built"),
            BOOL("ignore-pull-failures", 0, "Pull what can be pulled, and exit with 0"),
            BOOL("include-deps", 0, "Also pull the images of the services that the named ones depend on"),
            HIDDEN("no-parallel", FLAG_BOOL),
            HIDDEN("parallel", FLAG_BOOL),
            STR("policy", 0, NULL, NULL, "Which images to pull (\"always\", \"missing\")", "always|missing"),
            BOOL("quiet", 'q', "Print only errors")),
};

const struct cmd command_compose_push = {
    .name = "compose push", .run = compose_push, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Push built images to their registries",
    OPTIONS(BOOL("ignore-push-failures", 0, "Push what can be pushed, and exit with 0"),
            BOOL("include-deps", 0, "Also push the images of the services that the named ones depend on"),
            BOOL("quiet", 'q', "Print only errors")),
};
/* clang-format on */
