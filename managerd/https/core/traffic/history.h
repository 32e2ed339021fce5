/* Keeps the last minutes of a route's requests, for graphs. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_HISTORY_H
#define SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_HISTORY_H

#include "common/model/traffic.h"

enum { TRAFFIC_SAMPLE_MS = 10 * 1000, TRAFFIC_SAMPLES = 60 };

/* The counts have fractions, because a report is spread over the time that it covers. */
struct traffic_sample {
    uint64_t number; /* its start, divided by TRAFFIC_SAMPLE_MS */
    float requests, refused, failed, latencies[TRAFFIC_BUCKETS];
};

struct traffic_history {                                /* zero-initialise */
    struct traffic_sample samples[TRAFFIC_SAMPLES + 2]; /* the newest two may be incomplete */
};

void traffic_history_add(struct traffic_history *h, const struct traffic_counts *c,
                         uint64_t span_ms, uint64_t now_ms);
/* Sums up all that is kept. */
Skep__TrafficSample *traffic_history_total(struct arena *a, const struct traffic_history *h,
                                           uint64_t now_ms);
/* Lists the complete samples since since_ms, the oldest first. */
size_t traffic_history_list(struct arena *a, const struct traffic_history *h, uint64_t since_ms,
                            uint64_t now_ms, Skep__TrafficSample ***ret_samples);

#endif
