/* External CAs: CFSSL's protocol, the checks of what a CA returns, and the list in the spec. */
#include <jansson.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "managerd/host/core/ca/cfssl.h"
#include "managerd/host/core/ca/external.h"
#include "managerd/host/next_root.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

static struct pki pki, other;
static struct buf key, csr, out;
static struct x509_issue issue;
static struct arena arena;
static struct err e;

static void setup(void)
{
    pki = pki_new(1);
    other = pki_new(2);
    key = csr = out = (struct buf)BUF_INIT(X509_PEM_BYTES_MAX);
    ck_assert_int_eq(x509_generate_key(&key, &e), 0);
    ck_assert_int_eq(x509_create_csr(buf_str(&key), &csr, &e), 0);
    issue = (struct x509_issue){
        .csr_pem = csr.data,
        .csr_size = csr.size,
        .identity = { .node = pki_id(1), .cluster = pki.cluster, .role = TLS_ROLE_WORKER },
        .now_ns = clock_wall_ns(),
    };
}

static void teardown(void)
{
    pki_free(&pki);
    pki_free(&other);
    buf_deinit(&key);
    buf_deinit(&csr);
    buf_deinit(&out);
    arena_deinit(&arena);
}

static void assert_refused(int rc, const char *text)
{
    ck_assert_int_lt(rc, 0);
    ck_assert_msg(strstr(e.message, text) != NULL, "\"%s\" lacks \"%s\"", e.message, text);
}

/* How a CA deviates from what it was asked for. */
static const struct deviation {
    const char *error, *unit, *locality, *more_names, *usage;
    bool other_root, other_key, authority, no_names;
    long starts_s, shorter_s;
} deviations[] = {
    { .error = NULL },
    { "another root CA", .other_root = true },
    { "another key", .other_key = true },
    { "changed the subject", .unit = "skep-manager" },
    { "changed the subject", .locality = "from the CSR" },
    { "host names", .more_names = ",DNS:swarm-ca" },
    { "host names", .no_names = true },
    { "is_ca", .authority = true },
    { "client auth", .usage = "serverAuth" },
    { "not valid yet", .starts_s = 900 },
    { "expires within", .shorter_s = 3500 },
    { "backdate", .starts_s = -7200 },
};

static void add_extension(X509 *x, int nid, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    ck_assert(X509_add_ext(x, extension, -1));
    X509_EXTENSION_free(extension);
}

static void add_name(X509_NAME *name, const char *field, const char *value)
{
    if (value != NULL)
        ck_assert(X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, (const uint8_t *)value, -1,
                                             -1, 0));
}

static const char *sign(const struct deviation *d)
{
    EVP_PKEY *signer = openssl_key_read(d->other_root ? other.root_key_pem : pki.root_key_pem);
    EVP_PKEY *holder = openssl_key_read(d->other_key ? other.root_key_pem : buf_str(&key));
    X509 *x = X509_new();
    BIO *bio = BIO_new(BIO_s_mem());
    struct x509_names s;
    char *pem = NULL;

    x509_names_of(&issue, &s);
    ck_assert(X509_set_version(x, 2) && X509_set_pubkey(x, holder));
    add_name(X509_get_issuer_name(x), "CN", "swarm-ca");
    add_name(X509_get_subject_name(x), "L", d->locality);
    add_name(X509_get_subject_name(x), "O", s.organization);
    add_name(X509_get_subject_name(x), "OU", d->unit != NULL ? d->unit : s.unit);
    add_name(X509_get_subject_name(x), "CN", s.common_name);
    add_name(X509_get_subject_name(x), "serialNumber", s.issued);
    ck_assert(X509_gmtime_adj(X509_getm_notBefore(x), d->starts_s - 300) != NULL);
    ck_assert(X509_gmtime_adj(X509_getm_notAfter(x), 3600 - d->shorter_s) != NULL);
    add_extension(x, NID_basic_constraints, d->authority ? "CA:TRUE" : "CA:FALSE");
    add_extension(x, NID_ext_key_usage, d->usage != NULL ? d->usage : "serverAuth,clientAuth");
    if (!d->no_names)
        add_extension(x, NID_subject_alt_name,
                      arena_printf(&arena, "DNS:%s,DNS:%s%s", s.names[1], s.names[0],
                                   d->more_names != NULL ? d->more_names : ""));
    ck_assert(X509_sign(x, signer, EVP_sha256()) > 0 && PEM_write_bio_X509(bio, x));
    int size = (int)BIO_get_mem_data(bio, &pem);

    pem = arena_printf(&arena, "%.*s", size, pem);
    BIO_free(bio);
    X509_free(x);
    EVP_PKEY_free(signer);
    EVP_PKEY_free(holder);
    return pem;
}

FIXTURE(setup, teardown);

TEST_LOOP(only_the_requested_certificate_is_accepted, 0, ARRAY_LEN(deviations))
{
    struct tls_identity id;
    int rc = x509_accept_issued(sign(&deviations[_i]), pki.root_pem, &issue, &out, &e);

    if (deviations[_i].error != NULL) {
        assert_refused(rc, deviations[_i].error);
        return;
    }
    ck_assert_msg(rc == 0, "%s", e.message);
    ck_assert_int_eq(x509_identity(buf_str(&out), &id, &e), 0);
    /* Roles and revocations depend on this time, however far the CA dates notBefore back. */
    ck_assert_int_eq(id.issued_ns, issue.now_ns - issue.now_ns % 1000000000);
}

