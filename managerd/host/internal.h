/* Declares what the files of managerd/host share. Private to this folder. */
#ifndef SKEP_MANAGERD_HOST_INTERNAL_H
#define SKEP_MANAGERD_HOST_INTERNAL_H

#include "common/identity/enrol.h"
#include "common/state_file/unlock_key.h"
#include "managerd/consensus/address.h"
#include "managerd/consensus/peers/peers.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/host/host.h"
#include "proto/raft_control.pb-c.h"

struct host {
    struct manager_options options;
    const char *state_dir, *run_dir;
    char *raft_dir;
    struct ca_policy *ca;
    struct loop *loop;
    struct inbox *inbox;
    struct rpc *rpc;
    struct replica *replica;
    struct peers *peers;
    const struct host_events *events;
    void *ctx;
    struct prng prng;

    struct membership membership;
    struct identity *identity; /* NULL: this host belongs to no cluster */
    char listen[MANAGER_ADDRESS_MAX], advertise[MANAGER_ADDRESS_MAX];
    struct rpc_server *cluster, *enrol;
    bool has_unlock_key;
    uint8_t unlock_key[UNLOCK_KEY_BYTES];             /* encrypts the disk's data keys */
    uint64_t connection_logged_ms, renewal_logged_ms; /* for refusal_may_log() */

    struct loop_timer host_timer, join_timer, unattended_timer;
    uint64_t join_began_ms, unattended_began_ms;
    uint64_t identity_stamp;
    uint64_t cluster_version; /* version of the cluster object that was applied to this process */
    struct tls_context *tls_enrol;
    uint64_t refused_count; /* connections that were refused */

    /* The next manager to ask. One number for both would make joining and renewing take turns, and
     * one of them might always ask a dead manager. */
    uint32_t join_next, renew_next;
    bool join_in_flight;
    char join_error[ERR_MESSAGE_BYTES_MAX]; /* why joining has not succeeded yet */
    struct swarm_task *swarm;               /* the init, join or leave under way */
    struct leaving *leaving;                /* the first part of a leave */

    struct expiry *expiry;     /* replaces this host's certificate when it has expired */
    struct recovery *recovery; /* set while other hosts may replace theirs here */

    bool keys_in_flight;
    struct autolock_wait *autolock_waits;
    /* version of the unlock key that was last checked on all managers */
    uint64_t unlock_version_checked;
};

/* host.c */
/* Passes an event to the membership core that has no effects before the next tick. Fills in
 * ev->view's times. */
void host_note(struct host *host, struct membership_event *ev);
/* Runs the next tick at once, from the loop, instead of in a second. */
void host_follow_soon(struct host *host);
/* Takes part again after a forced new cluster failed, with the old data and addresses. */
void host_resume(struct host *host);
/* Uses an identity that an operator's call made, or none (NULL). Takes over id. */
void host_set_identity(struct host *host, struct identity *id);

/* activation.c */
/* Opens the listeners and starts Raft; the host must have a manager's identity. Returns
 * -ERR_PRECONDITION when the disk is locked (this host is then LOCKED), -ERR_PERMISSION when
 * host->unlock_key does not open it. */
int host_activate(struct host *host, enum raft_node_start start, struct err *e);
void host_deactivate(struct host *host);
/* Asks the next manager to add this host to Raft, or, when it has data, whether it is still a
 * member. */
void host_ask_to_join(struct host *host);
/* Reads the addresses that this host had when it last ran. Options take precedence. */
void host_load_addresses(struct host *host);
/* Resets the addresses to the program's options, when a membership has ended. */
void host_reset_addresses(struct host *host);

/* certificate.c */
/* Renews the certificate; MEMBERSHIP_EV_RENEWED reports the end. from: a manager's address; "":
 * any. */
void certificate_renew(struct host *host, const char *from);
/* Tells whether the cluster wants certificates of another root CA than this host's. */
bool certificate_of_other_root(const struct host *host);
/* Tells the leader which root CAs this host trusts and uses, while the root CA is being
 * replaced. */
void certificate_tell_roots(struct host *host);

/* Re-encrypts the disk's data keys when the store has a newer unlock key (autolock.c). Called every
 * second. */
void autolock_follow(struct host *host);

/* autolock_wait.c */
/* Ends all waits with an error. */
void autolock_drop(struct host *host);

/* Tells the managers that this node leaves and waits, within limits, until its tasks have moved
 * (leaving.c). Calls done once, maybe before it returns; not after leaving_cancel(). */
typedef void leaving_done_fn(struct host *host);
void leaving_start(struct host *host, leaving_done_fn *done);
void leaving_cancel(struct host *host);

/* swarm*.c: the rest of host/ tells the init, join or leave under way what happened */
/* Tells whether a join is about to store an identity, which it will use itself. */
bool swarm_enrolling(const struct host *host);
/* Removes what an interrupted init left: a leader whose store has no cluster, so that no host can
 * join. */
void swarm_drop_unfinished(struct host *host);
void swarm_on_active(struct host *host);
void swarm_on_removed(struct host *host);
void swarm_free(struct host *host);

#endif
