#include "common/tls/crypto.h"

#include <mbedtls/base64.h>
#include <mbedtls/chachapoly.h>
#include <mbedtls/ecp.h>
#include <mbedtls/hkdf.h>
#include <mbedtls/md.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/tls/mbed.h"

struct sha256 {
    mbedtls_md_context_t md;
};

static const mbedtls_md_info_t *sha256_info(void)
{
    return mbedtls_md_info_from_type(MBEDTLS_MD_SHA256);
}

struct sha256 *sha256_new(void)
{
    struct sha256 *h = xmalloc(sizeof(*h));

    mbedtls_md_init(&h->md);
    ASSERT(mbedtls_md_setup(&h->md, sha256_info(), 0) == 0);
    ASSERT(mbedtls_md_starts(&h->md) == 0);
    return h;
}

void sha256_add(struct sha256 *h, const void *mem, size_t size)
{
    ASSERT(mbedtls_md_update(&h->md, mem, size) == 0);
}

void sha256_finish(struct sha256 *h, uint8_t ret_digest[SHA256_BYTES])
{
    ASSERT(mbedtls_md_finish(&h->md, ret_digest) == 0);
    sha256_free(h);
}

void sha256_free(struct sha256 *h)
{
    if (h != NULL)
        mbedtls_md_free(&h->md);
    free(h);
}

void sha256_of(const void *mem, size_t size, uint8_t ret_digest[SHA256_BYTES])
{
    ASSERT(mbedtls_md(sha256_info(), mem, size, ret_digest) == 0);
}

void hkdf_derive(const struct hkdf_input *in, uint8_t *ret, size_t size)
{
    ASSERT(mbedtls_hkdf(sha256_info(), in->salt, in->salt_size, in->key, in->key_size, in->info,
                        in->info_size, ret, size) == 0);
}

void aead_encrypt(const struct aead_message *m, uint8_t *out, uint8_t ret_tag[AEAD_TAG_BYTES])
{
    mbedtls_chachapoly_context c;

    mbedtls_chachapoly_init(&c);
    ASSERT(mbedtls_chachapoly_setkey(&c, m->key) == 0);
    ASSERT(mbedtls_chachapoly_encrypt_and_tag(&c, m->size, m->nonce, m->associated,
                                              m->associated_size, m->data, out, ret_tag) == 0);
    mbedtls_chachapoly_free(&c);
}

bool aead_decrypt(const struct aead_message *m, uint8_t *out, const uint8_t tag[AEAD_TAG_BYTES])
{
    mbedtls_chachapoly_context c;
    uint8_t expected[AEAD_TAG_BYTES];

    memcpy(expected, tag, sizeof(expected)); /* the tag may overlap out */
    mbedtls_chachapoly_init(&c);
    ASSERT(mbedtls_chachapoly_setkey(&c, m->key) == 0);
    int rc = mbedtls_chachapoly_auth_decrypt(&c, m->size, m->nonce, m->associated,
                                             m->associated_size, expected, m->data, out);
    mbedtls_chachapoly_free(&c);
    if (rc != 0 && m->size > 0)
        explicit_bzero(out, m->size);
    return rc == 0;
}

void x25519_clamp(uint8_t key[X25519_BYTES])
{
    key[0] &= 248;
    key[31] = (uint8_t)((key[31] & 127) | 64);
}

void x25519_public_key(const uint8_t private_key[X25519_BYTES], uint8_t ret[X25519_BYTES])
{
    uint8_t clamped[X25519_BYTES];
    mbedtls_ecp_group group;
    mbedtls_ecp_point q;
    mbedtls_mpi d;
    size_t size;

    memcpy(clamped, private_key, sizeof(clamped));
    x25519_clamp(clamped);
    mbedtls_ecp_group_init(&group);
    mbedtls_ecp_point_init(&q);
    mbedtls_mpi_init(&d);
    ASSERT(mbedtls_ecp_group_load(&group, MBEDTLS_ECP_DP_CURVE25519) == 0);
    ASSERT(mbedtls_mpi_read_binary_le(&d, clamped, sizeof(clamped)) == 0);
    ASSERT(mbedtls_ecp_mul(&group, &q, &d, &group.G, mbed_rng, NULL) == 0);
    ASSERT(mbedtls_ecp_point_write_binary(&group, &q, MBEDTLS_ECP_PF_UNCOMPRESSED, &size, ret,
                                          X25519_BYTES) == 0);
    mbedtls_mpi_free(&d);
    mbedtls_ecp_point_free(&q);
    mbedtls_ecp_group_free(&group);
    explicit_bzero(clamped, sizeof(clamped));
}

void key_to_base64(const uint8_t *key, size_t size, char *ret_text, size_t text_size)
{
    size_t written;

    ASSERT(mbedtls_base64_encode((unsigned char *)ret_text, text_size, &written, key, size) == 0);
}

bool key_from_base64(const char *text, size_t text_size, uint8_t *ret_key, size_t size)
{
    size_t written = 0;
    int rc = mbedtls_base64_decode(ret_key, size, &written, (const unsigned char *)text, text_size);

    return rc == 0 && written == size;
}
