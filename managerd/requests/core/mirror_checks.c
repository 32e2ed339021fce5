#include "managerd/requests/core/mirror_checks.h"

#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "common/model/service.h"
#include "common/text.h"
#include "managerd/model/mirror_hosts.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "common/model/compose_rules.h"

#define OPT_OUT "take the volume off the mirror"

struct check {
    const struct store *store;
    struct arena *arena;
    const Skep__Service *service, *old;
    const char *name;           /* of the mirror that the service asks for, or NULL */
    const Skep__Mirror *mirror; /* NULL: it does not exist yet */
    struct volume_uses uses;
};

static struct check check_of(const struct control_env *env, const Skep__Service *old,
                             const Skep__Service *service)
{
    const struct store *s = env->core->store;
    const char *name = mirror_name_of_spec(service->spec);

    return (struct check){ .store = s,
                           .arena = env->arena,
                           .service = service,
                           .old = old,
                           .name = name,
                           .mirror = mirrors_named(s, name),
                           .uses = volume_uses_of_slot(env->arena, s, service, 1) };
}

static bool same_mirror(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcasecmp(a, b) == 0;
}

static bool same_stack(const Skep__Service *a, const Skep__Service *b)
{
    const char *stack = mirrors_stack_of_spec(a->spec);

    return stack[0] != '\0' && strcmp(stack, mirrors_stack_of_spec(b->spec)) == 0;
}

static bool has_mirrored(const struct check *c)
{
    for (size_t i = 0; i < c->uses.count; i++) {
        if (c->uses.items[i].mirror != NULL)
            return true;
    }
    return false;
}

/* ---- the service by itself ---- */

/* A name that depends on the node or the task has no use, and would stay off the mirror unnoticed.
 */
static int check_names(const struct check *c, struct err *e)
{
    const Skep__ContainerSpec *container = c->service->spec->task->container;

    for (size_t i = 0; i < container->n_mounts; i++) {
        const Skep__Mount *m = container->mounts[i];
        bool known = strstr(m->source, "{{") == NULL;

        for (size_t k = 0; k < c->uses.count; k++)
            known |= strcmp(c->uses.items[k].mount->source, m->source) == 0;
        if (!known && mirrors_name_of_mount(c->service->spec, m) != NULL)
            return err_set(e, ERR_INVALID,
                           "volume %.64s cannot be mirrored, because its name depends on the node "
                           "or the task; use {{.Task.Slot}}, or " OPT_OUT,
                           m->source);
    }
    return 0;
}

static int check_use(const struct check *c, const struct volume_use *use, struct err *e)
{
    const Skep__ServiceSpec *spec = c->service->spec;
    uint64_t per_node = spec->task->placement->max_replicas;
    bool shares = use->together ||
                  spec->volume_policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH ||
                  use->mount->volume_policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;

    if (service_is_global(spec))
        return err_set(e, ERR_INVALID,
                       "a global service has its volume %.64s on every node, but a mirror is used "
                       "on one; make the service replicated, or " OPT_OUT,
                       use->name);
    if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return 0;
    if (per_node != 0 && per_node < spec->replicated->replicas)
        return err_set(e, ERR_INVALID,
                       "all replicas run on the host that has the mirror with volume %.64s; remove "
                       "the limit of replicas per node, or " OPT_OUT,
                       use->name);
    if (use->writes && !shares && !volume_use_is_exclusive(c->service, use))
        return err_set(e, ERR_INVALID,
                       "on a mirror, all replicas would write to one volume %.40s; name one per "
                       "replica with {{.Task.Slot}}, set the policy fresh if they can share its "
                       "files, or " OPT_OUT,
                       use->name);
    return 0;
}

static int check_one_volume(const struct check *c, const char *name, struct err *e)
{
    const Skep__Volume *first = NULL;

    for (const Skep__Volume *v = volume_first_named(c->store, name); v != NULL;
         v = volume_next_named(c->store, v)) {
        if (!volume_settings_of(c->store, v).in_use)
            continue;
        if (first != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "volume %.50s is in use on %.30s and on %.30s, but a mirror has one "
                           "volume of each name; give them different names, or " OPT_OUT,
                           name, first->holder->hostname, v->holder->hostname);
        first = v;
    }
    return 0;
}

/* ---- other services ---- */

/* A reader can follow the data. The services of one stack change one after the other. */
static int check_sharer(const struct check *c, const Skep__Service *other, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses others = volume_uses_of_slot(&a, c->store, other, 1);

    for (size_t i = 0; i < c->uses.count; i++) {
        const struct volume_use *own = &c->uses.items[i],
                                *its = volume_uses_find(&others, own->name);

        if (its == NULL || (own->mirror == NULL && its->mirror == NULL) ||
            same_mirror(own->mirror, its->mirror))
            continue;
        const struct volume_use *plain = own->mirror == NULL ? own : its;

        if (plain->mirror != NULL)
            return err_set(e, ERR_PRECONDITION,
                           "volume %.50s is also used by service %.50s, which asks for mirror "
                           "%.50s; give both the same mirror",
                           own->name, object_name(&other->base), its->mirror);
        if (same_stack(c->service, other))
            continue;
        if (!plain->writes && !service_is_global((plain == own ? c->service : other)->spec))
            continue;
        return err_set(e, ERR_PRECONDITION,
                       "volume %.50s is also used by service %.50s, and only one of the two asks "
                       "for this mirror; put both into one stack, or let the other only read it",
                       own->name, object_name(&other->base));
    }
    return 0;
}

