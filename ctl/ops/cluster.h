/* Describes the cluster and changes its settings. */
#ifndef SKEP_CTL_OPS_CLUSTER_H
#define SKEP_CTL_OPS_CLUSTER_H

#include <jansson.h>

#include "ctl/client/objects.h"

const char *info_state_text(const Skep__InfoResponse *info);
const char *info_node_address(struct arena *a, const Skep__InfoResponse *info);
uint32_t info_cluster_level(const Skep__InfoResponse *info);
/* Returns Docker's name for a machine type: "amd64" for "x86_64". */
const char *system_architecture(const char *machine);
/* Returns the JSON that `info --format json` shows; the caller owns it. */
json_t *system_info_json(struct context *c, const Skep__InfoResponse *info);
/* Returns a cluster spec with SwarmKit's defaults. */
Skep__ClusterSpec *cluster_spec_default(struct context *c);
/* *ret is the cluster afterwards. */
int cluster_update(struct context *c, Skep__ClusterUpdateRequest *body, Skep__Cluster **ret,
                   struct err *e) MUST_CHECK;
/* Fetches the unlock key; *ret is "" without autolock. */
int unlock_key_get(struct context *c, const char **ret, struct err *e) MUST_CHECK;

#endif
