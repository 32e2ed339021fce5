/* Says which hosts lack the latest rules of the routes, for the commands that wait for them. */
#include <string.h>

#include "common/model/node.h"
#include "managerd/https/core/status.h"
#include "managerd/store/levels.h"

enum { FAULTS_MAX = 1024 }; /* with errors of a few hundred bytes, they fit into an answer */

static const Skep__ProxyHealth *proxy_of(const struct route_facts *facts, const Skep__Node *node)
{
    for (size_t i = 0; i < facts->health->n_nodes; i++) {
        if (strcmp(facts->health->nodes[i]->node_id, node->id) == 0)
            return facts->health->nodes[i]->proxy;
    }
    return NULL;
}

static bool runs_proxy(const Skep__Node *node)
{
    const Skep__NodeDescription *d = node->description;

    return node_is_ready(node) && d != NULL && d->network != NULL && d->no_proxy[0] == '\0' &&
           level_of_node(node) >= LEVEL_5;
}

static void add_fault(struct arena *a, Skep__RouteListResponse *list, const Skep__Node *node,
                      const char *service_id, const char *error)
{
    if (list->n_faults == FAULTS_MAX)
        return;
    Skep__RuleFault *f = MESSAGE_NEW(a, rule_fault);

    f->node = (char *)object_name(&node->base);
    f->service_id = (char *)(list->n_faults + 1 < FAULTS_MAX ? service_id : "");
    f->error = (char *)error;
    list->faults[list->n_faults++] = f;
}

/* Returns false if the host has yet to try the latest routes. */
static bool judge_host(struct arena *a, const struct route_facts *facts, const Skep__Node *node,
                       Skep__RouteListResponse *list)
{
    const Skep__ProxyHealth *proxy = proxy_of(facts, node);

    if (proxy == NULL)
        return false;
    if (proxy->error[0] != '\0' && proxy->failed_digest == facts->digest) {
        for (size_t i = 0; i < proxy->n_unguarded; i++)
            add_fault(a, list, node, proxy->unguarded[i],
                      arena_printf(a,
                                   "the proxy cannot load the new rules, and has closed the "
                                   "routes that they concern: %s",
                                   proxy->error));
    } else if (proxy->digest == facts->digest) {
        for (size_t i = 0; i < proxy->n_refused; i++)
            add_fault(a, list, node, proxy->refused[i]->service_id, proxy->refused[i]->error);
    } else if (proxy->error[0] != '\0' && proxy->failed_digest == 0) {
        add_fault(a, list, node, "",
                  arena_printf(a, "the proxy may still apply former rules: %s", proxy->error));
    } else {
        return false;
    }
    return true;
}

void route_status_add_faults(struct arena *a, const struct route_facts *facts,
                             Skep__RouteListResponse *list)
{
    const struct store *s = facts->store;

    if (facts->digest == 0)
        return;
    list->faults = arena_array(a, FAULTS_MAX, sizeof(Skep__RuleFault *));
    list->loading_nodes = arena_array(a, store_count(s, SKEP__KIND__KIND_NODE) + 1, sizeof(char *));
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__Node *node = (const Skep__Node *)o;

        if (runs_proxy(node) && !judge_host(a, facts, node, list))
            list->loading_nodes[list->n_loading_nodes++] = (char *)object_name(o);
    }
}
