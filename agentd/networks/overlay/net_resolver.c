/* Puts Skep's name server in front of the engine's, inside a standalone container that has local
 * and cluster networks. The engine's server cannot be in front, as it is for tasks: the servers to
 * which it forwards are fixed when the container is created, and the networks may change later. */
#include "agentd/networks/overlay/net_internal.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "agentd/networks/linux/conntrack.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/linux/nft.h"

#define TABLE "table ip skep-resolver"
#define REMOVE_TABLE "add " TABLE "\ndelete " TABLE "\n"
#define QUERIES "meta l4proto { tcp, udp } th dport 53"

bool net_has_engine_resolver(pid_t pid)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%d/net/udp", (int)pid);
    CLEANUP_FREE char *local_address = xasprintf(": %08X:", inet_addr(NAMES_RESOLVER_ADDRESS));
    FILE *sockets = fopen(path, "re");
    char line[256];
    bool found = false;

    if (sockets == NULL)
        return false;
    while (!found && fgets(line, sizeof(line), sockets) != NULL)
        found = strstr(line, local_address) != NULL;
    (void)fclose(sockets);
    return found;
}

/* The first chain comes before the engine's own translation, which has the priority -100. */
static char *redirection_to(const struct ip *gateway)
{
    char address[IP_CHARS + 1];

    (void)ip_format(gateway, address);
    return xasprintf(REMOVE_TABLE TABLE " {\n"
                                        "chain output { type nat hook output priority -110;\n"
                                        "ip saddr != %s ip daddr %s " QUERIES " dnat to %s\n}\n"
                                        "chain post { type nat hook postrouting priority 90;\n"
                                        "ip saddr 127.0.0.0/8 ip daddr %s " QUERIES
                                        " masquerade\n}\n}\n",
                     DNS_ENGINE_CLIENT, NAMES_RESOLVER_ADDRESS, address, address);
}

static bool is_query(void *ctx, const struct conntrack_flow *f)
{
    (void)ctx;
    return f->protocol == IPPROTO_UDP && htonl(f->destination) == inet_addr(NAMES_RESOLVER_ADDRESS);
}

/* Ends the tracked queries: a client that keeps its socket, like nginx, would keep its server. */
static int forget_queries(int ns, struct err *e)
{
    struct nl netfilter = { .fd = -1 };
    size_t count;
    int rc = nl_open(&netfilter, NETLINK_NETFILTER, ns, e);

    if (rc == 0)
        rc = conntrack_forget(&netfilter, is_query, NULL, &count, e);
    nl_close(&netfilter);
    return rc;
}

int net_redirect_resolver(pid_t pid, const struct ip *gateway, struct err *e)
{
    CLEANUP_FREE char *text = gateway != NULL ? redirection_to(gateway) : xstrdup(REMOVE_TABLE);
    CLEANUP_CLOSE int ns = -1;
    int rc = netns_open_process(pid, &ns, e);

    if (rc < 0)
        return rc;
    struct nft *nft = nft_open(ns, e);

    if (nft == NULL)
        return -e->code;
    rc = nft_apply(nft, text, e);
    nft_close(nft);
    return rc < 0 ? rc : forget_queries(ns, e);
}

void net_libc_asks_router(struct net *n)
{
    dns_never_withhold(n->dns);
}
