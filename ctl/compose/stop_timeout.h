/* Enforces the --timeout of Compose's commands, which shortens the grace period of stopping tasks.
 */
#ifndef SKEP_CTL_COMPOSE_STOP_TIMEOUT_H
#define SKEP_CTL_COMPOSE_STOP_TIMEOUT_H

#include "ctl/cli/cli.h"

struct stop_timeout {
    uint64_t kill_ms; /* UINT64_MAX = there is none */
    struct stopping *tasks;
};

/* Call it again and again for each task of the service. */
void stop_timeout_enforce(struct ctl *c, struct arena *scratch, struct stop_timeout *x,
                          const Skep__ServiceSpec *spec, const Skep__Task *t);

#endif
