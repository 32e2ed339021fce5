/* Makes, sorts and formats a namespace's objects. */
#include "agentd/networks/reconcile/internal.h"

#include <linux/rtnetlink.h>
#include <stdio.h>
#include <string.h>

enum { KEY_BYTES = offsetof(struct object, out) };

static_assert(KEY_BYTES == 44 && sizeof(struct object) == 76, "compared as bytes: no padding");

struct object *objects_append(struct objects *s)
{
    ARRAY_RESERVE(s->items, s->count, s->capacity, 64);
    struct object *x = &s->items[s->count++];
    memset(x, 0, sizeof(*x));
    return x;
}

int object_compare(const void *a, const void *b)
{
    return memcmp(a, b, KEY_BYTES);
}

void objects_sort(struct objects *s)
{
    size_t kept = 0;
    bool sorted = true;

    for (size_t i = 1; sorted && i < s->count; i++)
        sorted = object_compare(&s->items[i - 1], &s->items[i]) < 0;
    if (sorted)
        return;
    qsort(s->items, s->count, sizeof(*s->items), object_compare);
    for (size_t i = 0; i < s->count; i++) {
        if (kept > 0 && object_compare(&s->items[kept - 1], &s->items[i]) == 0)
            kept--;
        s->items[kept++] = s->items[i];
    }
    s->count = kept;
}

/* ---- making ---- */

void objects_add_address(struct objects *s, int device, const struct ip *ip, uint8_t prefix)
{
    struct object *x = objects_append(s);

    x->kind = OBJECT_ADDRESS;
    x->family = ip->family;
    x->prefix = prefix;
    x->device = (uint32_t)device;
    memcpy(x->key, ip->bytes, sizeof(x->key));
}

void objects_add_neighbour(struct objects *s, int device, const struct ip *ip, const uint8_t mac[6])
{
    struct object *x = objects_append(s);

    x->kind = OBJECT_NEIGHBOUR;
    x->family = ip->family;
    x->device = (uint32_t)device;
    memcpy(x->key, ip->bytes, sizeof(x->key));
    memcpy(x->mac, mac, sizeof(x->mac));
}

void objects_add_fdb(struct objects *s, int device, const uint8_t mac[6], const struct ip *vtep)
{
    struct object *x = objects_append(s);

    x->kind = OBJECT_FDB;
    x->device = (uint32_t)device;
    memcpy(x->key, mac, 6);
    x->via_family = vtep->family;
    memcpy(x->via, vtep->bytes, sizeof(x->via));
}

void objects_add_route(struct objects *s, const struct route *r)
{
    struct object *x = objects_append(s);
    struct ip_net base = ip_net_base(&r->destination);

    x->kind = OBJECT_ROUTE;
    x->family = base.address.family;
    x->prefix = base.prefix;
    x->table = r->table != 0 ? r->table : RT_TABLE_MAIN;
    memcpy(x->key, base.address.bytes, sizeof(x->key));
    x->out = (uint32_t)r->device;
    x->type = r->local ? RTN_LOCAL : r->device != 0 ? RTN_UNICAST : RTN_UNREACHABLE;
    x->via_family = r->via.family;
    memcpy(x->via, r->via.bytes, sizeof(x->via));
    if (r->source.family == IP_V4)
        memcpy(x->source, r->source.bytes, sizeof(x->source));
}

void objects_add_rule(struct objects *s, const struct rule *r)
{
    struct object *x = objects_append(s);

    x->kind = OBJECT_RULE;
    x->family = r->source.family != 0 ? r->source.family : IP_V4;
    x->prefix = (uint8_t)ip_bits(&r->source);
    x->table = r->table;
    x->preference = r->preference;
    x->mark = r->mark;
    x->mark_mask = r->mark_mask;
    x->port = r->port;
    memcpy(x->key, r->source.bytes, sizeof(x->key));
}

/* ---- text ---- */

