#include "managerd/io/seal.h"

#include <mbedtls/hkdf.h>
#include <mbedtls/sha256.h>
#include <openssl/evp.h>
#include <stdbool.h>
#include <string.h>

#include "common/assert.h"
#include "common/err.h"
#include "managerd/io/bytes.h"

enum { NONCE_BYTES = 12, SCOPE_TEXT_BYTES_MAX = 256 };

struct seal {
    EVP_CIPHER_CTX *aead;
};

struct seal_digest {
    mbedtls_sha256_context sha;
};

/* Each text goes in with its length, so that no two scopes share an encoding. */
static size_t put_text(uint8_t *info, size_t used, const char *text)
{
    size_t size = strlen(text);

    ASSERT(used + 4 + size <= SCOPE_TEXT_BYTES_MAX);
    put_u32(info + used, (uint32_t)size);
    memcpy(info + used + 4, text, size);
    return used + 4 + size;
}

struct seal *seal_new(const uint8_t key[SEAL_KEY_BYTES], const struct seal_scope *scope)
{
    struct seal *s = xcalloc(1, sizeof(*s));
    uint8_t info[SCOPE_TEXT_BYTES_MAX + 8], derived[SEAL_KEY_BYTES];
    size_t used = 0;

    used = put_text(info, used, scope->purpose);
    used = put_text(info, used, scope->cluster_id);
    used = put_text(info, used, scope->node_id);
    put_u64(info + used, scope->number);
    used += 8;
    ASSERT(mbedtls_hkdf(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), scope->salt, SEAL_SALT_BYTES,
                        key, SEAL_KEY_BYTES, info, used, derived, sizeof(derived)) == 0);
    s->aead = EVP_CIPHER_CTX_new();
    ASSERT(s->aead != NULL);
    ASSERT(EVP_CipherInit_ex2(s->aead, EVP_chacha20_poly1305(), derived, NULL, true, NULL) == 1);
    explicit_bzero(derived, sizeof(derived));
    return s;
}

void seal_free(struct seal *s)
{
    if (s == NULL)
        return;
    EVP_CIPHER_CTX_free(s->aead); /* also wipes the key */
    xfree_secret(s, sizeof(*s));
}

/* Sets the nonce, and encrypts or decrypts the box's data. */
static void work(struct seal *s, const struct seal_box *b, uint8_t *out, bool encrypt)
{
    uint8_t nonce[NONCE_BYTES] = { 0 };
    int done = 0;

    ASSERT(b->size <= INT32_MAX && b->vouched_size <= INT32_MAX);
    put_u64(nonce + 4, b->nonce);
    ASSERT(EVP_CipherInit_ex2(s->aead, NULL, NULL, nonce, encrypt, NULL) == 1);
    if (b->vouched_size > 0)
        ASSERT(EVP_CipherUpdate(s->aead, NULL, &done, b->vouched, (int)b->vouched_size) == 1);
    if (b->size > 0)
        ASSERT(EVP_CipherUpdate(s->aead, out, &done, b->data, (int)b->size) == 1 &&
               done == (int)b->size);
}

void seal_close(struct seal *s, const struct seal_box *b, uint8_t *out, uint8_t tag[SEAL_TAG_BYTES])
{
    uint8_t rest[SEAL_TAG_BYTES]; /* stays empty with a stream cipher */
    int none = 0;

    work(s, b, out, true);
    ASSERT(EVP_CipherFinal_ex(s->aead, rest, &none) == 1);
    ASSERT(EVP_CIPHER_CTX_ctrl(s->aead, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG_BYTES, tag) == 1);
}

int seal_open(struct seal *s, const struct seal_box *b, uint8_t *out,
              const uint8_t tag[SEAL_TAG_BYTES])
{
    uint8_t rest[SEAL_TAG_BYTES], expected[SEAL_TAG_BYTES];
    int none = 0;

    memcpy(expected, tag, sizeof(expected)); /* the tag may overlap out */
    work(s, b, out, false);
    ASSERT(EVP_CIPHER_CTX_ctrl(s->aead, EVP_CTRL_AEAD_SET_TAG, SEAL_TAG_BYTES, expected) == 1);
    if (EVP_CipherFinal_ex(s->aead, rest, &none) == 1)
        return 0;
    if (b->size > 0)
        explicit_bzero(out, b->size); /* the plaintext is not authenticated */
    return -ERR_CORRUPT;
}

struct seal_digest *seal_digest_new(void)
{
    struct seal_digest *d = xcalloc(1, sizeof(*d));

    mbedtls_sha256_init(&d->sha);
    ASSERT(mbedtls_sha256_starts_ret(&d->sha, 0) == 0);
    return d;
}

void seal_digest_add(struct seal_digest *d, const void *mem, size_t size)
{
    ASSERT(mbedtls_sha256_update_ret(&d->sha, mem, size) == 0);
}

void seal_digest_finish(struct seal_digest *d, uint8_t ret_digest[SEAL_DIGEST_BYTES])
{
    ASSERT(mbedtls_sha256_finish_ret(&d->sha, ret_digest) == 0);
    mbedtls_sha256_free(&d->sha);
    free(d);
}

void seal_digest_of(const void *mem, size_t size, uint8_t ret_digest[SEAL_DIGEST_BYTES])
{
    struct seal_digest *d = seal_digest_new();

    seal_digest_add(d, mem, size);
    seal_digest_finish(d, ret_digest);
}
