/* Obtains certificates for users and endpoints outside the cluster (common/tls/x509.h). The private
 * key is generated here and never sent. */
#ifndef SKEP_CTL_OPS_CERTIFICATE_H
#define SKEP_CTL_OPS_CERTIFICATE_H

#include "common/buf.h"
#include "ctl/cli/cli.h"

struct guest_certificate {
    struct buf key, chain, roots; /* PEM */
    int64_t expires_at_ns;
};
void guest_certificate_init(struct guest_certificate *g);
void guest_certificate_deinit(struct guest_certificate *g);

struct guest_options {
    const char *name; /* the user's name */
    bool read_only;
    char **server_names; /* for a server certificate, which has no `name` */
    size_t server_name_count;
};
/* Generates a key and has the cluster's CA issue its certificate. c's client must be open. */
int guest_certificate_get(struct ctl *c, const struct guest_options *o,
                          struct guest_certificate *ret, struct err *e) MUST_CHECK;

#endif
