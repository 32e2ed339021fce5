/* Starts, cancels and collects the threads of operations. */
#include "managerd/backups/restic/repository.h"

#include <string.h>
#include <utlist.h>

#include "common/message.h"
#include "managerd/backups/core/backups.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/restic/internal.h"

enum { CALLS_MAX = 4 }; /* each restic takes about 100 MB */

struct repository {
    struct loop *loop;
    struct loop_timer timer;
    char *cache;
    repository_status_fn *on_status;
    void *ctx;
    struct operation *operations; /* a job stays while it is listed, so that it runs once */
};

struct repository *repository_new(struct loop *loop, const char *state_dir,
                                  repository_status_fn *on_status, void *ctx)
{
    struct repository *r = xcalloc(1, sizeof(*r));

    r->loop = loop;
    r->cache = xasprintf("%s/prune-cache", state_dir);
    r->on_status = on_status;
    r->ctx = ctx;
    return r;
}

static void remove_operation(struct operation **link)
{
    struct operation *op = *link;

    *link = op->next;
    job_join(op->thread);
    if (op->content != NULL)
        store_snapshot_free(op->content);
    if (op->state != NULL)
        store_free(op->state);
    restic_free(op->restic);
    arena_deinit(&op->arena);
    free(op);
}

static void report(const struct repository *r, struct operation *op)
{
    Skep__BackupJobStatus status = op->status;

    op->reported = true;
    if (op->result.rc == 0)
        op->result.error = (struct err){ 0 };
    if (op->job == NULL) {
        op->cancelled = true;
        /* Clients would take restic's other codes for faults of the manager, and retry. */
        if (op->result.rc < 0) {
            op->result.rc = -ERR_PRECONDITION;
            op->result.error.code = ERR_PRECONDITION;
        }
        op->done(op->ctx, &op->result);
        return;
    }
    status.id = op->job->id;
    status.state =
        op->result.rc < 0 ? SKEP__BACKUP_STEP__STATE__FAILED : SKEP__BACKUP_STEP__STATE__DONE;
    status.error = op->result.error.message;
    status.retry = restic_may_pass(op->result.rc);
    r->on_status(r->ctx, &status);
}

/* Callbacks may append and cancel operations, but only this function removes them. */
static void collect(void *ctx, uint64_t now_ms)
{
    struct repository *r = ctx;

    (void)now_ms;
    for (struct operation **link = &r->operations; *link != NULL;) {
        struct operation *op = *link;

        if (op->thread == NULL && !op->cancelled && !op->reported)
            report(r, op);
        if (op->thread == NULL && op->cancelled)
            remove_operation(link);
        else
            link = &op->next;
    }
}

static void collect_soon(struct repository *r)
{
    loop_timer_set(r->loop, &r->timer, 0, collect, r);
}

static void cancel(struct operation *op)
{
    op->cancelled = true;
    job_cancel(op->thread);
    collect_soon(op->repository);
}

void repository_drop(struct repository *r)
{
    static const struct repository_result dropped = {
        .rc = -ERR_UNAVAILABLE,
        .error = { .code = ERR_UNAVAILABLE, .message = "the leader has changed; try again" },
    };

    for (struct operation *op = r->operations; op != NULL; op = op->next) {
        if (op->cancelled)
            continue;
        cancel(op);
        if (op->job == NULL)
            op->done(op->ctx, &dropped);
    }
}

void repository_free(struct repository *r)
{
    if (r == NULL)
        return;
    repository_drop(r);
    while (r->operations != NULL)
        remove_operation(&r->operations);
    loop_timer_cancel(r->loop, &r->timer);
    free(r->cache);
    free(r);
}

static struct operation *operation_new(const Skep__BackupAccess *access,
                                       int (*run)(struct operation *op), repository_done_fn *done,
                                       void *ctx)
{
    struct operation *op = xcalloc(1, sizeof(*op));

    op->access = (Skep__BackupAccess *)message_clone_arena(&op->arena, &access->base);
    op->result.access = op->access;
    skep__backup_job_status__init(&op->status);
    op->run = run;
    op->done = done;
    op->ctx = ctx;
    return op;
}

