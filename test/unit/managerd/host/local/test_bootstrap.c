/* managerd/host/local/bootstrap: a manager that was off for longer than its certificate lives has
 * the CA's key. */
#include "managerd/host/local/bootstrap.h"

#include <stdlib.h>
#include <string.h>

#include "common/tls/x509.h"
#include "managerd/consensus/disk/raft_disk.h"
#include "test/lib/fixture.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

#define NODE "nnnnnnnnnnnnnnnnnnnnnnnnn"
#define CLUSTER "ccccccccccccccccccccccccc"
#define HOUR INT64_C(3600000000000)
#define NOW (INT64_C(500000) * HOUR)

/* A log whose one entry creates the cluster with its CA. */
static void write_log(const char *directory, const struct buf *root, const struct buf *key)
{
    struct raft_disk_options o = { .directory = directory, .cluster_id = CLUSTER, .node_id = NODE };
    struct raft_entry entry = { .index = 1, .term = 1, .type = RAFT_ENTRY_NORMAL };
    struct raft_disk_seed seed = { .member = { 5, 1 },
                                   .hard_state = { .term = 1 },
                                   .entry = &entry };
    Skep__RootCa ca = SKEP__ROOT_CA__INIT;
    uint8_t *bytes = NULL;
    size_t size = 0;
    struct fixture f;
    struct err e = { 0 };

    fixture_init(&f, 1);
    Skep__Cluster *cluster = fixture_cluster(&f, CLUSTER);
    cluster->spec->certificate_expiry = HOUR;
    ca.certificate_pem = (ProtobufCBinaryData){ root->size, root->data };
    ca.key_pem = (ProtobufCBinaryData){ key->size, key->data };
    cluster->root_ca = &ca;
    store_tx_create(f.tx, &cluster->base);
    store_tx_pack(f.tx, NOW, NULL, &bytes, &size);
    entry.data = raft_data_take(bytes, size);
    ck_assert_msg(raft_disk_create(&o, &seed, &e) == 0, "%s", e.message);
    raft_data_unref(entry.data);
    fixture_deinit(&f);
}

TEST(expired_certificate_is_renewed_from_the_disk)
{
    char *dir = tmpdir_new();
    CLEANUP_FREE char *raft = xasprintf("%s/raft", dir);
    CLEANUP_BUF struct buf root = BUF_INIT(X509_PEM_BYTES_MAX), key = BUF_INIT(X509_PEM_BYTES_MAX);
    struct identity *old = NULL, *new = NULL;
    struct err e = { 0 };

    ck_assert_int_eq(x509_generate_key(&key, &e), 0);
    ck_assert_int_eq(x509_create_root(buf_str(&key), NOW, &root, &e), 0);
    write_log(raft, &root, &key);
    Skep__RootCa stored = SKEP__ROOT_CA__INIT;
    struct ca_issuer ca;
    stored.certificate_pem = (ProtobufCBinaryData){ root.size, root.data };
    stored.key_pem = (ProtobufCBinaryData){ key.size, key.data };
    ca_issuer_init(&ca, &stored, NULL);
    struct bootstrap o = { .state_dir = dir,
                           .advertise = "10.0.0.1:2377",
                           .ca = &ca,
                           .now_ns = NOW,
                           .life_ns = HOUR,
                           .node = id_from_str(NODE),
                           .cluster = id_from_str(CLUSTER) };
    ck_assert_msg(bootstrap_save_identity(&o, &e) == 0, "%s", e.message);
    ck_assert_int_eq(identity_load(dir, &old, &e), 0);

    o.now_ns = NOW + 9 * HOUR;
    int rc = bootstrap_renew_identity(&o, NULL, &e);
    ck_assert_msg(rc == 0, "%s", e.message);
    ck_assert_int_eq(identity_load(dir, &new, &e), 0);
    ck_assert_int_eq(new->tls.not_after_ns, NOW + 10 * HOUR);
    ck_assert_int_eq(new->tls.role, TLS_ROLE_MANAGER);
    ck_assert_str_eq(new->tls.node.s, NODE);
    ck_assert_str_eq(new->tls.cluster.s, CLUSTER);
    ck_assert_str_eq(new->root_ca_pem, old->root_ca_pem);
    ca_issuer_deinit(&ca);
    identity_free(old);
    identity_free(new);
    tmpdir_empty(raft);
    tmpdir_remove(dir);
}
