/* Checks the address and the variables of a repository, and keeps them out of messages. No I/O. */
#ifndef SKEP_COMMON_RESTIC_ACCESS_H
#define SKEP_COMMON_RESTIC_ACCESS_H

#include "common/arena.h"
#include "common/err.h"
#include "proto/backups.pb-c.h"

/* Refuses what could run a program or read a file of the host. restic_start() checks this too. */
int restic_check_access(const Skep__BackupAccess *access, struct err *e) MUST_CHECK;
/* Returns the value of a variable, or NULL. */
const char *restic_variable(const Skep__BackupAccess *access, const char *name);
/* Returns the address for restic, which may contain credentials. */
const char *restic_address(struct arena *a, const Skep__BackupAccess *access);
/* Returns the arguments of ssh that name the server of an SFTP repository, or NULL. They need no
 * quotes in a shell. */
const char *restic_ssh_target(struct arena *a, const char *repository);
/* Returns a copy of text without the password and the secret variables. */
char *restic_redact(struct arena *a, const Skep__BackupAccess *access, const char *text);

#endif
