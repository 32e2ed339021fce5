/* Explains a failure from restic's messages, because version 0.14 has one exit status for all. */
#ifndef SKEP_COMMON_RESTIC_FAILURE_H
#define SKEP_COMMON_RESTIC_FAILURE_H

#include "common/err.h"
#include "proto/backups.pb-c.h"

#define RESTIC_RETRY_TEXT "returned error, retrying after"

/* Returns a code of restic_result(), or -ERR_IO for an unknown cause. */
int restic_explain(const char *messages, const Skep__BackupAccess *access, struct err *e);

#endif
