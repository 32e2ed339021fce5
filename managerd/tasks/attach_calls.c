/* Handles agents' calls about containers that users run with `docker run` in attachable networks.
 * The leader keeps a task for each, so that it gets addresses and a name. */
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/part.h"

static struct dispatcher_call call_of(struct incoming *in, struct core_env *env)
{
    *env = replica_env(calls_of(in)->replica);
    return (struct dispatcher_call){ .env = env,
                                     .node_id = in->caller.node_id,
                                     .address = in->caller.address,
                                     .arena = &in->arena };
}

void attachable_call(struct incoming *in)
{
    Skep__AttachableResponse answer;
    struct core_env env;
    struct dispatcher_call c = call_of(in, &env);
    struct err e = { 0 };
    int rc = dispatcher_attachable(&c, (const Skep__AttachableRequest *)in->request, &answer, &e);

    if (rc < 0)
        incoming_fail(in, rc, &e);
    else
        incoming_reply(in, &answer.base);
}

static void answer_attach(struct incoming *in)
{
    Skep__AttachResponse answer;
    struct core_env env;
    struct dispatcher_call c = call_of(in, &env);

    dispatcher_attached(&c, (const Skep__AttachRequest *)in->request, &answer);
    incoming_reply(in, &answer.base);
}

static void on_attached(void *ctx, int rc, const struct err *e)
{
    if (rc < 0)
        incoming_fail(ctx, rc, e);
    else
        answer_attach(ctx);
}

void attach_call(struct incoming *in)
{
    struct store_tx *tx = store_tx_new();
    struct core_env env;
    struct dispatcher_call c = call_of(in, &env);
    struct err e = { 0 };
    int rc = dispatcher_attach(replica_dispatcher(calls_of(in)->replica), &c,
                               (const Skep__AttachRequest *)in->request, tx, &e);

    if (rc < 0)
        incoming_fail(in, rc, &e);
    else if (store_tx_action_count(tx) == 0)
        answer_attach(in);
    else
        replica_propose(calls_of(in)->replica, tx, NULL, on_attached, in);
    store_tx_free(tx);
}
