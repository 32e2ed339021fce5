/* Checks an operator's change of the floating addresses against the cluster. Pure. */
#ifndef SKEP_MANAGERD_CLUSTER_CORE_CONTROL_FLOATING_H
#define SKEP_MANAGERD_CLUSTER_CORE_CONTROL_FLOATING_H

#include "managerd/model/control.h"

/* Refuses a new address that a host or a network has already, and warns of one that may not reach
 * the hosts. The spec is valid. */
int control_floating_check(const struct control_env *env, const Skep__ClusterSpec *spec,
                           struct control_subject *subject, struct err *e) MUST_CHECK;
/* Takes back the arrival of the addresses if the changed cluster has a new hook, because that has
 * not succeeded yet. A repeated command or other addresses clear its error, for a new call, and
 * the list of tried hosts. */
void control_floating_await_hook(const struct control_env *env, Skep__Cluster *cluster);

#endif
