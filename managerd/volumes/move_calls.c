/* Connects the mover (managerd/volumes/core) with agents and operators. An agent's steps travel in
 * every answer about its assignments, so an idle agent needs no further call. */
#include "managerd/model/volume_moves.h"
#include "managerd/model/volume_use.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/part.h"
#include "managerd/volumes/core/mover.h"
#include "managerd/volumes/part.h"

void volume_steps_attach(struct incoming *in, Skep__AssignmentsResponse *answer)
{
    answer->n_volume_steps = mover_steps(replica_mover(calls_of(in)->replica), in->caller.node_id,
                                         &in->arena, &answer->volume_steps);
}

bool volume_steps_next_changed(struct calls *calls, struct id *ret_node)
{
    return mover_next_changed(replica_mover(calls->replica), ret_node);
}

void volume_step_report_call(struct incoming *in)
{
    struct replica *replica = calls_of(in)->replica;
    const Skep__VolumeStepReport *req = (const Skep__VolumeStepReport *)in->request;
    struct err e = { 0 };

    if (!dispatcher_session_valid(replica_dispatcher(replica), in->caller.node_id,
                                  req->session_id)) {
        incoming_fail(in, err_set(&e, ERR_STALE, "session invalid: register again"), &e);
        return;
    }
    if (mover_report(replica_mover(replica), in->caller.node_id, req))
        replica_wake_cores(replica);
    incoming_reply(in, NULL);
}

void volume_progress_call(struct incoming *in)
{
    const struct replica *replica = calls_of(in)->replica;
    const Skep__VolumeProgressRequest *req = (const Skep__VolumeProgressRequest *)in->request;
    Skep__VolumeProgressResponse answer = SKEP__VOLUME_PROGRESS_RESPONSE__INIT;
    const Skep__Volume *v = store_volume(replica_store(replica), req->id);
    struct err e = { 0 };

    if (v == NULL) {
        incoming_fail(in, err_set(&e, ERR_NOT_FOUND, "volume %.25s not found", req->id), &e);
        return;
    }
    answer.volume = (Skep__Volume *)v;
    answer.follows_drain = volume_follows_drain(replica_store(replica), v);
    mover_progress(replica_mover(replica), replica_store(replica), v, &answer);
    incoming_reply(in, &answer.base);
}
