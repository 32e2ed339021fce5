/* Derives the states of runs and their steps from what is stored, and checks a step's transitions.
 * Private to this folder. Pure.
 *
 *   WAITING -> BLOCKED   something keeps an upload from starting
 *   WAITING -> RUNNING   it is the step's turn
 *   WAITING -> DONE      a START step has started its service, which needs no job
 *   WAITING -> FAILED    it cannot start, or another step of its group has failed
 *   WAITING -> SKIPPED   it is not needed, or the run ends
 *   BLOCKED -> BLOCKED   the reason may be another one now
 *   BLOCKED -> WAITING   the reason has passed
 *   BLOCKED -> FAILED    the reason has lasted too long, or another upload of its group has failed
 *   BLOCKED -> SKIPPED   its item is gone or stopped, or the run ends
 *   RUNNING -> WAITING   an upload is repeated with its group
 *   RUNNING -> DONE      its job has succeeded, or the service of a STOP step is at rest
 *   RUNNING -> FAILED    its job has failed for good
 *   RUNNING -> SKIPPED   its item is gone, or the run is given up
 *   DONE    -> FAILED    its result is lost, or is useless without the rest of its group
 *
 * Besides, a STOP step runs again from any state when somebody has started its service. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_STATES_H
#define SKEP_MANAGERD_BACKUPS_CORE_STATES_H

#include <stdbool.h>

#include "proto/backups.pb-c.h"

enum step_state { STEP_WAITING, STEP_BLOCKED, STEP_RUNNING, STEP_DONE, STEP_FAILED, STEP_SKIPPED };

/* A run leaves RUN_UNDER_WAY once, for one of the others. One that a cancellation has cut short has
 * failed. */
enum run_state { RUN_UNDER_WAY, RUN_SUCCEEDED, RUN_FAILED };

/* These two accept whatever is stored. */
enum step_state backup_step_state(const Skep__BackupStep *step);
enum run_state backup_run_state(const Skep__BackupRun *run);

/* Tells whether a step is waiting, blocked or running. */
bool backup_step_is_open(const Skep__BackupStep *step);

/* Changes a step's state, and asserts that the transition is listed above. Callers choose steps by
 * their state, so that neither stored data nor a node's report can fail the assertion. */
void backup_step_enter(Skep__BackupStep *step, enum step_state to);
/* Also replaces the text that the step shows, which it borrows. STEP_BLOCKED needs a text, and
 * STEP_WAITING allows none. */
void backup_step_enter_because(Skep__BackupStep *step, enum step_state to, const char *text);

#endif
