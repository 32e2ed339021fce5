/* Declares what the task commands share with each other and with other groups. */
#ifndef SKEP_CTL_CMD_TASK_TASK_H
#define SKEP_CTL_CMD_TASK_TASK_H

#include "common/spawn.h"
#include "ctl/cmd/cmd.h"

/* Runs the command's arguments, from the second on, in the task `ref`, with the options of `exec`.
 * Returns the exit status. */
struct session;
int task_exec_in(struct session *s, const char *ref, const struct strings *env);
/* Copies between a path in a task and a local one, with the options of `cp`. Returns the exit
 * status. */
int task_copy_between(struct ctl *c, const char *from, const char *to);
/* Starts this machine's tar, with a pipe for the archive at its standard input. */
int task_copy_start_tar(struct ctl *c, const char *const args[], struct child *ret, struct err *e);
/* Prints `stats` for the running tasks that pass the filter. Returns the exit status. */
int task_stats_of(struct ctl *c, Skep__ObjectFilter *filter);

#endif
