#include "managerd/host/local/bootstrap.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/identity/identity.h"
#include "common/tls/x509.h"
#include "managerd/host/local/disk_store.h"
#include "managerd/host/local/external_ca.h"
#include "managerd/model/host_name.h"
#include "managerd/model/spec.h"

static int sign(const struct bootstrap *o, const struct x509_issue *issue, struct buf *ret_pem,
                struct err *e)
{
    if (o->ca->key_pem[0] == '\0' && o->spec != NULL && o->spec->n_external_cas > 0) {
        struct external_ca external = { .list = o->spec->external_cas,
                                        .count = o->spec->n_external_cas,
                                        .issuer = o->ca,
                                        .until_ms = external_ca_deadline() };

        return external_ca_issue(&external, issue, ret_pem, e);
    }
    struct x509_ca *ca = x509_ca_new(o->ca->chain_pem, o->ca->key_pem, e);
    int rc = ca == NULL ? -ERR_INTERNAL : x509_ca_issue(ca, issue, ret_pem, e);

    x509_ca_free(ca);
    return rc;
}

static int issue(const struct bootstrap *o, const struct buf *key, struct buf *ret_pem,
                 struct err *e)
{
    CLEANUP_BUF struct buf csr = BUF_INIT(X509_PEM_BYTES_MAX);
    struct x509_issue issue = { .now_ns = o->now_ns };
    int rc = x509_create_csr(buf_str(key), &csr, e);

    if (rc == 0) {
        issue.csr_pem = csr.data;
        issue.csr_size = csr.size;
        issue.identity = (struct tls_identity){ .node = o->node,
                                                .cluster = o->cluster,
                                                .role = TLS_ROLE_MANAGER,
                                                .not_after_ns = o->now_ns + o->life_ns };
        rc = sign(o, &issue, ret_pem, e);
    }
    return rc;
}

int bootstrap_save_identity(const struct bootstrap *o, struct err *e)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), pem = BUF_INIT(X509_PEM_BYTES_MAX);
    char *own_address[] = { (char *)(uintptr_t)o->advertise }; /* only read */
    int rc = x509_generate_key(&key, e);

    if (rc == 0)
        rc = issue(o, &key, &pem, e);
    if (rc == 0)
        rc = identity_save_managers(o->state_dir, own_address, 1, e);
    if (rc == 0)
        rc = buf_append(&pem, key.data, key.size);
    if (rc == 0)
        rc = identity_save(o->state_dir, buf_str(&pem), o->ca->trust_pem, e);
    if (key.data != NULL)
        explicit_bzero(key.data, key.size);
    if (pem.data != NULL)
        explicit_bzero(pem.data, pem.size);
    return rc;
}

int bootstrap_renew_from(const struct store *s, const struct bootstrap *o, struct err *e)
{
    const Skep__Cluster *cluster = store_cluster(s);
    struct bootstrap full = *o;
    struct ca_issuer ca;

    if (cluster == NULL || cluster->root_ca == NULL)
        return err_set(e, ERR_NOT_FOUND, "the CA's key is not in this manager's data");
    ca_issuer_init(&ca, cluster->root_ca, cluster->next_root_ca);
    full.ca = &ca;
    full.spec = cluster->spec;
    if (full.life_ns == 0)
        full.life_ns = cluster->spec->certificate_expiry;
    int rc = bootstrap_save_identity(&full, e);
    ca_issuer_deinit(&ca);
    return rc;
}

int bootstrap_load_store(struct bootstrap *o, const uint8_t *unlock_key, struct store *store,
                         struct err *e)
{
    CLEANUP_FREE char *directory = xasprintf("%s/raft", o->state_dir);
    const struct keyring_options unlock = { .unlock_key = unlock_key };
    struct raft_disk_options disk = { .directory = directory,
                                      .cluster_id = o->cluster.s,
                                      .node_id = o->node.s,
                                      .unlock = &unlock,
                                      .tail_entries = UINT32_MAX,
                                      .read_only = true };
    struct raft_loaded l = { 0 };
    struct raft_disk *d = NULL;
    int rc = raft_disk_owner(directory, &o->cluster, &o->node, e);

    if (rc == 0)
        rc = raft_disk_open(&disk, &d, &l, e);
    if (rc < 0)
        return rc;
    rc = disk_store_load(d, &l, store, e);
    raft_loaded_deinit(&l);
    raft_disk_close(d);
    return rc;
}

int bootstrap_renew_identity(const struct bootstrap *o, const uint8_t *unlock_key, struct err *e)
{
    struct bootstrap own = *o;
    struct store *store = store_new();
    int rc = bootstrap_load_store(&own, unlock_key, store, e);

    if (rc == -ERR_PRECONDITION)
        rc = err_set(e, ERR_PRECONDITION,
                     "this manager's data is locked; run 'ctl swarm unlock' first");
    if (rc == 0)
        rc = bootstrap_renew_from(store, &own, e);
    store_free(store);
    return rc;
}

void bootstrap_add_node(const struct tls_identity *id, Skep__NodeAvailability availability,
                        bool has_agent, struct store_tx *tx)
{
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;
    Skep__NodeDescription description = SKEP__NODE_DESCRIPTION__INIT;
    char hostname[HOST_NAME_MAX + 1] = "", host_name[HOST_NAME_CHARS + 1];

    /* Sets a hostname, which stays until an agent describes the host; a dedicated manager has no
     * agent. */
    if (gethostname(hostname, sizeof(hostname) - 1) == 0) {
        host_name_clean(hostname, host_name);
        description.hostname = host_name;
        node.description = &description;
    }
    spec.annotations = &annotations;
    spec.desired_role = SKEP__NODE_ROLE__ROLE_MANAGER;
    spec.availability = availability;
    if (has_agent) {
        status.message = (char *)NODE_AWAITS_AGENT_TEXT;
        status.reason = REASON(AWAITS_AGENT);
    }
    node.id = (char *)(uintptr_t)id->node.s; /* only read: copied */
    node.spec = &spec;
    node.status = &status;
    node.role = SKEP__NODE_ROLE__ROLE_MANAGER;
    node.certificate_expires_at = id->not_after_ns;
    node.certificate_issued_at = id->issued_ns;
    store_tx_create(tx, &node.base);
}
