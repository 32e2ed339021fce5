#include "ctl/compose/up.h"

#include <string.h>

#include "common/model/level.h"
#include "common/model/service.h"
#include "common/message.h"
#include "ctl/compose/binds.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/ending.h"
#include "ctl/compose/one_off.h"
#include "ctl/compose/second_writer.h"
#include "ctl/compose/seed.h"
#include "ctl/compose/stateless.h"
#include "ctl/compose/ties.h"
#include "ctl/ops/service.h"
#include "ctl/show/heading.h"
#include "ctl/stack/image_volumes.h"
#include "ctl/stack/mirrors.h"

int up_plan(struct ctl *c, const struct project_options *o, struct up *u, struct err *e)
{
    const char *pull = flags_string(c->flags, "pull");

    if (strcmp(pull, "always") != 0 && strcmp(pull, "missing") != 0 && strcmp(pull, "never") != 0 &&
        strcmp(pull, "policy") != 0 && strcmp(pull, "build") != 0)
        return err_set(e, ERR_INVALID, "invalid --pull \"%.40s\": use always, missing or never",
                       pull);
    int rc = project_load(c, o, &u->project, e);

    u->named = o->services;
    u->deployment.shares_networks = true;
    u->deployment.builds = true;
    u->deployment.plan.stack.with_registry_auth = flags_bool(c->flags, "with-registry-auth");
    return rc < 0 ? rc : project_plan(&u->project, &u->deployment.plan, e);
}

/* A take-over must be able to give the volumes back, and the data of a service that is not updated
 * stays where it is. */
static int limit_mirrors(struct up *u, struct err *e)
{
    const struct stack_plan *plan = &u->deployment.plan;
    struct ctl *c = u->project.ctl;

    if (!stack_mirrors_asked(plan))
        return 0;
    if (u->foreign.node != NULL)
        (void)fprintf(c->err, "Not mirrored yet: run 'ctl compose up' again after the take-over\n");
    for (size_t i = 0; i < plan->services.count; i++) {
        Skep__ServiceSpec *spec = plan->services.items[i];
        bool exists = deployment_find(&u->deployment, spec->annotations->name) != NULL;

        if (u->foreign.node != NULL || (exists && u->no_recreate))
            spec->mirror = NULL;
    }
    stack_mirrors_leave_pinned(&u->deployment);
    return cluster_need_level(ctl_context(c), LEVEL_6, "a mirror", e);
}

static int place_services(struct up *u, const Skep__Node *here, struct err *e)
{
    struct ctl *c = u->project.ctl;
    const char *name = flags_string(c->flags, "node");
    struct err old = { 0 };
    Skep__Node *asked = NULL;
    int rc = name[0] != '\0' ? node_get(ctl_context(c), name, &asked, e) : 0;
    const struct binds_cluster cluster = { .nodes = &u->nodes,
                                           .services = &u->deployment.there,
                                           .tasks = &u->tasks,
                                           .volumes = &u->storage.volumes,
                                           .storage = &u->storage,
                                           .here = here,
                                           .forwarded = here != NULL && !compose_runs_on(here),
                                           .asked = asked,
                                           .taken_over = u->foreign.node,
                                           .taken_over_dir = u->foreign.dir,
                                           .one_off = u->one_off };

    if (cluster_need_level(ctl_context(c), LEVEL_5, "keeping anonymous volumes", &old) < 0)
        (void)fprintf(c->err, "Warning: %s\n", old.message);
    if (rc == 0)
        rc = seed_open(&u->project, &u->deployment, &u->nodes, &u->storage, e);
    if (rc == 0)
        rc = binds_place(&u->project, &cluster, &u->deployment.plan, e);
    return rc < 0 ? rc : ties_place(&u->project, &cluster, &u->deployment.plan, e);
}

static int make_shared_objects(struct up *u, struct err *e)
{
    int rc = u->one_off ? 0 : deployment_protect(&u->deployment, e);

    if (rc == 0)
        rc = deployment_make_networks(&u->deployment, e);
    return rc < 0 ? rc : deployment_make_files(&u->deployment, e);
}

