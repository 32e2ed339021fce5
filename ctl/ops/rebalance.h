/* Starts, cancels and plans the rebalancing of services. */
#ifndef SKEP_CTL_OPS_REBALANCE_H
#define SKEP_CTL_OPS_REBALANCE_H

#include "ctl/client/objects.h"
#include "proto/plan.pb-c.h"

struct rebalance_order {
    Skep__Service **services;
    size_t count;
    bool by_load, cancel; /* as in ServiceRebalanceRequest */
};

/* Fills o with all replicated services, by name. */
int rebalance_all(struct context *c, struct rebalance_order *o, struct err *e) MUST_CHECK;
int rebalance_send(struct context *c, const struct rebalance_order *o, struct err *e) MUST_CHECK;
/* Asks what rebalance_send() would lead to, and replaces each service of o by what it would become.
 * *ret_incomplete is "", or says which limit ended the plan early. */
int rebalance_plan(struct context *c, struct rebalance_order *o, const char **ret_incomplete,
                   struct err *e) MUST_CHECK;

#endif
