#include "managerd/model/cron/zone.h"

#include <ctype.h>
#include <string.h>

#include "managerd/model/cron/calendar.h"

enum {
    HEADER_BYTES = 44,
    TYPE_BYTES = 6,
    FOOTER_BYTES_MAX = 127,
    HOUR_S = 3600,
    OFFSET_S_MAX = 24 * HOUR_S,
    RULE_HOURS_MAX = 167,
};

/* ---- the footer: a POSIX TZ string such as "CET-1CEST,M3.5.0,M10.5.0/3" ---- */

static bool take(const char **at, char c)
{
    if (**at != c)
        return false;
    ++*at;
    return true;
}

static bool take_number(const char **at, int min, int max, int *ret)
{
    const char *start = *at;
    int value = 0;

    while (isdigit((unsigned char)**at) && value <= max)
        value = value * 10 + (*(*at)++ - '0');
    *ret = value;
    return *at > start && value >= min && value <= max;
}

static bool take_name(const char **at)
{
    const char *start = *at;

    if (take(at, '<')) {
        *at += strcspn(*at, ">");
        return take(at, '>');
    }
    while (isalpha((unsigned char)**at))
        ++*at;
    return *at > start;
}

static bool take_time(const char **at, int hours_max, int32_t *ret_s)
{
    bool negative = !take(at, '+') && take(at, '-');
    int hours = 0, minutes = 0, seconds = 0;

    if (!take_number(at, 0, hours_max, &hours) ||
        (take(at, ':') && !take_number(at, 0, 59, &minutes)) ||
        (take(at, ':') && !take_number(at, 0, 59, &seconds)))
        return false;
    *ret_s = (negative ? -1 : 1) * (hours * HOUR_S + minutes * 60 + seconds);
    return true;
}

/* POSIX counts offsets to the west. */
static bool take_offset(const char **at, int32_t *ret_s)
{
    int32_t west_s = 0;
    bool ok = take_time(at, 23, &west_s);

    *ret_s = -west_s;
    return ok;
}

static bool take_rule(const char **at, struct zone_rule *r)
{
    bool ok = take(at, ',');

    r->time_s = 2 * HOUR_S;
    r->form = (char)(take(at, 'M') ? 'M' : take(at, 'J') ? 'J' : 'D');
    if (r->form == 'M')
        ok = ok && take_number(at, 1, 12, &r->month) && take(at, '.') &&
             take_number(at, 1, 5, &r->week) && take(at, '.') && take_number(at, 0, 6, &r->day);
    else
        ok = ok && take_number(at, r->form == 'J', 365, &r->day);
    return ok && (!take(at, '/') || take_time(at, RULE_HOURS_MAX, &r->time_s));
}

static bool parse_footer(const uint8_t *data, size_t size, struct zone *z)
{
    char text[FOOTER_BYTES_MAX + 1] = "";
    const char *at = text;

    if (size < 2 || size > FOOTER_BYTES_MAX || data[0] != '\n' || data[size - 1] != '\n')
        return false;
    memcpy(text, data + 1, size - 2);
    if (*at == '\0')
        return true;
    if (!take_name(&at) || !take_offset(&at, &z->standard_s))
        return false;
    if (*at == '\0')
        return true; /* the offset of the last transition stays */
    z->has_rules = true;
    z->daylight_s = z->standard_s + HOUR_S;
    return take_name(&at) && (*at == ',' || take_offset(&at, &z->daylight_s)) &&
           take_rule(&at, &z->start) && take_rule(&at, &z->end) && *at == '\0';
}

/* ---- the tables ---- */

static uint64_t big_endian(const uint8_t *at, size_t size)
{
    uint64_t value = 0;

    for (size_t i = 0; i < size; i++)
        value = value << 8 | at[i];
    return value;
}

struct block {
    const uint8_t *data; /* after the header */
    uint64_t leap_count, time_count, type_count;
    size_t size; /* with the header */
};

