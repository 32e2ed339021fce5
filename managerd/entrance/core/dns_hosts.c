#include "managerd/entrance/core/dns_hosts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/backoff.h"
#include "common/hash.h"

enum { FORGIVEN_MS = 3600 * 1000 };

static const struct dns_host *find_host(const struct dns_hosts *h, const char *address)
{
    for (size_t i = 0; i < h->count; i++) {
        if (strcmp(h->items[i].address, address) == 0)
            return &h->items[i];
    }
    return NULL;
}

void dns_hosts_deinit(struct dns_hosts *h)
{
    free(h->items);
    *h = (struct dns_hosts){ 0 };
}

static struct dns_host next_state(const struct dns_host *before, const struct dns_target *t,
                                  uint64_t now_ms)
{
    struct dns_host host = before != NULL ? *before : (struct dns_host){ 0 };

    (void)snprintf(host.address, sizeof(host.address), "%s", t->address);
    host.health = t->health;
    if (t->health == TARGET_LOST && !host.lost) {
        host.losses = now_ms - host.returned_ms < FORGIVEN_MS ? host.losses + 1 : 1;
        host.lost = true;
    } else if (t->health == TARGET_HEALTHY && host.lost) {
        host.returned_ms = now_ms;
        host.lost = false;
    }
    return host;
}

static uint64_t trusted_ms(const struct dns_host *host)
{
    if (host->losses == 0)
        return 0;
    return host->returned_ms + backoff_ms(host->losses - 1, RETURN_MS_MIN, RETURN_MS_MAX);
}

uint64_t dns_hosts_update(struct dns_hosts *h, const struct core_env *env)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct dns_target *targets;
    struct dns_hosts next = { .count = dns_targets(&a, env->store, "", &targets) };
    uint64_t due_ms = CORE_NEVER;
    bool any_trusted = false;

    next.items = xcalloc(next.count + 1, sizeof(*next.items));
    for (size_t i = 0; i < next.count; i++) {
        struct dns_host *host = &next.items[i];

        *host = next_state(find_host(h, targets[i].address), &targets[i], env->now_ms);
        any_trusted |= host->health == TARGET_HEALTHY && trusted_ms(host) <= env->now_ms;
    }
    for (size_t i = 0; i < next.count; i++) {
        struct dns_host *host = &next.items[i];

        /* A doubtful host is better than none. */
        if (any_trusted && host->health == TARGET_HEALTHY && trusted_ms(host) > env->now_ms) {
            host->health = TARGET_UNSURE;
            due_ms = MIN(due_ms, trusted_ms(host));
        }
        next.digest = hash_str(host->address, next.digest + host->health);
    }
    dns_hosts_deinit(h);
    *h = next;
    return due_ms;
}

enum target_health dns_hosts_health(const struct dns_hosts *h, const char *address)
{
    const struct dns_host *host = find_host(h, address);

    return host != NULL ? host->health : TARGET_LOST;
}

bool dns_hosts_all_lost(const struct dns_hosts *h)
{
    for (size_t i = 0; i < h->count; i++) {
        if (h->items[i].health != TARGET_LOST)
            return false;
    }
    return true;
}
