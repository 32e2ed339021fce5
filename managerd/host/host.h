/* Carries out this host's part in the cluster, as core/membership.h decides it: holds the
 * identity, opens the listeners, starts and stops Raft, and runs operators' init, join, leave and
 * unlock. Runs on the loop thread. */
#ifndef SKEP_MANAGERD_HOST_HOST_H
#define SKEP_MANAGERD_HOST_HOST_H

#include "common/identity/identity.h"
#include "common/rpc/rpc.h"
#include "managerd/consensus/incoming.h"
#include "managerd/host/core/membership.h"
#include "managerd/host/options.h"
#include "proto/dispatcher.pb-c.h"

struct host_events {
    rpc_handler_fn *on_request, *on_enrol_request; /* from the cluster and enrolment listeners */
    void (*on_leader)(void *ctx);                  /* the leader has changed or is unknown */
    void (*on_deactivate)(void *ctx); /* the listeners are about to close: answer all calls */
    void (*on_fatal)(void *ctx, const struct err *e); /* the process has to end */
};

struct host_setup { /* everything is borrowed */
    const struct manager_options *options;
    struct loop *loop;
    struct inbox *inbox;
    struct rpc *rpc;
    struct replica *replica;
    struct peers *peers;
    const struct host_events *events;
    void *ctx;
};

struct host;
struct host *host_new(const struct host_setup *setup);
/* host_stop() comes first. */
void host_free(struct host *host);
/* Starts with the identity in the state directory. An error ends the process. */
int host_start(struct host *host, struct err *e);
void host_stop(struct host *host);
/* Applies the cluster object's settings to this process soon, if the object has changed. */
void host_cluster_changed(struct host *host);
/* Continues a `swarm init` that waits until this manager leads. */
void host_on_leading(struct host *host);
/* Returns -ERR_PRECONDITION when this host has a cluster's data but its certificate has expired or
 * is lost; e says what to do. */
int host_check_identity(const struct host *host, struct err *e);
/* Calls membership_let_go() for this host. */
bool host_is_let_go(const struct host *host);

/* Does what peers_client() does, also on a host that takes no part in Raft. */
struct rpc_client *host_client(struct host *host, const char *address, struct err *e);

/* Reports the end of a wait. missing has a sentence for each manager that has not confirmed the new
 * key. rc < 0: this host takes no part any more. */
typedef void autolock_done_fn(void *ctx, int rc, char *const *missing, size_t count);
struct autolock_settle {
    bool everywhere;      /* all managers' disks; false: this manager's only */
    uint64_t deadline_ms; /* when the caller gives up; 0 = never */
    autolock_done_fn *done;
    void *ctx;
};
/* Waits until disks use the store's current unlock key, then calls done. Returns false, without
 * calling done, when they already do, as far as is known. */
bool host_settle_keys(struct host *host, const struct autolock_settle *o);

/* Does what --init, --join and --force-new-cluster ask for. */
void host_start_unattended(struct host *host);

/* Passes on what peers_refusal_fn reports. */
void host_on_peer_refusal(struct host *host, int rc, const char *address);

/* Stores which root CAs a node trusts and which one issued its certificate, for the rotation of the
 * root CA. */
void host_note_roots(struct host *host, const char *node_id, const Skep__CertificateRoots *held);
/* Returns what limits the requests for certificates. */
struct ca_policy *host_ca(const struct host *host);

const struct membership *host_membership(const struct host *host);
/* Returns NULL when this host belongs to no cluster. */
const struct identity *host_identity(const struct host *host);
/* Returns why joining has not succeeded yet. */
const char *host_join_error(const struct host *host);
/* Reads the counters of both listeners; all 0 while they are closed. */
void host_listener_stats(const struct host *host, struct rpc_server_stats *ret_cluster,
                         struct rpc_server_stats *ret_enrol);

/* Handle `ctl swarm init`, `join`, `leave`, `unlock` and `renew`, and the call of a node whose
 * certificate has expired. */
typedef void host_call_fn(struct host *host, struct incoming *in);
host_call_fn host_init_call, host_join_call, host_leave_call, host_unlock_call, host_renew_call,
    host_recover_call;

#endif
