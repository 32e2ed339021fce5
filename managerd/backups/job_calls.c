/* Connects the backups' core with the agents, whose jobs travel with their assignments. */
#include "managerd/backups/core/backups.h"
#include "managerd/backups/part.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/part.h"

void backup_jobs_attach(struct incoming *in, Skep__AssignmentsResponse *answer)
{
    const struct replica *replica = calls_of(in)->replica;

    answer->n_backup_jobs = backups_core_jobs(replica_backups(replica), replica_store(replica),
                                              in->caller.node_id, &in->arena, &answer->backup_jobs);
}

bool backup_jobs_next_changed(struct calls *calls, struct id *ret_node)
{
    return backups_core_next_changed(replica_backups(calls->replica), ret_node);
}

void backup_report_call(struct incoming *in)
{
    struct replica *replica = calls_of(in)->replica;
    const Skep__BackupReport *req = (const Skep__BackupReport *)in->request;
    struct err e = { 0 };

    if (!dispatcher_session_valid(replica_dispatcher(replica), in->caller.node_id,
                                  req->session_id)) {
        incoming_fail(in, err_set(&e, ERR_STALE, "session invalid: register again"), &e);
        return;
    }
    for (size_t i = 0; i < req->n_statuses; i++) {
        if (backups_core_report(replica_backups(replica), in->caller.node_id, req->statuses[i]))
            replica_wake_cores(replica);
    }
    incoming_reply(in, NULL);
}
