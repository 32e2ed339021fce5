/* Ships container logs to the managers that asked: one subscription per reader, one stream per task
 * of it, one LOG_PUBLISH in flight per subscription. A slow reader (pause_ms, or a full buffer)
 * pauses the engine's streams, so that memory stays bounded and the engine waits. A subscription
 * may have the proxy's requests in place of streams. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_RELAY_H
#define SKEP_AGENTD_TASKS_RELAY_H

#include "agentd/engine/docker/engine.h"
#include "agentd/https/core/request_log.h"
#include "agentd/session/link/link.h"
#include "agentd/tasks/core/task_table.h"

struct relay_options { /* pointers are borrowed */
    struct loop *loop;
    struct engine *engine;
    struct link *link;
    const struct task_table *table;
    struct request_log *requests;
};

struct relay;
struct relay *relay_new(const struct relay_options *o);
/* Call link_close() first: a call in flight refers to the relay. NULL is allowed. */
void relay_free(struct relay *rl);

/* Makes the subscriptions those that the managers list. */
void relay_apply(struct relay *rl, const Skep__LogSubscriptionsResponse *resp);
/* Opens the streams of a task that may have a container to read from now. */
void relay_task_changed(struct relay *rl, const struct task_entry *en);
/* Ends all log streams: the session is over and no manager reads them. */
void relay_drop(struct relay *rl);

#endif
