#include "managerd/model/cron/calendar.h"

enum { DAYS_IN_400_YEARS = 146097, LEAP_DAYS_BEFORE_1970 = 477, THURSDAY = 4 };

static int64_t divide_down(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

int64_t calendar_day_of(int64_t time_s)
{
    return divide_down(time_s, CALENDAR_DAY_S);
}

int64_t calendar_first_day(int64_t year, int month)
{
    static const int before[] = { 0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365 };
    int64_t last = month > 2 ? year : year - 1; /* the last year whose February has passed */
    int64_t leap_days = divide_down(last, 4) - divide_down(last, 100) + divide_down(last, 400);

    return (year - 1970) * 365 + leap_days - LEAP_DAYS_BEFORE_1970 + before[month - 1];
}

struct date calendar_date(int64_t day)
{
    struct date d = { .year = 1971 + divide_down(day * 400, DAYS_IN_400_YEARS) };

    while (calendar_first_day(d.year, 1) > day)
        d.year--;
    d.month = 1 + (int)((day - calendar_first_day(d.year, 1)) / 31);
    if (d.month < 12 && calendar_first_day(d.year, d.month + 1) <= day)
        d.month++;
    d.day = 1 + (int)(day - calendar_first_day(d.year, d.month));
    return d;
}

int calendar_weekday(int64_t day)
{
    return (int)(day + THURSDAY - 7 * divide_down(day + THURSDAY, 7));
}
