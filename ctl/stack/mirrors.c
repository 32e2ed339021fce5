#include "ctl/stack/mirrors.h"

#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/service.h"
#include "common/model/siblings.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/show/terminal.h"

#define FRESH SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH

bool stack_mirrors_asked(const struct stack_plan *plan)
{
    for (size_t i = 0; i < plan->services.count; i++) {
        if (plan->services.items[i]->mirror != NULL)
            return true;
    }
    return false;
}

/* ---- which services ---- */

/* A service's own size is a wish without a name, which the managers judge. */
static bool has_files_mirror(const Skep__ServiceSpec *spec)
{
    return spec->mirror != NULL && spec->mirror->name[0] != '\0';
}

static void tell_of_mount(struct ctl *c, const Skep__ServiceSpec *spec, const Skep__Mount *m,
                          const char *why)
{
    (void)fprintf(c->err, "Not mirrored: %s of %s %s\n",
                  terminal_line(&c->arena, m->source[0] != '\0' ? m->source : m->target),
                  spec->annotations->name, why);
}

/* Outside projects, an anonymous volume ends with its task. */
static bool is_lasting(const Skep__ServiceSpec *spec, const Skep__Mount *m)
{
    return volume_mount_is_local(m) && (m->source[0] != '\0' || compose_keeps_replicas(spec));
}

/* On a mirror, a cache would cost its service start-first and the freedom to run anywhere. For the
 * replicas of a stack, the policy is instead what allows them to share a mirrored volume. */
static void keep_caches_off(struct ctl *c, const Skep__ServiceSpec *spec)
{
    if (service_has_several_replicas(spec) && !compose_rules_apply(spec))
        return;
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        Skep__Mount *m = spec->task->container->mounts[i];
        bool is_own = m->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET;

        if (!is_lasting(spec, m) || m->volume_unmirrored ||
            (is_own ? m->volume_policy : spec->volume_policy) != FRESH)
            continue;
        m->volume_unmirrored = true;
        tell_of_mount(c, spec, m, "has the policy fresh");
    }
}

static bool mounts_data(const Skep__ServiceSpec *spec, bool named)
{
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        const Skep__Mount *m = spec->task->container->mounts[i];

        if (is_lasting(spec, m) && !m->volume_unmirrored && (m->source[0] != '\0') == named)
            return true;
    }
    return false;
}

static bool has_anonymous(const Skep__ServiceSpec *spec, const Skep__Service *there)
{
    return spec->volume_policy != FRESH &&
           (mounts_data(spec, false) || (there != NULL && there->n_volumes > 0));
}

static bool had_mirror(const Skep__Service *there)
{
    return there != NULL && there->spec->mirror != NULL;
}

/* Returns why the service's volumes cannot follow a mirror, or NULL. */
static const char *obstacle_of(struct arena *a, const Skep__ServiceSpec *spec,
                               const Skep__Service *there)
{
    const char *host = compose_label(spec, BINDS_LABEL_HOSTNAME);

    if (service_is_global(spec))
        return "it has its own volumes on every host";
    if (host != NULL)
        return arena_printf(a, "it is bound to %s", host);
    if (!mounts_data(spec, true) && !had_mirror(there) && service_has_several_replicas(spec))
        return "its replicas would all run on one host; name its volume if they should";
    return NULL;
}

static void tell_of_mounts(struct ctl *c, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        const Skep__Mount *m = spec->task->container->mounts[i];
        const char *why = NULL;

        if (m->type == SKEP__MOUNT__TYPE__BIND && !bind_path_is_system(m->source))
            why = "is a path of its host";
        else if (m->type == SKEP__MOUNT__TYPE__VOLUME && !volume_mount_is_local(m))
            why = "has a driver or a device of its own";
        else if (m->type == SKEP__MOUNT__TYPE__VOLUME && !is_lasting(spec, m))
            why = "is an anonymous volume, which ends with its task";
        if (why != NULL && !m->read_only && !m->volume_unmirrored && !mount_is_engine_socket(m))
            tell_of_mount(c, spec, m, why);
    }
}

static void tell_of_obstacle(struct ctl *c, const Skep__ServiceSpec *spec, const char *obstacle)
{
    (void)fprintf(c->err, "Not mirrored: the volumes of %s, because %s\n", spec->annotations->name,
                  terminal_line(&c->arena, obstacle));
}

const Skep__Constraint *stack_pin_of(const Skep__ServiceSpec *spec)
{
    const Skep__Placement *placement = spec->task->placement;

    for (size_t i = 0; placement != NULL && i < placement->n_constraints; i++) {
        const Skep__Constraint *x = placement->constraints[i];

        if (!x->not_equal &&
            (strcmp(x->key, "node.hostname") == 0 || strcmp(x->key, "node.id") == 0))
            return x;
    }
    return NULL;
}

static bool share_data(const Skep__ContainerSpec *a, const Skep__ContainerSpec *b)
{
    for (size_t i = 0; i < a->n_mounts; i++) {
        for (size_t k = 0; k < b->n_mounts; k++) {
            const Skep__Mount *x = a->mounts[i], *y = b->mounts[k];
            bool is_data = x->type == SKEP__MOUNT__TYPE__BIND
                               ? !bind_path_is_system(x->source) && !(x->read_only && y->read_only)
                               : volume_mount_is_local(x) && !x->volume_unmirrored;

            if (is_data && x->source[0] != '\0' && strcmp(x->source, y->source) == 0)
                return true;
        }
    }
    return false;
}

