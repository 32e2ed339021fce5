/* Keeps this node's session with the managers: sends heartbeats and task statuses, runs the long
 * polls for assignments, networks and log subscriptions, and renews the certificate. The decisions
 * are in session/core/session.h. Loop thread. */
#ifndef SKEP_AGENTD_SESSION_LINK_LINK_H
#define SKEP_AGENTD_SESSION_LINK_LINK_H

#include "agentd/session/description.h"
#include "agentd/session/membership.h"
#include "agentd/tasks/core/task_table.h"
#include "common/rpc/rpc.h"
#include "proto/dispatcher.pb-c.h"

/* Callbacks may call link_report(), link_describe(), link_call() and the getters. Responses are
 * borrowed. */
struct link_options { /* pointers are borrowed */
    struct loop *loop;
    struct membership *membership;
    const struct description *description;
    struct task_table *table; /* the link takes statuses from it, and adds or removes no entry */
    const char *state_dir, *run_dir;
    char *const *join; /* more addresses at which managers may be found */
    size_t join_count;
    void (*on_assignments)(void *ctx, const Skep__AssignmentsResponse *resp);
    /* The managers do not know a task whose status was reported. */
    void (*on_unknown_task)(void *ctx, const char *task_id);
    void (*on_subscriptions)(void *ctx, const Skep__LogSubscriptionsResponse *resp);
    /* Returns false if the answer has yet to take effect. Its confirmation, which lets draining
     * tasks stop, then waits for link_confirm_networks(). */
    bool (*on_networks)(void *ctx, const Skep__NetworksResponse *resp);
    /* The complete set of networks is about to be requested. Returns the digest of those that this
     * node has. */
    uint64_t (*on_networks_reset)(void *ctx);
    /* A heartbeat is about to be sent. Adds this host's measurements, in the arena a. */
    void (*on_heartbeat)(void *ctx, struct arena *a, Skep__NodeHealth *health);
    /* A heartbeat's answer names the cluster's backup repository, or "". */
    void (*on_repository)(void *ctx, const char *address);
    /* The session has ended. Its calls are cancelled after this returns. */
    void (*on_disconnect)(void *ctx);
    /* The managers say that this node was removed from the cluster. */
    void (*on_removed)(void *ctx);
    void *ctx;
};

struct link;
/* The link stays idle until link_start(). */
struct link *link_new(const struct link_options *o);
/* Makes sessions ask for networks. Call it before link_start(). */
void link_enable_networks(struct link *l);
/* Opens a session with membership's new identity. */
void link_start(struct link *l);
/* Ends the session when the identity has gone. */
void link_stop(struct link *l);
/* Closes all connections for good. The calls of other parts end here, so these parts must still
 * exist. NULL is allowed, as in link_free(), which follows. */
void link_close(struct link *l);
void link_free(struct link *l);

/* Notes that membership has loaded a renewed certificate. */
void link_certificate_changed(struct link *l);
/* Checks for a change of this host's own manager, and for a due renewal. Call it every second. */
void link_tick(struct link *l, uint64_t now_ms);
/* Notes that the task table has statuses to report. */
void link_report(struct link *l);
/* Notes that the node's description has changed. */
void link_describe(struct link *l);
/* Notes that the last answer about networks has taken effect. */
void link_confirm_networks(struct link *l);

/* Calls the manager of the session. Returns -ERR_UNAVAILABLE while one is sought, and
 * -ERR_PRECONDITION if the host is in no swarm or was removed. done runs with -ERR_CANCELED when
 * the session ends, which may be inside any of the functions above. A caller for whom somebody
 * waits repeats its call as session/core/outage.h says. */
int link_call(struct link *l, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
              struct err *e) MUST_CHECK;

bool link_is_live(const struct link *l);
/* Returns whether the manager has the node's current description. */
bool link_is_described(const struct link *l);
bool link_is_removed(const struct link *l);
/* Returns whether the host has booted since an agent last had a session here. */
bool link_host_booted(const struct link *l);
/* Returns the address of the manager that is in use, or was tried last. */
const char *link_address(const struct link *l);
/* Returns this node's identity, which a node with a session has. */
const struct identity *link_identity(const struct link *l);
/* Returns the session's id, for requests. It is not const because their fields are not. */
char *link_session_id(struct link *l);
/* Returns the number of the session's connection; 0 = none. */
uint64_t link_epoch(const struct link *l);

#endif
