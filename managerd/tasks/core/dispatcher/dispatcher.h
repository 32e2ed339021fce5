/* Manages agents' sessions and heartbeats, tells each node what to run, and takes its reports. A
 * leader core (managerd/model/core.h) with, beside it, one function per agent call. Pure: calls
 * that must wait are handed in as opaque pointers and handed out again when they are due.
 *
 * swarmkit manager/dispatcher, whose figures these are.
 * DEVIATION: a leader change does not move nodes to UNKNOWN. Every READY node gets one heartbeat
 * TTL to come back and is DOWN after that: the same bound, without a write per node per election.
 * Until then the scheduler gives nothing to nodes that have not come (scheduler_listen()).
 * DEVIATION: a node whose host is silent altogether, its kernel too, is DOWN after one period,
 * unless the cluster has no_fast_failover. That takes a host without power or network, not one that
 * is busy. Where most nodes fall silent at once, the network is in question, and they have the
 * whole time. DEVIATION: between READY and DOWN a silent node is DISCONNECTED: it gets nothing new
 * and leaves the balancers, while its tasks stay. DEVIATION: the 24 h until tasks of a DOWN node
 * are ORPHANED count from node.status.since, which is stored, so changing leaders do not postpone
 * it.
 * DEVIATION: after the whole cluster has booted, missing nodes stay DISCONNECTED for
 * DISPATCHER_BOOT_BEATS periods, so that the first host does not get the tasks of all. */
#ifndef SKEP_MANAGERD_TASKS_CORE_DISPATCHER_DISPATCHER_H
#define SKEP_MANAGERD_TASKS_CORE_DISPATCHER_DISPATCHER_H

#include "common/arena.h"
#include "managerd/model/core.h"
#include "proto/control.pb-c.h"
#include "proto/dispatcher.pb-c.h"

enum {
    DISPATCHER_TTL_BEATS = 3,   /* heartbeat periods of silence until a node is DOWN */
    DISPATCHER_MISS_BEATS = 2,  /* the same until it is DISCONNECTED */
    DISPATCHER_BOOT_BEATS = 12, /* periods that a new leader waits for hosts after a cluster boot */
    DISPATCHER_LATE_MS = 500,   /* a node overdue by this much is asked for a heartbeat */
    DISPATCHER_ENGINE_MS = 60000, /* the wait for an engine that hangs when its agent starts */
    /* Agents send five heartbeats per period, as long as their total rate stays below this. */
    DISPATCHER_BEATS_PER_S = 200,
    DISPATCHER_BEAT_MS_MIN = 1000,
    DISPATCHER_BEAT_SLOT_MS = 100, /* heartbeats are scheduled at multiples of this */
    DISPATCHER_REGISTER_MAX = 3,   /* registrations per node and window */
    DISPATCHER_REGISTER_WINDOW_MS = 8000,
    DISPATCHER_RIVAL_MS =
        2000, /* a machine that was asked whether it is still there answers by then */
    DISPATCHER_SESSIONS_MAX = 20000,
    DISPATCHER_RETURNS_PER_S = 500,  /* agents that a new leader is asked to take */
    DISPATCHER_REPORTS_MAX = 100000, /* status reports waiting for a transaction */
    DISPATCHER_REPORTS_PER_CALL_MAX = 10000,
    DISPATCHER_STATUS_TEXT_BYTES_MAX = 1024,   /* each text of a reported status; the rest is cut */
    DISPATCHER_STATUS_PORTS_MAX = 1024,        /* listed in a status; the rest is cut */
    DISPATCHER_ASSIGNMENT_BYTES_MAX = 2 << 20, /* estimated size of one answer */
    DISPATCHER_NETWORKS_BYTES_MAX = 1 << 19,   /* the same */
    /* Per-node allowance for descriptions, which every manager has to store. */
    DISPATCHER_DESCRIPTIONS_BYTES = 512 << 10,
    DISPATCHER_DESCRIPTIONS_BYTES_PER_S = 1 << 10,
    /* Per-node allowance for task status updates that do not change the state. */
    DISPATCHER_TEXTS_BYTES = 1 << 20,
    DISPATCHER_TEXTS_BYTES_PER_S = 4 << 10,
    DISPATCHER_WAVE_MS = 500,       /* limit of dispatcher_gather() in a small cluster */
    DISPATCHER_GATHER_NODES = 500,  /* with more nodes than this, agents batch their messages … */
    DISPATCHER_GATHER_MS = 50,      /* … and wait this long for a batch, as reports do */
    DISPATCHER_DRAIN_MS = 2000,     /* a node is told to stop a task so late at the latest */
    DISPATCHER_ATTACHED_MAX = 1000, /* attached containers per node */
    DISPATCHER_NEWS_PER_SCAN = 500, /* agents asked for a heartbeat per scan, to get news */
};

