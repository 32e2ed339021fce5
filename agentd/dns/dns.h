/* Serves DNS to this host's containers. Each network has listeners (UDP and TCP) in its router
 * namespace, on the gateway addresses. The socket tells the network and the source address the
 * task, and so in which networks the task can resolve names. Answers come straight from the tables
 * (agentd/netplan/tables.h). Other names are forwarded, from the host's namespace, to the task's
 * own name servers or the host's resolvers. Runs on the loop thread. RFC 1035, 6891 (EDNS size),
 * 7766 (TCP). */
#ifndef SKEP_AGENTD_DNS_DNS_H
#define SKEP_AGENTD_DNS_DNS_H

#include <stddef.h>
#include <stdint.h>

#include "agentd/netplan/tables.h"
#include "common/err.h"
#include "common/loop.h"

struct dns;

enum {
    DNS_SERVERS_MAX = 3, /* as in libc */
    DNS_SERVERS_NONE,    /* in place of a server count: do not resolve external names */
    DNS_OPTIONS_MAX = 16,
};

struct dns_options {
    const char *resolv_conf; /* "/etc/resolv.conf"; read again after changes */
    /* Returns the name servers that resolve external names for the task with this address in the
     * network. 0, or a NULL callback: use the host's resolvers. DNS_SERVERS_NONE: the query
     * fails. */
    size_t (*servers)(void *ctx, const char *network_id, const struct ip *asker,
                      struct ip ret[DNS_SERVERS_MAX]);
    void *ctx;
};

/* Makes the server. tables are borrowed for its life. */
struct dns *dns_new(struct loop *l, const struct tables *t, const struct dns_options *o);
void dns_free(struct dns *d);

/* Listens on port 53 of each address, inside the namespace, and stops listening on others.
 * Idempotent. */
int dns_listen(struct dns *d, const char *network_id, int netns_fd, const struct ip *addresses,
               size_t count, struct err *e) MUST_CHECK;
/* Listens for a network that an earlier agent process made, on the addresses of its lo, before the
 * tables have arrived. Queries wait in the sockets until dns_listen(), or for some seconds; then,
 * unless the network is internal, unknown names go to the host's resolvers. */
int dns_await(struct dns *d, const char *network_id, int netns_fd, struct err *e) MUST_CHECK;
void dns_close(struct dns *d, const char *network_id);
/* Tells whether all listeners of the network are open. */
bool dns_listening(const struct dns *d, const char *network_id);

/* Returns the options of the host's resolv.conf ("timeout:1"), for tasks whose service sets none.
 * Valid until the next call. */
size_t dns_host_options(struct dns *d, const char *ret[DNS_OPTIONS_MAX]);

struct dns_stats {
    uint64_t queries, answered, forwarded, refused, malformed, dropped;
};
void dns_stats(const struct dns *d, struct dns_stats *ret);

#endif
