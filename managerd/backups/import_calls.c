/* Serves the restores that need a former state (managerd/backups/core/import): lists the
 * repository, reads the state, and proposes the transactions of its import one after another. */
#include "common/message.h"
#include "managerd/access/audit_calls.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/part.h"
#include "managerd/backups/restic/repository.h"
#include "managerd/model/backup_settings.h"

enum { ATTEMPTS_MAX = 3 };

/* Lives in the request's arena. */
struct recovery_work {
    struct incoming *in;
    struct calls *calls;
    uint64_t leadership;
    const Skep__BackupAccess *access;
    struct recovery_source source;
    struct recovery *recovery;
    unsigned attempts;
    bool imports, is_last;
};

static void end_import(struct recovery_work *w)
{
    if (w->imports)
        backups_of(w->calls)->importing = false;
    w->imports = false;
    recovery_free(TAKE_PTR(w->recovery));
}

static void fail(struct recovery_work *w, int rc, const struct err *e)
{
    end_import(w);
    incoming_fail(w->in, rc, e);
}

static void reply(struct recovery_work *w, const Skep__BackupRun *run)
{
    const ProtobufCMessage *copy = message_clone_arena(&w->in->arena, &run->base);

    end_import(w);
    incoming_reply(w->in, copy);
}

/* Answers the call if the last operation has failed, or the leadership has ended. */
static bool has_failed(struct recovery_work *w, int rc, const struct err *e)
{
    struct err own = { 0 };

    if (rc < 0)
        fail(w, rc, e);
    else if (!replica_leading(w->calls->replica) ||
             replica_leadership(w->calls->replica) != w->leadership)
        fail(w, err_set(&own, ERR_UNAVAILABLE, "the leader has changed; repeat the command"), &own);
    else
        return false;
    return true;
}

static repository_done_fn on_state;
static replica_done_fn on_applied;

static void read_state(struct recovery_work *w)
{
    repository_read_state(backups_of(w->calls)->repository, w->access, w->source.state->id,
                          on_state, w);
}

static void propose(struct recovery_work *w)
{
    struct store_tx *tx = store_tx_new();

    w->is_last = recovery_fill(w->recovery, replica_store(w->calls->replica), tx);
    store_tx_author(tx, w->in->author, w->in->batch);
    if (w->is_last)
        audit_attach(w->in, tx);
    replica_propose(w->calls->replica, tx,
                    w->is_last && w->in->has_request_id ? w->in->request_id : NULL, on_applied, w);
    store_tx_free(tx);
}

static void on_applied(void *ctx, int rc, const struct err *e)
{
    struct recovery_work *w = ctx;

    if (rc == -ERR_CONFLICT && ++w->attempts < ATTEMPTS_MAX) {
        end_import(w);
        read_state(w);
    } else if (rc == 0 && w->is_last) {
        reply(w, recovery_run(w->recovery));
    } else if (!has_failed(w, rc, e)) {
        propose(w);
    }
}

static void read_next_state(struct recovery_work *w)
{
    struct err e = { 0 };

    if (!has_failed(w, recovery_next_state(replica_store(w->calls->replica), &w->source, &e), &e))
        read_state(w);
}

static void on_opened(void *ctx, const struct repository_result *result)
{
    struct recovery_work *w = ctx;
    struct arena *a = &w->in->arena;

    if (has_failed(w, result->rc, &result->error))
        return;
    Skep__BackupRepository *repository = recovery_repository(w->recovery);

    repository->access = (Skep__BackupAccess *)message_clone_arena(a, &result->access->base);
    repository->node_password = arena_strdup(a, result->node_password);
    repository->node_key_id = arena_strdup(a, result->node_key_id);
    if (result->claim_error != NULL)
        recovery_add_note(w->recovery,
                          arena_printf(a, "The take-over has to wait for the first backup: %s.",
                                       result->claim_error));
    propose(w);
}

static void on_state(void *ctx, const struct repository_result *result)
{
    struct recovery_work *w = ctx;
    struct err e = { 0 };

    if (has_failed(w, result->rc, &result->error))
        return;
    const struct core_env env = replica_env(w->calls->replica);

    if (!recovery_state_fits(result->state, &w->source)) {
        read_next_state(w);
        return;
    }
    /* Another request may have got ahead while this one read the repository. */
    if (backups_of(w->calls)->importing || !recovery_is_needed(env.store, w->source.request)) {
        fail(w,
             err_set(&e, ERR_PRECONDITION,
                     "another command is creating services; look at them, and try again"),
             &e);
        return;
    }
    if (has_failed(w, recovery_new(&env, &w->source, result->state, &w->recovery, &e), &e))
        return;
    if (w->source.request->dry_run) {
        reply(w, recovery_run(w->recovery));
        return;
    }
    w->imports = true;
    backups_of(w->calls)->importing = true;
    const Skep__BackupRepository *repository = recovery_repository(w->recovery);

    if (repository == NULL) {
        propose(w);
        return;
    }
    const struct repository_opening o = {
        .purpose = repository->rehearsal ? REPOSITORY_READ : REPOSITORY_RECOVER,
        .claim = repository->claim,
        .has_manifests = backup_has_manifests(env.store),
    };

    repository_open(backups_of(w->calls)->repository, repository->access, &o, on_opened, w);
}

static void on_listed(void *ctx, const struct repository_result *result)
{
    struct recovery_work *w = ctx;
    struct arena *a = &w->in->arena;

    if (has_failed(w, result->rc, &result->error))
        return;
    const struct core_env env = replica_env(w->calls->replica);
    struct catalog *catalog = catalog_read(a, result->stored, env.wall_ns);

    recovery_view(a, env.store, w->source.request, catalog);
    w->source.catalog = catalog;
    read_next_state(w);
}

void recovery_call(struct incoming *in)
{
    const Skep__BackupRestoreRequest *request = (const Skep__BackupRestoreRequest *)in->request;
    struct recovery_work *w = ARENA_NEW(&in->arena, struct recovery_work);
    const struct store *s = replica_store(calls_of(in)->replica);
    const Skep__BackupRun *under_way = recovery_under_way(s, request);
    struct err e = { 0 };

    w->in = in;
    w->calls = calls_of(in);
    w->leadership = replica_leadership(w->calls->replica);
    w->source.request = request;
    if (under_way != NULL) {
        reply(w, under_way);
        return;
    }
    if (has_failed(w, recovery_check(s, request, &e), &e))
        return;
    const Skep__BackupAccess *access =
        request->access != NULL ? request->access : backup_repository(s)->access;

    w->access = (Skep__BackupAccess *)message_clone_arena(&in->arena, &access->base);
    repository_list(backups_of(w->calls)->repository, w->access, on_listed, w);
}
