/* Defines how a network shows that the cluster's setting encrypted it, and not its creator. */
#ifndef SKEP_COMMON_MODEL_ENCRYPTION_H
#define SKEP_COMMON_MODEL_ENCRYPTION_H

/* The value of the driver's option `encrypted`. */
#define ENCRYPTED_BY_CLUSTER "cluster"

#endif
