/* Creates a container in steps: plan, check of the user's mounts, files, networks of the engine,
 * volumes, the container itself. Every step may be repeated: the container's name holds the task's
 * id, so the engine keeps it unique. */
#include "agentd/tasks/executor/internal.h"

#include "agentd/tasks/files/files.h"
#include "agentd/tasks/core/volume.h"

/* Inspects the image from which the container is created. */
static void inspect_image(struct job *j, engine_done_fn *done)
{
    const char *image = j->entry->assignment->spec->task->container->image;
    struct image_ref ref;
    char full[IMAGE_REPO_BYTES_MAX + IMAGE_TAG_BYTES_MAX];
    struct err e = { 0 };

    if (image_ref_parse(image, &ref, &e) < 0) {
        job_end(j, TASK_RESULT_FATAL, e.message);
        return;
    }
    image_ref_local(image, &ref, j->entry->image_is_copy, full, sizeof(full));
    job_sent(j, image_inspect(j->ex->o.engine, full, job_reply(j, done), &e), &e);
}

/* ---- files ---- */

/* Maps the user and group ids of the plan's files, which are the container's, to those of the
 * host. */
static int map_ids(struct container_plan *p, const struct info_files *engine, struct err *e)
{
    for (size_t i = 0; !p->host_users && i < p->file_count; i++) {
        struct container_file *f = &p->files[i];

        if (f->uid >= UINT32_MAX - engine->uid || f->gid >= UINT32_MAX - engine->gid)
            return err_set(e, ERR_INVALID, "%s: no user %u:%u with this engine's userns-remap",
                           f->object_name, f->uid, f->gid);
        f->uid += engine->uid;
        f->gid += engine->gid;
    }
    return 0;
}

static void create_files(struct job *j)
{
    struct payload *contents = NULL;
    struct container_node node;
    struct err e = { 0 };
    int rc;

    if (j->plan.file_count > 0 && !j->ex->o.engine_state->files_known) {
        job_end(j, TASK_RESULT_RETRY, "the engine has not described itself yet");
        return;
    }
    executor_node(j->ex, &node);
    rc = payloads_make(j->ex->o.table, j->entry->assignment, &node, &j->plan, &contents, &e);
    if (rc < 0) {
        job_end(j, rc == -ERR_UNAVAILABLE ? TASK_RESULT_RETRY : TASK_RESULT_FATAL, e.message);
        return;
    }
    rc = map_ids(&j->plan, &j->ex->o.engine_state->files, &e);
    if (rc == 0)
        rc = files_write(j->ex->o.files_dir, j->entry->id, &j->plan, contents, &e);
    payloads_free(contents, j->plan.file_count);
    if (rc < 0)
        job_end(j, TASK_RESULT_FATAL, e.message);
    else
        job_make_networks(j);
}

/* ---- volumes ---- */

static void volume_created(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    if (r->status >= 400) {
        job_end(j, TASK_RESULT_FATAL, r->err.message);
        return;
    }
    if (volume_check_created(j->plan.volumes[j->volumes_done], r->body, r->size, &e) < 0) {
        job_end(j, TASK_RESULT_FATAL, e.message);
        return;
    }
    j->volumes_done++;
    job_create_volumes(j);
}

static void take_container(struct job *j)
{
    if (j->entry->task.inherits)
        job_inherit_container(j);
    else
        job_create_container(j);
}

/* An image that is missing now was removed for its damage. */
static void layers_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    const char *damage = sharing_damage(j->ex->o.sharing);

    if (!job_answered(j, r))
        return;
    if (damage[0] == '\0' || sharing_is_sound(j->ex->o.sharing, r))
        take_container(j);
    else
        job_end(j, TASK_RESULT_FATAL, damage);
}

static void on_synced(void *ctx, int rc, const struct err *why)
{
    struct job *j = ctx;

    (void)rc, (void)why; /* a failure is logged, and the task may well run all the same */
    j->sync = NULL;
    if (sharing_damage(j->ex->o.sharing)[0] != '\0')
        inspect_image(j, layers_inspected);
    else
        take_container(j);
}

void job_create_volumes(struct job *j)
{
    struct err e = { 0 };

    if (j->volumes_done == j->plan.volume_count) {
        /* A container would keep a damaged layer in the engine after a power cut. */
        j->sync = sharing_sync(j->ex->o.sharing, on_synced, j);
        if (j->sync == NULL)
            on_synced(j, 0, NULL);
        return;
    }
    job_sent(j,
             volume_create(j->ex->o.engine, j->plan.volumes[j->volumes_done],
                           job_reply(j, volume_created), &e),
             &e);
}

/* ---- the container ---- */

/* Only a created container shows the engine's log options. So the first one after the engine's
 * start gets no limit, and is made again if it turns out to need one. */
static uint64_t *unbounded_run(const struct job *j)
{
    const Skep__Driver *d = j->entry->assignment->spec->task->log_driver;

    return &j->ex->unbounded_run[d != NULL && d->name[0] != '\0'];
}

static void unbounded_removed(void *ctx, const struct engine_response *r)
{
    if (job_answered(ctx, r))
        job_create_container(ctx); /* which finds the container if it is still there */
}

static void limit_log(struct job *j)
{
    container_plan_limit_log(&j->plan, j->log_limit);
    j->log_limit = 0;
}

