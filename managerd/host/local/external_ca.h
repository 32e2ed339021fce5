/* Gets certificates from external CAs over HTTPS, and verifies them. The calls block: a manager
 * that serves a cluster makes them on a thread of their own (cluster/external_calls.c). */
#ifndef SKEP_MANAGERD_HOST_LOCAL_EXTERNAL_CA_H
#define SKEP_MANAGERD_HOST_LOCAL_EXTERNAL_CA_H

#include "common/tls/x509.h"
#include "managerd/host/core/ca/rotation.h"

enum { EXTERNAL_CA_MS_MAX = 8000 }; /* for all URLs together: callers wait 10 s or more */

struct external_ca {
    Skep__ExternalCa *const *list;
    size_t count;
    const struct ca_issuer *issuer; /* its roots also verify the servers' TLS certificates */
    const char *client_pem;         /* this manager's chain and key; NULL: it has none yet */
    uint64_t until_ms;              /* external_ca_deadline() */
    size_t first;                   /* the entry to ask first; set to the one that has signed */
};

/* Returns the time limit for a request that arrives now. */
uint64_t external_ca_deadline(void);
/* Asks the CAs in turn until one returns the certificate that issue describes. The CA chooses the
 * lifetime. Fails with -ERR_PRECONDITION and the first CA's reason. */
int external_ca_issue(struct external_ca *x, const struct x509_issue *issue, struct buf *ret_pem,
                      struct err *e) MUST_CHECK;
/* Has every CA sign a test certificate, which gives no rights and whose key is discarded. */
int external_ca_test(const struct external_ca *x, struct id cluster, struct err *e) MUST_CHECK;

#endif
