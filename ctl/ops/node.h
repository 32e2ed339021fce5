/* Filters, describes and removes nodes. */
#ifndef SKEP_CTL_OPS_NODE_H
#define SKEP_CTL_OPS_NODE_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* Returns a node's JSON as `inspect` shows it, with its root CA; the caller owns it. */
json_t *node_json(struct context *c, const Skep__Node *n);
/* Works like node_json() with a given cluster; omits the root CA when cluster is NULL. */
json_t *node_json_in(const Skep__Node *n, const Skep__Cluster *cluster);
/* Stores the changes that the caller has made to n->spec. Returns -ERR_CONFLICT if the spec has
 * changed since n was read. drain_within_ns sets the deadline of a drain; 0 keeps it. */
int node_send_spec(struct context *c, const Skep__Node *n, int64_t drain_within_ns,
                   struct err *e) MUST_CHECK;
int node_send_remove(struct context *c, const char *ref, bool force, struct err *e) MUST_CHECK;
/* Fills f from c->filters: id, label, membership, name, node.label, role.
 * *ret_none: no node can match. */
int nodes_filter(struct context *c, Skep__ObjectFilter *f, bool *ret_none,
                 struct err *e) MUST_CHECK;
/* Makes the machine with this address or boot id the node, and keeps its clones refused. */
int node_keep_machine(struct context *c, const char *ref, const char *machine,
                      struct err *e) MUST_CHECK;

#endif
