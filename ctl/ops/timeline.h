/* Reads the cluster's timeline, and words and groups its entries, for `status` and the web page. */
#ifndef SKEP_CTL_OPS_TIMELINE_H
#define SKEP_CTL_OPS_TIMELINE_H

#include "ctl/ops/problems.h"
#include "proto/timeline.pb-c.h"

#define TIMELINE_IS(entry, NAME) ((entry)->type == SKEP__TIMELINE_ENTRY__TYPE__##NAME)

/* The list lives in the context's arena. The other functions are pure. */
int timeline_get(struct context *c, const Skep__TimelineListRequest *request,
                 const Skep__TimelineListResponse **ret, struct err *e) MUST_CHECK;
/* Returns "node w1 was down for 40s", which is safe to print. */
const char *timeline_text(struct arena *a, const Skep__TimelineEntry *e);
/* Returns the index after the last entry of the incident that begins with the entry `first`. */
size_t timeline_incident_end(const Skep__TimelineListResponse *list, size_t first);
/* Returns a copy without the entries that only repeat another of their incident. */
const Skep__TimelineListResponse *timeline_fold(struct arena *a,
                                                const Skep__TimelineListResponse *list);
/* Returns {Entries, Traffic, Gaps} (docs/reference/problems.md), which the caller owns. */
json_t *timeline_json(struct arena *a, const Skep__TimelineListResponse *list);

#endif
