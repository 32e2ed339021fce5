#include "managerd/model/dns_names.h"

#include <string.h>

#include "common/hash.h"
#include "common/model/node.h"
#include "common/text.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/routes.h"
#include "managerd/model/visitors.h"

enum { TTL_S_DEFAULT = 60, TTL_S_MAX = 86400 };

static const char *value_of(Skep__KeyValue *const *list, size_t count, const char *key)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i]->key, key) == 0)
            return list[i]->value;
    }
    return NULL;
}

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

uint32_t dns_settings_ttl_s(const Skep__DnsSettings *d)
{
    const char *text = value_of(d->env, d->n_env, DNS_TTL_VARIABLE);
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
    const Skep__Annotations *an = object_annotations(&node->base);

    return an != NULL ? value_of(an->labels, an->n_labels, PUBLIC_ADDRESS_LABEL) : NULL;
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

struct targets {
    struct arena *arena;
    struct dns_target *items;
    size_t count;
};

/* Hosts behind one router share its address, which works while any of them does. */
static void add_target(struct targets *t, const struct ip *ip, enum target_health health)
{
    char text[IP_CHARS + 1];
    size_t i = 0;

    (void)ip_format(ip, text);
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
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        struct ip ips[PUBLIC_ADDRESSES_MAX];
        int count = label_of((const Skep__Node *)o) != NULL
                        ? dns_node_addresses((const Skep__Node *)o, ips)
                        : 0;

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
    struct targets t = { a, arena_array(a, room + 1, sizeof(*t.items)), 0 };
    struct ip ips[PUBLIC_ADDRESSES_MAX];
    bool has_routes = visitors_have_routes(s);

    *ret_targets = t.items;
    for (size_t i = 0; i < cluster->n_floating; i++) {
        const Skep__FloatingAddress *f = cluster->floating[i];

        if (ip_parse(f->address, ips, NULL) == 0 && !floats_behind_router(s, ips))
            add_target(&t, ips, f->arrived ? TARGET_HEALTHY : TARGET_UNSURE);
    }
    if (t.count > 0)
        return t.count;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__Node *node = (const Skep__Node *)o;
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

bool dns_name_is_pending(const struct store *s, const char *name)
{
    if (dns_settings_zone(dns_settings_of(s), name) == NULL || dns_settings_paused(s))
        return false;
    const Skep__DnsName *n = dns_name_find(s, name);

    return n == NULL || n->state == DNS_NAME_STATE(PENDING);
}

struct dns_verdict dns_name_judge(struct arena *a, const struct store *s, const char *name)
{
    const Skep__DnsName *n = dns_name_find(s, name);
    const char *addresses = NULL;

    if (dns_settings_of(s) == NULL)
        return (struct dns_verdict){ "", "", VERDICT_FINE };
    if (dns_settings_zone(dns_settings_of(s), name) == NULL)
        return (struct dns_verdict){ "outside",
                                     "the name is in none of the zones of 'ctl dns configure', so "
                                     "its records do not follow the hosts",
                                     VERDICT_ELSEWHERE };
    if (dns_settings_paused(s))
        return (struct dns_verdict){ "paused", "this restored cluster changes no records",
                                     VERDICT_FINE };
    if (dns_name_is_pending(s, name))
        return (struct dns_verdict){ "pending", "its records are being made", VERDICT_FINE };
    if (n->state == DNS_NAME_STATE(FAILED))
        return (struct dns_verdict){ "failed", n->detail, VERDICT_FAULT };
    if (n->state == DNS_NAME_STATE(FOREIGN))
        return (struct dns_verdict){
            "foreign",
            arena_printf(a,
                         "the cluster did not make its records for %s. If those are this cluster's "
                         "hosts, run 'ctl dns configure --take-over'; otherwise delete them",
                         n->detail),
            VERDICT_FAULT
        };
    for (size_t i = 0; i < n->n_published; i++)
        addresses = i > 0 ? arena_printf(a, "%s, %s", addresses, n->published[i]) : n->published[0];
    return (struct dns_verdict){ "kept", addresses != NULL ? addresses : "", VERDICT_FINE };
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

        if (n == NULL || n->state != DNS_NAME_STATE(KEPT))
            return false;
    }
    while (count > 0 && targets[count - 1].health != TARGET_HEALTHY)
        count--;
    return name_count > 0 && count > 0;
}
