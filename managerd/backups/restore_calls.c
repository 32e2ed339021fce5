/* Handles METHOD_BACKUP_RESTORE: lists the repository, and stores the run that restores a volume or
 * a stack. import_calls.c serves the requests that need a former state. */
#include "common/message.h"
#include "managerd/access/audit_calls.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/core/restore.h"
#include "managerd/backups/part.h"
#include "managerd/backups/restic/repository.h"
#include "managerd/model/backup_settings.h"
#include "managerd/store/kinds.h"

/* Lives in the request's arena. */
struct proposal {
    struct incoming *in;
    struct catalog *catalog;
    Skep__BackupAccess *node_access; /* of another repository, once it is opened */
    struct id run_id;
};

static void reply_run(struct incoming *in, const char *id)
{
    const struct store *s = replica_store(calls_of(in)->replica);
    const ProtobufCMessage *run = store_get(s, SKEP__KIND__KIND_BACKUP_RUN, id);
    struct err e = { 0 };

    if (run != NULL)
        incoming_reply(in, kind_info(SKEP__KIND__KIND_BACKUP_RUN)->redact(&in->arena, run));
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

    backups_of(calls_of(p->in))->importing = false;
    if (rc < 0)
        incoming_fail(p->in, rc, e);
    else
        reply_run(p->in, p->run_id.s);
}

static void propose(struct proposal *p, Skep__BackupRun *run)
{
    struct incoming *in = p->in;
    struct store_tx *tx = store_tx_new();

    run->access = p->node_access;
    p->run_id = id_from_str(run->id);
    store_tx_create(tx, &run->base);
    audit_attach(in, tx);
    backups_of(calls_of(in))->importing = true;
    replica_propose(calls_of(in)->replica, tx, in->has_request_id ? in->request_id : NULL,
                    on_stored, p);
    store_tx_free(tx);
}

static const Skep__BackupRestoreRequest *request_of(const struct incoming *in)
{
    return (const Skep__BackupRestoreRequest *)in->request;
}

static int check_ready(const struct incoming *in, struct err *e)
{
    const struct calls *calls = calls_of(in);

    if (!replica_leading(calls->replica))
        return err_set(e, ERR_UNAVAILABLE, "the leader has changed; repeat the command");
    if (request_of(in)->access == NULL && backup_repository(replica_store(calls->replica)) == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "backups are not configured; to recover a cluster, give --repository");
    if (backups_of(calls)->importing)
        return err_set(e, ERR_PRECONDITION, "another restore is beginning; wait for its end");
    return 0;
}

static repository_done_fn on_opened;

/* The plan is also made before another repository is opened, so that a wrong request adds no key.
 */
static void plan(struct proposal *p)
{
    struct incoming *in = p->in;
    const struct restore_query q = { .request = request_of(in),
                                     .catalog = p->catalog,
                                     .confirmed = in->confirmed };
    const struct core_env env = replica_env(calls_of(in)->replica);
    const struct repository_opening o = { .purpose = REPOSITORY_READ };
    Skep__BackupRun *run = NULL;
    struct err e = { 0 };
    int rc = restore_plan_request(&env, &in->arena, &q, &run, &e);

    if (run == NULL)
        incoming_fail(in, rc, &e);
    else if (q.request->dry_run)
        incoming_reply(in, &run->base);
    else if (q.request->access != NULL && p->node_access == NULL)
        repository_open(backups_of(calls_of(in))->repository, q.request->access, &o, on_opened, p);
    else
        propose(p, run);
}

/* Answers the call unless it is to go on after an operation. */
static bool goes_on(struct incoming *in, const struct repository_result *result)
{
    struct err e = result->error;
    int rc = result->rc < 0 ? result->rc : check_ready(in, &e);

    if (rc < 0)
        incoming_fail(in, rc, &e);
    return rc == 0 && !answer_again(in);
}

static void on_opened(void *ctx, const struct repository_result *result)
{
    struct proposal *p = ctx;
    struct arena *a = &p->in->arena;

    if (!goes_on(p->in, result))
        return;
    p->node_access = (Skep__BackupAccess *)message_clone_arena(a, &result->access->base);
    p->node_access->password = arena_strdup(a, result->node_password);
    p->node_access->key_id = arena_strdup(a, result->node_key_id);
    plan(p);
}

static void on_listed(void *ctx, const struct repository_result *result)
{
    struct proposal *p = ctx;
    const Skep__BackupRestoreRequest *request = request_of(p->in);

    if (!goes_on(p->in, result))
        return;
    p->catalog = catalog_of_call(p->in, result, request->access != NULL, request->run_id);
    plan(p);
}

void backup_restore_call(struct incoming *in)
{
    const struct store *s = replica_store(calls_of(in)->replica);
    const Skep__BackupAccess *access = request_of(in)->access;
    struct proposal *p = ARENA_NEW(&in->arena, struct proposal);
    struct err e = { 0 };

    if (answer_again(in))
        return;
    if (request_of(in)->revision == 0 && recovery_is_needed(s, request_of(in))) {
        recovery_call(in);
        return;
    }
    int rc = check_ready(in, &e);

    p->in = in;
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        repository_list(backups_of(calls_of(in))->repository,
                        access != NULL ? access : backup_repository(s)->access, on_listed, p);
}
