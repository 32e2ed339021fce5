/* Says how much of a disk the copies of volumes leave free for the tasks. */
#ifndef SKEP_COMMON_MODEL_DISK_RESERVE_H
#define SKEP_COMMON_MODEL_DISK_RESERVE_H

#include <stdint.h>

#include "common/mem.h"

enum { DISK_RESERVE_PERCENT = 5, DISK_RESERVE_BYTES_MAX = 1 << 30 };

static inline uint64_t disk_reserve_bytes(uint64_t size_bytes)
{
    return MIN(size_bytes / 100 * DISK_RESERVE_PERCENT, (uint64_t)DISK_RESERVE_BYTES_MAX);
}

#endif
