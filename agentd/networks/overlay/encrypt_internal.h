/* Declares what encrypt.c (the set of encrypted networks, the nftables table) shares with the two
 * kinds of tunnel: encrypt_wg.c and encrypt_esp.c. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_ENCRYPT_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_ENCRYPT_INTERNAL_H

#include "agentd/networks/linux/wireguard.h"
#include "agentd/networks/linux/xfrm.h"
#include "agentd/networks/overlay/encrypt.h"
#include "agentd/networks/overlay/encrypt_keys.h"
#include "agentd/networks/reconcile/reconcile.h"
#include "common/id.h"

enum {
    ENCRYPT_SLOTS = 2,         /* WireGuard devices per network: even and odd epochs */
    ENCRYPT_DEVICE_BYTES = 16, /* IFNAMSIZ */
    ENCRYPT_PREFERENCE = 5200, /* of rules into tunnels; + 1: of rules that prohibit the rest */
    ENCRYPT_PROBLEM_BYTES = ERR_MESSAGE_BYTES_MAX,
};

/* Caches the nodes' public keys of one epoch, in order of node: X25519 takes a millisecond for
 * each. */
struct known_keys {
    struct encrypt_secret secret; /* network_id is not used; all zero: no keys yet */
    struct known_key {
        char node_id[ID_CHARS + 1];
        uint8_t public_key[WG_KEY_BYTES];
    } * items;
    size_t count;
};

struct wg_slot { /* a WireGuard device */
    bool used;   /* some epoch uses it; else it only holds its port */
    bool busy;   /* another program had its port at the last attempt */
    int device;  /* its index; 0 = none */
    struct wg_state wanted;
    struct known_keys known;
};

struct encrypted_network { /* an encrypted network of this host */
    char *id;
    uint32_t vni, mtu;
    uint16_t port;               /* of its VXLAN */
    const struct net_plan *plan; /* valid during encrypt_apply() only */
    struct xfrm_set esp;         /* wanted associations and policies */
    struct wg_slot slots[ENCRYPT_SLOTS];
    uint8_t send;             /* the slot whose device sends */
    struct reconcile routing; /* routes and rules into that device */
    bool done;                /* the kernel has the wanted state */
    bool here;                /* among the plans of this encrypt_apply() */
    uint8_t digest[32];       /* of the plan that the wanted state was made from */
    char problem[ENCRYPT_PROBLEM_BYTES];
};

struct encrypt {
    int host_ns;
    const struct encrypt_tunnel *tunnel; /* NULL: this kernel can do neither */
    char why_none[ENCRYPT_PROBLEM_BYTES];
    struct nl rt, xfrm;
    struct genl wg;
    struct nft *nft;
    struct static_table table;
    struct encrypted_network **items;
    size_t count;
    char instance[ENCRYPT_INSTANCE_BYTES]; /* see encrypt_esp.c */
    uint8_t marker[XFRM_KEY_BYTES];
    bool marked; /* the kernel holds the marker */
    bool ending; /* sweep() removes everything */
    bool swept;  /* leftovers of ended networks have been removed */
    const char *self;
};

static inline uint32_t encrypt_tag(const struct encrypted_network *s)
{
    return (uint32_t)ENCRYPT_TAG | s->vni;
}
/* Finds the network with a tag (ENCRYPT_TAG | VNI); NULL = none here. */
const struct encrypted_network *encrypt_by_tag(const struct encrypt *x, uint32_t tag);
/* Overwrites and frees the keys. */
void encrypt_forget_keys(struct known_keys *k);
/* Names the WireGuard device of a slot. */
void encrypt_device(uint32_t vni, unsigned slot, char ret[ENCRYPT_DEVICE_BYTES]);

/* A kind of tunnel for a network's VXLAN. */
struct encrypt_tunnel {
    const char *kind; /* as in NodeNetwork.encryption */
    /* Opens the kernel's interface, or says why this kernel has none. */
    int (*open)(struct encrypt *x, struct err *e);
    /* Fills the wanted state of a network from its plan. */
    int (*want)(struct encrypt *x, struct encrypted_network *s, struct err *e);
    /* Compares the wanted state with the kernel. */
    int (*check)(struct encrypt *x, struct encrypted_network *s, struct differences *d,
                 struct err *e);
    /* Removes what belongs to no network of x. */
    int (*sweep)(struct encrypt *x, struct err *e);
};
extern const struct encrypt_tunnel encrypt_wireguard, encrypt_esp;

#endif
