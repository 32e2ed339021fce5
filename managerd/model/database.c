#include "managerd/model/database.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/arena.h"
#include "common/model/service.h"
#include "common/model/siblings.h"

#define HOME "/var/lib/postgresql"

enum { VERSIONED_SINCE = 18 }; /* from then on, the image's data is in HOME/VERSION/docker */

struct server {
    const Skep__Mount *mount; /* NULL: the service is no server, or shares its data with nobody */
    const char *folder;       /* the same text for the same files of a host */
    bool named;               /* by its image or command; an image of the user's may be a tool */
};

static const char *variable(const Skep__ContainerSpec *c, const char *name)
{
    size_t size = strlen(name);

    for (size_t i = c->n_env; i-- > 0;) {
        if (strncmp(c->env[i], name, size) == 0 && c->env[i][size] == '=')
            return c->env[i] + size + 1;
    }
    return NULL;
}

static const char *last_part(const char *path)
{
    return strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
}

/* Returns a word of the command line, or "" after its end. */
static const char *word(const Skep__ContainerSpec *c, size_t i)
{
    if (i < c->n_command)
        return c->command[i];
    return i - c->n_command < c->n_args ? c->args[i - c->n_command] : "";
}

static bool has_server_image(struct arena *a, const Skep__ContainerSpec *c)
{
    const char *name = last_part(c->image);

    return strstr(" postgres postgresql postgis pgvector pgvecto-rs pgautoupgrade timescaledb ",
                  arena_printf(a, " %.*s ", (int)strcspn(name, ":@"), name)) != NULL;
}

/* Returns the innermost mount that contains the path, and sets *ret_rest to the path inside it. */
static const Skep__Mount *mount_of(const Skep__ContainerSpec *c, const char *path,
                                   const char **ret_rest)
{
    const Skep__Mount *found = NULL;

    for (size_t i = 0, longest = 0; i < c->n_mounts; i++) {
        const char *target = c->mounts[i]->target;
        size_t size = strlen(target);

        while (size > 0 && target[size - 1] == '/')
            size--;
        if (size <= longest || strncmp(path, target, size) != 0 ||
            (path[size] != '/' && path[size] != '\0'))
            continue;
        found = c->mounts[i];
        longest = size;
        *ret_rest = path + size;
    }
    return found;
}

static bool is_mounted(const Skep__ContainerSpec *c, const char *path)
{
    const char *rest = "";

    return mount_of(c, path, &rest) != NULL && rest[0] == '\0';
}

/* Returns the data folder in the container, or "". `unmounted` also accepts the image's own volume.
 */
static const char *data_path(struct arena *a, const Skep__ContainerSpec *c, bool unmounted)
{
    const char *name = last_part(c->image), *tag = name + strcspn(name, ":@");
    unsigned long version =
        strtoul(strstr(tag, "pg") != NULL ? strstr(tag, "pg") + 2 : tag + (*tag == ':'), NULL, 10);
    const char *path = variable(c, "PGDATA");

    for (size_t i = 0; i < c->n_command + c->n_args; i++) {
        if (strcmp(word(c, i), "-D") == 0)
            path = word(c, i + 1);
        if (strcmp(word(c, i), "--version") == 0 || strcmp(word(c, i), "-V") == 0 ||
            strcmp(word(c, i), "--help") == 0 || strcmp(word(c, i), "-C") == 0)
            return "";
    }
    if (path != NULL)
        return path;
    if (is_mounted(c, HOME "/data"))
        return HOME "/data";
    if (is_mounted(c, "/bitnami/postgresql"))
        return "/bitnami/postgresql/data";
    version = version != 0 ? version : VERSIONED_SINCE;
    path = arena_printf(a, HOME "/%lu/docker", version);
    if (unmounted)
        return version >= VERSIONED_SINCE ? path : HOME "/data";
    /* An earlier image puts an anonymous volume over its data in a mount of HOME. */
    return version >= VERSIONED_SINCE && (is_mounted(c, HOME) || is_mounted(c, path)) ? path : "";
}

/* Returns the volume's name or the host's path, or "" if each task may have its own. */
static const char *storage_of(struct arena *a, const Skep__Mount *m, uint64_t slot)
{
    const char *action = strstr(m->source, "{{"), *device = NULL;
    bool binds = false;

    for (size_t i = 0; m->volume_driver != NULL && i < m->volume_driver->n_options; i++) {
        const Skep__KeyValue *option = m->volume_driver->options[i];

        device = strcmp(option->key, "device") == 0 ? option->value : device;
        binds |= strcmp(option->key, "o") == 0 && strstr(option->value, "bind") != NULL;
    }
    if (binds && device != NULL && strstr(device, "{{") == NULL)
        return device;
    if (action != NULL && strcmp(action, "{{.Task.Slot}}") == 0)
        return arena_printf(a, "%.*s%" PRIu64, (int)(action - m->source), m->source, slot);
    return action == NULL ? m->source : "";
}

