/* Describes a request that has reached managerd, and answers it. A handler owns its request: it
 * answers at once, or keeps the request and answers later. Runs on the loop thread. */
#ifndef SKEP_MANAGERD_CONSENSUS_INCOMING_H
#define SKEP_MANAGERD_CONSENSUS_INCOMING_H

#include "common/arena.h"
#include "common/id.h"
#include "common/rpc/rpc.h"

/* The verified caller; for forwarded calls the original one. */
struct caller {
    bool local;
    bool manager;
    char node_id[ID_CHARS + 1]; /* "" for the local socket */
    int64_t issued_ns;          /* when its certificate was issued; 0: the call was forwarded */
    char address[64];           /* ip:port or "" */
    /* A caller with a user's name, or with read_only, has only those rights, even if it is local.
     */
    struct tls_user user;
    char account[100]; /* of a local caller: "alice@m1"; else "" */
};
/* Returns the authenticated name: of the user, or else of the account, or else the node's id. */
const char *caller_name(const struct caller *c);

/* A decoded request with its caller, for handlers that may answer later. */
struct incoming {
    void *owner; /* the part whose handler has the request, for callbacks that only get `in` */
    struct rpc_call *call; /* NULL: no client waits (answered already, or managerd's own options) */
    struct caller caller;
    Skep__Method method;
    ProtobufCMessage *request;      /* decoded; freed with the incoming */
    const ProtobufCBinaryData *raw; /* the encoded body; valid until the answer */
    /* A manager's address and version, sent with its Raft messages; "" for other callers. Valid as
     * long as raw. */
    const char *reached_at, *version;
    uint32_t level; /* at least LEVEL_1 */
    uint8_t request_id[16];
    bool has_request_id;
    char author[128];      /* as the client states it (Origin), made printable; may be "" */
    const char *commit;    /* as in Origin, and well formed; may be NULL */
    const char *backup_id; /* as in Origin; may be NULL */
    uint64_t batch;
    bool confirmed; /* as in Origin */
    /* What a call has got from external CAs (managerd/cluster/external_calls.h); NULL without them.
     */
    const struct external_certificate *certificate;
    ProtobufCMessage *update;
    /* For the audit log (managerd/access/audit_calls.h). The pointers may be NULL. */
    void (*on_answer)(void *ctx, struct incoming *in, int rc);
    void *answer_ctx;
    struct Skep__AuditRecord *audit;
    bool audit_attached;
    struct arena arena;
    struct incoming *next; /* while it waits to be redirected */
};
void incoming_free(struct incoming *in);
void incoming_reply(struct incoming *in, const ProtobufCMessage *answer); /* replies, frees in */
void incoming_fail(struct incoming *in, int rc, const struct err *e);     /* replies, frees in */
/* Replies to a call that has no incoming yet, or whose incoming must stay: rc and e's message. */
void call_fail(struct rpc_call *call, int rc, const struct err *e);

/* Allows one log line per second about refusals, which other hosts can cause as often as they like.
 * *logged_ms remembers the last line. */
bool refusal_may_log(uint64_t *logged_ms, uint64_t now_ms);

#endif
