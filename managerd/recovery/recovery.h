/* Brings a former cluster, or a stack that was removed, back from the state in a backup. Pure.
 *
 * The import is first tried on a copy of the store, so that a refusal changes nothing. Its first
 * transaction stores a run that has failed, and its last one replaces that with the run that
 * restores the data and starts the services. If it is interrupted, the same request therefore finds
 * the failed run, and imports what is still absent. */
#ifndef SKEP_MANAGERD_RECOVERY_RECOVERY_H
#define SKEP_MANAGERD_RECOVERY_RECOVERY_H

#include "managerd/store/core.h"

/* Tells whether the request needs a former state. If so, recovery_call() in managerd/calls serves
 * all of it. */
bool recovery_is_needed(const struct store *s, const Skep__BackupRestoreRequest *request);

#endif
