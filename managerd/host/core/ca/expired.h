/* Decides whether a node may replace a certificate that has expired, while an operator allows that
 * (managerd/host/expired.h). Pure. */
#ifndef SKEP_MANAGERD_HOST_CORE_CA_EXPIRED_H
#define SKEP_MANAGERD_HOST_CORE_CA_EXPIRED_H

#include "common/tls/x509.h"
#include "managerd/store/store.h"

struct ca_expired {
    struct tls_identity certificate; /* signed by the root CA, and its key is proven */
    int64_t now_ns;
    bool leader; /* there is a leader; without one the store may lack the last changes */
};
/* *ret_role is the role of the new certificate, never a higher one than that of the old. Errors:
 * -ERR_PERMISSION for good, -ERR_UNAVAILABLE for now. */
int ca_check_expired(const struct store *s, const struct ca_expired *x, enum tls_role *ret_role,
                     struct err *e) MUST_CHECK;

#endif
