/* Handles METHOD_BACKUP_CONFIGURE, and gives the leader's jobs to managerd/backups/restic. */
#include <string.h>

#include "common/message.h"
#include "managerd/access/audit_calls.h"
#include "managerd/backups/core/backups.h"
#include "managerd/backups/part.h"
#include "managerd/backups/restic/repository.h"
#include "managerd/host/options.h"
#include "managerd/model/backup_settings.h"
#include "managerd/store/kinds.h"

enum { CONFLICTS_MAX = 8 };

static const struct store *store_of(const struct incoming *in)
{
    return replica_store(calls_of(in)->replica);
}

int repository_refuse_unconfigured(struct err *e)
{
    return err_set(
        e, ERR_PRECONDITION,
        "backups are not configured; run `ctl backup configure --repository REPOSITORY`");
}

/* ---- jobs ---- */

static void on_status(void *ctx, const Skep__BackupJobStatus *status)
{
    struct calls *calls = ctx;

    if (backups_core_report(replica_backups(calls->replica), "", status))
        replica_wake_cores(calls->replica);
}

void repository_calls_init(struct calls *calls)
{
    backups_of(calls)->repository =
        repository_new(calls->loop, calls->options->state_dir, on_status, calls);
}

void repository_calls_run(struct calls *calls)
{
    if (!replica_leading(calls->replica))
        return;
    CLEANUP_ARENA struct arena arena = { 0 };
    const struct store *store = replica_store(calls->replica);
    Skep__BackupJob **jobs = NULL;
    size_t count = backups_core_jobs(replica_backups(calls->replica), store, "", &arena, &jobs);

    repository_set_jobs(backups_of(calls)->repository, store, jobs, count);
}

/* ---- configuring ---- */

/* It lives in the arena of its call. */
struct change {
    struct incoming *in;
    const Skep__BackupConfigureRequest *request;
    Skep__BackupAccess *opened; /* NULL unless restic has accepted a new access */
    Skep__BackupClaim *claim;
    char *node_password, *node_key_id;
    unsigned conflicts;
};

static char *given_or(char *given, char *stored)
{
    return given[0] != '\0' ? given : stored;
}

static bool changes_access(const Skep__BackupConfigureRequest *request)
{
    const Skep__BackupAccess *a = request->access;

    return request->take_over ||
           (a != NULL && (a->repository[0] != '\0' || a->password[0] != '\0' || a->n_env > 0));
}

int repository_check_idle(const struct store *s, struct err *e)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_BACKUP_RUN); o != NULL;
         o = store_next(s, o)) {
        if (((const Skep__BackupRun *)o)->ended_at == 0)
            return err_set(e, ERR_PRECONDITION,
                           "a run is using the present repository; wait for its end, or use `ctl "
                           "backup run --cancel`");
    }
    return 0;
}

static int adopt_access(const struct change *c, Skep__BackupRepository *r, struct err *e)
{
    bool is_same =
        r->access != NULL && strcmp(r->access->repository_id, c->opened->repository_id) == 0;

    r->access = c->opened;
    r->node_password = c->node_password;
    r->node_key_id = c->node_key_id;
    r->claim = c->claim;
    if (c->request->take_over)
        backup_forget_refusal(&c->in->arena, r);
    if (is_same)
        return 0;
    if (c->request->access == NULL || c->request->access->repository[0] == '\0')
        return err_set(e, ERR_PRECONDITION,
                       "the cluster's backups are no longer at %.100s; bring them back, or start "
                       "anew with --repository",
                       r->access->repository);
    /* The new repository has none of the snapshots that the records name. */
    r->n_records = r->n_drills = 0;
    r->error = r->check_error = (char *)protobuf_c_empty_string;
    r->checked_at = 0;
    r->configured_at = replica_env(calls_of(c->in)->replica).wall_ns;
    return repository_check_idle(store_of(c->in), e);
}

