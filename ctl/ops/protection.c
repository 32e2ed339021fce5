#include "ctl/ops/protection.h"

#include "common/model/level.h"

int protection_get(struct context *c, const char *stack, const Skep__ProjectGetResponse **ret,
                   struct err *e)
{
    Skep__ProjectGetRequest body = SKEP__PROJECT_GET_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.name = (char *)stack;
    int rc = context_send(c, METHOD(PROJECT_GET), &body.base, &m, e);

    /* A leader of 0.1.0 does not even refuse an unknown call. */
    if (rc < 0 && rc != -ERR_UNSUPPORTED &&
        (rc == -ERR_CANCELED || cluster_need_level(c, LEVEL_7, "", NULL) != -ERR_PRECONDITION))
        return rc;
    *ret = rc == 0 ? (Skep__ProjectGetResponse *)m : MESSAGE_NEW(c->arena, project_get_response);
    return 0;
}
