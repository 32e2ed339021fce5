/* Parses cron expressions: the five fields of crontab(5), six with seconds in front, or a name such
 * as "@daily". Pure. */
#ifndef SKEP_COMMON_MODEL_CRON_TEXT_H
#define SKEP_COMMON_MODEL_CRON_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

enum cron_field { CRON_SECOND, CRON_MINUTE, CRON_HOUR, CRON_DAY, CRON_MONTH, CRON_WEEKDAY };
enum { CRON_FIELDS = CRON_WEEKDAY + 1, CRON_CHARS_MAX = 255 };

struct cron {
    uint64_t values[CRON_FIELDS]; /* a bit for each value that matches */
    bool either_day;              /* the day of the month or the weekday has to match, not both */
    bool repeats; /* cron_after() finds a local time again when the clocks show it again */
};

/* The error names the field that is wrong. */
int cron_parse(const char *text, struct cron *ret, struct err *e) MUST_CHECK;
/* Tells whether the schedule matches every hour. */
bool cron_is_interval(const struct cron *c);

#endif
