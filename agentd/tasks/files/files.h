/* Keeps the secret and config files of tasks: a directory per task below one tmpfs of this node,
 * root only, each file mounted read-only into the container by the engine. Their data never reaches
 * a disk. Loop thread: the writes are small and go to memory. */
#ifndef SKEP_AGENTD_TASKS_FILES_FILES_H
#define SKEP_AGENTD_TASKS_FILES_FILES_H

#include <stdint.h>
#include <stdbool.h>

#include "agentd/engine/docker/container.h"
#include "agentd/tasks/core/container.h"
#include "agentd/tasks/core/payload.h"
#include "common/err.h"
#include "common/mem.h"

/* Makes <run_dir>/tasks and mounts a tmpfs there. If run_dir is on a tmpfs already, mounts one only
 * if the kernel can keep it out of swap and the engine sees this process's mounts. Keeps existing
 * files: running containers have them mounted. *ret_dir is malloc'ed. */
int files_open(const char *run_dir, const char *engine_socket, char **ret_dir,
               struct err *e) MUST_CHECK;

/* Returns the directory of one task's files: "<dir>/<task id>". */
char *files_task_dir(const char *dir, const char *task_id);

/* Writes the files of a plan, contents[i] for plan->files[i], and makes the pipes of its gate. What
 * an earlier attempt left is replaced. */
int files_write(const char *dir, const char *task_id, const struct container_plan *plan,
                const struct payload *contents, struct err *e) MUST_CHECK;

/* Replaces the folder of a container's first task with a link to that of its heir. */
int files_redirect(const char *dir, const char *first_id, const char *heir_id,
                   struct err *e) MUST_CHECK;

/* Gives all of a task's files the SELinux label of its container ("" = none). File systems without
 * labels need none. */
int files_label(const char *dir, const char *task_id, const char *label, struct err *e) MUST_CHECK;

/* ---- the gate's pipes (tasks/core/gate.h), and a note that it was or is being opened ---- */

/* Opens the pipe that tells the gate to go on. -ERR_UNAVAILABLE: no program waits at the gate. */
int files_gate_open(const char *dir, const char *task_id, int *ret_fd, struct err *e) MUST_CHECK;
/* Opens the pipe on which the gate's program says what went wrong; do so before the gate is opened.
 * Never blocks. */
int files_gate_result(const char *dir, const char *task_id, int *ret_fd, struct err *e) MUST_CHECK;
/* Notes on disk that the gate of process pid is being opened, before that is done, so that a
 * restarted agent knows what has happened. */
int files_gate_mark(const char *dir, const char *task_id, int32_t pid, struct err *e) MUST_CHECK;
bool files_gate_marked(const char *dir, const char *task_id, int32_t pid);

/* Writes a container's name and its addresses in its first network into its /etc/hosts. A failure
 * does not keep the container from running. */
void files_add_hosts(const struct container_place *place, const Skep__NetworkAttachment *first,
                     const char *task_id);

/* Overwrites and removes a task's files; nothing there is success. */
void files_wipe(const char *dir, const char *task_id);
/* Removes directories whose task keep() does not know. */
void files_sweep(const char *dir, bool (*keep)(void *ctx, const char *task_id), void *ctx);

#endif
