/* Relays bytes both ways between a client's socket and an engine after an HTTP upgrade. */
#ifndef SKEP_CTL_API_HTTP_SPLICE_H
#define SKEP_CTL_API_HTTP_SPLICE_H

#include <stddef.h>

#include "ctl/client/exchange.h"

/* Relays until both directions have ended or either has failed. early: bytes that the client has
 * already sent. Frees x; the caller closes fd. */
void splice_both(int fd, const void *early, size_t size, struct exchange *x);

#endif
