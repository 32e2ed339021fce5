/* Cleans up after earlier builds of `compose up`, which stored changed data as NAME-v2, NAME-v3 and
 * so on. A deployment now moves the services back to NAME, which has versions of its own. */
#ifndef SKEP_CTL_COMPOSE_NUMBERED_FILES_H
#define SKEP_CTL_COMPOSE_NUMBERED_FILES_H

#include "ctl/stack/stack.h"

/* Removes the stack's numbered secrets and configs that none of its services uses, or could be
 * rolled back to. */
int numbered_files_prune(struct ctl *c, const char *stack, struct err *e) MUST_CHECK;

#endif
