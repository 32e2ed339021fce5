/* The whole of Skep in the simulator: full nodes whose machine is a manager (store, orchestrators,
 * scheduler, dispatcher, run by managerd/replica/leader.c), agents (session, task table and task
 * machines of agentd/tasks/core on a simulated engine), and operators. Shared by skep_*.c.
 *
 * A reference store applies every entry once, when the first manager does: its events and its
 * content are what the rules O1–O3, O6, O7 and G7 are held against (cluster_rules.h). */
#ifndef SKEP_TEST_SIM_SKEP_H
#define SKEP_TEST_SIM_SKEP_H

#include "agentd/tasks/core/lease.h"
#include "agentd/tasks/core/task_table.h"
#include "agentd/session/core/session.h"
#include "managerd/replica/internal.h"
#include "test/sim/cluster_volumes.h"
#include "test/sim/cluster_world.h"
#include "test/sim/full.h"

enum {
    SKEP_AGENTS_MAX = 3,
    SKEP_CONTAINERS_MAX = 256,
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
};
struct skep_parcel { /* mem of the workload's events, followed by size bytes */
    enum skep_what what;
    uint32_t who;    /* agent or operator */
    uint32_t node;   /* asked */
    uint64_t life;   /* of the agent, or of its host: ENGINE_* */
    uint64_t number; /* of the call, attempt or job */
    enum session_call kind;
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
    uint64_t number_last;
    int manager; /* slot it is connected to, -1 none */
    struct {
        uint64_t number; /* of the call in flight, 0: none */
        int manager;
    } tries[SESSION_TRIES_MAX];
    uint64_t timer_us;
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

struct skep {
    struct sim *s;
    struct prng prng, agent_prng;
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
/* skep.c */
int skep_pick_node(struct skep *w);
uint64_t skep_delay(struct skep *w);
bool skep_loses(struct skep *w);

/* skep_logins.c: the rule RL1, after every answer that an agent takes and at rest. */
ProtobufCMessage *skep_logins_request(struct skep *w);
void skep_logins_check(struct skep_agent *a);
bool skep_logins_settled(const struct skep *w, struct err *e);

#endif
