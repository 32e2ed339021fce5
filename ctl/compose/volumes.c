#include "ctl/compose/volumes.h"

#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/service_name.h"
#include "common/model/title.h"
#include "ctl/client/role.h"
#include "ctl/ops/protection.h"
#include "ctl/ops/volume_remove.h"
#include "ctl/ops/volume_view.h"

const struct member *compose_volume_find(const struct project *p, const char *name)
{
    const struct value *all = value_get(p->model, "volumes");

    for (size_t i = 0; all != NULL && i < all->count; i++) {
        if (strcmp(value_get_text(all->members[i].value, "name"), name) == 0)
            return &all->members[i];
    }
    return NULL;
}

static bool has_option(const char *options, const char *word)
{
    for (size_t size; *options != '\0'; options += size + (options[size] == ',')) {
        size = strcspn(options, ",");
        if (size == strlen(word) && memcmp(options, word, size) == 0)
            return true;
    }
    return false;
}

enum compose_volume_kind compose_volume_kind(const struct member *volume)
{
    const char *driver = volume != NULL ? value_get_text(volume->value, "driver") : "";
    const struct value *options = volume != NULL ? value_get(volume->value, "driver_opts") : NULL;

    if (driver[0] != '\0' && strcmp(driver, "local") != 0)
        return COMPOSE_VOLUME_SHARED;
    if (options == NULL ||
        (value_get(options, "type") == NULL && value_get(options, "device") == NULL))
        return COMPOSE_VOLUME_LOCAL;
    const char *o = value_get_text(options, "o");
    if (has_option(o, "bind") || has_option(o, "rbind") ||
        strncmp(value_get_text(options, "device"), "/dev/", strlen("/dev/")) == 0)
        return COMPOSE_VOLUME_BIND;
    return strcmp(value_get_text(options, "type"), "tmpfs") == 0 ? COMPOSE_VOLUME_TMPFS
                                                                 : COMPOSE_VOLUME_SHARED;
}

const Skep__Volume *compose_volume_of(const struct objects *volumes, const Skep__ServiceSpec *spec,
                                      const Skep__Service *there)
{
    const Skep__ContainerSpec *k = spec->task->container;

    for (size_t i = 0; i < volumes->count; i++) {
        const Skep__Volume *v = volumes->items[i]->volume;
        const char *name = v->spec->annotations->name;
        bool needed = spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH &&
                      volume_is_of_replica(there, name);

        for (size_t m = 0; m < k->n_mounts; m++)
            needed |= strcmp(k->mounts[m]->source, name) == 0 &&
                      compose_shares_volume(spec, k->mounts[m]);
        if (needed && v->n_claims > 0)
            return v;
    }
    return NULL;
}

/* ---- removing ---- */

static void add_once(struct ctl *c, struct strings *names, const char *name)
{
    if (name[0] != '\0' && !strings_has(names, name))
        strings_add(&c->arena, names, name);
}

static bool is_mounted(const struct deployed *d, const char *volume)
{
    for (size_t i = 0; i < d->project->service_count; i++) {
        const struct project_service *s = &d->project->services[i];

        if ((d->named.count == 0 || strings_has(&d->named, s->name)) &&
            strings_has(&s->volumes, volume))
            return true;
    }
    return false;
}

/* Lists the volumes that the enabled services mount, or else those that the services were given by
 * the project. External volumes are in neither list. */
static struct strings own_volumes(struct ctl *c, const struct deployed *d)
{
    const struct value *all = d->project != NULL ? value_get(d->project->model, "volumes") : NULL;
    struct strings names = { 0 };

