/* Freezes, thaws and measures a container through its cgroup, of version 1 or 2. The engine's own
 * pause can deadlock with an exec, ends a health check's start period, and restarts its timer.
 *
 * A cgroup is named by its folder. Any thread may call these functions. */
#ifndef SKEP_AGENTD_VOLUMES_PAUSE_FREEZER_H
#define SKEP_AGENTD_VOLUMES_PAUSE_FREEZER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/spawn.h"

/* Returns the cgroup of the container that has this process, to be freed. Returns NULL if the
 * process is not the container's, or if the agent may not freeze the cgroup. */
char *freezer_find(const char *container_id, int pid);
/* Does the same by looking at all processes, for when the engine cannot be asked for one. */
char *freezer_search(const char *container_id);

/* Asks the kernel to freeze or thaw. Thawing a cgroup that is gone is no error. */
int freezer_set(const char *cgroup, bool frozen, struct err *e);
/* Tells whether freezing has been asked for. */
bool freezer_is_set(const char *cgroup);
/* Tells whether all processes have come to a halt. */
bool freezer_is_complete(const char *cgroup);

/* Starts a watchdog, a process that thaws a cgroup when its time is over or the agent dies. */
int freezer_watchdog_start(struct child *w, const char *cgroup, uint32_t limit_ms,
                           struct err *e) MUST_CHECK;
/* Ends the watchdog, if there is one, and leaves the cgroup as it is. */
void freezer_watchdog_stop(struct child *w);

struct cgroup_use {
    uint64_t cpu_us, memory_bytes, kills; /* the kills are those for lack of memory */
};
/* Updates the figures that the kernel offers. Returns false if not even the time is among them. */
bool freezer_read_use(const char *cgroup, struct cgroup_use *use);
/* Returns how many processes this host has killed for lack of memory; 0 if that is unknown. */
uint64_t freezer_host_kills(void);

#endif
