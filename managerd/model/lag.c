#include "managerd/model/lag.h"

#include <string.h>

#include "common/mem.h"

enum { SPAN_MS = 1000, US_PER_MS = 1000 };

void lag_init(struct lag *l, uint64_t now_ms)
{
    *l = (struct lag){ .now_ms = now_ms, .handled_ms = now_ms };
}

/* Returns the length of a span and its successor together, relative to their age. */
static double merge_cost(const struct lag *l, size_t i)
{
    int64_t begin_ms = l->spans[i].begin_ms;

    return (double)(l->spans[i + 1].end_ms - begin_ms) / (double)((int64_t)l->now_ms - begin_ms);
}

/* Makes room for a span. Old ones lose their precision first: only long deadlines reach them. */
static void merge_spans(struct lag *l)
{
    size_t best = 0;

    for (size_t i = 1; i + 1 < l->span_count; i++) {
        if (merge_cost(l, i) < merge_cost(l, best))
            best = i;
    }
    struct lag_span *first = &l->spans[best];

    first[1].begin_ms = first->begin_ms;
    first[1].excused_ms += first->excused_ms;
    l->span_count--;
    memmove(first, first + 1, (l->span_count - best) * sizeof(*first));
}

/* Records which part of the step_ms after handled_ms does not count, at a lag of round_ms. */
static void excuse(struct lag *l, uint64_t step_ms, uint64_t round_ms)
{
    int64_t end_ms = (int64_t)(l->handled_ms + step_ms);

    if (l->span_count == 0 || end_ms - l->spans[l->span_count - 1].begin_ms > SPAN_MS) {
        if (l->span_count == LAG_SPANS_MAX)
            merge_spans(l);
        l->spans[l->span_count++] = (struct lag_span){ .begin_ms = (int64_t)l->handled_ms };
    }
    struct lag_span *last = &l->spans[l->span_count - 1];

    l->counted_us += step_ms * LAG_ROUND_MS * US_PER_MS / round_ms;
    last->end_ms = end_ms;
    last->excused_ms += (int64_t)(step_ms - l->counted_us / US_PER_MS);
    l->counted_us %= US_PER_MS;
}

void lag_note(struct lag *l, uint64_t now_ms, uint64_t behind_ms)
{
    l->now_ms = MAX(l->now_ms, now_ms);
    behind_ms = MIN(behind_ms, l->now_ms - l->handled_ms);
    uint64_t step_ms = l->now_ms - behind_ms - l->handled_ms;
    uint64_t round_ms = step_ms >= LAG_PAUSE_MS ? MAX(l->peak_ms, step_ms) : l->peak_ms;

    if (step_ms > 0 && round_ms > LAG_ROUND_MS)
        excuse(l, step_ms, round_ms);
    l->handled_ms += step_ms;
    if (behind_ms >= l->peak_ms || l->handled_ms >= l->peak_at_ms) {
        l->peak_ms = behind_ms;
        l->peak_at_ms = l->now_ms;
    }
}

uint64_t lag_counted_ms(const struct lag *l, int64_t since_ms)
{
    int64_t counted_ms = (int64_t)l->handled_ms - since_ms;

    for (size_t i = l->span_count; i > 0 && l->spans[i - 1].end_ms > since_ms; i--)
        counted_ms -= MIN(l->spans[i - 1].excused_ms, l->spans[i - 1].end_ms - since_ms);
    return counted_ms > 0 ? (uint64_t)counted_ms : 0;
}

uint64_t lag_due_ms(const struct lag *l, int64_t since_ms, uint64_t wait_ms, uint64_t now_ms)
{
    uint64_t due_ms = (uint64_t)MAX(since_ms + (int64_t)wait_ms, (int64_t)0);

    if (l == NULL || due_ms > now_ms)
        return due_ms;
    uint64_t counted_ms = lag_counted_ms(l, since_ms);
    /* A late leader must not spend its time on asking about the last milliseconds. */
    uint64_t pause_ms = MIN(l->peak_ms, (uint64_t)LAG_ROUND_MS);

    return counted_ms >= wait_ms ? due_ms : now_ms + MAX(wait_ms - counted_ms, pause_ms);
}
