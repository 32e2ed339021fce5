/* Gives the steps of this host's builds the highest OOM score, so that the kernel ends them first
 * when memory runs out. No option of the engine does that, and BuildKit's steps would inherit the
 * engine's own protection. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_BUILDS_H
#define SKEP_AGENTD_TASKS_BUILDS_H

#include <jansson.h>

#include "common/loop.h"

/* Watches the engine with this data folder. *b starts as NULL, and stays so after a failure. */
struct builds;
void builds_watch(struct builds **b, struct loop *loop, const char *engine_root);
/* b may be NULL. */
void builds_free(struct builds *b);
/* The legacy builder's containers have no mark. They name their image by its id, keep no log and
 * ask for no mount. Every task has a mount or a score. Pure. */
bool builds_is_legacy_step(const json_t *config, const json_t *host);

#endif
