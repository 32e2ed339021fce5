/* Creates the agent's parts, and passes their events on. */
#ifndef SKEP_AGENTD_PARTS_H
#define SKEP_AGENTD_PARTS_H

#include "agentd/state.h"

/* Needs the members above the parts. parts_free() also cleans up after a failure. */
bool parts_create(struct agent *ag, struct err *e);
void parts_free(struct agent *ag);

#endif
