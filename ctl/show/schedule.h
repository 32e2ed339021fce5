/* Shows the schedule of a service, its next run and the history of its runs. */
#ifndef SKEP_CTL_SHOW_SCHEDULE_H
#define SKEP_CTL_SHOW_SCHEDULE_H

#include <stdio.h>

#include "ctl/cli/cli.h"
#include "proto/objects.pb-c.h"

/* Tells whether the leader has looked at the current schedule: it has a next run, or an error. */
bool schedule_is_planned(const Skep__Service *s);
/* Returns a text such as "0 3 * * * Europe/Berlin, next run in 5 hours". */
const char *schedule_summary(struct ctl *c, const Skep__Service *s);
/* Returns a text such as "failed: task: non-zero exit (3)". */
const char *schedule_result(struct ctl *c, const Skep__ScheduleRun *run);
/* Prints the lines of `service inspect --pretty`. */
void schedule_pretty(struct ctl *c, FILE *out, const Skep__Service *s);

#endif
