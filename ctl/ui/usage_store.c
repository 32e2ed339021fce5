#include "ctl/ui/usage_store.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "ctl/client/container_stats.h"
#include "ctl/ops/redact.h"

enum {
    SAMPLES_MAX = USAGE_KEEP_MS / USAGE_INTERVAL_MS + 2,
    /* CPU usage needs two samples, so the second one follows soon. */
    SECOND_SAMPLE_MS = 800,
    WATCHED_MS = 60 * 1000, /* longer than the longest interval */
    ERROR_CHARS = 300,
};

struct sample {
    uint64_t at_ms;
    double cpu; /* negative: unknown */
    double memory;
};

struct usage_series {
    char task[USAGE_ID_CHARS + 1];
    struct usage_place place;
    char *error;
    uint64_t watched_ms, due_ms;
    struct cpu_counters counters;
    size_t total; /* samples ever added; the newest are kept in a ring */
    struct sample samples[SAMPLES_MAX];
};

static void drop(struct usage_store *s, size_t index)
{
    if (s->series[index] != NULL)
        free(s->series[index]->error);
    free(TAKE_PTR(s->series[index]));
}

void usage_store_deinit(struct usage_store *s)
{
    for (size_t i = 0; i < USAGE_TASKS_MAX; i++)
        drop(s, i);
}

static struct usage_series *find(const struct usage_store *s, const char *task)
{
    for (size_t i = 0; i < USAGE_TASKS_MAX; i++) {
        if (s->series[i] != NULL && strcmp(s->series[i]->task, task) == 0)
            return s->series[i];
    }
    return NULL;
}

static bool is_watched(const struct usage_series *series, uint64_t now_ms)
{
    return series != NULL && series->watched_ms + WATCHED_MS > now_ms;
}

/* Takes a free place, or that of the task that has been out of sight for the longest time. Returns
 * NULL if all are watched. */
static struct usage_series *add(struct usage_store *s, const char *task, uint64_t now_ms)
{
    size_t best = 0;

    for (size_t i = 1; i < USAGE_TASKS_MAX && s->series[best] != NULL; i++) {
        if (s->series[i] == NULL || s->series[i]->watched_ms < s->series[best]->watched_ms)
            best = i;
    }
    if (is_watched(s->series[best], now_ms))
        return NULL;
    drop(s, best);
    s->series[best] = xcalloc(1, sizeof(*s->series[best]));
    (void)snprintf(s->series[best]->task, sizeof(s->series[best]->task), "%s", task);
    return s->series[best];
}

uint64_t usage_interval_ms(const struct usage_store *s, uint64_t now_ms)
{
    uint64_t interval = 0;

    for (size_t i = 0; i < USAGE_TASKS_MAX; i++)
        interval += is_watched(s->series[i], now_ms) ? USAGE_MS_PER_TASK : 0;
    return MAX(interval, (uint64_t)USAGE_INTERVAL_MS);
}

bool usage_claim(struct usage_store *s, const char *task, uint64_t now_ms, struct usage_place *ret)
{
    struct usage_series *series = find(s, task);

    if (series == NULL)
        series = add(s, task, now_ms);
    if (series == NULL)
        return false;
    series->watched_ms = now_ms;
    if (now_ms < series->due_ms)
        return false;
    series->due_ms = now_ms + usage_interval_ms(s, now_ms);
    *ret = series->place;
    return true;
}

void usage_record(struct usage_store *s, const char *task, const struct usage_place *place,
                  const json_t *stats, uint64_t now_ms)
{
    struct usage_series *series = find(s, task);
    struct cpu_counters counters = container_cpu_counters(stats, "cpu_stats");
    struct sample sample = { .at_ms = now_ms, .cpu = -1, .memory = container_memory_used(stats) };

    if (series == NULL)
        return;
    if (counters.system_ns <= 0) {
        usage_fail(s, task, "the engine has no statistics for its container");
        return;
    }
    /* The counter starts again when an agent restarts the container. */
    if (series->total > 0 && counters.used_ns >= series->counters.used_ns)
        sample.cpu = container_cpu_between(series->counters, counters);
    if (series->total == 0)
        series->due_ms = now_ms + SECOND_SAMPLE_MS;
    series->counters = counters;
    series->place = *place;
    series->samples[series->total++ % SAMPLES_MAX] = sample;
    free(TAKE_PTR(series->error));
}

void usage_fail(struct usage_store *s, const char *task, const char *message)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct usage_series *series = find(s, task);

    if (series == NULL)
        return;
    free(series->error);
    series->error = xstrdup(redact_printable(&arena, message, ERROR_CHARS));
    series->place = (struct usage_place){ 0 }; /* the task may have another container now */
}

json_t *usage_json(const struct usage_store *s, const char *task, uint64_t now_ms)
{
    const struct usage_series *series = find(s, task);

    if (series == NULL)
        return NULL;
    json_t *samples = json_array();

    for (size_t i = series->total - MIN(series->total, (size_t)SAMPLES_MAX); i < series->total;
         i++) {
        const struct sample *p = &series->samples[i % SAMPLES_MAX];
        uint64_t age = now_ms - MIN(now_ms, p->at_ms);

        if (age <= USAGE_KEEP_MS)
            (void)json_array_append_new(
                samples,
                json_pack("[Io?f]", (json_int_t)age,
                          p->cpu < 0 ? NULL : json_real(round(p->cpu * 100) / 100), p->memory));
    }
    return json_pack("{ssso}", "error", series->error != NULL ? series->error : "", "samples",
                     samples);
}