static void run_thread(void *ctx, struct job *thread)
{
    struct operation *op = ctx;

    op->cancel_fd = job_cancel_fd(thread);
    op->result.rc = op->run(op);
}

static void on_ended(void *ctx)
{
    struct operation *op = ctx;

    op->thread = NULL;
    collect_soon(op->repository);
}

static bool has_room(const struct repository *r, const struct operation *call)
{
    size_t count = 0;

    for (const struct operation *op = r->operations; op != NULL; op = op->next) {
        if (op->job != NULL || op->thread == NULL)
            continue;
        /* Two `restic init` at once would leave a key that fits no data. */
        if (op->run == operation_open && call->run == operation_open)
            return false;
        count++;
    }
    return count < CALLS_MAX;
}

static void start(struct repository *r, struct operation *op)
{
    op->repository = r;
    if (op->job != NULL || has_room(r, op))
        op->thread = job_launch(r->loop, run_thread, on_ended, op, NULL);
    if (op->thread == NULL) {
        op->result.rc = err_set(&op->result.error, ERR_BUSY,
                                "other commands are using the repository; try again");
        collect_soon(r);
    }
    LL_APPEND(r->operations, op);
}

static bool runs_job(const struct operation *op, const Skep__BackupJob *job)
{
    return op->job != NULL && !op->cancelled && strcmp(op->job->id, job->id) == 0;
}

static void provide_job(struct repository *r, const struct store *store, const Skep__BackupJob *job)
{
    for (const struct operation *op = r->operations; op != NULL; op = op->next) {
        if (runs_job(op, job))
            return;
    }
    CLEANUP_ARENA struct arena a = { 0 };
    struct operation *op = operation_new(job->access, operation_do_job, NULL, NULL);
    Skep__BackupJob *whole = (Skep__BackupJob *)message_clone_arena(&a, &job->base);

    recovery_prepare_job(&a, store, whole);
    op->job = (Skep__BackupJob *)message_clone_arena(&op->arena, &whole->base);
    op->cache = r->cache;
    if (job->step->action == SKEP__BACKUP_STEP__ACTION__UPLOAD)
        operation_take_state(op, store);
    start(r, op);
}

void repository_set_jobs(struct repository *r, const struct store *store,
                         Skep__BackupJob *const *jobs, size_t count)
{
    for (struct operation *op = r->operations; op != NULL; op = op->next) {
        bool wanted = op->job == NULL;

        for (size_t i = 0; i < count && !wanted; i++)
            wanted = runs_job(op, jobs[i]);
        if (!wanted && !op->cancelled)
            cancel(op);
    }
    for (size_t i = 0; i < count; i++)
        provide_job(r, store, jobs[i]);
}

static int list(struct operation *op)
{
    return operation_list(op, false);
}

void repository_list(struct repository *r, const Skep__BackupAccess *access,
                     repository_done_fn *done, void *ctx)
{
    start(r, operation_new(access, list, done, ctx));
}

void repository_read_state(struct repository *r, const Skep__BackupAccess *access,
                           const char *snapshot_id, repository_done_fn *done, void *ctx)
{
    struct operation *op = operation_new(access, operation_read_state, done, ctx);

    op->snapshot_id = arena_strdup(&op->arena, snapshot_id);
    start(r, op);
}

void repository_open(struct repository *r, const Skep__BackupAccess *access,
                     const struct repository_opening *o, repository_done_fn *done, void *ctx)
{
    struct operation *op = operation_new(access, operation_open, done, ctx);

    op->opening = *o;
    if (o->claim != NULL)
        op->opening.claim = (Skep__BackupClaim *)message_clone_arena(&op->arena, &o->claim->base);
    if (o->former_password != NULL)
        op->opening.former_password = arena_strdup(&op->arena, o->former_password);
    start(r, op);
}

void repository_remove(struct repository *r, const Skep__BackupJob *job,
                       const Skep__BackupRemoveRequest *request, repository_done_fn *done,
                       void *ctx)
{
    struct operation *op = operation_new(job->access, operation_remove, done, ctx);

    op->removal_job = (Skep__BackupJob *)message_clone_arena(&op->arena, &job->base);
    op->removal = (Skep__BackupRemoveRequest *)message_clone_arena(&op->arena, &request->base);
    start(r, op);
}
