/* Encrypts the records that follow a handshake between Skep's programs, with OpenSSL's libcrypto.
 * The ciphers of mbedTLS take several times as long, which is most of the cost of a bulk copy.
 *
 * As with the kernel's TLS, the library negotiates and exports the keys, and the bytes on the wire
 * stay the same. So the peer may use any implementation. This file knows the suite that each
 * version of mbedTLS prefers: ChaCha20-Poly1305 in TLS 1.2 (RFC 7905), and AES-128-GCM in TLS 1.3
 * (RFC 8446 §5). All other connections stay with mbedTLS. */
#include "common/tls/tls_internal.h"

#include <endian.h>
#include <mbedtls/hkdf.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <string.h>

#include "common/assert.h"

#define SUITE                                                                                      \
    (MBED_3 ? "TLS1-3-AES-128-GCM-SHA256" : "TLS-ECDHE-ECDSA-WITH-CHACHA20-POLY1305-SHA256")
#define CIPHER (MBED_3 ? "AES-128-GCM" : "ChaCha20-Poly1305")

enum {
    HEADER_BYTES = 5,
    CONTENT_BYTES_MAX = 16 << 10,
    INNER_TYPE_BYTES = MBED_3 ? 1 : 0, /* TLS 1.3 encrypts the type, behind the content */
    OVERHEAD_BYTES = HEADER_BYTES + INNER_TYPE_BYTES + AEAD_TAG_BYTES,
    RECORD_BYTES_MAX = HEADER_BYTES + CONTENT_BYTES_MAX + (MBED_3 ? 256 : AEAD_TAG_BYTES),
    KEY_BYTES = MBED_3 ? 16 : 32,
    FINISHED_RECORDS = MBED_3 ? 0 : 1, /* TLS 1.2 sends Finished under the same keys */
};

struct direction {
    bool has_key;
    uint8_t key[KEY_BYTES], iv[AEAD_NONCE_BYTES];
    uint64_t number; /* of the next record */
    EVP_CIPHER_CTX *cipher;
};

struct tls_records {
    struct direction sending, receiving;
    struct buf record; /* is being received, or has been decrypted in place */
    size_t at, end;    /* its content that has yet to be read */
};

/* ---- keys ---- */

static struct direction *direction_of(struct tls_state *s, bool from_server)
{
    if (s->records == NULL)
        s->records = xcalloc(1, sizeof(*s->records));
    return from_server == s->server ? &s->records->sending : &s->records->receiving;
}

#if MBED_TLS13
/* Computes HKDF-Expand-Label with an empty context (RFC 8446 §7.1). */
static bool expand(const uint8_t secret[SHA256_BYTES], const char *label, uint8_t *ret, size_t size)
{
    uint8_t info[16] = { 0, (uint8_t)size, (uint8_t)strlen(label) };

    memcpy(info + 3, label, strlen(label) + 1);
    return mbedtls_hkdf_expand(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), secret, SHA256_BYTES,
                               info, 3 + strlen(label) + 1, ret, size) == 0;
}

static void on_keys(void *ctx, mbedtls_ssl_key_export_type type, const unsigned char *secret,
                    size_t size, const unsigned char client_random[32],
                    const unsigned char server_random[32], mbedtls_tls_prf_types prf)
{
    bool from_server = type == MBEDTLS_SSL_KEY_EXPORT_TLS1_3_SERVER_APPLICATION_TRAFFIC_SECRET;

    (void)client_random, (void)server_random, (void)prf;
    if (size != SHA256_BYTES ||
        (!from_server && type != MBEDTLS_SSL_KEY_EXPORT_TLS1_3_CLIENT_APPLICATION_TRAFFIC_SECRET))
        return;
    struct direction *d = direction_of(ctx, from_server);

    d->has_key = expand(secret, "tls13 key", d->key, sizeof(d->key)) &&
                 expand(secret, "tls13 iv", d->iv, sizeof(d->iv));
}
#elif !MBED_3
/* The key block has the client's key, the server's key, and their IVs (RFC 5246 §6.3). */
static int on_keys(void *ctx, const unsigned char *master, const unsigned char *block,
                   size_t mac_size, size_t key_size, size_t iv_size)
{
    (void)master;
    if (mac_size != 0 || key_size != KEY_BYTES || iv_size != AEAD_NONCE_BYTES)
        return 0;
    for (size_t side = 0; side < 2; side++) {
        struct direction *d = direction_of(ctx, side == 1);

        memcpy(d->key, block + side * key_size, key_size);
        memcpy(d->iv, block + 2 * key_size + side * iv_size, iv_size);
        d->has_key = true;
    }
    return 0;
}
#endif