static bool parse_block(const uint8_t *data, size_t size, uint64_t time_bytes, struct block *b)
{
    if (size < HEADER_BYTES || memcmp(data, "TZif", 4) != 0 || data[4] < '2')
        return false;
    b->data = data + HEADER_BYTES;
    b->leap_count = big_endian(data + 28, 4);
    b->time_count = big_endian(data + 32, 4);
    b->type_count = big_endian(data + 36, 4);
    uint64_t total = HEADER_BYTES + big_endian(data + 20, 4) + big_endian(data + 24, 4) +
                     b->leap_count * (time_bytes + 4) + b->time_count * (time_bytes + 1) +
                     b->type_count * TYPE_BYTES + big_endian(data + 40, 4);

    b->size = (size_t)total;
    return total <= size;
}

static bool parse_type(const struct block *b, size_t index, int32_t *ret_s)
{
    if (index >= b->type_count)
        return false;
    *ret_s = (int32_t)(uint32_t)big_endian(b->data + b->time_count * 9 + index * TYPE_BYTES, 4);
    return *ret_s >= -OFFSET_S_MAX && *ret_s <= OFFSET_S_MAX;
}

static bool parse_transitions(const struct block *b, struct zone *z)
{
    if (b->time_count > ZONE_TRANSITIONS_MAX || !parse_type(b, 0, &z->first_offset_s))
        return false;
    z->count = (size_t)b->time_count;
    for (size_t i = 0; i < z->count; i++) {
        z->at_s[i] = (int64_t)big_endian(b->data + i * 8, 8);
        if ((i > 0 && z->at_s[i] <= z->at_s[i - 1]) ||
            !parse_type(b, b->data[z->count * 8 + i], &z->offset_s[i]))
            return false;
    }
    return true;
}

int zone_parse(const uint8_t *data, size_t size, struct zone *ret, struct err *e)
{
    struct block old = { 0 }, b = { 0 }; /* the first block has 32-bit times for old readers */

    memset(ret, 0, sizeof(*ret));
    if (!parse_block(data, size, 4, &old) ||
        !parse_block(data + old.size, size - old.size, 8, &b) || !parse_transitions(&b, ret) ||
        !parse_footer(data + old.size + b.size, size - old.size - b.size, ret))
        return err_set(e, ERR_INVALID, "it is not a valid TZif file");
    if (b.leap_count > 0)
        return err_set(e, ERR_INVALID, "it counts leap seconds");
    return 0;
}

/* ---- conversion ---- */

static int64_t rule_local_s(const struct zone_rule *r, int64_t year)
{
    int64_t day = calendar_first_day(year, 1) + r->day;

    if (r->form == 'J') {
        day = r->day < 60 ? day - 1 : calendar_first_day(year, 3) + r->day - 60;
    } else if (r->form == 'M') {
        day = calendar_first_day(year, r->month);
        day += (r->day - calendar_weekday(day) + 7) % 7 + (r->week - 1) * 7;
        if (day >= calendar_first_day(year, r->month + 1))
            day -= 7; /* week 5 means the last */
    }
    return day * CALENDAR_DAY_S + r->time_s;
}

static int32_t offset_by_rules(const struct zone *z, int64_t utc_s)
{
    int64_t year = calendar_date(calendar_day_of(utc_s)).year;
    int64_t started = INT64_MIN, ended = INT64_MIN;

    for (int64_t y = year - 1; y <= year + 1; y++) {
        int64_t start = rule_local_s(&z->start, y) - z->standard_s;
        int64_t end = rule_local_s(&z->end, y) - z->daylight_s;

        started = start <= utc_s ? start : started;
        ended = end <= utc_s ? end : ended;
    }
    return started >= ended ? z->daylight_s : z->standard_s;
}

int32_t zone_offset_s(const struct zone *z, int64_t utc_s)
{
    size_t low = 0, high = z->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (z->at_s[middle] <= utc_s)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == z->count && z->has_rules)
        return offset_by_rules(z, utc_s);
    return low == 0 ? z->first_offset_s : z->offset_s[low - 1];
}

bool zone_to_utc(const struct zone *z, int64_t local_s, int64_t *ret_utc_s)
{
    /* The offset from before a transition is tried first, which gives the earlier moment. */
    for (int64_t days = -1; days <= 1; days++) {
        int32_t offset_s = zone_offset_s(z, local_s + days * CALENDAR_DAY_S);

        if (zone_offset_s(z, local_s - offset_s) == offset_s) {
            *ret_utc_s = local_s - offset_s;
            return true;
        }
    }
    return false;
}
