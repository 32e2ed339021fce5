/* Adds to the report of `node what-if` what would become of the mirrors on the lost nodes. */
#ifndef SKEP_CTL_OPS_WHAT_IF_MIRRORS_H
#define SKEP_CTL_OPS_WHAT_IF_MIRRORS_H

#include <jansson.h>

#include "ctl/client/objects.h"
#include "proto/plan.pb-c.h"

struct mirror_loss {
    const Skep__PlanRequest *request;
    struct objects nodes, mirrors, volumes;
};

/* Adds the member Mirrors, if any is concerned. Volumes that would follow their mirror to another
 * host leave the member Volumes, because they stay within reach. Pure. */
void what_if_add_mirrors(struct arena *a, const struct mirror_loss *loss, json_t *report);
/* Reads the mirrors and volumes for the function above, and calls it. */
int what_if_ask_mirrors(struct context *c, const struct objects *nodes,
                        const Skep__PlanRequest *request, json_t *report, struct err *e) MUST_CHECK;

#endif
