/* Prints the end of a failed task's log, which usually says why it failed. */
#ifndef SKEP_CTL_SHOW_LAST_LINES_H
#define SKEP_CTL_SHOW_LAST_LINES_H

#include "ctl/cli/cli.h"

enum { LAST_LINES_MAX = 20 };

/* Writes the task's error and its last log lines to standard error, or why they cannot be read. */
void last_lines_print(struct ctl *c, const char *task_id);

#endif
