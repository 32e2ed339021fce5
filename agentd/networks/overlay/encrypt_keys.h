/* Derives the keys of encrypted networks. Managers make one secret per network and epoch and send
 * it only to nodes that have a task in the network. All keys are derived from it, so nodes need not
 * exchange any: WireGuard key pairs of every node, and one ESP key and SPI per direction between
 * two nodes. HKDF-SHA256 (RFC 5869), X25519 (RFC 7748). */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_ENCRYPT_KEYS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_ENCRYPT_KEYS_H

#include <stdint.h>

#include "agentd/networks/linux/wireguard.h"
#include "agentd/networks/linux/xfrm.h"
#include "common/ip.h"

enum {
    ENCRYPT_SECRET_BYTES = 32,
    ENCRYPT_SPI_MIN = 0x1000,
};

struct encrypt_secret { /* of one network and epoch */
    const char *network_id;
    uint32_t epoch;
    uint8_t key[ENCRYPT_SECRET_BYTES];
};

struct encrypt_pair {
    uint8_t private_key[WG_KEY_BYTES], public_key[WG_KEY_BYTES];
};

/* Derives a node's WireGuard key pair. */
void encrypt_wireguard_pair(const struct encrypt_secret *s, const char *node_id,
                            struct encrypt_pair *ret);

struct encrypt_end {
    struct ip vtep;
    const char *instance; /* NodeNetwork.encryption_instance */
};
/* Derives key and SPI for ESP packets from one node to another. */
void encrypt_esp_key(const struct encrypt_secret *s, const struct encrypt_end *from,
                     const struct encrypt_end *to, struct xfrm_key *ret);

#endif
