/* Measures how much CPU and memory this host uses, from /proc/stat and /proc/meminfo. */
#ifndef SKEP_AGENTD_SESSION_HOST_USAGE_H
#define SKEP_AGENTD_SESSION_HOST_USAGE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/health.pb-c.h"

enum { HOST_USAGE_INTERVAL_MS = 4000 };
enum { HOST_MEMORY_SHORT_MS = 30 * 60 * 1000 }; /* longer than most builds */

struct host_usage { /* all zero before the first sample */
    uint64_t due_ms;
    uint64_t busy_ticks, total_ticks;
    uint64_t low_ms; /* for which little memory has been available */
    bool measured, is_short;
    Skep__HostUsage result;
};

/* Takes a sample from the folder `proc` if one is due. Returns the usage between the last two
 * samples, which points into u, or NULL if that is not known. */
Skep__HostUsage *host_usage_get(struct host_usage *u, const char *proc, uint64_t now_ms);

#endif
