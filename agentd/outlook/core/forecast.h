/* Predicts when a file system is full, and names what grows on it (README.md). It counts the time
 * that the samples cover and reads no clock, so a jump of the clock cannot mislead it. Pure. */
#ifndef SKEP_AGENTD_OUTLOOK_CORE_FORECAST_H
#define SKEP_AGENTD_OUTLOOK_CORE_FORECAST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { FORECAST_HOURS = 12 * 24, FORECAST_USERS = 16, FORECAST_NAME_BYTES = 256 };
/* A disk fills from the first on, and until the second, so that its notice does not flap. */
enum { FORECAST_NOTICE_DAYS = 7, FORECAST_QUIET_DAYS = 10 };
#define FORECAST_LOGS "/logs" /* the user for all containers' logs; no volume's name */

/* The columns of an hour: the least and the most used bytes, and then each user's last size. */
enum { FORECAST_LOW, FORECAST_HIGH, FORECAST_USER, FORECAST_COLUMNS = 2 + FORECAST_USERS };

/* This is also the format of a file, so any content is safe. Zeroes are an empty history. */
struct history {
    uint32_t format, seconds; /* of the current hour */
    uint32_t was_filling, age_hours;
    uint64_t hours[FORECAST_HOURS][FORECAST_COLUMNS]; /* the current one first */
    char names[FORECAST_USERS][FORECAST_NAME_BYTES];
};

struct disk_user {
    const char *name;
    uint64_t bytes;
};
struct disk_sample {
    uint32_t seconds; /* since the last one */
    uint64_t used_bytes, free_bytes;
    struct disk_user *users;
    size_t user_count;
};
struct forecast {
    double bytes_per_hour, hours_left; /* both 0: it does not grow steadily */
    bool is_filling, is_early;         /* too early to say that it does not grow */
    const char *grower;                /* points into the history; "": it is not known */
};

/* Returns how many bytes at the start of h may have changed. */
size_t forecast_add(struct history *h, const struct disk_sample *s, struct forecast *ret);

#endif
