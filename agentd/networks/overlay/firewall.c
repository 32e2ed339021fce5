#include "agentd/networks/overlay/firewall_internal.h"

#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/names.h"
#include "common/json_member.h"
#include "common/model/engine_text.h"
#include "common/text_match.h"

#define OUR_TABLES "skep"
#define ENGINE_BRIDGE "docker0"

enum { DEPTH_MAX = 16 };

enum verdict { GOES_ON, PASSES, DROPS, RETURNS };

/* ---- one rule ---- */

/* Returns the packet's value for an expression; NULL when it is unknown. */
static const char *value_of(const json_t *left, const struct firewall_packet *p)
{
    const char *meta = json_member_text(json_object_get(left, "meta"), "key");
    const char *ct = json_member_text(json_object_get(left, "ct"), "key");

    if (strcmp(meta, "iifname") == 0 || strcmp(meta, "iif") == 0)
        return p->in;
    if (strcmp(meta, "oifname") == 0 || strcmp(meta, "oif") == 0)
        return p->out;
    if (strcmp(meta, "nfproto") == 0)
        return p->v6 ? "ipv6" : "ipv4";
    if (strcmp(ct, "state") == 0)
        return "new";
    return strcmp(ct, "status") == 0 ? (p->dnat ? "dnat" : "") : NULL;
}

/* Tells whether the right side of a match (a value, "eth*", or a list or set of these) contains the
 * value. */
static bool contains(const json_t *right, const char *value)
{
    const json_t *set = json_object_get(right, "set"), *item;
    const char *text = json_string_value(right);
    size_t i, size;

    if (text != NULL) {
        size = strlen(text);
        return size > 0 && text[size - 1] == '*' ? strncmp(text, value, size - 1) == 0
                                                 : strcmp(text, value) == 0;
    }
    json_array_foreach(set != NULL ? set : right, i, item)
    {
        if (contains(item, value))
            return true;
    }
    return false;
}

static bool matches(const json_t *match, const struct firewall_packet *p)
{
    const char *value = value_of(json_object_get(match, "left"), p),
               *op = json_member_text(match, "op");

    return value != NULL &&
           contains(json_object_get(match, "right"), value) == (strcmp(op, "!=") != 0);
}

/* Tells whether a match names the routers' links. A drop with such a match is the operator's
 * decision. */
static bool names_links(const json_t *match)
{
    return strncmp(json_member_text(match, "right"), NAMES_HOST_LINK, strlen(NAMES_HOST_LINK)) ==
               0 &&
           strcmp(json_member_text(match, "op"), "!=") != 0;
}

struct walk {
    const json_t *objects;
    const struct firewall_packet *packet;
    int depth;
};

static enum verdict walk_chain(struct walk *w, const char *chain);

static enum verdict follow(struct walk *w, const char *name, const json_t *value, bool meant)
{
    if (strcmp(name, "drop") == 0 || strcmp(name, "reject") == 0)
        return meant ? PASSES : DROPS;
    if (strcmp(name, "accept") == 0 || strcmp(name, "queue") == 0)
        return PASSES;
    if (strcmp(name, "return") == 0)
        return RETURNS;
    if (strcmp(name, "jump") != 0 && strcmp(name, "goto") != 0)
        return GOES_ON;
    enum verdict v = walk_chain(w, json_member_text(value, "target"));
    if (v == RETURNS)
        v = GOES_ON;
    return v == GOES_ON && strcmp(name, "goto") == 0 ? RETURNS : v;
}

/* Follows a verdict map, such as `ct state vmap { established : accept, new : jump x }`. */
static enum verdict look_up(struct walk *w, const json_t *map)
{
    const char *value = value_of(json_object_get(map, "key"), w->packet), *name;
    const json_t *pair;
    json_t *verdict;
    size_t i;

    json_array_foreach(json_object_get(json_object_get(map, "data"), "set"), i, pair)
    {
        if (value == NULL || !contains(json_array_get(pair, 0), value))
            continue;
        json_object_foreach(json_array_get(pair, 1), name, verdict)
        {
            return follow(w, name, verdict, false);
        }
    }
    return GOES_ON;
}

static enum verdict walk_rule(struct walk *w, const json_t *rule)
{
    static const char *const neutral[] = { "counter", "log", "mangle", "notrack", "flow" };
    const json_t *part;
    json_t *value;
    const char *name;
    bool meant = false;
    enum verdict v;
    size_t i;

