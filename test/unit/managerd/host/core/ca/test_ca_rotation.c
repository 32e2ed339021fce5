/* Replacing the root CA: nobody distrusts anybody meanwhile, and it ends when
 * everybody has changed. */
#include "managerd/host/core/ca/rotation.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/identity/identity.h"
#include "common/model/token.h"
#include "common/tls/x509.h"
#include "managerd/host/next_root.h"
#include "test/lib/core_rig.h"
#include "test/lib/unit.h"

/* ---- what certificates are made with ---- */

struct stand { /* a node at some moment of the rotations below */
    const char *when;
    char *pem;   /* certificate and key */
    char *trust; /* its root certificates */
};
static struct buf node_key = BUF_INIT(X509_PEM_BYTES_MAX), csr = BUF_INIT(X509_PEM_BYTES_MAX);
static struct err e;

static Skep__RootCa *first_root(struct arena *a)
{
    struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), pem = BUF_INIT(X509_PEM_BYTES_MAX);
    Skep__RootCa *root = ARENA_NEW(a, Skep__RootCa);
    char digest[TOKEN_DIGEST_CHARS + 1];

    skep__root_ca__init(root);
    ck_assert_int_eq(x509_generate_key(&key, &e), 0);
    ck_assert_int_eq(x509_create_root(buf_str(&key), clock_wall_ns(), &pem, &e), 0);
    ck_assert_int_eq(x509_root_digest(buf_str(&pem), digest, &e), 0);
    root->certificate_pem = (ProtobufCBinaryData){ pem.size, arena_dup(a, pem.data, pem.size) };
    root->key_pem = (ProtobufCBinaryData){ key.size, arena_dup(a, key.data, key.size) };
    root->digest = arena_strdup(a, digest);
    buf_deinit(&key);
    buf_deinit(&pem);
    return root;
}

static Skep__RootCa *next_root(struct arena *a, const Skep__RootCa *old)
{
    Skep__RootCa *root = ARENA_NEW(a, Skep__RootCa);
    struct next_root n = { .old = old, .now_ns = clock_wall_ns() };

    ck_assert_msg(next_root_make(&n, a, root, &e) == 0, "%s", e.message);
    return root;
}

/* only_old: it joined with a token, which pins the old root. */
static struct stand stand_of(const char *when, const Skep__RootCa *root, const Skep__RootCa *next,
                             bool only_old)
{
    struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);
    struct x509_issue issue = { .csr_pem = csr.data, .csr_size = csr.size };
    struct stand s = { .when = when };
    struct ca_issuer i;

    ca_issuer_init(&i, root, next);
    struct x509_ca *ca = x509_ca_new(i.chain_pem, i.key_pem, &e);
    ck_assert_msg(ca != NULL, "%s: %s", when, e.message);
    issue.now_ns = clock_wall_ns();
    issue.identity = (struct tls_identity){ .node = id_from_str("nnnnnnnnnnnnnnnnnnnnnnnnn"),
                                            .cluster = id_from_str("ccccccccccccccccccccccccc"),
                                            .role = TLS_ROLE_WORKER,
                                            .not_after_ns = issue.now_ns + 3600000000000 };
    ck_assert_int_eq(x509_ca_issue(ca, &issue, &pem, &e), 0);
    s.pem = xasprintf("%s%s", buf_str(&pem), buf_str(&node_key));
    s.trust = only_old
                  ? xstrndup((const char *)root->certificate_pem.data, root->certificate_pem.len)
                  : xstrdup(i.trust_pem);
    x509_ca_free(ca);
    ca_issuer_deinit(&i);
    buf_deinit(&pem);
    return s;
}

static void check_trust(const struct stand *a, const struct stand *b, bool want)
{
    ck_assert_msg((identity_check(a->pem, b->trust, &e) == 0) == want, "%s is %strusted by %s",
                  a->when, want ? "not " : "", b->when);
}

