/* Keeps a project's secrets and configs up to date. Their data cannot change, so new data becomes a
 * new object, NAME-v2, and the services are updated to it. Names hold a counter and not a hash,
 * which would give a short secret away. */
#ifndef SKEP_CTL_COMPOSE_VERSIONS_H
#define SKEP_CTL_COMPOSE_VERSIONS_H

#include "ctl/stack/stack.h"

/* Finds or creates an object with the data of each of the plan's files, and makes the plan's
 * services refer to it. */
int versions_make(struct stack_plan *plan, struct err *e) MUST_CHECK;
/* Removes the versions that no service of the stack uses, or could be rolled back to. */
int versions_prune(struct ctl *c, const char *stack, struct err *e) MUST_CHECK;

#endif
