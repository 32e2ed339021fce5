/* Keeps the last minutes of CPU and memory usage of the tasks that pages show, and decides when
 * each is sampled again. Times are milliseconds of a monotonic clock. Pure; one thread at a time.
 */
#ifndef SKEP_CTL_UI_USAGE_STORE_H
#define SKEP_CTL_UI_USAGE_STORE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    USAGE_TASKS_MAX = 256,
    USAGE_KEEP_MS = 5 * 60 * 1000,
    USAGE_INTERVAL_MS = 3000,
    /* Managers relay every sample, so the interval grows with the number of watched tasks. */
    USAGE_MS_PER_TASK = 125,
    USAGE_ID_CHARS = 64,
};

struct usage_place {
    char node[USAGE_ID_CHARS + 1], container[USAGE_ID_CHARS + 1];
};

struct usage_series;
struct usage_store { /* all zero is an empty store */
    struct usage_series *series[USAGE_TASKS_MAX];
};

void usage_store_deinit(struct usage_store *s);
/* Notes that a page shows the task. Returns true if the caller is to sample it now; no other caller
 * gets true within the interval. *ret is where it last ran, or empty. */
bool usage_claim(struct usage_store *s, const char *task, uint64_t now_ms, struct usage_place *ret);
/* Adds an engine's statistics. */
void usage_record(struct usage_store *s, const char *task, const struct usage_place *place,
                  const json_t *stats, uint64_t now_ms);
/* Notes why there is no sample. */
void usage_fail(struct usage_store *s, const char *task, const char *message);
uint64_t usage_interval_ms(const struct usage_store *s, uint64_t now_ms);
/* Returns {error, samples: [[age in ms, CPU percent or null, bytes], ...]}, oldest first, or NULL
 * for an unknown task. The caller owns it. */
json_t *usage_json(const struct usage_store *s, const char *task, uint64_t now_ms);

#endif