static void create_again_with_limit(struct job *j)
{
    struct err e = { 0 };

    *unbounded_run(j) = j->ex->o.engine_state->run;
    limit_log(j);
    j->has_facts = false;
    /* Only volumes that were made for this container go with it: the others are mounted by name. */
    job_sent(
        j,
        container_remove(j->ex->o.engine, j->facts.id, true, job_reply(j, unbounded_removed), &e),
        &e);
}

/* Checks whose container has this task's name. The container is the task's own if the answer to an
 * earlier create was lost. */
static void name_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct err e = { 0 };
    bool foreign;

    if (!job_answered(j, r))
        return;
    if (job_take_facts(j, r, j->plan.name, &foreign, &e) < 0)
        job_end(j, TASK_RESULT_RETRY, e.message);
    else if (foreign)
        job_end(j, TASK_RESULT_FATAL, "the container's name is in use by something else");
    else if (j->facts.phase == CONTAINER_ABSENT)
        job_end(j, TASK_RESULT_RETRY, "the engine says both that the name is in use and is not");
    else if (j->log_limit > 0 && j->facts.log_unbounded)
        create_again_with_limit(j);
    else
        job_end(j, TASK_RESULT_OK, "");
}

static void created(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    if (r->status == 409)
        j->log_limit = 0; /* that container may have run */
    if (r->status == 409 || (r->status < 400 && j->log_limit > 0)) {
        job_sent(j,
                 container_inspect(j->ex->o.engine, j->plan.name, job_reply(j, name_inspected), &e),
                 &e);
        return;
    }
    if (r->status >= 400) {
        job_end(j, TASK_RESULT_FATAL, r->err.message);
        return;
    }
    if (container_parse_created(r, j->facts.id, &e) < 0) {
        job_end(j, TASK_RESULT_RETRY, e.message);
        return;
    }
    j->facts.phase = CONTAINER_CREATED;
    j->has_facts = true;
    job_end(j, TASK_RESULT_OK, "");
}

void job_create_container(struct job *j)
{
    struct err e = { 0 };

    if (j->log_limit > 0 && *unbounded_run(j) != 0 &&
        *unbounded_run(j) == j->ex->o.engine_state->run)
        limit_log(j);
    job_notify(j, TASK_EV_CREATING);
    job_sent(
        j, container_create(j->ex->o.engine, j->plan.name, j->plan.body, job_reply(j, created), &e),
        &e);
}

/* ---- the plan ---- */

static void create_planned(struct job *j, const struct container_overlay *overlay)
{
    CLEANUP_FREE char *dir = files_task_dir(j->ex->o.files_dir, j->entry->id);
    struct container_node node;
    struct err e = { 0 };

    if (!job_guard_ready(j))
        return;
    if (executor_choose_resources(j->ex, j->entry, &e) < 0) {
        job_end(j, TASK_RESULT_RETRY, e.message);
        return;
    }
    executor_node(j->ex, &node);
    node.files_dir = dir;
    node.resources = j->entry->resources;
    node.overlay = overlay;
    node.image_volumes = j->image.volumes;
    node.image_volume_count = j->image.volume_count;
    node.image_is_copy = j->entry->image_is_copy;
    if (container_plan_make(j->entry->assignment, &node, &j->plan, &e) < 0) {
        job_end(j, TASK_RESULT_FATAL, e.message);
        return;
    }
    if (container_takes_log_limit(j->entry->assignment))
        j->log_limit = j->entry->assignment->log_limit;
    job_check_mounts(j, create_files);
}

static void create_with_overlay(struct job *j)
{
    char servers[NET_NAMESERVERS_MAX][IP_CHARS + 1];
    const char *list[NET_NAMESERVERS_MAX], *options[NET_DNS_OPTIONS_MAX];
    struct container_overlay overlay = {
        .gate_program = networks_gate_program(j->ex->o.networks),
        .entrypoint = j->image.entrypoint,
        .entrypoint_count = j->image.entrypoint_count,
        .cmd = j->image.cmd,
        .cmd_count = j->image.cmd_count,
        .nameservers = list,
        .dns_options = options,
    };
    struct err e = { 0 };
    int rc = networks_of_task(j->ex->o.networks, j->entry, servers, &overlay.nameserver_count, &e);

    if (rc < 0) {
        j->for_networks = true;
        job_end(j, rc == -ERR_UNAVAILABLE ? TASK_RESULT_RETRY : TASK_RESULT_FATAL, e.message);
        return;
    }
    for (size_t i = 0; i < overlay.nameserver_count; i++)
        list[i] = servers[i];
    overlay.dns_option_count = net_dns_options(networks_net(j->ex->o.networks), options);
    create_planned(j, &overlay);
}

static void image_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    bool known = r->status == 200 && image_parse_config(r, &j->image, &e) == 0;
    if (known && networks_has_overlay(j->entry->assignment))
        create_with_overlay(j);
    else if (known)
        create_planned(j, NULL);
    else if (r->status == 404)
        job_end(j, TASK_RESULT_FATAL, r->err.message);
    else
        job_end(j, TASK_RESULT_RETRY, r->status == 200 ? e.message : r->err.message);
}

/* Plans the container. For a task with overlay networks, inspects the image first: the gate
 * replaces its entrypoint. A Compose project needs the image's volumes. */
void job_create(struct job *j)
{
    const Skep__TaskAssignment *a = j->entry->assignment;

    if ((!networks_has_overlay(a) && !a->task->keeps_volumes) || a->spec == NULL ||
        a->spec->task == NULL || a->spec->task->container == NULL)
        create_planned(j, NULL);
    else
        inspect_image(j, image_inspected);
}
