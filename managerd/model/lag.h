/* Keeps the leader's own lateness out of the deadlines that it sets for others. Time counts only
 * up to the oldest input that may be unhandled. While the leader is late, each pass through its
 * backlog counts as LAG_ROUND_MS, because the other side spends the rest waiting for an answer.
 * Deadlines therefore stretch with the lag, but they still pass. */
#ifndef SKEP_MANAGERD_MODEL_LAG_H
#define SKEP_MANAGERD_MODEL_LAG_H

#include <stddef.h>
#include <stdint.h>

enum {
    LAG_ROUND_MS = 500,
    LAG_PAUSE_MS = 2000, /* this much time between two notes means that the leader did not run */
    LAG_SPANS_MAX = 64,
};

struct lag {
    uint64_t now_ms;     /* of the last note */
    uint64_t handled_ms; /* all input that arrived until then was handled */
    uint64_t peak_ms;    /* the greatest lag; it holds until the input of peak_at_ms is handled */
    uint64_t peak_at_ms;
    uint64_t counted_us; /* the fraction of a millisecond that is left to count */
    struct lag_span {
        int64_t begin_ms, end_ms;
        int64_t excused_ms;
    } spans[LAG_SPANS_MAX]; /* the oldest first */
    size_t span_count;
};

void lag_init(struct lag *l, uint64_t now_ms);
/* Notes that the input of the last behind_ms may be unhandled. */
void lag_note(struct lag *l, uint64_t now_ms, uint64_t behind_ms);
/* Returns how much of the time from since_ms to the last note counts against others. */
uint64_t lag_counted_ms(const struct lag *l, int64_t since_ms);
/* Returns at most now_ms if a wait is over, and otherwise when to ask again. With l NULL, all time
 * counts. */
uint64_t lag_due_ms(const struct lag *l, int64_t since_ms, uint64_t wait_ms, uint64_t now_ms);

#endif
