/* Joins a listener to its HTTP servers and, for TCP, to a TLS terminator. Used by the main thread.
 */
#ifndef SKEP_CTL_API_ENDPOINT_H
#define SKEP_CTL_API_ENDPOINT_H

#include "ctl/api/http/listeners.h"
#include "ctl/api/server.h"
#include "ctl/client/context.h"

struct endpoint {
    /* Set by the caller: */
    struct server *server;
    const struct listener *listener;
    const struct strings *tls_names;

    struct http_server http[2]; /* the second serves read-only clients of the TLS terminator */
    struct tls_terminator *terminator; /* NULL without TLS, and until there is a certificate */
    bool waits;                        /* the wait for a certificate was logged */
};

/* Starts serving. Opens c's client if it is needed for a certificate. */
int endpoint_open(struct endpoint *p, struct context *c, struct err *e) MUST_CHECK;
/* Tries again to get a certificate if there is none. Returns whether the endpoint serves. */
bool endpoint_retry(struct endpoint *p, struct context *c);

#endif
