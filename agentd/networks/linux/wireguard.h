/* Reads and programs WireGuard devices by generic netlink (linux/wireguard.h). Changes only what
 * differs: other peers keep their sessions. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_WIREGUARD_H
#define SKEP_AGENTD_NETWORKS_LINUX_WIREGUARD_H

#include "agentd/networks/linux/genl.h"
#include "common/ip.h"

enum { WG_KEY_BYTES = 32 }; /* X25519 */

struct wg_peer {
    uint8_t public_key[WG_KEY_BYTES];
    struct ip endpoint;
    uint16_t port;
    struct ip allowed; /* the only address behind the peer; family 0: none, or several */
};

struct wg_state {
    uint8_t private_key[WG_KEY_BYTES];
    uint16_t port;         /* port to listen on */
    struct wg_peer *peers; /* sorted by public key */
    size_t peer_count;
};

int wg_open(struct genl *g, int netns_fd, struct err *e) MUST_CHECK; /* as genl_open() */

void wg_deinit(struct wg_state *s);
/* Adds an empty peer. Call wg_sort() after the last one. */
struct wg_peer *wg_add_peer(struct wg_state *s);
void wg_sort(struct wg_state *s);

/* Reads a device. Returns -ERR_NOT_FOUND when it is missing. */
int wg_read(struct genl *g, const char *device, struct wg_state *ret, struct err *e) MUST_CHECK;
/* Changes a device from have (read by wg_read()) to want. With write false it changes nothing.
 * Returns how many things differed, or -ERR_*. */
int wg_program(struct genl *g, const char *device, const struct wg_state *have,
               const struct wg_state *want, bool write, struct err *e) MUST_CHECK;

/* Makes a device in the namespace of the rtnetlink socket, unless it exists. */
int wg_create(struct nl *rt, const char *device, uint32_t mtu, struct err *e) MUST_CHECK;

#endif
