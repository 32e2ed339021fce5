/* Keeps the latest outcomes of a route's requests second by second, and tells whether they fail
 * more often than they used to. Unlike a watch, it forgets nothing when a service changes. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_RECENT_H
#define SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_RECENT_H

#include "common/model/traffic.h"

enum { RECENT_SLOTS = 64, PPM = 1000 * 1000 };

struct recent { /* zero-initialise */
    struct recent_slot {
        uint64_t from_ms, reported_ms;
        uint64_t requests, failed;
        uint64_t doubtful; /* stray and unanswered requests count only towards a majority */
    } slots[RECENT_SLOTS]; /* the newest first */
};

struct recent_count {
    uint64_t requests, failed;
};

void recent_add(struct recent *r, const struct traffic_counts *c, uint64_t span_ms,
                uint64_t now_ms);
/* Returns a copy without what was reported after that time. */
struct recent recent_until(const struct recent *r, uint64_t until_ms);
struct recent_count recent_since(const struct recent *r, uint64_t from_ms);
/* Counts the requests since window_ms, and earlier ones since from_ms until there are `least`. */
struct recent_count recent_latest(const struct recent *r, uint64_t from_ms, uint64_t window_ms,
                                  uint64_t least);
/* Tells whether the failures since from_ms go on up to the last report: no final stretch fails less
 * than half as often as the whole, or within the baseline and its margin. */
bool recent_goes_on(const struct recent *r, uint32_t baseline_ppm, uint64_t from_ms);
/* Estimates which share of the requests fails at present. An outage that is over does not count.
 * The fewer requests there were, the closer the result is to a fifth. */
uint32_t recent_baseline_ppm(const struct recent *r, uint64_t now_ms);
/* Tells whether more requests have failed than the baseline and its margin allow. */
bool recent_exceeds(struct recent_count count, uint32_t baseline_ppm);
/* Tells whether a larger share of `after` has failed than of `before`, by more than chance
 * explains. Without requests on either side, it has not. */
bool recent_has_risen(struct recent_count before, struct recent_count after);
/* Tells whether the share has also risen by the baseline's margin, or by 20 percentage points. */
bool recent_is_worse(struct recent_count before, struct recent_count after);
/* Returns the longest run of requests up to now that exceeds it by more than chance explains. It is
 * empty if there is none since from_ms. */
struct recent_count recent_rise(const struct recent *r, uint32_t baseline_ppm, uint64_t from_ms);

#endif
