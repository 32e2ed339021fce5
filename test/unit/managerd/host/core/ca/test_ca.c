#include "managerd/host/core/ca/ca.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/tls/x509.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

#define DIGEST "0123456789abcdefghijklmnopqrstuvwxyz0123456789abcd"
#define WORKER "SWMTKN-1-" DIGEST "-aaaaaaaaaaaaaaaaaaaaaaaaa"
#define MANAGER "SWMTKN-1-" DIGEST "-bbbbbbbbbbbbbbbbbbbbbbbbb"
#define ROTATED "SWMTKN-1-" DIGEST "-ccccccccccccccccccccccccc"

static struct buf csr = BUF_INIT(X509_PEM_BYTES_MAX);
static struct fixture f;
static struct ca_policy *policy;
static struct core_env env;
static struct err e;

static void make_csr(void)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX);

    ck_assert_int_eq(x509_generate_key(&key, &e), 0);
    ck_assert_int_eq(x509_create_csr(buf_str(&key), &csr, &e), 0);
}

static void drop_csr(void)
{
    buf_deinit(&csr);
}

static void setup(void)
{
    fixture_init(&f, 1);
    Skep__Cluster *c = fixture_cluster(&f, "c1");
    c->join_token_worker = fixture_str(&f, WORKER);
    c->join_token_manager = fixture_str(&f, MANAGER);
    ck_assert_int_eq(fixture_add(&f, c), 0);
    Skep__Node *n = fixture_node(&f, "n1", "host1");
    n->role = SKEP__NODE_ROLE__ROLE_MANAGER;
    ck_assert_int_eq(fixture_add(&f, n), 0);
    policy = ca_policy_new();
    env = (struct core_env){ .store = f.s, .now_ms = 1000, .prng = &f.prng };
}

static void teardown(void)
{
    ca_policy_free(policy);
    fixture_deinit(&f);
}

static int enrol(const char *source, const char *token, Skep__NodeRole *ret_role)
{
    Skep__EnrolRequest req = SKEP__ENROL_REQUEST__INIT;

    req.token = fixture_str(&f, token);
    req.csr_pem = (ProtobufCBinaryData){ .len = csr.size, .data = csr.data };
    return ca_check_enrol(policy, &env, source, &req, ret_role, &e);
}

static const struct token_case {
    const char *why;
    const char *token;
    int want;
    Skep__NodeRole role;
} token_cases[] = {
    { "worker token", WORKER, 0, SKEP__NODE_ROLE__ROLE_WORKER },
    { "manager token", MANAGER, 0, SKEP__NODE_ROLE__ROLE_MANAGER },
    { "a token from before the rotation", ROTATED, -ERR_PERMISSION, 0 },
    { "empty", "", -ERR_PERMISSION, 0 },
    { "the right one with more behind it", WORKER "x", -ERR_PERMISSION, 0 },
    { "the right one cut", "SWMTKN-1-" DIGEST "-", -ERR_PERMISSION, 0 },
};

FILE_FIXTURE(make_csr, drop_csr);
FIXTURE(setup, teardown);

TEST_LOOP(token_decides_the_role, 0, ARRAY_LEN(token_cases))
{
    const struct token_case *c = &token_cases[_i];
    Skep__NodeRole role = SKEP__NODE_ROLE__ROLE_WORKER;
    struct ca_counters counters;
    int rc = enrol("10.0.0.1:4000", c->token, &role);

    ck_assert_msg(rc == c->want, "%s: %d", c->why, rc);
    ck_assert_msg(rc < 0 || role == c->role, "%s", c->why);
    ca_counters(policy, &counters);
    ck_assert_uint_eq(counters.token, c->want != 0);
    ck_assert_msg(c->token[0] == '\0' || strstr(e.message, c->token) == NULL, "repeats the token");
}

/* A cluster whose token is unset lets nobody in, whatever they send. */
TEST(unset_token_admits_nobody)
{
    Skep__Cluster *c = fixture_edit(&f, SKEP__KIND__KIND_CLUSTER, "c1");
    Skep__NodeRole role;

    c->join_token_worker = fixture_str(&f, "");
    c->join_token_manager = fixture_str(&f, "");
    ck_assert_int_eq(fixture_update(&f, c), 0);
    ck_assert_int_eq(enrol("10.0.0.1:4000", "", &role), -ERR_PERMISSION);
}