static int deploy_copy(struct deployment *deployment, const void *ctx, struct err *e)
{
    struct up copy = *(const struct up *)ctx;

    copy.deployment = *deployment;
    int rc = make_shared_objects(&copy, e);

    if (rc == 0 && copy.one_off)
        return one_off_rehearse(&copy, e);
    return rc < 0 ? rc : up_services(&copy, e);
}

static int start_copy(struct deployment *deployment, const void *ctx, struct err *e)
{
    struct up copy = *(const struct up *)ctx;

    copy.no_start = false;
    copy.no_recreate &= copy.one_off;
    return deploy_copy(deployment, &copy, e);
}

static struct seeding seeding_of(struct up *u)
{
    return (struct seeding){ .storage = &u->storage,
                             .deployment = &u->deployment,
                             .deploy = start_copy,
                             .ctx = u,
                             .tasks = &u->tasks,
                             .deployed = u->no_start || u->one_off ? NULL : &u->services,
                             .one_off = u->one_off,
                             .no_recreate = u->no_recreate };
}

/* The node of a volume depends on the images, so this comes after the builds. */
static int fill_volumes(struct up *u, struct err *e)
{
    const struct seeding s = seeding_of(u);

    return seed_volumes(&s, e);
}

/* A project with these options ran without them under 0.3.0, so it must deploy during an upgrade.
 */
static void fit_tmpfs(struct ctl *c, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        Skep__Mount *m = spec->task->container->mounts[i];

        if (m->n_tmpfs_kernel_options == 0 ||
            cluster_need_level(ctl_context(c), LEVEL_5, "tmpfs", NULL) != -ERR_PRECONDITION)
            continue;
        (void)fprintf(c->err, "%s: tmpfs options such as %s have no effect below feature level 5\n",
                      compose_name(spec), m->tmpfs_kernel_options[0]);
        m->n_tmpfs_kernel_options = 0;
    }
}

/* A service must not depend on the node that has built its image, however the command ends. A
 * failure does not stop the deployment, and the command tries again at its end. */
static int copy_images(const struct up *u, struct err *e)
{
    return ctl_only_warn(u->project.ctl, images_replicate(&u->images, e), e);
}

static int introduce(struct up *u, struct err *e)
{
    struct ctl *c = u->project.ctl;
    int rc = compose_connect(c, e); /* first, because ssh may ask questions */

    if (rc < 0 || u->one_off)
        return rc;
    heading_begin(c, "Project", u->project.name, u->folds);
    u->deployment.tells_changes = true;
    return 0;
}

static struct objects orphans_of(const struct up *u)
{
    struct objects orphans = { 0 };

    for (size_t i = 0; i < u->deployment.there.count; i++) {
        Skep__Object *o = u->deployment.there.items[i];

        if (compose_is_orphan(&u->project, o->service))
            LIST_ADD(&u->project.ctl->arena, orphans.count, orphans.items, o);
    }
    return orphans;
}

/* Orphans go first, because another service may take over their ports or their data. */
static int handle_orphans(const struct up *u, struct err *e)
{
    struct ctl *c = u->project.ctl;
    const char *ignore = project_variable(&u->project, "COMPOSE_IGNORE_ORPHANS");
    const struct objects orphans = orphans_of(u);
    struct strings names = { 0 };

    if (flags_bool(c->flags, "remove-orphans"))
        return compose_end_services(c, orphans, ENDING_REMOVE, NULL, e);
    for (size_t i = 0; i < orphans.count; i++) {
        const char *both = second_writer_find(&u->deployment, orphans.items[i]->service, false);

        strings_add(&c->arena, &names, service_name(orphans.items[i]->service));
        if (both != NULL)
            (void)fprintf(c->err,
                          "Warning: %s, which destroys a database; after a rename, run 'up' with "
                          "--remove-orphans\n",
                          both);
    }
    if (names.count > 0 &&
        (ignore == NULL || (strcmp(ignore, "true") != 0 && strcmp(ignore, "1") != 0)))
        (void)fprintf(c->err,
                      "The Compose file no longer defines %s; --remove-orphans removes such "
                      "services\n",
                      strings_join(&c->arena, &names, ", "));
    return 0;
}

