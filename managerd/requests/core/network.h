/* Declares what a change of the cluster's settings does to its networks. */
#ifndef SKEP_MANAGERD_REQUESTS_CORE_NETWORK_H
#define SKEP_MANAGERD_REQUESTS_CORE_NETWORK_H

#include "managerd/model/control.h"

/* Makes sure that no network contradicts the cluster's encrypt_networks: it replaces an unused
 * ingress network, and refuses any other. Adds nothing to tx on failure. */
int control_networks_encrypt(const struct control_env *env, const Skep__Cluster *cluster,
                             struct store_tx *tx, struct err *e) MUST_CHECK;
/* Refuses to move networks while a node is too old for that. */
int control_networks_may_move(const struct store *s, struct err *e) MUST_CHECK;
/* Asks the allocator to move the encrypted networks whose ports are outside the cluster's range or
 * published. */
void control_networks_move(const struct control_env *env, struct store_tx *tx);

#endif
