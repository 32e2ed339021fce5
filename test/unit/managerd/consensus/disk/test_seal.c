/* managerd/consensus/disk/seal.c: the bytes on disk are ChaCha20-Poly1305 as OpenSSL computes it,
 * which wrote the files of version 0.2.0. */
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

#include "common/bytes.h"
#include "common/err.h"
#include "managerd/consensus/disk/seal.h"
#include "test/lib/unit.h"

enum { SIZE_MAX_TESTED = 3000, NONCE = 77 };

static const uint8_t key[SEAL_KEY_BYTES] = { 1, 2, 3 };
static const struct seal_scope scope = { "wal", "c", "n", 5, { 9, 8, 7 } };
static uint8_t text[SIZE_MAX_TESTED], vouched[40];

static void fill(void)
{
    for (size_t i = 0; i < sizeof(text); i++)
        text[i] = (uint8_t)(i * 7);
    memset(vouched, 3, sizeof(vouched));
}

static void seal_as_before(const struct seal_box *b, uint8_t *out, uint8_t *tag)
{
    static const uint8_t info[] = { 3, 0, 0, 0,   'w', 'a', 'l', 1, 0, 0, 0, 'c', 1,
                                    0, 0, 0, 'n', 5,   0,   0,   0, 0, 0, 0, 0,   1 };
    uint8_t extracted[SEAL_KEY_BYTES], derived[SEAL_KEY_BYTES], nonce[12] = { 0 };
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    int done;

    /* HKDF for one block is two HMACs; the last byte of info is the block's number. */
    ck_assert(HMAC(EVP_sha256(), scope.salt, SEAL_SALT_BYTES, key, sizeof(key), extracted, NULL));
    ck_assert(HMAC(EVP_sha256(), extracted, sizeof(extracted), info, sizeof(info), derived, NULL));
    put_u64(nonce + 4, b->nonce);
    ck_assert(EVP_EncryptInit(c, EVP_chacha20_poly1305(), derived, nonce));
    ck_assert(EVP_EncryptUpdate(c, NULL, &done, b->vouched, (int)b->vouched_size));
    ck_assert(EVP_EncryptUpdate(c, out, &done, b->data, (int)b->size));
    ck_assert(EVP_EncryptFinal(c, out, &done));
    ck_assert(EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG_BYTES, tag));
    EVP_CIPHER_CTX_free(c);
}

static const size_t sizes[][2] = { /* of the data; of what is vouched for */
                                   { 0, 0 },   { 0, 40 },  { 1, 0 },     { 63, 7 },
                                   { 64, 16 }, { 65, 17 }, { 3000, 40 }, { 2999, 0 }
};

TEST_LOOP(files_stay_as_they_were, 0, ARRAY_LEN(sizes))
{
    const struct seal_box b = { NONCE, vouched, sizes[_i][1], text, sizes[_i][0] };
    uint8_t now[SIZE_MAX_TESTED], before[SIZE_MAX_TESTED], tag[SEAL_TAG_BYTES],
        tag_before[SEAL_TAG_BYTES];
    struct seal *s = seal_new(key, &scope);

    fill();
    seal_as_before(&b, before, tag_before);
    seal_close(s, &b, now, tag);
    ck_assert_mem_eq(now, before, b.size);
    ck_assert_mem_eq(tag, tag_before, sizeof(tag));
    const struct seal_box sealed = { NONCE, vouched, b.vouched_size, before, b.size };
    ck_assert_int_eq(seal_open(s, &sealed, before, tag_before), 0); /* in place */
    ck_assert_mem_eq(before, text, b.size);
    seal_free(s);
}

TEST(what_differs_does_not_open)
{
    const struct seal_box b = { NONCE, vouched, sizeof(vouched), text, 100 };
    uint8_t sealed[100], out[100], nothing[100] = { 0 }, tag[SEAL_TAG_BYTES];
    struct seal *s = seal_new(key, &scope);

    fill();
    seal_close(s, &b, sealed, tag);
    struct seal_box box = { NONCE, vouched, sizeof(vouched), sealed, sizeof(sealed) };
    sealed[99] ^= 1;
    ck_assert_int_eq(seal_open(s, &box, out, tag), -ERR_CORRUPT);
    ck_assert_mem_eq(out, nothing, sizeof(out));
    sealed[99] ^= 1;
    vouched[0] ^= 1;
    ck_assert_int_eq(seal_open(s, &box, out, tag), -ERR_CORRUPT);
    vouched[0] ^= 1;
    box.nonce++;
    ck_assert_int_eq(seal_open(s, &box, out, tag), -ERR_CORRUPT);
    box.nonce--;
    ck_assert_int_eq(seal_open(s, &box, out, tag), 0);
    ck_assert_mem_eq(out, text, sizeof(out));
    seal_free(s);
}
