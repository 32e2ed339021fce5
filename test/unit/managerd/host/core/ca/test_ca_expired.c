#include "managerd/host/core/ca/expired.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/fixture.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

#define DAY_NS (24LL * 3600 * 1000000000)
#define NOW_NS (20000 * DAY_NS)

enum { MANAGER = 1, WORKER, REMOVED, CLUSTER };

/* Both nodes in the store got their last certificates 100 days ago, for 90 days. */
static const struct {
    const char *why;
    unsigned node, cluster;
    enum tls_role role;
    int age_days;
    bool leader;
    int want_rc;
    enum tls_role want_role;
} cases[] = {
    { "a manager needs no leader", MANAGER, CLUSTER, TLS_ROLE_MANAGER, 100, false, 0,
      TLS_ROLE_MANAGER },
    { "a worker", WORKER, CLUSTER, TLS_ROLE_WORKER, 100, true, 0, TLS_ROLE_WORKER },
    { "a worker waits for a leader", WORKER, CLUSTER, TLS_ROLE_WORKER, 100, false, -ERR_UNAVAILABLE,
      0 },
    { "removed", REMOVED, CLUSTER, TLS_ROLE_WORKER, 100, true, -ERR_PERMISSION, 0 },
    { "a removed manager", REMOVED, CLUSTER, TLS_ROLE_MANAGER, 100, false, -ERR_UNAVAILABLE, 0 },
    { "another cluster", WORKER, REMOVED, TLS_ROLE_WORKER, 100, true, -ERR_PERMISSION, 0 },
    { "still valid", WORKER, CLUSTER, TLS_ROLE_WORKER, 89, true, -ERR_UNAVAILABLE, 0 },
    { "an old copy", WORKER, CLUSTER, TLS_ROLE_WORKER, 191, true, -ERR_PERMISSION, 0 },
    { "demoted while off", WORKER, CLUSTER, TLS_ROLE_MANAGER, 100, true, 0, TLS_ROLE_WORKER },
    { "promoted while off", MANAGER, CLUSTER, TLS_ROLE_WORKER, 100, true, 0, TLS_ROLE_WORKER },
    { "the store is behind", WORKER, CLUSTER, TLS_ROLE_MANAGER, 99, true, -ERR_UNAVAILABLE, 0 },
};

TEST_LOOP(who_may_recover, 0, ARRAY_LEN(cases))
{
    const int64_t issued_ns = NOW_NS - cases[_i].age_days * DAY_NS;
    const struct ca_expired x = { .certificate = { .node = pki_id(cases[_i].node),
                                                   .cluster = pki_id(cases[_i].cluster),
                                                   .role = cases[_i].role,
                                                   .issued_ns = issued_ns,
                                                   .not_after_ns = issued_ns + 90 * DAY_NS },
                                  .now_ns = NOW_NS,
                                  .leader = cases[_i].leader };
    enum tls_role role = TLS_ROLE_NONE;
    struct err e = { 0 };
    struct fixture f;

    fixture_init(&f, 1);
    ck_assert_int_eq(fixture_add(&f, fixture_cluster(&f, fixture_str(&f, pki_id(CLUSTER).s))), 0);
    for (unsigned i = MANAGER; i <= WORKER; i++) {
        Skep__Node *n = fixture_node(&f, fixture_str(&f, pki_id(i).s), i == MANAGER ? "m" : "w");

        n->role = i == MANAGER ? SKEP__NODE_ROLE__ROLE_MANAGER : SKEP__NODE_ROLE__ROLE_WORKER;
        n->certificate_issued_at = NOW_NS - 100 * DAY_NS;
        ck_assert_int_eq(fixture_add(&f, n), 0);
    }
    ck_assert_msg(ca_check_expired(f.s, &x, &role, &e) == cases[_i].want_rc, "%s: %s",
                  cases[_i].why, e.message);
    ck_assert_msg(role == cases[_i].want_role, "%s: role %d", cases[_i].why, role);
    fixture_deinit(&f);
}

struct pair { /* a key, and a root certificate or a CSR of it */
    struct buf key, pem;
};

static struct pair pair_new(bool root)
{
    struct pair p = { BUF_INIT(X509_PEM_BYTES_MAX), BUF_INIT(X509_PEM_BYTES_MAX) };

    ck_assert_int_eq(x509_generate_key(&p.key, NULL), 0);
    ck_assert_int_eq(root ? x509_create_root(buf_str(&p.key), NOW_NS, &p.pem, NULL)
                          : x509_create_csr(buf_str(&p.key), &p.pem, NULL),
                     0);
    return p;
}

TEST(only_the_holder_of_a_node_certificate_is_believed)
{
    struct pair p[] = { pair_new(true), pair_new(true), pair_new(false), pair_new(false) };
    const char *root = buf_str(&p[0].pem), *other_root = buf_str(&p[1].pem);
    const char *csr = buf_str(&p[2].pem), *other_csr = buf_str(&p[3].pem);
    struct x509_ca *ca = x509_ca_new(root, buf_str(&p[0].key), NULL);
    struct x509_issue o = { .csr_pem = csr,
                            .csr_size = strlen(csr),
                            .identity = { pki_id(WORKER), pki_id(CLUSTER), TLS_ROLE_WORKER,
                                          NOW_NS + DAY_NS, 0 },
                            .now_ns = NOW_NS };
    const struct x509_guest user = { .name = o.identity.node.s, .unit = X509_GUEST_USER };
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX), sent = BUF_INIT(X509_PEM_BYTES_MAX);
    struct tls_identity id;

    ck_assert_int_eq(x509_ca_issue(ca, &o, &pem, NULL), 0);
    ck_assert_int_eq(buf_append_str(&pem, buf_str(&p[2].key)), 0);
    ck_assert_int_eq(x509_certificates(buf_str(&pem), &sent, NULL), 0);
    ck_assert_ptr_null(strstr(buf_str(&sent), "PRIVATE"));
    ck_assert_int_eq(x509_check_holder(buf_str(&sent), root, csr, &id, NULL), 0);
    ck_assert_str_eq(id.node.s, o.identity.node.s);
    ck_assert_int_eq(x509_check_holder(buf_str(&sent), root, other_csr, &id, NULL),
                     -ERR_PERMISSION);
    ck_assert_int_eq(x509_check_holder(buf_str(&sent), other_root, csr, &id, NULL),
                     -ERR_PERMISSION);
    ck_assert_int_eq(x509_check_holder("", root, csr, &id, NULL), -ERR_INVALID);
    o.guest = &user;
    ck_assert_int_eq(x509_ca_issue(ca, &o, &pem, NULL), 0);
    ck_assert_int_eq(x509_check_holder(buf_str(&pem), root, csr, &id, NULL), -ERR_INVALID);
    x509_ca_free(ca);
    for (size_t i = 0; i < ARRAY_LEN(p); i++) {
        buf_deinit(&p[i].key);
        buf_deinit(&p[i].pem);
    }
}
