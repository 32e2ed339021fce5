#include "agentd/outlook/core/forecast.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

enum { FORMAT = 1, HOUR_S = 3600, DAY = 24, WEEK = 7 * DAY, PEAK_HOURS = 2, BLOCKS_MAX = 8 };

/* Each scale spans more than a day, so that it sees the fall of whatever is deleted daily. They
 * find growth that is continuous, that comes daily, and that rests at weekends. */
static const struct scale {
    size_t hours, blocks;
} scales[] = { { 4, BLOCKS_MAX }, { DAY, 4 }, { FORECAST_HOURS / 4, 4 } };

struct range {
    double low, high;
};

/* Returns the extremes of a column from an age on, as if each hour had grown at `rate` since. */
static struct range range_of(const struct history *h, size_t column, size_t from, size_t hours,
                             double rate)
{
    struct range r = { (double)UINT64_MAX, 0 };

    for (size_t age = from; age < from + hours; age++) {
        double value = (double)h->hours[age][column] + rate * (double)age;

        r = (struct range){ MIN(r.low, value), MAX(r.high, value) };
    }
    return r;
}

static int compare_rises(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* Returns the least and the median rise per hour from one block's lowest value to the next one's.
 * A burst that passes changes no lowest value, and one that stays changes only one rise. */
static struct range rises_of(const struct history *h, size_t column, const struct scale *s)
{
    double rises[BLOCKS_MAX];

    for (size_t i = 0; i + 1 < s->blocks; i++)
        rises[i] = range_of(h, column, i * s->hours, s->hours, 0).low -
                   range_of(h, column, (i + 1) * s->hours, s->hours, 0).low;
    qsort(rises, s->blocks - 1, sizeof(*rises), compare_rises);
    return (struct range){ rises[0] / (double)s->hours,
                           rises[s->blocks / 2 - 1] / (double)s->hours };
}

/* Growth counts only as far as every block has had half of it, including the one under way. */
static double growth_at(const struct history *h, const struct scale *s)
{
    const struct range rises = rises_of(h, FORECAST_LOW, s);
    const struct range last = range_of(h, FORECAST_LOW, 0, s->hours, 0);

    return MIN(rises.high, 2 * MIN(rises.low, (last.high - last.low) / (double)s->hours));
}

/* Returns the room that is left without today's bursts, but with the peak that each day has had at
 * about the same hour. */
static double room_of(const struct history *h, const struct disk_sample *s, double rate)
{
    double swing = 0;

    for (size_t hour = 0; hour < DAY; hour++) {
        double least = (double)UINT64_MAX;

        for (size_t age = hour; age < WEEK; age += DAY)
            least = MIN(least, range_of(h, FORECAST_HIGH, age, PEAK_HOURS, rate).high -
                                   range_of(h, FORECAST_LOW, age, DAY, rate).low);
        swing = MAX(swing, least);
    }
    return (double)s->used_bytes + (double)s->free_bytes -
           range_of(h, FORECAST_LOW, 0, DAY, rate).low - swing;
}

static struct forecast predict(const struct history *h, const struct disk_sample *s)
{
    struct forecast f = { .grower = "" };
    const struct scale *best = NULL;

    for (const struct scale *scale = scales; scale < scales + ARRAY_LEN(scales); scale++) {
        double rate = growth_at(h, scale);

        if (rate > f.bytes_per_hour) {
            f.bytes_per_hour = rate;
            best = scale;
        }
    }
    if (best == NULL)
        return f;
    double most = f.bytes_per_hour / 2;

    f.hours_left = MAX(room_of(h, s, f.bytes_per_hour), 0.0) / f.bytes_per_hour;
    f.is_filling =
        f.hours_left < DAY * (h->was_filling != 0 ? FORECAST_QUIET_DAYS : FORECAST_NOTICE_DAYS);
    for (size_t i = 0; i < FORECAST_USERS; i++) {
        double rate = rises_of(h, FORECAST_USER + i, best).high;

        if (rate >= most) {
            most = rate;
            f.grower = h->names[i];
        }
    }
    return f;
}

/* What came before the first sample counts as unchanging, and so never as growth. */
static void fill_column(struct history *h, size_t column, uint64_t bytes)
{
    for (size_t age = 0; age < FORECAST_HOURS; age++)
        h->hours[age][column] = bytes;
}

/* A user that is missing keeps its last size, because a new agent has yet to measure it. The
 * largest one without a column takes that of one with less than half its size. */
static bool note_users(struct history *h, const struct disk_sample *s)
{
    const struct disk_user *stranger = NULL;
    uint64_t bytes[FORECAST_USERS] = {};
    size_t smallest = 0;

    for (const struct disk_user *u = s->users; u < s->users + s->user_count; u++) {
        size_t i = 0;

        while (i < FORECAST_USERS && strncmp(h->names[i], u->name, FORECAST_NAME_BYTES - 1) != 0)
            i++;
        if (i < FORECAST_USERS)
            bytes[i] = h->hours[0][FORECAST_USER + i] = u->bytes;
        else if (stranger == NULL || u->bytes > stranger->bytes)
            stranger = u;
    }
    for (size_t i = 0; i < FORECAST_USERS; i++) {
        h->names[i][FORECAST_NAME_BYTES - 1] = '\0';
        if (bytes[i] < bytes[smallest] || h->names[i][0] == '\0')
            smallest = i;
    }
    if (stranger == NULL || stranger->bytes / 2 <= bytes[smallest])
        return false;
    (void)snprintf(h->names[smallest], FORECAST_NAME_BYTES, "%s", stranger->name);
    fill_column(h, FORECAST_USER + smallest, stranger->bytes);
    return true;
}

size_t forecast_add(struct history *h, const struct disk_sample *s, struct forecast *ret)
{
    const bool is_new = h->format != FORMAT, begins_hour = h->seconds >= HOUR_S;
    uint64_t *now = h->hours[0];

    if (is_new) {
        *h = (struct history){ .format = FORMAT };
        fill_column(h, FORECAST_LOW, s->used_bytes);
        fill_column(h, FORECAST_HIGH, s->used_bytes);
    } else if (begins_hour) {
        memmove(h->hours + 1, h->hours, sizeof(h->hours) - sizeof(h->hours[0]));
        h->seconds %= HOUR_S;
        h->age_hours++;
        now[FORECAST_LOW] = now[FORECAST_HIGH] = s->used_bytes;
    }
    h->seconds += s->seconds;
    now[FORECAST_LOW] = MIN(now[FORECAST_LOW], s->used_bytes);
    now[FORECAST_HIGH] = MAX(now[FORECAST_HIGH], s->used_bytes);
    const bool has_new_user = note_users(h, s);

    *ret = predict(h, s);
    ret->is_early = h->age_hours < 4 * DAY && ret->bytes_per_hour == 0;
    h->was_filling = ret->is_filling;
    return is_new || begins_hour || has_new_user ? sizeof(*h) : offsetof(struct history, hours[1]);
}
