/* Parses cron expressions and computes their times in a time zone. Pure.
 *
 * An expression has the five fields of crontab(5), six with seconds in front, or is a name such as
 * "@daily".
 *
 * A schedule that matches every hour is an interval: it has a time whenever the clocks show one.
 * The others have fixed times. Those that the clocks skip become one time right after the change,
 * and those that they show twice count only the first time. */
#ifndef SKEP_MANAGERD_CRON_CRON_H
#define SKEP_MANAGERD_CRON_CRON_H

#include "managerd/cron/zone.h"

enum cron_field { CRON_SECOND, CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY };
enum { CRON_FIELDS = CRON_WEEKDAY + 1, CRON_CHARS_MAX = 255 };

struct cron {
    uint64_t values[CRON_FIELDS]; /* a bit for each value that matches */
    bool either_day;              /* the day of the month or the weekday has to match, not both */
    bool repeats; /* cron_after() finds a local time again when the clocks show it again */
};

struct cron_time {
    int64_t local_s, utc_s;
};

/* The error names the field that is wrong. */
int cron_parse(const char *text, struct cron *ret, struct err *e) MUST_CHECK;
/* Finds the first time whose local time is local_s or later. Returns false if there is none. */
bool cron_from_local(const struct cron *c, const struct zone *z, int64_t local_s,
                     struct cron_time *ret);
/* Finds the first time after utc_s. Returns false if there is none. */
bool cron_after(const struct cron *c, const struct zone *z, int64_t utc_s, struct cron_time *ret);
/* Returns the last time up to utc_s. `known` is a time of the schedule up to utc_s. */
struct cron_time cron_last(const struct cron *c, const struct zone *z, struct cron_time known,
                           int64_t utc_s);

#endif
