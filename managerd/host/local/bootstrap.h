/* Makes a host the first manager of a cluster: its certificate and its node object. Used by swarm
 * init, --force-new-cluster and restore. Runs on the loop thread, or in a program with one thread.
 */
#ifndef SKEP_MANAGERD_HOST_LOCAL_BOOTSTRAP_H
#define SKEP_MANAGERD_HOST_LOCAL_BOOTSTRAP_H

#include "common/id.h"
#include "common/identity/identity.h"
#include "common/tls/tls.h"
#include "managerd/host/core/ca/rotation.h"
#include "managerd/store/store.h"

/* What the certificate is made from. */
struct bootstrap {
    const char *state_dir;
    const char *advertise; /* host:port */
    const struct ca_issuer *ca;
    const Skep__ClusterSpec *spec; /* its external CAs sign if ca has no key; that blocks */
    int64_t now_ns, life_ns;
    struct id node, cluster;
};
/* Issues a manager's certificate and saves it as this host's identity. */
int bootstrap_save_identity(const struct bootstrap *o, struct err *e) MUST_CHECK;
/* Issues a certificate to a manager whose own has expired or was lost. Node, CA and lifetime come
 * from its Raft data, which managerd must not use meanwhile. unlock_key: NULL without autolock. */
int bootstrap_renew_identity(const struct bootstrap *o, const uint8_t *unlock_key,
                             struct err *e) MUST_CHECK;
/* These are its two steps. The first fills an empty store and sets o's node and cluster. The second
 * takes the CA from the store, and the lifetime too if o has none. */
int bootstrap_load_store(struct bootstrap *o, const uint8_t *unlock_key, struct store *store,
                         struct err *e) MUST_CHECK;
int bootstrap_renew_from(const struct store *s, const struct bootstrap *o,
                         struct err *e) MUST_CHECK;
/* Adds the node object of a first manager. */
void bootstrap_add_node(const struct tls_identity *id, Skep__NodeAvailability availability,
                        bool has_agent, struct store_tx *tx);

#endif
