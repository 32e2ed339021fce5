/* Decides who may get which certificate. Pure; common/tls/x509.h does the signing. swarmkit
 * ca/server.go. */
#ifndef SKEP_MANAGERD_HOST_CORE_CA_CA_H
#define SKEP_MANAGERD_HOST_CORE_CA_CA_H

#include "managerd/model/core.h"
#include "proto/ca.pb-c.h"

enum {
    /* Limits of join attempts per source address: a burst, then a rate per second. Thousands of
     * hosts behind one address join within minutes. */
    CA_ENROL_PER_SOURCE = 100,
    CA_ENROL_PER_SOURCE_PER_SECOND = 50,
    CA_ENROL_TOTAL = 500, /* the same over all sources */
    CA_ENROL_TOTAL_PER_SECOND = 200,
    CA_PER_NODE = 20,          /* signatures and writes per node: a burst, then one per second */
    CA_JOIN_ID_BYTES_MIN = 16, /* other holders of the token must not be able to guess it */
    CA_SOURCES_MAX = 4096,
    /* Limit of nodes that joined from one address and whose agents were never heard. A node that
     * joins normally counts as such for a few seconds. */
    CA_SILENT_PER_SOURCE = 1000,
    CA_SILENT_MINUTES = 10, /* after this, a new node may replace a silent one */
    CA_NODES_MAX = 20000,   /* per cluster: as many as may have sessions */
    /* Nodes that are told to renew because the root rotates: at once, and then per second. */
    CA_ROTATE_BURST = 30,
    CA_ROTATE_PER_SECOND = 10,
};

struct ca_policy;
struct ca_policy *ca_policy_new(void);
void ca_policy_free(struct ca_policy *p);

/* Whether a node may have something signed or written now: a burst, then one in a second. */
bool ca_may_ask(struct ca_policy *p, const struct core_env *env, const char *node_id);
/* A stranger with a token and a CSR. source: ip:port. *ret_role is what the token gives.
 * -ERR_RATE, -ERR_PERMISSION (token; compared in constant time), -ERR_INVALID (CSR). Wrong tokens
 * count against the source and are never written anywhere. */
int ca_check_enrol(struct ca_policy *p, const struct core_env *env, const char *source,
                   const Skep__EnrolRequest *req, Skep__NodeRole *ret_role,
                   struct err *e) MUST_CHECK;
/* Tells whether the node got a certificate but neither its agent nor its managerd was heard
 * since. */
bool ca_is_silent(const Skep__Node *n);
/* Tells whether a joining host may get this ID: it is new, or a silent node of that role has it. */
bool ca_may_join_as(const struct store *s, const char *node_id, Skep__NodeRole role);
/* Chooses the ID of a joining node. All attempts of one join get the same, so the store has that
 * node already if an answer was lost. Never returns a node that is in use or was removed. */
struct id ca_joiner_id(const struct core_env *env, const Skep__EnrolRequest *req,
                       Skep__NodeRole role);
/* Checks that the cluster has room for one more node from host, an address without port. *ret_gone:
 * the node to remove to make room, or NULL. Errors: -ERR_RATE, -ERR_TOO_BIG. */
int ca_check_places(struct ca_policy *p, const struct core_env *env, const char *host,
                    const Skep__Node **ret_gone, struct err *e) MUST_CHECK;
/* A node renews its own certificate: *ret_role is its role in the store. -ERR_PERMISSION when the
 * node was removed. */
int ca_check_renew(struct ca_policy *p, const struct core_env *env, const char *node_id,
                   const Skep__CertificateRenewRequest *req, Skep__NodeRole *ret_role,
                   struct err *e) MUST_CHECK;
/* Chooses a certificate's time of issue, at least a second later than that of the node's earlier
 * ones: this orders them. Corrects for a clock that was set back, unless by more than
 * X509_BACKDATE_NS. node: NULL for a new one. */
int64_t ca_issue_time(const Skep__Node *node, int64_t now_ns);
/* Validates an operator's request for a certificate that is not a node's. *ret_unit is its OU,
 * which says what the holder may do. */
int ca_check_guest(const Skep__GuestCertificateRequest *req, const char **ret_unit,
                   struct err *e) MUST_CHECK;
/* A node says what its certificate stands on. True when it shall renew now: the cluster wants
 * something else (rotation.h), and not too many others were told so lately. */
bool ca_renewal_due(struct ca_policy *p, const struct core_env *env,
                    const Skep__CertificateRoots *held);
/* Wall time of the next renewal: drawn between 50 % and 80 % of the life. */
int64_t ca_renew_at(int64_t not_before_ns, int64_t not_after_ns, struct prng *prng);
/* Counts of refused requests by reason, and of silent nodes that were replaced. */
struct ca_counters {
    uint64_t rate, token, places, replaced;
};
void ca_counters(const struct ca_policy *p, struct ca_counters *ret);

#endif