    for (size_t i = 0; all != NULL && i < all->count; i++) {
        const char *name = value_get_text(all->members[i].value, "name");

        if (strcmp(value_get_text(all->members[i].value, "external"), "true") != 0 &&
            is_mounted(d, name))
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
    bool claimed = volume_is_claimed_by_any(v, &d->selected);

    for (size_t i = 0; claimed && i < names->count; i++) {
        const char *template = strstr(names->items[i], "{{");

        if (template != NULL && template != names->items[i] &&
            strncmp(name, names->items[i], (size_t)(template - names->items[i])) == 0)
            return true;
    }
    return strings_has(names, name);
}

/* Compose deletes the anonymous volumes of the containers that it removes, and no earlier ones. */
static bool is_in_use(const Skep__Service *s, const Skep__ReplicaVolume *v)
{
    return v->generation == s->spec->task->volume_generation &&
           (s->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
            v->slot <= s->spec->replicated->replicas);
}

static bool is_name_in(const char *name, const char *project)
{
    return strncmp(name, project, strlen(project)) == 0 && name[strlen(project)] == '_';
}

/* A claim has only the name of a removed service, and shop_eu_db may have been eu_db of shop or db
 * of shop_eu. It counts as the latter if anything suggests that the volume is shared. */
static bool is_of_other_project(struct ctl *c, const struct deployed *d, const Skep__Volume *v,
                                const char *service)
{
    bool shared = !is_name_in(v->spec->annotations->name, d->name) || is_name_in(v->stack, d->name);
    struct strings known = { 0 };

    for (size_t i = 0; i < d->all.count; i++)
        add_once(c, &known, compose_name(d->all.items[i]->service->spec));
    for (size_t i = 0; d->project != NULL && i < d->project->service_count; i++)
        add_once(c, &known, d->project->services[i].name);
    for (size_t i = 0; d->project != NULL && i < d->project->disabled.count; i++)
        add_once(c, &known, d->project->disabled.items[i]);
    for (size_t i = 0; i < known.count; i++) {
        if (strcmp(service, stack_service_name(&c->arena, d->name, known.items[i])) == 0)
            return false;
    }
    if (strchr(service, '_') == NULL || compose_name_is_of_run(service))
        return false;
    if (!is_name_in(service, d->name))
        return true;
    for (const char *at = service + strlen(d->name); (at = strchr(at + 1, '_')) != NULL;) {
        if (shared || strings_has(&known, at + 1))
            return true;
    }
    return false;
}

/* Returns another project's service that mounts v, also if it is stopped; or NULL. */
static const Skep__Service *other_user(const struct deployed *d, const struct objects *services,
                                       const Skep__Volume *v)
{
    for (size_t i = 0; i < services->count; i++) {
        const Skep__Service *s = services->items[i]->service;
        const char *stack = compose_label(s->spec, STACK_LABEL);

        /* A service that was created and never started has no claim yet. */
        if (stack != NULL && strcmp(stack, d->name) != 0 &&
            compose_mounts_volume(s->spec, v->spec->annotations->name) &&
            (volume_is_claimed_by(v, service_name(s)) ||
             s->run_state != SKEP__RUN_STATE__RUN_ACTIVE))
            return s;
    }
    return NULL;
}

/* The managers tell a deployer that every project but its own is unprotected. */
static bool may_be_protected(struct ctl *c, const struct deployed *d, const char *project)
{
    const Skep__ProjectGetResponse *answer = NULL;

    return project[0] != '\0' && strcmp(project, d->name) != 0 &&
           (role_is_deployer(c->client) ||
            protection_get(ctl_context(c), project, &answer, &(struct err){ 0 }) < 0 ||
            answer->project != NULL);
}

/* The managers guard a volume only for its owner. A claim names a service, and each of its
 * underscores may end the name of the project. */
static bool may_have_protected_user(struct ctl *c, const struct deployed *d, const Skep__Volume *v)
{
    bool found = may_be_protected(c, d, v->stack);

    for (size_t i = 0; i < v->n_claims && !found; i++) {
        const char *service = v->claims[i]->service;

        if (!is_of_other_project(c, d, v, service))
            continue;
        for (const char *at = service; !found && (at = strchr(at + 1, '_')) != NULL;)
            found = may_be_protected(c, d,
                                     arena_printf(&c->arena, "%.*s", (int)(at - service), service));
    }
    return found;
}

/* Says for which project that is down v is kept; NULL if for none. */
static const char *former_user(struct ctl *c, const struct deployed *d,
                               const struct objects *services, const Skep__Volume *v,
                               bool also_shared)
{
    const char *name = v->spec->annotations->name, *user = NULL;

    if (v->stack[0] != '\0' && strcmp(v->stack, d->name) != 0)
        user = arena_printf(&c->arena, "project %s", v->stack);
    for (size_t i = 0; user == NULL && i < v->n_claims; i++) {
        const char *service = v->claims[i]->service;

        if (objects_named(services, service) == NULL && is_of_other_project(c, d, v, service))
            user = arena_printf(&c->arena, "service %s, probably of another project", service);
    }
    if (user == NULL || (also_shared && !may_have_protected_user(c, d, v)))
        return NULL;
    const char *remark = also_shared ? ". A project that has used it is protected, or may be"
                         : c->err_terminal != NULL
                             ? ". So would --shared-volumes, unless that project is protected"
                             : "";

    return arena_printf(&c->arena,
                        "it has the data of %s; 'ctl volume rm %s@%s' would delete that%s", user,
                        name, v->holder->hostname, remark);
}

/* Ends the project's claims, so that the `down -v` of the last user deletes the volume. */
static int leave(struct ctl *c, const struct deployed *d, const Skep__Volume *v, struct err *e)
{
    Skep__VolumeRemoveRequest body = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    body.ref = v->id;
    body.check_only = true;
    body.leaving_stack = arena_strdup(&c->arena, d->name);
    for (size_t i = 0; i < v->n_claims; i++) {
        char *service = v->claims[i]->service;

        if (is_name_in(service, d->name) && !is_of_other_project(c, d, v, service))
            LIST_ADD(&c->arena, body.n_leaving_services, body.leaving_services, service);
    }
    if (client_is_dry(c->client) || d->named.count > 0 || d->selected.count < d->all.count ||
        (body.n_leaving_services == 0 && strcmp(v->stack, d->name) != 0))
        return 0;
    int rc = context_send(ctl_context(c), METHOD(VOLUME_REMOVE), &body.base, NULL, e);

    return rc == -ERR_PRECONDITION ? 0 : rc; /* an older leader answers that it is in use */
}

/* Tells whether v is another project's, and was mounted by this one. */
static bool is_borrowed(const struct deployed *d, const Skep__Volume *v)
{
    bool mounted = d->project != NULL && is_mounted(d, v->spec->annotations->name);

    mounted |= volume_is_claimed_by_any(v, &d->selected);
    return mounted && v->stack[0] != '\0' && strcmp(v->stack, d->name) != 0;
}

int compose_remove_volumes(struct ctl *c, const struct deployed *d, bool only_anonymous)
{
    struct strings names = only_anonymous ? (struct strings){ 0 } : own_volumes(c, d);
    struct objects all = { 0 }, services = { 0 };
    struct err e = { 0 };
    bool also_shared = !only_anonymous && flags_bool(c->flags, "shared-volumes");
    int status = 0;

    for (size_t i = 0; i < d->selected.count; i++) {
        const Skep__Service *s = d->selected.items[i]->service;

        for (size_t k = 0; k < s->n_volumes; k++) {
            /* A file can give an anonymous volume a name by declaring it as external. */
            bool declared =
                d->project != NULL && compose_volume_find(d->project, s->volumes[k]->name) != NULL;

            if (!declared && is_in_use(s, s->volumes[k]) &&
                volume_name_is_anonymous(s->volumes[k]->name, service_name(s)))
                add_once(c, &names, s->volumes[k]->name);
        }
    }
    int rc = names.count > 0 || !only_anonymous ? volume_list(ctl_context(c), &all, &e) : 0;

    if (rc == 0 && names.count > 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &services, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t i = 0; i < all.count; i++) {
        const Skep__Volume *v = all.items[i]->volume;
        const char *name = v->spec->annotations->name, *host = v->holder->hostname;
        bool own = is_own(d, &names, v) && !volume_is_deleted(v);
        const Skep__Service *user = own ? other_user(d, &services, v) : NULL;
        const char *why = own ? former_user(c, d, &services, v, also_shared) : NULL;

        if (user != NULL) {
            (void)fprintf(c->err, "Keeping volume %s on %s: %s uses it\n", name, host,
                          title_of_service(user->spec).s);
            rc = leave(c, d, v, &e);
        } else if (why != NULL) {
            /* That may be this project under a former name, whose script expects an empty start. */
            status = ctl_fail(c, "Keeping volume %s on %s: %s", name, host, why);
            rc = leave(c, d, v, &e);
        } else if (own) {
            (void)fprintf(c->out, "Removing volume %s on %s\n", name, host);
            rc = volume_remove(ctl_context(c), v, false, &e);
        } else {
            rc = !only_anonymous && is_borrowed(d, v) ? leave(c, d, v, &e) : 0;
        }
        if (rc < 0)
            status = ctl_fail(c, "ctl volume rm: %s", e.message);
    }
    if (all.count > 0)
        volume_tell_kept(ctl_context(c), d->name, &all, c->out);
    return status;
}

const Skep__Volume *compose_volume_named(const struct objects *volumes, const char *name)
{
    const Skep__Volume *found = NULL;

    for (size_t i = 0; i < volumes->count; i++) {
        const Skep__Volume *v = volumes->items[i]->volume;

        if (strcmp(v->spec->annotations->name, name) == 0 && !volume_is_deleted(v) &&
            (found == NULL || v->n_claims > 0))
            found = v;
    }
    return found;
}

bool compose_mounts_volume(const Skep__ServiceSpec *spec, const char *name)
{
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        if (strcmp(spec->task->container->mounts[i]->source, name) == 0)
            return true;
    }
    return false;
}

Skep__Mount *compose_deployed_mount(const struct objects *services, const char *name,
                                    const char *target)
{
    const Skep__Service *s = objects_service_named(services, name);

    for (size_t i = 0; s != NULL && i < s->spec->task->container->n_mounts; i++) {
        if (strcmp(s->spec->task->container->mounts[i]->target, target) == 0)
            return s->spec->task->container->mounts[i];
    }
    return NULL;
}