static bool shares_mirrored_data(const struct stack_plan *plan, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < plan->services.count; i++) {
        const Skep__ServiceSpec *other = plan->services.items[i];

        if (other->mirror != NULL && stack_pin_of(other) == NULL &&
            share_data(spec->task->container, other->task->container))
            return true;
    }
    return false;
}

/* A service whose data is on the mirror, or would get there through another one, keeps its wish.
 * The managers then refuse the constraint. */
void stack_mirrors_leave_pinned(struct deployment *d)
{
    struct ctl *c = d->plan.stack.ctl;

    for (size_t i = 0; i < d->plan.services.count; i++) {
        Skep__ServiceSpec *spec = d->plan.services.items[i];
        const Skep__Service *there = deployment_find(d, spec->annotations->name);
        const Skep__Constraint *pin = stack_pin_of(spec);

        if (pin == NULL || !has_files_mirror(spec) || had_mirror(there) ||
            shares_mirrored_data(&d->plan, spec))
            continue;
        tell_of_mounts(c, spec);
        if (mounts_data(spec, true) || has_anonymous(spec, there))
            tell_of_obstacle(
                c, spec,
                arena_printf(&c->arena, "it has the constraint %s==%s", pin->key, pin->value));
        spec->mirror = NULL;
    }
}

static int choose(const struct deployment *d, Skep__ServiceSpec *spec, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *name = spec->annotations->name;
    const Skep__Service *there = deployment_find(d, name);

    keep_caches_off(c, spec);
    tell_of_mounts(c, spec);
    const char *obstacle = obstacle_of(&c->arena, spec, there);
    bool has_data = mounts_data(spec, true) || has_anonymous(spec, there);

    if (obstacle != NULL && has_data && had_mirror(there))
        return err_set(e, ERR_PRECONDITION,
                       "%s would leave its mirror, because %.60s; undo that change, or give the "
                       "service \"x-skep: {mirror: false}\"",
                       name, obstacle);
    if (obstacle != NULL && has_data)
        tell_of_obstacle(c, spec, obstacle);
    if (obstacle != NULL ||
        (!has_data && (!compose_keeps_replicas(spec) || spec->volume_policy == FRESH)))
        spec->mirror = NULL;
    return 0;
}

int stack_mirrors_choose(struct deployment *d, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < d->plan.services.count; i++) {
        if (has_files_mirror(d->plan.services.items[i]))
            rc = choose(d, d->plan.services.items[i], e);
    }
    return rc;
}

/* A service that has the wish already keeps it, so that a second `up` changes nothing. */
bool stack_mirrors_is_guess(const struct deployment *d, const Skep__ServiceSpec *spec)
{
    const Skep__Service *there = deployment_find(d, spec->annotations->name);

    return has_files_mirror(spec) && !had_mirror(there) && !mounts_data(spec, true) &&
           !has_anonymous(spec, there);
}

/* ---- what will happen ---- */

static void announce(const struct deployment *d, const Skep__ServiceSpec *spec,
                     struct strings *resized)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *name = spec->annotations->name, *mirror = mirror_name_of_spec(spec);
    const Skep__Service *there = deployment_find(d, name);
    const char *former = there != NULL ? mirror_name_of_spec(there->spec) : NULL;
    const char *how = there != NULL ? "; its data moves there, which restarts it" : "";

    if (mirror != NULL && former != NULL && strcmp(mirror, former) == 0) {
        if (spec->mirror->size_bytes <= there->spec->mirror->size_bytes ||
            strings_has(resized, mirror))
            return;
        strings_add(&c->arena, resized, mirror);
        (void)fprintf(c->err, "Mirror %s grows to %s\n", mirror,
                      size_text(&c->arena, spec->mirror->size_bytes));
    } else if (mirror != NULL && !stack_mirrors_is_guess(d, spec)) {
        (void)fprintf(c->err, "%s gets the mirror %s of %s%s\n", name, mirror,
                      size_text(&c->arena, spec->mirror->size_bytes), how);
    } else if (mirror == NULL && former != NULL &&
               (mounts_data(there->spec, true) || has_anonymous(there->spec, there))) {
        (void)fprintf(c->err,
                      "Warning: %s leaves the mirror %s; its data moves to one host's disk, and "
                      "will not survive the loss of that host. To undo this, deploy again with "
                      "\"x-skep: {mirror: SIZE}\"\n",
                      name, terminal_line(&c->arena, former));
    }
}

/* The members of a cluster such as etcd would all run on the mirror's active host. */
static void warn_of_siblings(const struct deployment *d, size_t at)
{
    Skep__ServiceSpec *const *specs = d->plan.services.items, *spec = specs[at];

    if (!has_files_mirror(spec) || !siblings_considered(spec) || !siblings_is_numbered(spec) ||
        !mounts_data(spec, true))
        return;
    for (size_t i = 0; i < at; i++) {
        if (!has_files_mirror(specs[i]) || !siblings_considered(specs[i]) ||
            siblings_kinship(spec, specs[i]) != KINSHIP_ROLE)
            continue;
        (void)fprintf(d->plan.stack.ctl->err,
                      "%s runs on one host with %s; if they replicate their data themselves, give "
                      "them \"x-skep: {mirror: false}\"\n",
                      spec->annotations->name, specs[i]->annotations->name);
        return;
    }
}

void stack_mirrors_announce(const struct deployment *d)
{
    struct strings resized = { 0 };

    for (size_t i = 0; i < d->plan.services.count; i++) {
        announce(d, d->plan.services.items[i], &resized);
        warn_of_siblings(d, i);
    }
}
