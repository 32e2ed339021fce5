/* Finds, describes, creates and removes networks. */
#ifndef SKEP_CTL_OPS_NETWORK_H
#define SKEP_CTL_OPS_NETWORK_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* Reports a network that could not be removed. */
typedef void prune_failed_fn(void *ctx, int rc, const struct err *e);

/* A network with spec and annotations. */
int network_get(struct context *c, const char *ref, Skep__Network **ret, struct err *e) MUST_CHECK;
/* host, bridge, none: every cluster has them. */
bool network_is_predefined(const Skep__Network *n);
const char *network_driver_name(const Skep__Network *n);
const char *network_scope_name(const Skep__Network *n);
/* Lists the networks that match c->filters, sorted by name. */
int networks_list(struct context *c, struct objects *ret, struct err *e) MUST_CHECK;
/* Returns an object whose keys are the ids of the networks that these services name or, with
 * `addresses`, have a virtual address in. The caller owns it. */
json_t *networks_in_use(const struct objects *services, bool addresses);
/* Adds the standalone containers that are attached to n to the network's JSON. */
int network_add_containers(struct context *c, const Skep__Network *n, json_t *o,
                           struct err *e) MUST_CHECK;
/* Adds Peers and Services to a network's JSON, as `network inspect -v` does. */
int network_add_users(struct context *c, const Skep__Network *n, json_t *o,
                      struct err *e) MUST_CHECK;
int network_send_create(struct context *c, Skep__NetworkSpec *spec, const Skep__Network **ret,
                        struct err *e) MUST_CHECK;
int network_send_remove(struct context *c, const char *ref, struct err *e) MUST_CHECK;
/* Makes the nodes compare their kernels with the plan and probe the paths between them, which takes
 * seconds. ref names a network; "" checks all. */
int network_send_check(struct context *c, const char *ref, const Skep__NetworkCheckResponse **ret,
                       struct err *e) MUST_CHECK;
int networks_prune_filter(struct context *c, Skep__ObjectFilter *f, int64_t *ret_until,
                          struct err *e);
/* Removes the networks that no service uses and that match c->filters; their
 * names go to ret. `failed` may be NULL. */
int networks_prune(struct context *c, struct strings *ret, prune_failed_fn *failed, void *ctx,
                   struct err *e) MUST_CHECK;

#endif
