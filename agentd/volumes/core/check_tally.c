#include "agentd/volumes/core/check_tally.h"

#include "common/mem.h"
#include "common/text.h"

/* Tells whether all failures in a row came after the pause, also those that the log has dropped. */
static bool streak_follows_pause(const struct check_tally *t, const struct health_log *log)
{
    /* The time that the engine needs to start a check is not part of its timeout. */
    double round_ns = (double)log->interval_ns + (double)log->timeout_ns + (double)TEXT_NS_PER_S;

    return (double)(t->counted_ns - t->resumed_ns) > round_ns * (log->streak + 1.0);
}

void check_tally_update(struct check_tally *t, const struct health_log *log, int64_t now_ns)
{
    /* The clock may have been set back. */
    t->counted_ns = MIN(t->counted_ns, now_ns);
    if (t->resumed_ns != INT64_MAX)
        t->resumed_ns = MIN(t->resumed_ns, now_ns);

    for (uint32_t i = 0; i < log->count; i++) {
        const struct health_result *r = &log->results[i];

        if (r->end_ns <= t->counted_ns || r->end_ns > now_ns)
            continue;
        t->counted_ns = r->end_ns;
        t->last_excused = r->failed && r->start_ns <= t->resumed_ns;
        if (!t->last_excused)
            t->failures = r->failed ? t->failures + 1 : 0;
    }
    if (t->failures > log->streak || streak_follows_pause(t, log))
        t->failures = log->streak;
}

bool check_tally_awaits_check(const struct check_tally *t, const struct health_log *log,
                              int64_t end_ns)
{
    return t->last_excused && end_ns - t->counted_ns >= log->interval_ns;
}
