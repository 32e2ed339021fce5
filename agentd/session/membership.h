/* Follows this host's identity, which managerd of the same host, an operator or this agent's own
 * enrolment may write, replace or remove:
 *
 *   none -> one          on_join
 *   same node, renewed   on_renewed; new connections use the new credentials
 *   another, or none     on_leave; no other identity is loaded before membership_finish_leave()
 *
 * The files are the only interface between the two daemons, and are polled once a second. Loop
 * thread. */
#ifndef SKEP_AGENTD_SESSION_MEMBERSHIP_H
#define SKEP_AGENTD_SESSION_MEMBERSHIP_H

#include "agentd/session/node_ids.h"
#include "common/identity/identity.h"
#include "common/loop.h"
#include "common/rpc/rpc.h"
#include "proto/types.pb-c.h"

struct membership_options { /* pointers are borrowed */
    struct loop *loop;
    struct rpc *rpc;
    const char *state_dir, *run_dir;
    char *const *join; /* managers to enrol with */
    size_t join_count;
    const char *token;
    Skep__NodeAvailability availability;
    void (*on_join)(void *ctx);
    void (*on_renewed)(void *ctx);
    /* The owner must close all connections from membership_connect() before this returns. */
    void (*on_leave)(void *ctx);
    /* Called after every poll. outside: the host is in no cluster, and is not leaving one. */
    void (*on_poll)(void *ctx, uint64_t now_ms, bool outside);
    void *ctx;
};

struct membership;
/* No callback runs before membership_start(), which polls for the first time. */
struct membership *membership_new(const struct membership_options *o);
void membership_start(struct membership *m);
/* Stops the loop: at once, or when a leave that is under way has finished or timed out. */
void membership_stop_loop(struct membership *m);
/* NULL is allowed. */
void membership_free(struct membership *m);

/* The result lives as long as m, and follows every change. */
const struct node_ids *membership_ids(const struct membership *m);
/* Returns NULL without an identity. The result is valid until the next poll. */
const struct identity *membership_identity(const struct membership *m);
/* Returns the credentials of that identity, which follow its renewals; NULL without one. */
struct tls_context *membership_tls(const struct membership *m);
/* Opens a connection to a manager as this node. This host's own manager is reached locally. */
struct rpc_client *membership_connect(struct membership *m, const char *address, struct err *e);

/* Stores the managers' addresses. Returns whether they have changed. */
bool membership_save_managers(struct membership *m, Skep__ManagerAddress **managers, size_t count);
void membership_save_generation(struct membership *m, uint64_t generation);
/* Makes the next poll load the identity, even if its files seem unchanged. */
void membership_reload(struct membership *m);
/* Ends the leave that on_leave began: all containers of the old identity are gone. */
void membership_finish_leave(struct membership *m);

#endif
