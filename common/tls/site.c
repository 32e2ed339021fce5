#include "common/tls/site.h"

#include <string.h>
#include <strings.h>

#include "common/tls/x509_internal.h"

enum { RSA_BITS_MIN = 2048 };

/* A new certificate may come from a CA whose clock is ahead. */
#define CLOCK_SKEW_NS (INT64_C(300) * 1000000000)
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789*._-"

/* mbedTLS overlooks a cut block, and one that begins within a line. The proxy's library does not.
 */
static bool has_whole_blocks(const char *text)
{
    for (const char *at = strstr(text, "-----BEGIN "); at != NULL; at = strstr(at, "-----BEGIN ")) {
        if (at != text && at[-1] != '\n')
            return false;
        at = strstr(at, "\n-----END ");
        if (at == NULL)
            return false;
    }
    return true;
}

static int parse_chain(const void *pem, size_t size, mbedtls_x509_crt *crt, struct err *e)
{
    if (size > SITE_PEM_BYTES_MAX)
        return err_set(e, ERR_INVALID, "it is longer than %d bytes", SITE_PEM_BYTES_MAX);
    if (size == 0 || memchr(pem, '\0', size) != NULL)
        return err_set(e, ERR_INVALID, "it is not in the PEM format");
    CLEANUP_FREE char *text = xstrndup(pem, size);
    bool found = strstr(text, "-----BEGIN CERTIFICATE-----") != NULL;
    bool whole = has_whole_blocks(text);
    int rc = mbedtls_x509_crt_parse(crt, (const unsigned char *)text, size + 1);

    explicit_bzero(text, size);
    if (!found)
        return err_set(e, ERR_INVALID,
                       "it holds no certificate; put the key and the chain into one PEM file");
    if (!whole)
        return err_set(e, ERR_INVALID,
                       "a PEM block cannot be read: it lacks its end, or a line break before it");
    if (rc > 0)
        return err_set(e, ERR_INVALID, "%d of its certificates cannot be read", rc);
    return rc == 0 ? 0 : mbed_err(e, ERR_INVALID, rc, "its certificate cannot be read");
}

static bool is_accepted(const mbedtls_pk_context *key)
{
    mbedtls_ecp_group_id curve = mbed_curve_of(key);

    if (mbedtls_pk_can_do(key, MBEDTLS_PK_RSA))
        return mbedtls_pk_get_bitlen(key) >= RSA_BITS_MIN;
    return curve == MBEDTLS_ECP_DP_SECP256R1 || curve == MBEDTLS_ECP_DP_SECP384R1 ||
           curve == MBEDTLS_ECP_DP_SECP521R1;
}

static int check_key(const void *pem, size_t size, const mbedtls_x509_crt *crt, struct err *e)
{
    CLEANUP_FREE char *text = xstrndup(pem, size);
    CLEANUP_PK mbedtls_pk_context key;

    mbedtls_pk_init(&key);
    bool found = strstr(text, "PRIVATE KEY-----") != NULL;
    int rc = x509_parse_key(text, &key, e);

    explicit_bzero(text, size);
    if (!found)
        return err_set(e, ERR_INVALID,
                       "it holds no private key; put the key and the chain into one PEM file");
    if (rc < 0)
        return rc;
    if (!is_accepted(&key))
        return err_set(e, ERR_INVALID,
                       "its key must be RSA with at least %d bits, or EC on P-256, P-384 or P-521",
                       RSA_BITS_MIN);
    if (!mbed_is_key_pair(&crt->pk, &key))
        return err_set(e, ERR_INVALID,
                       "its key does not fit its first certificate; give the site's key and "
                       "certificate, and then the CA's certificates");
    return 0;
}

static struct site_certificate describe(struct arena *a, const mbedtls_x509_crt *crt)
{
    struct site_certificate c = { .not_before_ns = x509_crt_not_before_ns(crt),
                                  .not_after_ns = x509_crt_not_after_ns(crt) };
    size_t count = 0;

    for (const mbedtls_x509_sequence *n = &crt->subject_alt_names; n != NULL; n = n->next)
        count++;
    c.names = arena_array(a, count, sizeof(*c.names));
    for (const mbedtls_x509_sequence *n = &crt->subject_alt_names; n != NULL; n = n->next) {
        if (n->buf.tag != (MBEDTLS_ASN1_CONTEXT_SPECIFIC | MBEDTLS_X509_SAN_DNS_NAME))
            continue;
        char *name = arena_alloc(a, n->buf.len + 1);

        memcpy(name, n->buf.p, n->buf.len);
        if (strspn(name, NAME_CHARS) == n->buf.len)
            c.names[c.name_count++] = name;
    }
    return c;
}

int site_read_chain(struct arena *a, const void *pem, size_t size,
                    struct site_certificate *ret_certificate, struct err *e)
{
    CLEANUP_CRT mbedtls_x509_crt crt;

    mbedtls_x509_crt_init(&crt);
    int rc = parse_chain(pem, size, &crt, e);

    if (rc == 0)
        *ret_certificate = describe(a, &crt);
    return rc;
}

int site_read(struct arena *a, const void *pem, size_t size,
              struct site_certificate *ret_certificate, struct err *e)
{
    CLEANUP_CRT mbedtls_x509_crt crt;

    mbedtls_x509_crt_init(&crt);
    int rc = parse_chain(pem, size, &crt, e);

    if (rc == 0)
        rc = check_key(pem, size, &crt, e);
    if (rc == 0)
        *ret_certificate = describe(a, &crt);
    return rc;
}

int site_check_name(const struct site_certificate *c, const char *name, struct err *e)
{
    const char *parent = strchr(name, '.');

    if (c->name_count == 0)
        return err_set(e, ERR_INVALID,
                       "the certificate has no subject alternative name, which browsers require");
    for (size_t i = 0; i < c->name_count; i++) {
        if (strcasecmp(c->names[i], name) == 0)
            return 0;
        if (c->names[i][0] == '*' && parent != NULL && strcasecmp(c->names[i] + 1, parent) == 0)
            return 0;
    }
    return err_set(e, ERR_INVALID, "the certificate is not for %s, but for %.80s%s", name,
                   c->names[0], c->name_count > 1 ? " and other names" : "");
}

int site_check_time(const struct site_certificate *c, int64_t now_ns, struct err *e)
{
    if (now_ns > c->not_after_ns)
        return err_set(e, ERR_INVALID, "the certificate has expired");
    if (now_ns < c->not_before_ns - CLOCK_SKEW_NS)
        return err_set(e, ERR_INVALID, "the certificate is not valid yet");
    return 0;
}
