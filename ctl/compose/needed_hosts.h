/* Says which hosts a project cannot lose. The leader plans the loss of each host, as for `node
 * what-if`; this file judges what would be left of the project's services and of their siblings. */
#ifndef SKEP_CTL_COMPOSE_NEEDED_HOSTS_H
#define SKEP_CTL_COMPOSE_NEEDED_HOSTS_H

#include "ctl/compose/deployed.h"
#include "proto/plan.pb-c.h"

/* Plans the loss of one node. */
typedef int needed_hosts_plan_fn(void *ctx, const char *node_id, const Skep__PlanResponse **ret);

struct needed_hosts {
    struct arena *arena;
    const char *project;
    const struct objects *nodes, *services, *tasks;
    needed_hosts_plan_fn *plan;
    void *ctx;
    struct objects mirrors;
};

/* Returns the sentence, or NULL if nothing of the project runs, or after Ctrl-C. */
const char *needed_hosts_describe(const struct needed_hosts *q);
/* Asks the managers, and prints the sentence on standard error. It never fails the command. */
void needed_hosts_tell(struct ctl *c, const char *project, const struct objects *nodes);

#endif
