/* Converts the volumes, binds, secrets and configs of a project's service. */
#include "ctl/composefile/project_internal.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"

void convert_files(struct conversion *c, const struct member *m)
{
    struct value *to = value_copy(c->arena, m->value);

    for (size_t i = 0; i < to->count; i++) {
        struct value *file = value_open(c->arena, to->members[i].value);
        const char *name = text_after(value_get_text(file, "target"), "/run/secrets/");
        uint64_t mode;

        if (text_parse_based(value_get_text(file, "mode"), &mode, NULL) == 0)
            value_put_plain(c->arena, file, "mode", arena_printf(c->arena, "%" PRIu64, mode), m);
        if (name != NULL && strcmp(m->key, "secrets") == 0 && strchr(name, '/') == NULL)
            value_put_text(c->arena, file, "target", name, m);
        to->members[i].value = file;
    }
    value_put(c->arena, c->to, m->key, to, m);
}

/* Returns false if the mount is omitted. */
static bool convert_bind(struct conversion *c, const struct project_bind *b, struct value *mount)
{
    struct value *options = value_open_key(c->arena, mount, "bind", b->from);
    const char *where = conversion_where(c, "volumes");

    if (b->omit)
        return false;
    if (path_is_windows(b->source))
        loader_error(c->loader, b->from, where,
                     "%.100s is a Windows path; write a path on the hosts, or one that begins with "
                     "./",
                     b->source);
    if (value_get(options, "selinux") != NULL && !c->loader->warned_of_selinux) {
        loader_warn(c->loader, b->from, where,
                    "z and Z have no effect on any bind mount; on a host with SELinux, label the "
                    "folders with chcon");
        c->loader->warned_of_selinux = true;
    }
    value_put(c->arena, mount, "source", conversion_literal(c->arena, b->source), b->from);
    value_remove(options, "create_host_path");
    if (b->create)
        value_put_plain(c->arena, options, "create_host_path", "true", b->from);
    return !path_is_windows(b->source);
}

static void check_volumes_from(struct conversion *c)
{
    const struct value *list = value_at(c->from, "volumes_from");
    const char *where = conversion_where(c, "volumes_from");

    for (size_t i = 0; i < list->count; i++) {
        const struct member *m = &list->members[i];
        char *rest = arena_strdup(c->arena, m->value->text);
        const struct project_service *owner = project_find(c->project, strsep(&rest, ":"));
        bool shareable = owner != NULL && owner->mounts->count > 0;

        for (size_t k = 0; shareable && k < owner->mounts->count; k++) {
            const struct value *mount = owner->mounts->members[k].value;

            shareable = !value_is(mount, "type", "volume") || !value_is(mount, "source", "");
        }
        if (!shareable)
            loader_error(c->loader, m, where,
                         "only the named volumes and binds of a service can be shared; define a "
                         "top-level volume and mount it in both services");
        else
            loader_warn(c->loader, m, where,
                        "shares the volumes that the file gives %s, not those of its image",
                        owner->name);
    }
}

void convert_mounts(struct conversion *c)
{
    const struct value *from = c->service->mounts;
    const struct project_bind *next = c->service->binds;
    struct value *to = value_new(c->arena, VALUE_LIST);

    check_volumes_from(c);
    for (size_t i = 0; i < from->count; i++) {
        const struct member *m = &from->members[i];
        struct value *mount = value_open(c->arena, m->value);
        bool kept = value_is(mount, "type", "volume") || value_is(mount, "type", "tmpfs");

        if (value_is(mount, "type", "bind"))
            kept = convert_bind(c, next++, mount);
        else if (!kept)
            loader_error(c->loader, m, conversion_where(c, "volumes"),
                         "type %.20s is not supported; use bind, volume or tmpfs%s",
                         value_get_text(mount, "type"),
                         value_is(mount, "type", "image")
                             ? ", or copy the files with COPY --from in a Dockerfile"
                             : "");
        if (value_get_text(mount, "target")[0] != '/') {
            loader_error(c->loader, m, conversion_where(c, "volumes"),
                         "the target %.100s must be an absolute path",
                         value_get_text(mount, "target"));
            kept = false;
        }
        if (kept)
            value_append(c->arena, to, mount, m);
    }
    value_put(c->arena, c->to, "volumes", to, c->service->from);
}
