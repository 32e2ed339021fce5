#include "common/tls/mbed.h"

#include <mbedtls/error.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/random.h"

int mbed_rng(void *ctx, unsigned char *out, size_t size)
{
    (void)ctx;
    random_bytes(out, size);
    return 0;
}

int mbed_err(struct err *e, enum err_code code, int mbed_rc, const char *format, ...)
{
    char what[ERR_MESSAGE_BYTES_MAX], why[128] = "";
    va_list args;

    va_start(args, format);
    (void)vsnprintf(what, sizeof(what), format, args); /* err_set cuts at the same length */
    va_end(args);
    mbedtls_strerror(mbed_rc, why, sizeof(why));
    return err_set(e, code, "%s: %s", what, why);
}

int mbed_parse_key(const char *pem, mbedtls_pk_context *ret)
{
    const unsigned char *text = (const unsigned char *)pem;

#if MBED_3
    return mbedtls_pk_parse_key(ret, text, strlen(pem) + 1, NULL, 0, mbed_rng, NULL);
#else
    return mbedtls_pk_parse_key(ret, text, strlen(pem) + 1, NULL, 0);
#endif
}

bool mbed_is_key_pair(const mbedtls_pk_context *public_key, const mbedtls_pk_context *private_key)
{
#if MBED_3
    return mbedtls_pk_check_pair(public_key, private_key, mbed_rng, NULL) == 0;
#else
    return mbedtls_pk_check_pair(public_key, private_key) == 0;
#endif
}

bool mbed_same_public_key(mbedtls_pk_context *a, mbedtls_pk_context *b)
{
    unsigned char of_a[256], of_b[sizeof(of_a)];
    int size = mbedtls_pk_write_pubkey_der(a, of_a, sizeof(of_a));

    /* The library writes at the end of the buffer. */
    return size > 0 && mbedtls_pk_write_pubkey_der(b, of_b, sizeof(of_b)) == size &&
           memcmp(of_a + sizeof(of_a) - size, of_b + sizeof(of_b) - size, (size_t)size) == 0;
}

mbedtls_ecp_group_id mbed_curve_of(const mbedtls_pk_context *key)
{
    if (!mbedtls_pk_can_do(key, MBEDTLS_PK_ECDSA))
        return MBEDTLS_ECP_DP_NONE;
#if MBED_3
    return mbedtls_ecp_keypair_get_group_id(mbedtls_pk_ec(*key));
#else
    return mbedtls_pk_ec(*key)->grp.id;
#endif
}

int mbed_sign(mbedtls_pk_context *key, const uint8_t digest[SHA256_BYTES],
              uint8_t ret[MBEDTLS_PK_SIGNATURE_MAX_SIZE], size_t *ret_size)
{
#if MBED_3
    return mbedtls_pk_sign(key, MBEDTLS_MD_SHA256, digest, SHA256_BYTES, ret,
                           MBEDTLS_PK_SIGNATURE_MAX_SIZE, ret_size, mbed_rng, NULL);
#else
    return mbedtls_pk_sign(key, MBEDTLS_MD_SHA256, digest, SHA256_BYTES, ret, ret_size, mbed_rng,
                           NULL);
#endif
}

/* Version 2.28 computes GCM slowly even with the processor's AES instructions, and does not use
 * those of arm64 at all. ChaCha20 takes little more than half of the time there. */
static const int ciphersuites[] = {
#if !MBED_3
    MBEDTLS_TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
#elif MBED_TLS13
    MBEDTLS_TLS1_3_AES_128_GCM_SHA256,
#endif
    MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, 0
};

void mbed_limit_to_aes(mbedtls_ssl_config *conf)
{
    mbedtls_ssl_conf_ciphersuites(conf, MBED_3 ? ciphersuites : ciphersuites + 1);
}

bool mbed_uses_chacha(const mbedtls_ssl_session *session)
{
#if MBED_3
    (void)session;
    return false;
#else
    return session->ciphersuite == MBEDTLS_TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256;
#endif
}

void mbed_limit_algorithms(mbedtls_ssl_config *conf)
{
    mbedtls_ssl_conf_ciphersuites(conf, ciphersuites);
#if MBED_3
    /* X25519 is faster here, and most TLS 1.3 clients send a key share for no other curve. */
    static const uint16_t groups[] = { MBEDTLS_SSL_IANA_TLS_GROUP_X25519,
                                       MBEDTLS_SSL_IANA_TLS_GROUP_SECP256R1, 0 };
    static const uint16_t signatures[] = { MBEDTLS_TLS1_3_SIG_ECDSA_SECP256R1_SHA256,
                                           MBEDTLS_TLS1_3_SIG_NONE };

    mbedtls_ssl_conf_min_tls_version(conf, MBEDTLS_SSL_VERSION_TLS1_2);
    mbedtls_ssl_conf_max_tls_version(conf, MBED_TLS13 ? MBEDTLS_SSL_VERSION_TLS1_3
                                                      : MBEDTLS_SSL_VERSION_TLS1_2);
    mbedtls_ssl_conf_groups(conf, groups);
    mbedtls_ssl_conf_sig_algs(conf, signatures);
#else
    static const mbedtls_ecp_group_id curves[] = { MBEDTLS_ECP_DP_SECP256R1, MBEDTLS_ECP_DP_NONE };
    static const int hashes[] = { MBEDTLS_MD_SHA256, MBEDTLS_MD_NONE };

    mbedtls_ssl_conf_min_version(conf, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
    mbedtls_ssl_conf_max_version(conf, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
    mbedtls_ssl_conf_curves(conf, curves);
    mbedtls_ssl_conf_sig_hashes(conf, hashes);
#endif
}
