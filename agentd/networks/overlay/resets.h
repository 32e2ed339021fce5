/* Resets the TCP connections to a task that was lost with its node, once another task has taken its
 * place. Until then the node may return, and the connections go on.
 *
 * Only a client knows the sequence number that a reset needs, and an idle one sends nothing. So the
 * router prods it with a stray SYN-ACK from the address that it has called, which every TCP answers
 * with an ACK (RFC 9293 §3.10.7.4) and every connection tracker lets pass. The balancer, the next
 * task or the router then answers that ACK with a reset. A prod does no harm to a connection that
 * works. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_RESETS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_RESETS_H

#include "agentd/networks/overlay/overlay.h"

struct resets_tasks {
    struct resets_task *items;
    size_t count, capacity;
};

struct resets {                  /* all zero: nothing is known */
    struct resets_tasks present; /* on other nodes, in order of id */
    struct resets_tasks lost;    /* those of them that have clients here */
};

/* Takes a new plan. Must come before the balancer gets it, which forgets the connections. */
void resets_follow(struct resets *r, const struct tables *t, const struct net_plan *p,
                   const struct overlay *o);
/* Prods the clients that are due. */
void resets_run(struct resets *r, const struct overlay *o, uint64_t now_ms);
void resets_deinit(struct resets *r);

#endif
