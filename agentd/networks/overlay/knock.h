/* Finds the ports that firewalls close between this host and its neighbours, for `ctl network
 * check`. Every node does so at about the same time.
 *
 * UDP ports are judged by their own host (agentd/networks/core/knocks.h). A raw socket sees the
 * knocks after the firewall has accepted them, whether or not the port is in use. TCP ports are
 * judged by the host that connects. Only IPv4 is tested. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_KNOCK_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_KNOCK_H

#include "agentd/networks/overlay/net.h"
#include "agentd/networks/reconcile/reconcile.h"

struct knock;

struct knock_options { /* pointers are borrowed for the call, except for loop and ctx */
    struct loop *loop;
    int host_ns;
    const struct tables *tables;
    const char *node_id;
    const struct net_listeners *listeners;
    const struct net_plan *const *plans;
    size_t plan_count;
    bool wireguard;
    void (*done)(void *ctx); /* called once, when knock_waiting() has become false */
    void *ctx;
};

/* Begins a test. It knocks for five seconds, also after its own result is known, because other
 * nodes may have begun later. Returns NULL if there is no other node. */
struct knock *knock_new(const struct knock_options *o);
/* These three accept NULL. */
void knock_free(struct knock *k);
bool knock_waiting(const struct knock *k);
void knock_report(const struct knock *k, struct differences *d);

#endif
