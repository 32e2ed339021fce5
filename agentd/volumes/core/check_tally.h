/* Counts the failed health checks of a container that the agent pauses. The engine goes on checking
 * a frozen container, and those checks fail. The tally leaves out each failure that has met a
 * pause. Times are of the wall clock, like those in the engine's log. Pure. */
#ifndef SKEP_AGENTD_VOLUMES_CORE_CHECK_TALLY_H
#define SKEP_AGENTD_VOLUMES_CORE_CHECK_TALLY_H

#include "agentd/tasks/core/facts.h"

/* All zero: the container was never paused. Update the tally just before each new pause, because
 * the pause excuses every earlier failure that has not been counted. */
struct check_tally {
    int64_t resumed_ns; /* INT64_MAX during the pause */
    int64_t counted_ns; /* when the newest check that was counted ended */
    bool last_excused;  /* that check failed because of a pause */
    uint32_t failures;  /* in a row */
};

void check_tally_update(struct check_tally *t, const struct health_log *log, int64_t now_ns);
/* Tells whether a pause that lasts until end_ns could spoil a second check in a row. */
bool check_tally_awaits_check(const struct check_tally *t, const struct health_log *log,
                              int64_t end_ns);

#endif
