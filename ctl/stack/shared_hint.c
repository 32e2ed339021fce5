#include "ctl/stack/shared_hint.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"
#include "common/model/bind_rules.h"
#include "common/model/legacy_text.h"
#include "common/model/shared_files.h"
#include "ctl/show/terminal.h"

/* Reads an image's name or a path. This only withholds a hint, so a rough match is enough. */
static bool names_database(const char *text)
{
    static const char *const patterns[] = {
        "*postg*",      "*pgvect*",        "*timescale*",  "*mysql*",    "*mariadb*",
        "*percona*",    "*mssql*",         "*mongo*",      "*redis*",    "*valkey*",
        "*etcd*",       "*elasticsearch*", "*opensearch*", "*rabbitmq*", "*kafka*",
        "*clickhouse*", "*influxdb*",      "*cassandra*",  "*couchdb*",  "*sqlite*",
        "*/db",
    };

    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        if (fnmatch(patterns[i], text, 0) == 0)
            return true;
    }
    return false;
}

/* Returns the paths that lack the key, or none if it would not help. */
static struct strings undeclared_paths(struct arena *a, const Skep__Service *there,
                                       const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *k = spec->task->container;
    struct strings paths = { 0 };
    bool helps = !names_database(k->image);

    for (size_t i = 0; i < k->n_mounts; i++) {
        const Skep__Mount *m = k->mounts[i];

        if (m->type == SKEP__MOUNT__TYPE__TMPFS || m->read_only || m->volume_shared)
            continue;
        helps &= m->type != SKEP__MOUNT__TYPE__BIND || bind_data_path(a, spec, m) != NULL;
        strings_add(a, &paths, m->target);
    }
    for (size_t i = 0; i < there->n_volumes; i++) {
        const char *path = there->volumes[i]->target;

        if (shared_files_mount(spec, "", path) == NULL && !strings_has(&paths, path))
            strings_add(a, &paths, path);
    }
    for (size_t i = 0; i < paths.count; i++)
        helps &= !names_database(paths.items[i]);
    return helps ? paths : (struct strings){ 0 };
}

int shared_hint_send(struct ctl *c, const Skep__Service *there,
                     const Skep__ServiceUpdateRequest *body, Skep__Service **ret, struct err *e)
{
    const struct strings paths = undeclared_paths(&c->arena, there, body->spec);
    struct context *context = ctl_context(c);
    FILE *out = context->warnings;
    CLEANUP_FREE char *text = NULL;
    size_t size = 0;

    if (c->err_terminal == NULL || paths.count == 0)
        return service_send_update(context, body, ret, e);
    context->warnings = open_memstream(&text, &size);
    ASSERT(context->warnings != NULL);
    int rc = service_send_update(context, body, ret, e);

    (void)fclose(context->warnings);
    context->warnings = out;
    for (char *rest = text; rest != NULL && rest[0] != '\0';) {
        const char *line = strsep(&rest, "\n");

        if (legacy_says_stops_first(line))
            line = arena_printf(&c->arena,
                                "%s. If there are only plain files in %s, and no database such as "
                                "SQLite, give %s \"x-skep: {shared: true}\"",
                                line,
                                terminal_line(&c->arena, strings_join(&c->arena, &paths, " and ")),
                                paths.count > 1 ? "each a mount with" : "that mount");
        (void)fprintf(out, "%s\n", line);
    }
    return rc;
}
