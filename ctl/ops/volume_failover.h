/* Asks the leader to start the tasks of a lost volume on a copy of it. */
#ifndef SKEP_CTL_OPS_VOLUME_FAILOVER_H
#define SKEP_CTL_OPS_VOLUME_FAILOVER_H

#include "ctl/client/objects.h"

/* `from` names the copy; with "" the leader takes the best one. *ret is a VolumeMoveResponse, and
 * ret may be NULL. */
int volume_send_failover(struct context *c, const char *ref, const char *from,
                         ProtobufCMessage **ret, struct err *e) MUST_CHECK;

#endif
