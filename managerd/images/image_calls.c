/* Answers agents that look for a node which has an image, and operators who look for newer ones. */
#include "common/model/image_name.h"
#include "common/text.h"
#include "managerd/access/rights.h"
#include "managerd/images/part.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/streams/core/logs/broker.h"
#include "managerd/streams/part.h"
#include "managerd/volumes/core/mover.h"
#include "managerd/volumes/part.h"

enum { REUSE_S = 15 * 60, WANTED_MS = 10 * 1000, LOOK_MS = 60 * 1000, RETRY_MS = 2000 };

void image_source_call(struct incoming *in)
{
    struct calls *calls = calls_of(in);
    const Skep__ImageSourceRequest *req = (const Skep__ImageSourceRequest *)in->request;
    const struct core_env env = replica_env(calls->replica);
    const struct image_sources_call c = {
        .env = &env,
        .node_id = in->caller.node_id,
        .arena = &in->arena,
        .for_volume =
            mover_wants_image(replica_mover(calls->replica), in->caller.node_id, req->image),
    };
    Skep__ImageGrant order = SKEP__IMAGE_GRANT__INIT;
    Skep__ImageSourceResponse answer;
    struct err e = { 0 };
    int rc = image_sources_ask(&images_of(calls)->image_sources, &c, req, &answer, &e);

    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    order.grant = answer.grant;
    order.image = req->image;
    order.takes_outline = req->takes_outline;
    if (order.grant != NULL && !log_broker_grant(streams_of(calls)->logs, &order)) {
        /* The source has not found this leader yet. A registry is quicker than waiting for it. */
        answer.grant = NULL;
        answer.wait = image_name_is_cluster(req->image);
    } else if (order.grant != NULL) {
        streams_of(calls)->logs_due_ms = 0;
    }
    incoming_reply(in, &answer.base);
}

void image_outdated_call(struct incoming *in)
{
    struct images_state *t = images_of(calls_of(in));
    const struct core_env core = replica_env(calls_of(in)->replica);
    const struct control_env env = { .core = &core, .arena = &in->arena };
    Skep__ImageOutdatedResponse answer = SKEP__IMAGE_OUTDATED_RESPONSE__INIT;
    const bool refresh = ((const Skep__ImageOutdatedRequest *)in->request)->refresh;
    struct err e = { 0 };

    if (refresh && rights_has_share(in)) {
        incoming_fail(in, err_set(&e, ERR_PERMISSION, "only an admin may use --refresh"), &e);
        return;
    }
    t->since_ns = MAX(t->since_ns, core.wall_ns - REUSE_S * TEXT_NS_PER_S);
    if (refresh || t->since_ns > core.wall_ns) /* the clock may have gone back */
        t->since_ns = core.wall_ns;
    t->wanted_ms = core.now_ms + WANTED_MS;
    t->due_ms = 0;
    EACH_OBJECT (Skep__Service, v, core.store, SKEP__KIND__KIND_SERVICE)
        LIST_ADD(env.arena, answer.n_services, answer.services,
                 outdated_status(&env, v, t->since_ns));
    rights_reply(in, &answer.base);
}

static void ask(void *ctx, struct job *job)
{
    struct images_state *t = ctx;

    tag_client_ask(&t->arena, &t->question, job_cancel_fd(job));
}

static void on_answer(void *ctx)
{
    ((struct images_state *)ctx)->job = NULL;
}

/* An answer that was not stored is proposed again, so the registry is not asked twice. */
static void on_stored(void *ctx, int rc, const struct err *)
{
    struct images_state *t = ctx;

    t->proposing = false;
    t->question.check = rc == 0 ? NULL : t->question.check;
    t->due_ms = rc == 0 ? 0 : t->due_ms;
}

void image_calls_run(struct calls *calls)
{
    struct images_state *t = images_of(calls);

    if (t->job != NULL || t->proposing || loop_now_ms(calls->loop) < t->due_ms)
        return;
    if (!replica_leading(calls->replica) ||
        level_of_cluster(replica_store(calls->replica)) < LEVEL_8) {
        t->question.check = NULL; /* the next leader may get a newer answer */
        return;
    }
    CLEANUP_ARENA struct arena scratch = { 0 };
    const struct core_env core = replica_env(calls->replica);
    const struct control_env env = { .core = &core,
                                     .arena = t->question.check != NULL ? &scratch : &t->arena };

    if (t->question.check != NULL) {
        struct store_tx *tx = store_tx_new();

        t->due_ms = core.now_ms + RETRY_MS;
        t->proposing = outdated_store(&env, t->question.check, tx);
        if (t->proposing)
            replica_propose(calls->replica, tx, NULL, on_stored, t);
        store_tx_free(tx);
        return;
    }
    arena_deinit(&t->arena);
    if (outdated_next(&env, core.now_ms < t->wanted_ms ? t->since_ns : 0, &t->question))
        t->job = job_launch(calls->loop, ask, on_answer, t, NULL);
    if (t->job == NULL) { /* otherwise the question belongs to the job's thread */
        t->question.check = NULL;
        t->due_ms = core.now_ms + LOOK_MS;
    }
}
