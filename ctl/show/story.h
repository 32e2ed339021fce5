/* Tells the timeline as a short story, for `status --since`. */
#ifndef SKEP_CTL_SHOW_STORY_H
#define SKEP_CTL_SHOW_STORY_H

#include "ctl/ops/timeline.h"

/* The list must be without traffic. Clock times are in this host's zone. */
void story_print(FILE *out, struct arena *a, const Skep__TimelineListResponse *list);

#endif
