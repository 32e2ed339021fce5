/* Handles POST /containers/create. From API 1.44 on, clients name all networks of a container in
 * this request. An older engine takes only one, so the others are connected afterwards. */
#include <string.h>

#include "common/json_member.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/subrequest.h"
#include "ctl/client/engine.h"
#include "ctl/api/engine/handlers.h"

#define ONLY_ONE_NETWORK "Container cannot be connected to network endpoints: "

static int connect_all(struct api_request *r, const char *id, json_t *endpoints, struct err *e)
{
    struct arena *a = r->c->arena;
    const char *network;
    json_t *endpoint;

    json_object_foreach(endpoints, network, endpoint)
    {
        json_t *body = json_pack("{sssO}", "Container", id, "EndpointConfig", endpoint);
        const struct subrequest q = { .method = "POST",
                                      .path = arena_printf(a, "/networks/%s/connect",
                                                           engine_quote(a, network)),
                                      .body = body };
        int rc = subrequest_send(r, &q, NULL, e);

        json_decref(body);
        if (rc < 0) /* clients would take a 404 for a missing image */
            return err_wrap(e, rc == -ERR_NOT_FOUND ? -ERR_INVALID : rc, "network %.80s", network);
    }
    return 0;
}

/* Moves all but one of the networks that the engine has refused ("a, b") from the body to others,
 * and tells whether any was moved. The cluster's networks stay, so that the container waits for
 * them when it starts. */
static bool take_others(struct arena *a, json_t *body, const char *refused, json_t *others)
{
    json_t *all = json_object_get(json_object_get(body, "NetworkingConfig"), "EndpointsConfig");
    const char *mode = json_member_text(json_object_get(body, "HostConfig"), "NetworkMode"), *name;
    const char *list = arena_printf(a, " %s,", refused);
    bool has_first = strstr(list, arena_printf(a, " %s,", mode)) != NULL;
    size_t before = json_object_size(others);
    json_t *endpoint;
    void *next;

    json_object_foreach_safe(all, next, name, endpoint)
    {
        if (strcmp(name, mode) == 0 || strstr(list, arena_printf(a, " %s,", name)) == NULL)
            continue;
        if (has_first) {
            (void)json_object_set(others, name, endpoint);
            (void)json_object_del(all, name);
        }
        has_first = true;
    }
    return json_object_size(others) > before;
}

/* Creates the container in as many networks as the engine takes, and connects the others. Leaves no
 * container behind when that fails. */
static int create_in_steps(struct api_request *r, json_t *body, json_t **ret, struct err *e)
{
    const struct subrequest create = { .method = "POST", .path = r->tail, .body = body };
    json_t *others = json_object(), *created = NULL;
    const char *refusal;
    int rc;

    /* Repeats because a long list of refused networks is cut off in the error. */
    do {
        rc = subrequest_send(r, &create, &created, e);
        refusal = rc < 0 ? strstr(e->message, ONLY_ONE_NETWORK) : NULL;
    } while (refusal != NULL &&
             take_others(r->c->arena, body, refusal + strlen(ONLY_ONE_NETWORK), others));
    const char *id = json_member_text(created, "Id");

    if (rc == 0)
        rc = connect_all(r, id, others, e);
    if (rc < 0 && id[0] != '\0') {
        const struct subrequest q = { .method = "DELETE",
                                      .path = arena_printf(r->c->arena, "/containers/%s?v=1", id) };
        struct err why = { 0 };

        if (subrequest_send(r, &q, NULL, &why) < 0)
            rc = err_wrap(e, rc, "container %.12s is left without all its networks", id);
    }
    json_decref(others);
    if (rc == 0)
        *ret = created;
    else
        json_decref(created);
    return rc;
}

int api_container_create(struct api_request *r, struct api_answer *a, struct err *e)
{
    json_t *body =
        r->version >= 44 && r->body_size > 0 ? json_loadb(r->body, r->body_size, 0, NULL) : NULL;
    json_t *created = NULL;

    if (json_object_size(
            json_object_get(json_object_get(body, "NetworkingConfig"), "EndpointsConfig")) < 2) {
        json_decref(body);
        return engine_pass(r, a, e);
    }
    int rc = create_in_steps(r, body, &created, e);

    json_decref(body);
    return rc < 0 ? rc : api_answer_json(a, 201, created);
}
