/* Tells c->warnings which writes a command is about to give up, and asks for failovers. What cannot
 * be read is left out, because the request that follows reports the error. */
#ifndef SKEP_CTL_OPS_LOST_WRITES_H
#define SKEP_CTL_OPS_LOST_WRITES_H

#include "ctl/client/objects.h"

struct failover_wish { /* as VolumeFailoverRequest */
    const char *ref, *from;
    bool force;
};

/* `loss` is a sentence without its full stop. */
void lost_writes_of_volume(struct context *c, const Skep__Volume *v, const char *loss);
void lost_writes_of_copy(struct context *c, const Skep__VolumeCopy *copy, const char *loss);
/* Returns whether it has named any, or could not find out. */
bool lost_writes_of_node(struct context *c, const char *ref, bool force);

/* `from` names the copy; with "" the leader takes the best one. *ret is a VolumeMoveResponse, and
 * ret may be NULL. */
int volume_send_failover(struct context *c, struct failover_wish wish, ProtobufCMessage **ret,
                         struct err *e) MUST_CHECK;
/* Does the same, and tells what the copy lacks that the leader has taken. It needs ret. */
int lost_writes_fail_over(struct context *c, struct failover_wish wish, ProtobufCMessage **ret,
                          struct err *e) MUST_CHECK;

#endif