/* A rehearsal is silent, but an orphan may hold the route, port or name that it was refused. */
static int rehearse(const struct up *u, struct err *e)
{
    int rc = deployment_rehearse(&u->deployment, deploy_copy, u, e);

    if (flags_bool(u->project.ctl->flags, "remove-orphans"))
        return rc;
    if (rc == -ERR_INVALID || rc == -ERR_EXISTS)
        (void)handle_orphans(u, NULL); /* only names them */
    return rc < 0 ? rc
                  : second_writer_confirm(&u->deployment, orphans_of(u), "--remove-orphans", e);
}

int up_prepare(struct up *u, struct err *e)
{
    struct ctl *c = u->project.ctl;
    int rc = deployment_check_trust(&u->deployment, e);

    if (rc == 0)
        rc = introduce(u, e);
    if (rc == 0)
        rc = deployment_look(&u->deployment, e);
    if (rc == 0 && !u->one_off)
        rc = regression_check_checkout(&u->deployment, u->project.dir, e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &u->nodes, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < u->deployment.plan.services.count; i++)
        fit_tmpfs(c, u->deployment.plan.services.items[i]);
    u->images = (struct image_choice){ .project = &u->project,
                                       .deployment = &u->deployment,
                                       .nodes = &u->nodes,
                                       .here = compose_this_node(c, &u->nodes),
                                       .pull = flags_string(c->flags, "pull"),
                                       .build = flags_bool(c->flags, "build"),
                                       .no_build = u->no_build,
                                       .quiet = u->quiet_build };
    u->foreign.project = &u->project;
    rc = foreign_find(&u->foreign, &u->nodes, u->images.here, u->take_over, e);
    if (rc == 0)
        rc = take_over_open(&u->taking, &u->foreign, &u->deployment, e);
    if (rc == 0)
        rc = compose_tasks(ctl_context(c), &u->deployment.there, &u->tasks, e);
    if (rc == 0)
        rc = limit_mirrors(u, e);
    if (rc == 0)
        rc = place_services(u, u->images.here, e);
    if (rc == 0)
        rc = stack_mirrors_choose(&u->deployment, e);
    if (rc == 0)
        rc = take_over_prepare(&u->taking, e);
    if (rc == 0 && !client_is_dry(c->client))
        rc = rehearse(u, e);
    if (rc == 0)
        rc = images_choose(&u->images, e);
    if (rc == 0 && !u->no_recreate)
        rc = regression_check_images(&u->deployment, e);
    if (rc == 0 && !u->no_recreate)
        rc = image_volumes_check(&u->deployment, e);
    if (rc == 0 && !u->one_off && !client_is_dry(c->client))
        rc = copy_images(u, e);
    if (rc == 0 && !u->one_off)
        stateless_find(u->project.ctl, u->images.nodes, &u->deployment);
    if (rc == 0) {
        stateless_leave_mirror(c, u->images.nodes, &u->deployment);
        if (!u->no_recreate)
            stack_mirrors_announce(&u->deployment);
        rc = fill_volumes(u, e);
    }
    /* Where a task can run also depends on its image, so this check comes after the builds. */
    if (rc == 0 && u->taking.phase == TAKE_OVER_PREPARED)
        rc = deployment_check_start(&u->deployment, start_copy, u, e);
    if (rc == 0)
        rc = deployment_back_up(&u->deployment, deploy_copy, u, e);
    return rc < 0 ? rc : make_shared_objects(u, e);
}

/* Compose runs a completed service at every `up`. Release 0.3.0 never did, and a script may rely on
 * that, so it runs again only where the result can differ. */
static bool runs_again(const struct up *u, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        if (strings_has(&u->replaced, spec->depends_on[i]->service))
            return true;
    }
    return compose_reads_host_files(spec) || seed_replaced(&u->storage, spec) ||
           strings_has(&u->named, compose_name(spec));
}

