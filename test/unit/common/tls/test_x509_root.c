#include "common/tls/x509.h"

#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "common/identity/identity.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

/* A root CA that an operator brings: valid for another year. */

static const int64_t now_ns = 1700000000LL * 1000000000; /* 2023-11-14 */
static struct err e;

static const struct root_case {
    const char *why;
    const char *key;         /* NULL = P-256 */
    const char *constraints; /* NULL = those of a CA */
    const char *usage;       /* NULL = not said */
    const char *from, *to;
    const char *before, *after; /* text around the certificate in its file */
    bool twice, other_key, no_key;
    const char *want; /* NULL = accepted */
} cases[] = {
    { .why = "a plain CA" },
    { .why = "one that says what it is for", .usage = "keyCertSign" },
    { .why = "one that may sign one level of CAs", .constraints = "critical,CA:TRUE,pathlen:1" },
    { .why = "as openssl x509 -text prints it", .before = "Certificate:\n    Data:\n" },
    { .why = "with other line ends", .after = "\r\n\r\n" },
    { .why = "a key of another", .other_key = true, .want = "CA key: it belongs to another" },
    { .why = "no key", .no_key = true, .want = "CA key: private key: " },
    { .why = "a node's certificate", .constraints = "CA:FALSE", .want = "it is not a CA's" },
    { .why = "a CA for revocation lists only", .usage = "cRLSign", .want = "it is not a CA's" },
    { .why = "a CA that may sign no other",
      .constraints = "CA:TRUE,pathlen:0",
      .want = "path length" },
    { .why = "expired", .to = "20231101000000Z", .want = "it expired on 2023-11-01" },
    { .why = "for ten more months",
      .to = "20240914000000Z",
      .want = "it expires on 2024-09-14; a root CA must be valid for another year" },
    { .why = "not valid yet", .from = "20240101000000Z", .want = "it is not valid yet" },
    { .why = "RSA", .key = "RSA", .want = "its key is RSA; only ECDSA on P-256" },
    { .why = "another curve", .key = "P-384", .want = "its key is on curve secp384r1; only P-256" },
    { .why = "a bundle", .twice = true, .want = "more than one certificate" },
    { .why = "damaged",
      .before = "-----BEGIN CERTIFICATE-----\nAAAA\n",
      .want = "CA certificate: " },
};

static void write_root(const struct root_case *c, struct buf *ret_pem, struct buf *ret_key)
{
    /* Names as other tools write them: a repeated attribute, and another type of string. */
    X509_NAME *name = openssl_name_new("C=DE,O=Example Ltd,OU=IT,OU=Keys,CN=Example Root",
                                       V_ASN1_PRINTABLESTRING);
    EVP_PKEY *key = openssl_key_new(c->key);
    X509 *root = openssl_certificate_new(&(struct openssl_certificate){
        .subject = name,
        .issuer = name,
        .key = key,
        .issuer_key = key,
        .from = c->from,
        .to = c->to,
        .constraints = c->constraints != NULL ? c->constraints : "critical,CA:TRUE",
        .usage = c->usage });
    CLEANUP_FREE char *pem = openssl_certificate_pem(root), *key_pem = openssl_key_pem(key);

    ck_assert_int_eq(buf_append_str(ret_pem, pem), 0);
    ck_assert_int_eq(buf_append_str(ret_key, key_pem), 0);
    X509_free(root);
    EVP_PKEY_free(key);
    X509_NAME_free(name);
}

static void write_files(const struct root_case *c, struct buf *ret_pem, struct buf *ret_key)
{
    CLEANUP_BUF struct buf other = BUF_INIT(X509_PEM_BYTES_MAX);

    ck_assert_int_eq(buf_append_str(ret_pem, c->before != NULL ? c->before : ""), 0);
    write_root(c, ret_pem, ret_key);
    ck_assert_int_eq(buf_append_str(ret_pem, c->after != NULL ? c->after : ""), 0);
    if (c->twice)
        write_root(c, ret_pem, &other);
    if (c->other_key || c->no_key)
        buf_clear(ret_key);
    if (c->other_key)
        ck_assert_int_eq(x509_generate_key(ret_key, &e), 0);
}

TEST_LOOP(a_root_of_ones_own, 0, ARRAY_LEN(cases))
{
    const struct root_case *c = &cases[_i];
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX), key = BUF_INIT(X509_PEM_BYTES_MAX);

    write_files(c, &pem, &key);
    int rc = x509_adopt_root(&pem, &key, now_ns, &e);
    if (c->want == NULL) {
        ck_assert_msg(rc == 0, "%s: %s", c->why, e.message);
        ck_assert_int_eq(strncmp(buf_str(&pem), "-----BEGIN CERTIFICATE-----\n", 28), 0);
        ck_assert_str_eq(buf_str(&pem) + pem.size - 26, "-----END CERTIFICATE-----\n");
    } else {
        ck_assert_msg(rc < 0, "%s", c->why);
        ck_assert_msg(strstr(e.message, c->want) != NULL, "%s: %s", c->why, e.message);
    }
}

