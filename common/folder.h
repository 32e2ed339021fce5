/* Lists, creates and syncs folders. Any thread. */
#ifndef SKEP_COMMON_FOLDER_H
#define SKEP_COMMON_FOLDER_H

#include <dirent.h>
#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

void folder_cleanup(DIR **dir);
#define CLEANUP_DIR __attribute__((cleanup(folder_cleanup)))

/* Returns the next entry other than "." and "..", or NULL. dir may be NULL. */
const struct dirent *folder_next(DIR *dir);
bool folder_exists(const char *path);
/* A missing folder has none; one that cannot be read counts as having some. */
bool folder_has_entries(const char *path);

/* Creates a folder durably and with this mode, whatever the umask. Leaves an existing one alone. */
int folder_make(const char *path, mode_t mode, struct err *e) MUST_CHECK;
/* A name that was created, renamed or removed lasts only once its folder is synced. */
int folder_sync(const char *path, struct err *e) MUST_CHECK;
int folder_sync_parent(const char *path, struct err *e);

#endif
