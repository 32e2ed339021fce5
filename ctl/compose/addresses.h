/* Prints the addresses of a project's routes while a command waits for their certificates. */
#ifndef SKEP_CTL_COMPOSE_ADDRESSES_H
#define SKEP_CTL_COMPOSE_ADDRESSES_H

#include "ctl/cli/cli.h"
#include "ctl/client/objects.h"

struct addresses {
    struct ctl *ctl;
    const struct objects *services;
    uint64_t deadline_ms; /* of the command; 0: none */
    uint64_t began_ms;
    struct strings printed;
    bool done; /* no route is pending, or the wait has lasted long enough */
};

/* Asks the leader once, and prints what is new. It never fails, because the services run. */
void addresses_print(struct addresses *w, struct context *scratch);

#endif
