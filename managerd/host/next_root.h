/* Makes the root CA that will replace the cluster's current one (host/core/ca/rotation.h), or
 * adopts an operator's. Keeps no state; takes some milliseconds. */
#ifndef SKEP_MANAGERD_HOST_NEXT_ROOT_H
#define SKEP_MANAGERD_HOST_NEXT_ROOT_H

#include <stdbool.h>

#include "common/arena.h"
#include "common/err.h"
#include "proto/objects.pb-c.h"

struct next_root {
    const Skep__RootCa *old; /* signs the new one, if it has its key */
    /* An operator's own CA, in PEM. Both empty: make a new one. If the old root has no key, the
     * certificate is followed by its cross-signed form. */
    ProtobufCBinaryData certificate_pem, key_pem;
    bool external; /* an external CA signs, so the key may be missing */
    int64_t now_ns;
};
/* Fills *ret, with memory from a. Returns -ERR_INVALID or -ERR_UNSUPPORTED when the operator's
 * certificate or key is unusable; e says why. */
int next_root_make(const struct next_root *n, struct arena *a, Skep__RootCa *ret,
                   struct err *e) MUST_CHECK;

#endif
