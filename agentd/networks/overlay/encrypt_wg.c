/* Carries an encrypted network's VXLAN in WireGuard.
 *
 * Keys change by epochs. A network has two devices, skw<VNI>a for its even epochs and skw<VNI>b for
 * the odd ones: both receive, and one route says which of them sends. The next epoch's device is
 * there on every node before any node sends by it, so a rotation loses no packet. A device without
 * an epoch has no key and no peers. It holds its port for the next epoch, also while no agent runs.
 *
 *   VXLAN, UDP from port to port -> rule: the network's table -> its route: the device that sends
 *                                   rule: prohibited, where there is no route */
#include "agentd/networks/overlay/encrypt_internal.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/linux/link.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/names.h"

enum { WG_MTU_OVER_OVERLAY = 50 }; /* VXLAN's overhead: Ethernet, VXLAN, UDP, IPv4 */

#define DEVICE "skw" /* followed by the VNI in hexadecimal and the slot's letter */

void encrypt_device(uint32_t vni, unsigned slot, char ret[ENCRYPT_DEVICE_BYTES])
{
    (void)snprintf(ret, ENCRYPT_DEVICE_BYTES, DEVICE "%x%c", vni, 'a' + (int)slot);
}

static int open_wireguard(struct encrypt *x, struct err *e)
{
    return wg_open(&x->wg, x->host_ns, e);
}

/* ---- keys ---- */

/* Chooses the epoch that a device serves: among those of one parity the one that sends, else the
 * newest. */
static const Skep__NetworkKey *key_of_slot(const Skep__NetworkHead *head, unsigned slot)
{
    const Skep__NetworkKey *best = NULL;

    for (size_t i = 0; i < head->n_keys; i++) {
        const Skep__NetworkKey *k = head->keys[i];

        if (k->epoch % ENCRYPT_SLOTS != slot || (best != NULL && best->epoch > k->epoch))
            continue;
        if (best == NULL || best->epoch != head->key_epoch)
            best = k;
    }
    return best;
}

void encrypt_forget_keys(struct known_keys *k)
{
    explicit_bzero(&k->secret, sizeof(k->secret));
    free(k->items);
    *k = (struct known_keys){ 0 };
}

static int compare_node(const void *id, const void *key)
{
    return strcmp(id, ((const struct known_key *)key)->node_id);
}

/* Derives the peers' public keys that are not known yet: X25519 takes a millisecond each. */
static void know_keys(struct known_keys *k, const struct encrypt_secret *secret,
                      const struct net_plan *p)
{
    struct known_keys next = { .secret = *secret };

    if (k->secret.epoch != secret->epoch ||
        memcmp(k->secret.key, secret->key, sizeof(secret->key)) != 0)
        encrypt_forget_keys(k);
    next.items = xcalloc(p->peer_count + 1, sizeof(*next.items));
    for (; next.count < p->peer_count; next.count++) { /* sorted by node */
        const char *id = p->peers[next.count].node_id;
        const struct known_key *known =
            k->count > 0 ? bsearch(id, k->items, k->count, sizeof(*known), compare_node) : NULL;
        struct known_key *item = &next.items[next.count];
        struct encrypt_pair pair = { .private_key = { 0 } };

        if (known != NULL) {
            *item = *known;
            continue;
        }
        encrypt_wireguard_pair(secret, id, &pair);
        (void)snprintf(item->node_id, sizeof(item->node_id), "%s", id);
        memcpy(item->public_key, pair.public_key, sizeof(item->public_key));
        explicit_bzero(&pair, sizeof(pair));
    }
    encrypt_forget_keys(k);
    *k = next;
}

static void want_device(const struct encrypt *x, const struct encrypted_network *s, unsigned slot,
                        struct wg_slot *ret)
{
    const struct net_plan *p = s->plan;
    const Skep__NetworkKey *key = key_of_slot(p->head, slot);
    struct wg_state *w = &ret->wanted;
    struct encrypt_pair own;

    wg_deinit(w);
    w->port = (uint16_t)(p->head->encryption_port + slot);
    ret->used = key != NULL;
    if (key == NULL) {
        encrypt_forget_keys(&ret->known);
        return;
    }
    struct encrypt_secret secret = { .network_id = s->id, .epoch = key->epoch };
    memcpy(secret.key, key->key.data, sizeof(secret.key));
    encrypt_wireguard_pair(&secret, x->self, &own);

