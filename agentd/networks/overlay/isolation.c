#include "agentd/networks/overlay/isolation.h"

#include "agentd/networks/overlay/names.h"

#define FROM_TASK "iifname \"" NAMES_TASK_LINKS "\" iifname != \"" NAMES_VXLAN "\" "

static int put_address(struct buf *text, const struct ip *address)
{
    char mem[IP_CHARS + 1];

    return address->family != 0 ? buf_printf(text, "%s, ", ip_format(address, mem)) : 0;
}

static const struct ip *routed_address(const struct plan_endpoint *x, uint8_t family)
{
    const struct ip *address = family == IP_V4 ? &x->v4 : &x->v6;

    return x->routed && address->family != 0 ? address : NULL;
}

static bool has_routed(const struct net_plan *p, uint8_t family)
{
    for (size_t i = 0; i < p->endpoint_count; i++) {
        if (routed_address(&p->endpoints[i], family) != NULL)
            return true;
    }
    return false;
}

/* Accepts what is for other tasks, the answers to a routed task's own connections, and the routers'
 * ICMP errors. */
static int put_common(const struct net_plan *p, uint8_t family, struct buf *text)
{
    int rc = buf_printf(text, "%s daddr != { ", family == IP_V4 ? "ip" : "ip6");

    for (size_t i = 0; rc == 0 && i < p->endpoint_count; i++) {
        const struct ip *address = routed_address(&p->endpoints[i], family);

        if (address != NULL)
            rc = put_address(text, address);
    }
    if (rc < 0)
        return rc;
    return buf_append_str(text, "} accept\nct direction reply accept\n" FROM_TASK "drop\n"
                                "ct state related accept\n");
}

/* Proxies and the mesh come from this host, from a node's address, or with the address of a client
 * outside the subnet. */
static int put_sources(const struct net_plan *p, struct buf *text)
{
    char subnet[IP_NET_CHARS + 1];
    int rc = buf_append_str(text, "iifname \"" NAMES_UP "\" accept\nip saddr { ");

    if (rc == 0) /* a set must not be empty */
        rc = put_address(text, p->self_address.family != 0 ? &p->self_address : &PLAN_PROXY_SOURCE);
    for (size_t i = 0; rc == 0 && i < p->peer_count; i++)
        rc = put_address(text, &p->peers[i].address);
    if (rc == 0)
        rc = buf_append_str(text, "} accept\n");
    for (size_t i = 0; rc == 0 && i < p->subnet_count; i++) {
        if (p->subnets[i].subnet.address.family == IP_V4)
            rc = buf_printf(text, "ip saddr %s drop\n",
                            ip_net_format(&p->subnets[i].subnet, subnet));
    }
    return rc;
}

/* Drops a task's packets unless they have its own address. With another one it could pass for a
 * proxy behind IPVS, or write into the connections of others. */
static int put_senders(bool wanted, struct buf *text)
{
    return buf_printf(text,
                      "chain senders { type filter hook prerouting priority raw; policy accept;\n"
                      "%s}\n",
                      wanted ? FROM_TASK "fib saddr . iif oif missing drop\n" : "");
}

int isolation_write(const struct net_plan *p, uint8_t family, struct buf *text)
{
    if (!p->ingress)
        return 0;
    bool wanted = has_routed(p, family);
    int rc = family == IP_V4 ? put_senders(wanted, text) : 0;

    if (rc == 0)
        rc = buf_append_str(
            text, "chain isolation { type filter hook forward priority filter; policy accept;\n");
    if (rc == 0 && wanted)
        rc = put_common(p, family, text);
    /* Neither the proxies nor the mesh use IPv6 here. */
    if (rc == 0 && wanted)
        rc = family == IP_V4 ? put_sources(p, text) : buf_append_str(text, "drop\n");
    return rc == 0 ? buf_append_str(text, "}\n") : rc;
}
