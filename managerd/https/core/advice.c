#include "managerd/https/core/advice.h"

#include <string.h>

#include "common/backoff.h"
#include "common/hash.h"

/* RFC 9773 suggests these in section 4.3. */
enum { PAUSE_S_MIN = 60, PAUSE_S_USUAL = 6 * 3600, PAUSE_S_MAX = 24 * 3600 };

bool advice_matters(const Skep__Certificate *c, const struct acme_settings *s, int64_t now_ns)
{
    return strcmp(c->directory, s->directory) == 0 && c->failures == 0 && c->requested_at == 0 &&
           record_due_ns(c, s, now_ns) > now_ns;
}

int64_t advice_moment_ns(const Skep__Certificate *c, const struct advice *advice, int64_t now_ns)
{
    if (advice->start_ns <= 0 || advice->end_ns <= advice->start_ns)
        return c->advised_at;
    /* A CA may compute its window from the present time, which must not cause a write each time. */
    if (c->advised_at >= advice->start_ns && c->advised_at <= advice->end_ns)
        return c->advised_at;
    /* The chain's signature is random, so its hash spreads the renewals over the window. */
    uint64_t random_bits = hash_bytes(c->chain_pem.data, c->chain_pem.len, 0);
    int64_t moment_ns =
        advice->start_ns + (int64_t)(random_bits % (uint64_t)(advice->end_ns - advice->start_ns));

    if (moment_ns >= record_renewal_ns(c))
        return 0;
    /* While the name waits for its limit, all earlier moments mean the same. */
    if (c->advised_at != 0 && MAX(c->advised_at, moment_ns) <= record_spare_ns(c, now_ns))
        return c->advised_at;
    return moment_ns;
}

uint32_t advice_pause_ms(const struct advice *advice, uint32_t misses)
{
    if (advice->retry_after_s > 0)
        return (uint32_t)MIN(MAX(advice->retry_after_s, (int64_t)PAUSE_S_MIN),
                             (int64_t)PAUSE_S_MAX) *
               1000;
    if (advice->unreachable)
        return backoff_ms(misses, PAUSE_S_MIN * 1000, PAUSE_S_USUAL * 1000);
    return PAUSE_S_USUAL * 1000;
}
