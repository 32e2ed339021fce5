#include "managerd/model/dns_names.h"

#include <string.h>

#include "common/hash.h"
#include "common/model/labels.h"
#include "common/model/node.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/floating.h"
#include "managerd/model/routes.h"
#include "managerd/model/visitors.h"
#include "managerd/store/each.h"

enum { TTL_S_DEFAULT = 60, TTL_S_MAX = 86400, ALIASES_MAX = 8, WANTED_SHOWN = 4 };

/* ---- the settings ---- */

const Skep__DnsSettings *dns_settings_of(const struct store *s)
{
    return store_cluster(s) != NULL ? store_cluster(s)->dns : NULL;
}

bool dns_settings_paused(const struct store *s)
{
    const Skep__DnsSettings *d = dns_settings_of(s);

    return d != NULL && (d->generation != store_cluster(s)->generation || backup_is_rehearsal(s));
}

const char *dns_settings_zone(const Skep__DnsSettings *d, const char *name)
{
    for (const char *rest = name; d != NULL;) {
        for (size_t i = 0; i < d->n_zones; i++) {
            if (strcmp(d->zones[i], rest) == 0)
                return d->zones[i];
        }
        if ((rest = strchr(rest, '.')) == NULL)
            break;
        rest++;
    }
    return NULL;
}

const char *dns_settings_variable(const Skep__DnsSettings *d, const char *key)
{
    return pairs_get(d->env, d->n_env, key, NULL);
}

uint32_t dns_settings_ttl_s(const Skep__DnsSettings *d)
{
    const char *text = dns_settings_variable(d, DNS_TTL_VARIABLE);
    uint64_t ttl_s = TTL_S_DEFAULT;

    if (text != NULL && text_parse_u64(text, &ttl_s, NULL) < 0)
        return 0;
    return ttl_s <= TTL_S_MAX ? (uint32_t)ttl_s : 0;
}

/* ---- addresses ---- */

bool address_is_public(const struct ip *ip)
{
    static const char *const others[] = { "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16",
                                          "100.64.0.0/10", "fc00::/7" };
    struct ip_net net;

    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (ip_net_parse(others[i], &net, NULL) == 0 && ip_net_has(&net, ip))
            return false;
    }
    return !ip_is_loopback(ip) && !ip_is_link_local(ip) && !ip_is_any(ip);
}

static const char *label_of(const Skep__Node *node)
{
    return labels_get(object_annotations(&node->base), PUBLIC_ADDRESS_LABEL, NULL);
}

int dns_node_addresses(const Skep__Node *node, struct ip ret_ips[PUBLIC_ADDRESSES_MAX])
{
    const char *rest = label_of(node);
    int count = 0;

    if (rest == NULL)
        return node->status != NULL && ip_parse(node->status->address, ret_ips, NULL) == 0 &&
               address_is_public(ret_ips);
    if (strcmp(rest, "none") == 0)
        return 0;
    do {
        char text[IP_CHARS + 1] = "";
        size_t size = strcspn(rest, ",");

        if (size > IP_CHARS || count == PUBLIC_ADDRESSES_MAX)
            return -ERR_INVALID;
        memcpy(text, rest, size);
        if (ip_parse(text, &ret_ips[count++], NULL) < 0)
            return -ERR_INVALID;
        rest += size;
    } while (*rest++ == ',');
    return count;
}

int dns_node_check(const struct store *s, const Skep__Node *next, struct err *e)
{
    const Skep__Node *stored = store_node(s, next->id);
    const char *before = stored != NULL ? label_of(stored) : NULL;
    struct ip ips[PUBLIC_ADDRESSES_MAX];

    /* An older label must not block a drain. */
    if (dns_settings_of(s) == NULL || dns_node_addresses(next, ips) >= 0 ||
        (before != NULL && strcmp(before, label_of(next)) == 0))
        return 0;
    return err_set(e, ERR_INVALID, "the label " PUBLIC_ADDRESS_LABEL " takes " PUBLIC_ADDRESS_RULE);
}

/* A drained host leaves the records as a precaution, but still passes visitors on. */
static bool node_answers(const Skep__Node *node)
{
    return !node_is_down(node) && visitors_fault(node, true) == NULL;
}

