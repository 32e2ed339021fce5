/* Serves DNS to this host's containers. Each network has listeners (UDP and TCP) in its router
 * namespace, on the gateway addresses. The socket tells the network and the source address the
 * task, and so in which networks the task can resolve names. Answers come straight from the tables
 * (agentd/networks/core/tables.h). Other names are forwarded to the task's own name servers, from
 * the task's namespace, or else to the engine's or the host's, from the host's namespace. Runs on
 * the loop thread. RFC 1035, 6891 (EDNS size), 7766 (TCP). */
#ifndef SKEP_AGENTD_NETWORKS_DNS_DNS_H
#define SKEP_AGENTD_NETWORKS_DNS_DNS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "agentd/networks/dns/codec.h" /* also for the lookups of agentd/networks/reach */
#include "agentd/networks/core/tables.h"
#include "common/err.h"
#include "common/loop.h"

struct dns;

enum {
    DNS_SERVERS_MAX = 3, /* as in libc */
    DNS_OPTIONS_MAX = 16,
};

/* Queries to the engine's name server in a container come from this address. That tells them from
 * the container's own queries, which are redirected to this server. */
#define DNS_ENGINE_CLIENT "127.0.0.12"

/* How external names are resolved for one task. */
struct dns_asker {
    bool unknown;     /* no attached task has the address; after a restart, not yet */
    bool isolated;    /* it has internal networks only: nothing is asked from the host for it */
    bool asks_engine; /* the engine's name server in its namespace is asked before any other */
    struct ip servers[DNS_SERVERS_MAX]; /* its own, which are asked from its namespace */
    size_t server_count;
    pid_t pid;      /* a process in that namespace; 0: ask from the host's */
    uint64_t inode; /* of the namespace, because the pid may be reused */
};

struct dns_options {
    const char *resolv_conf; /* "/etc/resolv.conf"; read again after changes */
    /* Describes the task with this address in the network; *ret is zeroed. May be NULL. */
    void (*find_asker)(void *ctx, const char *network_id, const struct ip *address,
                       struct dns_asker *ret);
    void *ctx;
    /* "/etc/docker/daemon.json", whose `dns` and `dns-opts` take precedence over resolv_conf; read
     * again after changes. May be NULL. */
    const char *engine_conf;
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
/* Treats queries to 127.0.0.11 like those to the gateway while the tables are awaited. */
void dns_never_withhold(struct dns *d);
void dns_close(struct dns *d, const char *network_id);
/* Tells whether all listeners of the network are open. */
bool dns_listening(const struct dns *d, const char *network_id);

/* Returns the engine's or else the host's resolver options ("timeout:1"), for tasks whose service
 * sets none. `attempts` is raised where a resolver would not outlast a restart of agentd. Valid
 * until the next call. */
size_t dns_host_options(struct dns *d, const char *ret[DNS_OPTIONS_MAX]);

#endif
