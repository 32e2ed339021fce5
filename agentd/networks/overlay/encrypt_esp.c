/* Carries an encrypted network's VXLAN in ESP, transport mode: one security association (SA) per
 * epoch of keys and direction between two nodes, and for each peer and source port a policy that
 * names the SA to send by. */
#include "agentd/networks/overlay/encrypt_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

#include "agentd/networks/linux/pairs.h"
#include "common/random.h"
#include "common/text.h"

/* ---- instance ---- */

/* Makes keys depend on an instance, a random number per host. Sequence numbers live in the kernel's
 * associations. When those are lost (reboot, flush) and made again with the same keys, they would
 * start from 0: peers would drop all packets as replayed, and a cipher's nonces could repeat. So
 * every node tells the managers its instance, they tell its peers, and the keys of a direction are
 * derived from both ends' instances.
 *
 * The instance is stored in the kernel as an unused association, the marker, which is lost together
 * with the others. For the same reason, associations of a network or peer that left stay as long as
 * their keys may be used again. */

enum { MARKER_SPI = 0x00000ffe, INSTANCE_RANDOM_BYTES = 12 };

static struct xfrm_sa marker(void)
{
    struct xfrm_sa sa = { .esp = { .spi = MARKER_SPI } };

    sa.from = ip_from_v4((const uint8_t[]){ 127, 0, 0, 1 });
    sa.to = ip_from_v4((const uint8_t[]){ 127, 0, 0, 2 });
    return sa;
}

static void instance_set(struct encrypt *x, const uint8_t key[XFRM_KEY_BYTES])
{
    memcpy(x->marker, key, sizeof(x->marker));
    text_format_hex(x->instance, key, INSTANCE_RANDOM_BYTES);
}

enum instance_step {
    INSTANCE_LEARN, /* reads it from the kernel, or chooses one */
    INSTANCE_MARK,  /* stores it in the kernel */
    INSTANCE_RENEW, /* chooses another one and stores it */
};

static int instance(struct encrypt *x, enum instance_step step, struct err *e)
{
    const struct xfrm_scope scope = { .tag = ENCRYPT_TAG };
    struct xfrm_set have, want = { 0 };
    uint8_t fresh[XFRM_KEY_BYTES];
    int rc = xfrm_read(&x->xfrm, &scope, &have, e);

    if (rc == 0 && have.sa_count == 1 && step != INSTANCE_RENEW) {
        instance_set(x, have.sas[0].esp.key);
        x->marked = true;
    } else if (rc == 0) {
        if (x->instance[0] == '\0' || x->marked || step == INSTANCE_RENEW) {
            random_bytes(fresh, sizeof(fresh));
            instance_set(x, fresh);
        }
        struct xfrm_sa *sa = xfrm_add_sa(&want);

        *sa = marker();
        memcpy(sa->esp.key, x->marker, sizeof(sa->esp.key));
        if (step != INSTANCE_LEARN)
            rc = xfrm_program(&x->xfrm, ENCRYPT_TAG, &have, &want, true, e);
        x->marked = step != INSTANCE_LEARN && rc >= 0;
    }
    xfrm_deinit(&have);
    xfrm_deinit(&want);
    return rc < 0 ? rc : 0;
}

static int open_esp(struct encrypt *x, struct err *e)
{
    int rc = nl_open(&x->xfrm, NETLINK_XFRM, x->host_ns, e);

    if (rc == 0)
        rc = xfrm_probe(&x->xfrm, e);
    if (rc == 0)
        rc = instance(x, INSTANCE_LEARN, e);
    if (rc < 0)
        nl_close(&x->xfrm);
    return rc;
}

/* ---- wanted ---- */

static void add_direction(struct encrypted_network *s, const struct encrypt_secret *secret,
                          const struct encrypt_end *from, const struct encrypt_end *to)
{
    struct xfrm_sa sa = { .from = from->vtep, .to = to->vtep };

    encrypt_esp_key(secret, from, to, &sa.esp);
    *xfrm_add_sa(&s->esp) = sa;
}

/* Adds the associations and the policy for a peer. Leaves out peers without an instance: they have
 * no ESP, or the managers do not know it yet. */
