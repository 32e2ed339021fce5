/* Counts the requests of one route, in the same form on agents and managers. Pure. */
#ifndef SKEP_COMMON_MODEL_TRAFFIC_H
#define SKEP_COMMON_MODEL_TRAFFIC_H

#include <stdbool.h>

#include "common/arena.h"
#include "common/model/proxy_reason.h"
#include "proto/traffic.pb-c.h"

/* A status of 100 to 599 has its first digit as its class. */
enum {
    TRAFFIC_ABORTED = 0,
    TRAFFIC_UPGRADED = 1,
    TRAFFIC_REFUSED = 4,
    TRAFFIC_FAILED = 5,
    TRAFFIC_CLASSES
};

/* A status of 500 or more has a ProxyReason as its cause, which is NONE if the task sent it. */
enum { TRAFFIC_CAUSES = PROXY_REASON(PROXY_FAILED) + 1 };

enum { TRAFFIC_BUCKETS = 11 };
/* Holds the upper bounds of the latencies' buckets. The last bucket has none. */
extern const uint32_t traffic_bounds_us[TRAFFIC_BUCKETS - 1];

struct traffic_counts {
    uint64_t statuses[TRAFFIC_CLASSES];
    uint64_t failures[TRAFFIC_CAUSES];
    uint64_t served;                     /* a task answered with a status below 500 */
    uint64_t stalled, unanswered, stray; /* as in RouteCounts; totals leave them out */
    uint64_t latencies[TRAFFIC_BUCKETS];
    uint64_t latency_sum_us;
};

uint64_t traffic_sum(const uint64_t *counts, size_t count);
void traffic_count_latency(struct traffic_counts *c, uint64_t latency_us);
void traffic_counts_add(struct traffic_counts *to, const struct traffic_counts *more);
/* Fills in only the counts. */
Skep__RouteCounts *traffic_counts_pack(struct arena *a, const struct traffic_counts *c);
/* Limits each count, so that no host can make the sums overflow. */
struct traffic_counts traffic_counts_unpack(const Skep__RouteCounts *m);

#endif
