/* Enrols a host in a cluster: fetches the root CA from the enrolment port without trusting it,
 * compares it with the token's digest before anything is sent, verifies the manager by it, sends
 * token and CSR, stores the identity. Asynchronous on the loop; one remote after another until one
 * works; a manager that is overloaded or has no leader is asked again after growing pauses. */
#ifndef SKEP_COMMON_IDENTITY_ENROL_H
#define SKEP_COMMON_IDENTITY_ENROL_H

#include "common/identity/identity.h"
#include "common/rpc/rpc.h"
#include "proto/ca.pb-c.h"

enum { ENROL_PORT_OFFSET = 1 };

struct enrol_remote {
    char address[IDENTITY_ADDRESS_CHARS_MAX + 1]; /* HOST:PORT of the cluster port */
    char url[IDENTITY_ADDRESS_CHARS_MAX + 16];    /* of the enrolment port */
};
/* Parses a manager's address as operators write it: HOST or HOST:PORT. */
int enrol_parse_remote(const char *remote, struct enrol_remote *ret, struct err *e) MUST_CHECK;

struct enrol_options {
    const char *state_dir;
    char *const *remotes; /* host or host:port (of the cluster port; 2377 by default) */
    size_t remote_count;
    const char *token;
    Skep__NodeAvailability availability;
    const char *manager_address; /* that this host would advertise; may be NULL */
    bool no_agent;               /* agentd does not run on this host */
};
/* rc 0: the identity is on disk and *id is it (borrowed). Otherwise e says which remote failed why;
 * no identity was written. */
typedef void enrol_done_fn(void *ctx, int rc, const struct identity *id, const struct err *e);

struct enrol;
/* Everything else in o is copied. NULL with e set for a malformed token or remote. done runs later,
 * once; not after enrol_cancel(). */
struct enrol *enrol_start(struct rpc *rpc, struct loop *l, const struct enrol_options *o,
                          enrol_done_fn *done, void *ctx, struct err *e);
/* Also frees a finished one. NULL is allowed. */
void enrol_cancel(struct enrol *en);
/* Returns HOST:PORT of the manager that gave the certificate; only after a success. */
const char *enrol_issuer(const struct enrol *en);
/* Returns the reason that a manager last gave for putting the join off, or "". */
const char *enrol_waits_for(const struct enrol *en);
/* Returns the wait between a failed enrolment and the next, after so many earlier retries. */
uint32_t enrol_retry_ms(uint32_t retries);

#endif
