/* Keeps the sessions that a client can resume, by the address of their server. Thread safe. */
#ifndef SKEP_COMMON_TLS_TLS_SESSIONS_H
#define SKEP_COMMON_TLS_TLS_SESSIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/tls/tls_conn.h"

enum { TLS_SESSIONS_MAX = 16 }; /* beyond this number the least recently used one is dropped */

struct tls_session {
    char address[TLS_ADDRESS_CHARS_MAX];
    uint64_t credentials_version; /* a session shows the certificate that it began with */
    int64_t expires_ns;           /* wall clock */
    uint8_t kind;
    struct buf data; /* tls_resume.c knows the layout of each kind */
};

struct tls_session_query {
    const char *address;
    bool or_any; /* take the most recently used session if the address has none */
    uint64_t credentials_version;
    int64_t now_ns;
};

struct tls_sessions;

struct tls_sessions *tls_sessions_new(void);
void tls_sessions_free(struct tls_sessions *all);
/* Replaces the session of session->address, and takes over session->data. */
void tls_sessions_put(struct tls_sessions *all, struct tls_session *session);
/* Copies a session that has not expired. The caller releases ret->data. */
bool tls_sessions_get(struct tls_sessions *all, const struct tls_session_query *q,
                      struct tls_session *ret) MUST_CHECK;
void tls_sessions_forget(struct tls_sessions *all, const char *address);

#endif
