/* Obtains certificates for users and endpoints outside the cluster (common/tls/x509.h). The private
 * key is generated here and never sent. */
#ifndef SKEP_CTL_OPS_CERTIFICATE_H
#define SKEP_CTL_OPS_CERTIFICATE_H

#include "common/buf.h"
#include "ctl/client/context.h"
#include "proto/access.pb-c.h"

struct issued_certificate {
    struct buf key, chain, roots; /* PEM */
    int64_t expires_at_ns;
};
void issued_certificate_init(struct issued_certificate *g);
void issued_certificate_deinit(struct issued_certificate *g);

struct certificate_options {
    const char *name; /* the user's name */
    bool read_only;
    Skep__Grants *deployer;      /* NULL for the other roles */
    int64_t lifetime_ns;         /* 0: that of nodes' certificates */
    bool renews, revokes_former; /* as in GuestCertificateRequest */
    char **server_names;         /* for a server certificate, which has no `name` */
    size_t server_name_count;
};
/* Generates a key and has the cluster's CA issue its certificate. c's client must be open. */
int issued_certificate_get(struct context *c, const struct certificate_options *o,
                           struct issued_certificate *ret, struct err *e) MUST_CHECK;

#endif
