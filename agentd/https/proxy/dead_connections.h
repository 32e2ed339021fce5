/* Finds HAProxy's connections to tasks, and ends those to hosts that have lost their power or
 * network. */
#ifndef SKEP_AGENTD_HTTPS_PROXY_DEAD_CONNECTIONS_H
#define SKEP_AGENTD_HTTPS_PROXY_DEAD_CONNECTIONS_H

#include "agentd/https/core/backend.h"

/* Ends the connections from these addresses whose data stays unacknowledged. Does nothing on a
 * kernel without CONFIG_INET_DIAG_DESTROY. Any thread. */
void proxy_end_dead_connections(const struct proxy_sources *sources);
/* Tells whether there is a connection from this address. Any thread. */
bool proxy_has_connections(const struct ip *source);

#endif
