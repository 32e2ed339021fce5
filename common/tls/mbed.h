/* Hides the differences between mbedTLS 2.28 and 3.6, and gives the library a random source and
 * error texts. Only the library's public interface is used. Thread safe. */
#ifndef SKEP_COMMON_TLS_MBED_H
#define SKEP_COMMON_TLS_MBED_H

#include <mbedtls/ecp.h>
#include <mbedtls/pk.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"
#include "common/mem.h"
#include "common/tls/crypto.h"

#define MBED_3 (MBEDTLS_VERSION_MAJOR >= 3)
/* Before 3.6.1, TLS 1.3 cannot skip the verification of a server, which a joining host needs. */
#if defined(MBEDTLS_SSL_PROTO_TLS1_3) && MBEDTLS_VERSION_NUMBER >= 0x03060100
#define MBED_TLS13 1
#else
#define MBED_TLS13 0
#endif

#define CLEANUP_PK __attribute__((cleanup(mbedtls_pk_free)))
#define CLEANUP_CRT __attribute__((cleanup(mbedtls_x509_crt_free)))
#define CLEANUP_CSR __attribute__((cleanup(mbedtls_x509_csr_free)))

/* The f_rng of mbedTLS, straight from the kernel (common/random.h): no generator state to share
 * between threads or to protect over a fork. ctx is unused. */
int mbed_rng(void *ctx, unsigned char *out, size_t size);

/* err_set() with ": <mbedTLS's text>" appended. */
int mbed_err(struct err *e, enum err_code code, int mbed_rc, const char *format, ...) PRINTF(4, 5);

/* Functions that return int return 0 or an error code of mbedTLS. */

int mbed_parse_key(const char *pem, mbedtls_pk_context *ret) MUST_CHECK;
bool mbed_is_key_pair(const mbedtls_pk_context *public_key, const mbedtls_pk_context *private_key);
/* Compares elliptic-curve keys by the public key that each one states. mbed_is_key_pair() also
 * computes one, which takes milliseconds, and is for keys that come from outside. */
bool mbed_same_public_key(mbedtls_pk_context *a, mbedtls_pk_context *b);
/* Returns MBEDTLS_ECP_DP_NONE for a key that cannot make ECDSA signatures. */
mbedtls_ecp_group_id mbed_curve_of(const mbedtls_pk_context *key);
int mbed_sign(mbedtls_pk_context *key, const uint8_t digest[SHA256_BYTES],
              uint8_t ret[MBEDTLS_PK_SIGNATURE_MAX_SIZE], size_t *ret_size) MUST_CHECK;

/* Limits a configuration to TLS 1.2 and 1.3 with ECDHE, ECDSA, and AES-GCM or ChaCha20-Poly1305. */
void mbed_limit_algorithms(mbedtls_ssl_config *conf);
/* Removes ChaCha20 from such a configuration. */
void mbed_limit_to_aes(mbedtls_ssl_config *conf);
bool mbed_uses_chacha(const mbedtls_ssl_session *session);

#endif
