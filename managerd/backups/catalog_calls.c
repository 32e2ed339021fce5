/* Handles METHOD_BACKUP_LIST and METHOD_BACKUP_REMOVE, which work on the repository's catalog. */

#include "common/message.h"
#include "managerd/access/audit_calls.h"
#include "managerd/backups/core/former.h"
#include "managerd/backups/core/listing.h"
#include "managerd/backups/part.h"
#include "managerd/backups/restic/repository.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/protected.h"

enum { CONFLICTS_MAX = 8, LIST_BYTES_MAX = RPC_MESSAGE_BYTES_MAX / 2 };

static const struct store *store_of(const struct incoming *in)
{
    return replica_store(calls_of(in)->replica);
}

/* A rehearsal follows the cluster that it rehearses for. */
struct catalog *catalog_of_call(struct incoming *in, const struct repository_result *result,
                                bool has_access, const char *run_id)
{
    const struct core_env env = replica_env(calls_of(in)->replica);
    struct catalog *c = catalog_read(&in->arena, result->stored, env.wall_ns);

    if (has_access || backup_is_rehearsal(env.store))
        catalog_view_for(&in->arena, c, run_id);
    else
        catalog_view(&in->arena, c, backup_claim_of(&in->arena, env.store));
    return c;
}

/* ---- listing ---- */

static bool has_failed(struct incoming *in, const struct repository_result *result)
{
    struct err e = { 0 };

    if (result->rc < 0)
        incoming_fail(in, result->rc, &result->error);
    else if (!replica_leading(calls_of(in)->replica))
        incoming_fail(in, err_set(&e, ERR_UNAVAILABLE, "the leader has changed; try again"), &e);
    else
        return false;
    return true;
}

static void on_listed(void *ctx, const struct repository_result *result)
{
    struct incoming *in = ctx;
    const Skep__BackupListRequest *request = (const Skep__BackupListRequest *)in->request;

    if (has_failed(in, result))
        return;
    const struct catalog *c = catalog_of_call(in, result, request->access != NULL, "");

    incoming_reply(in, &backup_listing(&in->arena, store_of(in), c, request, LIST_BYTES_MAX)->base);
}

void backup_list_call(struct incoming *in)
{
    const Skep__BackupAccess *access = ((const Skep__BackupListRequest *)in->request)->access;
    const Skep__BackupRepository *stored = backup_repository(store_of(in));
    struct err e = { 0 };

    if (access == NULL && stored == NULL)
        incoming_fail(in, repository_refuse_unconfigured(&e), &e);
    else
        repository_list(backups_of(calls_of(in))->repository,
                        access != NULL ? access : stored->access, on_listed, in);
}

/* ---- removing ---- */

/* It lives in the arena of its call. */
struct removal_call {
    struct incoming *in;
    const Skep__BackupRemoveRequest *request;
    Skep__BackupListResponse answer;
    unsigned conflicts;
    bool harmless; /* it is confirmed, or takes nothing from a protected project */
};

static replica_done_fn on_recorded;
static void begin_removal(struct removal_call *c);

static void record(struct removal_call *c)
{
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };
    int rc = backup_former_record(store_of(c->in), c->request, &c->answer, tx, &e);

    audit_attach(c->in, tx);
    if (rc < 0)
        incoming_fail(c->in, rc, &e);
    else
        replica_propose(calls_of(c->in)->replica, tx, NULL, on_recorded, c);
    store_tx_free(tx);
}

static void on_recorded(void *ctx, int rc, const struct err *e)
{
    struct removal_call *c = ctx;

    /* The leader writes its records into the same object. */
    if (rc == -ERR_CONFLICT && ++c->conflicts < CONFLICTS_MAX &&
        replica_leading(calls_of(c->in)->replica))
        record(c);
    else if (rc < 0)
        incoming_fail(c->in, rc, e);
    else
        incoming_reply(c->in, &c->answer.base);
}

static void on_removed(void *ctx, const struct repository_result *result)
{
    struct removal_call *c = ctx;
    struct arena *a = &c->in->arena;
    size_t size = 0;

    if (has_failed(c->in, result))
        return;
    for (size_t i = 0; i < result->snapshot_count && !c->answer.truncated; i++) {
        const ProtobufCMessage *s = &result->snapshots[i]->base;

        LIST_ADD(a, c->answer.n_snapshots, c->answer.snapshots,
                 (Skep__BackupSnapshot *)message_clone_arena(a, s));
        size += protobuf_c_message_get_packed_size(s);
        c->answer.truncated = size > LIST_BYTES_MAX;
    }
    if (c->request->dry_run)
        incoming_reply(c->in, &c->answer.base);
    else
        record(c);
}

/* Only a dry run tells whose snapshots a name or an ID means. */
static void on_tried(void *ctx, const struct repository_result *result)
{
    struct removal_call *c = ctx;

    if (has_failed(c->in, result))
        return;
    for (size_t i = 0; i < result->snapshot_count; i++) {
        const char *stack = result->snapshots[i]->item->stack;
        struct err e = { 0 };

        if (protected_project(store_of(c->in), stack) == NULL)
            continue;
        (void)err_set(&e, ERR_PRECONDITION, "%.64s is protected: this removes backups", stack);
        incoming_fail(c->in, err_because(&e, REASON(UNCONFIRMED), -ERR_PRECONDITION), &e);
        return;
    }
    c->harmless = true;
    begin_removal(c);
}

static void begin_removal(struct removal_call *c)
{
    struct incoming *in = c->in;
    Skep__BackupRemoveRequest sent = *c->request;
    const struct store *s = store_of(in);
    struct err e = { 0 };
    int rc = 0;

    sent.dry_run |= !c->harmless;
    if (backup_repository(s) == NULL)
        rc = repository_refuse_unconfigured(&e);
    else if (!c->request->keep && backup_is_rehearsal(s))
        rc = err_set(&e, ERR_PRECONDITION, "this cluster is a rehearsal, and removes no backup");
    else if (!c->request->keep)
        rc = repository_check_idle(s, &e);
    if (rc == 0 && !c->request->keep)
        rc = backup_former_check(s, c->request, &e);
    if (rc < 0)
        incoming_fail(in, rc, &e);
    else if (c->request->keep)
        record(c);
    else
        repository_remove(backups_of(calls_of(in))->repository,
                          backup_former_job(&in->arena, s, c->request), &sent,
                          c->harmless ? on_removed : on_tried, c);
}

void backup_remove_call(struct incoming *in)
{
    struct removal_call *c = ARENA_NEW(&in->arena, struct removal_call);

    c->in = in;
    c->request = (const Skep__BackupRemoveRequest *)in->request;
    c->harmless = in->confirmed || c->request->dry_run ||
                  store_count(store_of(in), SKEP__KIND__KIND_PROJECT) == 0;
    skep__backup_list_response__init(&c->answer);
    begin_removal(c);
}
