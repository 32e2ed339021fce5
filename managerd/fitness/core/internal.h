/* Declares what the files of the judge share. Private to this folder. */
#ifndef SKEP_MANAGERD_FITNESS_CORE_INTERNAL_H
#define SKEP_MANAGERD_FITNESS_CORE_INTERNAL_H

#include "common/arena.h"
#include "common/model/node.h"
#include "managerd/fitness/core/judge.h"

/* The kinds of checks are numbered from the gravest one on. */
enum { KINDS = HOST_CHECK(GATEWAY) + 1 };

/* What the judge remembers of a host between two rounds. */
struct record {
    struct id id;
    uint64_t failing_ms[KINDS]; /* since when it is blamed for each kind; 0: it is not */
    uint64_t alive_ms;          /* when it was first heard while it was blamed; 0: not yet */
    uint64_t sound_ms;          /* since when it is blamed for none */
    bool untold;
};

struct judge {
    struct record *records; /* in the order of the IDs */
    size_t count, told_count;
    bool tells_all; /* the next round marks every record as untold */
    uint64_t due_ms;
    uint64_t cut_ms; /* since when another manager would be a better leader; 0: none would */
    uint64_t handed_ms;
};

struct host {
    const Skep__Node *node;
    const Skep__Fitness *stored;    /* never NULL */
    const Skep__NodeHealth *health; /* NULL: it is not Ready, or has sent no heartbeat */
    uint64_t heard_ms;
    const Skep__HostCheck *blamed[KINDS];
    const struct host *peer; /* the other end of the blamed path */
    size_t bad_paths;
    bool faulty;
    uint64_t weight; /* of what it would have to move; 0: not computed */
    Skep__Fitness next;
};

/* One look at all hosts. */
struct round {
    const struct core_env *env;
    struct arena *arena;
    struct host *hosts; /* in the order of the IDs */
    size_t count;
    size_t members, unfit; /* the hosts that are not retired, and those with a verdict so far */
    size_t blamed[KINDS];
    const Skep__Node *refuges[16]; /* the first hosts without a fault */
    size_t refuge_count;
};

/* Finds the hosts that the checks set apart (blame.c). */
void blame_hosts(struct round *r);

/* ties.c */
/* Weighs what the host would have to hand over. Data that cannot move weighs most. */
uint64_t ties_weight(const struct round *r, struct host *h);
/* Makes h->next milder, and says why, if handing the host's tasks over would do harm. */
void ties_restrain(const struct round *r, struct host *h);

/* Returns how long a fault must last: by then every host has sent a heartbeat. */
uint64_t judge_patience_ms(const struct core_env *env);

#endif
