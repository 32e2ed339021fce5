#include "managerd/cron/cron.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "managerd/cron/calendar.h"
#include "common/mem.h"

#define BLANKS " \t"

/* February 29 falls on a given weekday at least once in 40 years. */
enum { SEARCH_DAYS = 41 * 366, NUMBER_MAX = 1000, NAME_CHARS = 3 };

static const struct field {
    const char *title;
    int min, max;
    const char *names; /* of the values from min on */
    const char *values;
} fields[CRON_FIELDS] = {
    { "second", 0, 59, "", "0 to 59" },
    { "minute", 0, 59, "", "0 to 59" },
    { "hour", 0, 23, "", "0 to 23" },
    { "day of the month", 1, 31, "", "1 to 31" },
    { "month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec", "1 to 12 or jan to dec" },
    { "day of the week", 0, 7, "sunmontuewedthufrisat", "0 to 7 or sun to sat" },
};

static bool is_interval(const struct cron *c)
{
    return c->values[CRON_HOUR] == (UINT64_C(1) << 24) - 1;
}

/* ---- parsing ---- */

static bool take_number(const char **at, int *ret)
{
    const char *start = *at;

    for (*ret = 0; isdigit((unsigned char)**at) && *ret < NUMBER_MAX; ++*at)
        *ret = *ret * 10 + (**at - '0');
    return *at > start;
}

static bool take_value(const char **at, const struct field *f, int *ret)
{
    for (size_t i = 0; f->names[i] != '\0'; i += NAME_CHARS) {
        if (strncasecmp(*at, f->names + i, NAME_CHARS) == 0) {
            *at += NAME_CHARS;
            *ret = f->min + (int)(i / NAME_CHARS);
            return true;
        }
    }
    return take_number(at, ret) && *ret >= f->min && *ret <= f->max;
}

/* Takes a star, a value or a range, and its step. */
static bool take_range(const char **at, const struct field *f, uint64_t *values)
{
    int first = f->min, last = f->max, step = 1;

    if (**at == '*') {
        ++*at;
    } else if (!take_value(at, f, &first)) {
        return false;
    } else if (**at == '-') {
        ++*at;
        if (!take_value(at, f, &last))
            return false;
        if (f == &fields[CRON_WEEKDAY] && last == 0 && first > 0)
            last = 7; /* as in "sat-sun" */
    } else if (**at != '/') {
        last = first;
    }
    if (**at == '/') {
        ++*at;
        if (!take_number(at, &step))
            return false;
    }
    if (first > last || step < 1 || step > f->max - f->min + 1)
        return false;
    for (int value = first; value <= last; value += step)
        *values |= UINT64_C(1) << value;
    return true;
}

static int parse_field(const char *text, const struct field *f, uint64_t *values, struct err *e)
{
    size_t size = strcspn(text, BLANKS);

    for (const char *at = text; take_range(&at, f, values); at++) {
        if (at == text + size)
            return 0;
        if (*at != ',')
            break;
    }
    return err_set(e, ERR_INVALID,
                   "the %s \"%.*s\" is not valid: use %s, *, a list (1,3), a rising range (1-5) or "
                   "a step within these values (*/2)",
                   f->title, (int)MIN(size, (size_t)40), text, f->values);
}

static const char *expand_name(const char *text)
{
    static const char *const names[][2] = {
        { "@hourly", "0 * * * *" },   { "@daily", "0 0 * * *" },   { "@midnight", "0 0 * * *" },
        { "@weekly", "0 0 * * 0" },   { "@monthly", "0 0 1 * *" }, { "@yearly", "0 0 1 1 *" },
        { "@annually", "0 0 1 1 *" },
    };

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(text, names[i][0]) == 0)
            return names[i][1];
    }
    return NULL;
}

int cron_parse(const char *text, struct cron *ret, struct err *e)
{
    const char *words[CRON_FIELDS + 1] = { "0" }; /* the seconds, unless they are given */
    struct cron c = { 0 };
    size_t count = 0;

    if (strlen(text) > CRON_CHARS_MAX)
        return err_set(e, ERR_INVALID, "it is longer than %d characters; use ranges and steps",
                       CRON_CHARS_MAX);
    const char *at = text[0] == '@' ? expand_name(text) : text;

    if (at == NULL)
        return err_set(e, ERR_INVALID,
                       "use @hourly, @daily, @weekly, @monthly, @yearly, or five fields such as "
                       "\"*/10 * * * *\"");
    for (at += strspn(at, BLANKS); *at != '\0'; at += strspn(at, BLANKS)) {
        if (++count <= CRON_FIELDS)
            words[count] = at;
        at += strcspn(at, BLANKS);
    }
    if (count != CRON_FIELDS - 1 && count != CRON_FIELDS)
        return err_set(e, ERR_INVALID,
                       "it needs five fields and has %zu: write minute, hour, day of the month, "
                       "month and day of the week in quotes, such as \"0 3 * * *\"",
                       count);
    const char **word = words + (count == CRON_FIELDS);

    for (size_t i = 0; i < CRON_FIELDS; i++) {
        int rc = parse_field(word[i], &fields[i], &c.values[i], e);

        if (rc < 0)
            return rc;
    }
    c.values[CRON_WEEKDAY] |= c.values[CRON_WEEKDAY] >> 7; /* 7 is Sunday too */
    c.either_day = word[CRON_DAY][0] != '*' && word[CRON_WEEKDAY][0] != '*';
    c.repeats = is_interval(&c);
    *ret = c;
    return 0;
}

/* ---- searching ---- */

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
            if (!is_interval(c)) {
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
