/* Plays weeks of synthetic disks, and looks for false alarms and for misses. Sizes are in GB, times
 * in hours, and the disk has 100 GB. */
#include "agentd/outlook/core/forecast.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "common/prng.h"
#include "test/lib/unit.h"

enum { DAY = 24, WEEK = 7 * DAY, SAMPLES_PER_HOUR = 2, SEEDS = 6 };
#define GB 1e9

/* Each member adds to the used space. Growth is per day, and begins at `from`. */
struct disk {
    double base, from, until;
    double steady, nightly, on_workdays, in_volume, in_logs;
    double tooth, tooth_hours; /* logs that grow until they are deleted; 0: each day */
    double copy;               /* that exists for two hours of each night */
    double build, build_every; /* the peak of an hour or two, at random times */
    double restore, restore_hours, restores; /* they stay, and begin a day apart at `from` */
    double noise;
    double freed, freed_at;
};

static double modulo(double t, double period)
{
    return t - period * (double)(uint64_t)(t / period);
}

static double days_of_growth(const struct disk *d, double t)
{
    return MAX((d->until > 0 ? MIN(t, d->until) : t) - d->from, 0.0) / DAY;
}

static double used_at(const struct disk *d, double t, double phase)
{
    const double days = days_of_growth(d, t), period = d->tooth_hours > 0 ? d->tooth_hours : DAY;
    const double weekday = modulo(days, 7);
    double used = d->base + (d->steady + d->in_volume + d->in_logs) * days +
                  d->nightly * (days - modulo(days, 1)) +
                  d->on_workdays * ((days - weekday) * 5 / 7 + MIN(weekday, 5.0)) +
                  d->tooth * modulo(t + phase, period) / period +
                  d->copy * (modulo(t + phase, DAY) < 2);

    for (int i = 0; i < (int)d->restores; i++)
        used += d->restore * MIN(MAX(t - d->from - i * DAY, 0.0) / d->restore_hours, 1.0);
    return used - (t >= d->freed_at ? d->freed : 0);
}

struct outcome {
    double first, last, full; /* the times of the first and the last notice; 0: never */
    unsigned starts;
    struct forecast at_first;
    char grower[FORECAST_NAME_BYTES]; /* of the last notice */
};

static struct outcome play(const struct disk *d, double hours, uint64_t seed)
{
    CLEANUP_FREE struct history *h = xcalloc(1, sizeof(*h));
    struct outcome o = {};
    struct prng dice;
    bool was_filling = false;
    double build_ends = 0;

    prng_init(&dice, seed);
    const double phase = (double)prng_below(&dice, DAY * 60) / 60;

    for (int i = 0; i < (int)hours * SAMPLES_PER_HOUR && o.full == 0; i++) {
        const double t = (double)i / SAMPLES_PER_HOUR, days = days_of_growth(d, t);
        double used = used_at(d, t, phase) + d->noise * (double)prng_below(&dice, 1000) / 1000;
        struct disk_user users[] = { { "archive", (uint64_t)(20 * GB) },
                                     { "shop_data", (uint64_t)((1 + d->in_volume * days) * GB) },
                                     { FORECAST_LOGS, (uint64_t)((1 + d->in_logs * days) * GB) } };
        struct forecast f;

        o.full = used >= 100 ? t : 0;
        if (d->build > 0 && prng_below(&dice, (uint64_t)d->build_every * SAMPLES_PER_HOUR) == 0)
            build_ends = t + 1 + (double)prng_below(&dice, 2);
        used = MIN(used + d->build * (t < build_ends), 100.0);
        (void)forecast_add(h,
                           &(struct disk_sample){ 3600 / SAMPLES_PER_HOUR, (uint64_t)(used * GB),
                                                  (uint64_t)((100 - used) * GB), users,
                                                  ARRAY_LEN(users) },
                           &f);
        if (f.is_filling && o.starts == 0)
            o = (struct outcome){ .first = t, .full = o.full, .at_first = f };
        if (f.is_filling) {
            o.last = t;
            (void)snprintf(o.grower, sizeof(o.grower), "%s", f.grower);
        }
        o.starts += f.is_filling && !was_filling;
        was_filling = f.is_filling;
    }
    return o;
}

