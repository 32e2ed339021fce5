/* The whole of Skep in the simulator: full nodes whose machine is a manager (store, orchestrators,
 * scheduler, dispatcher, run by managerd/consensus/replica/leader.c), agents (session, task table
 * and task machines of agentd/tasks/core on a simulated engine), and operators. Shared by skep_*.c.
 *
 * A reference store applies every entry once, when the first manager does: its events and its
 * content are what the rules O1–O3, O6, O7 and G7 are held against (cluster_rules.h). */
#ifndef SKEP_TEST_SIM_SKEP_H
#define SKEP_TEST_SIM_SKEP_H

#include "agentd/session/core/session.h"
#include "agentd/tasks/core/lease.h"
#include "agentd/tasks/core/task_table.h"
#include "managerd/consensus/replica/internal.h"
#include "test/sim/cluster_volumes.h"
#include "test/sim/cluster_world.h"
#include "test/sim/full.h"

enum {
    SKEP_AGENTS_MAX = 3,
    SKEP_CONTAINERS_MAX = 256,
    SKEP_BEATS_MAX = 256, /* unanswered heartbeats of one agent */
    SKEP_OPERATORS = 2,
    SKEP_SERVICES = 4,
    SKEP_REQUEST_BYTES_MAX = 16 << 10,
};

/* ---- parcels: what travels, and what wakes ---- */

enum skep_what {
    SKEP_AGENT_TIMER,
    SKEP_AGENT_REQUEST,  /* at a node */
    SKEP_AGENT_RESPONSE, /* at an agent */
    SKEP_ENGINE_DONE,    /* an operation has ended */
    SKEP_ENGINE_EXIT,    /* a process has */
    SKEP_AGENT_FAULT,
    SKEP_LEASE_REQUEST,  /* at a node */
    SKEP_LEASE_RESPONSE, /* at an agent */
    SKEP_OPERATOR_WAKE,
    SKEP_OPERATOR_REQUEST, /* at a node */
    SKEP_OPERATOR_RESPONSE,
    SKEP_MANAGER_READ, /* a call in its queue is due */
    SKEP_MANAGER_STALL,
};
struct skep_parcel { /* mem of the workload's events, followed by size bytes */
    enum skep_what what;
    uint32_t who;    /* agent or operator */
    uint32_t node;   /* asked */
    uint64_t life;   /* of the agent, or of its host: ENGINE_* */
    uint64_t number; /* of the call, attempt or job */
    enum session_call kind;
    bool handshake; /* of the new connection that an OPEN needs */
    int rc;
    int leader; /* RESPONSE with NOT_LEADER: slot, -1 unknown */
    uint32_t container;
    size_t size;
    uint8_t bytes[];
};
struct skep_parcel *skep_parcel_new(const struct skep_parcel *like, const uint8_t *bytes,
                                    size_t size);
/* Takes p over. node < 0: outside of the nodes. */
void skep_post(struct sim *s, uint64_t delay_us, int node, struct skep_parcel *p);
struct skep_parcel *skep_parcel_pack(const struct skep_parcel *like, const ProtobufCMessage *m);

/* ---- agents ---- */

struct skep_container { /* what the engine has; index is its name */
    char task_id[ID_CHARS + 1];
    char image[64];
    char place[32];             /* service and slot of a task with a lease; else "" */
    enum container_phase phase; /* ABSENT: free */
    int32_t exit_code;
    uint32_t starts;
    bool unhealthy, recovered;
    uint64_t serial;
};

struct skep_agent {
    struct sim *s;
    uint32_t index;
    char node_id[ID_CHARS + 1];
    bool up, cut;
    uint64_t life, host_life;
    struct prng prng;
    struct session session;
    struct task_table table;
    struct leases leases;
    char *saved_leases;                   /* the file in the run directory; NULL: none */
    uint64_t numbers[SESSION_CALL_COUNT]; /* of the calls in flight, 0: none */
    uint64_t beats[SKEP_BEATS_MAX];       /* likewise, as a ring: heartbeats may overlap */
    uint64_t beat_count;
    uint64_t number_last;
    int manager; /* slot it is connected to, -1 none */
    struct {
        uint64_t number; /* of the call in flight, 0: none */
        int manager;
    } tries[SESSION_TRIES_MAX];
    uint64_t timer_us;
    uint64_t slow_until_us, turn_us; /* until then it runs once in every turn */
    uint64_t read_us[SIM_NODES_MAX]; /* when each manager last accepted one of its calls */
    uint64_t broken_until_us;        /* a call may fail until then, because a message was lost */
    struct skep_container containers[SKEP_CONTAINERS_MAX];
    uint64_t job_last, serial_last;
};