    memcpy(w->private_key, own.private_key, sizeof(w->private_key));
    explicit_bzero(&own, sizeof(own));
    know_keys(&ret->known, &secret, p);
    for (size_t i = 0; i < p->peer_count; i++) {
        struct wg_peer *peer = wg_add_peer(w);

        memcpy(peer->public_key, ret->known.items[i].public_key, sizeof(peer->public_key));
        peer->endpoint = peer->allowed = p->peers[i].vtep;
        peer->port = w->port;
    }
    explicit_bzero(&secret, sizeof(secret));
    wg_sort(w);
}

static int want_wireguard(struct encrypt *x, struct encrypted_network *s, struct err *e)
{
    (void)e; /* nothing here can fail */
    s->send = s->plan->head->key_epoch % ENCRYPT_SLOTS;
    for (unsigned slot = 0; slot < ENCRYPT_SLOTS; slot++)
        want_device(x, s, slot, &s->slots[slot]);
    return 0;
}

/* ---- devices ---- */

static int check_keys(struct encrypt *x, const char *name, const struct wg_state *want,
                      struct differences *d, struct err *e)
{
    struct wg_state have;
    int rc = wg_read(&x->wg, name, &have, e);

    if (rc == 0)
        rc = wg_program(&x->wg, name, &have, want, d->repair, e);
    if (rc > 0)
        differences_add(d, "wireguard", "differs: keys or peers", "%s", name);
    wg_deinit(&have);
    return MIN(rc, 0);
}

static int make_device(struct encrypt *x, const struct encrypted_network *s, const char *name,
                       struct wg_slot *w, struct err *e)
{
    const uint32_t mtu = s->mtu + WG_MTU_OVER_OVERLAY;
    char path[64];
    struct netns_setting loose = { .path = path, .value = "2" };
    struct differences unreported = { .repair = true };
    struct link device;
    int rc = wg_create(&x->rt, name, mtu, e); /* it may exist and only be down */

    if (rc == 0)
        rc = link_find(&x->rt, name, &device, e);
    if (rc == 0) /* first, or the device would open its former port or a random one */
        rc = check_keys(x, name, &w->wanted, &unreported, e);
    if (rc < 0)
        return rc;
    w->device = device.index;
    link_put_change(&x->rt, &(struct link_change){ .index = device.index, .up = true, .mtu = mtu },
                    0);
    rc = nl_commit_all(&x->rt, e, "set %s up", name);
    (void)snprintf(path, sizeof(path), "ipv4/conf/%s/rp_filter", name);
    return rc < 0 ? rc : netns_settings(x->host_ns, &loose, 1, true, NULL, e);
}

static int check_device(struct encrypt *x, struct encrypted_network *s, unsigned slot,
                        struct differences *d, struct err *e)
{
    struct wg_slot *w = &s->slots[slot];
    char name[ENCRYPT_DEVICE_BYTES];
    struct link found = { .index = 0 };

    encrypt_device(s->vni, slot, name);
    int rc = link_find(&x->rt, name, &found, e);

    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    w->device = found.index;
    if (w->busy && !d->repair) /* the caller reports encrypt_busy_port() */
        return 0;
    if (!found.up && !w->busy)
        differences_add(d, "wireguard", found.index == 0 ? "missing" : "differs: is down", "%s",
                        name);
    rc = d->repair && !found.up ? make_device(x, s, name, w, e) : 0;
    if (rc == 0 && w->device != 0)
        rc = check_keys(x, name, &w->wanted, d, e);
    w->busy = rc == -ERR_CONFLICT;
    if (!w->busy)
        return rc;
    return w->used ? encrypt_port_error(w->wanted.port, e) : 0;
}

/* ---- routing ---- */

/* Gives the devices an address. Packets out of a tunnel have a source address that is routed to
 * another device. The kernel's loose reverse-path filter accepts that, but not on a device without
 * any address (fib_validate_source). */
static const struct ip device_address = { IP_V4, { 169, 254, 63, 1 } };