static const struct disk harmless[] = {
    { .base = 97 },
    { .base = 90, .noise = 1 },
    { .base = 20, .steady = 1 },
    { .base = 60, .tooth = 38 },
    { .base = 60, .tooth = 35, .tooth_hours = 25, .noise = 0.2 },
    { .base = 60, .tooth = 35, .tooth_hours = 23 },
    { .base = 60, .tooth = 35, .tooth_hours = 7 },
    { .base = 30, .tooth = 30, .tooth_hours = WEEK },
    { .base = 50, .copy = 49 },
    { .base = 50, .build = 49, .build_every = 8, .noise = 0.5 },
    { .base = 30, .build = 65, .build_every = 120, .steady = 0.5 },
    { .base = 10, .restore = 85, .restore_hours = 0.1, .restores = 1, .from = 1 },
    { .base = 10, .restore = 85, .restore_hours = 3, .restores = 1, .from = 200 },
    { .base = 10, .restore = 85, .restore_hours = 20, .restores = 1, .from = 200 },
    { .base = 10, .restore = 40, .restore_hours = 2, .restores = 2, .from = 200 },
    { .base = 10, .restore = 60, .restore_hours = 2, .restores = 1, .from = 99, .steady = 0.3 },
    { .base = 30, .tooth = 10, .copy = 15, .build = 20, .build_every = 12, .steady = 0.2 },
    { .base = 70, .steady = -2, .tooth = 25 },
};

TEST_LOOP(bursts_and_cycles_raise_no_alarm, 0, ARRAY_LEN(harmless) * SEEDS)
{
    const struct outcome o = play(&harmless[_i / SEEDS], 4 * WEEK, (uint64_t)_i);

    ck_assert_msg(o.starts == 0 && o.full == 0, "disk %d: notice at hour %.0f, full at %.0f",
                  _i / SEEDS, o.first, o.full);
}

static const struct {
    struct disk disk;
    double warning_hours; /* at least */
    const char *grower;
} filling[] = {
    { { .base = 50, .in_volume = 2 }, 6.5 * DAY, "shop_data" },
    { { .base = 50, .in_logs = 3, .in_volume = 0.5, .noise = 0.1 }, 6 * DAY, FORECAST_LOGS },
    { { .base = 50, .steady = 2, .in_volume = 1 }, 6.5 * DAY, "" },
    { { .base = 90, .in_volume = 0.3, .noise = 0.1 }, 5 * DAY, "shop_data" },
    { { .base = 40, .in_volume = 15, .from = 300 }, 2.5 * DAY, "shop_data" },
    { { .base = 40, .in_logs = 30 }, 12, FORECAST_LOGS },
    { { .base = 40, .nightly = 4 }, 5 * DAY, "" },
    { { .base = 40, .on_workdays = 3 }, 5 * DAY, "" },
    { { .base = 30, .in_volume = 2, .tooth = 20 }, 5 * DAY, "shop_data" },
    { { .base = 30, .in_volume = 2, .copy = 30 }, 5 * DAY, "shop_data" },
    { { .base = 50, .in_volume = 2, .build = 10, .build_every = 30 }, 5 * DAY, "shop_data" },
    { { .base = 40, .in_volume = 2, .freed = 10, .freed_at = 200 }, 6.5 * DAY, "shop_data" },
};

TEST_LOOP(growth_is_reported_days_ahead_until_the_disk_is_full, 0, ARRAY_LEN(filling) * SEEDS)
{
    const int row = _i / SEEDS;
    const struct outcome o = play(&filling[row].disk, 8 * WEEK, (uint64_t)_i);
    const double left = o.full - o.first;

    ck_assert_msg(o.starts >= 1 && o.starts <= 2 && left >= filling[row].warning_hours &&
                      o.last == o.full,
                  "disk %d: %u notices from hour %.0f to %.0f, full at %.0f", row, o.starts,
                  o.first, o.last, o.full);
    ck_assert_msg(left <= 2 * WEEK, "disk %d: the notice came %.0f hours ahead", row, left);
    ck_assert_str_eq(o.grower, filling[row].grower);
}

