/* Holds the cluster's floating addresses on this host as the leader says, and reports whether it
 * could (managerd/entrance/README.md). Loop thread. */
#ifndef SKEP_AGENTD_ENTRANCE_ENTRANCE_H
#define SKEP_AGENTD_ENTRANCE_ENTRANCE_H

#include "agentd/session/description.h"
#include "common/loop.h"
#include "proto/floating.pb-c.h"

/* Adopts the addresses that an earlier agent has left on this host. Without one, it does nothing
 * until the leader names an address. */
struct entrance *entrance_new(struct loop *loop, struct description *description);
/* Leaves the addresses where they are. NULL is allowed. */
void entrance_free(struct entrance *en);

/* Takes the leader's word on all floating addresses. Those that are not listed are removed. */
void entrance_assign(struct entrance *en, Skep__FloatingAssignment *const *assignments,
                     size_t count);
/* Announces the held addresses again, because the leader has just answered a heartbeat. */
void entrance_confirm(struct entrance *en);
/* Tells whether a shutdown that began at this time should wait for an address to move away. */
bool entrance_delays_shutdown(const struct entrance *en, uint64_t began_ms);

#endif