static int build_change(const struct change *c, struct store_tx *tx, struct err *e)
{
    struct calls *calls = calls_of(c->in);
    const Skep__BackupConfigureRequest *request = c->request;
    const Skep__BackupRepository *stored = backup_repository(store_of(c->in));
    const struct core_env env = replica_env(calls->replica);
    Skep__BackupRepository r = SKEP__BACKUP_REPOSITORY__INIT;

    if (stored == NULL && (request->remove || request->access == NULL || !changes_access(request)))
        return repository_refuse_unconfigured(e);
    if (stored != NULL && stored->rehearsal)
        return err_set(e, ERR_PRECONDITION,
                       "this cluster is a rehearsal, so its backups cannot be configured; recover "
                       "onto a new cluster without --rehearsal");
    if (stored != NULL && request->remove) {
        store_tx_remove(tx, SKEP__KIND__KIND_BACKUP_REPOSITORY, stored->id, 0);
        return repository_check_idle(store_of(c->in), e);
    }
    /* With a fixed id, two calls at once cannot create two repositories. */
    r.id = store_cluster(store_of(c->in))->id;
    if (stored != NULL)
        r = *stored;
    r.schedule = given_or(request->schedule, r.schedule);
    r.time_zone = given_or(request->time_zone, r.time_zone);
    r.keep = given_or(request->keep, r.keep);
    int rc = backup_check_settings(&env, &r, e);

    if (rc == 0 && c->opened != NULL)
        rc = adopt_access(c, &r, e);
    if (rc < 0)
        return rc;
    if (stored != NULL)
        store_tx_update(tx, &r.base, stored->meta->version, 0);
    else
        store_tx_create(tx, &r.base);
    return replica_fit_level(calls->replica, tx, e);
}

static void advance(struct change *c);

static void reply_settings(struct incoming *in)
{
    const Skep__BackupRepository *stored = backup_repository(store_of(in));

    incoming_reply(in,
                   stored != NULL
                       ? kind_info(SKEP__KIND__KIND_BACKUP_REPOSITORY)->redact(&in->arena, stored)
                       : NULL);
}

static void on_stored(void *ctx, int rc, const struct err *e)
{
    struct change *c = ctx;

    /* The leader writes its records into the same object. */
    if (rc == -ERR_CONFLICT && ++c->conflicts < CONFLICTS_MAX &&
        replica_leading(calls_of(c->in)->replica))
        advance(c);
    else if (rc < 0)
        incoming_fail(c->in, rc, e);
    else
        reply_settings(c->in);
}

static void on_opened(void *ctx, const struct repository_result *result)
{
    struct change *c = ctx;
    struct arena *a = &c->in->arena;

    if (result->rc < 0) {
        incoming_fail(c->in, result->rc, &result->error);
        return;
    }
    c->opened = (Skep__BackupAccess *)message_clone_arena(a, &result->access->base);
    c->claim = (Skep__BackupClaim *)message_clone_arena(a, &result->claim->base);
    c->node_password = arena_strdup(a, result->node_password);
    c->node_key_id = arena_strdup(a, result->node_key_id);
    advance(c);
}

static void open_repository(struct change *c)
{
    const Skep__BackupRepository *stored = backup_repository(store_of(c->in));
    const Skep__BackupAccess none = SKEP__BACKUP_ACCESS__INIT;
    const Skep__BackupAccess *given = c->request->access != NULL ? c->request->access : &none;
    Skep__BackupAccess access = none;
    struct repository_opening o = { .purpose = REPOSITORY_CONFIGURE,
                                    .claim = backup_claim_of(&c->in->arena, store_of(c->in)),
                                    .take_over = c->request->take_over,
                                    .has_manifests = backup_has_manifests(store_of(c->in)) };

    if (stored != NULL)
        access = *stored->access;
    access.repository = given_or(given->repository, access.repository);
    access.password = given_or(given->password, access.password);
    if (given->n_env > 0) {
        access.env = given->env;
        access.n_env = given->n_env;
    }
    if (stored != NULL && strcmp(stored->access->password, access.password) != 0)
        o.former_password = stored->access->password;
    repository_open(backups_of(calls_of(c->in))->repository, &access, &o, on_opened, c);
}

/* The change is also built before restic runs, so that a wrong request creates no repository. */
static void advance(struct change *c)
{
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };
    int rc = build_change(c, tx, &e);
    /* After a conflict, the store would answer the same id with that conflict again. */
    const uint8_t *id = c->in->has_request_id && c->conflicts == 0 ? c->in->request_id : NULL;

    audit_attach(c->in, tx);
    if (rc < 0)
        incoming_fail(c->in, rc, &e);
    else if (c->opened == NULL && !c->request->remove && changes_access(c->request))
        open_repository(c);
    else
        replica_propose(calls_of(c->in)->replica, tx, id, on_stored, c);
    store_tx_free(tx);
}

void backup_configure_call(struct incoming *in)
{
    struct change *c = ARENA_NEW(&in->arena, struct change);

    c->in = in;
    c->request = (const Skep__BackupConfigureRequest *)in->request;
    if (c->request->remove && backup_repository(store_of(in)) == NULL)
        reply_settings(in); /* the call may be repeated after a change of leaders */
    else
        advance(c);
}
