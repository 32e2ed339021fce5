#include "managerd/access/core/specs.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "managerd/access/core/fields.h"
#include "managerd/access/core/scope.h"

/* Every container has these. A hardened one drops all, and adds some of them again. */
static const char default_capabilities[] =
    "CAP_AUDIT_WRITE CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_FSETID CAP_KILL CAP_MKNOD "
    "CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_SETFCAP CAP_SETGID CAP_SETPCAP CAP_SETUID CAP_SYS_CHROOT";

static bool has_share_label(const Skep__ServiceSpec *spec)
{
    const char *value = compose_label(spec, GRANTS_SHARE_LABEL);

    return value != NULL && strcmp(value, "true") == 0;
}

/* The copy that `compose run` makes shares nothing, because it would outlast a detachment. */
static bool shares_objects(const Skep__ServiceSpec *spec, const Skep__ServiceSpec *old)
{
    return has_share_label(spec) && has_share_label(old) &&
           strcmp(spec->annotations->name, old->annotations->name) == 0;
}

static int check_labels(const struct scope *c, const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__ContainerSpec *container = spec->task->container;
    int rc = scope_check_annotations(c, spec->annotations, e);

    if (rc == 0 && has_share_label(spec) && !has_share_label(c->old))
        return scope_refuse("labels", GRANTS_SHARE_LABEL, e);
    for (size_t i = 0; rc == 0 && i < container->n_labels; i++)
        rc = scope_check_label("task.container.labels", container->labels[i],
                               access_stack_label(spec->annotations), e);
    return rc;
}

static int check_privileges(const struct scope *c, const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__ContainerSpec *container = spec->task->container;

    if (container->seccomp > SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_DEFAULT)
        return scope_refuse("task.container.seccomp", "another profile than the default", e);
    if (container->apparmor > SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DEFAULT)
        return scope_refuse("task.container.apparmor", "another profile than the default", e);
    if (container->oom_score_adj < 0)
        return scope_refuse("task.container.oom_score_adj", "a negative value", e);
    for (size_t i = 0; i < container->n_cap_add; i++) {
        if (!scope_word_is_in(container->cap_add[i], default_capabilities))
            return scope_refuse("task.container.cap_add", container->cap_add[i], e);
    }
    for (size_t i = 0; i < container->n_sysctls; i++) {
        if (strncmp(container->sysctls[i]->key, "net.", strlen("net.")) != 0)
            return scope_refuse("task.container.sysctls", container->sysctls[i]->key, e);
    }
    for (size_t i = 0; i < container->n_ulimits; i++) {
        char *limit = arena_strdup(c->arena, container->ulimits[i]);
        const char *name = strsep(&limit, "=");

        if (scope_word_is_in(name, "rtprio nice"))
            return scope_refuse("task.container.ulimits", name, e);
    }
    return 0;
}

/* The other drivers make the engine open the host's files and connect from its network. */
static int check_log_driver(const struct scope *c, const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__Driver *driver = spec->task->log_driver;

    (void)c; /* no grant allows more */
    if (driver == NULL)
        return 0;
    if (driver->name[0] != '\0' && !scope_word_is_in(driver->name, "json-file local none"))
        return scope_refuse("task.log_driver", driver->name, e);
    for (size_t i = 0; i < driver->n_options; i++) {
        if (!scope_word_is_in(driver->options[i]->key,
                              "max-size max-file compress tag labels env mode max-buffer-size"))
            return scope_refuse("task.log_driver.options", driver->options[i]->key, e);
    }
    return 0;
}

static int check_mirror(const struct scope *c, const Skep__ServiceSpec *spec, struct err *e)
{
    (void)c; /* no grant allows more */
    if (spec->mirror == NULL || spec->mirror->name[0] == '\0' ||
        strcmp(spec->mirror->name, access_stack_label(spec->annotations)) == 0)
        return 0;
    return scope_refuse("mirror.name", "another mirror than that of its stack", e);
}

static int check_one(const struct store *s, const Skep__Grants *grants,
                     const Skep__ServiceSpec *spec, const Skep__ServiceSpec *old, struct err *e)
{
    static scope_check_fn *const checks[] = {
        check_labels,         check_privileges,   check_log_driver,     scope_check_mounts,
        scope_check_networks, scope_check_files,  scope_check_services, scope_check_image,
        scope_check_ports,    scope_check_routes, check_mirror,
    };
    CLEANUP_ARENA struct arena a = { 0 };
    const struct scope c = {
        .store = s, .grants = grants, .arena = &a, .old = old, .shares = shares_objects(spec, old)
    };
    int rc = access_check_fields(&spec->base, e);

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(checks); i++)
        rc = checks[i](&c, spec, e);
    return rc;
}

int access_check_spec(const struct store *s, const Skep__Grants *grants,
                      const Skep__ServiceSpec *spec, const Skep__ServiceSpec *old, struct err *e)
{
    if (grants == NULL)
        return 0;
    int rc = check_one(s, grants, spec, old, e);

    if (rc < 0 || spec->task->network_of[0] == '\0')
        return rc;
    /* Joining a service's network namespace is a way to enter that service. */
    const Skep__Service *owner = store_service_named(s, spec->task->network_of);

    if (owner != NULL && (owner->spec->task->network_of[0] != '\0' ||
                          check_one(s, grants, owner->spec, owner->spec, e) < 0))
        return scope_refuse("task.network_of", "the network of a service that it cannot change", e);
    return 0;
}

int access_check_enter(const struct store *s, const Skep__Grants *grants,
                       const Skep__ServiceSpec *spec, struct err *e)
{
    int rc = access_check_spec(s, grants, spec, spec, e);

    return rc < 0 ? err_wrap(e, rc, "only an admin may change or enter %s", spec->annotations->name)
                  : 0;
}