struct skep_call { /* parked with a dispatcher */
    uint32_t agent, node;
    uint64_t life, number;
    enum session_call kind;
};

struct skep_operator {
    struct skep_parcel *request; /* under way, kept for repetition */
    uint64_t attempt;
    uint32_t node;
    bool hinted;
    bool calm; /* asked after the last fault */
    uint8_t request_id[STORE_REQUEST_ID_BYTES];
};

/* ---- overload ---- */

struct skep_slow { /* a manager's slowness */
    uint64_t until_us;
    uint64_t lag_us, answer_us, stall_us; /* how long calls, answers and the whole loop wait */
    bool heartbeats_first;                /* they overtake the queue */
    bool calm;                            /* it began after the safety phase */
};

struct skep_overload { /* of a cluster that has converged */
    enum { SKEP_OVERLOAD_OVER, SKEP_OVERLOAD_DUE, SKEP_OVERLOAD_RUNS } stage;
    uint32_t leader;
    uint64_t leader_changes;       /* at the beginning */
    bool healthy[SKEP_AGENTS_MAX]; /* the agent has no fault of its own */
    struct skep_agent *dead;       /* NULL: all hosts live */
    uint64_t down_by_us;
};

struct skep_sickness { /* of all replicas of a service, in a cluster that has converged */
    enum { SKEP_SICKNESS_DUE, SKEP_SICKNESS_RUNS, SKEP_SICKNESS_OVER } stage;
    char service_id[ID_CHARS + 1];
    uint32_t replicas, stopped;
    uint64_t cured_at_us; /* 0: they hang for good */
    bool disturbed;       /* an agent has been without a leader */
};

struct skep {
    struct sim *s;
    struct prng prng, agent_prng, slow_prng;
    struct skep_agent agents[SKEP_AGENTS_MAX];
    uint32_t agent_count;
    struct skep_operator operators[SKEP_OPERATORS];
    struct world view; /* of the reference store, for the rules */
    struct volume_model volumes;
    bool check_due;
    bool healed;           /* the calm has brought all agents back */
    uint32_t outage_steps; /* taken by skep_lease_outage() */
    bool outage_over;
    uint64_t repairs; /* services repaired so far, in the calm */
    uint32_t agent_fault_us, agent_crash_ppm, agent_cut_ppm, task_end_ppm;
    uint64_t requests;
    bool slow_faults; /* in the safety phase */
    struct skep_slow slow[SIM_NODES_MAX];
    struct skep_unread *unread[SIM_NODES_MAX]; /* calls that have arrived, the oldest first */
    uint64_t elected_us[SIM_NODES_MAX];
    struct skep_overload overload;
    struct skep_sickness sickness;
    struct arena arena; /* one event */
};

static inline struct skep *skep_of(const struct sim *s)
{
    return s->workload_state;
}

/* skep_agent.c */
void skep_agent_start(struct skep_agent *a);
void skep_agent_stop(struct skep_agent *a, bool host);
void skep_agent_timer(struct skep_agent *a, const struct skep_parcel *p);
void skep_agent_response(struct skep_agent *a, const struct skep_parcel *p);
/* Fails the call of a lost request or answer after a while, as its broken connection does. */
void skep_agent_lose(struct skep_agent *a, const struct skep_parcel *p);
void skep_agent_fault(struct skep *w);
void skep_agent_feed(struct skep_agent *a, struct task_entry *en, const struct task_event *ev);
uint64_t skep_agent_now_ms(const struct skep_agent *a);
void skep_agent_arm(struct skep_agent *a, uint64_t at_ms);
/* skep_lease.c */
/* Takes the next step of a long outage in the calm. Returns the time until the next; 0: it is over.
 */
