#include "managerd/model/cron/cron.h"

#include "common/mem.h"
#include "managerd/model/cron/calendar.h"

/* February 29 falls on a given weekday at least once in 40 years. */
enum { SEARCH_DAYS = 41 * 366 };

static bool has(const struct cron *c, enum cron_field field, int64_t value)
{
    return (c->values[field] >> value & 1) != 0;
}

static bool has_day(const struct cron *c, int64_t day)
{
    struct date d = calendar_date(day);
    bool of_month = has(c, CRON_DAY, d.day), of_week = has(c, CRON_WEEKDAY, calendar_weekday(day));

    return has(c, CRON_MONTH, d.month) &&
           (c->either_day ? of_month || of_week : of_month && of_week);
}

/* Returns the first matching second of a day from `s` on, or CALENDAR_DAY_S. */
static int64_t next_in_day(const struct cron *c, int64_t s)
{
    while (s < CALENDAR_DAY_S) {
        if (!has(c, CRON_HOUR, s / 3600))
            s += 3600 - s % 3600;
        else if (!has(c, CRON_MINUTE, s / 60 % 60))
            s += 60 - s % 60;
        else if (!has(c, CRON_SECOND, s % 60))
            s++;
        else
            break;
    }
    return s;
}

/* Returns the moment of a change of the clocks that is less than a day away from near_s. */
static struct cron_time change_near(const struct zone *z, int64_t near_s)
{
    int64_t before = near_s - CALENDAR_DAY_S, after = near_s + CALENDAR_DAY_S;
    int32_t offset_s = zone_offset_s(z, before);

    while (after - before > 1) {
        int64_t middle = before + (after - before) / 2;

        if (zone_offset_s(z, middle) == offset_s)
            before = middle;
        else
            after = middle;
    }
    return (struct cron_time){ .local_s = after + zone_offset_s(z, after), .utc_s = after };
}

bool cron_from_local(const struct cron *c, const struct zone *z, int64_t local_s,
                     struct cron_time *ret)
{
    int64_t utc_s = 0;

    if (zone_to_utc(z, local_s, &utc_s)) /* the second after a gap stands for all of the gap */
        local_s = MIN(local_s, utc_s + zone_offset_s(z, utc_s - 1));
    int64_t first = calendar_day_of(local_s);

    for (int64_t day = first; day < first + SEARCH_DAYS; day++) {
        int64_t midnight = day * CALENDAR_DAY_S;

        if (!has_day(c, day))
            continue;
        for (int64_t s = next_in_day(c, MAX(local_s - midnight, (int64_t)0)); s < CALENDAR_DAY_S;
             s = next_in_day(c, s + 1)) {
            if (zone_to_utc(z, midnight + s, &ret->utc_s)) {
                ret->local_s = midnight + s;
                return true;
            }
            if (!cron_is_interval(c)) {
                *ret = change_near(z, midnight + s);
                return true;
            }
        }
    }
    return false;
}

/* Replaces *next by an earlier time after utc_s that the clocks show for the second time. */
static void prefer_repeated(const struct cron *c, const struct zone *z, int64_t utc_s,
                            struct cron_time *next)
{
    int32_t offset_s = zone_offset_s(z, utc_s + CALENDAR_DAY_S);
    struct cron_time t = { 0 };

    if (zone_offset_s(z, utc_s - CALENDAR_DAY_S) <= offset_s ||
        !cron_from_local(c, z, MAX(utc_s + 1, change_near(z, utc_s).utc_s) + offset_s, &t))
        return;
    t.utc_s = t.local_s - offset_s;
    if (t.utc_s < next->utc_s && zone_offset_s(z, t.utc_s) == offset_s)
        *next = t;
}

bool cron_after(const struct cron *c, const struct zone *z, int64_t utc_s, struct cron_time *ret)
{
    struct cron_time t = { .local_s = utc_s + zone_offset_s(z, utc_s) };

    /* After the clocks were set back, some of the local times ahead have already been. */
    do {
        if (!cron_from_local(c, z, t.local_s + 1, &t))
            return false;
    } while (t.utc_s <= utc_s);
    if (c->repeats)
        prefer_repeated(c, z, utc_s, &t);
    *ret = t;
    return true;
}

/* Bisects, because there may be millions of times in between. */
struct cron_time cron_last(const struct cron *c, const struct zone *z, struct cron_time known,
                           int64_t utc_s)
{
    while (known.utc_s < utc_s) {
        int64_t middle = known.utc_s + (utc_s - known.utc_s) / 2;
        struct cron_time t = { 0 };

        if (cron_after(c, z, middle, &t) && t.utc_s <= utc_s)
            known = t;
        else
            utc_s = middle;
    }
    return known;
}
