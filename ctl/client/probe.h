/* Tries whether an address accepts connections. */
#ifndef SKEP_CTL_CLIENT_PROBE_H
#define SKEP_CTL_CLIENT_PROBE_H

#include <sys/socket.h>

/* Returns 0 or an errno value. */
int client_probe(const struct sockaddr *address, socklen_t size, int limit_ms);

#endif
