/* Reads the host's addresses, and adds, removes and announces floating ones. These carry a tag in
 * the kernel, so a restarted agent knows them, and no other address is ever touched. Loop thread.
 */
#ifndef SKEP_AGENTD_ENTRANCE_ADDRESSES_H
#define SKEP_AGENTD_ENTRANCE_ADDRESSES_H

#include "agentd/networks/linux/nl.h"
#include "common/ip.h"

enum { ADDRESSES_MAX = 256, DEVICE_LOOPBACK = 1 };

struct host_address {
    struct ip_net net; /* with the prefix of its link */
    int device;
    bool floats;
};

/* Leaves out the addresses that no visitor uses: local and temporary ones. */
struct addresses {
    struct host_address items[ADDRESSES_MAX]; /* in the kernel's order */
    size_t count;
    struct ip_net of_engine[ADDRESSES_MAX]; /* those of its bridges */
    size_t engine_count;
};

struct gateway {
    int device;        /* 0: the family has no default route */
    struct ip address; /* may be none */
};

int addresses_load(struct nl *n, struct addresses *ret, struct err *e) MUST_CHECK;
struct gateway addresses_gateway(struct nl *n, uint8_t family);
/* Fails if the device is down or has no carrier. */
int addresses_check_device(struct nl *n, int device, struct err *e) MUST_CHECK;
int addresses_add(struct nl *n, const struct ip *ip, int device, struct err *e) MUST_CHECK;
int addresses_remove(struct nl *n, const struct ip *ip, int device, struct err *e) MUST_CHECK;
/* Tells the device's link, by ARP or NDP, that the address is here. A device without Ethernet
 * addresses needs no announcement. It may open *fd, which begins as -1 and which the caller closes.
 */
int addresses_announce(struct nl *n, int *fd, const struct ip *ip, int device,
                       struct err *e) MUST_CHECK;
/* Renews the lease of handover_defer() by a packet on the loopback device, because a transaction
 * would make the agent compare all its nftables tables. It may open *fd likewise. */
void addresses_renew(int *fd, const struct ip *ip);

#endif