/* Nodes of either root trust what it issues, whatever its name looks like; and so does the next
 * rotation, away from it. */
TEST(it_signs_and_is_signed)
{
    CLEANUP_BUF struct buf root = BUF_INIT(X509_PEM_BYTES_MAX), key = BUF_INIT(X509_PEM_BYTES_MAX),
                           cross = BUF_INIT(X509_PEM_BYTES_MAX);
    struct pki made = pki_new(1000), own = { .cluster = made.cluster };

    write_root(&cases[0], &root, &key);
    for (int i = 0; i < 2; i++) { /* to it, and away from it */
        struct pki to = own;
        const struct pki *from = &made;

        if (i == 0) {
            ck_assert_int_eq(x509_ca_cross_sign(made.ca, buf_str(&root), now_ns, &cross, &e), 0);
            to.root_pem = xasprintf("%s%s", buf_str(&root), buf_str(&cross));
            to.root_key_pem = xstrdup(buf_str(&key));
        } else {
            own.root_pem = xstrdup(buf_str(&root));
            own.root_key_pem = xstrdup(buf_str(&key));
            own.ca = x509_ca_new(own.root_pem, own.root_key_pem, &e);
            from = &own;
            ck_assert_int_eq(x509_ca_cross_sign(own.ca, made.root_pem, now_ns, &cross, &e), 0);
            to.root_pem = xasprintf("%s%s", made.root_pem, buf_str(&cross));
            to.root_key_pem = xstrdup(made.root_key_pem);
        }
        to.ca = x509_ca_new(to.root_pem, to.root_key_pem, &e);
        ck_assert_msg(to.ca != NULL, "%s", e.message);
        char *node = pki_node(&to, pki_id(1), TLS_ROLE_WORKER);
        ck_assert_msg(identity_check(node, from->root_pem, &e) == 0, "%d: %s", i, e.message);
        ck_assert_msg(identity_check(node, to.root_pem, &e) == 0, "%d: %s", i, e.message);
        free(node);
        pki_free(&to);
    }
    pki_free(&own);
    pki_free(&made);
}

/* _i: whether the root is Skep's own, whose validity ends after 2049, or an operator's. */
TEST_LOOP(openssl_accepts_what_is_issued, 0, 2)
{
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX), key = BUF_INIT(X509_PEM_BYTES_MAX);
    const int64_t in_2035_ns = 2051222400LL * 1000000000, hour_ns = 3600LL * 1000000000;
    const unsigned char *issuer, *subject;
    size_t issuer_size, subject_size;

    write_root(&cases[0], &pem, &key);
    if (_i == 0)
        ck_assert_int_eq(x509_create_root(buf_str(&key), in_2035_ns, &pem, &e), 0);
    struct pki own = { .cluster = pki_id(7), .ca = x509_ca_new(buf_str(&pem), buf_str(&key), &e) };
    CLEANUP_FREE char *node_pem =
        pki_node_until(&own, pki_id(1), TLS_ROLE_MANAGER, in_2035_ns, in_2035_ns + hour_ns);
    X509 *root = openssl_certificate_read(buf_str(&pem)),
         *leaf = openssl_certificate_read(node_pem);
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *check = X509_STORE_CTX_new();

    ck_assert(X509_STORE_add_cert(store, root) && X509_STORE_CTX_init(check, store, leaf, NULL));
    X509_STORE_CTX_set_time(check, 0, in_2035_ns / 1000000000);
    X509_STORE_CTX_set_flags(check, X509_V_FLAG_CHECK_SS_SIGNATURE |
                                        (_i == 0 ? X509_V_FLAG_X509_STRICT : 0));
    ck_assert(X509_STORE_CTX_set_purpose(check, X509_PURPOSE_SSL_SERVER));
    ck_assert_msg(X509_verify_cert(check) == 1, "%s",
                  X509_verify_cert_error_string(X509_STORE_CTX_get_error(check)));
    ck_assert_int_eq(X509_check_host(leaf, "skep-manager", 0, 0, NULL), 1);
    /* Go, and so the docker client, compares names byte for byte. */
    ck_assert(X509_NAME_get0_der(X509_get_issuer_name(leaf), &issuer, &issuer_size));
    ck_assert(X509_NAME_get0_der(X509_get_subject_name(root), &subject, &subject_size));
    ck_assert_uint_eq(issuer_size, subject_size);
    ck_assert_mem_eq(issuer, subject, subject_size);
    X509_STORE_CTX_free(check);
    X509_STORE_free(store);
    X509_free(root);
    X509_free(leaf);
    pki_free(&own);
}
