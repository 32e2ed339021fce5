/* Checks the host paths and volumes that a deployer's service mounts. */
#include <fnmatch.h>
#include <string.h>

#include "common/message.h"
#include "common/model/bind_rules.h"
#include "common/model/folder_volume.h"
#include "managerd/access/core/scope.h"
#include "managerd/model/volume_owner.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

#define MOUNTS "task.container.mounts"

/* ---- host paths ---- */

/* A grant covers nothing below its path. A container could put a symbolic link there, which the
 * engine would follow for the next container. */
int scope_check_path(const struct scope *c, const char *source, struct err *e)
{
    if (source[0] != '/' || strstr(source, "{{") != NULL || strstr(source, "/..") != NULL)
        return scope_refuse(MOUNTS, "a host path that is relative, or has a template or '..'", e);
    const char *path = bind_path_normalize(c->arena, source);
    bool granted = false;

    if (bind_path_below("/run/docker.sock", path) != NULL ||
        bind_path_below("/var/run/docker.sock", path) != NULL)
        return scope_refuse(MOUNTS, "Docker's socket", e);
    for (size_t i = 0; i < c->grants->n_paths; i++) {
        const char *grant = bind_path_normalize(c->arena, c->grants->paths[i]);
        const char *rest = bind_path_below(path, grant);

        if (rest != NULL && rest[0] != '\0')
            return err_set(e, ERR_PERMISSION,
                           MOUNTS ": %.80s is below a granted path; mount that path, or have an "
                                  "admin grant this one in its place",
                           path);
        granted |= rest != NULL;
    }
    if (granted)
        return 0;
    scope_lack(c, GRANT_PATH, path);
    return err_set(e, ERR_PERMISSION, MOUNTS ": the path %.100s " SCOPE_NOT_GRANTED, path);
}

static bool has_options(const Skep__Mount *m)
{
    return m->volume_driver != NULL && m->volume_driver->n_options > 0;
}

/* Allows only the options with which the local driver binds a granted path. */
static int check_driver(const struct scope *c, const Skep__Driver *driver, struct err *e)
{
    int rc = 0;

    if (driver->name[0] != '\0' && strcmp(driver->name, "local") != 0)
        return scope_refuse(MOUNTS, "a volume driver other than local", e);
    for (size_t i = 0; rc == 0 && i < driver->n_options; i++) {
        const Skep__KeyValue *o = driver->options[i];
        const char *option = arena_printf(c->arena, "%s=%s", o->key, o->value);

        if (strcmp(o->key, "device") == 0 && o->value[0] == '/')
            rc = scope_check_path(c, o->value, e);
        else if (!scope_word_is_in(option, "type=none o=bind o=bind,ro o=bind,rw"))
            rc = scope_refuse(MOUNTS, "volume options, except to bind a granted path", e);
    }
    return rc;
}

/* ---- volumes ---- */

/* Returns a pattern for fnmatch() that covers the names of a mount's volumes. It returns NULL for
 * templates other than the service's name and the slot, because they can produce any name. */
static const char *name_pattern(struct arena *a, const Skep__ServiceSpec *spec, const char *source)
{
    bool numbered = spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED;
    const char *pattern = "";

    if (strlen(source) > VOLUME_NAME_CHARS || strpbrk(source, "*?[\\/") != NULL)
        return NULL;
    if (strstr(source, "{{") == NULL)
        return source;
    for (const char *open = strstr(source, "{{"); open != NULL; open = strstr(source, "{{")) {
        const char *field = open + 2 + strspn(open + 2, " ");
        size_t size = strcspn(field, " }");
        const char *close = field + size + strspn(field + size, " ");
        const char *name = arena_printf(a, "%.*s", (int)size, field);
        const char *value = NULL;

        if (strcmp(name, ".Service.Name") == 0)
            value = spec->annotations->name;
        else if (strcmp(name, ".Task.Slot") == 0)
            value = numbered ? "[0-9]*" : "*";
        if (value == NULL || strncmp(close, "}}", 2) != 0)
            return NULL;
        pattern = arena_printf(a, "%s%.*s%s", pattern, (int)(open - source), source, value);
        source = close + 2;
    }
    return arena_printf(a, "%s%s", pattern, source);
}

/* The existing services that mount a name. It has no record until one of their tasks is placed. */
struct mounted_by {
    bool own;
    bool others;
};

static struct mounted_by find_users(const struct scope *c, const Skep__Mount *wanted,
                                    const char *pattern)
{
    struct mounted_by by = { 0 };

    EACH_OBJECT (Skep__Service, service, c->store, SKEP__KIND__KIND_SERVICE) {
        CLEANUP_ARENA struct arena a = { 0 };
        const Skep__ServiceSpec *spec = service->spec;

        for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
            const Skep__Mount *m = spec->task->container->mounts[i];
            const char *its = name_pattern(&a, spec, m->source);

            if (m->type != SKEP__MOUNT__TYPE__VOLUME || its == NULL)
                continue;
            bool same = strcmp(its, pattern) == 0;

            if (!scope_has(c, &service->base))
                by.others |= same || fnmatch(pattern, its, 0) == 0 || fnmatch(its, pattern, 0) == 0;
            else if (same)
                by.own |= message_equal((const ProtobufCMessage *)m->volume_driver,
                                        (const ProtobufCMessage *)wanted->volume_driver);
        }
    }
    return by;
}

static int refuse_volume(const char *name, const char *why, struct err *e)
{
    return err_set(e, ERR_PERMISSION,
                   MOUNTS ": the volume %.80s %s; use another name, or have an admin deploy it",
                   name, why);
}

