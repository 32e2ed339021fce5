/* Lists what holds for UDP under every balancer: all sizes arrive, answers find their way back, and
 * the client keeps its port. The cases run with nftables in test/integration, and with both
 * balancers in test/vm. */
#ifndef SKEP_TEST_LIB_DATAGRAM_CASES_H
#define SKEP_TEST_LIB_DATAGRAM_CASES_H

#include "test/lib/nethosts.h"

struct datagram_case {
    const char *name;
    void (*run)(void);
};

struct datagram_setup {
    enum net_balancer balancer;
    bool encrypted; /* the ingress network only, so that a task's networks differ in their MTU */
};

extern const struct datagram_case datagram_cases[];
extern const size_t datagram_case_count;
/* Switches to the other balancer and back, so it needs a kernel with both. */
extern const struct datagram_case datagram_switch_case;

/* Runs a case on two new hosts. It fails by EXPECT. Returns false if this process may not make
 * namespaces. */
bool datagram_case_run(const struct datagram_case *c, struct datagram_setup setup);

#endif
