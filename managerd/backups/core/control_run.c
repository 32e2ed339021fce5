/* Starts a backup or a check, or cancels a run. */
#include "managerd/backups/core/backups.h"
#include "managerd/model/control.h"
#include "managerd/access/core/access.h"

int control_backup_run(const struct control_env *env, const ProtobufCMessage *request,
                       struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__BackupRunRequest *req = (const Skep__BackupRunRequest *)request;

    if (access_is_deployer(env->who))
        return backups_start_own_run(env->core, req, tx, &subject->id, e);
    if (req->cancel_id[0] == '\0')
        return backups_start_run(env->core, req, tx, &subject->id, e);
    const ProtobufCMessage *found =
        store_get(env->core->store, SKEP__KIND__KIND_BACKUP_RUN, req->cancel_id);

    if (found == NULL)
        return err_set(e, ERR_NOT_FOUND, "backup run %.25s not found", req->cancel_id);
    Skep__BackupRun run = *(const Skep__BackupRun *)found;

    if (run.ended_at != 0)
        return err_set(e, ERR_PRECONDITION, "backup run %.12s has already ended", run.id);
    subject->id = id_from_str(run.id);
    run.cancelled = true;
    store_tx_update(tx, &run.base, run.meta->version, 0);
    return 0;
}

int control_backup_running(const struct control_env *env, const ProtobufCMessage *request,
                           const struct control_subject *subject, ProtobufCMessage **ret_answer,
                           struct err *e)
{
    const ProtobufCMessage *run =
        store_get(env->core->store, SKEP__KIND__KIND_BACKUP_RUN, subject->id.s);

    (void)request;
    if (run == NULL)
        return err_set(e, ERR_NOT_FOUND, "the run has ended meanwhile; see 'ctl backup ls'");
    *ret_answer = (ProtobufCMessage *)run;
    return 0;
}
