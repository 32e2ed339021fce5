/* Tells a disk that hangs from one that is slow, by the kernel's counters. Pure. */
#ifndef SKEP_AGENTD_MIRRORS_CORE_HANG_H
#define SKEP_AGENTD_MIRRORS_CORE_HANG_H

#include <stdbool.h>

#include "proto/mirrors.pb-c.h"

struct hang_counters {
    uint64_t reads, writes; /* completed */
    uint64_t pending;
};
/* Adds a block device's file "stat". */
void hang_count(struct hang_counters *c, const char *text);

struct hang_watch {
    uint64_t at_ms;
    uint64_t own_done, host_done;
    uint64_t own_ms, both_ms; /* without progress */
    Skep__MirrorStatus__Progress verdict;
};
/* `own` counts the mirror's requests, and `host` all of the device that has its files. */
void hang_observe(struct hang_watch *w, struct hang_counters own, struct hang_counters host,
                  uint64_t now_ms);

#endif
