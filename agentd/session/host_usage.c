#include "agentd/session/host_usage.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mem.h"

enum { HEAD_BYTES = 4096, PPM = 1000000 };
/* Memory is low below both limits. Time with enough of it counts six times against that. */
enum { LOW_PERCENT = 10, LOW_KIB = 2 << 20, RECOVERY = 6, STEP_MS_MAX = 60 * 1000 };
/* The columns of /proc/stat. The guests' time, which follows them, is included in the first two. */
enum { USER, NICE, SYSTEM, IDLE, IOWAIT, IRQ, SOFTIRQ, STEAL, COLUMNS };

/* The figures are in the first lines of the files. */
static bool read_head(const char *proc, const char *name, char ret[HEAD_BYTES])
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", proc, name);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? -1 : read(fd, ret, HEAD_BYTES - 1);

    ret[size > 0 ? size : 0] = '\0';
    return size > 0;
}

/* Reads the numbers that follow a label. */
static bool numbers_after(const char *text, const char *label, uint64_t *ret, size_t count)
{
    const char *at = strstr(text, label);

    if (at == NULL)
        return false;
    at += strlen(label);
    for (size_t i = 0; i < count; i++) {
        char *end = NULL;

        ret[i] = strtoull(at, &end, 10);
        if (end == at)
            return false;
        at = end;
    }
    return true;
}

static bool sample_cpu(struct host_usage *u, const char *proc)
{
    uint64_t ticks[COLUMNS] = { 0 }, total = 0;
    char text[HEAD_BYTES];

    if (!read_head(proc, "stat", text) || !numbers_after(text, "cpu ", ticks, COLUMNS))
        return false;
    for (size_t i = 0; i < COLUMNS; i++)
        total += ticks[i];
    uint64_t busy = total - ticks[IDLE] - ticks[IOWAIT];
    bool known = u->total_ticks != 0 && total > u->total_ticks && busy >= u->busy_ticks;

    /* The kernel's count of iowait can fall, which would give more than the whole. */
    if (known)
        u->result.cpu_ppm =
            (uint32_t)MIN((busy - u->busy_ticks) * PPM / (total - u->total_ticks), (uint64_t)PPM);
    u->busy_ticks = busy;
    u->total_ticks = total;
    return known;
}

static bool sample_memory(struct host_usage *u, const char *proc, uint64_t step_ms)
{
    uint64_t total_kib = 0, available_kib = 0, arc[2] = {}, arc_min[2] = {}; /* type and value */
    char text[HEAD_BYTES];

    if (!read_head(proc, "meminfo", text) || !numbers_after(text, "MemTotal:", &total_kib, 1) ||
        !numbers_after(text, "MemAvailable:", &available_kib, 1))
        return false;
    /* ZFS gives its cache back down to c_min, but the kernel counts all of it as used. */
    if (read_head(proc, "spl/kstat/zfs/arcstats", text) && numbers_after(text, "\nsize ", arc, 2) &&
        numbers_after(text, "\nc_min ", arc_min, 2))
        available_kib += (arc[1] - MIN(arc_min[1], arc[1])) / 1024;
    u->result.memory_bytes = (total_kib - MIN(available_kib, total_kib)) * 1024;
    u->result.memory_available_bytes = MIN(available_kib, total_kib) * 1024;
    if (available_kib < MIN(total_kib / 100 * LOW_PERCENT, (uint64_t)LOW_KIB))
        u->low_ms = MIN(u->low_ms + step_ms, (uint64_t)HOST_MEMORY_SHORT_MS);
    else
        u->low_ms -= MIN(u->low_ms, RECOVERY * step_ms);
    u->result.memory_short = u->is_short =
        u->low_ms == HOST_MEMORY_SHORT_MS || (u->is_short && u->low_ms > 0);
    return true;
}

Skep__HostUsage *host_usage_get(struct host_usage *u, const char *proc, uint64_t now_ms)
{
    if (now_ms >= u->due_ms) {
        uint64_t step_ms = MIN(now_ms - u->due_ms + HOST_USAGE_INTERVAL_MS, (uint64_t)STEP_MS_MAX);

        u->due_ms = now_ms + HOST_USAGE_INTERVAL_MS;
        skep__host_usage__init(&u->result);
        u->measured = sample_cpu(u, proc) && sample_memory(u, proc, step_ms);
    }
    return u->measured ? &u->result : NULL;
}
