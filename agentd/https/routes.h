/* Connects the agent to agentd/https/proxy: fetches the routes from the leader, passes on the tasks
 * of the network tables, and reports the proxy's state. Loop thread. */
#ifndef SKEP_AGENTD_HTTPS_ROUTES_H
#define SKEP_AGENTD_HTTPS_ROUTES_H

#include "agentd/https/core/request_log.h"
#include "agentd/networks/networks.h"

struct routes_options { /* pointers are borrowed */
    struct loop *loop;
    struct link *link;
    struct description *description;
    const struct networks *networks;
    const struct node_ids *ids;
    const char *run_dir;
    struct request_log *requests;
};

struct routes;
struct routes *routes_new(const struct routes_options *o, struct err *e);
/* Leaves the proxy running. NULL is allowed. */
void routes_free(struct routes *r);

/* Follows an answer to NETWORKS, which the tables have already. Returns false if it has yet to take
 * effect in the proxy; link_confirm_networks() is called when it has. */
bool routes_apply(struct routes *r, const Skep__NetworksResponse *resp);
/* Gives the proxy the tasks of the tables, if those have changed. */
void routes_follow_tables(struct routes *r);
/* Stops the proxy and removes its keys, because the host is in no cluster. */
void routes_clear(struct routes *r);
void routes_announce_shutdown(struct routes *r);
/* Stops the proxy for good, because the host shuts down. Call it until it returns true. */
bool routes_shut_down(struct routes *r);
/* Returns NULL while the host has no routes. */
Skep__ProxyHealth *routes_health(const struct routes *r, struct arena *a);

#endif
