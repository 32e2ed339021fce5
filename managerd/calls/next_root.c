#include "managerd/calls/next_root.h"

#include <string.h>

#include "common/tls/x509.h"
#include "managerd/ca/rotation.h"

static struct x509_ca *authority(const Skep__RootCa *root, struct err *e)
{
    struct ca_issuer issuer;

    ca_issuer_init(&issuer, root, NULL);
    struct x509_ca *ca = x509_ca_new(issuer.chain_pem, issuer.key_pem, e);
    ca_issuer_deinit(&issuer);
    return ca;
}

static ProtobufCBinaryData kept(struct arena *a, const struct buf *b)
{
    return (ProtobufCBinaryData){ .len = b->size, .data = arena_dup(a, b->data, b->size) };
}

static int create(int64_t now_ns, struct buf *root, struct buf *key, struct err *e)
{
    int rc = x509_generate_key(key, e);

    return rc < 0 ? rc : x509_create_root(buf_str(key), now_ns, root, e);
}

static int adopt(const struct next_root *n, struct buf *root, struct buf *key, struct err *e)
{
    const ProtobufCBinaryData *old_key = &n->old->key_pem;

    if (n->certificate_pem.len == 0 || n->key_pem.len == 0)
        return err_set(e, ERR_INVALID, "a root CA is its certificate and its key: one is missing");
    if (buf_append(root, n->certificate_pem.data, n->certificate_pem.len) < 0 ||
        buf_append(key, n->key_pem.data, n->key_pem.len) < 0)
        return err_set(e, ERR_INVALID, "CA certificate or key: longer than %d bytes",
                       X509_PEM_BYTES_MAX);
    int rc = x509_adopt_root(root, key, n->now_ns, e);
    /* The new root needs a new key: else old and new certificates look the same, and the rotation
     * could not finish. */
    if (rc == 0 && key->size == old_key->len && memcmp(key->data, old_key->data, key->size) == 0)
        rc = err_set(e, ERR_INVALID, "CA key: the cluster's present root CA has the same");
    return rc;
}

int next_root_make(const struct next_root *n, struct arena *a, Skep__RootCa *ret, struct err *e)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), root = BUF_INIT(X509_PEM_BYTES_MAX),
                           cross = BUF_INIT(X509_PEM_BYTES_MAX);
    bool own = n->certificate_pem.len > 0 || n->key_pem.len > 0;
    char digest[TOKEN_DIGEST_CHARS + 1];
    struct x509_ca *ca = authority(n->old, e);
    int rc = ca == NULL ? -ERR_INTERNAL
             : own      ? adopt(n, &root, &key, e)
                        : create(n->now_ns, &root, &key, e);

    if (rc == 0)
        rc = x509_ca_cross_sign(ca, buf_str(&root), n->now_ns, &cross, e);
    if (rc == 0)
        rc = x509_root_digest(buf_str(&root), digest, e);
    if (rc == 0) {
        skep__root_ca__init(ret);
        ret->certificate_pem = kept(a, &root);
        ret->key_pem = kept(a, &key);
        ret->cross_signed_pem = kept(a, &cross);
        ret->digest = arena_strdup(a, digest);
    }
    x509_ca_free(ca);
    if (key.data != NULL)
        explicit_bzero(key.data, key.size);
    return rc;
}
