/* Keeps track of the containers that are frozen for the copy of a volume, so that a pause does not
 * harm their tasks: a check that it spoils does not count, a stop ends it, and the next agent ends
 * one that a crash has left. Any thread may call these functions; `id` is a container's. */
#ifndef SKEP_AGENTD_VOLUMES_PAUSE_PAUSES_H
#define SKEP_AGENTD_VOLUMES_PAUSE_PAUSES_H

#include "agentd/tasks/core/facts.h"
#include "common/err.h"

struct pauses;

/* Also thaws the containers that an earlier agent left frozen. */
struct pauses *pauses_new(const char *run_dir);
/* NULL is allowed. */
void pauses_free(struct pauses *p);

/* ---- for the job that copies a volume ---- */

/* Takes a container's checks before a pause. Returns false if the pause should wait, because the
 * container is being stopped, needs an undisturbed check, or may be starting an exec. */
bool pauses_prepare(struct pauses *p, const char *id, const char *cgroup,
                    const struct health_log *log, uint32_t limit_ms);
/* Asks the kernel to freeze a prepared container. It may be repeated. */
int pauses_freeze(struct pauses *p, const char *id, struct err *e) MUST_CHECK;
/* Returns false if a container stays frozen; it is then stuck. */
bool pauses_thaw_all(struct pauses *p);
/* Notes whether a container that the engine has paused cannot be resumed. */
void pauses_set_stuck(struct pauses *p, const char *id, bool stuck);

/* ---- for the tasks ---- */

/* A container that is being stopped is thawed and not frozen again: it needs its grace period. */
void pauses_set_stopping(struct pauses *p, const char *id, bool stopping);
/* Holds further pauses of a container back, or allows them again. Returns false if a pause has
 * begun or is about to. */
bool pauses_hold(struct pauses *p, const char *id, bool held);
/* Tells whether an exec may be started now. If so, no pause begins in the next moments. */
bool pauses_admit_exec(struct pauses *p, const char *id);
/* Tells whether a container is still frozen although its pause is over. */
bool pauses_is_stuck(struct pauses *p, const char *id);
/* Tells whether a container is frozen, or was at any time since since_ms. */
bool pauses_since(struct pauses *p, const char *id, uint64_t since_ms);
/* Corrects the facts if the engine calls their container unhealthy only because of pauses. */
void pauses_excuse(struct pauses *p, struct container_facts *facts);

#endif
