#include "managerd/consensus/incoming.h"

#include "common/assert.h"
#include "common/log.h"
#include "common/message.h"

enum { REFUSAL_LINE_MS = 1000 };

const char *caller_name(const struct caller *c)
{
    if (c->user.name[0] != '\0')
        return c->user.name;
    return c->account[0] != '\0' ? c->account : c->node_id;
}

void call_fail(struct rpc_call *call, int rc, const struct err *e)
{
    Skep__Response response = SKEP__RESPONSE__INIT;

    ASSERT(rc < 0);
    response.code = (uint32_t)-rc;
    response.message = (char *)err_message(e, rc); /* only packed */
    response.reason = e != NULL ? e->reason : REASON(NONE);
    rpc_reply_raw(call, &response);
}

void incoming_free(struct incoming *in)
{
    if (in == NULL)
        return;
    message_free(in->request);
    arena_deinit(&in->arena);
    free(in);
}

static void tell_result(struct incoming *in, int rc)
{
    if (in->call != NULL && in->on_answer != NULL)
        in->on_answer(in->answer_ctx, in, rc);
}

void incoming_reply(struct incoming *in, const ProtobufCMessage *answer)
{
    tell_result(in, 0);
    if (in->call != NULL)
        rpc_reply(in->call, answer);
    incoming_free(in);
}

void incoming_fail(struct incoming *in, int rc, const struct err *e)
{
    tell_result(in, rc);
    if (in->call != NULL)
        call_fail(in->call, rc, e);
    else
        log_error("call.failed", "error=\"%s\"", err_message(e, rc));
    incoming_free(in);
}

bool refusal_may_log(uint64_t *logged_ms, uint64_t now_ms)
{
    if (*logged_ms != 0 && now_ms - *logged_ms < REFUSAL_LINE_MS)
        return false;
    *logged_ms = now_ms;
    return true;
}
