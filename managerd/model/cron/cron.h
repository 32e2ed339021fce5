/* Computes the times of a cron expression in a time zone. Pure.
 *
 * A schedule that matches every hour is an interval: it has a time whenever the clocks show one.
 * The others have fixed times. Those that the clocks skip become one time right after the change,
 * and those that they show twice count only the first time. */
#ifndef SKEP_MANAGERD_MODEL_CRON_CRON_H
#define SKEP_MANAGERD_MODEL_CRON_CRON_H

#include "common/model/cron_text.h"
#include "managerd/model/cron/zone.h"

struct cron_time {
    int64_t local_s, utc_s;
};

/* Finds the first time whose local time is local_s or later. Returns false if there is none. */
bool cron_from_local(const struct cron *c, const struct zone *z, int64_t local_s,
                     struct cron_time *ret);
/* Finds the first time after utc_s. Returns false if there is none. */
bool cron_after(const struct cron *c, const struct zone *z, int64_t utc_s, struct cron_time *ret);
/* Returns the last time up to utc_s. `known` is a time of the schedule up to utc_s. */
struct cron_time cron_last(const struct cron *c, const struct zone *z, struct cron_time known,
                           int64_t utc_s);

#endif
