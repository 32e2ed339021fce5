/* Stands in for the agents of a sandbox. On every node that is up, tasks start and stop as they are
 * told, jobs succeed, and volumes are copied without error. Private to this folder. */
#ifndef SKEP_MANAGERD_PLANS_CORE_AGENTS_H
#define SKEP_MANAGERD_PLANS_CORE_AGENTS_H

#include "managerd/mirrors/core/keeper.h"
#include "managerd/volumes/core/mover.h"

struct ideal_agents;

struct ideal_agents *ideal_agents_new(void);
void ideal_agents_free(struct ideal_agents *a);

/* Looks at all services and tasks. */
void ideal_agents_begin(struct ideal_agents *a, const struct store *s);
/* Takes note of a task that was created or changed. */
void ideal_agents_notice(struct ideal_agents *a, const Skep__Task *t);
/* Adds the next state of the noticed tasks to tx, as far as they fit. */
void ideal_agents_report(struct ideal_agents *a, const struct core_env *env, struct store_tx *tx);
/* Reports the mover's new steps as done. Returns true when the mover has to run. */
bool ideal_agents_move_volumes(struct mover *m, const struct core_env *env);
/* Reports that every host that is up has done what its mirrors ask for. Returns true when the
 * keeper has to run. */
bool ideal_agents_keep_mirrors(struct keeper *k, const struct store *s);

#endif
