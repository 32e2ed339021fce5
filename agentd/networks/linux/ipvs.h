/* Programs IPVS by generic netlink (linux/ip_vs.h): services by firewall mark, IPv4, masquerading.
 * Services and timeouts belong to the namespace of the socket. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_IPVS_H
#define SKEP_AGENTD_NETWORKS_LINUX_IPVS_H

#include "agentd/networks/linux/genl.h"
#include "common/arena.h"

struct ipvs_entry {   /* a service, or one of its destinations */
    uint32_t mark;    /* the service's firewall mark */
    uint32_t address; /* host byte order; 0 = the service itself */
    uint16_t port;    /* 0 = unchanged */
    uint32_t weight;  /* 0 = no new connections */
};

struct ipvs_state {
    struct ipvs_entry *entries; /* in order: a service, its destinations, the next service */
    size_t count;
};

struct ipvs {
    struct genl genl;
};

/* Opens IPVS in a namespace, which is borrowed for the call; -1 = the thread's own. Returns
 * -ERR_UNSUPPORTED when this kernel has no IPVS. */
int ipvs_open(struct ipvs *v, int ns, struct err *e) MUST_CHECK;
void ipvs_close(struct ipvs *v);
/* Sets how long a silent connection is kept, in seconds: TCP, TCP after a FIN, UDP. */
int ipvs_set_timeouts(struct ipvs *v, const uint32_t seconds[3], struct err *e) MUST_CHECK;

void ipvs_sort(struct ipvs_state *s);
/* Compares the keys of two entries, without their weight. For PAIRS(). */
int ipvs_compare(const void *a, const void *b);
/* Changes was into want: new entries and weights first, then removals. After an error the kernel's
 * state is unknown: call ipvs_dump(). */
int ipvs_change(struct ipvs *v, const struct ipvs_state *was, const struct ipvs_state *want,
                struct err *e) MUST_CHECK;
/* Lists the kernel's services, with memory from a. Leaves out services without a mark, which are
 * another program's. */
int ipvs_dump(struct ipvs *v, struct ipvs_state *ret, struct arena *a, struct err *e) MUST_CHECK;

#endif