TEST(a_request_leaves_no_name_to_the_csr)
{
    static const struct x509_guest user = { .name = "ann", .unit = X509_GUEST_READER };
    const Skep__ExternalCa ca = SKEP__EXTERNAL_CA__INIT;
    const char *name = NULL, *unit = NULL;

    issue.guest = &user;
    char *text = cfssl_request(&ca, &issue);
    json_t *o = json_loads(text, 0, NULL);

    ck_assert_int_eq(json_unpack(o, "{s:[!], s:{s:s, s:[{s:s}]}}", "hosts", "subject", "CN", &name,
                                 "names", "OU", &unit),
                     0);
    ck_assert_str_eq(name, "ann");
    ck_assert_str_eq(unit, "skep-reader");
    json_decref(o);
    free(text);
}

static int read_answer(long status, const char *body)
{
    return cfssl_read_answer(status, body, strlen(body), &out, &e);
}

TEST(answers_are_read)
{
    static const char good[] = "{\"success\":true,\"result\":{\"certificate\":\"PEM\"}}";

    ck_assert_int_eq(read_answer(200, good), 0);
    ck_assert_str_eq(buf_str(&out), "PEM");
    assert_refused(read_answer(302, good), "HTTP 302");
    assert_refused(read_answer(404, "404 page not found"), "/api/v1/cfssl/sign");
    assert_refused(read_answer(200, ""), "no certificate");
    assert_refused(read_answer(200, "{\"success\":true,\"result\":[1]}"), "no certificate");
    assert_refused(read_answer(400, "{\"errors\":[{\"message\":\"no\\u001b\\n\"}]}"), "sign: no''");
}

static ProtobufCBinaryData bytes_of(char *text)
{
    return (ProtobufCBinaryData){ strlen(text), (uint8_t *)text };
}

static int settle(const char *url, const char *ca_cert, const Skep__RootCa *replaced)
{
    Skep__ClusterSpec spec = SKEP__CLUSTER_SPEC__INIT;
    Skep__ExternalCa ca = SKEP__EXTERNAL_CA__INIT, *list[] = { &ca };
    Skep__RootCa root = SKEP__ROOT_CA__INIT;

    root.certificate_pem = bytes_of(pki.root_pem);
    ca.protocol = arena_strdup(&arena, "cfssl");
    ca.url = arena_strdup(&arena, url);
    ca.ca_cert = arena_strdup(&arena, ca_cert);
    spec.external_cas = list;
    spec.n_external_cas = 1;
    int rc = ca_external_settle(&spec, &root, replaced, &arena, &e);

    if (rc == 0)
        ck_assert_str_eq(spec.external_cas[0]->ca_cert, pki.root_pem);
    return rc;
}

TEST(stored_cas_belong_to_the_newest_root)
{
    Skep__RootCa old = SKEP__ROOT_CA__INIT;

    old.certificate_pem = bytes_of(other.root_pem);
    ck_assert_int_eq(settle("https://ca/sign", "", NULL), 0);
    ck_assert_int_eq(settle("https://ca/sign", pki.root_pem, &old), 0);
    assert_refused(settle("https://ca/sign", other.root_pem, NULL), "not the cluster's root");
    assert_refused(settle("https://ca/sign", other.root_pem, &old), "give --external-ca");
    assert_refused(settle("https://ca/sign", "text", NULL), "cacert");
    assert_refused(settle("http://ca/sign", "", NULL), "https://HOST");
    assert_refused(settle("https://ann:secret@ca/sign", "", NULL), "login");
    assert_refused(settle("https://ca/a\nb", "", NULL), "ASCII");
}

static int rotate(char *certificates)
{
    Skep__RootCa old = SKEP__ROOT_CA__INIT, next;
    const struct next_root n = { .old = &old,
                                 .certificate_pem = bytes_of(certificates),
                                 .external = true,
                                 .now_ns = issue.now_ns };

    old.certificate_pem = bytes_of(pki.root_pem);
    return next_root_make(&n, &arena, &next, &e);
}

TEST(without_the_old_key_the_operator_cross_signs)
{
    assert_refused(rotate(other.root_pem), "cross-signed by the present one");
    assert_refused(rotate(arena_printf(&arena, "%s%s", other.root_pem, other.root_pem)),
                   "not signed by");
    assert_refused(rotate(arena_printf(&arena, "%s%s", other.root_pem, pki.root_pem)), "the key");
    assert_refused(rotate(arena_printf(&arena, "%s%s", pki.root_pem, pki.root_pem)), "the same");
    ck_assert_int_eq(x509_ca_cross_sign(pki.ca, other.root_pem, issue.now_ns, &out, &e), 0);
    ck_assert_int_eq(rotate(arena_printf(&arena, "%s%s", other.root_pem, buf_str(&out))), 0);
}
