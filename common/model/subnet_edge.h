/* Says which addresses of a subnet no host can have. Pure. */
#ifndef SKEP_COMMON_MODEL_SUBNET_EDGE_H
#define SKEP_COMMON_MODEL_SUBNET_EDGE_H

#include "common/ip.h"

static inline bool subnet_is_edge(const struct ip_net *subnet, const struct ip *ip)
{
    const struct ip first = ip_net_base(subnet).address, last = ip_net_last(subnet);

    return ip_net_size(subnet) > 2 &&
           (ip_equal(ip, &first) || (ip->family == IP_V4 && ip_equal(ip, &last)));
}

#endif
