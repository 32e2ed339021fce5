/* Implements `compose down`, `stop`, `start` and `restart`. Services stop before those that they
 * depend on, and start after them. */
#include <string.h>

#include "ctl/cmd/cmd.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/network.h"
#include "ctl/ops/service.h"
#include "ctl/ops/volume_view.h"

static struct objects without_one_offs(struct ctl *c, const struct objects *services)
{
    struct objects list = { 0 };

    for (size_t i = 0; i < services->count; i++) {
        if (!compose_is_one_off(services->items[i]->service))
            LIST_ADD(&c->arena, list.count, list.items, services->items[i]);
    }
    return list;
}

/* Stops or removes the services, and waits for their tasks to end. */
static int end_services(struct ctl *c, struct objects rest, bool remove, struct err *e)
{
    uint64_t timeout_s = flags_u64(c->flags, "timeout");
    uint64_t kill_ms =
        flags_given(c->flags, "timeout") ? MIN(timeout_s, UINT32_MAX) * 1000 : UINT64_MAX;
    int rc = 0;

    while (rc == 0 && rest.count > 0) {
        struct objects wave = compose_next_wave(&c->arena, &rest);

        for (size_t i = 0; rc == 0 && i < wave.count; i++) {
            const Skep__Service *s = wave.items[i]->service;

            (void)fprintf(c->out, "%s service %s\n", remove ? "Removing" : "Stopping",
                          service_name(s));
            rc = remove ? service_send_remove(ctl_context(c), s->id, e)
                        : service_send_run(ctl_context(c), s->id, true, e);
            rc = rc == -ERR_NOT_FOUND ? 0 : rc;
        }
        if (rc == 0)
            rc = wait_stopped(c, &wave, kill_ms, e);
    }
    return rc;
}

int compose_stop(struct ctl *c)
{
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0)
        rc = end_services(c, without_one_offs(c, &d.selected), false, &e);
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

/* ---- down ---- */

/* Removes the stack's secrets, configs or networks. Those that a service still uses stay. */
static int remove_kind(struct ctl *c, const char *stack, Skep__Kind kind, struct err *e)
{
    struct objects list = { 0 };
    int rc = stack_list(c, kind, stack, &list, e);

    for (size_t i = 0; rc == 0 && i < list.count; i++) {
        struct file_object f;
        bool is_file = file_object_from(list.items[i], &f);
        const char *name = is_file ? f.annotations->name : stack_network_name(list.items[i]);

        rc = is_file ? file_object_remove(ctl_context(c), kind, f.id, e)
                     : network_send_remove(ctl_context(c), list.items[i]->network->id, e);
        if (rc == 0)
            (void)fprintf(c->out, "Removing %s %s\n", kind_row(kind)->name, name);
        else if (rc == -ERR_PRECONDITION && flags_arg_count(c->flags) == 0)
            (void)fprintf(c->err, "Keeping %s %s: %s\n", kind_row(kind)->name, name, e->message);
        rc = rc == -ERR_PRECONDITION || rc == -ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

static void add_once(struct ctl *c, struct strings *names, const char *name)
{
    if (name[0] != '\0' && !strings_has(names, name))
        strings_add(&c->arena, names, name);
}

static bool is_mounted(const struct deployed *d, const char *volume)
{
    for (size_t i = 0; i < d->project->service_count; i++) {
        const struct project_service *s = &d->project->services[i];

        if (strings_has(&d->named, s->name) && strings_has(&s->volumes, volume))
            return true;
    }
    return false;
}

/* Lists the volumes that the files define, or else those that the services were given by the
 * project. External volumes are in neither list. */
static struct strings own_volumes(struct ctl *c, const struct deployed *d)
{
    const struct value *all = d->project != NULL ? value_get(d->project->model, "volumes") : NULL;
    struct strings names = { 0 };

    for (size_t i = 0; all != NULL && i < all->count; i++) {
        const char *name = value_get_text(all->members[i].value, "name");

        if (strcmp(value_get_text(all->members[i].value, "external"), "true") != 0 &&
            (d->named.count == 0 || is_mounted(d, name)))
            add_once(c, &names, name);
    }
    for (size_t i = 0; d->project == NULL && i < d->selected.count; i++) {
        const Skep__ContainerSpec *k = d->selected.items[i]->service->spec->task->container;

        for (size_t m = 0; m < k->n_mounts; m++) {
            const char *stack =
                kv_get(k->mounts[m]->n_volume_labels, k->mounts[m]->volume_labels, STACK_LABEL);

            if (stack != NULL && strcmp(stack, d->name) == 0)
                add_once(c, &names, k->mounts[m]->source);
        }
    }
    return names;
}

/* A name with a template stands for the volumes that the removed services made from it. */
static bool is_own(const struct deployed *d, const struct strings *names, const Skep__Volume *v)
{
    const char *name = v->spec->annotations->name;
    bool claimed = false;

    for (size_t i = 0; i < v->n_claims; i++) {
        for (size_t k = 0; k < d->selected.count; k++)
            claimed |=
                strcmp(v->claims[i]->service, service_name(d->selected.items[k]->service)) == 0;
    }
    for (size_t i = 0; claimed && i < names->count; i++) {
        const char *template = strstr(names->items[i], "{{");

        if (template != NULL && template != names->items[i] &&
            strncmp(name, names->items[i], (size_t)(template - names->items[i])) == 0)
            return true;
    }
    return strings_has(names, name);
}

/* Returns the exit status. */
static int remove_volumes(struct ctl *c, const struct deployed *d)
{
    struct strings names = own_volumes(c, d);
    struct objects all = { 0 };
    struct err e = { 0 };
    int status = 0;
    int rc =
        names.count > 0 ? object_list(ctl_context(c), SKEP__KIND__KIND_VOLUME, NULL, &all, &e) : 0;

    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t i = 0; i < all.count; i++) {
        if (!volume_is_whole(all.items[i]) || !is_own(d, &names, all.items[i]->volume))
            continue;
        const Skep__Volume *v = all.items[i]->volume;

        (void)fprintf(c->out, "Removing volume %s on %s\n", v->spec->annotations->name,
                      v->holder->hostname);
        if (volume_remove(c, v, false, &e) < 0)
            status = ctl_fail(c, "ctl volume rm: %s", e.message);
    }
    return status;
}

int compose_down(struct ctl *c)
{
    static const Skep__Kind kinds[] = { SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG,
                                        SKEP__KIND__KIND_NETWORK };
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc < 0)
        return compose_error(c, rc, &e);
    for (size_t i = 0; i < d.all.count; i++) {
        if (!compose_is_orphan(d.project, d.all.items[i]->service))
            continue;
        if (flags_bool(c->flags, "remove-orphans"))
            LIST_ADD(&c->arena, d.selected.count, d.selected.items, d.all.items[i]);
        else
            (void)fprintf(c->err,
                          "Keeping service %s, which the Compose file no longer defines; "
                          "--remove-orphans removes it\n",
                          service_name(d.all.items[i]->service));
    }
    rc = end_services(c, d.selected, true, &e);
    /* With services named, the rest of the project stays, and may need any of these again. */
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(kinds); i++) {
        if (d.named.count == 0 || d.selected.count == d.all.count)
            rc = remove_kind(c, d.name, kinds[i], &e);
    }
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return flags_bool(c->flags, "volumes") ? remove_volumes(c, &d) : 0;
}

/* ---- start and restart ---- */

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
    struct objects services = without_one_offs(c, &d->selected), tasks = { 0 };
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
