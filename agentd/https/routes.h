/* Connects the agent to agentd/https/proxy: fetches the routes from the leader, passes on the tasks
 * of the network tables, and reports the proxy's state. Loop thread. */
#ifndef SKEP_AGENTD_HTTPS_ROUTES_H
#define SKEP_AGENTD_HTTPS_ROUTES_H

#include "agentd/part/part.h"
#include "proto/fitness.pb-c.h"

void routes_announce_shutdown(struct routes *r);
/* Stops the proxy for good, because the host shuts down. Call it until it returns true. */
bool routes_shut_down(struct routes *r);
/* Does what proxy_check_tick() does, as far as the leader allows. */
Skep__Symptom__Cause routes_check_tick(struct routes *r);

#endif
