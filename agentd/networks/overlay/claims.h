/* Claims published ports on the host by binding sockets, so that Skep takes no port from another
 * program and no other program takes one from Skep.
 *
 * A port for all addresses may meet a program that has it on single addresses only, such as a stub
 * resolver on 127.0.0.53. Then the port is shared: it is claimed on each of the host's addresses
 * that is free. It stays shared while it is published, so that the other program can restart.
 *
 * Claims use a quarter of the process' descriptors at most. Further ports are checked once, but not
 * held. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_CLAIMS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_CLAIMS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/id.h"

/* Stands for an IPv6 address of the host, on which no port can be published. */
#define CLAIM_IPV6 UINT32_MAX

struct claim { /* a published port of this host */
    uint8_t protocol;
    uint16_t port;
    uint32_t host; /* address of the host in host byte order, 0 = all */

    /* The owner's data. */
    struct id service;
    uint32_t router;
    uint16_t link_port;
    bool mesh_local; /* source=local: external balancers ask for its health */
    int local_tasks; /* on this node, and take new connections */

    int fd;      /* holds the port; -1: not held */
    int error;   /* errno of the last attempt */
    bool taken;  /* an attempt succeeded */
    bool shared; /* the claims on single addresses stand for it */
};

struct claim_list { /* in order of claim_compare() */
    struct claim *items;
    size_t count;
};

struct claims { /* zero-initialise */
    struct claim_list ports;
    struct claim_list addresses; /* the shared ports, on each address of the host */
    size_t held;
};

/* Orders by protocol, port and host address. */
int claim_compare(const void *a, const void *b);
/* Finds the first claim of this port; list->count when there is none. */
size_t claims_find(const struct claim_list *list, uint8_t protocol, uint16_t port);

/* Replaces the ports and takes over the memory of wanted. Ports that stay keep their sockets. */
void claims_set(struct claims *c, struct claim_list wanted);
void claims_deinit(struct claims *c);
/* Tries every port that is not taken yet, and follows the addresses of the host (namespace ns). */
void claims_bind(struct claims *c, int ns);
/* Tells whether a claim has failed in a way that clients notice. A shared port is expected to be in
 * use on a loopback address. */
bool claim_failed(const struct claims *c, const struct claim *x);

#endif
