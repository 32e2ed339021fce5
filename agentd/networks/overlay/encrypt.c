#include "agentd/networks/overlay/encrypt_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/log.h"
#include "common/model/encryption.h"
#include "common/tls/crypto.h"

#define TABLE "skep-encrypt"
enum { ENCRYPT_TEXT_MAX = 256 << 10 };

/* ---- life ---- */

static void open_tunnel(struct encrypt *x)
{
    struct err first = { 0 }, second = { 0 };

    if (encrypt_wireguard.open(x, &first) == 0)
        x->tunnel = &encrypt_wireguard;
    else if (encrypt_esp.open(x, &second) == 0)
        x->tunnel = &encrypt_esp;
    else
        (void)snprintf(x->why_none, sizeof(x->why_none),
                       "this host cannot encrypt networks: %.80s; %.80s", first.message,
                       second.message);
}

struct encrypt *encrypt_new(int host_ns, struct err *e)
{
    struct encrypt *x = xcalloc(1, sizeof(*x));

    x->host_ns = host_ns;
    x->rt = x->xfrm = x->wg.nl = (struct nl)NL_CLOSED;
    x->nft = nft_open(host_ns, e);
    if (x->nft == NULL || nl_open(&x->rt, NETLINK_ROUTE, host_ns, e) < 0) {
        encrypt_free(x, true);
        return NULL;
    }
    open_tunnel(x);
    static_table_init(&x->table, x->nft, TABLE);
    return x;
}

static void encrypted_free(struct encrypted_network *s)
{
    for (unsigned slot = 0; slot < ENCRYPT_SLOTS; slot++) {
        wg_deinit(&s->slots[slot].wanted);
        encrypt_forget_keys(&s->slots[slot].known);
    }
    xfrm_deinit(&s->esp);
    reconcile_deinit(&s->routing);
    free(s->id);
    free(s);
}

void encrypt_free(struct encrypt *x, bool keep)
{
    struct err e = { 0 };

    if (x == NULL)
        return;
    for (size_t i = 0; i < x->count; i++)
        encrypted_free(x->items[i]);
    x->count = 0;
    free(x->items);
    x->items = NULL;
    x->ending = true;
    if (!keep && x->tunnel != NULL && x->tunnel->sweep(x, &e) < 0)
        log_warn("net.encrypt", "error=\"%s\" left=yes", e.message);
    if (!keep && x->nft != NULL)
        static_table_remove(&x->table);
    static_table_deinit(&x->table);
    if (x->nft != NULL)
        nft_close(x->nft);
    nl_close(&x->rt);
    nl_close(&x->xfrm);
    genl_close(&x->wg);
    free(x);
}

const char *encrypt_instance(const struct encrypt *x)
{
    return x != NULL ? x->instance : "";
}

const char *encrypt_kind(const struct encrypt *x)
{
    return x != NULL && x->tunnel != NULL ? x->tunnel->kind : "";
}

/* ---- which networks ---- */

static struct encrypted_network *encrypted_find(const struct encrypt *x, const char *id)
{
    for (size_t i = 0; i < x->count; i++)
        if (strcmp(x->items[i]->id, id) == 0)
            return x->items[i];
    return NULL;
}

const struct encrypted_network *encrypt_by_tag(const struct encrypt *x, uint32_t tag)
{
    for (size_t i = 0; i < x->count; i++)
        if (encrypt_tag(x->items[i]) == tag)
            return x->items[i];
    return NULL;
}

/* Finds or adds a network. When its VNI or port changes, all of it is programmed again. */
static struct encrypted_network *encrypted_get(struct encrypt *x, const struct net_plan *p)
{
    struct encrypted_network *s = encrypted_find(x, p->id);

    if (s == NULL) {
        s = xcalloc(1, sizeof(*s));
        s->id = xstrdup(p->id);
        x->items = xrealloc_array(x->items, x->count + 1, sizeof(struct encrypted_network *));
        x->items[x->count++] = s;
    }
    if (s->vni != p->vni || s->port != p->vxlan_port) {
        x->swept = x->swept && s->vni == 0;
        s->done = false;
    }
    s->vni = p->vni;
    s->port = p->vxlan_port;
    return s;
}