void tls_records_configure(struct tls_state *s)
{
#if MBED_TLS13
    mbedtls_ssl_set_export_keys_cb(&s->ssl, on_keys, s);
#elif !MBED_3
    mbedtls_ssl_conf_export_keys_cb(&s->config, on_keys, s);
#else
    (void)s;
#endif
}

static EVP_CIPHER *algorithm; /* stays NULL if the host's configuration of OpenSSL forbids it */

static void fetch_algorithm(void)
{
    /* Other threads may still encrypt while the process exits. */
    if (OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL) == 1)
        algorithm = EVP_CIPHER_fetch(NULL, CIPHER, NULL);
}

static bool direction_start(struct direction *d, bool encrypts, bool from_server)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, fetch_algorithm);
    d->number = FINISHED_RECORDS + from_server; /* the verdict was one record */
    d->cipher = EVP_CIPHER_CTX_new();
    return d->has_key && algorithm != NULL && d->cipher != NULL &&
           EVP_CipherInit_ex2(d->cipher, algorithm, d->key, NULL, encrypts, NULL) == 1;
}

void tls_records_take_over(struct tls_state *s, bool after_verdict)
{
    struct tls_records *r = s->records;

    s->has_records =
        r != NULL && after_verdict && strcmp(mbedtls_ssl_get_ciphersuite(&s->ssl), SUITE) == 0 &&
        mbedtls_ssl_check_pending(&s->ssl) == 0 && direction_start(&r->sending, true, s->server) &&
        direction_start(&r->receiving, false, !s->server);
    if (s->has_records)
        buf_init(&r->record, RECORD_BYTES_MAX);
    else
        tls_records_free(TAKE_PTR(s->records));
}

void tls_records_free(struct tls_records *r)
{
    if (r == NULL)
        return;
    EVP_CIPHER_CTX_free(r->sending.cipher);
    EVP_CIPHER_CTX_free(r->receiving.cipher);
    buf_deinit(&r->record);
    xfree_secret(r, sizeof(*r));
}

/* ---- records ---- */

static size_t body_size(const uint8_t header[HEADER_BYTES])
{
    return (size_t)header[3] << 8 | header[4];
}

static void set_body_size(uint8_t header[HEADER_BYTES], size_t size)
{
    header[3] = (uint8_t)(size >> 8);
    header[4] = (uint8_t)size;
}

/* Gives the cipher the nonce and the associated data of the next record. */
static bool begin_record(struct direction *d, const uint8_t header[HEADER_BYTES])
{
    const uint64_t number = htobe64(d->number++);
    uint8_t nonce[AEAD_NONCE_BYTES] = { 0 }, associated[sizeof(number) + HEADER_BYTES];
    int n = 0;

    memcpy(nonce + sizeof(nonce) - sizeof(number), &number, sizeof(number));
    for (size_t i = 0; i < sizeof(nonce); i++)
        nonce[i] ^= d->iv[i];
    memcpy(associated, &number, sizeof(number));
    memcpy(associated + sizeof(number), header, HEADER_BYTES);
    set_body_size(associated + sizeof(number), body_size(header) - AEAD_TAG_BYTES);
    return EVP_CipherInit_ex2(d->cipher, NULL, NULL, nonce, -1, NULL) == 1 &&
           EVP_CipherUpdate(d->cipher, NULL, &n, MBED_3 ? header : associated,
                            MBED_3 ? HEADER_BYTES : (int)sizeof(associated)) == 1;
}

