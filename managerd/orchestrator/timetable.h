/* Decides when a scheduled service runs (timetable.c), and carries out its runs (runs.c). */
#ifndef SKEP_MANAGERD_ORCHESTRATOR_TIMETABLE_H
#define SKEP_MANAGERD_ORCHESTRATOR_TIMETABLE_H

#include "managerd/orchestrator/internal.h"

/* Adds to status an entry for the next scheduled time if that has come, and plans the one after. */
void timetable_advance(struct pass *p, Skep__ScheduleStatus *status);

/* Takes the place of the mode's pass for a service with a schedule, also while it is stopped. */
void runs_pass(struct pass *p);

#endif
