/* Makes the writes to a mirrored volume synchronous, by ext4's attribute S on each of its files and
 * folders. New ones inherit it, and on a folder it also covers creating, renaming and deleting. The
 * mount option would slow down all volumes of the mirror. */
#ifndef SKEP_AGENTD_VOLUMES_SYNC_WRITES_H
#define SKEP_AGENTD_VOLUMES_SYNC_WRITES_H

#include "agentd/volumes/place.h"

/* Visits every file if the setting has changed, so it may block for long. Containers may use the
 * volume meanwhile. Only switching it on can fail, and a later call may then succeed. */
int sync_writes_set(struct mirrors *m, const struct id *mirror, const char *data, bool on,
                    struct err *e) MUST_CHECK;

#endif
