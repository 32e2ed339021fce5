/* Finds the bridges of the Docker engine on this host, and writes the rules that keep tasks out of
 * them. The engine's own rules cannot do that: Skep's accept in FORWARD comes before them, and they
 * only keep the engine's bridges apart from each other.
 *
 * Most bridges are known by their names, so a new one is closed from its first moment. Others got a
 * name from their operator, and only the engine can tell them from a bridge that is the host's way
 * to its LAN. Pure. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_BRIDGES_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_BRIDGES_H

#include "agentd/networks/linux/link.h"
#include "common/buf.h"

/* Returns a digest of the bridges whose names do not tell whether they are the engine's; 0 = there
 * are none. */
uint64_t bridges_unclear(const struct links *devices);
/* Appends the rules of a chain for packets from tasks. named: the devices that the engine calls its
 * bridges. */
int bridges_rules(const struct links *devices, char *const *named, size_t named_count,
                  struct buf *text) MUST_CHECK;
/* Returns a new text that matches a device as "iif" or "oif". It has the device's index if the name
 * has a meaning in nftables' syntax. */
char *bridges_match(const char *side, const struct link *l);

#endif
