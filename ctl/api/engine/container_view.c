/* Shows the real command of a container in cluster networks. Its engine knows only the gate, which
 * waits for the networks (agentd/tasks/core/gate.h). */
#include <string.h>

#include "ctl/api/engine/attached.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/handlers.h"

#define GATE "/.skep/gate"
#define GATE_ARGUMENT "/.skep/task"

static void show_command(json_t *container)
{
    static const char gate[] = GATE " " GATE_ARGUMENT " ";
    const char *text = json_string_value(json_object_get(container, "Command"));

    if (text != NULL && strncmp(text, gate, strlen(gate)) == 0)
        (void)json_object_set_new(container, "Command", json_string(text + strlen(gate)));
}

static bool is_text(const json_t *value, const char *text)
{
    const char *have = json_string_value(value);

    return have != NULL && strcmp(have, text) == 0;
}

static void show_program(json_t *container)
{
    json_t *args = json_object_get(container, "Args");
    json_t *config = json_object_get(container, "Config");
    json_t *entrypoint = json_object_get(config, "Entrypoint");

    if (is_text(json_object_get(container, "Path"), GATE) && json_array_size(args) > 1) {
        (void)json_object_set(container, "Path", json_array_get(args, 1));
        (void)json_array_remove(args, 0);
        (void)json_array_remove(args, 0);
    }
    if (!is_text(json_array_get(entrypoint, 0), GATE))
        return;
    (void)json_array_remove(entrypoint, 0);
    (void)json_array_remove(entrypoint, 0);
    if (json_array_size(entrypoint) == 0)
        (void)json_object_set_new(config, "Entrypoint", json_null());
}

int api_container_inspected(struct api_request *r, struct api_answer *a, struct err *e)
{
    const struct exchange_answer *head = NULL;
    json_t *container = NULL;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0 || head->status != 200 || r->node != NULL)
        return rc < 0 ? rc : engine_answer(r, a, e);
    rc = engine_read_json(r->exchange, &container, e);
    if (rc < 0)
        return rc;
    show_program(container);
    attached_show_inspected(r, container);
    return api_answer_json(a, 200, container);
}

void containers_show(struct api_request *r, json_t *list)
{
    json_t *container;
    size_t i;

    json_array_foreach(list, i, container) show_command(container);
    attached_show_listed(r, list);
}

/* Rewrites an engine's answer to GET /system/df. */
int api_containers_listed(struct api_request *r, struct api_answer *a, struct err *e)
{
    const struct exchange_answer *head = NULL;
    json_t *body = NULL;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0 || head->status != 200)
        return rc < 0 ? rc : engine_answer(r, a, e);
    rc = engine_read_json(r->exchange, &body, e);
    if (rc < 0)
        return rc;
    containers_show(r, json_object_get(body, "Containers"));
    return api_answer_json(a, 200, body);
}
