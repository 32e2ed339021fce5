#include "managerd/model/validation/order.h"

#include <string.h>
#include <strings.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/model/service_ports.h"
#include "managerd/model/release.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/checks.h"

/* Returns the name of the nth service that spec waits for, or NULL after the last. */
static const char *awaited_name(const Skep__ServiceSpec *spec, size_t n)
{
    if (n < spec->n_depends_on)
        return spec->depends_on[n]->service;
    return n == spec->n_depends_on && spec->task->network_of[0] != '\0' ? spec->task->network_of
                                                                        : NULL;
}

/* ---- cycles ---- */

struct visit {
    const Skep__ServiceSpec *spec;
    const struct visit *from;
    struct visit *next; /* in the queue */
};

static bool same_pointer(const void *value, const void *key)
{
    return value == key;
}

static int refuse_cycle(struct arena *a, const struct visit *last, const char *name, struct err *e)
{
    const char *path = name;

    for (const struct visit *v = last; v != NULL; v = v->from)
        path =
            arena_printf(a, "%s -> %.*s", v->spec->annotations->name, ERR_MESSAGE_BYTES_MAX, path);
    return err_set(e, ERR_INVALID, "dependency cycle: %s; remove one of these dependencies", path);
}

/* Searches breadth first for a way from spec back to it, so that the shortest cycle is named. */
static int check_cycle(const Skep__ServiceSpec *spec, const struct store *s, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct visit first = { .spec = spec }, *last = &first;
    struct map seen = { 0 };
    const char *name;
    int rc = 0;

    for (const struct visit *v = &first; v != NULL && rc == 0; v = v->next) {
        for (size_t i = 0; rc == 0 && (name = awaited_name(v->spec, i)) != NULL; i++) {
            const Skep__Service *to = store_service_named(s, name);

            if (strcasecmp(name, spec->annotations->name) == 0) {
                rc = refuse_cycle(&a, v, name, e);
            } else if (to != NULL &&
                       map_find(&seen, hash_str(to->id, 0), same_pointer, to->spec) == NULL) {
                map_add(&seen, hash_str(to->id, 0), to->spec);
                last->next = ARENA_NEW(&a, struct visit);
                last = last->next;
                *last = (struct visit){ .spec = to->spec, .from = v };
            }
        }
    }
    map_deinit(&seen);
    return rc;
}

/* ---- the spec by itself ---- */

static int check_dependencies(const Skep__ServiceSpec *spec, struct err *e)
{
    int rc = validate_count("depends_on", spec->n_depends_on, ORDER_DEPENDENCIES_MAX, e);

    for (size_t i = 0; rc == 0 && i < spec->n_depends_on; i++) {
        const char *name = spec->depends_on[i]->service;

        rc = validate_name("depends_on", name, e);
        if (rc == 0 && i > 0 && strcmp(name, spec->depends_on[i - 1]->service) == 0)
            rc = err_set(e, ERR_INVALID, "depends_on: service %s is given twice", name);
    }
    return rc;
}

/* Names a setting that belongs to the container that owns the network namespace, or returns NULL.
 */
static const char *network_setting(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    if (spec->task->n_networks > 0)
        return "networks";
    if (spec->endpoint != NULL && spec->endpoint->n_ports > 0)
        return "published ports";
    if (service_has_routed_ports(spec))
        return "HTTPS routes";
    if (c->hostname[0] != '\0')
        return "a hostname";
    if (c->n_hosts > 0)
        return "extra hosts";
    return c->n_dns_nameservers + c->n_dns_search + c->n_dns_options > 0 ? "DNS settings" : NULL;
}

static int check_shared_network(const Skep__ServiceSpec *spec, struct err *e)
{
    const char *owner = spec->task->network_of;

    if (owner[0] == '\0')
        return 0;
    int rc = validate_name("task.network_of", owner, e);

    if (rc == 0 && network_setting(spec) != NULL)
        return err_set(e, ERR_INVALID,
                       "task.network_of: a service in the network of %s cannot have %s; give that "
                       "setting to %s",
                       owner, network_setting(spec), owner);
    return rc;
}

