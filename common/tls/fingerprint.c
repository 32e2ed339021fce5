#include "common/tls/fingerprint.h"

#include <openssl/evp.h>
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"

struct fingerprinter {
    EVP_MAC_CTX *mac;
    uint8_t key[FINGERPRINT_KEY_BYTES];
};

struct fingerprinter *fingerprinter_new(const uint8_t key[FINGERPRINT_KEY_BYTES])
{
    EVP_MAC *algorithm = EVP_MAC_fetch(NULL, "POLY1305", NULL);
    EVP_MAC_CTX *mac = algorithm != NULL ? EVP_MAC_CTX_new(algorithm) : NULL;

    EVP_MAC_free(algorithm);
    if (mac == NULL)
        return NULL;
    struct fingerprinter *f = xmalloc(sizeof(*f));

    f->mac = mac;
    memcpy(f->key, key, sizeof(f->key));
    return f;
}

void fingerprinter_free(struct fingerprinter *f)
{
    if (f != NULL)
        EVP_MAC_CTX_free(f->mac);
    xfree_secret(f, sizeof(*f));
}

struct fingerprint fingerprint_of(struct fingerprinter *f, const void *mem, size_t size)
{
    struct fingerprint result;
    size_t written = 0;

    ASSERT(EVP_MAC_init(f->mac, f->key, sizeof(f->key), NULL) == 1);
    ASSERT(EVP_MAC_update(f->mac, mem, size) == 1);
    ASSERT(EVP_MAC_final(f->mac, result.bytes, &written, sizeof(result.bytes)) == 1);
    return result;
}
