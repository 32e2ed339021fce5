#include "ctl/ops/registry.h"

#include <string.h>

#include "common/model/node.h"
#include "common/model/registry_name.h"
#include "ctl/client/engine.h"

enum { LOOKUP_MS_MAX = 20 * 1000 };

int registry_login_get(struct context *c, const char *registry, const Skep__RegistryLogin **ret,
                       struct err *e)
{
    Skep__Cluster *cluster = NULL;
    int rc = cluster_get(c, &cluster, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < cluster->n_registry_logins; i++) {
        if (strcmp(cluster->registry_logins[i]->registry, registry) == 0) {
            *ret = cluster->registry_logins[i];
            return 0;
        }
    }
    (void)err_set(e, ERR_NOT_FOUND, "the cluster has no login for %.100s", registry);
    return -ERR_NOT_FOUND;
}

bool registry_has_login(struct context *c, const char *image)
{
    char registry[REGISTRY_NAME_BYTES_MAX];
    const Skep__RegistryLogin *login = NULL;
    struct err e = { 0 };

    registry_name_of_image(image, registry);
    return registry_login_get(c, registry, &login, &e) == 0 && login->updated_at != 0;
}

/* A dedicated manager has no agent, and so describes no resources. */
static bool is_manager_with_engine(const Skep__Node *n)
{
    return n->role == SKEP__NODE_ROLE__ROLE_MANAGER && n->description != NULL &&
           n->description->resources != NULL && node_is_ready(n);
}

int registry_lookup(struct context *c, const char *image, json_t **ret, struct err *e)
{
    struct engine_request r = { .method = "GET",
                                .path = arena_printf(c->arena, "/distribution/%s/json", image),
                                .lookup_image = image,
                                .limit_ms = LOOKUP_MS_MAX };
    struct objects nodes = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_NODE, NULL, &nodes, e);

    if (rc < 0)
        return rc;
    rc = err_set(e, ERR_UNAVAILABLE, "no manager has an engine that could ask the registry");
    for (size_t i = 0; i < nodes.count; i++) {
        if (!is_manager_with_engine(nodes.items[i]->node))
            continue;
        r.node = nodes.items[i]->node->id;
        rc = engine_json(c->client, &r, ret, e);
        if (rc != -ERR_UNAVAILABLE && rc != -ERR_PERMISSION) /* else another host may do better */
            break;
    }
    return rc;
}
