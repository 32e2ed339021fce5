/* Makes and serves unary calls over nng's byte streams: `tls+tcp://` with mutual TLS between hosts
 * (common/tls/tls.h), `ipc://` for the local socket. One envelope (proto/rpc.proto), many calls at
 * once on one connection, a deadline on every call, size limits before any parsing, the verified
 * peer handed over with every request. A call is executed at most once: nothing is ever sent again
 * (why not nng's REQ/REP sockets: common/rpc/rpc_conn.h).
 *
 * Connections follow their tls_context. Within seconds after its certificate or its roots changed,
 * a client goes on over a new connection, and calls in flight end over the old one. A peer whose
 * certificate is no longer trusted is cut at either end, and so is a removed node; calls in flight
 * fail with -ERR_UNAVAILABLE then, as after any cut. A removed node that connects again gets
 * -ERR_UNAUTHENTICATED and TLS_REMOVED_FORMAT for every call, until it is cut again.
 *
 * Threads: every function and callback here belongs to the loop thread; nng's threads only post to
 * the inbox that the rpc object owns. */
#ifndef SKEP_COMMON_RPC_RPC_H
#define SKEP_COMMON_RPC_RPC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/id.h"
#include "common/loop.h"
#include "common/mem.h"
#include "common/tls/tls.h"
#include "proto/rpc.pb-c.h"

enum {
    RPC_MESSAGE_BYTES_MAX = 4 << 20, /* a whole request or response */
    RPC_SERVER_SLOTS = 81920,        /* calls that one listener holds open (blocking queries) */
    RPC_CLIENT_CALLS_MAX = 1024,     /* calls that one peer object keeps in flight */
    RPC_DEADLINE_MS_MAX = 10 * 60 * 1000,
    RPC_CONNECTIONS_MAX = 24576, /* of one listener */
    RPC_HANDSHAKES_MAX = 512,    /* of these, not yet through the handshake */
    RPC_LINKS_PER_NODE = 64,     /* of these, with the certificate of one worker */
    /* Memory for all connections with one worker's certificate, in messages of maximum size. Counts
     * partly received requests, unanswered requests and unread answers. */
    RPC_MESSAGES_PER_NODE = 4,
    RPC_STRANGERS_MAX = 512, /* of a listener for those without a certificate (enrolment) … */
    RPC_STRANGERS_PER_SOURCE = 64, /* … from one address … */
    RPC_STRANGER_MS_MAX = 30000,   /* … each for this long */
    RPC_CONNECT_MS_MAX = 5000,
    RPC_BACKOFF_MS_MIN = 50, /* between attempts to connect; doubles, with jitter */
    RPC_BACKOFF_MS_MAX = 1000,
};

struct rpc; /* one per process: the bridge between nng and a loop */

struct rpc *rpc_new(struct loop *l, struct err *e);
/* After every server and client of it was freed; not from a callback. */
void rpc_free(struct rpc *rpc);

/* ---- serving ---- */

struct rpc_server;
struct rpc_call; /* one request that waits for its answer */

/* The peer as proved by its certificate; for the ipc socket `local` is set. */
struct rpc_peer {
    bool local;
    struct tls_identity
        identity;         /* node id, cluster id, role; zero when no certificate was asked */
    char address[64];     /* remote ip:port, "" for ipc */
    struct tls_user user; /* has a name if the certificate is a user's; identity is then zero */
    char account[33];     /* for ipc: the account that logged in, even if it used sudo */
};

/* Called for every well-formed request. The handler must call one of the rpc_reply functions
 * exactly once, now or later. peer and req are borrowed until then. */
typedef void rpc_handler_fn(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                            const Skep__Request *req);

/* A connection that did not get through the handshake, or was cut for what it sent; for a log line
 * that the caller limits in rate. address: ip:port, "" for ipc. */
typedef void rpc_refused_fn(void *ctx, const char *address, const struct err *why);

struct rpc_listen_options {
    const char *url;           /* "tls+tcp://0.0.0.0:2377" or "ipc:///run/skep/control.sock" */
    struct tls_context *tls;   /* NULL for ipc; may be updated later (certificate renewal) */
    size_t message_bytes_max;  /* 0 = RPC_MESSAGE_BYTES_MAX */
    uint32_t slot_count;       /* 0 = RPC_SERVER_SLOTS; beyond it calls are answered ERR_BUSY */
    uint32_t connection_count; /* 0 = RPC_CONNECTIONS_MAX; then the heaviest owner loses one */
    uint32_t handshake_ms_max; /* 0 = TLS_HANDSHAKE_MS_MAX */
    rpc_handler_fn *handler;
    rpc_refused_fn *refused; /* NULL = nobody wants to know */
    /* Is asked again and again about each connected user. The connections of one that it rejects
     * are closed. NULL rejects all. */
    bool (*user_valid)(void *ctx, const struct tls_user *user);
    void *ctx; /* of all three */
};
/* Returns NULL with e naming the address (in use, permission). */
struct rpc_server *rpc_listen(struct rpc *rpc, const struct rpc_listen_options *o, struct err *e);
/* Refuses new calls, drops the unanswered ones and closes. Their rpc_call pointers are dead. */
void rpc_server_free(struct rpc_server *s);
/* The TCP port that is listened on (the url may say 0); 0 for ipc. */
uint16_t rpc_server_port(const struct rpc_server *s);

