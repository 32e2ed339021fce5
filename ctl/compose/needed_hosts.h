/* Says what the loss of each host would do to a project. The leader plans each loss, as for `node
 * what-if`; this file picks what concerns the project. It names effects, and gives no advice. */
#ifndef SKEP_CTL_COMPOSE_NEEDED_HOSTS_H
#define SKEP_CTL_COMPOSE_NEEDED_HOSTS_H

#include "ctl/compose/deployed.h"
#include "ctl/ops/volume_view.h"
#include "proto/plan.pb-c.h"

/* Plans the loss of one node. */
typedef int needed_hosts_plan_fn(void *ctx, const char *node_id, const Skep__PlanResponse **ret);

struct needed_hosts {
    struct arena *arena;
    const char *project;
    struct volume_view view; /* with the project's services */
    struct objects tasks, volumes;
    needed_hosts_plan_fn *plan;
    void *ctx;
    bool at_terminal;
    const char *host_network; /* its id */
    bool behind_proxy;        /* the cluster trusts an outer proxy or load balancer */
    bool may_ask;             /* the user may run `node what-if` */
};

/* Returns the lines; none if nothing of the project runs, or after Ctrl-C. */
struct strings needed_hosts_describe(const struct needed_hosts *q);
/* Asks the managers, and prints the lines on standard error. It never fails the command. */
void needed_hosts_tell(struct ctl *c, const char *project);

#endif
