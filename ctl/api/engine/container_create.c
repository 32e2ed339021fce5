/* Handles POST /containers/create. From API 1.44 on, clients name all networks of a container in
 * this request. An older engine takes only one, so the others are connected afterwards. */
#include <string.h>

#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/subrequest.h"
#include "ctl/client/engine.h"
#include "ctl/api/engine/handlers.h"

#define ONLY_ONE_NETWORK "Container cannot be connected to network endpoints"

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

/* Creates the container in its first network and connects the others. Leaves no container behind
 * when that fails. */
static int create_in_steps(struct api_request *r, json_t *body, json_t **ret, struct err *e)
{
    json_t *config = json_object_get(body, "NetworkingConfig"), *created = NULL;
    json_t *others = json_incref(json_object_get(config, "EndpointsConfig"));
    const char *first = json_text(json_object_get(body, "HostConfig"), "NetworkMode");

    if (json_object_get(others, first) == NULL)
        first = arena_strdup(r->c->arena, json_object_iter_key(json_object_iter(others)));
    (void)json_object_set_new(config, "EndpointsConfig",
                              json_pack("{sO}", first, json_object_get(others, first)));
    (void)json_object_del(others, first);
    int rc = subrequest_send(
        r, &(struct subrequest){ .method = "POST", .path = r->tail, .body = body }, &created, e);
    const char *id = json_text(created, "Id");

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
    /* Tries the request as it is: the agent takes several attachable networks before any engine. */
    int rc = subrequest_send(
        r, &(struct subrequest){ .method = "POST", .path = r->tail, .body = body }, &created, e);

    if (rc < 0 && strstr(e->message, ONLY_ONE_NETWORK) != NULL)
        rc = create_in_steps(r, body, &created, e);
    json_decref(body);
    return rc < 0 ? rc : api_answer_json(a, 201, created);
}
