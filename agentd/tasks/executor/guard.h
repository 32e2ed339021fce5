/* Keeps the engine's socket and the agent's own directories out of containers: the socket gives
 * control of the host, and the directories hold the node's key. Compares places (a file system and
 * a path in it), not names. So it recognises a symlink, a bind mount, "//", /proc/1/root or the
 * underlying disk, and also what a container has mounted in the end, however it came there.
 *
 * All functions except guard_find() may block on a dead file system. Any thread. */
#ifndef SKEP_AGENTD_TASKS_EXECUTOR_GUARD_H
#define SKEP_AGENTD_TASKS_EXECUTOR_GUARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/mem.h"

struct guard;

/* Takes the paths to guard and reads the host's mounts as they are now. Paths that do not exist
 * guard nothing. */
struct guard *guard_new(const char *const *paths, size_t count);
/* Also guards the file systems that are mounted in this folder, which are mirrors. The files of
 * their volumes may be mounted through the engine's folder, like those of any other volume. */
void guard_add_mirrors(struct guard *g, const char *folder);
void guard_free(struct guard *g);

/* Returns whether mounting path would give access to a guarded place; false if path does not
 * exist. */
bool guard_covers(const struct guard *g, const char *path);
/* Searches a process's mounts for a guarded place. Returns the mount point, malloc'ed; NULL when
 * there is none or the process is gone. Ignores what another mount covers. allowed: NULL-terminated
 * paths that the process may see, guarded or not. */
char *guard_find(const struct guard *g, int32_t pid, const char *const *allowed);

#endif
