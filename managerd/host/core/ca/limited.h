/* Decides what a request to join with a limited token does. Pure.
 *
 * One transaction creates the node and counts the use, and it holds only for the version of the
 * cluster object that it was computed from. So no order of joins and leaders can exceed the limit.
 * The node records a digest of the token and the host's join id. A host that lost the answer sends
 * both again, and gets the same node without another use, until the node's daemon is first heard.
 */
#ifndef SKEP_MANAGERD_HOST_CORE_CA_LIMITED_H
#define SKEP_MANAGERD_HOST_CORE_CA_LIMITED_H

#include "common/tls/crypto.h"
#include "managerd/model/core.h"
#include "proto/ca.pb-c.h"

/* Finds the token with this text, in any state, or NULL. The time does not depend on the hashes. */
const Skep__LimitedToken *ca_limited_find(const Skep__Cluster *cluster, const char *text);

struct ca_limited_use { /* the pointers are into the store */
    const Skep__LimitedToken *token;
    const Skep__Node *earlier; /* the node that an earlier attempt created, or NULL */
    uint8_t digest[SHA256_BYTES];
    size_t digest_size; /* 0: the request has no join id */
};
/* Returns -ERR_PERMISSION, with the reason and the remedy, unless the token admits this request. */
int ca_limited_check(const struct core_env *env, const Skep__EnrolRequest *req,
                     struct ca_limited_use *ret, struct err *e) MUST_CHECK;
/* Adds to tx the creation of `node` with the token's labels, and one more use of the token. */
void ca_limited_admit(const struct core_env *env, const struct ca_limited_use *use,
                      const Skep__Node *node, struct store_tx *tx);

#endif
