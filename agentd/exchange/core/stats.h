/* Adds the traffic counters of a container's interfaces to the engine's stats, which are lines of
 * JSON: agentd makes those interfaces, and the engine knows nothing of them. Leaves all other text
 * unchanged. Pure. */
#ifndef SKEP_AGENTD_EXCHANGE_CORE_STATS_H
#define SKEP_AGENTD_EXCHANGE_CORE_STATS_H

#include <stdbool.h>
#include <stddef.h>

#include "agentd/tasks/core/facts.h"
#include "common/buf.h"

/* Returns whether a stats line lacks its networks; ret_container_id then has the container's id. */
bool stats_lacks_networks(const char *line, char ret_container_id[CONTAINER_ID_CHARS + 1]);
/* Appends a stats line to out, adding the interfaces in net_dev, the text of /proc/PID/net/dev. */
int stats_append(struct buf *out, const char *line, const char *net_dev) MUST_CHECK;

#endif