TEST(csr_is_checked_after_the_token)
{
    Skep__EnrolRequest req = SKEP__ENROL_REQUEST__INIT;
    Skep__NodeRole role;
    uint8_t noise[] = "-----BEGIN CERTIFICATE REQUEST-----\nAAAA";

    req.token = fixture_str(&f, WORKER);
    ck_assert_int_eq(ca_check_enrol(policy, &env, "10.0.0.1:1", &req, &role, &e), -ERR_INVALID);
    req.csr_pem = (ProtobufCBinaryData){ .len = sizeof(noise) - 1, .data = noise };
    ck_assert_int_eq(ca_check_enrol(policy, &env, "10.0.0.1:1", &req, &role, &e), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "csr_pem"));
    req.token = fixture_str(&f, ROTATED);
    ck_assert_int_eq(ca_check_enrol(policy, &env, "10.0.0.1:1", &req, &role, &e), -ERR_PERMISSION);
}

/* A source has a burst, then so many attempts a second, right token or not; its port does
 * not matter and others are not affected. */
TEST(source_is_limited)
{
    Skep__NodeRole role;
    struct ca_counters counters;
    char source[32];

    for (int i = 0; i < CA_ENROL_PER_SOURCE; i++) {
        (void)snprintf(source, sizeof(source), "10.0.0.1:%d", 4000 + i);
        ck_assert_int_eq(enrol(source, i % 2 == 0 ? ROTATED : WORKER, &role),
                         i % 2 == 0 ? -ERR_PERMISSION : 0);
    }
    ck_assert_int_eq(enrol("10.0.0.1:9", WORKER, &role), -ERR_RATE);
    ck_assert_int_eq(enrol("10.0.0.2:9", WORKER, &role), 0);
    env.now_ms += 1000 / CA_ENROL_PER_SOURCE_PER_SECOND - 1;
    ck_assert_int_eq(enrol("10.0.0.1:9", WORKER, &role), -ERR_RATE);
    env.now_ms += 1;
    ck_assert_int_eq(enrol("10.0.0.1:9", WORKER, &role), 0);
    ck_assert_int_eq(enrol("10.0.0.1:9", WORKER, &role), -ERR_RATE);
    env.now_ms += 3600 * 1000; /* a long pause gives one burst, not more */
    for (int i = 0; i < CA_ENROL_PER_SOURCE; i++)
        ck_assert_int_eq(enrol("10.0.0.1:9", WORKER, &role), 0);
    ck_assert_int_eq(enrol("10.0.0.1:9", WORKER, &role), -ERR_RATE);
    ca_counters(policy, &counters);
    ck_assert_uint_eq(counters.rate, 4);
    ck_assert_uint_eq(counters.token, CA_ENROL_PER_SOURCE / 2);
}

/* All sources together are limited, too, and are remembered in bounded memory. */
TEST(total_is_limited)
{
    Skep__NodeRole role;
    char source[32];
    int passed = 0;

    for (int i = 0; i < 2 * CA_SOURCES_MAX; i++) {
        (void)snprintf(source, sizeof(source), "10.1.%d.%d:1", i / 256, i % 256);
        passed += enrol(source, WORKER, &role) == 0;
    }
    ck_assert_int_eq(passed, CA_ENROL_TOTAL);
    env.now_ms += 1000;
    passed = 0;
    for (int i = 0; i < CA_ENROL_TOTAL; i++) {
        (void)snprintf(source, sizeof(source), "10.2.%d.%d:1", i / 256, i % 256);
        passed += enrol(source, WORKER, &role) == 0;
    }
    ck_assert_int_eq(passed, CA_ENROL_TOTAL_PER_SECOND);
}

/* Adds nodes that joined from host at a time and never said a word. */
static void add_silent(const char *host, int count, int64_t at_ns)
{
    static int number;

    for (int i = 0; i < count; i++) {
        char id[16];

        (void)snprintf(id, sizeof(id), "silent%05d", number++);
        Skep__Node *n = fixture_node(&f, id, "x");
        n->description->resources = NULL;
        n->status->address = fixture_str(&f, host);
        store_tx_create(f.tx, &n->base);
        f.wall_ns = at_ns - 1000000000;
        ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    }
}

/* One token is good for any number of hosts, but each has to start an agent: of those that do not,
 * an address has so many, and when it wants more, the oldest goes. */
