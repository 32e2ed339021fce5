#include "managerd/consensus/disk/seal.h"

#include <string.h>

#include "common/assert.h"
#include "common/bytes.h"
#include "common/err.h"

enum { SCOPE_TEXT_BYTES_MAX = 256 };

struct seal {
    uint8_t key[AEAD_KEY_BYTES];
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
    uint8_t info[SCOPE_TEXT_BYTES_MAX + 8];
    size_t used = 0;

    used = put_text(info, used, scope->purpose);
    used = put_text(info, used, scope->cluster_id);
    used = put_text(info, used, scope->node_id);
    put_u64(info + used, scope->number);
    used += 8;
    const struct hkdf_input in = { .key = key,
                                   .key_size = SEAL_KEY_BYTES,
                                   .salt = scope->salt,
                                   .salt_size = SEAL_SALT_BYTES,
                                   .info = info,
                                   .info_size = used };
    hkdf_derive(&in, s->key, sizeof(s->key));
    return s;
}

void seal_free(struct seal *s)
{
    if (s != NULL)
        xfree_secret(s, sizeof(*s));
}

/* The result points to nonce, which this function fills in. */
static struct aead_message message_of(const struct seal *s, const struct seal_box *b,
                                      uint8_t nonce[AEAD_NONCE_BYTES])
{
    put_u32(nonce, 0);
    put_u64(nonce + 4, b->nonce);
    return (struct aead_message){ s->key, nonce, b->vouched, b->vouched_size, b->data, b->size };
}

void seal_close(struct seal *s, const struct seal_box *b, uint8_t *out, uint8_t tag[SEAL_TAG_BYTES])
{
    uint8_t nonce[AEAD_NONCE_BYTES];
    const struct aead_message m = message_of(s, b, nonce);

    aead_encrypt(&m, out, tag);
}

int seal_open(struct seal *s, const struct seal_box *b, uint8_t *out,
              const uint8_t tag[SEAL_TAG_BYTES])
{
    uint8_t nonce[AEAD_NONCE_BYTES];
    const struct aead_message m = message_of(s, b, nonce);

    return aead_decrypt(&m, out, tag) ? 0 : -ERR_CORRUPT;
}