TEST(nobody_distrusts_anybody)
{
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert_int_eq(x509_generate_key(&node_key, &e), 0);
    ck_assert_int_eq(x509_create_csr(buf_str(&node_key), &csr, &e), 0);
    const Skep__RootCa *first = first_root(&a), *second = next_root(&a, first),
                       *third = next_root(&a, first), *fourth = next_root(&a, third);
    struct stand s[] = {
        stand_of("before", first, NULL, false),
        stand_of("during the rotation to the second", first, second, false),
        stand_of("joined during that to the third", first, third, true),
        stand_of("during the rotation to the third", first, third, false),
        stand_of("after it", third, NULL, false),
        stand_of("during the rotation to the fourth", third, fourth, false),
    };
    const size_t groups[][2] = { { 0, 4 }, { 2, 5 }, { 4, 6 } }; /* who may meet */

    for (size_t g = 0; g < ARRAY_LEN(groups); g++)
        for (size_t i = groups[g][0]; i < groups[g][1]; i++)
            for (size_t k = groups[g][0]; k < groups[g][1]; k++)
                check_trust(&s[i], &s[k], true);
    check_trust(&s[0], &s[4], false); /* what it was all for */
    check_trust(&s[1], &s[4], false);
    for (size_t i = 0; i < ARRAY_LEN(s); i++) {
        free(s[i].pem);
        free(s[i].trust);
    }
    buf_deinit(&node_key);
    buf_deinit(&csr);
}

TEST(an_operator_may_bring_the_next_root)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__RootCa *old = first_root(&a), *own = first_root(&a);
    struct next_root n = { .old = old,
                           .certificate_pem = own->certificate_pem,
                           .key_pem = own->key_pem,
                           .now_ns = clock_wall_ns() };
    Skep__RootCa next;

    ck_assert_msg(next_root_make(&n, &a, &next, &e) == 0, "%s", e.message);
    ck_assert_str_eq(next.digest, own->digest);
    ck_assert_uint_gt(next.cross_signed_pem.len, 0);
    n.key_pem.len = 0;
    ck_assert_int_eq(next_root_make(&n, &a, &next, &e), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, "one is missing") != NULL, "%s", e.message);
    n.certificate_pem = old->certificate_pem;
    n.key_pem = old->key_pem;
    ck_assert_int_eq(next_root_make(&n, &a, &next, &e), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, "present root CA") != NULL, "%s", e.message);
}

/* ---- the end ---- */

static struct core_rig r;
static struct ca_rotation *core;

static Skep__RootCa *fake_root(const char *digest)
{
    Skep__RootCa *root = ARENA_NEW(&r.f.arena, Skep__RootCa);

    skep__root_ca__init(root);
    root->digest = fixture_str(&r.f, digest);
    root->key_pem = (ProtobufCBinaryData){ strlen(digest), (uint8_t *)root->digest };
    return root;
}

/* Digests have the length that tokens want. */
#define OLD "00000000000000000000000000000000000000000000000old"
#define NEW "00000000000000000000000000000000000000000000000new"
#define NEWER "000000000000000000000000000000000000000000000newer"

static void rotate_to(const char *digest)
{
    Skep__Cluster *c = fixture_edit(&r.f, SKEP__KIND__KIND_CLUSTER, "c1");

    c->next_root_ca = fake_root(digest);
    core_rig_update(&r, c);
}

static void says(const char *node, const char *signer, const char *trusted)
{
    Skep__CertificateRoots held = SKEP__CERTIFICATE_ROOTS__INIT;

    held.signer = fixture_str(&r.f, signer);
    held.trusted = fixture_str(&r.f, trusted);
    ca_roots_fill(r.f.s, node, &held, r.f.tx);
    core_rig_apply(&r);
}