TEST(silent_nodes_make_room)
{
    const int64_t minute_ns = INT64_C(60000000000);
    const Skep__Node *gone = NULL;
    struct ca_counters counters;

    env.wall_ns = 1000 * minute_ns;
    add_silent("10.0.0.1", 1, env.wall_ns - 9 * minute_ns);
    add_silent("10.0.0.1", CA_SILENT_PER_SOURCE - 2, env.wall_ns);
    ck_assert_int_eq(ca_check_places(policy, &env, "10.0.0.1", &gone, &e), 0);
    add_silent("10.0.0.1", 1, env.wall_ns);
    ck_assert_int_eq(ca_check_places(policy, &env, "10.0.0.1", &gone, &e), -ERR_RATE);
    ck_assert_ptr_nonnull(strstr(e.message, "1000 nodes joined from 10.0.0.1"));
    ck_assert_int_eq(ca_check_places(policy, &env, "10.0.0.2", &gone, &e), 0);
    ck_assert_ptr_null(gone);
    env.wall_ns += minute_ns;
    ck_assert_int_eq(ca_check_places(policy, &env, "10.0.0.1", &gone, &e), 0);
    ck_assert_str_eq(gone->id, "silent00000");
    /* An operator has plans with it. */
    Skep__Node *n = fixture_edit(&f, SKEP__KIND__KIND_NODE, gone->id);
    Skep__KeyValue label = SKEP__KEY_VALUE__INIT, *labels = &label;
    n->spec->annotations->labels = &labels;
    n->spec->annotations->n_labels = 1;
    ck_assert_int_eq(fixture_update(&f, n), 0);
    ck_assert_int_eq(ca_check_places(policy, &env, "10.0.0.1", &gone, &e), -ERR_RATE);
    ca_counters(policy, &counters);
    ck_assert_uint_eq(counters.places, 2);
    ck_assert_uint_eq(counters.replaced, 1);
}

TEST(no_cluster_yet)
{
    struct fixture empty;
    Skep__NodeRole role;

    fixture_init(&empty, 2);
    env.store = empty.s;
    ck_assert_int_eq(enrol("10.0.0.1:1", WORKER, &role), -ERR_UNAVAILABLE);
    fixture_deinit(&empty);
}

/* The caller's own id decides, its role is the store's, a removed node gets nothing. */
TEST(renewal_follows_the_store)
{
    Skep__CertificateRenewRequest req = SKEP__CERTIFICATE_RENEW_REQUEST__INIT;
    Skep__NodeRole role = SKEP__NODE_ROLE__ROLE_WORKER;

    req.csr_pem = (ProtobufCBinaryData){ .len = csr.size, .data = csr.data };
    ck_assert_int_eq(ca_check_renew(policy, &env, "n1", &req, &role, &e), 0);
    ck_assert_int_eq(role, SKEP__NODE_ROLE__ROLE_MANAGER);
    Skep__Node *n = fixture_edit(&f, SKEP__KIND__KIND_NODE, "n1");
    n->role = SKEP__NODE_ROLE__ROLE_WORKER;
    ck_assert_int_eq(fixture_update(&f, n), 0);
    ck_assert_int_eq(ca_check_renew(policy, &env, "n1", &req, &role, &e), 0);
    ck_assert_int_eq(role, SKEP__NODE_ROLE__ROLE_WORKER);
    ck_assert_int_eq(ca_check_renew(policy, &env, "n2", &req, &role, &e), -ERR_PERMISSION);
    ck_assert_int_eq(ca_check_renew(policy, &env, "", &req, &role, &e), -ERR_PERMISSION);
    req.csr_pem.len = 0;
    ck_assert_int_eq(ca_check_renew(policy, &env, "n1", &req, &role, &e), -ERR_INVALID);
    int rc = 0;
    for (int i = 0; i < CA_PER_NODE; i++) /* each costs a signature and an entry of the log */
        rc = ca_check_renew(policy, &env, "n1", &req, &role, &e);
    ck_assert_int_eq(rc, -ERR_RATE);
}

