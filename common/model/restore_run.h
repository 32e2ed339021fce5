/* Reads how far a restore or recovery has come. */
#ifndef SKEP_COMMON_MODEL_RESTORE_RUN_H
#define SKEP_COMMON_MODEL_RESTORE_RUN_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

/* Tells whether the run has begun to replace data. A cancel no longer keeps it from that. */
static inline bool restore_replaces_data(const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (run->steps[i]->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE &&
            run->steps[i]->started_at != 0)
            return true;
    }
    return false;
}

#endif