static int refuse_name(const struct check *c, struct err *e)
{
    return err_set(e, ERR_EXISTS,
                   "the mirror %.100s belongs to another stack or service; choose another name for "
                   "this one",
                   c->name);
}

static int check_others(const struct check *c, struct err *e)
{
    const char *stack = mirrors_stack_of_spec(c->service->spec);
    int rc = 0;

    if (c->mirror != NULL && strcmp(c->mirror->stack, stack) != 0 &&
        !mirrors_has_label(c->mirror, MIRRORS_UNOWNED))
        return refuse_name(c, e);
    for (const ProtobufCMessage *o = store_first(c->store, SKEP__KIND__KIND_SERVICE);
         o != NULL && rc == 0; o = store_next(c->store, o)) {
        const Skep__Service *other = (const Skep__Service *)o;

        if (strcasecmp(object_name(o), c->service->spec->annotations->name) == 0 ||
            (c->name == NULL && other->spec->mirror == NULL))
            continue;
        if (same_mirror(c->name, mirror_name_of_spec(other->spec)) &&
            strcmp(stack, mirrors_stack_of_spec(other->spec)) != 0)
            return refuse_name(c, e);
        rc = check_sharer(c, other, e);
    }
    return rc;
}

/* ---- room and hosts ---- */

/* Returns the mirror as it will be, which may be one that is not stored. */
static const Skep__Mirror *planned_mirror(const struct check *c)
{
    Skep__Mirror *m = mirrors_draft(c->arena, c->name, c->service->spec->mirror->size_bytes);

    EACH_OBJECT (Skep__Service, service, c->store, SKEP__KIND__KIND_SERVICE) {
        const Skep__ServiceSpec *spec = service->spec;

        if (same_mirror(c->name, mirror_name_of_spec(spec)))
            m->spec->size_bytes = MAX(m->spec->size_bytes, spec->mirror->size_bytes);
    }
    if (c->mirror != NULL) {
        m->id = c->mirror->id;
        m->spec->size_bytes = MAX(m->spec->size_bytes, c->mirror->spec->size_bytes);
    }
    return m;
}

static bool is_added(const struct check *c, const Skep__Volume *v)
{
    const struct volume_use *use = volume_uses_find(&c->uses, volume_name(v));

    /* Further replicas have volumes of other names. */
    for (size_t i = 0; i < v->n_claims && use == NULL; i++) {
        if (strcmp(v->claims[i]->service, c->service->spec->annotations->name) != 0)
            continue;
        const struct volume_uses uses =
            volume_uses_of_slot(c->arena, c->store, c->service, v->claims[i]->slot);

        use = volume_uses_find(&uses, volume_name(v));
    }
    return use != NULL && use->mirror != NULL && v->mirror_id[0] == '\0' && !v->released &&
           !same_mirror(c->name, mirrors_name_of_volume(c->store, v));
}

static int check_size(const struct check *c, const Skep__Mirror *m, struct err *e)
{
    const struct mirrors_volumes others = mirrors_volumes_of(c->arena, c->store, m, true);
    char has[TEXT_SHORT_MAX], needs[TEXT_SHORT_MAX];
    uint64_t added = 0, bytes = 0;

    EACH_OBJECT (Skep__Volume, v, c->store, SKEP__KIND__KIND_VOLUME) {
        if (is_added(c, v))
            added += MIN(v->size_bytes, MIRRORS_BYTES_MAX);
    }
    for (size_t i = 0; i < others.count; i++)
        bytes += MIN(others.items[i]->size_bytes, MIRRORS_BYTES_MAX);
    if (added == 0 || added + bytes <= mirrors_free_bytes(m))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "the volumes of mirror %.64s have %s of data, which does not fit into %s beside "
                   "the file system's own needs; give the mirror a larger size",
                   c->name, text_format_bytes(needs, (int64_t)(added + bytes)),
                   text_format_bytes(has, (int64_t)m->spec->size_bytes));
}

/* An update that asks nothing new of the hosts must work also while one of them is away. */
static bool asks_more(const struct check *c, const Skep__Mirror *m)
{
    if (c->mirror == NULL || m->spec->size_bytes > c->mirror->spec->size_bytes)
        return true;
    return has_mirrored(c) && compose_label(c->service->spec, COMPOSE_LABEL_ONE_OFF) == NULL &&
           (c->old == NULL || c->old->spec->mirror == NULL ||
            !message_equal(&c->old->spec->task->placement->base,
                           &c->service->spec->task->placement->base));
}

