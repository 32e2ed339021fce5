/* Overrides two functions of libmbedcrypto, as p256.c does. Small records, other ciphers and other
 * lengths of nonces and tags are passed on to the library's own functions. */
#include "common/tls/aes_gcm.h"

#include <dlfcn.h>
#include <mbedtls/aes.h>
#include <mbedtls/gcm.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>

#include "common/assert.h"

enum { NONCE_BYTES = 12, TAG_BYTES = 16, ROUNDS_128 = 10, ROUNDS_256 = 14 };

typedef int encrypt_fn(mbedtls_gcm_context *, int, size_t, const unsigned char *, size_t,
                       const unsigned char *, size_t, const unsigned char *, unsigned char *,
                       size_t, unsigned char *);
typedef int decrypt_fn(mbedtls_gcm_context *, size_t, const unsigned char *, size_t,
                       const unsigned char *, size_t, const unsigned char *, size_t,
                       const unsigned char *, unsigned char *);

static pthread_once_t once = PTHREAD_ONCE_INIT;
static EVP_CIPHER *ciphers[2]; /* with keys of 128 and 256 bits */
static encrypt_fn *encrypt_of_library;
static decrypt_fn *decrypt_of_library;
static atomic_ullong records;

static void make(void)
{
    encrypt_of_library = (encrypt_fn *)dlsym(RTLD_NEXT, "mbedtls_gcm_crypt_and_tag");
    decrypt_of_library = (decrypt_fn *)dlsym(RTLD_NEXT, "mbedtls_gcm_auth_decrypt");
    ciphers[0] = EVP_CIPHER_fetch(NULL, "AES-128-GCM", NULL);
    ciphers[1] = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
    ASSERT(encrypt_of_library != NULL && decrypt_of_library != NULL);
}

void aes_gcm_init(void)
{
    (void)pthread_once(&once, make);
}

uint64_t aes_gcm_records(void)
{
    return records;
}

/* Describes one TLS record to be encrypted or decrypted. */
struct record {
    size_t size, nonce_size, more_size, tag_size;
    const unsigned char *nonce, *more, *in;
    unsigned char *out;
};

/* Makes a libcrypto context with the key from the start of mbedTLS's key schedule. Returns NULL if
 * the record is left to mbedTLS. */
static EVP_CIPHER_CTX *begin(const mbedtls_gcm_context *g, const struct record *r, bool encrypt)
{
    const mbedtls_cipher_info_t *info = g->cipher_ctx.cipher_info;
    const mbedtls_aes_context *aes = g->cipher_ctx.cipher_ctx;
    const EVP_CIPHER *cipher = NULL;
    EVP_CIPHER_CTX *c;

    aes_gcm_init();
    if (info != NULL && info->type == MBEDTLS_CIPHER_AES_128_ECB && aes->nr == ROUNDS_128)
        cipher = ciphers[0];
    else if (info != NULL && info->type == MBEDTLS_CIPHER_AES_256_ECB && aes->nr == ROUNDS_256)
        cipher = ciphers[1];
    if (cipher == NULL || r->size < AES_GCM_BYTES_MIN || r->size > INT32_MAX ||
        r->more_size > INT32_MAX || r->nonce_size != NONCE_BYTES || r->tag_size != TAG_BYTES)
        return NULL;
    c = EVP_CIPHER_CTX_new();
    if (c != NULL &&
        EVP_CipherInit_ex2(c, cipher, (const unsigned char *)aes->rk, r->nonce, encrypt, NULL))
        return c;
    EVP_CIPHER_CTX_free(c);
    return NULL;
}

static bool work(EVP_CIPHER_CTX *c, const struct record *r)
{
    int size = 0;

    records++;
    return (r->more_size == 0 || EVP_CipherUpdate(c, NULL, &size, r->more, (int)r->more_size)) &&
           EVP_CipherUpdate(c, r->out, &size, r->in, (int)r->size) && size == (int)r->size;
}

int mbedtls_gcm_crypt_and_tag(mbedtls_gcm_context *ctx, int mode, size_t length,
                              const unsigned char *iv, size_t iv_len, const unsigned char *add,
                              size_t add_len, const unsigned char *input, unsigned char *output,
                              size_t tag_len, unsigned char *tag)
{
    const struct record r = { length, iv_len, add_len, tag_len, iv, add, input, output };
    EVP_CIPHER_CTX *c = mode == MBEDTLS_GCM_ENCRYPT ? begin(ctx, &r, true) : NULL;
    int none;

    if (c == NULL) {
        aes_gcm_init();
        return encrypt_of_library(ctx, mode, length, iv, iv_len, add, add_len, input, output,
                                  tag_len, tag);
    }
    bool ok = work(c, &r) && EVP_CipherFinal_ex(c, output + length, &none) &&
              EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag);
    EVP_CIPHER_CTX_free(c);
    return ok ? 0 : MBEDTLS_ERR_GCM_BAD_INPUT;
}

int mbedtls_gcm_auth_decrypt(mbedtls_gcm_context *ctx, size_t length, const unsigned char *iv,
                             size_t iv_len, const unsigned char *add, size_t add_len,
                             const unsigned char *tag, size_t tag_len, const unsigned char *input,
                             unsigned char *output)
{
    const struct record r = { length, iv_len, add_len, tag_len, iv, add, input, output };
    EVP_CIPHER_CTX *c = begin(ctx, &r, false);
    int none;

    if (c == NULL)
        return decrypt_of_library(ctx, length, iv, iv_len, add, add_len, tag, tag_len, input,
                                  output);
    bool ok = EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, (void *)(uintptr_t)tag) &&
              work(c, &r) && EVP_CipherFinal_ex(c, output + length, &none);
    EVP_CIPHER_CTX_free(c);
    if (!ok)
        explicit_bzero(output, length); /* the plaintext is not authenticated */
    return ok ? 0 : MBEDTLS_ERR_GCM_AUTH_FAILED;
}
