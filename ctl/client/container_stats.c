#include "ctl/client/container_stats.h"

static double number(const json_t *o, const char *key)
{
    return json_number_value(json_object_get(o, key));
}

struct cpu_counters container_cpu_counters(const json_t *stats, const char *member)
{
    const json_t *cpu = json_object_get(stats, member), *usage = json_object_get(cpu, "cpu_usage");
    struct cpu_counters c = { .used_ns = number(usage, "total_usage"),
                              .system_ns = number(cpu, "system_cpu_usage"),
                              .cpus = number(cpu, "online_cpus") };

    if (c.cpus == 0)
        c.cpus = (double)json_array_size(json_object_get(usage, "percpu_usage"));
    return c;
}

double container_cpu_between(struct cpu_counters before, struct cpu_counters now)
{
    double used = now.used_ns - before.used_ns, passed = now.system_ns - before.system_ns;

    return used > 0 && passed > 0 ? used / passed * now.cpus * 100 : 0;
}

double container_cpu_percent(const json_t *stats)
{
    return container_cpu_between(container_cpu_counters(stats, "precpu_stats"),
                                 container_cpu_counters(stats, "cpu_stats"));
}

double container_memory_used(const json_t *stats)
{
    const json_t *memory = json_object_get(stats, "memory_stats");
    const json_t *details = json_object_get(memory, "stats");
    double used = number(memory, "usage"), v1 = number(details, "total_inactive_file");
    double v2 = number(details, "inactive_file");

    if (v1 > 0 && v1 < used)
        return used - v1;
    return v2 < used ? used - v2 : used;
}
