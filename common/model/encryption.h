/* Defines how a network shows that the cluster's setting encrypted it, and not its creator, and
 * which UDP ports encrypted networks get. */
#ifndef SKEP_COMMON_MODEL_ENCRYPTION_H
#define SKEP_COMMON_MODEL_ENCRYPTION_H

#include <stdint.h>

/* The value of the driver's option `encrypted`. */
#define ENCRYPTED_BY_CLUSTER "cluster"

enum {
    ENCRYPTION_PORT_DEFAULT = 51820,
    ENCRYPTION_BLOCK_PORTS = 3,   /* per network: agentd/networks/core/plan.h */
    ENCRYPTION_RANGE_PORTS = 180, /* the manual asks firewalls to admit so many */
};

/* Every message about a conflict with these ports gives this advice. */
#define ENCRYPTION_MOVE_COMMAND "'ctl cluster update --encryption-port PORT --move-networks'"

static inline uint32_t encryption_first_port(uint32_t setting)
{
    return setting != 0 ? setting : ENCRYPTION_PORT_DEFAULT;
}

#endif