static void setup(void)
{
    core = ca_rotation_new();
    core_rig_init(&r, &ca_rotation_ops, core);
    Skep__Cluster *c = fixture_cluster(&r.f, "c1");
    c->root_ca = fake_root(OLD);
    c->join_token_worker = fixture_str(&r.f, "worker");
    c->join_token_manager = fixture_str(&r.f, "manager");
    c->n_limited_tokens = 1;
    c->limited_tokens = ARENA_NEW(&r.f.arena, Skep__LimitedToken *);
    c->limited_tokens[0] = ARENA_NEW(&r.f.arena, Skep__LimitedToken);
    skep__limited_token__init(c->limited_tokens[0]);
    core_rig_add(&r, c);
    core_rig_add(&r, fixture_node(&r.f, "n1", "one"));
    core_rig_add(&r, fixture_node(&r.f, "n2", "two"));
}

static void teardown(void)
{
    ca_rotation_free(core);
    core_rig_deinit(&r);
}

/* Lets the time pass that the core wants, and says which root the cluster has then. */
static const char *root_later(void)
{
    uint64_t next = core_rig_run(&r);

    if (next != CORE_NEVER) {
        r.now_ms = next;
        (void)core_rig_run(&r);
    }
    return store_cluster(r.f.s)->root_ca->digest;
}

FIXTURE(setup, teardown);

TEST(it_ends_when_everybody_has_changed)
{
    struct token worker, manager;

    ck_assert_str_eq(root_later(), OLD);
    rotate_to(NEW);
    ck_assert_str_eq(root_later(), OLD);
    says("n1", NEW, OLD " " NEW);
    ck_assert_str_eq(root_later(), OLD);
    says("n2", "", OLD); /* joined just now */
    ck_assert_str_eq(root_later(), OLD);
    says("n2", NEW, OLD " " NEW);
    ck_assert_uint_eq(core_rig_run(&r), r.now_ms + CA_SETTLE_MS); /* other daemons of the host */
    ck_assert_str_eq(root_later(), NEW);

    const Skep__Cluster *c = store_cluster(r.f.s);
    ck_assert_ptr_null(c->next_root_ca);
    ck_assert_mem_eq(c->root_ca->key_pem.data, NEW, strlen(NEW)); /* the old key is nowhere */
    ck_assert_uint_eq(c->n_limited_tokens, 0);
    ck_assert_int_eq(token_parse(c->join_token_worker, &worker, &e), 0);
    ck_assert_int_eq(token_parse(c->join_token_manager, &manager, &e), 0);
    ck_assert_str_eq(worker.digest, NEW);
    ck_assert_str_eq(manager.digest, NEW);
    ck_assert_str_ne(worker.secret, manager.secret);
}

TEST(a_removed_node_holds_nobody_up)
{
    rotate_to(NEW);
    says("n1", NEW, OLD " " NEW);
    ck_assert_str_eq(root_later(), OLD);
    core_rig_remove(&r, SKEP__KIND__KIND_NODE, "n2");
    ck_assert_str_eq(root_later(), NEW);
}

TEST(rotating_again_begins_anew)
{
    rotate_to(NEW);
    says("n1", NEW, OLD " " NEW);
    says("n2", NEW, OLD " " NEW);
    ck_assert_uint_ne(core_rig_run(&r), CORE_NEVER);
    rotate_to(NEWER);
    ck_assert_str_eq(root_later(), OLD);
    says("n1", NEWER, OLD " " NEWER);
    says("n2", NEWER, OLD " " NEWER);
    ck_assert_str_eq(root_later(), NEWER);
}

TEST(a_new_leader_goes_on)
{
    rotate_to(NEW);
    says("n1", NEW, OLD " " NEW);
    says("n2", NEW, OLD " " NEW);
    (void)core_rig_run(&r);
    ca_rotation_ops.stop(core);
    core_rig_start(&r);
    ck_assert_str_eq(root_later(), NEW);
}