/* Counts how often a node's descriptions and status texts exceeded its allowance. */
struct dispatcher_limits {
    uint64_t descriptions, texts;
};

struct dispatcher;
extern const struct core_ops dispatcher_ops;

struct dispatcher *dispatcher_new(void);
void dispatcher_free(struct dispatcher *d);

/* One call of an agent. */
struct dispatcher_call {
    const struct core_env *env;
    const char *node_id; /* from the verified certificate */
    const char *address; /* ip as seen by the manager */
    struct arena *arena; /* where answers are built; lives until they are packed */
    void *call;          /* what dispatcher_next_call() gives back */
    uint64_t until_ms;   /* a waiting call is due then at the latest */
};

/* Opens a session for a node of the store. Closes the node's older session. Errors: NOT_FOUND (no
 * such node: removed), PERMISSION (the node has left, or served a newer generation of the cluster),
 * RATE, BUSY (the existing session belongs to another boot or machine, which is being asked for a
 * heartbeat), CONFLICT (that machine has answered: the caller is a clone). Sets the session's part
 * of *ret. */
int dispatcher_open(struct dispatcher *d, const struct dispatcher_call *c,
                    const Skep__SessionRequest *req, Skep__SessionResponse *ret,
                    struct err *e) MUST_CHECK;

/* -ERR_STALE: no such session, register again. *ret_beat_ms: until the next beat. */
int dispatcher_beat(struct dispatcher *d, const struct dispatcher_call *c,
                    const Skep__HeartbeatRequest *req, uint32_t *ret_beat_ms,
                    struct err *e) MUST_CHECK;

/* Returns the time over which agents shall spread their return to the next leader; 0 when all may
 * come at once. Agents back off for at most twice that. */
uint32_t dispatcher_return_ms(const struct store *s);

/* Records that the node has left the swarm on purpose: it is DOWN at once and can never connect
 * again. Its node object is removed when a host of the same name joins. */
void dispatcher_left(struct dispatcher *d, const char *node_id);

/* Asks all agents for a heartbeat after the managers or their addresses have changed: every answer
 * of dispatcher_open() and dispatcher_beat() goes out with those addresses. */
void dispatcher_managers_changed(struct dispatcher *d);
/* Tells whether every connected node has been answered since dispatcher_managers_changed(). */
bool dispatcher_managers_told(const struct dispatcher *d);

/* Assignments. 0: *ret is the answer. DISPATCHER_PARKED: nothing is new; the call waits until
 * something is or until_ms passes, and dispatcher_next_call() gives it back. One waiting call per
 * session: an older one is given back at once. */
enum { DISPATCHER_PARKED = 1 };
int dispatcher_assignments(struct dispatcher *d, const struct dispatcher_call *c,
                           const Skep__AssignmentsRequest *req, Skep__AssignmentsResponse *ret,
                           struct err *e) MUST_CHECK;

/* Makes an answer about the node's assignments due, because the caller has something to add to it.
 */
void dispatcher_nudge(struct dispatcher *d, const char *node_id);

/* Takes reports in; the call is given back by dispatcher_next_call() once they are committed.
 * -ERR_BUSY when DISPATCHER_REPORTS_MAX are waiting. */
int dispatcher_report(struct dispatcher *d, const struct dispatcher_call *c,
                      const Skep__TaskStatusRequest *req, struct err *e) MUST_CHECK;

/* Answers with the records of the node's overlay networks: those of its tasks, and ingress
 * (networks.c). Works like dispatcher_assignments. Asking with the token of the last answer
 * acknowledges it: stopping tasks wait for this acknowledgement (drain.c). */
