/* Makes keys and certificates with OpenSSL, as other tools would, including ones that Skep would
 * never issue. Every function aborts on failure. */
#ifndef SKEP_TEST_LIB_OPENSSL_PKI_H
#define SKEP_TEST_LIB_OPENSSL_PKI_H

#include <openssl/evp.h>
#include <openssl/x509.h>
#include <stddef.h>

/* kind is "RSA" or the name of a curve; NULL means P-256. */
EVP_PKEY *openssl_key_new(const char *kind);
EVP_PKEY *openssl_key_read(const char *pem);
/* Both return a text that the caller frees. */
char *openssl_key_pem(EVP_PKEY *key);
char *openssl_certificate_pem(X509 *certificate);
X509 *openssl_certificate_read(const char *pem);

/* Parses "O=a,OU=b,CN=c". Attributes may repeat, and '|' in a value stands for a zero byte. */
X509_NAME *openssl_name_new(const char *text, int string_type);

struct openssl_certificate {
    const X509_NAME *subject, *issuer;
    EVP_PKEY *key, *issuer_key;
    const char *from, *to; /* "YYYYMMDDHHMMSSZ"; NULL: from 2020, to 2040 */
    const char *digest;    /* NULL: SHA-256 */
    /* Extensions in the syntax of openssl.cnf; NULL: left out. */
    const char *constraints, *usage, *extended_usage, *names;
};
X509 *openssl_certificate_new(const struct openssl_certificate *c);
/* Returns a key and its self-signed certificate for names such as "DNS:a.test,DNS:b.test", valid
 * until `to`. The caller frees the text. */
char *openssl_site_pem(EVP_PKEY *key, const char *names, const char *to);

#endif