/* The mirror's sides follow the constraints, but there must be two. */
static int check_constraints(const struct core_env *env, const struct mirror_need *need,
                             struct err *e)
{
    struct err why = { 0 };
    size_t fit = 0;

    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(env->store, o))
        fit += mirror_host_check_constraints(env, need, (const Skep__Node *)o, &why) == 0;
    if (fit >= 2 || why.message[0] == '\0')
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "mirror %.40s needs two nodes for all of its services, but %s; change that, "
                   "or " OPT_OUT,
                   need->name, why.message);
}

static int check_hosts(const struct check *c, const struct core_env *env, const Skep__Mirror *m,
                       struct err *e)
{
    struct mirrors_services all = mirrors_services_of(c->arena, c->store, m);
    size_t count = 0;

    for (size_t i = 0; i < all.count; i++) {
        if (all.items[i] != c->old)
            all.items[count++] = all.items[i];
    }
    if (has_mirrored(c))
        all.items[count++] = c->service;
    const struct mirror_need need = { c->mirror, c->name, m->spec->size_bytes, all.items, count };
    int rc = mirror_hosts_check(env, &need, e);

    return rc < 0 ? rc : check_constraints(env, &need, e);
}

int mirror_check_service(const struct control_env *env, const Skep__Service *old,
                         const Skep__Service *service, bool rollback, struct err *e)
{
    if (service->spec->mirror == NULL &&
        store_count(env->core->store, SKEP__KIND__KIND_MIRROR) == 0)
        return 0;
    if (level_of_cluster(env->core->store) < LEVEL_6)
        return 0; /* the store refuses the wish, and says what to upgrade */
    const struct check c = check_of(env, old, service);
    int rc = check_others(&c, e);

    if (rc < 0 || c.name == NULL)
        return rc;
    rc = check_names(&c, e);
    for (size_t i = 0; rc == 0 && i < c.uses.count; i++) {
        const struct volume_use *use = &c.uses.items[i];

        if (use->mirror != NULL)
            rc = check_use(&c, use, e);
        if (rc == 0 && use->mirror != NULL && mirrors_volume_named(c.store, use->name) == NULL)
            rc = check_one_volume(&c, use->name, e);
    }
    if (rc < 0 || rollback)
        return rc;
    const Skep__Mirror *m = planned_mirror(&c);

    rc = check_size(&c, m, e);
    return rc == 0 && asks_more(&c, m) ? check_hosts(&c, env->core, m, e) : rc;
}

/* ---- warnings ---- */

static void warn(struct control_subject *subject, char *text)
{
    if (subject->warning_count < CONTROL_WARNINGS_MAX)
        subject->warnings[subject->warning_count++] = text;
}

/* This is no error, because a staging copy may run the same file without its mirror. */
static void warn_of_sync(const struct control_env *env, const Skep__ServiceSpec *spec,
                         struct control_subject *subject)
{
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        const Skep__Mount *m = spec->task->container->mounts[i];
        bool has_mirror =
            m->source[0] != '\0' ? spec->mirror != NULL : mirrors_take_anonymous(spec);

        if (m->volume_sync && (!has_mirror || m->volume_unmirrored || !volume_mount_is_local(m)))
            warn(subject,
                 arena_printf(env->arena,
                              "sync works only on a mirror, and service %s does not mirror %.100s",
                              spec->annotations->name, m->target));
    }
}

void mirror_warn(const struct control_env *env, const Skep__Service *old,
                 const Skep__Service *service, struct control_subject *subject)
{
    warn_of_sync(env, service->spec, subject);
    if (service->spec->mirror == NULL)
        return;
    const struct check c = check_of(env, NULL, service);
    char size[TEXT_SHORT_MAX];
    bool is_new_size = old == NULL || old->spec->mirror == NULL ||
                       old->spec->mirror->size_bytes != service->spec->mirror->size_bytes;

    if (c.mirror != NULL && has_mirrored(&c) && is_new_size &&
        service->spec->mirror->size_bytes < c.mirror->spec->size_bytes)
        warn(subject,
             arena_printf(c.arena, "mirror %s keeps its size of %s, because a mirror cannot shrink",
                          c.name, text_format_bytes(size, (int64_t)c.mirror->spec->size_bytes)));
    for (size_t i = 0; i < c.uses.count && has_mirrored(&c); i++) {
        const struct volume_use *use = &c.uses.items[i];

        if (use->mirror != NULL &&
            (use->mount->volume_standby > 0 || service->spec->volume_standby > 0))
            warn(subject, arena_printf(c.arena,
                                       "volume %s gets no standby copy, because its mirror "
                                       "replaces that",
                                       use->name));
        if (use->mirror == NULL && use->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT)
            warn(subject,
                 arena_printf(c.arena,
                              "volume %s is not mirrored, so service %s waits for it when "
                              "its host is lost; give it the policy fresh if it is a cache",
                              use->name, service->spec->annotations->name));
    }
}