int order_validate(const Skep__ServiceSpec *spec, const struct store *s, struct err *e)
{
    int rc = check_dependencies(spec, e);

    if (rc == 0)
        rc = check_shared_network(spec, e);
    return rc == 0 ? check_cycle(spec, s, e) : rc;
}

static bool never_completes(const struct store *s, const Skep__Dependency *on)
{
    const Skep__Service *service = store_service_named(s, on->service);

    return on->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED && service != NULL &&
           !service_is_job(service->spec) &&
           service->spec->task->restart->condition == SKEP__RESTART_CONDITION__RESTART_ANY;
}

void order_warn(const struct control_env *env, const Skep__ServiceSpec *spec,
                struct control_subject *subject)
{
    const char *name;

    for (size_t i = 0; (name = awaited_name(spec, i)) != NULL; i++) {
        bool optional = i < spec->n_depends_on && spec->depends_on[i]->optional;

        if (!optional && store_service_named(env->core->store, name) == NULL &&
            subject->warning_count < CONTROL_WARNINGS_MAX)
            subject->warnings[subject->warning_count++] = arena_printf(
                env->arena, "service %s does not exist; a new version of %s waits for it", name,
                spec->annotations->name);
        if (i < spec->n_depends_on && never_completes(env->core->store, spec->depends_on[i]) &&
            subject->warning_count < CONTROL_WARNINGS_MAX)
            subject->warnings[subject->warning_count++] = arena_printf(
                env->arena,
                "service %s always restarts, so %s may wait for ever for it to complete; give it "
                "--restart no, or wait until it is started or healthy",
                name, spec->annotations->name);
    }
}

/* ---- another attempt ---- */

static bool has_successor(const struct store *s, const Skep__Task *t)
{
    bool per_node = t->slot == 0;
    struct store_iter it;

    for (const Skep__Task *o = per_node ? store_node_tasks(s, t->node_id, &it)
                                        : store_slot_tasks(s, t->service_id, t->slot, &it);
         o != NULL && (per_node || o->slot == t->slot); o = store_iter_next(&it)) {
        if (strcmp(o->service_id, t->service_id) == 0 && o->attempt > t->attempt)
            return true;
    }
    return false;
}

static bool is_waiting(const struct store *s, const Skep__Service *service)
{
    bool has_run = false;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->awaits_dependencies && t->desired_state <= SKEP__TASK_STATE__TASK_READY)
            return true;
        const Skep__Revision *r = store_task_revision(s, t);

        if (!has_run && r != NULL &&
            (t->running_at != 0 || t->status->state == SKEP__TASK_STATE__TASK_COMPLETE))
            has_run = release_same_tasks(r->spec, service->spec);
    }
    /* A scheduled release has no task that waits until its first time comes. */
    return service_is_updating(service) || (service->spec->schedule != NULL && !has_run);
}

bool order_is_stranded(const struct store *s, const Skep__Service *service)
{
    const char *name;

    for (size_t i = 0; (name = awaited_name(service->spec, i)) != NULL; i++) {
        const Skep__Service *dependency = store_service_named(s, name);

        if (dependency != NULL && release_lost_dependency(service, dependency))
            return is_waiting(s, service);
    }
    return false;
}

bool order_has_failed(const struct store *s, const Skep__Service *service)
{
    struct store_iter it;

    if (!service_may_exit(service->spec) || service_is_job(service->spec))
        return false;
    if (service_rolled_back(service))
        return true;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if ((t->status->state == SKEP__TASK_STATE__TASK_FAILED ||
             t->status->state == SKEP__TASK_STATE__TASK_REJECTED) &&
            t->desired_state == SKEP__TASK_STATE__TASK_SHUTDOWN && !has_successor(s, t))
            return true;
    }
    return false;
}