/* An old engine mounts a part of a stored folder by its path, in which a container that has the
 * whole could put a link to the host at the last moment. A stored file is safe while no container
 * has its whole volume. */
static int check_part(const Skep__Mount *m, const char *pattern, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    bool is_file = strstr(pattern, FOLDER_VOLUME_OF_FILE) != NULL &&
                   (strchr(pattern, '*') != NULL || folder_volume_project(&a, pattern)[0] != '\0');

    if (is_file ? strcmp(m->volume_subpath, FOLDER_VOLUME_FILE) == 0 : !folder_volume_is_part(m))
        return 0;
    if (is_file)
        return refuse_volume(m->source, "has the name of a project's stored file", e);
    return err_set(e, ERR_PERMISSION,
                   MOUNTS ": %.80s is inside another writable folder of the project; mount that "
                          "whole folder, or have an admin deploy it",
                   m->target);
}

/* Only an admin can have chosen a name that does not begin with that of the stack. */
static bool can_be_shared(const Skep__ServiceSpec *spec, const Skep__Mount *m)
{
    return strstr(m->source, "{{") == NULL &&
           !scope_is_named_after(access_stack_label(spec->annotations), m->source);
}

/* Tells whether an admin has attached the volume in this way, and shares it. */
static bool attachment_stays(const struct scope *c, const Skep__Mount *m)
{
    for (size_t i = 0; c->shares && i < c->old->task->container->n_mounts; i++) {
        if (message_equal(&c->old->task->container->mounts[i]->base, &m->base))
            return can_be_shared(c->old, m);
    }
    return false;
}

static int refuse_foreign(const Skep__ServiceSpec *spec, const Skep__Mount *m, const char *why,
                          struct err *e)
{
    if (!can_be_shared(spec, m))
        return refuse_volume(m->source, why, e);
    return err_set(e, ERR_PERMISSION,
                   MOUNTS ": the volume %.80s %s; have an admin deploy it" SCOPE_SHARE_ADVICE,
                   m->source, why);
}

/* A task may run on any node, so every volume of the name counts. */
static int check_named_volume(const struct scope *c, const Skep__ServiceSpec *spec,
                              const Skep__Mount *m, struct err *e)
{
    const char *pattern = name_pattern(c->arena, spec, m->source);

    if (pattern == NULL)
        return scope_refuse(MOUNTS, "names with templates other than .Service.Name and .Task.Slot",
                            e);
    if (check_part(m, pattern, e) < 0)
        return -ERR_PERMISSION;
    const struct mounted_by by = find_users(c, m, pattern);
    bool owned = false, stays = attachment_stays(c, m);

    EACH_OBJECT (Skep__Volume, v, c->store, SKEP__KIND__KIND_VOLUME) {
        if (fnmatch(pattern, volume_name(v), 0) != 0)
            continue;
        const char *owner = volume_stack(c->store, v);

        /* The engine keeps an existing volume's options, which may name any path. */
        if (v->remote && !(by.own && has_options(m)))
            return refuse_volume(m->source, "has options on a host", e);
        if (scope_has_stack(c, owner))
            owned = true;
        else if (!stays && (owner[0] != '\0' || !by.own))
            return refuse_foreign(spec, m, "does not belong to this stack", e);
    }
    if (by.others && !(owned && by.own) && !stays)
        return refuse_foreign(spec, m, "is mounted outside this stack", e);
    if (by.own || (owned && strchr(pattern, '*') == NULL))
        return 0;
    int rc = scope_check_name(c, access_stack_label(spec->annotations), pattern, e);

    return rc < 0 ? err_wrap(e, rc, MOUNTS) : 0;
}

static int check_volume(const struct scope *c, const Skep__ServiceSpec *spec, const Skep__Mount *m,
                        struct err *e)
{
    int rc = m->volume_driver != NULL ? check_driver(c, m->volume_driver, e) : 0;

    for (size_t i = 0; rc == 0 && i < m->n_volume_labels; i++)
        rc = scope_check_label(MOUNTS, m->volume_labels[i], access_stack_label(spec->annotations),
                               e);
    if (rc < 0 || m->source[0] == '\0')
        return rc;
    return check_named_volume(c, spec, m, e);
}

static bool reads_time_zone(const Skep__Mount *m)
{
    return m->read_only && scope_word_is_in(m->source, "/etc/localtime /etc/timezone");
}

int scope_check_mounts(const struct scope *c, const Skep__ServiceSpec *spec, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < spec->task->container->n_mounts; i++) {
        const Skep__Mount *m = spec->task->container->mounts[i];

        if (m->type == SKEP__MOUNT__TYPE__VOLUME)
            rc = check_volume(c, spec, m, e);
        else if (m->type == SKEP__MOUNT__TYPE__BIND)
            rc = reads_time_zone(m) ? 0 : scope_check_path(c, m->source, e);
        else if (m->type != SKEP__MOUNT__TYPE__TMPFS)
            rc = scope_refuse(MOUNTS, "this type of mount", e);
    }
    return rc;
}

void scope_find_paths(const struct scope *c, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->task->container->n_mounts; i++) {
        const Skep__Mount *m = spec->task->container->mounts[i];

        if (m->type == SKEP__MOUNT__TYPE__BIND && !reads_time_zone(m))
            (void)scope_check_path(c, m->source, NULL);
        else if (m->type == SKEP__MOUNT__TYPE__VOLUME && m->volume_driver != NULL)
            (void)check_driver(c, m->volume_driver, NULL);
    }
}
