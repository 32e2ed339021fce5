#include "agentd/networks/overlay/answers.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/overlay/names.h"

/* Returns the id under which the plan has the task's ports. */
static const char *publisher_of(const struct net_plan *p, const char *task_id)
{
    for (size_t i = 0; i < p->endpoint_count; i++) {
        const struct plan_endpoint *x = &p->endpoints[i];

        if (x->peer < 0 && x->service_id[0] != '\0' && strcmp(x->task_id, task_id) == 0)
            return x->service_id;
    }
    return task_id;
}

bool answers_needed(const struct net_plan *p, const char *task_id)
{
    const char *publisher = publisher_of(p, task_id);

    for (size_t i = 0; i < p->port_count; i++) {
        const struct plan_port *x = &p->ports[i];

        if (x->protocol != SKEP__PROTOCOL__PROTOCOL_TCP &&
            (x->host_mode || x->source != SKEP__SOURCE_POLICY__SOURCE_SNAT) &&
            strcmp(x->service_id, publisher) == 0)
            return true;
    }
    return false;
}

/* A client stays listed for longer than a router tracks a silent flow, and for as long as either
 * side sends. Both hooks see whole datagrams, and the container's own connection tracking sees only
 * the corrected source. A request that the container has translated to another address is not
 * listed, because its answer must have that address to be translated back. */
static int put_link(const struct answers_link *l, struct buf *text)
{
    char subnet[IP_NET_CHARS + 1], address[IP_CHARS + 1], mark[32] = "";
    int n = l->device;

    (void)ip_format(&l->address, address);
    if (l->mark != 0)
        (void)snprintf(mark, sizeof(mark), "meta mark set 0x%x ", l->mark);
    return buf_printf(
        text,
        "set clients%d { type ipv4_addr . inet_service . inet_service; flags dynamic, timeout; "
        "timeout 5m; size 262144; }\n"
        "chain requests%d { type filter hook input priority raw - 10; policy accept;\n"
        "iif %d meta l4proto { udp, sctp } ip daddr %s ip saddr != { %s, 127.0.0.0/8 } "
        "update @clients%d { ip saddr . th sport . th dport }\n}\n"
        "chain answers%d { type route hook output priority raw - 10; policy accept;\n"
        "meta l4proto { udp, sctp } ip daddr . th dport . th sport @clients%d ip saddr set %s %s"
        "update @clients%d { ip daddr . th dport . th sport }\n}\n",
        n, n, n, address, ip_net_format(&l->subnet, subnet), n, n, n, address, mark, n);
}

int answers_write(const struct answers_link *links, size_t count, struct buf *text)
{
    int rc = buf_append_str(text, "table ip " NAMES_ANSWERS_TABLE "\n"
                                  "delete table ip " NAMES_ANSWERS_TABLE "\n"
                                  "table ip " NAMES_ANSWERS_TABLE " {\n");

    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = put_link(&links[i], text);
    return rc == 0 ? buf_append_str(text, "}\n") : rc;
}