int tls_records_write(struct tls_state *s, uint8_t type, const uint8_t *mem, size_t size)
{
    struct direction *d = &s->records->sending;
    int n = 0;

    size = MIN(size, (size_t)CONTENT_BYTES_MAX);
    uint8_t *record = buf_reserve(&s->conn.out, OVERHEAD_BYTES + size);
    if (record == NULL)
        return MBEDTLS_ERR_SSL_BUFFER_TOO_SMALL;
    uint8_t *body = record + HEADER_BYTES, *tag = body + size + INNER_TYPE_BYTES;

    record[0] = MBED_3 ? MBEDTLS_SSL_MSG_APPLICATION_DATA : type;
    record[1] = record[2] = 3;
    set_body_size(record, OVERHEAD_BYTES - HEADER_BYTES + size);
    if (!begin_record(d, record) || EVP_EncryptUpdate(d->cipher, body, &n, mem, (int)size) != 1 ||
        (MBED_3 && EVP_EncryptUpdate(d->cipher, body + size, &n, &type, 1) != 1) ||
        EVP_EncryptFinal_ex(d->cipher, tag, &n) != 1 ||
        EVP_CIPHER_CTX_ctrl(d->cipher, EVP_CTRL_AEAD_GET_TAG, AEAD_TAG_BYTES, tag) != 1)
        return MBEDTLS_ERR_SSL_INTERNAL_ERROR;
    buf_commit(&s->conn.out, OVERHEAD_BYTES + size);
    return (int)size;
}

/* Takes input until the record has this size. */
static int receive(struct tls_state *s, size_t size)
{
    struct buf *record = &s->records->record;

    if (record->size >= size)
        return 0;
    uint8_t *room = buf_reserve(record, size - record->size);
    if (room == NULL)
        return MBEDTLS_ERR_SSL_INVALID_RECORD;
    buf_commit(record, tls_take_input(s, room, size - record->size));
    return record->size == size ? 0 : MBEDTLS_ERR_SSL_WANT_READ;
}

/* Decrypts a whole record in place, and returns its type. */
static int decrypt(struct tls_records *r, size_t *ret_size)
{
    EVP_CIPHER_CTX *cipher = r->receiving.cipher;
    uint8_t *header = r->record.data, *body = header + HEADER_BYTES;
    int n = 0;

    if (body_size(header) < AEAD_TAG_BYTES)
        return MBEDTLS_ERR_SSL_INVALID_RECORD;
    size_t size = body_size(header) - AEAD_TAG_BYTES;

    if (!begin_record(&r->receiving, header) ||
        EVP_DecryptUpdate(cipher, body, &n, body, (int)size) != 1 ||
        EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, AEAD_TAG_BYTES, body + size) != 1 ||
        EVP_DecryptFinal_ex(cipher, body + size, &n) != 1)
        return MBEDTLS_ERR_SSL_INVALID_MAC;
    while (MBED_3 && size > 0 && body[size - 1] == 0) /* padding */
        size--;
    if (MBED_3 && size == 0)
        return MBEDTLS_ERR_SSL_INVALID_RECORD;
    *ret_size = size - INNER_TYPE_BYTES;
    return MBED_3 ? body[size - 1] : header[0];
}

static int next_record(struct tls_state *s)
{
    struct tls_records *r = s->records;
    size_t size = 0;

    if (r->end != 0) {
        buf_clear(&r->record);
        r->at = r->end = 0;
    }
    int rc = receive(s, HEADER_BYTES);
    if (rc == 0)
        rc = receive(s, HEADER_BYTES + body_size(r->record.data));
    int type = rc == 0 ? decrypt(r, &size) : rc;
    if (type < 0)
        return type;
    const uint8_t *content = r->record.data + HEADER_BYTES;

    r->at = r->end = HEADER_BYTES;
    if (type == MBEDTLS_SSL_MSG_APPLICATION_DATA) {
        r->end += size;
        return 0;
    }
    /* Skep's programs send no other alert that is not fatal, and no later handshake message. */
    return type == MBEDTLS_SSL_MSG_ALERT && size == 2 &&
                   content[1] == MBEDTLS_SSL_ALERT_MSG_CLOSE_NOTIFY
               ? MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY
               : MBEDTLS_ERR_SSL_UNEXPECTED_MESSAGE;
}

bool tls_records_pending(const struct tls_records *r)
{
    return r->at < r->end;
}

int tls_records_read(struct tls_state *s, uint8_t *mem, size_t size)
{
    struct tls_records *r = s->records;

    while (!tls_records_pending(r)) {
        int rc = next_record(s);

        if (rc < 0)
            return rc;
    }
    size = MIN(size, r->end - r->at);
    memcpy(mem, r->record.data + r->at, size);
    r->at += size;
    return (int)size;
}
