#include "test/lib/openssl_pki.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"

EVP_PKEY *openssl_key_new(const char *kind)
{
    bool rsa = kind != NULL && strcmp(kind, "RSA") == 0;
    EVP_PKEY *key = rsa ? EVP_RSA_gen(1024) : EVP_EC_gen(kind != NULL ? kind : "P-256");

    ASSERT(key != NULL);
    return key;
}

EVP_PKEY *openssl_key_read(const char *pem)
{
    BIO *in = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, NULL);

    BIO_free(in);
    ASSERT(key != NULL);
    return key;
}

X509 *openssl_certificate_read(const char *pem)
{
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, NULL);

    BIO_free(in);
    ASSERT(certificate != NULL);
    return certificate;
}

static char *take_text(BIO *out)
{
    char *data = NULL;
    long size = BIO_get_mem_data(out, &data);
    char *text = xstrndup(data, (size_t)size);

    BIO_free(out);
    return text;
}

char *openssl_key_pem(EVP_PKEY *key)
{
    BIO *out = BIO_new(BIO_s_mem());

    ASSERT(PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1);
    return take_text(out);
}

char *openssl_certificate_pem(X509 *certificate)
{
    BIO *out = BIO_new(BIO_s_mem());

    ASSERT(PEM_write_bio_X509(out, certificate) == 1);
    return take_text(out);
}

X509_NAME *openssl_name_new(const char *text, int string_type)
{
    X509_NAME *name = X509_NAME_new();
    CLEANUP_FREE char *copy = xstrdup(text);

    for (char *rest = copy; rest != NULL;) {
        char *value = strsep(&rest, ","), *field = strsep(&value, "=");

        ASSERT(value != NULL);
        int size = (int)strlen(value);
        *strchrnul(value, '|') = '\0';
        ASSERT(X509_NAME_add_entry_by_txt(name, field, string_type, (unsigned char *)value, size,
                                          -1, 0) == 1);
    }
    return name;
}

static void add_extension(X509 *certificate, int nid, const char *value)
{
    if (value == NULL)
        return;
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    ASSERT(X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

X509 *openssl_certificate_new(const struct openssl_certificate *c)
{
    X509 *x = X509_new();
    const char *from = c->from != NULL ? c->from : "20200101000000Z";
    const char *to = c->to != NULL ? c->to : "20400101000000Z";
    const EVP_MD *digest = EVP_get_digestbyname(c->digest != NULL ? c->digest : "SHA256");

    ASSERT(X509_set_version(x, X509_VERSION_3) == 1);
    ASSERT(ASN1_INTEGER_set(X509_get_serialNumber(x), 77) == 1);
    ASSERT(X509_set_subject_name(x, c->subject) == 1);
    ASSERT(X509_set_issuer_name(x, c->issuer) == 1);
    ASSERT(ASN1_TIME_set_string_X509(X509_getm_notBefore(x), from) == 1);
    ASSERT(ASN1_TIME_set_string_X509(X509_getm_notAfter(x), to) == 1);
    ASSERT(X509_set_pubkey(x, c->key) == 1);
    add_extension(x, NID_basic_constraints, c->constraints);
    add_extension(x, NID_key_usage, c->usage);
    add_extension(x, NID_ext_key_usage, c->extended_usage);
    add_extension(x, NID_subject_alt_name, c->names);
    ASSERT(X509_sign(x, c->issuer_key, digest) > 0);
    return x;
}

char *openssl_site_pem(EVP_PKEY *key, const char *names, const char *to)
{
    X509_NAME *name = openssl_name_new("CN=site", V_ASN1_UTF8STRING);
    X509 *x = openssl_certificate_new(&(struct openssl_certificate){
        .subject = name, .issuer = name, .key = key, .issuer_key = key, .to = to, .names = names });
    BIO *out = BIO_new(BIO_s_mem());

    ASSERT(PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1);
    ASSERT(PEM_write_bio_X509(out, x) == 1);
    X509_free(x);
    X509_NAME_free(name);
    return take_text(out);
}
