/* Makes the networks that every cluster has. Pure. */
#ifndef SKEP_MANAGERD_MODEL_PREDEFINED_NETWORKS_H
#define SKEP_MANAGERD_MODEL_PREDEFINED_NETWORKS_H

#include "common/prng.h"
#include "managerd/store/store.h"

/* Adds the networks of every cluster that s has not: host, bridge and none, which every engine has.
 * Only a new cluster (else NULL) also gets the routing mesh's, because an operator may remove or
 * replace that one. */
void predefined_networks_add(const struct store *s, struct prng *prng,
                             const Skep__Cluster *new_cluster, struct store_tx *tx);

#endif
