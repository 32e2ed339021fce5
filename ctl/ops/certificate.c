#include "ctl/ops/certificate.h"

#include "common/tls/x509.h"
#include "ctl/client/objects.h"
#include "proto/ca.pb-c.h"

void issued_certificate_init(struct issued_certificate *g)
{
    buf_init(&g->key, X509_PEM_BYTES_MAX);
    buf_init(&g->chain, X509_PEM_BYTES_MAX);
    buf_init(&g->roots, X509_PEM_BYTES_MAX);
    g->expires_at_ns = 0;
}

void issued_certificate_deinit(struct issued_certificate *g)
{
    buf_deinit(&g->key);
    buf_deinit(&g->chain);
    buf_deinit(&g->roots);
}

static int take(struct buf *b, const ProtobufCBinaryData *pem)
{
    buf_clear(b);
    return buf_append(b, pem->data, pem->len);
}

int issued_certificate_get(struct context *c, const struct certificate_options *o,
                           struct issued_certificate *ret, struct err *e)
{
    CLEANUP_BUF struct buf csr = BUF_INIT(X509_PEM_BYTES_MAX);
    Skep__GuestCertificateRequest body = SKEP__GUEST_CERTIFICATE_REQUEST__INIT;
    const Skep__GuestCertificateResponse *answer;
    ProtobufCMessage *m = NULL;
    int rc = x509_generate_key(&ret->key, e);

    if (rc == 0)
        rc = x509_create_csr(buf_str(&ret->key), &csr, e);
    if (rc < 0)
        return rc;
    body.csr_pem = (ProtobufCBinaryData){ .len = csr.size, .data = csr.data };
    body.name = arena_strdup(c->arena, o->name != NULL ? o->name : "");
    body.read_only = o->read_only;
    body.deployer = o->deployer;
    body.renew = o->renews;
    body.revoke_former = o->revokes_former;
    body.lifetime = o->lifetime_ns;
    body.n_server_names = o->server_name_count;
    body.server_names = o->server_names;
    rc = context_send(c, METHOD(GUEST_CERTIFICATE), &body.base, &m, e);
    if (rc == -ERR_UNSUPPORTED)
        return err_set(e, ERR_UNAVAILABLE, "the leading manager is too old for this; upgrade it");
    if (rc < 0)
        return rc;
    answer = (const Skep__GuestCertificateResponse *)m;
    ret->expires_at_ns = answer->expires_at;
    rc = take(&ret->chain, &answer->certificate_pem);
    return rc < 0 ? rc : take(&ret->roots, &answer->root_ca_pem);
}
