/* Parses a time zone's rules from a TZif file (RFC 8536), and converts between UTC and local time.
 * Pure, unlike the C library's functions, which also know only one zone per process.
 *
 * A local time is the reading of the zone's clocks, counted in seconds as if it were UTC. */
#ifndef SKEP_MANAGERD_MODEL_CRON_ZONE_H
#define SKEP_MANAGERD_MODEL_CRON_ZONE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

enum { ZONE_TRANSITIONS_MAX = 1024 };

/* A yearly change of the clocks. */
struct zone_rule {
    char form; /* 'M': month, week and weekday; 'J': day from 1 without leap days; 'D': from 0 */
    int month, week, day;
    int32_t time_s; /* local time of that day */
};

/* All zero is UTC. Offsets are seconds east of UTC. */
struct zone {
    int32_t first_offset_s;
    size_t count;
    int64_t at_s[ZONE_TRANSITIONS_MAX];
    int32_t offset_s[ZONE_TRANSITIONS_MAX];
    bool has_rules; /* the following apply from the last transition on */
    int32_t standard_s, daylight_s;
    struct zone_rule start, end;
};

/* *ret is undefined after an error. */
int zone_parse(const uint8_t *data, size_t size, struct zone *ret, struct err *e) MUST_CHECK;
int32_t zone_offset_s(const struct zone *z, int64_t utc_s);
/* Finds the first moment at which the clocks show local_s. Returns false if they skip it. */
bool zone_to_utc(const struct zone *z, int64_t local_s, int64_t *ret_utc_s);

/* Loads a zone by its name, such as "Europe/Berlin". */
typedef int zone_load_fn(const char *name, struct zone *ret, struct err *e);

#endif