/* The decision was made before the operator changed something: it is made anew. */
TEST(a_refused_end_is_repeated)
{
    rotate_to(NEW);
    says("n1", NEW, OLD " " NEW);
    says("n2", NEW, OLD " " NEW);
    r.now_ms = core_rig_run(&r);
    (void)core_rig_decide(&r);
    ck_assert_uint_eq(store_tx_action_count(r.f.tx), 1);
    struct store_tx *decided = r.f.tx;
    r.f.tx = store_tx_new();
    rotate_to(NEWER);
    store_tx_free(r.f.tx);
    r.f.tx = decided;
    ck_assert_int_eq(core_rig_land(&r), -ERR_CONFLICT);
    ck_assert_str_eq(root_later(), OLD);
    ck_assert_str_eq(store_cluster(r.f.s)->next_root_ca->digest, NEWER);
}

/* ---- what nodes say ---- */

static const struct wanted_case {
    const char *why;
    const char *next, *signer, *trusted;
    bool wanted, news;
} wanted_cases[] = {
    { "nothing rotates", "", OLD, OLD, true, false },
    { "it trusts a root that is gone", "", OLD, NEW " " OLD, false, true },
    { "it is of another root", "", NEW, NEW, false, true },
    { "it has not begun", NEW, OLD, OLD, false, true },
    { "it has changed", NEW, NEW, OLD " " NEW, true, true },
    { "it has a certificate, but forgets who has none", NEW, NEW, NEW, false, true },
    { "it came with a token", NEW, "", OLD, false, true },
    { "it is one rotation behind", NEWER, NEW, OLD " " NEW, false, true },
};

TEST_LOOP(what_a_node_shall_stand_on, 0, ARRAY_LEN(wanted_cases))
{
    const struct wanted_case *c = &wanted_cases[_i];
    Skep__CertificateRoots held = SKEP__CERTIFICATE_ROOTS__INIT;

    if (c->next[0] != '\0')
        rotate_to(c->next);
    held.signer = (char *)(uintptr_t)c->signer;
    held.trusted = (char *)(uintptr_t)c->trusted;
    ck_assert_msg(ca_roots_wanted(store_cluster(r.f.s), &held) == c->wanted, "%s", c->why);
    ck_assert_msg(ca_roots_news(r.f.s, "n1", &held) == c->news, "%s", c->why);
    says("n1", c->signer, c->trusted);
    ck_assert_msg(!ca_roots_news(r.f.s, "n1", &held), "%s: told already", c->why);
    ck_assert(!ca_roots_news(r.f.s, "gone", &held));
}

TEST(noise_is_not_stored)
{
    char *huge = xcalloc(1, 1 << 20);

    memset(huge, 'a', (1 << 20) - 1);
    rotate_to(NEW);
    says("n1", NEW, huge);
    says("n1", huge, OLD);
    says("n1", "\x1b[2J", OLD);
    ck_assert_ptr_null(store_node(r.f.s, "n1")->certificate_roots);
    free(huge);
}

static void set_down(const char *id)
{
    Skep__Node *n = fixture_edit(&r.f, SKEP__KIND__KIND_NODE, id);

    n->status->state = SKEP__NODE_STATE__NODE_DOWN;
    core_rig_update(&r, n);
}

TEST(progress_names_who_is_missing)
{
    struct ca_progress p = ca_progress(r.f.s);

    ck_assert(!p.rotating && p.certificates == 2 && p.trusts == 2 && p.waiting_count == 0);
    rotate_to(NEW);
    says("n1", NEW, OLD " " NEW);
    set_down("n2");
    p = ca_progress(r.f.s);
    ck_assert(p.rotating && p.certificates == 1 && p.trusts == 0);
    ck_assert_str_eq(p.digest, NEW);
    ck_assert_uint_eq(p.waiting_count, 1); /* down or not */
    ck_assert_str_eq(p.waiting[0]->id, "n2");
    says("n2", NEW, OLD " " NEW);
    ck_assert_str_eq(root_later(), NEW);
    p = ca_progress(r.f.s);
    ck_assert(!p.rotating && p.certificates == 2 && p.trusts == 0);
    ck_assert_uint_eq(p.waiting_count, 1); /* the one that is up */
    says("n1", NEW, NEW);
    ck_assert_uint_eq(ca_progress(r.f.s).waiting_count, 0);
}