uint64_t skep_lease_outage(struct skep *w);
void skep_lease_start(struct skep_agent *a);
void skep_lease_stop(struct skep_agent *a, bool host);
void skep_lease_track(struct skep_agent *a, struct task_entry *en);
void skep_lease_timer(struct skep_agent *a);
void skep_lease_call(struct sim *s, uint32_t node, const struct skep_parcel *p);
void skep_lease_response(struct skep_agent *a, const struct skep_parcel *p);
void skep_lease_name_place(struct skep_container *c, const struct task_entry *en);
void skep_lease_check_start(struct skep_agent *a, const struct skep_container *c);
/* skep_engine.c */
/* The agent has decided to start en's container again: checks that it may (G8). */
void skep_engine_allow_restart(struct skep_agent *a, const struct task_entry *en);
void skep_engine_start(struct skep_agent *a, struct task_entry *en, enum task_op op);
void skep_engine_done(struct skep_agent *a, const struct skep_parcel *p);
void skep_engine_exit(struct skep_agent *a, const struct skep_parcel *p);
struct skep_container *skep_engine_find(struct skep_agent *a, const char *task_id);
void skep_engine_stop_all(struct skep_agent *a);
/* skep_manager.c */
extern const struct sim_machine_ops skep_manager;
void skep_manager_bind(struct sim *s, uint32_t node);
void skep_manager_started(struct sim *s, uint32_t node);
void skep_manager_heard(struct sim *s, uint32_t node, const struct raft_message *message);
void skep_manager_leader(struct sim *s, uint32_t node, const struct raft_status *status);
uint64_t skep_manager_run(struct sim *s, uint32_t node);
void skep_manager_agent_call(struct sim *s, uint32_t node, const struct skep_parcel *p);
/* The content that every cluster starts with. */
void skep_manager_fill(const struct sim *s, struct store *store);
const char *skep_agent_id(uint32_t index, char id[ID_CHARS + 1]);
/* skep_operator.c */
void skep_operator_wake(struct skep *w, const struct skep_parcel *p);
void skep_operator_response(struct skep *w, const struct skep_parcel *p);
void skep_operator_call(struct sim *s, uint32_t node, const struct skep_parcel *p);
/* skep_slow.c */
void skep_slow_fault(struct skep *w);
void skep_slow_manager(struct skep *w, uint32_t node, uint64_t duration_us);
void skep_slow_agent(struct skep *w, struct skep_agent *a, uint64_t duration_us);
/* Queues a call that has reached a manager's host. */
void skep_slow_arrive(struct skep *w, uint32_t node, const struct skep_parcel *p);
void skep_slow_read(struct skep *w, uint32_t node);
void skep_slow_stall(struct skep *w, uint32_t node);
bool skep_is_slow(const struct skep *w, uint32_t node);
/* Sends a manager's answer to an agent. Takes p over. */
void skep_slow_answer(struct skep *w, struct skep_parcel *p);
/* Returns the age of the oldest unread call on the manager's clock, as rpc_unread_ms() does. */
uint64_t skep_slow_unread_ms(const struct skep *w, uint32_t node);
/* Returns when the agent's oldest unread call arrived, or the present if there is none. */
uint64_t skep_slow_unread_since_us(const struct skep *w, uint32_t node, uint32_t agent);
/* Posts a parcel again if its agent is not running now. */
bool skep_slow_postpones(struct skep *w, const struct skep_parcel *p);
void skep_slow_deinit(struct skep *w);
/* skep_overload.c: the rules SL1 to SL4. */
void skep_overload_proposing(struct sim *s, uint32_t node, const struct raft_data *data);
void skep_overload_session_ends(const struct skep_agent *a, int rc);
void skep_overload_change(struct skep *w, const struct store_event *ev);
/* Checks the overload that is under way, and ends it when its time is over. */
bool skep_overload_runs(struct skep *w);
/* Tells whether a seed whose tasks have converged is over. Begins the overload if one is due. */
bool skep_overload_settled(struct skep *w, struct err *e);
/* skep_health.c: the rules HC1 to HC3. */
/* Tells whether a seed that is over otherwise may end. Begins the sickness if one is due. */
bool skep_health_settled(struct skep *w, struct err *e);
void skep_health_check_stop(struct skep *w);
/* skep.c */
/* Returns the leading manager with the highest term, or -1. */
int skep_leader(const struct skep *w);
int skep_pick_node(struct skep *w);
uint64_t skep_delay(struct skep *w);
bool skep_loses(struct skep *w);

/* skep_logins.c: the rule RL1, after every answer that an agent takes and at rest. */
ProtobufCMessage *skep_logins_request(struct skep *w);
void skep_logins_check(struct skep_agent *a);
bool skep_logins_settled(const struct skep *w, struct err *e);

#endif
