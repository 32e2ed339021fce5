/* The records that follow a handshake between nodes, with OpenSSL's TLS as the other end. */
#include <openssl/ssl.h>
#include <string.h>

#include "common/random.h"
#include "common/tls/tls_conn.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { DATA_BYTES = 40000 }; /* three records */

static struct pki cluster;
static struct tls_context *context;
static struct tls_conn *conn;
static SSL *peer;
static uint8_t data[DATA_BYTES], got[DATA_BYTES];

static unsigned encryptions;

int __real_EVP_EncryptFinal_ex(EVP_CIPHER_CTX *c, unsigned char *out, int *size);
int __wrap_EVP_EncryptFinal_ex(EVP_CIPHER_CTX *c, unsigned char *out, int *size);
int __wrap_EVP_EncryptFinal_ex(EVP_CIPHER_CTX *c, unsigned char *out, int *size)
{
    encryptions++;
    return __real_EVP_EncryptFinal_ex(c, out, size);
}

static void send_to_peer(void)
{
    int size = (int)conn->out.size;

    ck_assert(size == 0 || BIO_write(SSL_get_rbio(peer), conn->out.data, size) == size);
    buf_clear(&conn->out);
}

static size_t receive_from_peer(size_t size_max)
{
    size_t size = 0;

    (void)BIO_read_ex(SSL_get_wbio(peer), buf_reserve(&conn->in, size_max), size_max, &size);
    buf_commit(&conn->in, size);
    return size;
}

static void connect_peer(void)
{
    CLEANUP_FREE char *pem = pki_node(&cluster, pki_id(1), TLS_ROLE_WORKER);
    X509 *certificate = openssl_certificate_read(pem);
    EVP_PKEY *key = openssl_key_read(pem);
    SSL_CTX *client = SSL_CTX_new(TLS_client_method());

    peer = SSL_new(client);
    SSL_CTX_free(client);
    ck_assert(SSL_use_cert_and_key(peer, certificate, key, NULL, 1));
    X509_free(certificate);
    EVP_PKEY_free(key);
    ck_assert_int_eq(SSL_set_alpn_protos(peer, (const unsigned char *)"\6skep/1", 7), 0);
    SSL_set_bio(peer, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    while (tls_conn_handshake(conn) == 0) {
        send_to_peer();
        (void)SSL_connect(peer);
        ck_assert_uint_gt(receive_from_peer(DATA_BYTES), 0);
    }
    send_to_peer();
    ck_assert_int_ge(SSL_read(peer, got, DATA_BYTES), 3); /* the verdict */
}

static void setup(void)
{
    cluster = pki_new(1000);
    context = pki_context(&cluster, pki_id(2), TLS_ROLE_MANAGER);
    conn = tls_conn_new(context, true, "");
    random_bytes(data, sizeof(data));
    connect_peer();
}

static void teardown(void)
{
    SSL_free(peer);
    tls_conn_free(conn);
    tls_context_free(context);
    pki_free(&cluster);
}

FIXTURE(setup, teardown);

TEST(the_peer_reads_the_data_and_the_end)
{
    encryptions = 0;
    ck_assert_uint_eq(tls_conn_write(conn, data, DATA_BYTES), DATA_BYTES);
    ck_assert_uint_eq(encryptions, 3); /* mbedTLS would be as correct, but slow */
    tls_conn_send_close(conn);
    send_to_peer();
    for (size_t at = 0, size = 0; at < DATA_BYTES; at += size)
        ck_assert(SSL_read_ex(peer, got + at, DATA_BYTES - at, &size));
    ck_assert_mem_eq(got, data, DATA_BYTES);
    ck_assert_int_eq(SSL_get_error(peer, SSL_read(peer, got, 1)), SSL_ERROR_ZERO_RETURN);
}

static const size_t pieces[] = { 1, 7, 16389, 100000 };

TEST_LOOP(data_arrives_in_pieces_of_any_size_before_the_end, 0, ARRAY_LEN(pieces))
{
    uint8_t part[1000];
    size_t at = 0;
    int n = 0;

    ck_assert(SSL_set_block_padding(peer, 512));
    ck_assert_int_eq(SSL_write(peer, data, DATA_BYTES), DATA_BYTES);
    (void)SSL_shutdown(peer);
    while (n >= 0 && (tls_conn_pending(conn) || receive_from_peer(pieces[_i]) > 0)) {
        n = tls_conn_read(conn, part, sizeof(part));
        if (n > 0) {
            ck_assert_uint_le(at + (size_t)n, DATA_BYTES);
            ck_assert_mem_eq(part, data + at, (size_t)n);
            at += (size_t)n;
        }
    }
    ck_assert_uint_eq(at, DATA_BYTES);
    ck_assert(conn->peer.closed);
}

/* The type, the version, the size, the content and the tag are all covered. */
TEST_LOOP(a_record_with_a_changed_byte_is_refused, 0, 24)
{
    ck_assert_int_eq(SSL_write(peer, data, 3), 3);
    ck_assert_int_eq(SSL_write(peer, data, DATA_BYTES), DATA_BYTES);
    (void)receive_from_peer(DATA_BYTES);
    conn->in.data[_i] ^= _i == 3 ? 0x80 : 0x10;
    ck_assert_int_lt(tls_conn_read(conn, got, DATA_BYTES), 0);
    ck_assert_int_lt(tls_conn_read(conn, got, DATA_BYTES), 0);
    ck_assert(!conn->peer.closed);
}

TEST(a_repeated_record_is_refused)
{
    ck_assert_int_eq(SSL_write(peer, data, 3), 3);
    size_t size = receive_from_peer(DATA_BYTES);

    memcpy(got, conn->in.data, size);
    ck_assert_int_eq(buf_append(&conn->in, got, size), 0);
    ck_assert_int_eq(tls_conn_read(conn, got, DATA_BYTES), 3);
    ck_assert_int_lt(tls_conn_read(conn, got, DATA_BYTES), 0);
}
