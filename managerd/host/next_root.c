#include "managerd/host/next_root.h"

#include <string.h>

#include "common/tls/x509.h"
#include "managerd/host/core/ca/rotation.h"

#define CROSS_LIFE_NS_MIN (365LL * 24 * 3600 * 1000000000)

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
    return (ProtobufCBinaryData){ .len = b->size, .data = arena_dup(a, buf_str(b), b->size + 1) };
}

static int create(int64_t now_ns, struct buf *root, struct buf *key, struct err *e)
{
    int rc = x509_generate_key(key, e);

    return rc < 0 ? rc : x509_create_root(buf_str(key), now_ns, root, e);
}

static char *text_of(ProtobufCBinaryData pem)
{
    return xstrndup(pem.len > 0 ? (const char *)pem.data : "", pem.len);
}

/* The new root needs a new key: else old and new certificates look the same, and the rotation could
 * not finish. */
static int check_new_key(const char *old_pem, const char *new_pem, struct err *e)
{
    CLEANUP_BUF struct buf name = BUF_INIT(X509_PEM_BYTES_MAX), old = BUF_INIT(X509_PEM_BYTES_MAX),
                           new = BUF_INIT(X509_PEM_BYTES_MAX);
    int rc = x509_subject(old_pem, &name, &old, e);

    if (rc == 0)
        rc = x509_subject(new_pem, &name, &new, e);
    if (rc == 0 && old.size == new.size && memcmp(old.data, new.data, old.size) == 0)
        rc = err_set(e, ERR_INVALID, "CA key: the cluster's present root CA has the same");
    return rc;
}

/* Adopts the certificate in root, with the operator's key if there is one. */
static int adopt(const struct next_root *n, struct buf *root, struct buf *key, struct err *e)
{
    CLEANUP_FREE char *old = text_of(n->old->certificate_pem);

    if (root->size == 0 || (n->key_pem.len == 0 && !n->external))
        return err_set(e, ERR_INVALID, "a root CA is its certificate and its key: one is missing");
    if (n->key_pem.len > 0 && buf_append(key, n->key_pem.data, n->key_pem.len) < 0)
        return err_set(e, ERR_INVALID, "CA key: longer than %d bytes", X509_PEM_BYTES_MAX);
    int rc = x509_adopt_root(root, key->size > 0 ? key : NULL, n->now_ns, e);

    return rc < 0 ? rc : check_new_key(old, buf_str(root), e);
}

static int make_and_cross_sign(const struct next_root *n, struct buf *root, struct buf *key,
                               struct buf *cross, struct err *e)
{
    bool own = n->certificate_pem.len > 0 || n->key_pem.len > 0;

    if (n->certificate_pem.len > 0 &&
        buf_append(root, n->certificate_pem.data, n->certificate_pem.len) < 0)
        return err_set(e, ERR_INVALID, "CA certificate: longer than %d bytes", X509_PEM_BYTES_MAX);
    struct x509_ca *ca = authority(n->old, e);
    int rc = ca == NULL ? -ERR_INTERNAL
             : own      ? adopt(n, root, key, e)
                        : create(n->now_ns, root, key, e);

    if (rc == 0)
        rc = x509_ca_cross_sign(ca, buf_str(root), n->now_ns, cross, e);
    x509_ca_free(ca);
    return rc;
}

/* Takes the cross-signed certificate from the operator, because no manager has the old key. */
static int adopt_cross_signed(const struct next_root *n, struct buf *root, struct buf *key,
                              struct buf *cross, struct err *e)
{
    CLEANUP_FREE char *given = text_of(n->certificate_pem);
    CLEANUP_FREE char *old = text_of(n->old->certificate_pem);
    const char *rest = "";
    int64_t from_ns = 0, until_ns = 0;
    int rc = given[0] != '\0' ? x509_split_first(given, root, &rest, e) : 0;

    if (rc == 0 && rest[0] == '\0')
        return err_set(e, ERR_INVALID,
                       "no manager has the present root CA's key: give --ca-cert a file with the "
                       "new root, followed by the new root as cross-signed by the present one (see "
                       "\"External certificate authority\" in docs/reference/access.md)");
    if (rc == 0)
        rc = adopt(n, root, key, e);
    if (rc < 0)
        return rc;
    rc = x509_accept_cross_signed(rest, old, buf_str(root), cross, e);
    if (rc == 0)
        rc = x509_validity(buf_str(cross), &from_ns, &until_ns, e);
    if (rc == 0 && (from_ns > n->now_ns || until_ns - n->now_ns < CROSS_LIFE_NS_MIN))
        rc = err_set(e, ERR_INVALID, "it must be valid now and for another year");
    return rc < 0 ? err_wrap(e, rc, "cross-signed certificate") : 0;
}

int next_root_make(const struct next_root *n, struct arena *a, Skep__RootCa *ret, struct err *e)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX), root = BUF_INIT(X509_PEM_BYTES_MAX),
                           cross = BUF_INIT(X509_PEM_BYTES_MAX);
    char digest[TOKEN_DIGEST_CHARS + 1];
    int rc = n->old->key_pem.len > 0 ? make_and_cross_sign(n, &root, &key, &cross, e)
                                     : adopt_cross_signed(n, &root, &key, &cross, e);

    if (rc == 0)
        rc = x509_root_digest(buf_str(&root), digest, e);
    if (rc == 0) {
        skep__root_ca__init(ret);
        ret->certificate_pem = kept(a, &root);
        ret->key_pem = kept(a, &key);
        ret->cross_signed_pem = kept(a, &cross);
        ret->digest = arena_strdup(a, digest);
    }
    if (key.data != NULL)
        explicit_bzero(key.data, key.size);
    return rc;
}
