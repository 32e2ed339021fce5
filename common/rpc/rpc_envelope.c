/* Checks the envelope of a request, and builds those of refusals. */
#include <string.h>

#include "common/assert.h"
#include "common/rpc/rpc_conn.h"

int rpc_check_request(const Skep__Request *req, const struct id *own, struct err *e)
{
    if (req->method == SKEP__METHOD__METHOD_NONE)
        return err_set(e, ERR_INVALID, "method: missing");
    if (req->deadline_ms == 0)
        return err_set(e, ERR_INVALID, "deadline_ms: missing");
    if (req->request_id.len != 0 && req->request_id.len != 16)
        return err_set(e, ERR_INVALID, "request_id: not 16 bytes");
    if (req->cluster_id[0] != '\0' && own->s[0] != '\0' && strcmp(req->cluster_id, own->s) != 0)
        return err_set(e, ERR_INVALID, "cluster_id: this is another cluster");
    return 0;
}

void rpc_reply_error(struct rpc_call *call, int code, const char *message)
{
    Skep__Response r = SKEP__RESPONSE__INIT;

    ASSERT(code != 0);
    r.code = (uint32_t)(code < 0 ? -code : code);
    r.message = (char *)(message != NULL ? message : err_str(code)); /* only packed */
    rpc_reply_raw(call, &r);
}

void rpc_reply_not_leader(struct rpc_call *call, const char *leader_address)
{
    Skep__Response r = SKEP__RESPONSE__INIT;

    r.code = ERR_NOT_LEADER;
    r.message = (char *)err_str(ERR_NOT_LEADER); /* only packed */
    r.leader_address = (char *)(leader_address != NULL ? leader_address : "");
    rpc_reply_raw(call, &r);
}
