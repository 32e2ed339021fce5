/* Runs one connection's TLS over memory: what the other side sent goes into `in`, what it has to
 * get comes out of `out`, and the caller moves the bytes. No I/O, no threads: the caller holds its
 * own lock. Also declares what tls.c (credentials) shares with this code. */
#ifndef SKEP_COMMON_TLS_TLS_CONN_H
#define SKEP_COMMON_TLS_TLS_CONN_H

#include <mbedtls/ssl.h>
#include <mbedtls/x509_crt.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "common/buf.h"
#include "common/tls/tls.h"

enum {
    TLS_ADDRESS_CHARS_MAX = 128,
    TLS_WIRE_BYTES_MAX = 256 << 10, /* of `in` and of `out` */
};

/* The credentials built from a context's options; immutable, shared by the connections made with
 * it. */
struct tls_credentials {
    atomic_uint refs;
    struct tls_context *context; /* outlives them: their holder also holds the context */
    enum tls_peer_check check;
    bool has_own;
    struct tls_identity own;
    char root_digest[64]; /* "" without roots */
    uint64_t version;     /* of the context's: another certificate or other roots, another number */
    mbedtls_x509_crt roots, chain;
    mbedtls_pk_context key;
    mbedtls_ssl_config server, client;
    struct tls_tickets *tickets;
};

struct tls_peer {
    bool handshake_done; /* and the peer accepted */
    bool resumed;
    bool has_identity; /* false where no certificate is asked for */
    struct tls_identity identity;
    struct err why; /* why the handshake failed, if it did; code 0 otherwise */
};

struct tls_conn {
    struct buf in;  /* the caller adds to it while it is empty: when tls_conn_read() said 0 */
    struct buf out; /* the caller takes all */
    struct tls_peer peer;

    /* Private. */
    struct tls_credentials *credentials;
    size_t in_at; /* of `in`: consumed */
    bool server;
    bool verified;    /* the verify callback saw a chain: not a resumed session */
    uint8_t root[32]; /* SHA-256 of the root that the chain ended in; zero: not known */
    bool lingering;   /* failed, but open until the client has read our alert */
    int failed;       /* sticky: mbedTLS must not be called again after a fatal error */
    mbedtls_ssl_context ssl;
    char address[TLS_ADDRESS_CHARS_MAX];
    char session_of[TLS_ADDRESS_CHARS_MAX]; /* the address whose session is offered */
};

/* address names the server that a client connects to: its sessions are kept under it. */
struct tls_conn *tls_conn_new(struct tls_context *t, bool server, const char *address);
void tls_conn_free(struct tls_conn *c);
/* Takes from `in`, and goes on with the handshake first. Returns how many bytes were said, 0 when
 * more has to arrive, or a negative code when the connection is over: then peer.why tells of a
 * handshake that failed. */
int tls_conn_read(struct tls_conn *c, uint8_t *mem, size_t size) MUST_CHECK;
/* Whether tls_conn_read() has something before more arrives. */
bool tls_conn_pending(const struct tls_conn *c);
/* Adds to `out` and returns how many bytes it took: none before the handshake is done, nor after
 * the end, which tls_conn_read() tells. Also begins the handshake. */
size_t tls_conn_write(struct tls_conn *c, const uint8_t *mem, size_t size);
/* Whether a peer that was accepted would be accepted again now: by the roots of now, not removed,
 * not expired. Returns 0, or 1 when signatures had to be checked for that, which takes a
 * millisecond and is not repeated, or -ERR_* with e. */
int tls_conn_check(struct tls_conn *c, struct err *e) MUST_CHECK;
/* Our own certificate or our roots have been replaced since the handshake began. */
bool tls_conn_outdated(const struct tls_conn *c);

/* tls.c for tls_conn.c */
void tls_context_ref(struct tls_context *t);
void tls_context_unref(struct tls_context *t);
/* The current credentials, with references on them and on the context. */
struct tls_credentials *tls_credentials_get(struct tls_context *t);
void tls_credentials_put(struct tls_credentials *c);
void tls_context_count(struct tls_context *t, const struct tls_peer *peer);
/* The rules for a peer's leaf, apart from its chain. server_side: this end is the server. */
int tls_check_peer(const struct tls_credentials *c, const mbedtls_x509_crt *leaf, bool server_side,
                   struct tls_identity *ret, struct err *e) MUST_CHECK;
/* 0, or the MBEDTLS_X509_BADCERT_* flag that says how now is outside of a validity. */
uint32_t tls_check_time(const struct tls_context *t, const mbedtls_x509_crt *crt);
/* Copies a session to resume into ssl, if there is one: that of this address or, for a worker, one
 * with another manager. ret_of: the session's address; "": none. */
void tls_session_load(const struct tls_credentials *c, const char *address,
                      mbedtls_ssl_context *ssl, char ret_of[TLS_ADDRESS_CHARS_MAX]);
void tls_session_save(const struct tls_credentials *c, const char *address,
                      const mbedtls_ssl_context *ssl);
void tls_session_forget(struct tls_context *t, const char *address);

#endif
