/* Implements `compose start` and `restart`. Services start after those that they depend on. */
#include <string.h>

#include "common/model/service.h"
#include "ctl/client/role.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/checkout.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/edited.h"
#include "ctl/compose/seed.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"

/* Sends the service's spec, and sets o to the service afterwards. */
static int send_update(struct ctl *c, Skep__Object *o, bool restart, struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__Service *after = NULL;

    body.id = o->service->id;
    body.spec = o->service->spec;
    body.spec_version = o->service->meta->spec_version;
    body.keep_registry_auth = true;
    body.restart = restart;
    if (restart && service_update_has_failed(o->service))
        (void)fprintf(c->err,
                      "Warning: the update of %s is paused, so this restart tries the version that "
                      "failed again; to leave it, run 'ctl compose up' with corrected files\n",
                      service_name(o->service));
    if (restart) {
        body.spec->task->force_update++;
        (void)fprintf(c->out, "Restarting service %s\n", service_name(o->service));
    }
    int rc = service_send_update(ctl_context(c), &body, &after, e);

    if (rc == 0 && after != NULL)
        o->service = after;
    return rc;
}

static struct objects dependencies_first(struct ctl *c, struct objects rest)
{
    struct objects sorted = { .count = rest.count };
    size_t at = rest.count;

    sorted.items = arena_array(&c->arena, rest.count + 1, sizeof(Skep__Object *));
    while (rest.count > 0) {
        struct objects wave = compose_next_wave(&c->arena, &rest);

        at -= wave.count;
        memcpy(sorted.items + at, wave.items, wave.count * sizeof(Skep__Object *));
    }
    return sorted;
}

/* As in Compose, a service is started together with what it depends on. */
static void add_dependencies(struct ctl *c, const struct deployed *d, struct objects *services)
{
    struct strings names = { 0 };

    for (size_t i = 0; i < services->count; i++)
        strings_add(&c->arena, &names, service_name(services->items[i]->service));
    for (size_t i = 0; i < services->count; i++) {
        const Skep__ServiceSpec *spec = services->items[i]->service->spec;

        for (size_t k = 0; k < spec->n_depends_on; k++) {
            for (size_t n = 0; n < d->all.count; n++) {
                const char *name = service_name(d->all.items[n]->service);

                if (strcmp(name, spec->depends_on[k]->service) != 0 || strings_has(&names, name))
                    continue;
                strings_add(&c->arena, &names, name);
                LIST_ADD(&c->arena, services->count, services->items, d->all.items[n]);
            }
        }
    }
}

struct start {
    const struct deployed *d;
    const struct objects *tasks;
    const struct objects *restarted; /* for the edit of a stored path */
    bool restart;
};

static int start_service(struct ctl *c, const struct start *how, Skep__Object *o, struct err *e)
{
    const struct deployed *d = how->d;
    const struct objects *tasks = how->tasks;
    const Skep__Service *s = o->service;
    bool restart = how->restart;
    bool stopped = s->run_state != SKEP__RUN_STATE__RUN_ACTIVE;
    bool completed = compose_has_completed(s, tasks), failed = compose_has_given_up(s, tasks);
    bool again = completed ? (restart && d->named.count > 0) || compose_reads_host_files(s->spec)
                           : restart && !stopped;
    bool edited = false;
    int rc = 0;

    for (size_t i = 0; i < how->restarted->count; i++) {
        if (how->restarted->items[i]->service == s)
            again = completed && (again || s->spec->schedule == NULL);
    }
    if (d->project != NULL && (restart || stopped || completed || failed))
        rc = edited_send(d->project, s->spec, &edited, e);
    if (rc == 0 && (again || edited))
        rc = send_update(c, o, again, e);
    if (rc < 0 || !(stopped || (failed && !again && !edited)))
        return rc;
    (void)fprintf(c->out, "Starting service %s\n", service_name(s));
    return service_send_run(ctl_context(c), s->id, false, e);
}

static int start_services(struct ctl *c, const struct deployed *d, bool restart, uint64_t kill_ms,
                          struct err *e)
{
    struct objects services = compose_without_one_offs(c, &d->selected), tasks = { 0 };
    const struct wait_options o = { .services = &services,
                                    .since = d->all.version,
                                    .verify = !restart && flags_bool(c->flags, "wait"),
                                    .kills = kill_ms != UINT64_MAX,
                                    .kill_ms = kill_ms,
                                    .only_starts = true,
                                    .timeout_s = flags_u64(c->flags, "wait-timeout") };
    int exit_code = 0;

    if (services.count == 0 && role_lacks_stack(ctl_context(c), d->name))
        return err_set(e, ERR_NOT_FOUND,
                       "project %s is not granted; an admin can grant it with 'ctl user update'",
                       d->name);
    if (services.count == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "project %s has no such services yet; 'ctl compose up' creates them",
                       d->name);
    if (!restart)
        add_dependencies(c, d, &services);
    services = dependencies_first(c, services);
    int rc = compose_tasks(ctl_context(c), &services, &tasks, e);
    struct objects restarted = { 0 };

    if (rc == 0 && restart && d->project != NULL)
        rc = seed_edits(d->project, &d->all, &services, &restarted, e);
    if (rc == 0 && d->project != NULL)
        checkout_warn(d->project, &services);
    for (size_t i = 0; rc == 0 && i < services.count; i++)
        rc = start_service(c, &(struct start){ d, &tasks, &restarted, restart }, services.items[i],
                           e);
    return rc < 0 ? rc : wait_started(c, &o, &exit_code, e);
}

static int start_or_restart(struct ctl *c, bool restart)
{
    struct deployed d;
    struct err e = { 0 };
    uint64_t kill_ms = UINT64_MAX;
    int rc = restart ? compose_read_timeout(c, &kill_ms, &e) : 0;

    if (rc == 0)
        rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0)
        rc = start_services(c, &d, restart, kill_ms, &e);
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

static int compose_start(struct ctl *c)
{
    return start_or_restart(c, false);
}

static int compose_restart(struct ctl *c)
{
    return start_or_restart(c, true);
}

/* clang-format off */
const struct cmd command_compose_restart = {
    .name = "compose restart", .run = compose_restart,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Replace the tasks of services, in a rolling update",
    .details = "Changes to the files are not applied. A service that has completed runs again only if it is named.",
    OPTIONS(HIDDEN("no-deps", FLAG_BOOL), FLAG_EITHER_TIMEOUT, FLAG_WAIT_TIMEOUT),
};

const struct cmd command_compose_start = {
    .name = "compose start", .run = compose_start, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Start services that are stopped or have failed",
    OPTIONS(HIDDEN("wait", FLAG_BOOL), FLAG_WAIT_TIMEOUT),
};
/* clang-format on */
