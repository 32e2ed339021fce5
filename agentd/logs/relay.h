/* Ships container logs to the managers that asked: one subscription per reader, one stream per task
 * of it, one LOG_PUBLISH in flight per subscription. A slow reader (pause_ms, or a full buffer)
 * pauses the engine's streams, so that memory stays bounded and the engine waits. A subscription
 * may have the proxy's requests in place of streams. Loop thread. */
#ifndef SKEP_AGENTD_LOGS_RELAY_H
#define SKEP_AGENTD_LOGS_RELAY_H

#include "agentd/part/part.h"

/* Opens the streams of a task that may have a container to read from now. */
void relay_task_changed(struct relay *rl, const struct task_entry *en);

#endif