struct rpc_server_stats {
    uint32_t connection_count, handshake_count, call_count; /* now */
    uint64_t accepted, refused, requests, malformed;        /* since the start */
    uint64_t over_share; /* messages above RPC_MESSAGES_PER_NODE */
};
void rpc_server_stats(const struct rpc_server *s, struct rpc_server_stats *ret);

/* body may be NULL for an empty answer; it is packed before return and stays the caller's. */
void rpc_reply(struct rpc_call *call, const ProtobufCMessage *body);
/* An empty answer that its caller does not wait for: like TCP's delayed acknowledgements, several
 * travel together. */
void rpc_acknowledge(struct rpc_call *call);
void rpc_reply_error(struct rpc_call *call, int code, const char *message);
/* Answers with ERR_NOT_LEADER and the leader's address. */
void rpc_reply_not_leader(struct rpc_call *call, const char *leader_address);
/* Answers with a response that another manager gave (forwarding). */
void rpc_reply_raw(struct rpc_call *call, const Skep__Response *response);
/* Returns false when the caller is gone or gave up. The handler must still answer the call. */
bool rpc_call_awaited(const struct rpc_call *call);
/* Loop time by which the caller wants the answer. */
uint64_t rpc_call_deadline_ms(const struct rpc_call *call);

/* ---- calling ---- */

/* A client of one remote address. Connects when there is a call, keeps the connection, and connects
 * again, at most every RPC_BACKOFF_MS_MIN to _MAX; calls that start in between fail at once with
 * the last reason. */
struct rpc_client;

struct rpc_client_options {
    const char *url;         /* "tls+tcp://10.77.0.11:2377" or "ipc://…" */
    struct tls_context *tls; /* NULL for ipc */
    /* The role and node id that the server's certificate must have; all optional. A mismatch fails
     * the calls with
     * -ERR_UNAUTHENTICATED. */
    enum tls_role server_role;
    const char *server_node_id; /* NULL or "" = any */
    /* Optional: the server closed a connection that stood. Called before its calls fail; must not
     * free the client. */
    void (*closed)(void *ctx);
    void *ctx;
};
struct rpc_client *rpc_client_new(struct rpc *rpc, const struct rpc_client_options *o,
                                  struct err *e);
/* Calls in flight complete with -ERR_CANCELED before this returns. */
void rpc_client_free(struct rpc_client *c);
/* True while the handshake is behind and the connection stands. */
bool rpc_client_connected(const struct rpc_client *c);

/* Exactly one callback per successful rpc_call_start(), never from inside it. rc: 0 or -ERR_*: the
 * transport's (TIMEOUT, UNAVAILABLE, UNAUTHENTICATED, …), with a message that names the address and
 * the reason, or the server's code with its message in e. response is borrowed for the callback and
 * NULL when the transport failed; response->body holds the answer. After UNAVAILABLE or TIMEOUT the
 * call may or may not have been executed. The callback may free the client. */
typedef void rpc_done_fn(void *ctx, int rc, const Skep__Response *response, const struct err *e);

struct rpc_request {
    Skep__Method method;
    const ProtobufCMessage *body; /* packed before return; may be NULL */
    uint32_t deadline_ms;
    const Skep__Caller *on_behalf_of;    /* forwarding, or a local caller's user */
    const uint8_t *request_id;           /* 16 bytes or NULL */
    const ProtobufCBinaryData *raw_body; /* instead of body: already packed (forwarding) */
    const char *address;                 /* NULL, or where the caller is reached */
    const Skep__Origin *origin;          /* NULL, or who asks for a mutation */
    uint32_t client_level;               /* the feature level of an operator's client, or 0 */
};
int rpc_call_start(struct rpc_client *c, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
                   struct err *e) MUST_CHECK;

/* Decodes an answer's or a request's body into a new message, which is one block of memory: free it
 * with message_free() (common/message.h). Refuses malformed bytes, nesting, invalid UTF-8 and
 * embedded NULs with -ERR_PROTO. */
int rpc_decode(const ProtobufCBinaryData *body, const ProtobufCMessageDescriptor *type,
               ProtobufCMessage **ret_message, struct err *e) MUST_CHECK;

#endif
