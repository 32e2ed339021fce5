/* Leaves the order of a protected project's updates to the managers, unless its file names one. */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/model/shared_files.h"
#include "common/model/task.h"
#include "ctl/ops/service.h"
#include "ctl/ops/task.h"
#include "ctl/show/terminal.h"
#include "ctl/stack/deployment.h"

enum { LOOKS_MAX = 25, LOOK_MS = 200 };

static void leave_open(struct arena *a, Skep__UpdateConfig **config)
{
    if (*config == NULL) {
        *config = MESSAGE_NEW(a, update_config);
        (*config)->parallelism = 1;
    }
    (*config)->order = SKEP__UPDATE_ORDER__ORDER_AUTO;
}

void deployment_choose_orders(struct deployment *d)
{
    const struct value *services = value_at(d->plan.stack.file, "services");
    struct arena *a = &d->plan.stack.ctl->arena;

    for (size_t i = 0; d->protects && i < d->plan.services.count; i++) {
        Skep__ServiceSpec *spec = d->plan.services.items[i];
        const char *key = compose_rules_apply(spec)
                              ? compose_label(spec, PROJECT_LABEL_SERVICE)
                              : spec->annotations->name + strlen(d->plan.stack.name) + 1;
        const struct value *deploy = value_at(value_at(services, key), "deploy");

        if (service_is_job(spec)) /* any change would run a job again */
            continue;
        if (value_get(value_at(deploy, "update_config"), "order") == NULL)
            leave_open(a, &spec->update);
        /* A service that must not run twice in an update must not do so in a rollback either. */
        if (value_get(value_at(deploy, "rollback_config"), "order") == NULL &&
            spec->update != NULL && spec->update->order != SKEP__UPDATE_ORDER__ORDER_STOP_FIRST)
            leave_open(a, &spec->rollback);
    }
}

int deployment_await_ports(const struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    int rc = 0;

    for (size_t i = 0, looks = 0; rc == 0 && i < d->there.count && looks < LOOKS_MAX;) {
        struct objects tasks = { 0 };
        bool seen = true;

        rc = tasks_of_services(ctl_context(c), &d->there.items[i]->service->id, 1, &tasks, e);
        for (size_t k = 0; k < tasks.count; k++) {
            const Skep__Task *t = tasks.items[k]->task;

            seen &= !task_serves(t) || t->n_networks == 0 || t->status->ports_seen;
        }
        i += seen;
        looks += !seen;
        if (!seen)
            rc = client_sleep(c->client, LOOK_MS, e);
    }
    return rc;
}

/* Reads a name or a path. This only withholds a hint, so a rough match is enough. */
static bool names_database(const char *text)
{
    static const char *const patterns[] = {
        "*postg*",      "*pgvect*",        "*timescale*",  "*mysql*",    "*mariadb*",
        "*percona*",    "*mssql*",         "*mongo*",      "*redis*",    "*valkey*",
        "*etcd*",       "*elasticsearch*", "*opensearch*", "*rabbitmq*", "*kafka*",
        "*clickhouse*", "*influxdb*",      "*cassandra*",  "*couchdb*",  "*sqlite*",
        "*neo4j*",      "*cockroach*",     "*db",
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
    const char *last = strrchr(k->image, '/') != NULL ? strrchr(k->image, '/') : k->image;
    const int untagged = (int)(last + strcspn(last, ":@") - k->image);
    bool helps = !names_database(arena_printf(a, "%.*s", untagged, k->image)) &&
                 !names_database(spec->annotations->name);
    /* In a stack, only a named volume keeps the new task with the files of the old one. */
    const bool project = compose_rules_apply(spec);

    for (size_t i = 0; i < k->n_mounts; i++) {
        const Skep__Mount *m = k->mounts[i];

        if (m->type == SKEP__MOUNT__TYPE__TMPFS || m->read_only || m->volume_shared)
            continue;
        if (m->type == SKEP__MOUNT__TYPE__BIND)
            helps &= project && bind_data_path(a, spec, m) != NULL;
        else
            helps &= project || m->source[0] != '\0';
        strings_add(a, &paths, m->target);
    }
    for (size_t i = 0; i < there->n_volumes; i++) {
        const char *path = there->volumes[i]->target;

        helps &= project;
        if (shared_files_mount(spec, "", path) == NULL && !strings_has(&paths, path))
            strings_add(a, &paths, path);
    }
    for (size_t i = 0; i < paths.count; i++)
        helps &= !names_database(paths.items[i]);
    return helps ? paths : (struct strings){ 0 };
}

static bool gets_requests(struct ctl *c, const Skep__Service *s, const Skep__ServiceSpec *spec)
{
    struct objects tasks = { 0 };
    struct err ignored = { 0 }; /* the update has succeeded, and only a hint is at stake */
    bool gets = service_gets_requests(spec, NULL);

    if (!gets && tasks_of_services(ctl_context(c), &s->id, 1, &tasks, &ignored) < 0)
        return false;
    for (size_t i = 0; i < tasks.count; i++)
        gets |= service_gets_requests(spec, tasks.items[i]->task);
    return gets;
}

int deployment_send_update(struct ctl *c, const Skep__Service *there,
                           const Skep__ServiceUpdateRequest *body, Skep__Service **ret,
                           struct err *e)
{
    int rc = service_send_update(ctl_context(c), body, ret, e);

    if (rc < 0 || c->err_terminal == NULL || body->restart)
        return rc;
    const Skep__ServiceSpec *spec = *ret != NULL ? (*ret)->spec : body->spec;

    if (spec->update == NULL || spec->update->order != SKEP__UPDATE_ORDER__ORDER_AUTO ||
        service_specs_agree(there->spec, spec))
        return rc;
    const struct strings paths = undeclared_paths(&c->arena, there, spec);

    if (paths.count > 0 && gets_requests(c, there, spec))
        (void)fprintf(ctl_context(c)->warnings,
                      "If %s keeps only plain files in %s (no database, not even SQLite), give %s "
                      "\"x-skep: {shared: true}\"\n",
                      spec->annotations->name,
                      terminal_line(&c->arena, strings_join(&c->arena, &paths, " and ")),
                      paths.count > 1 ? "each a mount with" : "that mount");
    return rc;
}
