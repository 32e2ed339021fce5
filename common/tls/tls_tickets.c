#include "common/tls/tls_tickets.h"

#include <mbedtls/gcm.h>
#include <mbedtls/md.h>
#include <mbedtls/platform_util.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/random.h"
#include "common/tls/tls.h"

/* A ticket holds a u32 epoch, a 12-byte nonce, a 16-byte tag and the sealed session. */
enum { EPOCH_BYTES = 4, NONCE_BYTES = 12, TAG_BYTES = 16, KEY_BYTES = 32 };
enum { HEAD_BYTES = EPOCH_BYTES + NONCE_BYTES + TAG_BYTES };

struct tls_tickets {
    atomic_uint refs;
    pthread_mutex_t lock;
    uint8_t secret[TLS_TICKET_SECRET_BYTES]; /* under the lock */
};

struct tls_tickets *tls_tickets_new(void)
{
    struct tls_tickets *t = xcalloc(1, sizeof(*t));

    t->refs = 1;
    ASSERT(pthread_mutex_init(&t->lock, NULL) == 0);
    random_bytes(t->secret, sizeof(t->secret));
    return t;
}

struct tls_tickets *tls_tickets_ref(struct tls_tickets *t)
{
    t->refs++;
    return t;
}

void tls_tickets_unref(struct tls_tickets *t)
{
    if (t == NULL || --t->refs > 0)
        return;
    (void)pthread_mutex_destroy(&t->lock);
    xfree_secret(t, sizeof(*t));
}

void tls_tickets_share(struct tls_tickets *t, const uint8_t secret[TLS_TICKET_SECRET_BYTES])
{
    (void)pthread_mutex_lock(&t->lock);
    memcpy(t->secret, secret, sizeof(t->secret));
    (void)pthread_mutex_unlock(&t->lock);
}

static uint32_t epoch_of(int64_t now_ns)
{
    return (uint32_t)(now_ns / 1000000000 / TLS_TICKET_EPOCH_S);
}

static void put_epoch(uint8_t *at, uint32_t epoch)
{
    for (int i = 0; i < EPOCH_BYTES; i++)
        at[i] = (uint8_t)(epoch >> (24 - 8 * i));
}

static uint32_t get_epoch(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

static void begin(struct tls_tickets *t, const uint8_t epoch[EPOCH_BYTES], mbedtls_gcm_context *gcm)
{
    uint8_t secret[TLS_TICKET_SECRET_BYTES], key[KEY_BYTES];

    (void)pthread_mutex_lock(&t->lock);
    memcpy(secret, t->secret, sizeof(secret));
    (void)pthread_mutex_unlock(&t->lock);
    mbedtls_gcm_init(gcm);
    /* These calls fail only without memory, or without SHA-256 or AES, which the build has. */
    ASSERT(mbedtls_md_hmac(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), secret, sizeof(secret),
                           epoch, EPOCH_BYTES, key) == 0);
    ASSERT(mbedtls_gcm_setkey(gcm, MBEDTLS_CIPHER_ID_AES, key, 8 * KEY_BYTES) == 0);
    mbedtls_platform_zeroize(key, sizeof(key));
    mbedtls_platform_zeroize(secret, sizeof(secret));
}

int tls_tickets_seal(struct tls_tickets *t, int64_t now_ns, const mbedtls_ssl_session *session,
                     struct tls_ticket_out *out)
{
    uint8_t *epoch = out->start, *nonce = epoch + EPOCH_BYTES, *tag = nonce + NONCE_BYTES,
            *body = tag + TAG_BYTES;
    mbedtls_gcm_context gcm;
    size_t size;

    if (out->end - out->start < HEAD_BYTES)
        return MBEDTLS_ERR_SSL_BUFFER_TOO_SMALL;
    int rc = mbedtls_ssl_session_save(session, body, (size_t)(out->end - body), &size);
    if (rc != 0)
        return rc;
    put_epoch(epoch, epoch_of(now_ns));
    random_bytes(nonce, NONCE_BYTES);
    begin(t, epoch, &gcm);
    rc = mbedtls_gcm_crypt_and_tag(&gcm, MBEDTLS_GCM_ENCRYPT, size, nonce, NONCE_BYTES, epoch,
                                   EPOCH_BYTES, body, body, TAG_BYTES, tag);
    mbedtls_gcm_free(&gcm);
    out->size = HEAD_BYTES + size;
    return rc;
}

int tls_tickets_open(struct tls_tickets *t, int64_t now_ns, mbedtls_ssl_session *session,
                     const uint8_t *mem, size_t size)
{
    const uint8_t *nonce = mem + EPOCH_BYTES, *tag = nonce + NONCE_BYTES, *body = tag + TAG_BYTES;
    uint32_t now = epoch_of(now_ns);
    mbedtls_gcm_context gcm;

    /* Accepts tickets of the next epoch too, because clocks differ. */
    if (size < HEAD_BYTES || get_epoch(mem) > now + 1 ||
        now - MIN(now, get_epoch(mem)) > TLS_TICKET_LIFE_S / TLS_TICKET_EPOCH_S)
        return MBEDTLS_ERR_SSL_SESSION_TICKET_EXPIRED;
    size -= HEAD_BYTES;
    uint8_t *plain = xmalloc(size + 1);

    begin(t, mem, &gcm);
    int rc = mbedtls_gcm_auth_decrypt(&gcm, size, nonce, NONCE_BYTES, mem, EPOCH_BYTES, tag,
                                      TAG_BYTES, body, plain);
    mbedtls_gcm_free(&gcm);
    if (rc != 0)
        rc = MBEDTLS_ERR_SSL_INVALID_MAC; /* sealed by another cluster, or with an older secret */
    else
        rc = mbedtls_ssl_session_load(session, plain, size);
    xfree_secret(plain, size + 1);
    return rc;
}
