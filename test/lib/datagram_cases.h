/* Lists what holds for UDP under every balancer: all sizes arrive, answers find their way back, and
 * the client keeps its port. The cases run with nftables in test/integration, and with both
 * balancers in test/vm. */
#ifndef SKEP_TEST_LIB_DATAGRAM_CASES_H
#define SKEP_TEST_LIB_DATAGRAM_CASES_H

#include "test/lib/nethosts.h"

struct datagram_setup {
    enum net_balancer balancer;
    bool encrypted; /* the ingress network only, so that a task's networks differ in their MTU */
};

/* Runs the cases that fit the setup on the same two hosts, because making hosts takes longer than
 * any case. Fails by EXPECT, or returns the number of cases. Needs root. */
size_t datagram_cases_run(struct datagram_setup setup);

#endif
