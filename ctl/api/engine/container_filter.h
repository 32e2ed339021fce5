/* Applies the filters of GET /containers/json that no engine can: they concern other hosts, or what
 * Skep adds to a container's entry (overlay networks and their ports, the node's name, being a
 * task). Pure. */
#ifndef SKEP_CTL_API_ENGINE_CONTAINER_FILTER_H
#define SKEP_CTL_API_ENGINE_CONTAINER_FILTER_H

#include "ctl/api/http/api.h"

struct port_range {
    const char *member; /* "PublicPort" or "PrivatePort" */
    const char *protocol;
    uint64_t first, last;
};

struct container_filter {
    struct strings for_engines; /* "key=value" */
    struct strings networks, node_labels, before, since;
    struct port_range *ports;
    size_t port_count;
    bool tasks_only, no_tasks;
    bool any; /* there is a filter that engines do not get */
};

/* Parses the request's filters into its arena. Returns -ERR_INVALID for a bad value. */
int container_filter_parse(const struct api_request *r, struct container_filter *ret,
                           struct err *e) MUST_CHECK;
/* Tells whether an entry of the list passes. The caller applies `before` and `since`. */
bool container_filter_matches(const struct container_filter *f, const json_t *container);

#endif
