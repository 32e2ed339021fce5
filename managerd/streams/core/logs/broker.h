/* Tracks which agents send which tasks' logs, or which requests of their proxies, to which reader.
 * Lives in the leader's memory only; a reader whose leader is gone opens again. Pure: calls that
 * wait are opaque pointers.
 *
 * Bounded everywhere: subscriptions, bytes waiting per subscription (agents are asked to pause, and
 * keep a batch that is refused), and a subscription that nobody reads or renews ends by itself.
 * swarmkit manager/logbroker. */
#ifndef SKEP_MANAGERD_STREAMS_CORE_LOGS_BROKER_H
#define SKEP_MANAGERD_STREAMS_CORE_LOGS_BROKER_H

#include "common/arena.h"
#include "managerd/model/core.h"
#include "managerd/streams/core/logs/selection.h"
#include "proto/control.pb-c.h"
#include "proto/dispatcher.pb-c.h"

enum {
    LOGS_SUBSCRIPTIONS_MAX = 256,
    LOGS_NODE_SHARE_MAX = 128,      /* tasks of one node that a viewer or deployer reads at once */
    LOGS_QUEUE_BYTES_MAX = 1 << 20, /* above: agents pause */
    LOGS_QUEUE_BYTES_HARD_MAX = 4 << 20, /* above: batches are refused */
    LOGS_ANSWER_BYTES_MAX = 1 << 20,
    LOGS_ENTRY_BYTES_MAX =
        1 << 20, /* per line; a longer one would not fit into an answer and is dropped */
    LOGS_IDLE_MS_MAX = 30000, /* without a read: closed */
    LOGS_PAUSE_MS = 100,
    LOGS_PAST_PAUSE_MS = 5,   /* a reader of past lines empties the queue about so fast */
    LOGS_PAUSE_MS_MAX = 1000, /* after the reader has been away for some seconds */
    LOGS_LISTENERS_MAX = 20000,
    LOGS_TIMEOUTS_MS = 2000,     /* how late a call without news may be answered */
    LOGS_REASON_BYTES_MAX = 512, /* of a node's reason for an incomplete log; the rest is cut */
    LOGS_INVITES_MAX = 16,       /* managers waiting for one agent: all that may exist */
    LOGS_ADDRESS_BYTES_MAX = 280,
    LOGS_GRANTS_MAX = 64, /* of images, waiting for one agent */
};

struct log_broker;
struct log_broker *log_broker_new(void);
void log_broker_free(struct log_broker *b);

/* ---- readers ---- */

int log_broker_open(struct log_broker *b, const struct core_env *env,
                    const Skep__LogsOpenRequest *req, struct id *ret_id, struct err *e) MUST_CHECK;
/* Refuses a viewer or deployer who has no room for another subscription. */
int log_broker_check_share(struct log_broker *b, const char *user, struct err *e) MUST_CHECK;
/* Names the user who has just opened a subscription. With has_share, LOGS_NODE_SHARE_MAX applies.
 */
void log_broker_set_reader(struct log_broker *b, const char *id, const char *user, bool has_share);
bool log_broker_has_reader(const struct log_broker *b, const char *id, const char *user);
/* A scope is a number other than 0 that stands for the services whose requests a reader follows.
 * Another scope ends the subscription, so that its reader opens one for the present services. */
void log_broker_set_scope(struct log_broker *b, const char *id, uint64_t scope);
bool log_broker_has_scope(const struct log_broker *b, const char *id);
/* A call of a reader or an agent. */
struct log_call {
    const struct core_env *env;
    const char *node_id; /* agents: from the verified certificate */
    struct arena *arena; /* where answers are built */
    void *call;          /* what is given back when a waiting call is due */
    uint64_t until_ms;
};
enum { LOGS_PARKED = 1 };

/* 0: *ret is the answer. LOGS_PARKED: the call waits; an older one of the same subscription is
 * given back. */
int log_broker_read(struct log_broker *b, const struct log_call *c, const char *id,
                    Skep__LogsReadResponse *ret, struct err *e) MUST_CHECK;
/* Keeps a subscription open without taking lines. */
int log_broker_renew(struct log_broker *b, const struct core_env *env, const char *id,
                     struct err *e) MUST_CHECK;

/* ---- agents ---- */

/* Works like log_broker_read(), for the subscriptions that concern a node. */
int log_broker_listen(struct log_broker *b, const struct log_call *c, uint64_t since,
                      Skep__LogSubscriptionsResponse *ret, struct err *e) MUST_CHECK;
/* Makes the agent's next answer name a manager at which exchanges wait for its node
 * (managerd/streams/core/proxied). -ERR_NOT_FOUND if the agent has never called this leader. */
int log_broker_invite(struct log_broker *b, const char *node_id, const char *address,
                      struct err *e) MUST_CHECK;
/* Makes the next answer to the grant's source carry a copy of it. Returns false if that agent has
 * never called this leader, or has too many grants waiting. */
bool log_broker_grant(struct log_broker *b, const Skep__ImageGrant *grant);
/* Takes a batch of lines, or none of it: -ERR_BUSY says that there is no room. Agents of every
 * version send a batch again after an error. */
int log_broker_publish(struct log_broker *b, const struct log_call *c,
                       const Skep__LogPublishRequest *req, Skep__LogPublishResponse *ret,
                       struct err *e) MUST_CHECK;

/* ---- waiting calls ---- */

/* Tasks that appear, move or go change what agents have to listen for; nodes that fail, for whom
 * readers wait. */
void log_broker_on_event(struct log_broker *b, const struct store_event *ev);
/* Counts how often each limit was reached since the start. */
struct log_broker_limits {
    uint64_t lines; /* dropped: too long */
    uint64_t reasons;
    uint64_t readers; /* refused subscriptions */
};
void log_broker_limits(const struct log_broker *b, struct log_broker_limits *ret);
struct log_due {
    void *call;
    bool is_read;
    Skep__LogsReadResponse read;
    Skep__LogSubscriptionsResponse subscriptions;
};
bool log_broker_next_call(struct log_broker *b, const struct core_env *env, struct arena *a,
                          struct log_due *ret);
/* Takes a call that a newer call of the same reader or agent displaced: answer it with
 * -ERR_STALE. */
bool log_broker_take_returned(struct log_broker *b, void **ret_call);
/* Any waiting call, NULL when none: leadership is over. */
void *log_broker_take_call(struct log_broker *b);
/* Forgets everything. */
void log_broker_clear(struct log_broker *b);

#endif
