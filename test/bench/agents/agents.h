/* Thousands of agents in one process, for measuring what managers bear: agentd's own session,
 * table and task machines, real identities, TLS and calls. Only the engine is missing: engine.c
 * has a few lines in its place. Every agent has a source address of its own, as hosts do. */
#ifndef SKEP_TEST_BENCH_AGENTS_AGENTS_H
#define SKEP_TEST_BENCH_AGENTS_AGENTS_H

#include <uthash.h>

#include "agentd/tasks/core/task_table.h"
#include "agentd/session/core/session.h"
#include "common/identity/enrol.h"

struct record_name { /* of a network record: "<kind>:<id>" */
    char key[ID_CHARS + 3];
    uint32_t number;
    UT_hash_handle hh;
};

struct fleet { /* what all agents of the process share */
    struct loop *loop;
    struct rpc *rpc;
    const char *state_dir, *token;
    char *join[1];
    struct prng prng;
    struct agent *agents;
    size_t count;
    struct record_name *records;
    uint32_t net;                       /* agents are 127.<net>.x.y */
    size_t live, running;               /* sessions; containers */
    uint64_t starts, opened, lost;      /* containers that began; sessions */
    uint64_t network_bytes, task_bytes; /* of answers */
    int64_t reported_ns;                /* when a report was last answered: it is committed */
};

struct connection {
    struct rpc_client *client;
    uint64_t epoch; /* of all of the agent's; answers of older ones are nobody's */
};

struct container {
    char task_id[ID_CHARS + 1];
    enum container_phase phase;
    int32_t exit_code;
    struct loop_timer end; /* of its process, when its image says so */
    struct agent *agent;
    UT_hash_handle hh;
};

struct agent {
    struct fleet *fleet;
    uint32_t number;
    char source[40];
    bool up;
    struct identity *identity;
    struct tls_context *tls;
    struct enrol *enrol;
    uint32_t enrol_retries;
    struct session session;
    struct connection connection, tries[SESSION_TRIES_MAX];
    uint64_t epoch;
    uint32_t life; /* raised by every start: part of its boot id */
    struct task_table table;
    uint64_t *records; /* digests, by number; 0: it does not have that one */
    uint32_t record_capacity;
    uint64_t digest; /* their sum */
    struct container *containers;
    struct loop_timer timer, task_timer;
    uint64_t task_timer_ms;
    struct prng prng;
};

/* link.c */
void agent_start(struct agent *a);
/* The agent's process ends; its containers run on, unless the host goes too. */
void agent_stop(struct agent *a, bool host);
void agent_report(struct agent *a);

/* engine.c */
void engine_apply(struct agent *a, const Skep__AssignmentsResponse *m);
void engine_unknown(struct agent *a, const char *task_id);
void engine_stop(struct agent *a, bool host);

/* tables.c */
void tables_take(struct agent *a, const Skep__NetworksResponse *m);

/* source.c: clients that are made from now on connect from this address. */
void source_set(const char *address);

#endif
