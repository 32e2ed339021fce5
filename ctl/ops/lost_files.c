#include "ctl/ops/lost_files.h"

#include <inttypes.h>
#include <string.h>

#include "common/json_member.h"
#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "ctl/client/engine.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/task.h"

enum { ANSWER_MS = 5 * 1000, ASKING_MS = 15 * 1000, TEXT_WIDTH = 400 };
enum { PATHS_MAX = 3, PATH_WIDTH = 100 };

struct finder {
    struct context *c;
    const struct objects *nodes;
    struct objects tasks;
    uint64_t until_ms;
    json_t *found;
};

/* Returns "" unless the task's service keeps its containers, as only such tasks are listed. */
static const char *container_of(const struct finder *f, const char *task_id)
{
    const Skep__Task *t = objects_task(&f->tasks, task_id);

    return task_has_container(t) ? t->status->container->container_id : "";
}

/* Returns the engine's answer about a container, or NULL. */
static json_t *ask(const struct finder *f, const char *node_id, const char *container,
                   const char *question)
{
    struct arena *a = f->c->arena;
    const struct engine_request r = {
        .node = node_id,
        .method = "GET",
        .path = arena_printf(a, "/containers/%s/%s", engine_quote(a, container), question),
        .limit_ms = ANSWER_MS,
    };
    json_t *answer = NULL;
    struct err e = { 0 };

    if (!node_is_ready(objects_node(f->nodes, node_id)) ||
        client_now_ms(f->c->client) >= f->until_ms ||
        engine_json(f->c->client, &r, &answer, &e) < 0)
        return NULL;
    return answer;
}

/* Returns the first few paths that the container has written. The engine also lists their folders
 * and the mount points that it has made, also for its init, and /run has only sockets and locks. */
static json_t *written_paths(struct arena *a, const json_t *changes, const json_t *mounts)
{
    json_auto_t *passed_over = json_object();
    json_t *paths = json_array();

    for (size_t i = 0; i < json_array_size(mounts); i++)
        (void)json_object_set_new(
            passed_over, json_member_text(json_array_get(mounts, i), "Destination"), json_null());
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const char *path = json_member_text(json_array_get(changes, i), "Path");
        const char *slash = strrchr(path, '/');

        if (slash != NULL)
            (void)json_object_setn_new(passed_over, path, (size_t)(slash - path), json_null());
    }
    for (size_t i = 0; i < json_array_size(changes) && json_array_size(paths) < PATHS_MAX; i++) {
        const char *path = json_member_text(json_array_get(changes, i), "Path");

        if (json_object_get(passed_over, path) == NULL && strstr(path, "bin/docker-init") == NULL &&
            strncmp(path, "/run/", strlen("/run/")) != 0 &&
            strncmp(path, "/var/run/", strlen("/var/run/")) != 0)
            (void)json_array_append_new(paths, json_string(redact_printable(a, path, PATH_WIDTH)));
    }
    return paths;
}

/* A task that waits returns to its container with its host. */
static void add_task(const struct finder *f, const Skep__PlanService *s, const Skep__PlanTask *t)
{
    struct arena *a = f->c->arena;
    const char *container = container_of(f, t->old_task_id);

    if (t->action != SKEP__PLAN_TASK__ACTION__REPLACE || t->waits[0] != '\0' ||
        strcmp(t->old_node_id, t->node_id) == 0 || container[0] == '\0')
        return;
    json_auto_t *facts = ask(f, t->old_node_id, container, "json?size=1");
    json_int_t size = json_integer_value(json_object_get(facts, "SizeRw"));
    json_auto_t *changes = size > 0 ? ask(f, t->old_node_id, container, "changes") : NULL;
    json_auto_t *paths = written_paths(a, changes, json_object_get(facts, "Mounts"));
    const char *name = arena_printf(a, "%s.%" PRIu64, s->name, t->slot);

    if ((facts != NULL && size == 0) || (changes != NULL && json_array_size(paths) == 0))
        return;
    (void)json_array_append_new(
        f->found, json_pack("{sssssosO}", "Name", redact_printable(a, name, TEXT_WIDTH), "Node",
                            redact_printable(a, t->old_hostname, TEXT_WIDTH), "Size",
                            size > 0 ? json_integer(size) : json_null(), "Paths", paths));
}

int lost_files_ask(struct context *c, const struct objects *nodes, const Skep__PlanResponse *plan,
                   json_t **ret, struct err *e)
{
    struct finder f = { .c = c, .nodes = nodes };
    struct strings ids = { 0 };
    struct objects services = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    for (size_t i = 0; rc == 0 && i < plan->n_services; i++) {
        const Skep__Service *s = objects_service(&services, plan->services[i]->id);

        if (s != NULL && compose_keeps_replicas(s->spec))
            strings_add(c->arena, &ids, s->id);
    }
    if (rc == 0)
        rc = tasks_of_services(c, ids.items, ids.count, &f.tasks, e);
    if (rc < 0)
        return rc;
    f.until_ms = client_now_ms(c->client) + ASKING_MS;
    f.found = json_array();
    for (size_t i = 0; i < plan->n_services; i++) {
        for (size_t k = 0; k < plan->services[i]->n_tasks; k++)
            add_task(&f, plan->services[i], plan->services[i]->tasks[k]);
    }
    *ret = f.found;
    return 0;
}

int lost_files_warn(struct context *c, const Skep__PlanResponse *plan, json_t *warnings,
                    struct err *e)
{
    struct objects nodes = { 0 };
    json_t *found = NULL;
    int rc = object_list(c, SKEP__KIND__KIND_NODE, NULL, &nodes, e);

    if (rc == 0)
        rc = lost_files_ask(c, &nodes, plan, &found, e);
    for (size_t i = 0; i < json_array_size(found); i++) {
        const json_t *k = json_array_get(found, i);
        json_int_t bytes = json_integer_value(json_object_get(k, "Size"));
        const json_t *paths = json_object_get(k, "Paths");
        struct strings some = { 0 };

        for (size_t n = 0; n < json_array_size(paths); n++)
            strings_add(c->arena, &some, json_string_value(json_array_get(paths, n)));
        (void)json_array_append_new(
            warnings,
            json_sprintf("%s would start elsewhere without its own files; on %s it has written %s "
                         "outside its volumes%s%s.",
                         json_member_text(k, "Name"), json_member_text(k, "Node"),
                         bytes > 0 ? size_text(c->arena, (uint64_t)bytes) : "an unknown amount",
                         some.count > 0 ? ", such as " : "", strings_join(c->arena, &some, ", ")));
    }
    json_decref(found);
    return rc;
}
