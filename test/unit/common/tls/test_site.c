/* Reads web sites' certificates that OpenSSL has made. */
#include <openssl/pem.h>
#include <string.h>

#include "common/tls/site.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/unit.h"

#define CERTIFICATE "-----BEGIN CERTIFICATE"
#define SECOND_NS INT64_C(1000000000)

static struct arena arena;
static struct site_certificate site;
static struct err e;

static void teardown(void)
{
    arena_deinit(&arena);
}

struct parts {
    char *key, *certificate;
};

static struct parts make(EVP_PKEY *key, const char *names)
{
    CLEANUP_FREE char *pem = openssl_site_pem(key, names, NULL);
    const char *certificate = strstr(pem, CERTIFICATE);

    EVP_PKEY_free(key);
    return (struct parts){ arena_printf(&arena, "%.*s", (int)(certificate - pem), pem),
                           arena_strdup(&arena, certificate) };
}

static int read_joined(const char *first, const char *second, const char *third)
{
    const char *pem = arena_printf(&arena, "%s%s%s", first, second, third);

    return site_read(&arena, pem, strlen(pem), &site, &e);
}

#define REFUSED(call, text) ck_assert_msg((call) < 0 && strstr(e.message, text), "%s", e.message)

FIXTURE(NULL, teardown);

TEST_LOOP(the_key_may_stand_before_or_after_the_chain, 0, 3)
{
    const char *curve = _i == 1 ? "P-256" : "P-384";
    struct parts own = make(_i == 0 ? EVP_RSA_gen(2048) : openssl_key_new(curve), "DNS:a.test");
    struct parts other = make(openssl_key_new(NULL), "DNS:ca.test");

    ck_assert_int_eq(read_joined(own.key, own.certificate, other.certificate), 0);
    ck_assert_int_eq(read_joined(own.certificate, other.certificate, own.key), 0);
    ck_assert_str_eq(site.names[0], "a.test");
    REFUSED(read_joined(own.key, other.certificate, own.certificate), "does not fit");
    REFUSED(read_joined(other.key, own.certificate, ""), "does not fit");
}

TEST(incomplete_and_weak_files_are_refused)
{
    struct parts own = make(openssl_key_new(NULL), "DNS:a.test");
    struct parts weak = make(openssl_key_new("RSA"), "DNS:a.test");

    REFUSED(read_joined("", "", ""), "PEM");
    REFUSED(read_joined(own.key, "", ""), "no certificate");
    REFUSED(read_joined(own.certificate, "", ""), "no private key");
    REFUSED(read_joined(weak.key, weak.certificate, ""), "2048");
    REFUSED(read_joined(own.key, own.certificate,
                        CERTIFICATE "-----\nAAAA\n-----END CERTIFICATE-----\n"),
            "cannot be read");
    /* OpenSSL, and so the proxy, cannot read these. */
    REFUSED(read_joined(own.key, own.certificate, CERTIFICATE "-----\nAAAA"), "cannot be read");
    REFUSED(read_joined(weak.key, own.key, own.certificate), "2048");
    REFUSED(read_joined(make(openssl_key_new(NULL), NULL).key, own.key, own.certificate),
            "several private keys");
}

TEST(an_ed25519_key_is_refused_with_the_accepted_types)
{
    struct parts own = make(openssl_key_new(NULL), "DNS:a.test");
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    EVP_PKEY *signer = openssl_key_new(NULL);
    X509_NAME *name = openssl_name_new("CN=site", V_ASN1_UTF8STRING);
    X509 *x = openssl_certificate_new(&(struct openssl_certificate){
        .subject = name, .issuer = name, .key = key, .issuer_key = signer });

    for (int self_signed = 0; self_signed < 2; self_signed++) {
        BIO *out = BIO_new(BIO_s_mem());
        char *pem = NULL;

        ck_assert(!self_signed || X509_sign(x, key, NULL) > 0);
        ck_assert(PEM_write_bio_X509(out, x) == 1 && BIO_write(out, "", 1) == 1);
        (void)BIO_get_mem_data(out, &pem);
        REFUSED(read_joined(own.key, pem, ""), "P-256");
        BIO_free(out);
    }
    X509_free(x);
    X509_NAME_free(name);
    EVP_PKEY_free(signer);
    EVP_PKEY_free(key);
}

