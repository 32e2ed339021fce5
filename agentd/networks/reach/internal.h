/* Declares what the files of this folder share. */
#ifndef SKEP_AGENTD_NETWORKS_REACH_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_REACH_INTERNAL_H

#include "agentd/networks/reach/reach.h"

enum {
    REACH_NETWORKS_MAX = 4,
    REACH_PORTS_MAX = 8,
    REACH_TARGETS_MAX = 2 * REACH_NETWORKS_MAX + REACH_PORTS_MAX,
    /* A balancer takes its tasks in turn, so several connections test several tasks. */
    REACH_TRIES_MAX = 3,
};

enum reach_kind { REACH_NAME, REACH_ADDRESS, REACH_PORT };

struct reach_target {
    enum reach_kind kind;
    struct ip to;
    uint16_t port;
    size_t tries;

    /* These are set unless the kind is REACH_PORT. */
    const char *network, *asker; /* the names of the network and of the asking task's service */
    int32_t pid;
    struct ip from; /* that task's address in the network */

    /* These are set for REACH_NAME. */
    const char *name;
    struct ip expected; /* must be in the answer; family 0: any address will do */
};

struct reach_plan {
    struct reach_target targets[REACH_TARGETS_MAX];
    size_t count;
    bool incomplete; /* a limit has left out networks or ports */
};

/* targets.c: chooses what to test. The strings are copied into a. Pure. */
void reach_plan_make(const struct reach_options *o, struct arena *a, struct reach_plan *ret);

#endif
