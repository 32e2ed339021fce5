#include "ctl/api/engine/host_networks.h"

#include <string.h>

#include "common/json_member.h"
#include "common/log.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/subrequest.h"
#include "ctl/client/engine.h"
#include "ctl/ops/network.h"

/* Tells whether a network is host-local: an engine in a Docker Swarm lists that swarm's too. */
static bool is_local(const json_t *network)
{
    return strcmp(json_member_text(network, "Scope"), "local") == 0;
}

static int ask(struct api_request *r, const char *method, const char *path, json_t **ret,
               struct err *e)
{
    const struct subrequest q = { .method = method, .path = path, .limit_ms = ENGINE_LIMIT_MS };

    if (r->deployer)
        return err_set(e, ERR_PERMISSION, "a deployer sees no networks of a host");
    return subrequest_send(r, &q, ret, e);
}

/* Asks the engine for a local network. Returns -ERR_NOT_FOUND also when no engine can be asked. */
static int ask_for(struct api_request *r, const char *name, json_t **ret)
{
    const char *path =
        arena_printf(r->c->arena, "/networks/%s?scope=local", engine_quote(r->c->arena, name));
    json_t *found = NULL;

    if (strchr(name, '/') != NULL || ask(r, "GET", path, &found, NULL) < 0 || !is_local(found)) {
        json_decref(found);
        return -ERR_NOT_FOUND;
    }
    *ret = found;
    return 0;
}

static bool is_called(const Skep__Network *n, const char *name)
{
    return strcmp(n->id, name) == 0 || strcmp(n->spec->annotations->name, name) == 0;
}

int api_network_find(struct api_request *r, const char *name, struct network_found *ret,
                     struct err *e)
{
    const char *scope = api_param(r, "scope");
    Skep__Network *n = NULL;
    bool any = scope[0] == '\0';
    int rc = any || strcmp(scope, "swarm") == 0 ? network_get(r->c, name, &n, e) : -ERR_NOT_FOUND;

    *ret = (struct network_found){ .of_cluster = n };
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    /* Prefers the engine's "host" and "bridge": the cluster has these only so that services can
     * name them. */
    if ((any || strcmp(scope, "local") == 0) &&
        (n == NULL || network_is_predefined(n) || !is_called(n, name)) &&
        ask_for(r, name, &ret->of_host) == 0)
        ret->of_cluster = NULL;
    return ret->of_cluster != NULL || ret->of_host != NULL
               ? 0
               : err_set(e, ERR_NOT_FOUND, "network %.120s not found", name);
}

bool host_network_exists(struct api_request *r, const char *name)
{
    json_t *found = NULL;
    bool exists = name[0] != '\0' && ask_for(r, name, &found) == 0 &&
                  strcmp(json_member_text(found, "Name"), name) == 0;

    json_decref(found);
    return exists;
}

void host_networks_add(struct api_request *r, struct api_answer *a)
{
    json_t *list = NULL, *network;
    struct err e = { 0 };
    size_t i;
    int rc = ask(r, "GET", r->tail, &list, &e);

    if (rc < 0)
        log_debug("api.networks", "error=\"%s\"", err_message(&e, rc));
    json_array_foreach(list, i, network)
    {
        if (is_local(network))
            api_list_add(a, json_incref(network));
    }
    json_decref(list);
}

void host_networks_prune(struct api_request *r, json_t *names)
{
    json_t *answer = NULL;

    if (ask(r, "POST", r->tail, &answer, NULL) == 0)
        (void)json_array_extend(names, json_object_get(answer, "NetworksDeleted"));
    json_decref(answer);
}
