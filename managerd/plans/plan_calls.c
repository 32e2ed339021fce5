/* Handles METHOD_PLAN. The loop thread only takes a snapshot of the store; a thread of its own
 * copies it and plays the changes, so that no plan delays heartbeats, or the signing of
 * certificates. Plans run one at a time, which bounds their memory to one copy of the store. */
#include <stdatomic.h>
#include <utlist.h>

#include "common/clock.h"
#include "common/linux/worker.h"
#include "common/message.h"
#include "common/random.h"
#include "managerd/access/audit_calls.h"
#include "managerd/access/rights.h"
#include "managerd/consensus/zone_file.h"
#include "managerd/host/no_leader.h"
#include "managerd/plans/core/dry_run.h"
#include "managerd/plans/part.h"

enum {
    PLANS_MAX = 16,
    PLAY_MS_MAX = 10 * 1000,
};

struct plan_job {
    struct calls *calls;
    struct incoming *in; /* NULL: answered, because this manager stops */
    struct dry_run_change *changes;
    size_t change_count;
    char **lost_nodes;
    size_t lost_count;
    bool results_only, lists_harms, omits_loss, fills_volumes, client_lacks_https;
    bool confirmed; /* the store has every change that was acknowledged before the call */
    struct plan_job *prev, *next;
    /* While it runs, only the plan's thread uses the following, and the changes. */
    struct store_snapshot *snapshot; /* NULL: it has not begun */
    _Atomic uint64_t until_ms;       /* the loop thread sets 0 to stop it */
    uint64_t play_until_ms;
    const Skep__Grants *grants;
    char level_reason[ERR_MESSAGE_BYTES_MAX / 2];
    struct arena arena;
    Skep__PlanResponse answer;
    int rc;
    struct err err;
};

static void job_free(struct plan_job *job)
{
    for (size_t i = 0; i < job->change_count; i++)
        message_free((ProtobufCMessage *)job->changes[i].request);
    store_snapshot_free(job->snapshot);
    arena_deinit(&job->arena);
    free(job);
}

static void job_fail(struct plan_job *job, int rc, const struct err *e)
{
    DL_DELETE(plans_of(job->calls)->plans, job);
    incoming_fail(job->in, rc, e);
    job_free(job);
}

/* ---- on the plan's thread ---- */

/* Validation may take until the caller gives up. Playing gets half of the time that is left then,
 * because an incomplete plan is of use only if it arrives. */
static bool must_stop(void *ctx, bool playing)
{
    struct plan_job *job = ctx;
    uint64_t now_ms = clock_now_ms(), until_ms = atomic_load(&job->until_ms);

    if (now_ms >= until_ms)
        return true;
    if (playing && job->play_until_ms == 0)
        job->play_until_ms = now_ms + MIN((until_ms - now_ms) / 2, (uint64_t)PLAY_MS_MAX);
    return playing && now_ms >= job->play_until_ms;
}

static void run_job(void *arg)
{
    struct plan_job *job = arg;
    const struct dry_run run = {
        .sandbox = { job->snapshot, clock_wall_ns(), random_u64(), must_stop, job, zone_file_load },
        .changes = job->changes,
        .change_count = job->change_count,
        .lost_nodes = job->lost_nodes,
        .lost_count = job->lost_count,
        .omits_loss = job->omits_loss,
        .fills_volumes = job->fills_volumes,
        .level_reason = job->level_reason,
        .lists_harms = job->lists_harms,
        .results_only = job->results_only,
        .client_lacks_https = job->client_lacks_https,
        .grants = job->grants,
    };

    job->rc = dry_run(&run, &job->arena, &job->answer, &job->err);
}

/* ---- taking turns ---- */

static void start_next(struct calls *calls);

/* The command that rehearses ends at its first refusal, so no real change would record it. */
static void record_refusal(const struct plan_job *job)
{
    for (size_t i = 0; i < job->answer.n_results; i++) {
        if (job->answer.results[i]->code == ERR_PERMISSION) {
            audit_refuse_change(job->in, job->changes[i].method->method, job->changes[i].request);
            return;
        }
    }
}

static void on_done(void *ctx, void *arg)
{
    struct calls *calls = ctx;
    struct plan_job *job = arg;

    DL_DELETE(plans_of(calls)->plans, job);
    if (job->in != NULL && job->rc == 0 && ((const Skep__PlanRequest *)job->in->request)->rehearsal)
        record_refusal(job);
    if (job->in != NULL && job->rc < 0)
        incoming_fail(job->in, job->rc, &job->err);
    else if (job->in != NULL)
        incoming_reply(job->in, &job->answer.base);
    job_free(job);
    start_next(calls);
}

