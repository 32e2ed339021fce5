/* Handles METHOD_PLACEMENT_EXPLAIN. */
#include "managerd/tasks/core/scheduler/why.h"
#include "managerd/tasks/part.h"

void placement_explain_call(struct incoming *in)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__PlacementExplainResponse answer = SKEP__PLACEMENT_EXPLAIN_RESPONSE__INIT;
    struct err e = { 0 };
    int rc = scheduler_why(replica_scheduler(calls_of(in)->replica),
                           (const Skep__PlacementExplainRequest *)in->request, &a, &answer, &e);

    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        incoming_reply(in, &answer.base);
}
