/* Follows which routed ports a task without a health or readiness check has opened, and decides how
 * long the task stays STARTING for them. A port that was open once counts as open until the
 * container has a new process. A closed port never ends a task. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_LISTENING_H
#define SKEP_AGENTD_TASKS_CORE_LISTENING_H

#include <stdbool.h>

#include "common/arena.h"
#include "proto/dispatcher.pb-c.h"

enum {
    LISTENING_PORTS_MAX = 64,        /* further ports count as open */
    LISTENING_FIRST_MS = 60 * 1000,  /* the wait for the first port */
    LISTENING_OTHERS_MS = 10 * 1000, /* the wait for the others, from then on */
    LISTENING_QUIET_MS = 3000,       /* a normal start takes so long, and needs no explanation */
};

/* Bit i of each mask stands for ports[i]. */
struct listening {
    uint16_t ports[LISTENING_PORTS_MAX];
    uint32_t count;
    int32_t pid; /* of the process that the masks describe; 0 = none yet */
    uint64_t closed;
    uint64_t local;               /* closed, but open on a loopback address */
    uint64_t began_ms, opened_ms; /* of the first look, and the first that found a port open */
    uint64_t looked_ms;
    bool adopted;   /* `closed` is what the managers know, and no look has confirmed it */
    bool explained; /* the task's error names a closed port */
};

struct listening_look {
    uint64_t open, local;
};

/* Goes on from what the managers know, so that a restart of the agent changes nothing. */
void listening_init(struct listening *l, const Skep__TaskAssignment *a);
/* Notes the container's process. Returns whether it is a new one, whose ports are all closed. */
bool listening_follow(struct listening *l, int32_t pid, bool has_health_check);
/* Takes the result of a look at the sockets. Returns whether to report. */
bool listening_take(struct listening *l, struct listening_look look, uint64_t now_ms);

bool listening_needs_looks(const struct listening *l);
uint32_t listening_interval_ms(const struct listening *l);
/* Tells whether a task that has not been RUNNING yet must go on waiting. */
bool listening_holds(const struct listening *l);
/* Writes the task's error. Returns false if there is nothing to say. */
bool listening_explain(const struct listening *l, char *ret_text, size_t size);
/* Lists the closed ports. */
size_t listening_closed(const struct listening *l, uint32_t ret_ports[LISTENING_PORTS_MAX]);

#endif
