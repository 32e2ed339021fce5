/* Carries out this host's part in the cluster, as managerd/membership decides it: identity,
 * listeners, connections to other managers, and operators' init, join, leave and unlock. Runs on
 * the loop thread. */
#ifndef SKEP_MANAGERD_HOST_HOST_H
#define SKEP_MANAGERD_HOST_HOST_H

#include "common/arena.h"
#include "common/identity/identity.h"
#include "common/rpc/rpc.h"
#include "managerd/io/raft_node.h"
#include "managerd/manager.h"
#include "proto/dispatcher.pb-c.h"
#include "proto/raft_control.pb-c.h"

/* State of the files in this folder: manager->host. */
struct host_state {
    struct loop_timer host_timer, join_timer, unattended_timer;
    uint64_t identity_stamp;
    uint64_t cluster_version; /* version of the cluster object that was applied to this process */
    struct tls_context *tls_enrol;
    uint64_t refused_count;      /* connections that were refused */
    uint64_t ticket_exchange_ms; /* when ticket secrets are next exchanged with the leader */

    struct peer *peers;
    struct learned_address {
        struct id node_id;
        char address[MANAGER_ADDRESS_MAX];
        char instead_of[MANAGER_ADDRESS_MAX]; /* what the configuration said then; "": nothing */
    } learned[RAFT_MEMBERS_MAX];              /* the addresses that managers sent last */
    size_t learned_next;
    uint64_t managers_hash;       /* of all managers' addresses in the configuration */
    uint64_t managers_changed_ms; /* when that hash last changed */
    struct {
        uint64_t ms;
        char why[ERR_MESSAGE_BYTES_MAX / 2];
    } refused; /* the last refusal of this host's certificate by another manager */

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

/* peers.c */
extern const struct raft_transport_ops manager_transport;
/* Returns the connection to a manager, which is made on first use. NULL with e set when that
 * fails. */
struct rpc_client *peers_client(struct manager *m, const char *address, struct err *e);
/* Closes all connections. */
void peers_free(struct manager *m);
/* Learns the managers' addresses from an encoded RaftJoinResponse. */
void peers_learn(struct manager *m, const ProtobufCBinaryData *join_response);
/* Returns the current leader's address, or "". */
const char *peers_leader_address(const struct manager *m);
/* Lists the managers' addresses for agents. */
size_t peers_addresses(const struct manager *m, struct arena *a, Skep__ManagerAddress ***ret);

/* peer_addresses.c */
/* Finds a node's member in Raft's configuration, or NULL. */
const struct raft_member *peers_member(const struct manager *m, const char *node_id);
/* Remembers a manager's address. It replaces the configuration's, until that changes. */
void peers_learn_address(struct manager *m, const char *node_id, const char *address);
/* Returns a member's address, or "". A member without an address of its own is a sender that this
 * manager's configuration does not name yet. */
const char *peers_address(const struct manager *m, const struct raft_member *member);

/* host.c */
/* Starts with the identity in the state directory. An error ends the process. */
int host_start(struct manager *m, struct err *e);
void host_stop(struct manager *m);
/* Passes an event to the membership core that has no effects before the next tick. Fills in
 * ev->view's times. */
void host_note(struct manager *m, struct membership_event *ev);
/* Runs the next tick at once, from the loop, instead of in a second. */
void host_follow_soon(struct manager *m);
/* Applies the cluster object's settings to this process soon, if the object has changed. */
void host_cluster_changed(struct manager *m);
/* Takes part again after a forced new cluster failed, with the old data and addresses. */
void host_resume(struct manager *m);
/* Uses an identity that an operator's call made, or none (NULL). Takes over id. */
void host_set_identity(struct manager *m, struct identity *id);
/* Returns -ERR_PRECONDITION when this host has a cluster's data but its certificate has expired or
 * is lost; e says what to do. */
int host_check_identity(const struct manager *m, struct err *e);
/* Calls membership_let_go() for this host. */
bool host_is_let_go(const struct manager *m);

/* activation.c */
/* Opens the listeners and starts Raft; the host must have a manager's identity. Returns
 * -ERR_PRECONDITION when the disk is locked (this host is then LOCKED), -ERR_PERMISSION when
 * m->unlock_key does not open it. */
int host_activate(struct manager *m, enum raft_node_start start, struct err *e);
void host_deactivate(struct manager *m);
/* Asks the next manager to add this host to Raft, or, when it has data, whether it is still a
 * member. */
void host_ask_to_join(struct manager *m);
/* Does what peers_client() does, also on a host that takes no part in Raft. */
struct rpc_client *host_client(struct manager *m, const char *address, struct err *e);
/* Reads the addresses that this host had when it last ran. Options take precedence. */
void host_load_addresses(struct manager *m);
/* Resets the addresses to the program's options, when a membership has ended. */
void host_reset_addresses(struct manager *m);

/* certificate.c */
/* Renews the certificate; MEMBERSHIP_EV_RENEWED reports the end. from: a manager's address; "":
 * any. */
void certificate_renew(struct manager *m, const char *from);
/* Tells whether the cluster wants certificates of another root CA than this host's. */
bool certificate_of_other_root(const struct manager *m);
/* Tells the leader which root CAs this host trusts and uses, while the root CA is being
 * replaced. */
void certificate_tell_roots(struct manager *m);

/* Re-encrypts the disk's data keys when the store has a newer unlock key (autolock.c). Called every
 * second. */
void autolock_follow(struct manager *m);

/* ticket_secrets.c; the host must have a TLS context */
struct ticket_secrets_message { /* `message` points into the other members; wipe it after use */
    Skep__TicketSecrets message;
    Skep__TicketSecret items[TLS_TICKET_SECRETS_MAX], *list[TLS_TICKET_SECRETS_MAX];
    struct tls_ticket_secrets secrets;
};
void ticket_secrets_export(struct manager *m, struct ticket_secrets_message *ret);
/* Adds another manager's secrets, and wipes them in the message. */
void ticket_secrets_import(struct manager *m, const Skep__TicketSecrets *message);
/* Exchanges secrets with the leader if that is due. Called every second. */
void ticket_secrets_exchange(struct manager *m, uint64_t now_ms);

/* autolock_wait.c */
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
bool autolock_settle(struct manager *m, const struct autolock_settle *o);
/* Ends all waits with an error. */
void autolock_drop(struct manager *m);

/* Does what --init, --join and --force-new-cluster ask for (unattended.c). */
void unattended_start(struct manager *m);

/* Tells the managers that this node leaves and waits, within limits, until its tasks have moved
 * (leaving.c). Calls done once, maybe before it returns; not after leaving_cancel(). */
typedef void leaving_done_fn(struct manager *m);
void leaving_start(struct manager *m, leaving_done_fn *done);
void leaving_cancel(struct manager *m);

/* swarm*.c: the rest of host/ tells the init, join or leave under way what happened */
/* Tells whether a join is about to store an identity, which it will use itself. */
bool swarm_enrolling(const struct manager *m);
/* Removes what an interrupted init left: a leader whose store has no cluster, so that no host can
 * join. */
void swarm_drop_unfinished(struct manager *m);
void swarm_on_leader(struct manager *m);
void swarm_on_active(struct manager *m);
void swarm_on_removed(struct manager *m);
void swarm_free(struct manager *m);

#endif
