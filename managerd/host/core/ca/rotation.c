#include "managerd/host/core/ca/rotation.h"

#include <string.h>

#include "common/model/node.h"
#include "common/tls/x509.h"

struct ca_rotation {
    bool changed;         /* nodes or the cluster, since they were last counted */
    uint64_t complete_ms; /* since when nobody is missing; 0 = somebody is */
};

/* ---- what certificates are made with ---- */

static char *joined(const ProtobufCBinaryData *a, const ProtobufCBinaryData *b)
{
    return xasprintf("%.*s%.*s", (int)a->len, (const char *)a->data, (int)b->len,
                     (const char *)b->data);
}

void ca_issuer_init(struct ca_issuer *i, const Skep__RootCa *root, const Skep__RootCa *next)
{
    static const ProtobufCBinaryData none = { 0, (uint8_t *)"" };
    const Skep__RootCa *newest = next != NULL ? next : root;
    const ProtobufCBinaryData *cross = &newest->cross_signed_pem;

    i->chain_pem = joined(&newest->certificate_pem, cross->len > 0 ? cross : &none);
    i->key_pem = joined(newest->key_pem.len > 0 ? &newest->key_pem : &none, &none);
    i->trust_pem = joined(&root->certificate_pem, next != NULL ? &next->certificate_pem : &none);
}

void ca_issuer_deinit(struct ca_issuer *i)
{
    xfree_secret(i->key_pem, i->key_pem != NULL ? strlen(i->key_pem) : 0);
    free(i->chain_pem);
    free(i->trust_pem);
    *i = (struct ca_issuer){ 0 };
}

/* ---- what nodes stand on ---- */

static const Skep__RootCa *newest_root(const Skep__Cluster *cluster)
{
    return cluster->next_root_ca != NULL ? cluster->next_root_ca : cluster->root_ca;
}

static bool has_certificate(const Skep__Cluster *cluster, const Skep__CertificateRoots *held)
{
    return held != NULL ? strcmp(held->signer, newest_root(cluster)->digest) == 0
                        : cluster->next_root_ca == NULL;
}

static bool trusts_newest_only(const Skep__Cluster *cluster, const Skep__CertificateRoots *held)
{
    return held != NULL ? strcmp(held->trusted, newest_root(cluster)->digest) == 0
                        : cluster->next_root_ca == NULL;
}

/* trusted is "old new". */
static bool trusts_both(const Skep__Cluster *cluster, const char *trusted)
{
    const char *old = cluster->root_ca->digest;
    size_t size = strlen(old);

    return strncmp(trusted, old, size) == 0 && trusted[size] == ' ' &&
           strcmp(trusted + size + 1, cluster->next_root_ca->digest) == 0;
}

bool ca_roots_wanted(const Skep__Cluster *cluster, const Skep__CertificateRoots *held)
{
    if (cluster == NULL || cluster->root_ca == NULL)
        return true;
    return has_certificate(cluster, held) &&
           (cluster->next_root_ca != NULL ? trusts_both(cluster, held->trusted)
                                          : trusts_newest_only(cluster, held));
}

/* A worker may send anything, and it would be stored. */
static bool is_digests(const char *text)
{
    size_t size = strlen(text);

    return size < sizeof(((struct x509_roots *)0)->trusted) &&
           strspn(text, "0123456789abcdefghijklmnopqrstuvwxyz ") == size;
}

bool ca_roots_news(const struct store *s, const char *node_id, const Skep__CertificateRoots *held)
{
    const Skep__Cluster *cluster = store_cluster(s);
    const Skep__Node *node = store_node(s, node_id);

    if (cluster == NULL || cluster->root_ca == NULL || node == NULL || !is_digests(held->signer) ||
        !is_digests(held->trusted))
        return false;
    const Skep__CertificateRoots *stored = node->certificate_roots;
    if (stored == NULL) /* nothing is written for the many nodes that never see a rotation */
        return cluster->next_root_ca != NULL || !ca_roots_wanted(cluster, held);
    return strcmp(stored->signer, held->signer) != 0 || strcmp(stored->trusted, held->trusted) != 0;
}

