/* Lists the agent's parts, and creates and frees them. No part knows this file. */
#ifndef SKEP_AGENTD_PARTS_H
#define SKEP_AGENTD_PARTS_H

#include "agentd/part/part.h"

extern const struct agent_part *const agent_parts[]; /* ends with NULL */

/* Creates ag->parts until one fails. parts_free() also cleans up after a failure. */
int parts_create(struct agent *ag, struct err *e) MUST_CHECK;
void parts_free(struct agent *ag);

#endif
