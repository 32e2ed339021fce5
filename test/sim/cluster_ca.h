/* Runs the product's issuer in a world, against a model of a certificate authority that has Let's
 * Encrypt's limits for one name. It checks the rules T1 to T3 of README.md. */
#ifndef SKEP_TEST_SIM_CLUSTER_CA_H
#define SKEP_TEST_SIM_CLUSTER_CA_H

#include "common/text.h"
#include "managerd/https/core/issuer.h"
#include "test/sim/cluster_world.h"

#define CA_HOUR_MS UINT64_C(3600000)
#define CA_DAY_MS (24 * CA_HOUR_MS)

enum { CA_NAMES_MAX = 320, CA_FAILURES_PER_HOUR = 5 };

struct ca_name {
    const char *name, *directory;
    bool busy, ordering, asked;
    uint64_t done_ms;
    enum order_outcome outcome;
    int64_t renewal_ns, stored_renewal_ns; /* of the last certificate that the leader got; stored */
    int64_t failed_ns[CA_FAILURES_PER_HOUR];
    int64_t refilled_ns; /* when all five certificates of the week are available again */
};

struct sim_ca {
    /* The caller sets these at any time. */
    uint64_t lifetime_ms, job_ms;
    enum order_outcome outcome;
    struct check_result check; /* a name that begins with "good" passes nevertheless */
    struct advice advice;      /* the same for all certificates */
    bool allows_early;         /* the test causes renewals before their time, so T1 does not hold */

    unsigned orders, writes, questions, dns_jobs;
    struct err broken;

    struct world *world;
    struct issuer *issuer;
    struct arena arena;
    struct ca_name names[CA_NAMES_MAX];
    size_t name_count;
    int64_t seen_ns, troubled_ns;
};

void sim_ca_init(struct sim_ca *ca, struct world *w);
void sim_ca_deinit(struct sim_ca *ca);
/* Lets names resolve to one address with this answer. */
void sim_ca_resolve(struct sim_ca *ca, const char *address, enum check_answer answer);
/* Lets time pass without ticks. */
void sim_ca_skip(struct sim_ca *ca, uint64_t ms);
bool sim_ca_is_ordering(struct sim_ca *ca, const char *name);

#endif