static bool has_address(const struct store *s, const char *address, bool must_answer)
{
    const Skep__Cluster *cluster = store_cluster(s);
    struct ip ip, ips[PUBLIC_ADDRESSES_MAX];

    if (ip_parse(address, &ip, NULL) < 0)
        return false;
    for (size_t i = 0; i < cluster->n_floating; i++) {
        if (ip_parse(cluster->floating[i]->address, ips, NULL) == 0 && ip_equal(ips, &ip))
            return true;
    }
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (must_answer && !node_answers(node))
            continue;
        if (node->status != NULL && strcmp(node->status->address, address) == 0)
            return true;
        for (int i = dns_node_addresses(node, ips); i > 0; i--) {
            if (ip_equal(&ips[i - 1], &ip))
                return true;
        }
    }
    return false;
}

bool dns_address_is_of_cluster(const struct store *s, const char *address)
{
    return has_address(s, address, false);
}

static bool is_v6(const char *address)
{
    return strchr(address, ':') != NULL;
}

struct targets {
    struct arena *arena;
    struct dns_target *items;
    size_t count;
    bool floats[2]; /* for IPv4 and IPv6: no other address of that family is added */
};

/* Hosts behind one router share its address, which works while any of them does. */
static void add_target(struct targets *t, const struct ip *ip, enum target_health health)
{
    char text[IP_CHARS + 1];
    size_t i = 0;

    if (t->floats[is_v6(ip_format(ip, text))])
        return;
    while (i < t->count && strcmp(t->items[i].address, text) != 0)
        i++;
    if (i == t->count)
        t->items[t->count++] = (struct dns_target){ arena_strdup(t->arena, text), health };
    t->items[i].health = MAX(t->items[i].health, health);
}

static enum target_health health_of(const Skep__Node *node, bool has_routes)
{
    if (visitors_obstacle(node, has_routes) == NULL)
        return TARGET_HEALTHY;
    bool awaited = !node_is_ready(node) && !node_is_down(node) && !node_is_drained(node) &&
                   !node_is_shutting_down(node);

    return awaited ? TARGET_UNSURE : TARGET_LOST;
}

/* A private floating address may lie behind a router, whose address the nodes' labels then name. */
static bool floats_behind_router(const struct store *s, const struct ip *floating)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        struct ip ips[PUBLIC_ADDRESSES_MAX];
        int count = label_of(node) != NULL ? dns_node_addresses(node, ips) : 0;

        if (count > 0 && address_is_public(&ips[0]))
            return !address_is_public(floating);
    }
    return false;
}

size_t dns_targets(struct arena *a, const struct store *s, const char *lost_id,
                   struct dns_target **ret_targets)
{
    const Skep__Cluster *cluster = store_cluster(s);
    size_t room =
        PUBLIC_ADDRESSES_MAX * store_count(s, SKEP__KIND__KIND_NODE) + cluster->n_floating;
    struct targets t = { .arena = a, .items = arena_array(a, room + 1, sizeof(*t.items)) };
    struct ip ips[PUBLIC_ADDRESSES_MAX];
    bool has_routes = visitors_have_routes(s);

    *ret_targets = t.items;
    for (size_t i = 0; i < cluster->n_floating; i++) {
        const Skep__FloatingAddress *f = cluster->floating[i];

        if (ip_parse(f->address, ips, NULL) == 0 && !floats_behind_router(s, ips) &&
            !floating_is_on_trial(s, f))
            add_target(&t, ips, f->arrived ? TARGET_HEALTHY : TARGET_UNSURE);
    }
    if (t.count > 0 && t.count == cluster->n_floating)
        return t.count;
    for (size_t i = 0; i < t.count; i++)
        t.floats[is_v6(t.items[i].address)] = true;
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        int count = dns_node_addresses(node, ips);

        for (int i = 0; i < count; i++)
            add_target(&t, &ips[i],
                       strcmp(node->id, lost_id) == 0 ? TARGET_LOST : health_of(node, has_routes));
    }
    return t.count;
}

/* ---- names ---- */

struct id dns_name_id(const char *name)
{
    struct prng prng;

    prng_init(&prng, hash_str(name, SKEP__KIND__KIND_DNS_NAME));
    return id_from_prng(&prng);
}

const Skep__DnsName *dns_name_find(const struct store *s, const char *name)
{
    const struct id id = dns_name_id(name);
    const Skep__DnsName *n = (const Skep__DnsName *)store_get(s, SKEP__KIND__KIND_DNS_NAME, id.s);

    return n != NULL && strcmp(n->name, name) == 0 ? n : NULL;
}

