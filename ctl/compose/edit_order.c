#include "ctl/compose/edit_order.h"

#include <string.h>

#include "common/model/reason.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "ctl/compose/volumes.h"
#include "ctl/compose/wait.h"

void edit_put_off(struct stored *it, const char *why)
{
    it->edited = false;
    it->passing = true;
    it->unsent = why;
}

const Skep__ServiceSpec *edit_pending_spec(const struct seeding *s, const char *name)
{
    if (s->deployed == NULL || objects_named(s->deployed, name) != NULL)
        return NULL;
    return deployment_planned(s->deployment, name);
}

/* What the services of a volume would wait for, once they were stopped. */
struct needs {
    struct strings seen, complete, healthy;
    struct objects services; /* without those that mount the volume */
    bool pending;            /* one has yet to be deployed */
    bool absent;             /* one does not exist */
    bool unready;            /* one that mounts it must be healthy, and is not */
    bool shared;             /* a migration mounts the volume too */
};

static void add_need(struct arena *a, struct needs *n, const char *name)
{
    if (name[0] != '\0' && !strings_has(&n->seen, name))
        strings_add(a, &n->seen, name);
}

static void add_dependencies(const struct seeding *s, const Skep__ServiceSpec *spec,
                             struct needs *n)
{
    struct arena *a = &s->storage->p->ctl->arena;

    add_need(a, n, spec->task->network_of);
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        const Skep__Dependency *on = spec->depends_on[i];

        if (on->optional && edit_pending_spec(s, on->service) == NULL &&
            objects_named(s->deployed, on->service) == NULL)
            continue;
        add_need(a, n, on->service);
        if (on->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED)
            strings_add(a, &n->complete, on->service);
        else if (on->condition == SKEP__DEPENDENCY__CONDITION__HEALTHY && !on->optional)
            strings_add(a, &n->healthy, on->service);
    }
}

static bool serves(const struct seeding *s, const char *name)
{
    const Skep__Service *there = deployment_find(s->deployment, name);

    for (size_t i = 0; there != NULL && i < s->tasks->count; i++) {
        if (strcmp(s->tasks->items[i]->task->service_id, there->id) == 0 &&
            task_serves(s->tasks->items[i]->task))
            return true;
    }
    return false;
}

static struct needs needs_of(const struct seeding *s, const struct stored *it)
{
    const struct objects *all = &s->deployment->there;
    struct arena *a = &s->storage->p->ctl->arena;
    struct strings users = { 0 };
    struct needs n = { 0 };

    for (size_t i = 0; i < all->count; i++) {
        const Skep__Service *user = all->items[i]->service;

        if (user->run_state == SKEP__RUN_STATE__RUN_ACTIVE && !compose_is_one_off(user) &&
            compose_mounts_volume(user->spec, it->volume) && !compose_has_completed(user, s->tasks))
            add_need(a, &n, service_name(user));
    }
    for (size_t i = 0; i < n.seen.count; i++) {
        const Skep__ServiceSpec *next = edit_pending_spec(s, n.seen.items[i]);
        Skep__Object *o = objects_named(s->deployed, n.seen.items[i]);

        o = o != NULL ? o : objects_named(all, n.seen.items[i]);
        if (next == NULL && o == NULL) {
            n.absent = true;
            continue;
        }
        const Skep__ServiceSpec *spec = next != NULL ? next : o->service->spec;

        add_dependencies(s, spec, &n);
        if (compose_mounts_volume(spec, it->volume))
            strings_add(a, &users, n.seen.items[i]);
        else if (next != NULL)
            n.pending = true;
        else
            LIST_ADD(a, n.services.count, n.services.items, o);
    }
    for (size_t i = 0; i < users.count; i++) {
        n.shared |= strings_has(&n.complete, users.items[i]);
        n.unready |= strings_has(&n.healthy, users.items[i]) && !serves(s, users.items[i]);
    }
    return n;
}

/* A service that stops comes back in its current version, which here is the rejected one. */
const char *edit_obstacle(const struct seeding *s, const struct stored *it)
{
    for (size_t i = 0; i < s->tasks->count; i++) {
        const Skep__Task *t = s->tasks->items[i]->task;
        const Skep__Service *user = objects_service(&s->deployment->there, t->service_id);

        if (user != NULL && service_is_paused(user) && !service_has_one_replica(user->spec) &&
            update_reason(user->update_status) == REASON(RELEASE_FAILED) && task_serves(t) &&
            t->spec_version < user->meta->spec_version &&
            compose_mounts_volume(user->spec, it->volume))
            return arena_printf(
                &s->storage->p->ctl->arena,
                "that would stop the former replicas of %.60s, whose release has failed",
                service_name(user));
    }
    return NULL;
}

void edit_order(const struct seeding *s, struct stored *it)
{
    const struct needs n = needs_of(s, it);

    /* --send is carried out in any case, but after a migration that does not need it. */
    if (it->sends || it->files.count > 0) {
        it->late =
            s->deployed != NULL && n.complete.count > 0 && !n.shared && !n.unready && !n.absent;
        return;
    }
    if (n.shared)
        it->unsent = "a service shares it with its migration, and would stay stopped if that "
                     "failed (mounts with :ro avoid this)";
    else if (n.unready)
        it->unsent = "a service shares it with a dependency that is not healthy";
    else if (n.absent)
        edit_put_off(it, "a dependency of its services is missing");
    else if (s->deployed == NULL && n.complete.count > 0)
        edit_put_off(it, "this command runs no migration first");
    it->edited = it->unsent == NULL;
    it->late = it->edited && (n.pending || n.services.count > 0);
}

int edit_await(const struct seeding *s, struct stored *it, struct err *e)
{
    const struct needs n = needs_of(s, it);
    struct ctl *c = s->storage->p->ctl;
    struct wait_options o = { .services = &n.services,
                              .since = s->deployment->there.version,
                              .must_complete = n.complete,
                              .must_be_healthy = n.healthy,
                              .timeout_s = flags_u64(c->flags, "wait-timeout") };

    for (size_t i = 0; i < n.services.count; i++) {
        if (seed_replaced(s->storage, n.services.items[i]->service->spec))
            strings_add(&c->arena, &o.edited, service_name(n.services.items[i]->service));
    }
    int exit_code = 0, rc = n.services.count > 0 ? wait_started(c, &o, &exit_code, e) : 0;

    for (size_t i = 0; rc == 0 && i < n.services.count; i++) {
        Skep__Service *now = NULL;

        rc = service_get(ctl_context(c), n.services.items[i]->service->id, &now, e);
        if (rc == 0 && service_awaits_promotion(now))
            edit_put_off(it, "a dependency of its services waits for promotion");
    }
    if (rc != -ERR_PRECONDITION || s->deployed != NULL)
        return rc;
    edit_put_off(it, "a dependency of its services is not ready"); /* `restart` may yet repair it */
    return 0;
}

bool edit_is_due(const struct seeding *s, const struct stored *it)
{
    return !needs_of(s, it).pending;
}

bool edit_awaits_migration(const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        if (spec->depends_on[i]->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED)
            return true;
    }
    return false;
}
