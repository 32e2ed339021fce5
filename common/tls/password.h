/* Derives keys from passwords that people may have chosen. */
#ifndef SKEP_COMMON_TLS_PASSWORD_H
#define SKEP_COMMON_TLS_PASSWORD_H

#include "common/tls/crypto.h"

/* Uses PBKDF2-HMAC-SHA256 (RFC 8018), which takes too long for an event loop. */
void password_derive(const char *password, const void *salt, size_t salt_size,
                     uint8_t ret_key[AEAD_KEY_BYTES]);

#endif