void ca_roots_fill(const struct store *s, const char *node_id, const Skep__CertificateRoots *held,
                   struct store_tx *tx)
{
    if (!ca_roots_news(s, node_id, held))
        return;
    const Skep__Node *old = store_node(s, node_id);
    Skep__Node node = *old;

    node.certificate_roots = (Skep__CertificateRoots *)(uintptr_t)held; /* only read: copied */
    store_tx_update(tx, &node.base, old->meta->version, 0);
}

struct ca_progress ca_progress(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);
    struct ca_progress p = { 0 };

    if (cluster == NULL || cluster->root_ca == NULL)
        return p;
    p.digest = newest_root(cluster)->digest;
    p.rotating = cluster->next_root_ca != NULL;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__Node *node = (const Skep__Node *)o;
        bool certificate = has_certificate(cluster, node->certificate_roots);
        bool trust = trusts_newest_only(cluster, node->certificate_roots);
        bool down = node_is_down(node);

        p.certificates += certificate;
        p.trusts += trust;
        if (p.rotating ? certificate : trust || down)
            continue;
        if (p.waiting_count < CA_WAITING_MAX)
            p.waiting[p.waiting_count] = node;
        p.waiting_count++;
    }
    return p;
}

/* ---- the end of a rotation ---- */

struct ca_rotation *ca_rotation_new(void)
{
    return xcalloc(1, sizeof(struct ca_rotation));
}

void ca_rotation_free(struct ca_rotation *r)
{
    free(r);
}

static void rotation_start(void *core, const struct core_env *env)
{
    (void)env; /* counted by the first run */
    *(struct ca_rotation *)core = (struct ca_rotation){ .changed = true };
}

static void rotation_stop(void *core)
{
    *(struct ca_rotation *)core = (struct ca_rotation){ 0 };
}

static void rotation_on_event(void *core, const struct store_event *ev)
{
    struct ca_rotation *r = core;

    r->changed |= ev->kind == SKEP__KIND__KIND_NODE || ev->kind == SKEP__KIND__KIND_CLUSTER;
}

static void rotation_on_result(void *core, int rc)
{
    struct ca_rotation *r = core;

    (void)rc; /* refused: something changed meanwhile */
    r->changed = true;
}

/* The old root goes, its key with it, and so do the tokens that pin it. */
static void finish(const struct core_env *env, const Skep__Cluster *old, struct store_tx *tx)
{
    char worker[TOKEN_CHARS + 1], manager[TOKEN_CHARS + 1];
    Skep__Cluster cluster = *old;

    cluster.root_ca = old->next_root_ca;
    cluster.next_root_ca = NULL;
    core_token(env, cluster.root_ca->digest, worker);
    core_token(env, cluster.root_ca->digest, manager);
    cluster.join_token_worker = worker;
    cluster.join_token_manager = manager;
    cluster.n_limited_tokens = 0;
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
}

static uint64_t rotation_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    const Skep__Cluster *cluster = store_cluster(env->store);
    struct ca_rotation *r = core;

    if (cluster == NULL || cluster->next_root_ca == NULL) {
        r->complete_ms = 0;
        return CORE_NEVER;
    }
    if (r->changed) {
        if (ca_progress(env->store).waiting_count > 0)
            r->complete_ms = 0;
        else if (r->complete_ms == 0)
            r->complete_ms = MAX(env->now_ms, (uint64_t)1);
        r->changed = false;
    }
    if (r->complete_ms == 0)
        return CORE_NEVER;
    if (env->now_ms < r->complete_ms + CA_SETTLE_MS)
        return r->complete_ms + CA_SETTLE_MS;
    finish(env, cluster, tx);
    return CORE_NEVER;
}

const struct core_ops ca_rotation_ops = { .name = "ca",
                                          .start = rotation_start,
                                          .stop = rotation_stop,
                                          .on_event = rotation_on_event,
                                          .run = rotation_run,
                                          .on_result = rotation_on_result };