bool dns_name_is_proxied(const Skep__DnsName *n)
{
    return n != NULL && n->traits != NULL && n->traits->proxied;
}

bool dns_name_is_remnant(const Skep__DnsName *n)
{
    return dns_name_is_proxied(n) && n->n_addresses == 0 && n->state == DNS_NAME_STATE(PENDING);
}

bool dns_name_is_pending(const struct store *s, const char *name)
{
    if (dns_settings_zone(dns_settings_of(s), name) == NULL || dns_settings_paused(s))
        return false;
    const Skep__DnsName *n = dns_name_find(s, name);

    return n == NULL || n->state == DNS_NAME_STATE(PENDING);
}

const Skep__DnsName *dns_name_resolve(const struct store *s, const Skep__DnsName *n)
{
    for (int i = 0; i < ALIASES_MAX && n->state == DNS_NAME_STATE(FOREIGN); i++) {
        const Skep__DnsName *target = dns_name_find(s, n->detail);

        if (target == NULL || dns_name_is_remnant(target))
            break;
        n = target;
    }
    return n;
}

/* ---- verdicts ---- */

static const char *append(struct arena *a, const char *list, const char *item)
{
    return list != NULL ? arena_printf(a, "%s, %s", list, item) : item;
}

struct dns_facts dns_facts_of(struct arena *a, const struct store *s)
{
    struct dns_facts f = { .arena = a, .store = s };
    size_t count = 0;

    if (dns_settings_of(s) == NULL)
        return f;
    f.target_count = dns_targets(a, s, "", &f.targets);
    for (size_t i = 0; i < store_cluster(s)->n_floating; i++)
        f.awaits_trial |= floating_is_on_trial(s, store_cluster(s)->floating[i]);
    for (size_t i = 0; i < f.target_count; i++) {
        if (f.targets[i].health != TARGET_LOST && count++ < WANTED_SHOWN)
            f.wanted = append(a, f.wanted, f.targets[i].address);
    }
    if (count > WANTED_SHOWN)
        f.wanted = arena_printf(a, "%s and others", f.wanted);
    return f;
}

static bool is_lost(const struct dns_facts *f, const char *address)
{
    for (size_t i = 0; i < f->target_count; i++) {
        if (strcmp(f->targets[i].address, address) == 0)
            return f->targets[i].health == TARGET_LOST;
    }
    return true;
}

/* Visitors do not need every healthy host: a name has few records, and a returning host waits. */
static bool is_behind(const struct dns_facts *f, const Skep__DnsName *n)
{
    bool has_family[2] = { false, false };

    for (size_t i = 0; i < n->n_published; i++) {
        if (is_lost(f, n->published[i]))
            return true;
        has_family[is_v6(n->published[i])] = true;
    }
    for (size_t i = 0; i < f->target_count; i++) {
        const char *address = f->targets[i].address;

        if (f->targets[i].health == TARGET_HEALTHY &&
            (!has_family[is_v6(address)] ||
             (text_list_has(n->addresses, n->n_addresses, address) &&
              !text_list_has(n->published, n->n_published, address))))
            return true;
    }
    return n->n_published == 0;
}

/* The detail names the cluster's hosts only if no record points elsewhere. */
static const char *foreign_advice(const struct dns_facts *f, const Skep__DnsName *n)
{
    const char *first = arena_printf(f->arena, "%.*s", (int)strcspn(n->detail, ","), n->detail);
    const char *advice = "Delete them; the leader looks again every minute";
    struct ip ip;

    if (dns_address_is_of_cluster(f->store, first))
        advice = "They point at its hosts, so 'ctl dns configure --take-over' adopts them";
    else if (ip_parse(first, &ip, NULL) == 0)
        advice = "Delete them, or if a host has such an address, name it in that host's "
                 "label " PUBLIC_ADDRESS_LABEL "; the leader looks again every minute";
    return arena_printf(
        f->arena, "the cluster did not make its records for %s, and leaves the name alone. %s",
        n->detail, advice);
}

static struct dns_verdict judge_state(const struct dns_facts *f, const Skep__DnsName *n)
{
    const char *addresses = NULL;