    json_array_foreach(json_object_get(rule, "expr"), i, part)
    {
        json_object_foreach((json_t *)part, name, value)
        {
            if (TEXT_IS_IN(name, neutral))
                continue;
            if (strcmp(name, "match") == 0) {
                if (!matches(value, w->packet))
                    return GOES_ON;
                meant |= names_links(value);
                continue;
            }
            v = strcmp(name, "vmap") == 0 ? look_up(w, value) : follow(w, name, value, meant);
            return v;
        }
    }
    return GOES_ON;
}

/* ---- chains ---- */

static enum verdict walk_chain(struct walk *w, const char *chain)
{
    enum verdict v = GOES_ON;
    const json_t *item;
    size_t i;

    if (w->depth == DEPTH_MAX)
        return PASSES;
    w->depth++;
    json_array_foreach(w->objects, i, item)
    {
        const json_t *rule = json_object_get(item, "rule");

        if (v == GOES_ON && rule != NULL && strcmp(json_member_text(rule, "chain"), chain) == 0)
            v = walk_rule(w, rule);
    }
    w->depth--;
    return v;
}

bool firewall_nft_drops(const json_t *objects, const char *chain, const struct firewall_packet *p)
{
    struct walk w = { objects, p, 0 };
    enum verdict v = walk_chain(&w, chain);
    const json_t *item;
    size_t i;

    json_array_foreach(objects, i, item)
    {
        const json_t *c = json_object_get(item, "chain");

        if ((v == GOES_ON || v == RETURNS) && strcmp(json_member_text(c, "name"), chain) == 0)
            v = strcmp(json_member_text(c, "policy"), "drop") == 0 ? DROPS : PASSES;
    }
    return v == DROPS;
}

/* ---- all of them ---- */

struct looking {
    struct nft *nft;
    const struct firewall_packet *packets; /* none of them may be dropped */
    size_t packet_count;
    char *ret;
};

/* Chooses how to add rules to a chain. They come behind the operator's own rules, unless one of
 * those would keep the packets from them. */
static const char *verb_for(const json_t *objects, const char *chain, const struct looking *l)
{
    for (size_t i = 0; i < l->packet_count; i++) {
        struct walk w = { objects, &l->packets[i], 0 };

        if (walk_chain(&w, chain) != GOES_ON && firewall_nft_drops(objects, chain, w.packet))
            return "insert";
    }
    return "add";
}

/* Gives all rules of the manual's forward chain, because tasks without an overlay network use the
 * engine's bridges. */
static void say(struct looking *l, const json_t *chain, const char *verb)
{
    const char *table = json_member_text(chain, "table");

    if (strcmp(table, "firewalld") == 0)
        (void)snprintf(l->ret, FIREWALL_TEXT_BYTES,
                       "firewalld drops what overlay networks forward: firewall-cmd --permanent "
                       "--zone=trusted --add-interface=" NAMES_HOST_LINK
                       "+ && firewall-cmd --reload");
    else
        (void)snprintf(l->ret, FIREWALL_TEXT_BYTES,
                       "nftables drops forwarded packets: for r in 'ct state established,related' "
                       "'ct status dnat' 'iifname " NAMES_HOST_LINK "*' 'iifname " ENGINE_BRIDGE
                       "' 'iifname br-*'; do nft %.6s rule %.4s %.32s %.32s \"$r\" accept; done",
                       verb, json_member_text(chain, "family"), table,
                       json_member_text(chain, "name"));
}

/* Selects the chains at the forward hook, except Skep's own and iptables' FORWARD, which forward.c
 * looks after. */
static bool concerns(const json_t *chain, const char *ip)
{
    const char *family = json_member_text(chain, "family"),
               *table = json_member_text(chain, "table");

    return strcmp(json_member_text(chain, "hook"), "forward") == 0 &&
           (strcmp(family, ip) == 0 || strcmp(family, "inet") == 0) &&
           strncmp(table, OUR_TABLES, strlen(OUR_TABLES)) != 0 &&
           !(strcmp(family, ip) == 0 && strcmp(table, "filter") == 0 &&
             strcmp(json_member_text(chain, "name"), "FORWARD") == 0);
}

