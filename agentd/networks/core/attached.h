/* Plans users' containers in attachable networks, as from `docker run --network back`: finds the
 * networks that a body of POST /containers/create asks for, rewrites the body, and parses the
 * container's labels later. Such a container starts at the entrypoint gate (gate.h), like a task.
 * Pure. */
#ifndef SKEP_AGENTD_NETWORKS_CORE_ATTACHED_H
#define SKEP_AGENTD_NETWORKS_CORE_ATTACHED_H

#include <jansson.h>
#include <stdbool.h>

#include "agentd/tasks/core/container.h"
#include "common/arena.h"

#define LABEL_ATTACHED "io.skep.attached"       /* the task id under which managers know it */
#define LABEL_ATTACHED_TO "io.skep.attached.to" /* attached_parse() reads it */

enum {
    ATTACHED_BODY_BYTES_MAX = 1 << 20,
    ATTACHED_NETWORKS_MAX = 64,
    ATTACHED_NAMESERVERS_MAX = 3, /* the user's name servers; resolv.conf's limit */
};

/* Lists the names or ids of the networks that body asks for, and returns their number. Of the
 * engine's predefined networks, only "bridge" is listed, and only beside others. The strings are
 * borrowed from body. */
size_t attached_networks(const json_t *body, const char *ret[ATTACHED_NETWORKS_MAX]);

struct attached_node { /* borrowed */
    const char *cluster_id, *node_id;
    const char *task_id;
    const char *gate_dir; /* this container's gate directory; absolute */
    char *const *exposed; /* ports that the image exposes: "80/tcp" */
    size_t exposed_count;
    uint16_t chance;                         /* random start for ephemeral host ports */
    const struct container_overlay *overlay; /* its nameservers are unused */
    const char *const *locals;               /* the body's networks that stay with the engine */
    size_t local_count;
};
/* Rewrites body so that the container waits at the gate for these networks. -ERR_INVALID names what
 * cannot be honoured. */
int attached_plan(json_t *body, const Skep__AttachableResponse *networks,
                  const struct attached_node *n, struct err *e) MUST_CHECK;

/* Returns a malloc'ed LABEL_ATTACHED_TO without networks for a container that was created without
 * that label, from the engine's answer to an inspect. */
char *attached_describe(const json_t *container, uint16_t chance);

/* Returns the number of local networks in the engine's answer to an inspect, without "none". */
size_t attached_count_locals(const json_t *container);
/* Tells whether one of them is not internal, given the engine's list of networks. */
bool attached_has_local_exit(const json_t *container, const json_t *networks);

/* Return a new, malloc'ed LABEL_ATTACHED_TO. attached_join() adds a network as `docker network
 * connect` describes it (endpoint may be NULL). attached_leave() removes one by name or id, and
 * returns NULL when the label lacks that network. */
char *attached_join(const char *label, const Skep__NetworkHead *h, const json_t *endpoint);
char *attached_leave(const char *label, const char *network);

/* A parsed LABEL_ATTACHED_TO; its memory is in the arena given to attached_parse(). */
struct attached_to {
    Skep__NetworkAttachment **networks; /* with the addresses that the user asked for */
    size_t network_count;
    Skep__PortConfig **ports; /* published on the host */
    size_t port_count;
    char *nameservers[ATTACHED_NAMESERVERS_MAX];
    size_t nameserver_count;
    Skep__KeyValue **sysctls; /* of single interfaces */
    size_t sysctl_count;
};
int attached_parse(const char *label, struct arena *a, struct attached_to *ret,
                   struct err *e) MUST_CHECK;

#endif
