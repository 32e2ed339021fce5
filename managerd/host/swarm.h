/* Shares operators' calls to init, join and leave a swarm between the files swarm*.c. Each call is
 * a swarm_task, which waits through several steps; a host has one at a time: host->swarm. */
#ifndef SKEP_MANAGERD_HOST_SWARM_H
#define SKEP_MANAGERD_HOST_SWARM_H

#include "common/buf.h"
#include "common/identity/enrol.h"
#include "managerd/host/internal.h"
#include "proto/control.pb-c.h"

enum { SWARM_STEP_MS_MAX = 20000 };

enum swarm_step {
    SWARM_INIT_ELECTION, /* waits until this host leads */
    SWARM_INIT_COMMIT,   /* waits for the cluster object */
    SWARM_JOIN_ENROL,    /* waits for a certificate */
    SWARM_JOIN_PROBE,    /* a worker: tries the port that its agent needs */
    SWARM_JOIN_ACTIVE,   /* a manager: waits until it is a member of Raft */
    SWARM_LEAVE_TASKS,   /* waits until the tasks have moved */
    SWARM_LEAVE_REMOVED, /* waits until Raft has removed this host */
};

struct swarm_task {
    struct incoming *in;
    enum swarm_step step;
    bool force_new; /* makes a new cluster from this manager's data */
    bool sealed;    /* the disk has the cluster's unlock key */
    struct enrol *enrol;
    struct tls_context *probe_tls;
    struct rpc_client *probe;
    struct loop_timer timer;
    uint64_t until_ms; /* SWARM_LEAVE_REMOVED: then this host leaves without the others' consent */
    char worker_token[TOKEN_CHARS + 1], manager_token[TOKEN_CHARS + 1];
    struct buf root_pem, root_key;
    Skep__ClusterSpec *spec; /* of a new cluster; in the arena of `in` */
};

/* swarm.c */
/* Begins a task. Returns NULL, after answering in, when another one is under way. */
struct swarm_task *swarm_begin(struct host *host, struct incoming *in, enum swarm_step step);
/* Ends the task under way, whose call has been answered. */
void swarm_end(struct host *host);
/* Answers the call with an error and ends its task. */
void swarm_fail(struct host *host, int rc, const struct err *e);
bool swarm_is_at(const struct host *host, enum swarm_step step);
/* Gives the present step this time instead of SWARM_STEP_MS_MAX. */
void swarm_set_timeout(struct host *host, uint64_t in_ms);
/* Answers the call with an error when this host is in a swarm already. Returns whether it did. */
bool swarm_refuse_member(struct host *host, struct incoming *in);
/* Sets the addresses to listen on and to advertise. Those that the caller leaves empty stay as they
 * are (managerd's options, or what this member had before); without either they get defaults. */
int swarm_set_addresses(struct host *host, const char *listen, const char *advertise,
                        const char *toward, struct err *e);
/* Sets the addresses and tries to listen there. Done before the host enrols: else the managers
 * would have a node that may never come. */
int swarm_set_free_addresses(struct host *host, const char *listen, const char *advertise,
                             const char *toward, struct err *e);
/* Saves the data path address for this host's agent. given: "" = the address that the managers
 * see. */
int swarm_save_data_path(struct host *host, const char *given, struct err *e);
/* Uses the identity that was just saved. */
int swarm_load_identity(struct host *host, struct err *e);
/* Delays the answer of an init or join until the disk has the cluster's unlock key. Returns true
 * when swarm_init_stored() or swarm_on_active() will be called again. */
bool swarm_waits_for_keys(struct host *host);
/* Removes what a failed init or join made. All Raft data is its own: swarm_refuse_member() found
 * none before. */
void swarm_undo(struct host *host);

/* Answers an init whose cluster object is in the store (swarm_init.c). */
void swarm_init_stored(struct host *host);

/* swarm_leave.c */
/* Leaves Raft, now that the tasks have moved or took too long. Called again when the leader could
 * not answer yet, and when time is up. */
void swarm_leave_raft(struct host *host);
/* Removes what this host has of the swarm, and answers the call. */
void swarm_finish_leave(struct host *host);

#endif