static const char *squeeze_slashes(char *path)
{
    char *to = path;

    for (const char *from = path; *from != '\0'; from++) {
        if (from[0] != '/' || from[1] != '/')
            *to++ = *from;
    }
    *to = '\0';
    return path;
}

static struct server server_of(struct arena *a, const Skep__ServiceSpec *spec, uint64_t slot)
{
    const Skep__ContainerSpec *c = spec->task != NULL ? spec->task->container : NULL;
    struct server s = { .folder = "" };

    if (c == NULL || c->n_mounts == 0)
        return s;
    const char *program = word(c, strcmp(last_part(word(c, 0)), "docker-entrypoint.sh") == 0);
    const char *rest = "";

    s.named = strcmp(last_part(program), "postgres") == 0;
    if (!s.named && program[0] != '\0' && program[0] != '-')
        return s;
    const Skep__Mount *m = mount_of(c, data_path(a, c, false), &rest);
    const char *storage = m != NULL && !m->read_only ? storage_of(a, m, slot) : "";

    /* With `shared`, the tasks of an update would meet even on an anonymous volume. */
    if (m != NULL && m->volume_shared && storage[0] == '\0')
        storage = spec->annotations->name;
    if (m == NULL || storage[0] == '\0')
        return s;
    s.mount = m;
    s.folder = squeeze_slashes(arena_printf(a, "%s/%s/%s/", storage, m->volume_subpath, rest));
    s.named |= has_server_image(a, c);
    return s;
}

/* A backup tool may have the same mount and password, but it needs a server. */
static bool is_set_up_as_server(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    return spec->n_depends_on == 0 && !service_is_job(spec) && variable(c, "PGHOST") == NULL &&
           variable(c, "POSTGRES_HOST") == NULL &&
           (variable(c, "POSTGRES_PASSWORD") != NULL ||
            variable(c, "POSTGRES_PASSWORD_FILE") != NULL ||
            variable(c, "POSTGRES_HOST_AUTH_METHOD") != NULL);
}

static bool same_label(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b, const char *key)
{
    const char *x = compose_label(a, key), *y = compose_label(b, key);

    return x != NULL && y != NULL && strcmp(x, y) == 0;
}

/* An unknown image collides only with a copy of its own service. */
static bool are_copies(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    if (same_label(a, b, PROJECT_LABEL_SERVICE) && !same_label(a, b, PROJECT_LABEL))
        return true;
    return is_set_up_as_server(a) && is_set_up_as_server(b) &&
           (same_label(a, b, PROJECT_LABEL_SERVICE) ||
            siblings_same_image(a->task->container->image, b->task->container->image));
}

const Skep__Mount *database_collision(const Skep__ServiceSpec *a, uint64_t a_slot,
                                      const Skep__ServiceSpec *b, uint64_t b_slot)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    const struct server y = server_of(&arena, b, b_slot);

    if (y.mount == NULL)
        return NULL;
    const struct server x = server_of(&arena, a, a_slot);

    if (strcmp(x.folder, y.folder) != 0)
        return NULL;
    return (x.named && y.named) || are_copies(a, b) ? x.mount : NULL;
}

const char *database_left_folder(struct arena *a, const Skep__ServiceSpec *was,
                                 const Skep__ServiceSpec *is)
{
    const Skep__ContainerSpec *old = was->task->container, *new = is->task->container;
    const char *from = squeeze_slashes(arena_printf(a, "%s/", data_path(a, old, true)));
    const char *to = squeeze_slashes(arena_printf(a, "%s/", data_path(a, new, true)));
    const char *folder = server_of(a, was, 1).folder, *rest = "";

    if ((variable(new, "PGDATA") == NULL && variable(old, "PGDATA") == NULL) ||
        strcmp(from, to) == 0 ||
        (folder[0] != '\0' && strcmp(folder, server_of(a, is, 1).folder) == 0))
        return NULL;
    return has_server_image(a, old) || mount_of(old, from, &rest) != NULL ? from : NULL;
}

const Skep__Mount *database_mount(const Skep__ServiceSpec *spec)
{
    CLEANUP_ARENA struct arena a = { 0 };

    return server_of(&a, spec, 1).mount;
}