static void want_routing(struct encrypted_network *s)
{
    struct objects *want = &s->routing.want;
    const struct ip_net anywhere = { .address = { .family = IP_V4 } };
    const uint32_t table = encrypt_tag(s);

    objects_add_rule(want, &(struct rule){ ENCRYPT_PREFERENCE, .port = s->port, .table = table });
    objects_add_rule(want, &(struct rule){ ENCRYPT_PREFERENCE + 1, .port = s->port });
    for (unsigned slot = 0; slot < ENCRYPT_SLOTS; slot++)
        if (s->slots[slot].used && s->slots[slot].device != 0)
            objects_add_address(want, s->slots[slot].device, &device_address, 32);
    if (s->slots[s->send].device != 0 && !s->slots[s->send].busy)
        objects_add_route(want,
                          &(struct route){ anywhere, s->slots[s->send].device, .table = table });
}

static bool is_of_network(void *ctx, const struct object *o)
{
    const struct encrypted_network *s = ctx;

    if (o->kind == OBJECT_RULE)
        return o->port == s->port;
    if (o->kind == OBJECT_ROUTE)
        return o->table == encrypt_tag(s);
    for (unsigned slot = 0; slot < ENCRYPT_SLOTS; slot++)
        if (s->slots[slot].device == (int)o->device)
            return true;
    return false;
}

static int check_routing(struct encrypt *x, struct encrypted_network *s, struct differences *d,
                         struct err *e)
{
    if (s->routing.nl == NULL)
        s->routing = (struct reconcile){
            .nl = &x->rt,
            .protocol = NAMES_PROTOCOL_ENCRYPT,
            .kinds = 1 << OBJECT_ADDRESS | 1 << OBJECT_ROUTE | 1 << OBJECT_RULE,
            .owns = is_of_network,
            .ctx = s,
        };
    want_routing(s);
    return reconcile_check(&s->routing, d, e);
}

/* ---- the whole ---- */

static int check_wireguard(struct encrypt *x, struct encrypted_network *s, struct differences *d,
                           struct err *e)
{
    int rc = 0, routed;

    for (unsigned slot = 0; slot < ENCRYPT_SLOTS; slot++) { /* each holds its port if it can */
        int device = check_device(x, s, slot, d, rc == 0 ? e : NULL);

        rc = rc == 0 ? device : rc;
    }
    /* Programs the routing even when a device failed: the rules keep packets from leaving in
     * clear. */
    routed = check_routing(x, s, d, rc == 0 ? e : NULL);
    return rc == 0 ? routed : rc;
}

/* Tells whether a device is a tunnel of a network that this host has no more. */
static bool is_left(const struct encrypt *x, const struct link *l)
{
    const size_t skip = strlen(DEVICE);
    char *end = NULL;

    if (strncmp(l->name, DEVICE, skip) != 0 || strcmp(l->kind, "wireguard") != 0)
        return false;
    /* strtoul() reads the slot's letter (a or b) as a last hexadecimal digit; >> 4 drops it. */
    unsigned long vni = strtoul(l->name + skip, &end, 16) >> 4;

    return end[0] == '\0' && encrypt_by_tag(x, (uint32_t)ENCRYPT_TAG | (uint32_t)vni) == NULL;
}

static bool is_of_no_network(void *ctx, const struct object *o)
{
    const struct encrypt *x = ctx;

    for (size_t i = 0; i < x->count; i++)
        if (is_of_network(x->items[i], o))
            return false;
    return true;
}

static int sweep_wireguard(struct encrypt *x, struct err *e)
{
    struct reconcile left = { .nl = &x->rt,
                              .protocol = NAMES_PROTOCOL_ENCRYPT,
                              .kinds = 1 << OBJECT_ROUTE | 1 << OBJECT_RULE,
                              .owns = is_of_no_network,
                              .ctx = x };
    struct links links = { 0 };
    int rc = links_load(&links, &x->rt, e);

    for (size_t i = 0; rc == 0 && i < links.count; i++)
        if (is_left(x, &links.items[i]))
            link_put_delete(&x->rt, links.items[i].index, 0);
    if (rc == 0)
        rc = nl_commit_all(&x->rt, e, "remove tunnels");
    if (rc == 0)
        rc = reconcile_apply(&left, e); /* no object is wanted, so it removes all */
    reconcile_deinit(&left);
    links_deinit(&links);
    return rc;
}

const struct encrypt_tunnel encrypt_wireguard = { .kind = "wireguard",
                                                  .open = open_wireguard,
                                                  .want = want_wireguard,
                                                  .check = check_wireguard,
                                                  .sweep = sweep_wireguard };
