/* Reads the end of a task's log, which usually says why the task failed. */
#ifndef SKEP_CTL_OPS_TASK_OUTPUT_H
#define SKEP_CTL_OPS_TASK_OUTPUT_H

#include "ctl/client/objects.h"

struct task_output {
    const char *task_id;
    uint32_t lines_max;
    uint32_t limit_ms; /* the task's node may be unreachable */
    enum task_output_source { TASK_OUTPUT_CONTAINER, TASK_OUTPUT_KEPT, TASK_OUTPUT_BOTH } source;
};
/* Chooses the last distinct lines, and earlier ones that mention an error. If the reading fails,
 * `lines` gets those that have arrived. */
int task_output_read(struct context *c, const struct task_output *o, struct strings *lines,
                     struct err *e) MUST_CHECK;

#endif
