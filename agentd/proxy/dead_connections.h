/* Ends HAProxy's connections to hosts that have lost their power or network. */
#ifndef SKEP_AGENTD_PROXY_DEAD_CONNECTIONS_H
#define SKEP_AGENTD_PROXY_DEAD_CONNECTIONS_H

#include "common/ip.h"

/* Ends the connections from this address whose data stays unacknowledged. Does nothing on a kernel
 * without CONFIG_INET_DIAG_DESTROY. Any thread. */
void proxy_end_dead_connections(const struct ip *source);

#endif
