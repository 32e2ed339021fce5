/* Derives what ACME needs from a key that x509_generate_key() has made. Any thread. */
#ifndef SKEP_COMMON_TLS_ACME_KEYS_H
#define SKEP_COMMON_TLS_ACME_KEYS_H

#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"

/* Returns an account key's thumbprint (RFC 7638), or NULL. */
char *acme_key_thumbprint(struct arena *a, const char *key_pem, struct err *e);
/* Returns a CSR in PEM for a name that route_parse() has accepted, or NULL. */
char *acme_key_csr(struct arena *a, const char *key_pem, const char *name, struct err *e);
/* Returns a new key with a self-signed certificate that is valid for no name, or NULL. The caller
 * frees it. */
char *acme_key_temporary_site(int64_t now_ns, struct err *e);

#endif