    if (n->state == DNS_NAME_STATE(FAILED) && n->detail[0] != '\0')
        return (struct dns_verdict){ DNS_STATUS_FAILED, n->detail, VERDICT_FAULT };
    if (n->state == DNS_NAME_STATE(FOREIGN) && !n->take_over)
        return (struct dns_verdict){ DNS_STATUS_FOREIGN, foreign_advice(f, n), VERDICT_FAULT };
    if (f->wanted == NULL)
        return (struct dns_verdict){ DNS_STATUS_FAILED,
                                     "no healthy host has a public address; name one with 'ctl "
                                     "node update --label-add " PUBLIC_ADDRESS_LABEL
                                     "=ADDRESS NODE'",
                                     VERDICT_FAULT };
    if (n->take_over || is_behind(f, n))
        return (struct dns_verdict){
            DNS_STATUS_PENDING,
            arena_printf(f->arena, "the leader is about to point it at %s%s", f->wanted,
                         n->take_over ? ", unless it has records of other machines" : ""),
            VERDICT_FAULT
        };
    if (f->awaits_trial) /* scripts take `kept` to mean that the records have moved */
        return (struct dns_verdict){ DNS_STATUS_PENDING,
                                     "it points at the hosts until the floating address answers",
                                     VERDICT_FINE };
    for (size_t i = 0; i < n->n_published; i++)
        addresses = append(f->arena, addresses, n->published[i]);
    return (struct dns_verdict){ DNS_STATUS_KEPT, addresses, VERDICT_FINE };
}

static struct dns_verdict judge_records(const struct dns_facts *f, const Skep__DnsName *n)
{
    struct dns_verdict v = judge_state(f, n);
    const char *dead = NULL;

    for (size_t i = 0; i < n->n_published; i++) {
        if (is_lost(f, n->published[i]) && !has_address(f->store, n->published[i], true))
            dead = append(f->arena, dead, n->published[i]);
    }
    if (dead == NULL)
        return v;
    v.detail = arena_printf(f->arena, "%s. Visitors are still sent to %s, where no host answers",
                            v.detail, dead);
    v.kind = VERDICT_DEAD;
    return v;
}

struct dns_verdict dns_name_judge(const struct dns_facts *f, const char *name)
{
    static const Skep__DnsName unseen = SKEP__DNS_NAME__INIT;
    const struct store *s = f->store;

    if (dns_settings_of(s) == NULL)
        return (struct dns_verdict){ DNS_STATUS_NONE, "", VERDICT_FINE };
    if (dns_settings_zone(dns_settings_of(s), name) == NULL)
        return (struct dns_verdict){ DNS_STATUS_OUTSIDE,
                                     "the name is in none of the zones of 'ctl dns configure', so "
                                     "its records do not follow the hosts",
                                     VERDICT_ELSEWHERE };
    if (dns_settings_paused(s))
        return (struct dns_verdict){ DNS_STATUS_PAUSED, "this restored cluster changes no records",
                                     VERDICT_FINE };
    const Skep__DnsName *n = dns_name_find(s, name);
    const Skep__DnsName *target = n != NULL ? dns_name_resolve(s, n) : &unseen;
    struct dns_verdict v = judge_records(f, target);

    if (n != NULL && target != n && v.kind != VERDICT_FINE)
        v.detail = arena_printf(f->arena, "it is an alias of %s: %s", target->name, v.detail);
    return v;
}

bool dns_names_follow(const struct store *s, const Skep__Node *lost)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct routed_name *names;
    struct dns_target *targets;

    if (dns_settings_of(s) == NULL || dns_settings_paused(s))
        return false;
    size_t name_count = routes_names(&a, s, &names), count = dns_targets(&a, s, lost->id, &targets);

    for (size_t i = 0; i < name_count; i++) {
        const Skep__DnsName *n = dns_name_find(s, names[i].name);

        if (n == NULL || dns_name_resolve(s, n)->state != DNS_NAME_STATE(KEPT))
            return false;
    }
    while (count > 0 && targets[count - 1].health != TARGET_HEALTHY)
        count--;
    return name_count > 0 && count > 0;
}

uint32_t dns_names_ttl_s(const struct store *s)
{
    uint32_t ttl_s = dns_settings_ttl_s(dns_settings_of(s));

    EACH_OBJECT (Skep__DnsName, n, s, SKEP__KIND__KIND_DNS_NAME) {
        if (n->n_published > 0 && n->traits != NULL && !n->traits->proxied)
            ttl_s = MAX(ttl_s, n->traits->ttl_seconds);
    }
    return ttl_s;
}