/* Hashes everything that the wanted state is made from: deriving keys again is expensive. */
static void plan_digest(const struct encrypt *x, const struct net_plan *p, uint8_t ret[32])
{
    struct sha256 *h = sha256_new();
    const uint32_t numbers[] = { p->mtu, p->vxlan_port, p->vni, p->head->key_epoch,
                                 p->head->encryption_port };

    sha256_add(h, numbers, sizeof(numbers));
    sha256_add(h, &p->self_vtep, sizeof(p->self_vtep));
    sha256_add(h, x->instance, sizeof(x->instance));
    for (size_t i = 0; i < p->peer_count; i++) {
        sha256_add(h, p->peers[i].node_id, strlen(p->peers[i].node_id) + 1);
        sha256_add(h, &p->peers[i].vtep, sizeof(struct ip));
        sha256_add(h, p->peers[i].encryption_instance, strlen(p->peers[i].encryption_instance) + 1);
    }
    for (size_t i = 0; i < p->head->n_keys; i++) {
        sha256_add(h, &p->head->keys[i]->epoch, 4);
        sha256_add(h, p->head->keys[i]->key.data, p->head->keys[i]->key.len);
    }
    sha256_finish(h, ret);
}

/* ---- the table ---- */

/* Adds a rule of one network to each of two chains: what does not go through its tunnel is dropped.
 */
static int add_rules(const struct encrypt *x, const struct encrypted_network *s,
                     struct buf chains[2])
{
    char match[96], to[32], a[ENCRYPT_DEVICE_BYTES], b[ENCRYPT_DEVICE_BYTES];
    CLEANUP_FREE char *leave = NULL, *arrive = NULL;

    (void)snprintf(match, sizeof(match), "udp sport %u-%u udp dport %u", s->port,
                   MIN(s->port + 1U, 65535U), s->port);
    (void)snprintf(to, sizeof(to), "udp dport %u", s->port); /* VXLAN accepts any source port */
    encrypt_device(s->vni, 0, a);
    encrypt_device(s->vni, 1, b);
    if (x->tunnel == &encrypt_wireguard) {
        leave = xasprintf("%s oifname != { \"%s\", \"%s\" } drop\n", match, a, b);
        arrive = xasprintf("%s iifname != { \"%s\", \"%s\" } drop\n", to, a, b);
    } else if (x->tunnel == &encrypt_esp) {
        leave = xasprintf("%s rt ipsec missing drop\n", match);
        arrive = xasprintf("%s meta ipsec missing drop\n", to);
    } else {
        leave = xasprintf("%s drop\n", match);
        arrive = xasprintf("%s drop\n", to);
    }
    int rc = buf_append_str(&chains[0], leave);

    return rc == 0 ? buf_append_str(&chains[1], arrive) : rc;
}

/* Makes the host drop packets that an encrypted network would send or receive outside its
 * tunnel. */
static int drop_clear(struct encrypt *x, struct err *e)
{
    struct buf chains[2] = { BUF_INIT(ENCRYPT_TEXT_MAX), BUF_INIT(ENCRYPT_TEXT_MAX) };
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < x->count; i++)
        rc = add_rules(x, x->items[i], chains);
    if (rc == 0) {
        CLEANUP_FREE char *text =
            xasprintf("chain leave { type filter hook postrouting priority filter;\n%s}\n"
                      "chain arrive { type filter hook input priority filter - 10;\n%s}\n",
                      buf_str(&chains[0]), buf_str(&chains[1]));

        rc = static_table_apply(&x->table, text, e);
    } else {
        rc = err_set(e, ERR_TOO_BIG, "more than %zu encrypted networks", x->count - 1);
    }
    for (size_t i = 0; i < ARRAY_LEN(chains); i++)
        buf_deinit(&chains[i]);
    return rc;
}

/* ---- programming ---- */

static int check_plan(const struct encrypt *x, const struct net_plan *p, struct err *e)
{
    if (x->tunnel == NULL)
        return err_set(e, ERR_UNSUPPORTED, "%s", x->why_none);
    if (p->self_vtep.family != IP_V4)
        return err_set(e, ERR_UNAVAILABLE, "encrypted networks need an IPv4 data path address");
    if (p->head->n_keys == 0 || p->head->encryption_port == 0)
        return err_set(e, ERR_UNAVAILABLE, "the managers have sent no keys yet");
    for (size_t i = 0; i < p->head->n_keys; i++)
        if (p->head->keys[i]->key.len != ENCRYPT_SECRET_BYTES)
            return err_set(e, ERR_PROTO, "a key of %zu bytes", p->head->keys[i]->key.len);
    for (size_t i = 0; i < p->peer_count; i++)
        if (p->peers[i].vtep.family != IP_V4)
            return err_set(e, ERR_UNSUPPORTED,
                           "encrypted networks need IPv4 data paths; node %s "
                           "has none",
                           p->peers[i].node_id);
    return 0;
}

static int secure(struct encrypt *x, struct encrypted_network *s, struct err *e)
{
    struct differences d = { .repair = true };
    int rc = check_plan(x, s->plan, e);

    s->mtu = s->plan->mtu;
    if (rc == 0)
        rc = x->tunnel->want(x, s, e);
    return rc == 0 ? x->tunnel->check(x, s, &d, e) : rc;
}