/* Returns the text with this in place of each line break. */
static const char *with_line_ends(const char *text, const char *end)
{
    const char *result = "";

    for (char *rest = arena_strdup(&arena, text); rest != NULL;)
        result = arena_printf(&arena, "%s%s%s", result, strsep(&rest, "\n"), end);
    return result;
}

TEST_LOOP(saved_and_joined_files_have_one_normal_form, 0, 6)
{
    static const char *const ends[] = { "\n", "\r\n", " \t\n", "\n\n", "\n    ", "" };
    struct parts own = make(openssl_key_new(NULL), "DNS:a.test");
    const char *plain = arena_printf(&arena, "%s%s", own.key, own.certificate);
    const char *saved = arena_printf(&arena, "\xef\xbb\xbf%s", with_line_ends(plain, ends[_i]));

    ck_assert_int_eq(read_joined(saved, "", ""), 0);
    ck_assert_str_eq(site_normal_text(&arena, saved, strlen(saved)), plain);
}

/* Adds a CA's certificate to a sound file, and judges its strength. */
static int check_with_ca(const char *key_kind, const char *digest, const char *issuer_name)
{
    struct parts own = make(openssl_key_new(NULL), "DNS:a.test");
    X509_NAME *subject = openssl_name_new("CN=ca", MBSTRING_ASC);
    X509_NAME *issuer = openssl_name_new(issuer_name, MBSTRING_ASC);
    EVP_PKEY *key = openssl_key_new(key_kind);
    X509 *ca = openssl_certificate_new(&(struct openssl_certificate){
        .subject = subject, .issuer = issuer, .key = key, .issuer_key = key, .digest = digest });
    CLEANUP_FREE char *pem = openssl_certificate_pem(ca);

    X509_free(ca);
    EVP_PKEY_free(key);
    X509_NAME_free(subject);
    X509_NAME_free(issuer);
    ck_assert_int_eq(read_joined(own.key, own.certificate, pem), 0);
    return site_check_strength(&site, &e);
}

TEST(the_whole_chain_must_be_strong_enough_for_the_proxy)
{
    ck_assert_int_eq(check_with_ca(NULL, NULL, "CN=root"), 0);
    ck_assert_int_eq(check_with_ca(NULL, "SHA1", "CN=ca"), 0);
    REFUSED(check_with_ca(NULL, "SHA1", "CN=root"), "number 2 is signed with SHA-1");
    REFUSED(check_with_ca("RSA", NULL, "CN=ca"), "number 2 has a key of only 1024 bits");
}

TEST(a_wildcard_covers_one_label)
{
    struct parts own = make(openssl_key_new(NULL), "DNS:Shop.A.test,DNS:*.b.test,email:c.test");
    const char *covered[] = { "shop.a.test", "x.b.test", "*.b.test" };
    const char *others[] = { "*.a.test", "b.test", "x.y.b.test", "xb.test", "c.test" };

    ck_assert_int_eq(read_joined(own.key, own.certificate, ""), 0);
    for (size_t i = 0; i < ARRAY_LEN(covered); i++)
        ck_assert_int_eq(site_check_name(&site, covered[i], &e), 0);
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        REFUSED(site_check_name(&site, others[i], &e), "but for Shop.A.test and other names");
}

TEST(a_chain_is_read_without_its_key)
{
    const char *pem = make(openssl_key_new(NULL), NULL).certificate;

    ck_assert_int_eq(site_read_chain(&arena, pem, strlen(pem), &site, &e), 0);
    ck_assert_int_eq(site.not_before_ns, 1577836800 * SECOND_NS);
    ck_assert_int_eq(site_check_time(&site, site.not_before_ns - SECOND_NS, &e), 0);
    REFUSED(site_check_time(&site, site.not_before_ns - 3600 * SECOND_NS, &e), "not valid yet");
    REFUSED(site_check_time(&site, site.not_after_ns + 1, &e), "expired");
    REFUSED(site_check_name(&site, "a.test", &e), "no subject alternative name");
}
