/* Defines the manager process: the parts that it is made of, and what they share. Each part has a
 * header and a state of its own. main.c reads options; manager.c makes the parts and calls them
 * before every sleep of the loop.
 *
 *   leader.h       applies the replicated store, and runs the cores that change it on the leader
 *   contacts.h     remembers what the other managers said last
 *   silence.h      finds out which hosts' kernels have stopped answering
 *   host/host.h    carries out this host's part in the cluster, as membership/ decides it
 *   calls/calls.h  handles every RPC
 *   offline/       has the subcommands for a manager that is stopped
 *
 * Runs on the loop thread. */
#ifndef SKEP_MANAGERD_MANAGER_H
#define SKEP_MANAGERD_MANAGER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/identity/join_flags.h"
#include "common/loop.h"
#include "common/prng.h"
#include "common/recovery/unlock_key.h"
#include "managerd/host/address.h"
#include "managerd/membership/membership.h"

struct manager_options { /* strings are borrowed */
    const char *state_dir;
    const char *run_dir;
    const char *listen, *advertise; /* HOST:PORT; "" = as before, else chosen */
    uint32_t heartbeat_ms, election_ms;
    bool init, force_new_cluster;
    struct join_flags join;
};

/* Events that other hosts can cause as often as they like, so their log lines are limited. */
enum manager_refusal { REFUSED_CONNECTION, REFUSED_CALL, REFUSED_ENROL, REFUSED_RENEWAL, REFUSALS };

struct manager {
    struct manager_options options;
    char *state_dir, *run_dir, *raft_dir;
    char listen[MANAGER_ADDRESS_MAX], advertise[MANAGER_ADDRESS_MAX];

    struct loop *loop;
    struct loop_timer tick_timer;
    struct inbox *inbox;
    struct worker *worker; /* signs certificates, packs backups */
    struct rpc *rpc;
    struct prng prng;
    int lock_fd;                          /* of run_dir */
    struct err fatal;                     /* set when the process has to end */
    uint64_t stop_by_ms;                  /* after SIGTERM: deadline for the leadership transfer */
    uint64_t refusal_logged_ms[REFUSALS]; /* when each kind was logged last */

    struct membership membership;
    struct host_state *host;
    struct identity *identity; /* NULL: this host belongs to no cluster */
    struct tls_context *tls;   /* with this host's certificate, for both directions */
    struct rpc_server *local, *cluster, *enrol;
    bool has_unlock_key;
    uint8_t unlock_key[UNLOCK_KEY_BYTES]; /* encrypts the disk's data keys */

    struct store *store;
    struct raft_node *raft;           /* NULL: this host takes no part in Raft */
    struct manager_contact *contacts; /* with the other managers */
    bool leading;
    uint64_t term;       /* of this leadership */
    uint64_t leadership; /* a random id of this leadership */
    struct leader_state *leader;
    bool cores_due; /* a call gave a core something to do */
    struct scheduler *scheduler;
    struct dispatcher *dispatcher;

    struct calls_state *calls;
    struct log_broker *logs;
    struct exchanges *exchanges;
    struct ca_policy *ca;
};

/* Checks the program's options; after an error, *ret_name is the one that is wrong. */
int manager_options_check(const struct manager_options *o, const char **ret_name,
                          struct err *e) MUST_CHECK;
struct manager *manager_new(const struct manager_options *o, struct loop *l, struct err *e);
void manager_free(struct manager *m);
/* Stops the loop, after handing leadership over where that is possible. For SIGTERM. */
void manager_shutdown(struct manager *m);
/* Ends the process with this error; systemd starts it again. */
void manager_fatal(struct manager *m, const struct err *e);
/* Allows one log line per second of each kind. */
bool manager_may_log(struct manager *m, enum manager_refusal what);

#endif
