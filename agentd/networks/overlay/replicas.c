#include "agentd/networks/overlay/replicas.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agentd/networks/overlay/names.h"

struct writer {
    struct buf *text;
    int rc; /* the first failure */
};

static void PRINTF(2, 3) put(struct writer *w, const char *format, ...)
{
    char line[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args); /* the arguments are addresses */
    va_end(args);
    if (w->rc == 0)
        w->rc = buf_append_str(w->text, line);
}

/* ---- the router ---- */

/* Writes a rule of its own for each target. While a map is replaced, a packet may find it empty,
 * and its connection would fail. */
static void put_target(struct writer *w, const struct ip *client, const struct plan_replica *r)
{
    char address[IP_CHARS + 1], task[IP_CHARS + 1];

    if (client != NULL)
        put(w, "ip saddr %s ", ip_format(client, address));
    put(w, "ip daddr %s dnat to %s\n", ip_format(&r->address, address), ip_format(&r->task, task));
}

/* The first replica may still share the virtual address after scaling up. The other replicas
 * never get that address for a name, so they mean the first replica by it. */
static void put_siblings(struct writer *w, const struct net_plan *p, const struct plan_replica *r)
{
    for (size_t i = 0; i < p->endpoint_count; i++) {
        const struct plan_endpoint *x = &p->endpoints[i];

        if (x->peer < 0 && x->v4.family == IP_V4 && !ip_equal(&x->v4, &r->task) &&
            strcmp(x->service_id, r->service_id) == 0)
            put_target(w, &x->v4, r);
    }
}

/* Drops the packets of a task that this node has not heard of yet. Its connection would keep the
 * wrong source, and the client sends them again. A silent agent would never hear of it. */
static void put_guard(struct writer *w, const struct net_plan *p)
{
    char subnet[IP_NET_CHARS + 1];

    put(w, "chain strangers { type filter hook prerouting priority raw; policy accept;\n");
    put(w, "ip ttl " NAMES_WAY_BACK_TTL " accept\n");
    for (size_t i = 0; i < p->subnet_count; i++) {
        if (p->subnets[i].subnet.address.family == IP_V4)
            put(w,
                "iifname \"" NAMES_VXLAN "\" ip saddr %s ip protocol != icmp "
                "fib saddr oif missing drop\n",
                ip_net_format(&p->subnets[i].subnet, subnet));
    }
    put(w, "}\n");
}

int replicas_write_router(const struct net_plan *p, struct buf *text)
{
    const struct plan_replica *r, *end = p->replicas + p->replica_count;
    struct writer w = { .text = text };
    char task[IP_CHARS + 1], address[IP_CHARS + 1];

    if (p->replica_count == 0)
        return 0;
    put_guard(&w, p);
    /* This chain comes before the balancer's, which has the virtual addresses. */
    put(&w, "chain targets { type nat hook prerouting priority dstnat - 1; policy accept;\n");
    for (r = p->replicas; r < end; r++) {
        if (r->answers && r->is_vip)
            put_siblings(&w, p, r);
        else if (r->answers)
            put_target(&w, NULL, r);
    }
    /* This chain comes after the balancer's, which translates a task's connections to itself. */
    put(&w,
        "}\nchain sources { type nat hook postrouting priority srcnat + 1; policy accept;\n"
        "oifname != \"%c*\" return\noifname \"" NAMES_VXLAN "\" return\n"
        "snat ip to ip saddr map { ",
        NAMES_TASK_LINK);
    for (r = p->replicas; r < end; r++)
        put(&w, "%s : %s, ", ip_format(&r->task, task), ip_format(&r->address, address));
    put(&w, "}\n}\n");
    return w.rc;
}

/* ---- the task ---- */

enum { QUOTED_SOURCE_BIT = 160, QUOTED_DESTINATION_BIT = 192 }; /* in an ICMP error (RFC 792) */

/* Returns what must be added to a packet so that its checksum survives a change of one address. */
static uint32_t checksum_balance(uint32_t from, uint32_t to)
{
    uint32_t sum = (from >> 16) + (from & 0xffff) + (~to >> 16) + (~to & 0xffff);

    while (sum > 0xffff)
        sum = (sum >> 16) + (sum & 0xffff);
    return sum;
}

/* Translates the header that an ICMP error quotes, or its socket would never learn of a smaller MTU
 * or a closed port. nftables leaves the checksum alone, so one half of the error's unused field
 * makes up. An error from another replica has used the first half already. */
static void put_icmp(struct writer *w, const char *link, int bit, const struct ip *from,
                     const struct ip *to)
{
    for (int spare_bit = 32; spare_bit <= 48; spare_bit += 16)
        put(w,
            "%s icmp type { destination-unreachable, time-exceeded } @th,%d,16 0 @th,%d,32 0x%x "
            "@th,%d,32 set 0x%x @th,%d,16 set 0x%x\n",
            link, spare_bit, bit, ip_number(from), bit, ip_number(to), spare_bit,
            checksum_balance(ip_number(from), ip_number(to)));
}

static void put_incoming(struct writer *w, const struct replica_link *l)
{
    char link[32], task[IP_CHARS + 1], replica[IP_CHARS + 1], subnet[IP_NET_CHARS + 1];

    (void)snprintf(link, sizeof(link), "iif %d", l->device);
    (void)ip_format(&l->task, task);
    (void)ip_format(&l->replica, replica);
    if (l->ingress != NULL) {
        /* The answers to a client that has kept its own address must find the way back into the
         * ingress network. A TCP socket inherits the mark for that, and answers.h has the rest. */
        put(w, "%s ip daddr %s ip saddr != %s meta mark set 0x%x\n", link, task,
            ip_net_format(l->ingress, subnet), (unsigned)REPLICAS_MARK_PUBLISHED);
    }
    put_icmp(w, link, QUOTED_SOURCE_BIT, &l->task, &l->replica);
    put(w, "%s ip daddr %s ip daddr set %s\n", link, task, replica);
}

static void put_outgoing(struct writer *w, const struct replica_link *l)
{
    char link[32], task[IP_CHARS + 1], replica[IP_CHARS + 1];

    (void)snprintf(link, sizeof(link), "oif %d", l->device);
    put_icmp(w, link, QUOTED_DESTINATION_BIT, &l->replica, &l->task);
    put(w, "%s ip saddr %s ip saddr set %s\n", link, ip_format(&l->replica, replica),
        ip_format(&l->task, task));
}

int replicas_write_task(const struct replica_link *links, size_t count, struct buf *text)
{
    struct writer w = { .text = text };

    put(&w, "table ip " NAMES_REPLICA_TABLE "\ndelete table ip " NAMES_REPLICA_TABLE "\n"
            "table ip " NAMES_REPLICA_TABLE " {\n");
    put(&w, "chain incoming { type filter hook prerouting priority raw - 10; policy accept;\n");
    for (size_t i = 0; i < count; i++)
        put_incoming(&w, &links[i]);
    put(&w, "}\nchain outgoing { type filter hook postrouting priority 300; policy accept;\n");
    for (size_t i = 0; i < count; i++)
        put_outgoing(&w, &links[i]);
    put(&w, "}\n}\n");
    return w.rc;
}