const char *object_kind_name(const struct object *x)
{
    static const char *const names[OBJECT_KINDS] = {
        [OBJECT_ADDRESS] = "address", [OBJECT_NEIGHBOUR] = "neighbour", [OBJECT_FDB] = "fdb",
        [OBJECT_ROUTE] = "route",     [OBJECT_RULE] = "rule",
    };

    return names[x->kind];
}

struct text { /* the parts of an object as text; "" = it has none */
    char key[IP_CHARS + 1], via[IP_CHARS + 1], device[24], mac[18];
};

static void device_format(uint32_t index, const struct links *links, char ret[24])
{
    const struct link *l = links_by_index(links, (int)index);

    if (l != NULL)
        (void)snprintf(ret, 24, "%s", l->name);
    else
        (void)snprintf(ret, 24, "device %u", index);
}

static void mac_format(const uint8_t m[6], char ret[18])
{
    (void)snprintf(ret, 18, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
}

static void route_format(const struct object *x, const struct text *t, char ret[OBJECT_TEXT_BYTES])
{
    char table[24] = "";

    if (x->table != RT_TABLE_MAIN)
        (void)snprintf(table, sizeof(table), " table %u", x->table);
    if (x->out == 0)
        (void)snprintf(ret, OBJECT_TEXT_BYTES, "unreachable %s/%u%s", t->key, x->prefix, table);
    else
        (void)snprintf(ret, OBJECT_TEXT_BYTES, "%s%s/%u%s%s dev %s%s",
                       x->type == RTN_LOCAL ? "local " : "", t->key, x->prefix,
                       x->via_family != 0 ? " via " : "", t->via, t->device, table);
}

static void rule_format(const struct object *x, const struct text *t, char ret[OBJECT_TEXT_BYTES])
{
    char condition[80], action[24] = "prohibit";

    if (x->port != 0)
        (void)snprintf(condition, sizeof(condition), "sport %u dport %u%s", x->port, x->port,
                       x->foreign ? " (other conditions)" : "");
    else if (x->mark_mask != 0)
        (void)snprintf(condition, sizeof(condition), "fwmark 0x%x/0x%x", x->mark, x->mark_mask);
    else
        (void)snprintf(condition, sizeof(condition), "from %s", t->key);
    if (x->table != 0)
        (void)snprintf(action, sizeof(action), "lookup %u", x->table);
    (void)snprintf(ret, OBJECT_TEXT_BYTES, "%s %s", condition, action);
}

const char *object_format(const struct object *x, const struct links *links,
                          char ret[OBJECT_TEXT_BYTES])
{
    struct ip key = { .family = x->family }, via = { .family = x->via_family };
    struct text t = { .key = "" };

    memcpy(key.bytes, x->key, sizeof(x->key));
    memcpy(via.bytes, x->via, sizeof(x->via));
    if (x->family != 0)
        (void)ip_format(&key, t.key);
    if (x->via_family != 0)
        (void)ip_format(&via, t.via);
    device_format(x->kind == OBJECT_ROUTE ? x->out : x->device, links, t.device);
    mac_format(x->kind == OBJECT_FDB ? x->key : x->mac, t.mac);
    if (x->kind == OBJECT_ADDRESS)
        (void)snprintf(ret, OBJECT_TEXT_BYTES, "%s/%u dev %s", t.key, x->prefix, t.device);
    else if (x->kind == OBJECT_NEIGHBOUR)
        (void)snprintf(ret, OBJECT_TEXT_BYTES, "%s lladdr %s dev %s", t.key, t.mac, t.device);
    else if (x->kind == OBJECT_FDB)
        (void)snprintf(ret, OBJECT_TEXT_BYTES, "%s dst %s dev %s", t.mac, t.via, t.device);
    else if (x->kind == OBJECT_ROUTE)
        route_format(x, &t, ret);
    else
        rule_format(x, &t, ret);
    return ret;
}
