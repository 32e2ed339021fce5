/* Seals TLS sessions into tickets and opens them again (RFC 5077). Servers that were given the same
 * secret open each other's, so that clients resume with any of them. The key that seals is derived
 * from the secret for half a day, the next one takes over by the clock, and a ticket lives a day.
 * Thread safe. */
#ifndef SKEP_COMMON_TLS_TLS_TICKETS_H
#define SKEP_COMMON_TLS_TLS_TICKETS_H

#include <mbedtls/ssl.h>
#include <stdint.h>

#include "common/mem.h"

enum { TLS_TICKET_SECRET_BYTES = 32, TLS_TICKET_EPOCH_S = 12 * 3600 };

struct tls_tickets;
struct tls_ticket_out { /* where mbedTLS wants the ticket */
    uint8_t *start;
    const uint8_t *end;
    size_t size; /* set by tls_tickets_seal() */
};

/* Creates a ticket sealer, which has a secret of its own until it is given another. */
struct tls_tickets *tls_tickets_new(void);
struct tls_tickets *tls_tickets_ref(struct tls_tickets *t);
void tls_tickets_unref(struct tls_tickets *t);
void tls_tickets_share(struct tls_tickets *t, const uint8_t secret[TLS_TICKET_SECRET_BYTES]);

/* Implement mbedtls_ssl_ticket_write_t and _parse_t; now_ns is the wall clock. */
int tls_tickets_seal(struct tls_tickets *t, int64_t now_ns, const mbedtls_ssl_session *session,
                     struct tls_ticket_out *out) MUST_CHECK;
int tls_tickets_open(struct tls_tickets *t, int64_t now_ns, mbedtls_ssl_session *session,
                     const uint8_t *mem, size_t size) MUST_CHECK;

#endif
