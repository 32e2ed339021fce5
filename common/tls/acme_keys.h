/* Derives what ACME needs from certificates, and from a key that x509_generate_key() has made.
 * The results live in the arena, and are NULL after an error. Any thread. */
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

/* Returns the public key as JSON. */
char *acme_key_jwk(struct arena *a, const char *key_pem, struct err *e);
/* These two return a JSON Web Signature (RFC 7515), made with ES256 and with HS256. */
char *acme_key_sign(struct arena *a, const char *key_pem, const char *header, const char *payload,
                    struct err *e);
char *acme_key_mac(struct arena *a, const void *key, size_t size, const char *header,
                   const char *payload);
/* Returns the text of the TXT record that answers a DNS challenge. */
char *acme_key_dns_value(struct arena *a, const char *token, const char *thumbprint);
/* Returns the content of a text with one PEM block, in unpadded base64url. */
char *acme_key_pem_content(struct arena *a, const char *pem);
/* Returns the name under which the CA has renewal information for the chain's first certificate. */
char *acme_key_certificate_id(struct arena *a, const char *chain_pem);

#endif