static int look_at_chain(struct looking *l, const json_t *chain, struct err *e)
{
    const char *family = json_member_text(chain, "family"),
               *table = json_member_text(chain, "table");
    const char *name = json_member_text(chain, "name");
    json_t *objects = NULL;
    int rc = nft_dump_family(l->nft, family, table, &objects, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc; /* the table was removed meanwhile */
    for (size_t i = 0; i < l->packet_count && l->ret[0] == '\0'; i++)
        if (firewall_nft_drops(objects, name, &l->packets[i]))
            say(l, chain, verb_for(objects, name, l));
    json_decref(objects);
    return 0;
}

int firewall_look_legacy(int host_ns, const char *outside, char ret[FIREWALL_TEXT_BYTES],
                         struct err *e)
{
    struct firewall_packet out = { NAMES_HOST_LINK "0", outside, .dnat = false };
    struct firewall_packet in = { outside, NAMES_HOST_LINK "0", .dnat = true };
    struct firewall_legacy legacy = { &out, &in, false };
    int rc = netns_inside(host_ns, firewall_legacy_look, &legacy, e);

    ret[0] = '\0';
    if (legacy.drops)
        (void)snprintf(ret, FIREWALL_TEXT_BYTES,
                       "iptables-legacy drops what overlay networks forward: iptables-legacy -A "
                       "FORWARD -i " NAMES_HOST_LINK
                       "+ -j ACCEPT, and the same with -o " NAMES_HOST_LINK
                       "+ and with -m conntrack --ctstate DNAT in place of -i; put them before a "
                       "rule that refuses everything");
    return rc;
}

static int look_at_chains(struct looking *l, struct err *e)
{
    json_t *chains = NULL;
    const json_t *item;
    size_t i;
    int rc = nft_chains(l->nft, &chains, e);

    l->ret[0] = '\0';
    json_array_foreach(chains, i, item)
    {
        const json_t *chain = json_object_get(item, "chain");

        if (rc == 0 && l->ret[0] == '\0' && chain != NULL &&
            concerns(chain, l->packets[0].v6 ? "ip6" : "ip"))
            rc = look_at_chain(l, chain, e);
    }
    json_decref(chains);
    return rc;
}

int firewall_look_nft(struct nft *nft, const char *outside, char ret[FIREWALL_TEXT_BYTES],
                      struct err *e)
{
    const struct firewall_packet packets[] = { { NAMES_HOST_LINK "0", outside, .dnat = false },
                                               { outside, NAMES_HOST_LINK "0", .dnat = true } };

    return look_at_chains(&(struct looking){ nft, packets, ARRAY_LEN(packets), ret }, e);
}

int firewall_look_nft6(struct nft *nft, const char *outside, char ret[FIREWALL_TEXT_BYTES],
                       struct err *e)
{
    const struct firewall_packet out = { NAMES_HOST_LINK "0", outside, .v6 = true };

    return look_at_chains(&(struct looking){ nft, &out, 1, ret }, e);
}

/* ---- the engine's bridges ---- */

struct engine_signs {
    bool bridge, legacy_rules;
};

static int read_signs(void *ctx, struct err *e)
{
    struct engine_signs *signs = ctx;

    (void)e;
    signs->bridge = if_nametoindex(ENGINE_BRIDGE) != 0;
    signs->legacy_rules = firewall_legacy_has_table("nat");
    return 0;
}

/* Tells whether the engine's rules are in nftables, by iptables-nft or by its own backend. */
static bool has_engine_rules(int host_ns, struct nft *nft)
{
    json_t *objects = NULL;
    bool found = nft_has_chain(host_ns, "nat", "DOCKER") ||
                 nft_dump(nft, "docker-bridges", &objects, NULL) != -ERR_NOT_FOUND;

    json_decref(objects);
    return found;
}

static bool engine_makes_rules(const char *engine_conf)
{
    json_t *conf = json_load_file(engine_conf, 0, NULL);
    bool makes = !json_is_false(json_object_get(conf, "iptables"));

    json_decref(conf);
    return makes;
}

void firewall_warn(int host_ns, struct nft *nft, const char *outside, const char *engine_conf,
                   struct differences *d)
{
    const struct firewall_packet in = { outside, ENGINE_BRIDGE, .dnat = true };
    struct engine_signs signs = { 0 };
    char text[FIREWALL_TEXT_BYTES];

    if (netns_inside(host_ns, read_signs, &signs, NULL) < 0 || !signs.bridge ||
        !engine_makes_rules(engine_conf))
        return;
    if (!signs.legacy_rules && !has_engine_rules(host_ns, nft))
        differences_add(d, "firewall",
                        "missing, as after 'nft flush ruleset', so ports in host mode can fail. "
                        "Unless dockerd has --iptables=false, " ENGINE_TEXT_RESTART_ADVICE,
                        "the engine's firewall rules");
    /* A chain that also drops for overlay networks is a difference, and has the same cure. */
    if (firewall_look_nft(nft, outside, text, NULL) == 0 && text[0] == '\0' &&
        look_at_chains(&(struct looking){ nft, &in, 1, text }, NULL) == 0 && text[0] != '\0')
        differences_add(d, "firewall", text, "ports in host mode");
}
