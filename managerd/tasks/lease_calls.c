/* Handles agents' requests to renew the leases of tasks with --stop-after-disconnect. */
#include "managerd/host/no_leader.h"
#include "managerd/tasks/core/dispatcher/leases.h"
#include "managerd/tasks/part.h"

static void on_read_ready(void *ctx, int rc, uint64_t index)
{
    struct incoming *in = ctx;
    Skep__TaskLeasesResponse answer;
    struct err e = { 0 };

    (void)index; /* the store has applied at least this entry */
    if (rc < 0) {
        calls_explain_no_leader(calls_of(in), &e);
        incoming_fail(in, rc, &e);
        return;
    }
    dispatcher_leases(replica_store(calls_of(in)->replica), in->caller.node_id, &in->arena,
                      &answer);
    incoming_reply(in, &answer.base);
}

void task_leases_call(struct incoming *in)
{
    raft_node_read(replica_raft(calls_of(in)->replica), on_read_ready, in);
}
