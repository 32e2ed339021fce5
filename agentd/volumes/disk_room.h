/* Tells how much a copy or a restore of a volume may write to a file system. Some space is kept in
 * reserve, because the host's tasks write to the same disk. */
#ifndef SKEP_AGENTD_VOLUMES_DISK_ROOM_H
#define SKEP_AGENTD_VOLUMES_DISK_ROOM_H

#include <stdint.h>

#include "common/err.h"

struct disk_room {
    uint64_t free_bytes, reserve_bytes;
    uint64_t usable_bytes; /* what is free beyond the reserve */
};

int disk_room_of(const char *path, struct disk_room *ret, struct err *e) MUST_CHECK;
/* Fails with -ERR_NO_SPACE when only the reserve is left. */
int disk_room_check(const char *path, struct err *e) MUST_CHECK;

#endif
