/* Implements `compose start` and `restart`. Services start after those that they depend on. */
#include <string.h>

#include "ctl/cmd/cmd.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"

static bool has_completed(const Skep__Service *s, const struct objects *tasks)
{
    bool completed = false;

    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Task *t = tasks->items[i]->task;

        if (strcmp(t->service_id, s->id) != 0 || !compose_is_newest(s->spec, t, tasks))
            continue;
        if (t->status == NULL || t->status->state != SKEP__TASK_STATE__TASK_COMPLETE)
            return false;
        completed = true;
    }
    return completed;
}

/* Makes the service replace all its tasks, and sets o to the service afterwards. */
static int force_update(struct ctl *c, Skep__Object *o, struct err *e)
{
    Skep__ServiceUpdateRequest body = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    Skep__Service *after = NULL;

    body.id = o->service->id;
    body.spec = o->service->spec;
    body.spec_version = o->service->meta->spec_version;
    body.keep_registry_auth = true;
    body.spec->task->force_update++;
    (void)fprintf(c->out, "Restarting service %s\n", service_name(o->service));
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

static int start_services(struct ctl *c, const struct deployed *d, bool restart, struct err *e)
{
    struct objects services = compose_without_one_offs(c, &d->selected), tasks = { 0 };
    const struct wait_options o = { .stack = d->name,
                                    .services = &services,
                                    .since = d->all.version,
                                    .timeout_s = flags_u64(c->flags, "wait-timeout") };
    int exit_code = 0;

    if (services.count == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "project %s has no such services yet; 'ctl compose up' creates them",
                       d->name);
    if (!restart)
        add_dependencies(c, d, &services);
    services = dependencies_first(c, services);
    int rc = compose_tasks(ctl_context(c), &services, &tasks, e);

    for (size_t i = 0; rc == 0 && i < services.count; i++) {
        const Skep__Service *s = services.items[i]->service;
        bool stopped = s->run_state != SKEP__RUN_STATE__RUN_ACTIVE;
        bool replace = restart && (has_completed(s, &tasks) ? d->named.count > 0 : !stopped);

        if (replace)
            rc = force_update(c, services.items[i], e);
        if (rc == 0 && (stopped || (!replace && compose_has_given_up(s, &tasks)))) {
            (void)fprintf(c->out, "Starting service %s\n", service_name(s));
            rc = service_send_run(ctl_context(c), s->id, false, e);
        }
    }
    return rc < 0 ? rc : wait_started(c, &o, &exit_code, e);
}

static int start_or_restart(struct ctl *c, bool restart)
{
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0)
        rc = start_services(c, &d, restart, &e);
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

int compose_start(struct ctl *c)
{
    return start_or_restart(c, false);
}

int compose_restart(struct ctl *c)
{
    return start_or_restart(c, true);
}
