/* Lists what holds for the addresses of replicas (agentd/networks/overlay/replicas.h), also with
 * routes, under every balancer. The cases run with nftables in test/integration, and with IPVS in
 * test/vm. */
#ifndef SKEP_TEST_LIB_REPLICA_CASES_H
#define SKEP_TEST_LIB_REPLICA_CASES_H

#include "test/lib/nethosts.h"

struct replica_case {
    const char *name;
    void (*run)(void);
};

extern const struct replica_case replica_cases[];
extern const size_t replica_case_count;

/* Runs a case on two new hosts. It fails by EXPECT. Returns false if this process may not make
 * namespaces. */
bool replica_case_run(const struct replica_case *c, enum net_balancer balancer);

#endif
