/* Runs the server side of TLS (common/tls/tls_conn.h) on a blocking socket, and relays between it
 * and a plain socket. */
#ifndef SKEP_CTL_API_HTTP_TLS_SOCKET_H
#define SKEP_CTL_API_HTTP_TLS_SOCKET_H

#include <stdint.h>

#include "common/tls/tls_conn.h"

/* Returns the connection after a successful handshake within timeout_ms, or NULL. */
struct tls_conn *tls_socket_accept(struct tls_context *t, int fd, uint32_t timeout_ms);
/* Relays both directions, in this thread and one more, until either side has closed. The client's
 * half-close is passed on. Shuts both sockets down, but does not close them. */
void tls_socket_relay(struct tls_conn *tls, int fd, int plain_fd);
/* Tells the client that its certificate was revoked. */
void tls_socket_refuse(struct tls_conn *tls, int fd);

#endif
