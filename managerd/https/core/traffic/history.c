#include "managerd/https/core/traffic/history.h"

enum { REPORT_DELAY_MS = 3000 }; /* until a sample has the reports of all hosts, as a rule */

void traffic_history_add(struct traffic_history *h, const struct traffic_counts *c,
                         uint64_t span_ms, uint64_t now_ms)
{
    span_ms = MIN(span_ms, now_ms) + 1;
    uint64_t kept_ms = MIN(span_ms, (uint64_t)TRAFFIC_SAMPLES * TRAFFIC_SAMPLE_MS);

    for (uint64_t at_ms = now_ms + 1 - kept_ms; at_ms <= now_ms;) {
        uint64_t number = at_ms / TRAFFIC_SAMPLE_MS;
        uint64_t end_ms = MIN((number + 1) * TRAFFIC_SAMPLE_MS, now_ms + 1);
        struct traffic_sample *s = &h->samples[number % ARRAY_LEN(h->samples)];
        float share = (float)(end_ms - at_ms) / (float)span_ms;

        if (s->number != number)
            *s = (struct traffic_sample){ .number = number };
        s->requests += share * (float)traffic_sum(c->statuses, TRAFFIC_CLASSES);
        s->refused += share * (float)c->statuses[TRAFFIC_REFUSED];
        s->failed += share * (float)c->statuses[TRAFFIC_FAILED];
        for (size_t i = 0; i < TRAFFIC_BUCKETS; i++)
            s->latencies[i] += share * (float)c->latencies[i];
        at_ms = end_ms;
    }
}

/* Interpolates within a bucket, as Prometheus does. */
static uint32_t quantile_us(const struct traffic_sample *s, float quantile)
{
    float rank = 0;
    uint32_t lower_us = 0;

    for (size_t i = 0; i < TRAFFIC_BUCKETS; i++)
        rank += quantile * s->latencies[i];
    if (rank <= 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(traffic_bounds_us); i++) {
        if (rank <= s->latencies[i])
            return lower_us +
                   (uint32_t)((float)(traffic_bounds_us[i] - lower_us) * rank / s->latencies[i]);
        rank -= s->latencies[i];
        lower_us = traffic_bounds_us[i];
    }
    return lower_us;
}

static Skep__TrafficSample *sum_up(struct arena *a, const struct traffic_history *h, uint64_t first,
                                   uint64_t last)
{
    Skep__TrafficSample *m = MESSAGE_NEW(a, traffic_sample);
    struct traffic_sample sum = { 0 };

    for (uint64_t number = first; number <= last; number++) {
        const struct traffic_sample *s = &h->samples[number % ARRAY_LEN(h->samples)];

        if (s->number != number)
            continue;
        m->requests += s->requests;
        m->refused += s->refused;
        m->failed += s->failed;
        for (size_t i = 0; i < TRAFFIC_BUCKETS; i++)
            sum.latencies[i] += s->latencies[i];
    }
    m->median_us = quantile_us(&sum, 0.5F);
    m->p95_us = quantile_us(&sum, 0.95F);
    return m;
}

Skep__TrafficSample *traffic_history_total(struct arena *a, const struct traffic_history *h,
                                           uint64_t now_ms)
{
    uint64_t last = now_ms / TRAFFIC_SAMPLE_MS;

    return sum_up(a, h, last - MIN(last, (uint64_t)TRAFFIC_SAMPLES), last);
}

size_t traffic_history_list(struct arena *a, const struct traffic_history *h, uint64_t since_ms,
                            uint64_t now_ms, Skep__TrafficSample ***ret_samples)
{
    uint64_t end = (now_ms - MIN(now_ms, (uint64_t)REPORT_DELAY_MS)) / TRAFFIC_SAMPLE_MS;
    uint64_t first = MAX(since_ms / TRAFFIC_SAMPLE_MS, end - MIN(end, (uint64_t)TRAFFIC_SAMPLES));
    size_t count = 0;

    *ret_samples = arena_array(a, TRAFFIC_SAMPLES, sizeof(Skep__TrafficSample *));
    for (uint64_t number = first; number < end; number++)
        (*ret_samples)[count++] = sum_up(a, h, number, number);
    return count;
}