static void add_peer(const struct encrypt *x, struct encrypted_network *s,
                     const struct plan_peer *peer)
{
    const struct net_plan *p = s->plan;
    const struct encrypt_end self = { p->self_vtep, x->instance };
    const struct encrypt_end other = { peer->vtep, peer->encryption_instance };
    struct xfrm_key sending = { 0 };

    if (other.instance[0] == '\0')
        return;
    for (size_t i = 0; i < p->head->n_keys; i++) {
        const Skep__NetworkKey *k = p->head->keys[i];
        struct encrypt_secret secret = { .network_id = p->id, .epoch = k->epoch };

        memcpy(secret.key, k->key.data, sizeof(secret.key));
        add_direction(s, &secret, &other, &self);
        add_direction(s, &secret, &self, &other);
        if (k->epoch == p->head->key_epoch)
            sending = s->esp.sas[s->esp.sa_count - 1].esp;
    }
    *xfrm_add_policy(&s->esp) = (struct xfrm_policy){
        .from = p->self_vtep, .to = peer->vtep, .port = s->port, .spi = sending.spi
    };
}

/* Repeats each policy for VXLAN's second source port, which Linux 7 uses. Older kernels get none,
 * because an agent of 0.5.0 would take them for duplicates and remove the first ones. Should such a
 * kernel use that port, drop_clear() still stops the packets. */
static void cover_next_port(struct xfrm_set *set)
{
    struct utsname kernel;

    if (uname(&kernel) == 0 && strtol(kernel.release, NULL, 10) < 7)
        return;
    for (size_t i = 0, count = set->policy_count; i < count; i++) {
        struct xfrm_policy twin = set->policies[i];

        twin.from_next = true;
        *xfrm_add_policy(set) = twin;
    }
}

static int want_esp(struct encrypt *x, struct encrypted_network *s, struct err *e)
{
    int rc = instance(x, INSTANCE_MARK, e);

    xfrm_deinit(&s->esp);
    xfrm_add_policy(&s->esp)->port = s->port; /* blocks packets that no other policy takes */
    for (size_t i = 0; rc == 0 && i < s->plan->peer_count; i++)
        add_peer(x, s, &s->plan->peers[i]);
    cover_next_port(&s->esp);
    xfrm_sort(&s->esp);
    return rc;
}

/* Tells whether the kernel has lost associations that were programmed. */
static bool is_lost(const struct encrypted_network *s, const struct xfrm_set *have)
{
    return s->done && !pairs_have_all((struct pairs)PAIRS(have->sas, have->sa_count, s->esp.sas,
                                                          s->esp.sa_count, xfrm_compare_sas));
}

static int check_esp(struct encrypt *x, struct encrypted_network *s, struct differences *d,
                     struct err *e)
{
    const struct xfrm_scope scope = { .tag = encrypt_tag(s), .port = s->port };
    struct xfrm_set have;
    int rc = xfrm_read(&x->xfrm, &scope, &have, e);

    if (rc == 0 && d->repair && is_lost(s, &have)) {
        rc = instance(x, INSTANCE_RENEW, e);
        /* The new instance changes every network's digest, so the next encrypt_apply() programs all
         * networks again. */
        rc = rc < 0 ? rc : 1;
    } else if (rc == 0) {
        rc = xfrm_program(&x->xfrm, scope.tag, &have, &s->esp, d->repair, e);
    }
    xfrm_deinit(&have);
    if (rc > 0)
        differences_add(d, "esp", "differs: associations or policies", "VNI %" PRIu32, s->vni);
    return MIN(rc, 0);
}

static bool is_kept(void *ctx, uint32_t tag, uint16_t port)
{
    const struct encrypt *x = ctx;

    if (tag == ENCRYPT_TAG)
        return !x->ending;
    if (tag != 0)
        return encrypt_by_tag(x, tag) != NULL;
    for (size_t i = 0; i < x->count; i++)
        if (x->items[i]->port == port)
            return true;
    return false;
}

static int sweep_esp(struct encrypt *x, struct err *e)
{
    const struct xfrm_broom broom = {
        .tag_base = ENCRYPT_TAG, .all = x->ending, .keep = is_kept, .ctx = x
    };

    return xfrm_sweep(&x->xfrm, &broom, e);
}

const struct encrypt_tunnel encrypt_esp = {
    .kind = "esp", .open = open_esp, .want = want_esp, .check = check_esp, .sweep = sweep_esp
};