static void take_plan(struct encrypt *x, const struct net_plan *p)
{
    struct encrypted_network *s = encrypted_get(x, p);
    uint8_t digest[32];

    s->here = true;
    s->plan = p;
    plan_digest(x, p, digest);
    if (memcmp(digest, s->digest, sizeof(digest)) != 0) {
        memcpy(s->digest, digest, sizeof(digest));
        s->done = false;
    }
}

/* Forgets networks that left: their VXLAN devices are gone already. */
static void drop_absent(struct encrypt *x)
{
    size_t kept = 0;

    for (size_t i = 0; i < x->count; i++) {
        if (x->items[i]->here) {
            x->items[kept++] = x->items[i];
            continue;
        }
        encrypted_free(x->items[i]);
        x->swept = false;
    }
    x->count = kept;
}

/* Removes what an earlier agent process, or a network that left, made. The nftables table goes when
 * no encrypted network is left; it may come from an earlier process, so it is deleted by name. */
static void clean(struct encrypt *x)
{
    struct err e = { 0 };

    x->swept = x->tunnel == NULL || x->tunnel->sweep(x, &e) == 0;
    if (!x->swept)
        log_warn("net.encrypt", "error=\"%s\" next=retry", e.message);
    if (x->count == 0) {
        static_table_remove(&x->table);
        static_table_deinit(&x->table);
    }
}

static void set_problem(struct encrypted_network *s, int rc, const struct err *e)
{
    if (rc < 0 && strcmp(s->problem, e->message) != 0)
        log_warn("net.encrypt", "network=%s error=\"%s\" next=retry", s->id, e->message);
    (void)snprintf(s->problem, sizeof(s->problem), "%s", rc < 0 ? err_message(e, rc) : "");
    s->done = rc >= 0;
}

static void secure_all(struct encrypt *x)
{
    struct err table = { 0 };
    int closed = drop_clear(x, &table); /* before any tunnel changes */

    for (size_t i = 0; i < x->count; i++) {
        struct encrypted_network *s = x->items[i];
        struct err e = { 0 };

        if (closed < 0)
            set_problem(s, closed, &table);
        else if (!s->done && s->plan != NULL)
            set_problem(s, secure(x, s, &e), &e);
        s->plan = NULL;
    }
}

void encrypt_apply(struct encrypt *x, const struct net_plan *const *plans, size_t count,
                   bool complete, const char *self_node_id)
{
    if (x == NULL)
        return;
    x->self = self_node_id;
    for (size_t i = 0; i < x->count; i++)
        x->items[i]->here = false;
    for (size_t i = 0; i < count; i++)
        if (plans[i]->encrypted && plans[i]->vni != 0)
            take_plan(x, plans[i]);
    if (complete)
        drop_absent(x);
    if (complete && !x->swept) /* first, because a new network may have the ports of an ended one */
        clean(x);
    if (x->count > 0)
        secure_all(x);
}

const char *encrypt_problem(const struct encrypt *x, const char *network_id)
{
    const struct encrypted_network *s = x != NULL ? encrypted_find(x, network_id) : NULL;

    if (s == NULL)
        return "its encryption is not set up yet";
    return s->done ? "" : s->problem;
}

uint16_t encrypt_busy_port(const struct encrypt *x, const char *network_id)
{
    const struct encrypted_network *s = x != NULL ? encrypted_find(x, network_id) : NULL;

    for (unsigned slot = 0; s != NULL && slot < ENCRYPT_SLOTS; slot++)
        if (s->slots[slot].busy)
            return s->slots[slot].wanted.port;
    return 0;
}

int encrypt_port_error(uint16_t port, struct err *e)
{
    return err_set(e, ERR_CONFLICT,
                   "port %u/udp is in use on this host; free it, or run " ENCRYPTION_MOVE_COMMAND,
                   port);
}

static void check_network(struct encrypt *x, struct encrypted_network *s, struct differences *d)
{
    struct err e = { 0 };
    int rc = x->tunnel->check(x, s, d, &e);

    if (rc == 0)
        return;
    differences_add(d, x->tunnel->kind, err_message(&e, rc), "VNI %" PRIu32, s->vni);
    set_problem(s, rc, &e);
    s->digest[0] ^= 1; /* the next encrypt_apply() programs it again */
}

int encrypt_check(struct encrypt *x, struct differences *d, struct err *e)
{
    const char *host = d->network_id;
    int rc = x != NULL ? static_table_check(&x->table, d, e) : 0;

    for (size_t i = 0; rc == 0 && x != NULL && i < x->count; i++) {
        d->network_id = x->items[i]->id;
        if (x->items[i]->done)
            check_network(x, x->items[i], d);
    }
    d->network_id = host;
    return rc;
}
