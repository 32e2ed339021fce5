#include "common/tls/password.h"

#include <mbedtls/pkcs5.h>
#include <string.h>

#include "common/assert.h"
#include "common/tls/mbed.h"

enum { ROUNDS = 200000 }; /* stored data depends on it */

void password_derive(const char *password, const void *salt, size_t salt_size,
                     uint8_t ret_key[AEAD_KEY_BYTES])
{
    const uint8_t *bytes = (const uint8_t *)password;
#if MBED_3
    int rc = mbedtls_pkcs5_pbkdf2_hmac_ext(MBEDTLS_MD_SHA256, bytes, strlen(password), salt,
                                           salt_size, ROUNDS, AEAD_KEY_BYTES, ret_key);
#else
    mbedtls_md_context_t hmac;

    mbedtls_md_init(&hmac);
    int rc = mbedtls_md_setup(&hmac, mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), 1);

    if (rc == 0)
        rc = mbedtls_pkcs5_pbkdf2_hmac(&hmac, bytes, strlen(password), salt, salt_size, ROUNDS,
                                       AEAD_KEY_BYTES, ret_key);
    mbedtls_md_free(&hmac);
#endif
    ASSERT(rc == 0);
}
