/* Handles the requests that create, remove, prune, connect and disconnect networks. */
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/text.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/host_networks.h"
#include "ctl/client/engine.h"
#include "ctl/json/json.h"
#include "ctl/api/swarm/handlers.h"
#include "ctl/ops/network.h"

enum { NETWORK_WAIT_MS = 3000, NETWORK_RETRY_MS = 50 };

/* Tells whether the cluster has a network of exactly this name. A second one is refused, as in
 * Docker: users and stacks refer to networks by name. */
static bool of_cluster(struct api_request *r, const char *name)
{
    Skep__Network *n = NULL;

    return name[0] != '\0' && network_get(r->c, name, &n, NULL) == 0 && !network_is_predefined(n) &&
           strcmp(n->spec->annotations->name, name) == 0;
}

/* Waits until a new overlay network has its subnet. The allocator assigns it in a change of its
 * own, and clients read it at once. The wait is short, because the address pools may be used up. */
static void wait_for_subnet(struct api_request *r, const char *id)
{
    for (int waited_ms = 0; waited_ms < NETWORK_WAIT_MS; waited_ms += NETWORK_RETRY_MS) {
        Skep__Network *n = NULL;

        if (network_get(r->c, id, &n, NULL) < 0 || n->n_ipam > 0)
            return;
        (void)usleep(NETWORK_RETRY_MS * 1000);
    }
}

int api_network_create(struct api_request *r, struct api_answer *a, struct err *e)
{
    Skep__NetworkSpec spec;
    const Skep__Network *n = NULL;
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    skep__network_spec__init(&spec);
    rc = json_read_network_spec(r->c->arena, body, &spec, e);
    bool of_host = strcmp(spec.driver->name, "overlay") != 0 && strcmp(spec.scope, "swarm") != 0 &&
                   !spec.config_only;
    if (rc == 0 && !of_host)
        rc = json_check_network_spec(body, e);
    json_decref(body);
    if (rc < 0)
        return rc;
    const char *name = spec.annotations->name;
    if (of_cluster(r, name) || host_network_exists(r, name))
        return err_set(e, ERR_EXISTS, "network with name %.120s already exists", name);
    if (of_host)
        return engine_pass(r, a, e);
    if (spec.scope[0] == '\0')
        spec.scope = arena_strdup(r->c->arena, "swarm");
    rc = network_send_create(r->c, &spec, &n, e);
    if (rc == 0 && n != NULL && strcmp(spec.driver->name, "overlay") == 0 && !spec.config_only)
        wait_for_subnet(r, n->id);
    return rc < 0 ? rc
                  : api_answer_json(
                        a, 201, json_pack("{ssss}", "Id", n != NULL ? n->id : "", "Warning", ""));
}

/* Removes a network, and retries while it is in use by containers that may just have been removed,
 * as by compose: their agents tell the managers a moment after their engines tell the client. */
static int remove_network(struct api_request *r, struct err *e)
{
    int64_t until_ns = clock_wall_ns() + NETWORK_WAIT_MS * TEXT_NS_PER_MS;
    int rc;

    while ((rc = network_send_remove(r->c, r->names.items[0], e)) == -ERR_PRECONDITION &&
           e->reason == REASON(NETWORK_HAS_CONTAINERS) && clock_wall_ns() < until_ns)
        (void)usleep(NETWORK_RETRY_MS * 1000);
    return rc;
}

int api_network_remove(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct network_found found;
    int rc = api_network_find(r, r->names.items[0], &found, e);

    json_decref(found.of_host);
    if (rc == 0 && found.of_host != NULL)
        return engine_pass(r, a, e);
    if (rc == 0)
        rc = remove_network(r, e);
    a->status = 204;
    return rc;
}

/* Handles POST /networks/prune, which `docker system prune` also calls. Skips networks in use
 * silently, as Docker does. */
int api_networks_prune(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct strings filters = { 0 }, deleted = { 0 };
    json_t *names = json_array();
    int rc = api_filters(r, NULL, &filters, NULL, e);

    r->c->filters = filters;
    if (rc == 0)
        rc = networks_prune(r->c, &deleted, NULL, NULL, e);
    for (size_t i = 0; i < deleted.count; i++)
        (void)json_array_append_new(names, json_string(deleted.items[i]));
    if (rc == 0)
        host_networks_prune(r, names);
    json_t *answer = json_pack("{so}", "NetworksDeleted", names);
    if (rc == 0)
        return api_answer_json(a, 200, answer);
    json_decref(answer);
    return rc;
}

/* Handles POST /networks/{id}/connect and disconnect. The agent on the container's host does the
 * work, or the engine for a network of its own. */
int api_network_connect(struct api_request *r, struct api_answer *a, struct err *e)
{
    json_t *body = NULL;
    int rc = api_body(r, &body, e);

    if (rc < 0)
        return rc;
    const char *container = json_string_value(json_object_get(body, "Container"));
    struct engine_request q = { .container = container != NULL ? container : "",
                                .method = "POST",
                                .path = r->tail,
                                .body = json_incref(body) };

    rc = r->node == NULL ? engine_json(r->c->client, &q, NULL, e) : -ERR_NOT_FOUND;
    if (rc == -ERR_NOT_FOUND) { /* the container is stopped, or only its engine knows it */
        q = (struct engine_request){ .method = "POST", .path = r->tail, .body = json_incref(body) };
        rc = engine_node(r, &q.node, e);
        if (rc == 0)
            rc = engine_json(r->c->client, &q, NULL, e);
    }
    json_decref(body);
    a->status = 200;
    if (rc < 0 && e->relayed) { /* the engine's words get no gRPC code */
        const struct err said = *e;

        rc = err_set(e, (enum err_code) - rc, "%s", err_bare_message(&said, rc));
    }
    return rc;
}