static int start(struct plan_job *job, struct err *e)
{
    struct calls *calls = job->calls;
    struct level_member members[RAFT_MEMBERS_MAX];
    uint64_t now_ms = loop_now_ms(calls->loop), deadline_ms = rpc_call_deadline_ms(job->in->call);
    const struct store *s = replica_store(calls->replica);
    struct access who;
    int rc = calls_check_rights(job->in, &who, e);

    if (rc < 0)
        return rc;
    if (who.grants != NULL)
        job->grants = (Skep__Grants *)message_clone_arena(&job->arena, &who.grants->base);
    if (now_ms >= deadline_ms)
        return err_set(e, ERR_BUSY, "the leader is busy with other plans; try again");
    atomic_store(&job->until_ms, clock_now_ms() + (deadline_ms - now_ms));
    level_explain(s, members, replica_levels(calls->replica, members), job->level_reason,
                  sizeof(job->level_reason));
    job->client_lacks_https = job->in->level < LEVEL_5;
    job->snapshot = store_snapshot_take(s);
    if (worker_submit(plans_of(calls)->plan_worker, run_job, on_done, calls, job) < 0)
        return err_set(e, ERR_BUSY, "the leader is busy with other plans; try again");
    return 0;
}

static void start_next(struct calls *calls)
{
    while (plans_of(calls)->plans != NULL && plans_of(calls)->plans->confirmed &&
           plans_of(calls)->plans->snapshot == NULL) {
        struct plan_job *job = plans_of(calls)->plans;
        struct err e = { 0 };
        int rc = start(job, &e);

        if (rc < 0)
            job_fail(job, rc, &e);
    }
}

static void on_read_ready(void *ctx, int rc, uint64_t index)
{
    struct plan_job *job = ctx;
    struct calls *calls = job->calls;
    struct err e = { 0 };

    (void)index; /* the store has applied at least this entry */
    job->confirmed = true;
    if (job->in == NULL) {
        job_free(job);
        return;
    }
    if (rc < 0) {
        calls_explain_no_leader(calls, &e);
        job_fail(job, rc, &e);
    }
    start_next(calls);
}

/* ---- the call ---- */

static int decode_change(struct plan_job *job, const Skep__PlanChange *change, struct err *e)
{
    const struct method *row = calls_method(job->calls, change->method);
    const struct control_method *method = row != NULL ? &row->control : NULL;
    ProtobufCMessage *request = NULL;

    if (method == NULL || !dry_run_allows(method))
        return err_set(e, ERR_INVALID, "method %d is not a change that can be planned",
                       (int)change->method);
    if (change->new_id[0] != '\0' && !id_valid(change->new_id))
        return err_set(e, ERR_INVALID, "new_id: not an id");
    int rc = rpc_decode(&change->body, method->request, &request, e);

    if (rc == 0)
        job->changes[job->change_count++] =
            (struct dry_run_change){ method, request, arena_strdup(&job->arena, change->new_id) };
    return rc;
}

static int decode(struct plan_job *job, struct err *e)
{
    const Skep__PlanRequest *req = (const Skep__PlanRequest *)job->in->request;

    if (req->n_changes > DRY_RUN_CHANGES_MAX)
        return err_set(e, ERR_TOO_BIG, "%zu changes are too many for one plan; the limit is %d",
                       req->n_changes, DRY_RUN_CHANGES_MAX);
    job->lists_harms = req->lists_harms;
    job->results_only = req->results_only;
    job->omits_loss = req->omits_loss;
    job->fills_volumes = req->fills_volumes;
    job->lost_nodes = arena_array(&job->arena, req->n_lost_nodes + 1, sizeof(char *));
    for (size_t i = 0; i < req->n_lost_nodes; i++) {
        if (!id_valid(req->lost_nodes[i]))
            return err_set(e, ERR_INVALID, "lost_nodes[%zu]: not an id", i);
        job->lost_nodes[job->lost_count++] = arena_strdup(&job->arena, req->lost_nodes[i]);
    }
    job->changes = arena_array(&job->arena, req->n_changes + 1, sizeof(*job->changes));
    for (size_t i = 0; i < req->n_changes; i++) {
        int rc = decode_change(job, req->changes[i], e);

        if (rc < 0)
            return err_wrap(e, rc, "changes[%zu]", i);
    }
    return 0;
}

void plan_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    struct plan_job *job = xcalloc(1, sizeof(*job)), *other;
    struct err e = { 0 };
    int count;

    job->calls = calls;
    job->in = in;
    DL_COUNT(plans_of(calls)->plans, other, count);
    DL_APPEND(plans_of(calls)->plans, job);
    int rc = count < PLANS_MAX
                 ? decode(job, &e)
                 : err_set(&e, ERR_BUSY, "%d plans are waiting already; try again", PLANS_MAX);

    if (rc < 0)
        job_fail(job, rc, &e);
    else
        raft_node_read(replica_raft(calls->replica), on_read_ready, job);
}

void plan_calls_drop(struct calls *calls)
{
    const struct err e = { .code = ERR_UNAVAILABLE,
                           .message = "this manager is leaving or stopping" };
    struct plan_job *job, *next;

    DL_FOREACH_SAFE(plans_of(calls)->plans, job, next)
    {
        if (job->in != NULL)
            incoming_fail(TAKE_PTR(job->in), -ERR_UNAVAILABLE, &e);
        atomic_store(&job->until_ms, 0);
        if (job->snapshot != NULL)
            continue; /* on_done() frees it */
        DL_DELETE(plans_of(calls)->plans, job);
        if (job->confirmed) /* else on_read_ready() frees it */
            job_free(job);
    }
}

void plan_calls_free(struct calls *calls)
{
    if (plans_of(calls)->plans != NULL) /* its thread has ended, and on_done() will not be called */
        job_free(TAKE_PTR(plans_of(calls)->plans));
}
