/* Answers a container's DNS query from the tables, or says that the host's resolvers are to be
 * asked. Pure.
 *
 *   web, its aliases      the virtual address; in dnsrr mode the addresses of its tasks
 *   tasks.web             the addresses of its tasks
 *   web.1.<id>, hostname, task aliases       that task's address
 *   any of these .<network>                  in this one of the asker's networks
 *   5.1.0.10.in-addr.arpa                    web.1.<id>.<network>
 *
 * A task can resolve names in all networks that it is in, except the ingress network, which has
 * none. The network of the socket comes first, then the others in the order of the task's spec; the
 * first one that knows the name answers. Answers contain only endpoints that are UP. A known name
 * without addresses of the wanted family gives an empty answer. An unknown tasks.<name> does not
 * exist. The host's resolvers are asked for all other names, also for those that end in a network's
 * name: a network may be called "net" or "internal".
 *
 * Times to live: 1 s for tasks, so that clients with caches follow tasks as they come and go. 5 s
 * for virtual addresses, which last as long as their service: one that was removed and
 * created again may get another address. A query costs 20 us.
 * Negative answers carry no SOA, so they are not cached (RFC 2308 §5). */
#ifndef SKEP_AGENTD_NETWORKS_DNS_ANSWER_H
#define SKEP_AGENTD_NETWORKS_DNS_ANSWER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agentd/networks/dns/codec.h"
#include "agentd/networks/core/tables.h"
#include "common/prng.h"

enum {
    ANSWER_VIP_TTL_S = 5,
    ANSWER_TASK_TTL_S = 1,
    ANSWER_UDP_ADDRESSES_MAX = 20, /* a longer UDP answer is truncated; TCP returns all */
};

struct answer_request {
    const struct dns_query *query;
    const struct tables *tables;
    const char *network_id; /* the socket's network */
    struct ip source;
    bool tcp;
    struct prng *random; /* for the order of addresses */
};

enum answer {
    ANSWER_REPLY,
    ANSWER_FORWARD, /* no answer was written: ask a resolver */
};

/* Writes the answer to mem, which has at least DNS_UDP_BYTES_MIN bytes, for TCP up to
 * DNS_MESSAGE_BYTES_MAX. */
enum answer answer_query(const struct answer_request *r, uint8_t *mem, size_t max,
                         size_t *ret_size);

#endif
