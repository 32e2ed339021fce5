#include "ctl/ops/volume_failover.h"

#include "common/model/level.h"
#include "ctl/ops/service.h"
#include "proto/volume_moves.pb-c.h"

int volume_send_failover(struct context *c, const char *ref, const char *from,
                         ProtobufCMessage **ret, struct err *e)
{
    Skep__VolumeFailoverRequest body = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    int rc = from[0] != '\0' ? cluster_need_level(c, LEVEL_5, "--from", e) : 0;

    body.ref = arena_strdup(c->arena, ref);
    body.from = arena_strdup(c->arena, from);
    return rc < 0 ? rc : context_send(c, METHOD(VOLUME_FAILOVER), &body.base, ret, e);
}