/* It would not take its certificate, and ask again as another node. */
TEST(a_host_whose_clock_is_behind_is_told)
{
    Skep__EnrolRequest req = SKEP__ENROL_REQUEST__INIT;
    Skep__NodeRole role;

    req.token = fixture_str(&f, WORKER);
    req.csr_pem = (ProtobufCBinaryData){ .len = csr.size, .data = csr.data };
    req.now = env.wall_ns - 3600 * INT64_C(1000000000);
    ck_assert_int_eq(ca_check_enrol(policy, &env, "10.0.0.1:1", &req, &role, &e), 0);
    req.now = env.wall_ns - 8 * 3600 * INT64_C(1000000000);
    ck_assert_int_eq(ca_check_enrol(policy, &env, "10.0.0.1:1", &req, &role, &e), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "480 minutes behind"));
}

/* Drawn over the whole span, so that a cluster's nodes do not come all at once. */
/* Thousands of nodes do not renew in the same second. */
TEST(rotation_is_spread)
{
    Skep__CertificateRoots held = SKEP__CERTIFICATE_ROOTS__INIT;
    Skep__RootCa root = SKEP__ROOT_CA__INIT;
    Skep__Cluster *c = fixture_edit(&f, SKEP__KIND__KIND_CLUSTER, "c1");
    int told = 0;

    root.digest = fixture_str(&f, DIGEST);
    c->root_ca = &root;
    ck_assert_int_eq(fixture_update(&f, c), 0);
    held.signer = held.trusted = (char *)DIGEST;
    ck_assert(!ca_renewal_due(policy, &env, &held));
    held.signer = held.trusted = (char *)"another";
    for (int i = 0; i < 1000; i++)
        told += ca_renewal_due(policy, &env, &held);
    ck_assert_int_eq(told, CA_ROTATE_BURST);
    env.now_ms += 1000;
    for (int i = 0; i < 1000; i++)
        told += ca_renewal_due(policy, &env, &held);
    ck_assert_int_eq(told, CA_ROTATE_BURST + CA_ROTATE_PER_SECOND);
}

TEST(renewal_is_spread_over_half_to_four_fifths)
{
    const int64_t born = 1000000, life = 10000;
    int64_t low = INT64_MAX, high = 0;

    for (int i = 0; i < 5000; i++) {
        int64_t at = ca_renew_at(born, born + life, &f.prng) - born;

        ck_assert(at >= life / 2 && at <= life * 8 / 10 + 1);
        low = MIN(low, at);
        high = MAX(high, at);
    }
    ck_assert_int_lt(low, life * 51 / 100);
    ck_assert_int_gt(high, life * 79 / 100);
    ck_assert_int_le(ca_renew_at(5, 5, &f.prng), 6); /* no life at all: now */
}

static bool joins_as(const Skep__EnrolRequest *req, const struct id *id)
{
    const struct id chosen = ca_joiner_id(&env, req, SKEP__NODE_ROLE__ROLE_WORKER);

    return id_equal(&chosen, id);
}

enum { STILL_SILENT, IN_USE, PROMOTED, REMOVED, FATE_COUNT };

TEST_LOOP(a_repeated_join_gets_its_node_while_that_is_unused, 0, FATE_COUNT)
{
    uint8_t join_id[CA_JOIN_ID_BYTES_MIN] = { 1 };
    Skep__EnrolRequest req = SKEP__ENROL_REQUEST__INIT;
    Skep__RemovedNode removed = SKEP__REMOVED_NODE__INIT, *all_removed[] = { &removed };

    req.token = fixture_str(&f, WORKER);
    req.join_id = (ProtobufCBinaryData){ .len = sizeof(join_id), .data = join_id };
    struct id id = ca_joiner_id(&env, &req, SKEP__NODE_ROLE__ROLE_WORKER);
    Skep__Node *n = fixture_node(&f, id.s, "joiner");

    n->role = _i == PROMOTED ? SKEP__NODE_ROLE__ROLE_MANAGER : SKEP__NODE_ROLE__ROLE_WORKER;
    if (_i != IN_USE)
        n->description = NULL;
    if (_i == REMOVED) {
        Skep__Cluster cluster = *store_cluster(f.s);

        removed.node_id = id.s;
        cluster.removed_nodes = all_removed;
        cluster.n_removed_nodes = 1;
        ck_assert_int_eq(fixture_update(&f, &cluster), 0);
    } else {
        ck_assert_int_eq(fixture_add(&f, n), 0);
    }
    ck_assert_int_eq(joins_as(&req, &id), _i == STILL_SILENT);
    join_id[0]++;
    ck_assert(!joins_as(&req, &id));
}