TEST(the_forecast_of_steady_growth_is_exact)
{
    const struct outcome o = play(&(struct disk){ .base = 50, .steady = 2 }, 8 * WEEK, 1);

    ck_assert_double_eq_tol(o.at_first.hours_left, o.full - o.first, 2);
    ck_assert_double_eq_tol(o.at_first.bytes_per_hour * DAY, 2 * GB, 0.01 * GB);
}

TEST(freeing_space_ends_the_notice_at_once)
{
    const struct disk d = { .base = 50, .steady = 2, .freed = 30, .freed_at = 22 * DAY };
    const struct outcome o = play(&d, 4 * WEEK, 1);

    ck_assert_uint_eq(o.starts, 1);
    ck_assert_double_eq_tol(o.last, d.freed_at, 1);
}

TEST(the_notice_ends_when_the_growth_has_stopped)
{
    const struct disk d = { .base = 50, .steady = 2, .until = 22 * DAY };
    const struct outcome o = play(&d, 5 * WEEK, 1);

    ck_assert_uint_eq(o.starts, 1);
    ck_assert(o.last >= d.until && o.last <= d.until + 3 * DAY);
}

TEST_LOOP(a_short_history_without_growth_proves_nothing, 0, 2)
{
    CLEANUP_FREE struct history *h = xcalloc(1, sizeof(*h));
    struct forecast f;

    for (uint64_t hour = 0; hour < WEEK; hour++) {
        (void)forecast_add(h, &(struct disk_sample){ 3600, hour * (uint64_t)_i, 9999, NULL, 0 },
                           &f);
        if (hour % DAY == 0)
            ck_assert_int_eq(f.is_early, hour < (_i == 0 ? 4 * DAY : 2 * DAY));
    }
}

TEST(a_volume_that_grows_displaces_smaller_ones)
{
    CLEANUP_FREE struct history *h = xcalloc(1, sizeof(*h));
    struct disk_user users[3 * FORECAST_USERS];
    char names[ARRAY_LEN(users)][8];
    struct forecast f = {};

    for (size_t i = 0; i < ARRAY_LEN(users); i++) {
        (void)snprintf(names[i], sizeof(names[i]), "v%zu", i);
        users[i] = (struct disk_user){ names[i], 1000 };
    }
    for (uint64_t hour = 0; hour < 100; hour++) {
        users[40].bytes = hour * 100;
        (void)forecast_add(
            h, &(struct disk_sample){ 3600, 50000 + hour * 100, 1000, users, ARRAY_LEN(users) },
            &f);
    }
    ck_assert_str_eq(f.grower, "v40");
}

/* The agent writes only the part that forecast_add() names. */
TEST_LOOP(any_file_is_safe_and_the_changed_part_is_named, 0, 20)
{
    CLEANUP_FREE struct history *h = xcalloc(1, sizeof(*h)), *file = xcalloc(1, sizeof(*file));
    struct disk_user user = { "data", 0 };
    struct forecast f;
    struct prng dice;

    prng_init(&dice, (uint64_t)_i);
    for (size_t i = 0; i < sizeof(*h); i++)
        ((uint8_t *)h)[i] = (uint8_t)(1 + prng_below(&dice, 255));
    h->format = (uint32_t)_i % 2;
    *file = *h;
    for (uint64_t i = 1; i < 200; i++) {
        user.bytes = i;
        size_t size = forecast_add(h, &(struct disk_sample){ 60, i, 1000, &user, 1 }, &f);

        memcpy(file, h, size);
        ck_assert_mem_eq(file, h, sizeof(*h));
        ck_assert(f.hours_left >= 0 && strlen(f.grower) < FORECAST_NAME_BYTES);
    }
}
