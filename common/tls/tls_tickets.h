/* Seals and opens session tickets, and keeps the secrets for them.
 *
 * A secret is random and exists only in memory. It seals tickets for a day, opens them for as long
 * as clients may offer them, and is then wiped. So neither a disk nor a backup helps to decrypt
 * recorded traffic. Managers give their secrets to each other, so that a client can resume its
 * session with any of them.
 *
 * Secrets belong to one set of root CAs and are dropped when that changes: a resumed session shows
 * no chain, and a former manager may still know a secret. Thread safe. */
#ifndef SKEP_COMMON_TLS_TLS_TICKETS_H
#define SKEP_COMMON_TLS_TLS_TICKETS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/mem.h"
#include "common/model/token.h"

#define TLS_HOUR_NS (3600LL * 1000000000)
#define TLS_SECRET_SEALS_NS (24 * TLS_HOUR_NS)
#define TLS_SESSION_LIFE_NS (12 * TLS_HOUR_NS) /* clients offer a ticket for at most this long */
/* The additional hour allows for clocks that differ. */
#define TLS_SECRET_LIFE_NS (TLS_SECRET_SEALS_NS + TLS_SESSION_LIFE_NS + TLS_HOUR_NS)

enum {
    TLS_TICKET_SECRET_BYTES = 32,
    TLS_TICKET_SECRETS_MAX = 16, /* beyond this number the oldest secret is dropped */
    TLS_TICKET_BYTES_MAX = 8 << 10,
};

struct tls_ticket_secret {
    uint8_t key[TLS_TICKET_SECRET_BYTES];
    int64_t created_ns; /* wall clock */
};

struct tls_ticket_secrets {
    char root_digest[TOKEN_DIGEST_CHARS + 1];
    uint32_t count;
    struct tls_ticket_secret items[TLS_TICKET_SECRETS_MAX]; /* the newest first */
};

struct tls_tickets;

struct tls_tickets *tls_tickets_new(void);
void tls_tickets_free(struct tls_tickets *t);
/* Drops all secrets unless they belong to these roots. */
void tls_tickets_set_roots(struct tls_tickets *t, const char *root_digest);
/* Wipes the expired secrets and copies the others. The caller wipes its copy. */
void tls_tickets_export(struct tls_tickets *t, int64_t now_ns, struct tls_ticket_secrets *ret);
/* Adds another manager's secrets. Ignores those that are known, expired, or for other roots. */
void tls_tickets_import(struct tls_tickets *t, int64_t now_ns, const struct tls_ticket_secrets *in);

struct tls_ticket_scope {
    const char *root_digest; /* the roots that the connection trusts */
    uint8_t kind;            /* a ticket opens only as the kind that it was sealed as */
    int64_t now_ns;
};
/* Appends a ticket with this content to ret_ticket. Returns false if the ticket does not fit, or if
 * the roots have been replaced. */
bool tls_tickets_seal(struct tls_tickets *t, const struct tls_ticket_scope *scope,
                      const struct buf *content, struct buf *ret_ticket) MUST_CHECK;
/* Appends the ticket's content to ret_content. Returns false for any ticket that does not open. */
bool tls_tickets_open(struct tls_tickets *t, const struct tls_ticket_scope *scope,
                      const uint8_t *ticket, size_t size, struct buf *ret_content) MUST_CHECK;

#endif
