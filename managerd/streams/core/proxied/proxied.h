/* Carries the exchanges of one manager: HTTP calls on their way from an operator to the engine of a
 * node (proto/exchange.proto). Every exchange has two directions, each with a window of bytes that
 * wait for their reader; a write is answered when the window has room again. So a slow reader holds
 * up only its own writer.
 *
 * An end is alive as long as it attends: an operator's process under an id that it chose, an agent
 * under that of its node. When it stops, all its exchanges end, and the other end learns why.
 *
 * Pure: calls that wait are opaque pointers, and come back with their answers by
 * exchanges_next_call(). */
#ifndef SKEP_MANAGERD_STREAMS_CORE_PROXIED_PROXIED_H
#define SKEP_MANAGERD_STREAMS_CORE_PROXIED_PROXIED_H

#include "common/arena.h"
#include "common/id.h"
#include "managerd/model/core.h"
#include "managerd/model/stream_target.h"
#include "proto/exchange.pb-c.h"

enum {
    EXCHANGES_MAX = 1024,
    EXCHANGES_PER_NODE_MAX = 512,
    EXCHANGES_PER_USER_MAX = 256,
    EXCHANGE_BYTES_MAX = 64 << 20,        /* unread bytes in all exchanges together */
    EXCHANGE_WINDOW_BYTES_MAX = 1 << 20,  /* unread bytes per direction of one exchange */
    EXCHANGE_WINDOW_BYTES_MIN = 16 << 10, /* the smallest window, with many exchanges */
    EXCHANGE_WRITE_BYTES_MAX = 1 << 20,
    EXCHANGE_ACCEPT_MS_MAX = 6000, /* for the node's agent to accept an exchange */
    EXCHANGE_INVITE_MS = 500,      /* between invitations of an agent */
    EXCHANGE_OFFER_MS = 1000,      /* between offers of an exchange to its agent */
    EXCHANGE_WAIT_MS_MAX = 60 * 1000,
    EXCHANGE_AGENT_MS_MAX = 6000,       /* longest time an agent may go without attending */
    EXCHANGE_CLIENT_MS_MAX = 60 * 1000, /* the same for a client, which may be suspended */
    /* For a client's first read or write. It may have to connect before, which takes up to 10 s. */
    EXCHANGE_CLAIM_MS_MAX = 15 * 1000,
};

struct exchanges;
/* Creates an empty set of exchanges. gone(call) tells whether the call's connection has closed. */
struct exchanges *exchanges_new(bool (*gone)(void *call));
void exchanges_free(struct exchanges *x);

struct exchange_call {
    const struct core_env *env;
    const char *node_id; /* the caller's, from its certificate; "" for the local socket */
    bool operator;       /* the caller may use the operator's end */
    void *call;          /* returned by exchanges_next_call() */
    const char *user;    /* from a user's certificate; NULL for other callers */
};

/* Opens an exchange and returns its id; the call does not wait. */
int exchanges_open(struct exchanges *x, const struct exchange_call *c,
                   const Skep__ExchangeOpenRequest *req, const struct exchange_target *to,
                   struct id *ret_id, struct err *e) MUST_CHECK;
void exchanges_close(struct exchanges *x, const struct exchange_call *c,
                     const Skep__ExchangeCloseRequest *req);
/* Each of these takes over a call; on 0, x holds it until exchanges_next_call() returns it. */
int exchanges_attend(struct exchanges *x, const struct exchange_call *c,
                     const Skep__ExchangeAttendRequest *req, struct err *e) MUST_CHECK;
int exchanges_read(struct exchanges *x, const struct exchange_call *c,
                   const Skep__ExchangeReadRequest *req, struct err *e) MUST_CHECK;
int exchanges_write(struct exchanges *x, const struct exchange_call *c,
                    const Skep__ExchangeWriteRequest *req, struct err *e) MUST_CHECK;

struct exchange_due {
    void *call;
    int rc; /* < 0: the call fails with `why` */
    struct err why;
    const ProtobufCMessage *answer; /* points into the arena and the exchange: pack it at once */
};
/* Returns the next call to answer in *ret; false when none is due. */
bool exchanges_next_call(struct exchanges *x, const struct core_env *env, struct arena *a,
                         struct exchange_due *ret);
/* Returns the next node whose agent has to be invited to this manager; false when there is none. */
bool exchanges_next_invite(struct exchanges *x, const struct core_env *env, struct id *ret_node_id);
/* Ends the exchanges that wait for a node's agent, after inviting it has failed for good. */
void exchanges_refuse(struct exchanges *x, const char *node_id, const struct err *why);
/* Drops all exchanges and returns a waiting call, or NULL when none is left. For a manager that
 * stops taking part in the cluster. */
void *exchanges_take_call(struct exchanges *x);

struct exchange_stats {
    uint32_t count;
    uint64_t bytes;    /* waiting for their readers */
    uint64_t opened;   /* since the start */
    uint64_t refused;  /* because too many were open */
    uint64_t deserted; /* ended because one end was silent */
};
void exchanges_stats(const struct exchanges *x, struct exchange_stats *ret);

#endif
