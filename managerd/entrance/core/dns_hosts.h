/* Decides which addresses belong into DNS records, and holds back a host that keeps failing. Pure.
 */
#ifndef SKEP_MANAGERD_ENTRANCE_CORE_DNS_HOSTS_H
#define SKEP_MANAGERD_ENTRANCE_CORE_DNS_HOSTS_H

#include "managerd/model/core.h"
#include "managerd/model/dns_names.h"

/* A host that returns waits for this time, which doubles with each further loss. */
enum { RETURN_MS_MIN = 10 * 1000, RETURN_MS_MAX = 600 * 1000 };

struct dns_host {
    char address[IP_CHARS + 1];
    enum target_health health; /* a healthy one is unsure while it waits */
    bool lost;
    uint32_t losses;
    uint64_t returned_ms;
};

struct dns_hosts { /* zero-initialise */
    struct dns_host *items;
    size_t count;
    uint64_t digest; /* of the addresses and their health */
};

void dns_hosts_deinit(struct dns_hosts *h);
/* Returns when the next wait ends, or CORE_NEVER. */
uint64_t dns_hosts_update(struct dns_hosts *h, const struct core_env *env);
/* An address that no host has counts as lost. */
enum target_health dns_hosts_health(const struct dns_hosts *h, const char *address);
bool dns_hosts_all_lost(const struct dns_hosts *h);

#endif