int dispatcher_networks(struct dispatcher *d, const struct dispatcher_call *c,
                        const Skep__NetworksRequest *req, Skep__NetworksResponse *ret,
                        struct err *e) MUST_CHECK;

/* An operator's check of all nodes' kernels, c->node_id unused. Parked until all have reported,
 * req->wait_ms (default 10 s, at most 60 s) or c->until_ms. Errors: NOT_FOUND and INVALID (ref),
 * BUSY (too many checks at once). */
int dispatcher_check(struct dispatcher *d, const struct dispatcher_call *c,
                     const Skep__NetworkCheckRequest *req, struct err *e) MUST_CHECK;
/* Records a node's findings in a network check. -ERR_INVALID names a field that is unsafe to
 * print. */
int dispatcher_check_report(struct dispatcher *d, const struct dispatcher_call *c,
                            const Skep__NetworkCheckReport *req, struct err *e) MUST_CHECK;

/* ---- containers that people run in attachable networks (attached.c) ---- */

/* Checks that containers may attach to these networks; *ret has what is needed to create them. */
int dispatcher_attachable(const struct dispatcher_call *c, const Skep__AttachableRequest *req,
                          Skep__AttachableResponse *ret, struct err *e) MUST_CHECK;
/* Adds actions to tx so that the store has exactly the attached containers that run on the caller's
 * node. Once tx is applied, dispatcher_attached() returns their addresses. */
int dispatcher_attach(struct dispatcher *d, const struct dispatcher_call *c,
                      const Skep__AttachRequest *req, struct store_tx *tx,
                      struct err *e) MUST_CHECK;
void dispatcher_attached(const struct dispatcher_call *c, const Skep__AttachRequest *req,
                         Skep__AttachResponse *ret);

/* Calls that are due, one per call until false. rc < 0: answer with that error; else with the
 * member that kind names. report.unknown_tasks lists tasks that are not the node's. */
enum dispatcher_due_kind {
    DISPATCHER_ASSIGNMENTS,
    DISPATCHER_REPORT,
    DISPATCHER_NETWORKS,
    DISPATCHER_CHECK,
};
struct dispatcher_due {
    void *call;
    int rc;
    enum dispatcher_due_kind kind;
    Skep__AssignmentsResponse assignments;
    Skep__TaskStatusResponse report;
    Skep__NetworksResponse networks;
    Skep__NetworkCheckResponse check;
};
bool dispatcher_next_call(struct dispatcher *d, const struct core_env *env, struct arena *a,
                          struct dispatcher_due *ret);
/* Holds assignments back while more tasks are to come, so that an agent gets them in one answer:
 * many tasks in an answer cost both sides about as much as one. */
void dispatcher_gather(struct dispatcher *d, bool more_to_come);
/* Any call that still waits, for whatever; NULL when none does. Before stop: they all need answers.
 */
void *dispatcher_take_call(struct dispatcher *d);

/* True if session_id is live and of this node. */
bool dispatcher_session_valid(const struct dispatcher *d, const char *node_id,
                              const char *session_id);
void dispatcher_limits(const struct dispatcher *d, struct dispatcher_limits *ret);
size_t dispatcher_session_count(const struct dispatcher *d);

/* These limit the silent paths, and likewise the faults of tasks: for each node, and in all. */
enum { DISPATCHER_NODE_FINDINGS_MAX = 16, DISPATCHER_FINDINGS_MAX = 2000 };
/* Returns what a connected node has measured, or NULL. The context is the dispatcher. */
const Skep__NodeHealth *dispatcher_heartbeat(void *ctx, const char *node_id,
                                             uint64_t *ret_heard_ms);
/* Returns a service's processor time under this leader, or -1 if no node has measured it. */
double dispatcher_cpu_seconds(const struct dispatcher *d, const char *service_id);
/* Returns the memory of a service's tasks, or 0 if that of a running one is unknown. */
double dispatcher_memory_bytes(struct dispatcher *d, const struct store *s, const char *service_id);
/* Lists what the connected nodes have measured, without their checks, services and kills. */
void dispatcher_health(const struct dispatcher *d, struct arena *a,
                       Skep__ClusterHealthResponse *ret);

#endif
