#include "common/tls/acme_keys.h"

#include <mbedtls/asn1write.h>
#include <mbedtls/oid.h>
#include <string.h>

#include "common/base64.h"
#include "common/tls/x509_internal.h"

enum { COORDINATE_BYTES = 32, COMMON_NAME_CHARS_MAX = 64, DER_BYTES_MAX = 512 };

static char *base64_unpadded(struct arena *a, const void *data, size_t size)
{
    char *text = base64_encode(a, data, size, BASE64_URL);

    text[strcspn(text, "=")] = '\0';
    return text;
}

char *acme_key_thumbprint(struct arena *a, const char *key_pem, struct err *e)
{
    CLEANUP_PK mbedtls_pk_context key;
    uint8_t der[DER_BYTES_MAX], digest[SHA256_BYTES];

    mbedtls_pk_init(&key);
    if (x509_parse_key(key_pem, &key, e) < 0)
        return NULL;
    int rc = mbedtls_pk_write_pubkey_der(&key, der, sizeof(der));

    if (rc < 0) {
        (void)mbed_err(e, ERR_INTERNAL, rc, "write the account's public key");
        return NULL;
    }
    /* The key is written at the buffer's end, and ends with the two coordinates. */
    const uint8_t *y = der + sizeof(der) - COORDINATE_BYTES, *x = y - COORDINATE_BYTES;
    const char *jwk = arena_printf(
        a, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}",
        base64_unpadded(a, x, COORDINATE_BYTES), base64_unpadded(a, y, COORDINATE_BYTES));

    sha256_of(jwk, strlen(jwk), digest);
    return base64_unpadded(a, digest, sizeof(digest));
}

static int set_alternative_name(mbedtls_x509write_csr *csr, const char *name)
{
    const size_t oid_size = MBEDTLS_OID_SIZE(MBEDTLS_OID_SUBJECT_ALT_NAME);
    uint8_t der[DER_BYTES_MAX] = { 0 }, *start = der + sizeof(der);
    int rc = mbedtls_asn1_write_tagged_string(
        &start, der, MBEDTLS_ASN1_CONTEXT_SPECIFIC | MBEDTLS_X509_SAN_DNS_NAME, name, strlen(name));

    if (rc >= 0)
        rc = mbedtls_asn1_write_len(&start, der, (size_t)rc);
    if (rc >= 0)
        rc = mbedtls_asn1_write_tag(&start, der, MBEDTLS_ASN1_CONSTRUCTED | MBEDTLS_ASN1_SEQUENCE);
    if (rc < 0)
        return rc;
    size_t size = (size_t)(der + sizeof(der) - start);

#if MBED_3
    return mbedtls_x509write_csr_set_extension(csr, MBEDTLS_OID_SUBJECT_ALT_NAME, oid_size, 0,
                                               start, size);
#else
    return mbedtls_x509write_csr_set_extension(csr, MBEDTLS_OID_SUBJECT_ALT_NAME, oid_size, start,
                                               size);
#endif
}

char *acme_key_csr(struct arena *a, const char *key_pem, const char *name, struct err *e)
{
    CLEANUP_PK mbedtls_pk_context key;
    mbedtls_x509write_csr csr;
    unsigned char *pem = arena_alloc(a, X509_CSR_BYTES_MAX);

    mbedtls_pk_init(&key);
    if (x509_parse_key(key_pem, &key, e) < 0)
        return NULL;
    mbedtls_x509write_csr_init(&csr);
    mbedtls_x509write_csr_set_key(&csr, &key);
    mbedtls_x509write_csr_set_md_alg(&csr, MBEDTLS_MD_SHA256);
    int rc = set_alternative_name(&csr, name);

    if (rc == 0 && strlen(name) <= COMMON_NAME_CHARS_MAX)
        rc = mbedtls_x509write_csr_set_subject_name(&csr, arena_printf(a, "CN=%s", name));
    if (rc == 0)
        rc = mbedtls_x509write_csr_pem(&csr, pem, X509_CSR_BYTES_MAX, mbed_rng, NULL);
    mbedtls_x509write_csr_free(&csr);
    if (rc != 0) {
        (void)mbed_err(e, ERR_INTERNAL, rc, "create a CSR");
        return NULL;
    }
    return (char *)pem;
}

char *acme_key_temporary_site(int64_t now_ns, struct err *e)
{
    CLEANUP_BUF struct buf key_pem = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_PK mbedtls_pk_context key;
    const struct x509_name name = { .common_name = "Skep temporary certificate" };
    const struct x509_template t = { .issuer = name,
                                     .subject = name,
                                     .issuer_key = &key,
                                     .subject_key = &key,
                                     .not_before_ns = now_ns - X509_BACKDATE_NS,
                                     .not_after_ns = now_ns + X509_ROOT_LIFE_NS };

    mbedtls_pk_init(&key);
    if (x509_generate_key(&key_pem, e) < 0 || x509_parse_key(buf_str(&key_pem), &key, e) < 0 ||
        x509_write_certificate(&t, &pem, e) < 0)
        return NULL;
    return xasprintf("%s%s", buf_str(&key_pem), buf_str(&pem));
}
