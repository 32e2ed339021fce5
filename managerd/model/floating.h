/* Says which hosts can hold a floating address, and where each address belongs. Pure.
 * `has_routes` is visitors_have_routes(). Results point into the arena and the store. */
#ifndef SKEP_MANAGERD_MODEL_FLOATING_H
#define SKEP_MANAGERD_MODEL_FLOATING_H

#include "common/arena.h"
#include "common/ip.h"
#include "managerd/store/store.h"

#define FLOATING_HOOK_DIR "/etc/skep/floating-hooks"
#define FLOATING_LABEL "floating-address" /* a node's; the value "none" excludes it */
#define FLOATING_OUTCOME(name) SKEP__FLOATING_ATTEMPT__OUTCOME__##name

enum { FLOATING_ADDRESSES_MAX = 2, FLOATING_OWN_ADDRESSES_MAX = 32, FLOATING_TRIED_MAX = 16 };

/* Returns empty settings if the cluster has none. */
const Skep__FloatingSettings *floating_settings(const struct store *s);
/* Returns the cluster's record of the address, or NULL. */
const Skep__FloatingAddress *floating_find(const struct store *s, const char *address);
/* Returns what the node, which may be NULL, has said about the address, or NULL. */
const Skep__FloatingStatus *floating_status(const Skep__Node *node, const char *address);
bool floating_is_on(const Skep__Node *node, const char *address);
/* Tells whether the node's host has this address as its own. Its `further` addresses are known only
 * while the cluster has a floating one. */
bool floating_is_own(const Skep__Node *node, const struct ip *ip, bool further);
/* Returns such a node that is not down, or NULL. While there is one, no host gets the address. */
const Skep__Node *floating_owner(const struct store *s, const char *address);
/* Tells whether any node has said that it is on the address's link. */
bool floating_has_link(const struct store *s, const char *address);
/* Tells whether the arrival would move DNS records to an address that neither a hook nor a link is
 * known to deliver. It then waits for the tests of the holder's neighbours. */
bool floating_is_on_trial(const struct store *s, const Skep__FloatingAddress *f);
/* Tells whether a ready node is still checking the address. */
bool floating_lacks_reports(const struct store *s, const char *address);

bool floating_excludes(const Skep__Node *node);
/* Returns the node's entry in the list of tried hosts, or NULL. */
const Skep__FloatingAttempt *floating_attempt(const Skep__FloatingAddress *f, const char *node_id);
/* Says what that entry says, in words that continue the node's name. Returns NULL without one. */
const char *floating_attempt_text(const Skep__FloatingAddress *f, const char *node_id);
/* Tells whether the holder is on that list. It then keeps the address until a better host is found.
 */
bool floating_is_rejected(const Skep__FloatingAddress *f);
/* Takes the holder off that list, and also the nodes that were removed. */
void floating_forget_holder(struct arena *a, const struct store *s, Skep__FloatingAddress *f);
/* Returns NULL if the node can hold the address now. Otherwise it returns why not, in words that
 * continue the node's name. */
const char *floating_obstacle(struct arena *a, const struct store *s, const Skep__Node *node,
                              const char *address, bool has_routes);
/* Returns the node that can best take the address over from its holder, or NULL. `beside` is the id
 * of a node that holds another address, or "". A host that was tried is only a last resort. */
const Skep__Node *floating_successor(const struct store *s, const Skep__FloatingAddress *f,
                                     const char *beside, bool has_routes);
/* Tells whether the provider has yet to follow. Until then, former_node_id names the host to which
 * it last sent the visitors, even if that is down, removed, or the holder again. */
bool floating_awaits_hook(const struct store *s, const Skep__FloatingAddress *f);
/* Tells whether the node, which may be NULL, runs and has the address. */
bool floating_is_served_by(const Skep__Node *node, const char *address);
/* Returns a record for each address of the settings, as it shall be now: an address moves only if
 * its holder has an obstacle or is rejected. The caller may change the records, but not what they
 * point to. */
size_t floating_place(struct arena *a, const struct store *s, bool has_routes,
                      Skep__FloatingAddress ***ret);

#endif
