/* Applies the cluster's setting encrypt_networks. A network gets the option `encrypted` when it is
 * stored, so agents of every version encrypt it, and it stays encrypted without the setting. */
#ifndef SKEP_MANAGERD_MODEL_ENCRYPTION_H
#define SKEP_MANAGERD_MODEL_ENCRYPTION_H

#include "common/arena.h"
#include "proto/objects.pb-c.h"

/* Returns an encrypted copy of spec if the cluster requires one, and otherwise spec itself. cluster
 * may be NULL. */
Skep__NetworkSpec *encryption_apply(struct arena *a, const Skep__Cluster *cluster,
                                    Skep__NetworkSpec *spec);

#endif
