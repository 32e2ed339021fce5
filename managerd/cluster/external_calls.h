/* Makes requests wait for external CAs, which are asked on a thread of their own. Private to this
 * folder. */
#ifndef SKEP_MANAGERD_CLUSTER_EXTERNAL_CALLS_H
#define SKEP_MANAGERD_CLUSTER_EXTERNAL_CALLS_H

#include "common/tls/x509.h"
#include "managerd/cluster/part.h"

/* A verified certificate from an external CA, in the arena of its request. */
struct external_certificate {
    struct tls_identity identity; /* with the expiry that the CA chose */
    int64_t now_ns;
    char *pem;
};

/* Both functions own the request. They answer it if something fails, and otherwise pass it to
 * `next` while this manager still leads. */

/* Gets the certificate, and sets in->certificate. What issue points to must live as long as in. */
void external_sign(struct incoming *in, const struct x509_issue *issue, handler_fn *next);
/* Validates the external CAs of a cluster update, and tests those that are new. Sets in->update to
 * the request that shall be applied. Without external CAs it calls next at once. */
void external_check_update(struct incoming *in, handler_fn *next);

#endif
