/* Implements `compose build` and `compose pull`. Neither changes a service; the next `up` does. */
#include <string.h>

#include "ctl/client/engine.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/build.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/pulled.h"
#include "ctl/spec/content_trust.h"
#include "ctl/spec/spec.h"

static int load(struct ctl *c, bool with_dependencies, struct project *p, struct err *e)
{
    struct project_options o = compose_options(c, flags_arg_count(c->flags));

    o.no_deps = !with_dependencies;
    int rc = project_load(c, &o, p, e);

    return rc < 0 ? rc : compose_connect(c, e);
}

/* ---- build ---- */

static int read_build_options(struct ctl *c, struct build_options *o, struct err *e)
{
    int rc = 0;

    o->node = flags_string(c->flags, "node");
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

int compose_build(struct ctl *c)
{
    struct build_options o = { 0 };
    struct strings built = { 0 };
    struct project p = { 0 };
    struct err e = { 0 };
    int rc = read_build_options(c, &o, &e);

    if (rc == 0)
        rc = load(c, flags_bool(c->flags, "with-dependencies"), &p, &e);
    for (size_t i = 0; rc == 0 && i < p.service_count; i++) {
        const struct project_service *s =
            p.services[i].selected ? build_source(&p, &p.services[i]) : NULL;
        struct cluster_image image;

        if (s == NULL || strings_has(&built, s->image))
            continue;
        strings_add(&c->arena, &built, s->image);
        rc = build_service(&p, s, &o, &image, &e);
        if (rc == 0 && !o.quiet)
            (void)fprintf(c->out, "Built %s on %s\n", s->image, image.node);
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
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    Skep__Service *service = NULL;
    struct objects tasks = { 0 };
    struct strings nodes = { 0 };
    const char *auth = "";
    int rc = service_get(ctl_context(c), s->cluster_name, &service, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    LIST_ADD(&c->arena, f.n_service_ids, f.service_ids, service->id);
    rc = object_list(ctl_context(c), SKEP__KIND__KIND_TASK, &f, &tasks, e);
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

    if (image == NULL) {
        for (image = known->first; strcmp(image->asked, asked) != 0;)
            image = image->next;
        return err_set(e, ERR_NOT_FOUND, "cannot pull %s. %s", asked,
                       image->reason != NULL
                           ? image->reason
                           : "No Docker engine answers on this host to look it up");
    }
    pulled_set(pulled, image);
    rc = download(c, s, image->name, e);
    if (rc == 0 && !flags_bool(c->flags, "quiet"))
        (void)fprintf(c->out, "%s: pulled %s\n", s->name, image->name);
    return rc;
}

int compose_pull(struct ctl *c)
{
    struct images known = { .quiet = true };
    struct project p = { 0 };
    struct pulled pulled;
    struct err e = { 0 };
    int status = 0;
    int rc = load(c, flags_bool(c->flags, "include-deps"), &p, &e);

    if (rc == 0)
        rc = pulled_read(c, p.name, &pulled, &e);
    for (size_t i = 0; rc == 0 && i < p.service_count; i++) {
        const struct project_service *s = &p.services[i];

        if (!s->selected || build_source(&p, s) != NULL || strcmp(s->pull_policy, "never") == 0)
            continue;
        if (pull_service(&pulled, &known, s, &e) < 0)
            status = ctl_fail(c, "service %s: %s", s->name, e.message);
    }
    if (rc == 0)
        rc = pulled_write(&pulled, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    return flags_bool(c->flags, "ignore-pull-failures") ? 0 : status;
}
