/* Runs one connection's TLS over memory: what the other side sent goes into `in`, what it has to
 * get comes out of `out`, and the caller moves the bytes. No I/O, no threads: the caller holds its
 * own lock. */
#ifndef SKEP_COMMON_TLS_TLS_CONN_H
#define SKEP_COMMON_TLS_TLS_CONN_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/tls/tls.h"

enum {
    TLS_ADDRESS_CHARS_MAX = 128,
    TLS_WIRE_BYTES_MAX = 256 << 10, /* of `in` and of `out` */
};

struct tls_peer {
    bool handshake_done; /* and the peer accepted */
    bool resumed;
    bool has_identity; /* false where no node's certificate is asked for */
    bool closed;       /* the peer has said that it sends no more; it may still read */
    bool try_again;    /* the server refused the client's ticket; the client connects without it */
    struct tls_identity identity;
    struct tls_user user; /* without a name unless the peer is a user */
    struct err why;       /* why the handshake failed, if it did; code 0 otherwise */
};

/* The public part of a connection. */
struct tls_conn {
    struct buf in;  /* the caller adds to it while it is empty: when tls_conn_read() said 0 */
    struct buf out; /* the caller takes all */
    struct tls_peer peer;
};

/* address names the server that a client connects to: its sessions are kept under it. */
struct tls_conn *tls_conn_new(struct tls_context *t, bool server, const char *address);
/* Makes a client that accepts only this node as its server, whatever its role. It neither resumes
 * nor keeps a session, because a resumed session does not prove which node answers. */
struct tls_conn *tls_conn_new_to_node(struct tls_context *t, struct id node);
void tls_conn_free(struct tls_conn *conn);
/* Takes from `in` and advances the handshake. Returns 1 once it is done, 0 while more has to
 * arrive, or a negative code: then peer.why has the reason. After refusing a client, a server goes
 * on returning 0, so that the client can read why before the connection closes. */
int tls_conn_handshake(struct tls_conn *conn) MUST_CHECK;
/* Takes from `in`, and goes on with the handshake first. Returns how many bytes were said, 0 when
 * more has to arrive, or a negative code when nothing more will: then peer.why tells of a
 * handshake that failed, and peer.closed of an orderly end. */
int tls_conn_read(struct tls_conn *conn, uint8_t *mem, size_t size) MUST_CHECK;
/* Whether tls_conn_read() has something before more arrives. */
bool tls_conn_pending(const struct tls_conn *conn);
/* Adds to `out` and returns how many bytes it took: none before the handshake is done, nor after
 * the end, which tls_conn_read() tells. Also begins the handshake. */
size_t tls_conn_write(struct tls_conn *conn, const uint8_t *mem, size_t size);
/* Add a last alert to `out`: an orderly end, or "certificate revoked". */
void tls_conn_send_close(struct tls_conn *conn);
void tls_conn_send_revoked(struct tls_conn *conn);

/* Whether a peer that was accepted would be accepted again now: by the roots of now, not removed,
 * not expired. Returns 0, or 1 when signatures had to be checked for that, which takes some
 * milliseconds and is not repeated, or -ERR_* with e. A server that was accepted without any check
 * is verified, and gets its identity, once the context has been updated to check servers. */
int tls_conn_check(struct tls_conn *conn, struct err *e) MUST_CHECK;
/* Tells a client to connect again: its certificate or its roots have been replaced since the
 * handshake began, or it is a worker whose session ticket has expired. A worker always needs a
 * valid ticket, because a new leader cannot do thousands of full handshakes in time. */
bool tls_conn_outdated(const struct tls_conn *conn);
/* Returns the client of a TLS_CHECK_USERS server whose handshake is done. */
struct tls_user tls_conn_user(const struct tls_conn *conn);
/* Returns "TLSv1.2" or "TLSv1.3" after the handshake. */
const char *tls_conn_version(const struct tls_conn *conn);

#endif
