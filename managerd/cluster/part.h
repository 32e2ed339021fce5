/* Registers the membership of the cluster: joining and leaving, certificates and the rotation of
 * the root CA, nodes, and the calls between managers. */
#ifndef SKEP_MANAGERD_CLUSTER_PART_H
#define SKEP_MANAGERD_CLUSTER_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"

extern const struct part cluster_part;

struct cluster_state {
    uint64_t enrol_logged_ms, renewal_logged_ms; /* for refusal_may_log() */
    struct issue_job *signing;                   /* certificates at the worker thread */
    unsigned issue_count;                        /* those, and the ones that are being stored */
    uint64_t users_refused;             /* certificates for users beyond CLUSTER_USERS_MAX */
    struct worker *external_worker;     /* waits for external CAs */
    struct external_job *external_jobs; /* requests that wait for an external CA */
    size_t external_first;              /* the external CA that signed last */
    uint64_t external_logged_ms;
};

static inline struct cluster_state *cluster_of(const struct calls *calls)
{
    return calls_state(calls, &cluster_part);
}

CLUSTER_METHODS(METHOD_DECLARE)

void ca_calls_drop(struct calls *calls);
void external_calls_drop(struct calls *calls);
void external_calls_free(struct calls *calls); /* once their thread has ended */

#endif
