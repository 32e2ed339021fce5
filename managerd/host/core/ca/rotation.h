/* Replaces the cluster's root CA without a moment at which two nodes do not trust each other. Pure.
 * swarmkit ca/reconciler.go, manager/controlapi/ca_rotation.go.
 *
 *                            before   during           after
 *   certificates are by      old      new              new
 *   nodes trust              old      old and new      new
 *   join tokens pin          old      old              new: they are fresh ones
 *
 * With its certificates the new root hands out itself as the old one has signed it, so that who
 * knows only the old root can verify them. "During" lasts until every node has said that it has a
 * certificate of the new root; one that is down or does not renew holds it up until it is removed.
 * Rotating again meanwhile begins anew from the old root, which everybody trusts still.
 *
 * Connections follow: who gets another certificate goes on over a new connection, and when a root
 * is no longer trusted the rest of those that it vouched for are cut (common/rpc/rpc.h).
 *
 * A certificate of the old root is worth nothing afterwards, not even for getting a new one:
 * whoever stole the old key could make it for any node. So a host whose disk predates the rotation
 * has to join again.
 *
 * DEVIATION from SwarmKit, which marks nodes in the store to make them renew: here a node says with
 * every heartbeat what its certificate stands on, and hears whether that will do. */
#ifndef SKEP_MANAGERD_HOST_CORE_CA_ROTATION_H
#define SKEP_MANAGERD_HOST_CORE_CA_ROTATION_H

#include "managerd/model/core.h"

enum {
    CA_WAITING_MAX = 8,
    /* The daemons of a host look at their common certificate every second, and their connections do
     * every 2.5 s. */
    CA_SETTLE_MS = 5000,
};

/* The CA material for issuing certificates. Owned copies: the root may rotate while one is being
 * signed. */
struct ca_issuer {
    char *chain_pem; /* for x509_ca_new() */
    char *key_pem;   /* "": only external CAs have the key */
    char *trust_pem; /* the roots that a certificate's recipient shall trust */
};
/* next: NULL unless a rotation is under way. */
void ca_issuer_init(struct ca_issuer *i, const Skep__RootCa *root, const Skep__RootCa *next);
void ca_issuer_deinit(struct ca_issuer *i);

/* Is this what a node shall stand on now? True also while there is no cluster. */
bool ca_roots_wanted(const Skep__Cluster *cluster, const Skep__CertificateRoots *held);
/* Does the store have to hear what a node says of itself? */
bool ca_roots_news(const struct store *s, const char *node_id, const Skep__CertificateRoots *held);
/* Adds it to tx, if that is news. */
void ca_roots_fill(const struct store *s, const char *node_id, const Skep__CertificateRoots *held,
                   struct store_tx *tx);

struct ca_progress {
    const char *digest; /* of the newest root; in the store. NULL: no cluster */
    bool rotating;
    uint32_t certificates; /* nodes that have one of the newest root */
    uint32_t trusts;       /* nodes that trust nothing else */
    /* Whom all this waits for. Once the rotation is over nobody waits for nodes that are down. */
    const Skep__Node *waiting[CA_WAITING_MAX];
    uint32_t waiting_count; /* may be more than are listed */
};
/* O(nodes). */
struct ca_progress ca_progress(const struct store *s);

/* The leader core that ends a rotation. */
struct ca_rotation;
struct ca_rotation *ca_rotation_new(void);
void ca_rotation_free(struct ca_rotation *r);
extern const struct core_ops ca_rotation_ops;

#endif
