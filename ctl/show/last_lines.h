/* Ends a failed command with what a task has logged, and with the leader's advice. */
#ifndef SKEP_CTL_SHOW_LAST_LINES_H
#define SKEP_CTL_SHOW_LAST_LINES_H

#include "ctl/cli/cli.h"

/* Writes the task's error and its last log lines to standard error, or why they cannot be read.
 * Returns the ID of its service, or NULL if that is gone or not known. */
const char *last_lines_print(struct ctl *c, const char *task_id);
/* Writes the command of these services' problems. Without one, a terminal gets `ctl why`. */
void last_lines_advise(struct ctl *c, const struct strings *service_ids);

#endif
