/* Handles METHOD_BACKUP_RESTORE: lists the repository, and stores the run that restores a volume or
 * a stack. recovery_calls.c serves the requests that need a former state. */
#include "managerd/backups/restore.h"
#include "managerd/backups/settings.h"
#include "managerd/calls/audit_calls.h"
#include "managerd/calls/internal.h"
#include "managerd/recovery/recovery.h"
#include "managerd/repository/repository.h"

/* Lives in the request's arena. */
struct proposal {
    struct incoming *in;
    struct id run_id;
};

static void reply_run(struct incoming *in, const char *id)
{
    const struct store *s = replica_store(calls_of(in)->replica);
    const ProtobufCMessage *run = store_get(s, SKEP__KIND__KIND_BACKUP_RUN, id);
    struct err e = { 0 };

    if (run != NULL)
        incoming_reply(in, run);
    else
        incoming_fail(in, err_set(&e, ERR_NOT_FOUND, "the restore's result is no longer kept"), &e);
}

/* A request that is repeated after a change of leaders must not restore a second time. */
static bool answer_again(struct incoming *in)
{
    struct store_result result;

    if (!in->has_request_id ||
        !store_find_result(replica_store(calls_of(in)->replica), in->request_id, &result) ||
        result.rc < 0)
        return false;
    reply_run(in, result.object_id);
    return true;
}

static void on_stored(void *ctx, int rc, const struct err *e)
{
    struct proposal *p = ctx;

    calls_of(p->in)->importing = false;
    if (rc < 0)
        incoming_fail(p->in, rc, e);
    else
        reply_run(p->in, p->run_id.s);
}

static void propose(struct incoming *in, const Skep__BackupRun *run)
{
    struct proposal *p = ARENA_NEW(&in->arena, struct proposal);
    struct store_tx *tx = store_tx_new();

    p->in = in;
    p->run_id = id_from_str(run->id);
    store_tx_create(tx, &run->base);
    audit_attach(in, tx);
    calls_of(in)->importing = true;
    replica_propose(calls_of(in)->replica, tx, in->has_request_id ? in->request_id : NULL,
                    on_stored, p);
    store_tx_free(tx);
}

static int check_ready(const struct calls *calls, struct err *e)
{
    if (!replica_leading(calls->replica))
        return err_set(e, ERR_UNAVAILABLE, "the leader has changed; repeat the command");
    if (backup_repository(replica_store(calls->replica)) == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "backups are not configured; to recover a cluster, give --repository");
    if (calls->importing)
        return err_set(e, ERR_PRECONDITION, "another restore is beginning; wait for its end");
    return 0;
}

static void on_listed(void *ctx, const struct repository_result *result)
{
    struct incoming *in = ctx;
    const struct restore_query q = { .request = (const Skep__BackupRestoreRequest *)in->request,
                                     .snapshots = result->snapshots,
                                     .snapshot_count = result->snapshot_count };
    Skep__BackupRun *run = NULL;
    struct err e = result->error;
    int rc = result->rc < 0 ? result->rc : check_ready(calls_of(in), &e);

    if (rc == 0 && answer_again(in))
        return;
    if (rc == 0) {
        const struct core_env env = replica_env(calls_of(in)->replica);

        rc = restore_plan_request(&env, &in->arena, &q, &run, &e);
    }
    if (run == NULL)
        incoming_fail(in, rc, &e);
    else if (q.request->dry_run)
        incoming_reply(in, &run->base);
    else
        propose(in, run);
}

void backup_restore_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const struct store *s = replica_store(calls->replica);
    struct err e = { 0 };

    if (answer_again(in))
        return;
    if (recovery_is_needed(s, (const Skep__BackupRestoreRequest *)in->request)) {
        recovery_call(in);
        return;
    }
    int rc = check_ready(calls, &e);

    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        repository_list(calls->repository, backup_repository(s)->access, on_listed, in);
}
