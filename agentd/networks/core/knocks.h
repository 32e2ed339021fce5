/* Decides which of this host's UDP ports a firewall closes, from the knocks that arrive during a
 * network check. agentd/networks/overlay/knock.h carries them. Pure.
 *
 * A knock comes from a source port to which this host has sent nothing, so a stateful firewall
 * cannot take it for an answer. Nodes knock in rounds, and each knock lists all ports on which its
 * sender knocks. A port is closed if it was listed in several rounds and no knock arrived there.
 * A node that does not knock, such as an older agent, therefore causes no finding.
 *
 *   "skep", four zero bytes, the round (1 byte), the ports (2 bytes each, high byte first)
 *
 * VXLAN and WireGuard discard such a packet, because its first byte is invalid for both. */
#ifndef SKEP_AGENTD_NETWORKS_CORE_KNOCKS_H
#define SKEP_AGENTD_NETWORKS_CORE_KNOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    KNOCKS_MAGIC = 0x736b6570, /* "skep" */
    KNOCKS_HEAD_BYTES = 9,
    KNOCKS_PORTS_MAX = 256, /* further ports are not tested */
    KNOCKS_BYTES_MAX = KNOCKS_HEAD_BYTES + 2 * KNOCKS_PORTS_MAX,
    KNOCKS_ROUNDS_MIN = 4, /* that list a port before it counts as closed */
    KNOCKS_NEIGHBOURS = 4, /* on each side: see knocks_are_neighbours() */
};

struct knocks_ports { /* on which this host knocks, and expects knocks */
    uint16_t items[KNOCKS_PORTS_MAX];
    size_t count;
};

struct knocks_heard { /* from one node; zero-initialise. The arrays follow struct knocks_ports. */
    bool any;
    uint8_t round;
    uint8_t listed[KNOCKS_PORTS_MAX]; /* in so many rounds */
    bool arrived[KNOCKS_PORTS_MAX];
};

/* Tells whether two of count nodes, given by their places in the order of ids, test each other. The
 * order is a ring, and only near nodes do, so a node's work does not grow with the cluster. */
bool knocks_are_neighbours(size_t a, size_t b, size_t count);
/* Returns the place of a port, or ports->count if it is not among them. */
size_t knocks_find(const struct knocks_ports *ports, uint16_t port);
/* Writes a knock and returns its size. */
size_t knocks_write(const struct knocks_ports *ports, uint8_t round, uint8_t ret[KNOCKS_BYTES_MAX]);
/* Notes a packet that arrived at a port; 0 stands for none of this host's. Ignores what is no
 * knock. */
void knocks_hear(struct knocks_heard *h, const struct knocks_ports *own, uint16_t port,
                 const uint8_t *mem, size_t size);
/* Tells whether the node has been heard on every port that both use. */
bool knocks_complete(const struct knocks_heard *h, const struct knocks_ports *own);
/* Tells whether the port at this place is closed to the node. */
bool knocks_closed(const struct knocks_heard *h, size_t place);

#endif
