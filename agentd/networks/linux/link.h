/* Lists, makes and changes network devices (rtnetlink RTM_*LINK; the attributes are those of
 * linux/if_link.h). Each link_put function adds one message to the batch of a socket; nl_commit()
 * sends the batch. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_LINK_H
#define SKEP_AGENTD_NETWORKS_LINUX_LINK_H

#include "agentd/networks/linux/nl.h"
#include "common/ip.h"

#define LINK_ALIAS "skep " /* IFLA_IFALIAS of Skep's devices, followed by a tag */

enum { LINK_NAME_BYTES = 16 /* IFNAMSIZ */, LINK_ALIAS_BYTES = 64, LINKS_MAX = 100000 };

struct link {
    int index;
    char name[LINK_NAME_BYTES], kind[LINK_NAME_BYTES];
    char alias[LINK_ALIAS_BYTES];
    uint32_t mtu;
    bool up, running;
    uint8_t mac[6];
    /* kind vxlan */
    uint32_t vni;
    uint16_t port;
    struct ip local;
    bool learning, df;
    uint16_t source_port; /* 0: from a range */
};

struct links { /* unsorted */
    struct link *items;
    size_t count, capacity;
};
void links_deinit(struct links *l);
/* Reads all devices of the socket's namespace. Replaces the old content. */
int links_load(struct links *l, struct nl *n, struct err *e) MUST_CHECK;
const struct link *links_by_name(const struct links *l, const char *name);
const struct link *links_by_index(const struct links *l, int index);
/* Finds the device whose alias is "skep <id>". */
const struct link *links_by_tag(const struct links *l, const char *id);
/* Reads one device of the namespace. Returns -ERR_NOT_FOUND when it is missing. */
int link_find(struct nl *n, const char *name, struct link *ret, struct err *e) MUST_CHECK;
/* Returns the tag in a device's alias; NULL = another program's device. */
const char *link_tag(const struct link *l);

struct link_veth {
    const char *name, *peer_name;
    int peer_ns; /* namespace of the peer */
    uint32_t mtu;
    const uint8_t *mac, *peer_mac; /* NULL = random */
};
void link_put_veth(struct nl *n, const struct link_veth *v, uint32_t tag);

struct link_vxlan {
    const char *name;
    int ns; /* the device's namespace; its packets use the socket's namespace */
    uint32_t vni, mtu;
    uint16_t port;
    bool same_port;  /* also sends from that port */
    struct ip local; /* source address; family 0 = by route */
    bool v6;         /* packets are sent over IPv6 */
    const uint8_t *mac;
};
void link_put_vxlan(struct nl *n, const struct link_vxlan *v, uint32_t tag);

struct link_change { /* changes to an existing device; zero values change nothing */
    int index;
    const char *tag; /* the alias becomes "skep <tag>" */
    uint32_t mtu;
    const uint8_t *mac;
    bool up;
};
void link_put_change(struct nl *n, const struct link_change *c, uint32_t tag);
void link_put_delete(struct nl *n, int index, uint32_t tag);

#endif
