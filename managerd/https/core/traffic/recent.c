#include "managerd/https/core/traffic/recent.h"

#include <string.h>

enum {
    SLOT_MS = 1000,
    BASELINE_MS = 15 * 60 * 1000,
    MARGIN_PPM = 40 * 1000,      /* or half of the baseline, if that is more */
    MARGIN_PPM_MAX = 200 * 1000, /* between two counts; a share near 1 cannot rise by half */
    DEVIATIONS = 4,
    DEVIATIONS_APART = 3, /* for two counts, of which neither was picked from many */
    FAILURES_MIN = 6,     /* for fewer, standard deviations overstate the evidence */
    SPELL_MIN = 3,
    CALM_MIN = 5,        /* requests, to show that an outage is over */
    PRIOR_REQUESTS = 15, /* are added to a baseline, because a few clean ones may be chance */
    PRIOR_FAILED = 3,
};

void recent_add(struct recent *r, const struct traffic_counts *c, uint64_t span_ms, uint64_t now_ms)
{
    const uint64_t failed = traffic_sum(c->failures, TRAFFIC_CAUSES) + c->stalled;
    const uint64_t stray = MIN(c->stray, failed), requests = c->served + failed + c->unanswered;
    struct recent_slot *s = r->slots;

    if (requests == 0)
        return;
    if (s->requests == 0 || now_ms >= s->reported_ms + SLOT_MS) {
        memmove(s + 1, s, (RECENT_SLOTS - 1) * sizeof(*s));
        *s = (struct recent_slot){ .from_ms = now_ms, .reported_ms = now_ms };
    }
    s->from_ms = MIN(s->from_ms, now_ms - MIN(span_ms, now_ms));
    s->requests += requests;
    s->failed += failed - stray;
    s->doubtful += stray + c->unanswered;
}

static struct recent_count sum(const struct recent *r, size_t first, size_t end, uint64_t from_ms)
{
    struct recent_count count = { 0 };
    uint64_t doubtful = 0;

    for (const struct recent_slot *s = r->slots + first; s < r->slots + end; s++) {
        if (s->from_ms < from_ms)
            continue;
        count.requests += s->requests;
        count.failed += s->failed;
        doubtful += s->doubtful;
    }
    if (2 * (count.failed + doubtful) > count.requests)
        count.failed += doubtful;
    return count;
}

struct recent recent_until(const struct recent *r, uint64_t until_ms)
{
    struct recent before = { 0 };

    for (size_t i = 0, kept = 0; i < RECENT_SLOTS; i++) {
        if (r->slots[i].reported_ms <= until_ms)
            before.slots[kept++] = r->slots[i];
    }
    return before;
}

struct recent_count recent_since(const struct recent *r, uint64_t from_ms)
{
    return sum(r, 0, RECENT_SLOTS, from_ms);
}

struct recent_count recent_latest(const struct recent *r, uint64_t from_ms, uint64_t window_ms,
                                  uint64_t least)
{
    size_t end = 0;

    while (end < RECENT_SLOTS &&
           (r->slots[end].reported_ms >= window_ms || sum(r, 0, end, from_ms).requests < least))
        end++;
    return sum(r, 0, end, from_ms);
}

static double limit_of(uint32_t baseline_ppm)
{
    const uint32_t margin_ppm = MAX(baseline_ppm / 2, (uint32_t)MARGIN_PPM);

    return ((double)baseline_ppm + margin_ppm) / PPM;
}

bool recent_exceeds(struct recent_count count, uint32_t baseline_ppm)
{
    return count.failed > 1 &&
           (double)count.failed > limit_of(baseline_ppm) * (double)count.requests;
}

bool recent_goes_on(const struct recent *r, uint32_t baseline_ppm, uint64_t from_ms)
{
    const struct recent_count whole = recent_since(r, from_ms);

    if (whole.failed == 0)
        return false;
    const double least =
        MAX(limit_of(baseline_ppm), (double)whole.failed / (double)whole.requests / 2);

    for (size_t end = 1; end <= RECENT_SLOTS; end++) {
        const struct recent_count last = sum(r, 0, end, from_ms);

        if ((double)last.failed < least * (double)last.requests)
            return false;
    }
    return true;
}

bool recent_has_risen(struct recent_count before, struct recent_count after)
{
    if (before.requests == 0 || after.failed < FAILURES_MIN)
        return false;
    const double n = (double)before.requests, m = (double)after.requests;
    const double was = (double)before.failed / n, is = (double)after.failed / m;
    const double both = (double)(before.failed + after.failed) / (n + m);

    return is > was && (is - was) * (is - was) >= DEVIATIONS_APART * DEVIATIONS_APART * both *
                                                      (1 - both) * (1 / n + 1 / m);
}

bool recent_is_worse(struct recent_count before, struct recent_count after)
{
    if (!recent_has_risen(before, after))
        return false;
    const double was = (double)before.failed / (double)before.requests;

    return (double)after.failed / (double)after.requests >
           MIN(limit_of((uint32_t)(was * PPM)), was + (double)MARGIN_PPM_MAX / PPM);
}

static struct recent_count rise_before(const struct recent *r, size_t first, uint32_t baseline_ppm,
                                       uint64_t from_ms)
{
    const double limit = limit_of(baseline_ppm);

    for (size_t end = RECENT_SLOTS; end > first; end--) {
        if (r->slots[end - 1].failed + r->slots[end - 1].doubtful == 0)
            continue;
        const struct recent_count count = sum(r, first, end, from_ms);
        const double expected = limit * (double)count.requests;
        const double excess = (double)count.failed - expected;

        if (count.failed >= FAILURES_MIN && excess > 0 &&
            excess * excess >= DEVIATIONS * DEVIATIONS * expected * (1 - limit))
            return count;
    }
    return (struct recent_count){ 0 };
}

struct recent_count recent_rise(const struct recent *r, uint32_t baseline_ppm, uint64_t from_ms)
{
    return rise_before(r, 0, baseline_ppm, from_ms);
}

/* A few failures raise a doubt, but do not show that a route is broken. Among served requests it
 * takes more, because a site that always fails some has such spells by chance. */
static uint32_t share_ppm(struct recent_count count)
{
    const double share =
        (double)(count.failed + PRIOR_FAILED) / (double)(count.requests + PRIOR_REQUESTS);
    const uint64_t least = count.failed == count.requests ? FAILURES_MIN : 2 * FAILURES_MIN;

    return (uint32_t)(PPM * (count.failed < least ? MIN(share, 0.25) : share));
}

uint32_t recent_baseline_ppm(const struct recent *r, uint64_t now_ms)
{
    const uint64_t from_ms = now_ms - MIN(now_ms, (uint64_t)BASELINE_MS);
    struct recent_count count = { 0 };
    uint32_t worst_ppm = 0;

    for (size_t i = 0; i < RECENT_SLOTS; i++) {
        /* An outage is over if what has followed it is better by more than chance explains. */
        if (count.requests >= CALM_MIN && 4 * count.failed < count.requests &&
            sum(r, i, i + 1, from_ms).failed > 0 &&
            recent_is_worse(count, rise_before(r, i, share_ppm(count), from_ms)))
            break;
        count = sum(r, 0, i + 1, from_ms);
        /* A failure that has just begun would vanish in the average. */
        if (count.failed >= SPELL_MIN || (count.failed > 0 && count.failed == count.requests))
            worst_ppm = MAX(worst_ppm, share_ppm(count));
    }
    return MAX(worst_ppm, share_ppm(count));
}