static int send_service(struct up *u, Skep__ServiceSpec *spec, Skep__Service **now, struct err *e)
{
    struct ctl *c = u->project.ctl;
    struct deployment *d = &u->deployment;
    const Skep__Service *there = *now;
    bool completed = there != NULL && !u->no_start && compose_keeps_replicas(spec) &&
                     compose_has_completed(there, &u->tasks);
    int rc = 0;

    d->restarts = completed && runs_again(u, spec);
    d->renews_volumes = u->renew_volumes && !u->no_recreate &&
                        (u->named.count == 0 || strings_has(&u->named, compose_name(spec)));
    if (there == NULL || !u->no_recreate)
        rc = deployment_make_service(d, spec, now, e);
    else if (d->restarts)
        rc = deployment_make_service(
            d, (Skep__ServiceSpec *)message_clone_arena(&c->arena, &there->spec->base), now, e);
    if (rc < 0)
        return rc;
    /* In a dry run the managers have not filled in the spec, so it always seems changed. */
    if (there == NULL || (!client_is_dry(c->client) && !specs_agree(there->spec, (*now)->spec)))
        strings_add(&c->arena, &u->replaced, spec->annotations->name);
    /* The same spec is sent again if its update has failed, and then it does run. */
    else if (completed && !client_is_dry(c->client) && !u->one_off &&
             (*now)->meta->spec_version == there->meta->spec_version)
        (void)fprintf(
            heading_note(c),
            "%s has completed before, and does not run again; 'ctl compose up %s' runs it\n",
            compose_name(spec), compose_name(spec));
    return 0;
}

static int deploy_service(struct up *u, Skep__ServiceSpec *spec, struct err *e)
{
    struct ctl *c = u->project.ctl;
    Skep__Service *there = deployment_find(&u->deployment, spec->annotations->name), *now = there;
    Skep__Object *o = MESSAGE_NEW(&c->arena, object);
    int rc = send_service(u, spec, &now, e);

    if (rc < 0)
        return rc;
    o->object_case = SKEP__OBJECT__OBJECT_SERVICE;
    o->service = now;
    LIST_ADD(&c->arena, u->services.count, u->services.items, o);
    if (there == NULL || u->no_start)
        return 0;
    /* What failed for good gets another attempt, unless an update gives it one. */
    if (there->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
        !(specs_agree(there->spec, now->spec) && now->job_iteration == there->job_iteration &&
          compose_has_given_up(there, &u->tasks)))
        return 0;
    (void)fprintf(c->out, "Starting service %s\n", service_name(now));
    u->removed_or_started = true;
    /* The managers have made an update of the unchanged spec, so a start would be a second attempt.
     */
    if (there->run_state == SKEP__RUN_STATE__RUN_ACTIVE && service_may_exit(now->spec) &&
        service_is_updating(now) && now->meta->spec_version != there->meta->spec_version)
        return 0;
    return service_send_run(ctl_context(c), now->id, false, e);
}

int up_services(struct up *u, struct err *e)
{
    const struct stack_plan *plan = &u->deployment.plan;
    const struct seeding s = seeding_of(u);
    bool acts = !client_is_dry(u->project.ctl->client);
    int rc = handle_orphans(u, e);

    u->removed_or_started =
        flags_bool(u->project.ctl->flags, "remove-orphans") && orphans_of(u).count > 0;
    if (u->no_start)
        u->deployment.first_state = SKEP__RUN_STATE__RUN_STOPPED;
    if (rc == 0 && acts)
        rc = take_over_begin(&u->taking, e);
    if (rc == 0 && !u->no_recreate)
        rc = deployment_release(&u->deployment, e);
    for (size_t i = 0; rc == 0 && i < plan->services.count; i++) {
        rc = acts ? seed_late(&s, plan->services.items[i], e) : 0;
        if (rc == 0)
            rc = deploy_service(u, plan->services.items[i], e);
    }
    if (rc == 0 && acts)
        rc = seed_late(&s, NULL, e);
    return rc < 0 ? rc : deployment_check_rivals(&u->deployment, e);
}
