/* Converts between days since 1970-01-01 and dates of the Gregorian calendar. Pure. */
#ifndef SKEP_MANAGERD_MODEL_CRON_CALENDAR_H
#define SKEP_MANAGERD_MODEL_CRON_CALENDAR_H

#include <stdint.h>

#define CALENDAR_DAY_S INT64_C(86400)

struct date {
    int64_t year;
    int month; /* 1 to 12 */
    int day;   /* 1 to 31 */
};

/* Returns the day that contains a time in seconds since 1970. */
int64_t calendar_day_of(int64_t time_s);
/* month may be 13, which is January of the next year. */
int64_t calendar_first_day(int64_t year, int month);
struct date calendar_date(int64_t day);
/* Returns 0 for Sunday to 6 for Saturday. */
int calendar_weekday(int64_t day);

#endif
