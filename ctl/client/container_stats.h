/* Computes CPU and memory usage from an engine's statistics, as `docker stats` does. Pure. */
#ifndef SKEP_CTL_CLIENT_CONTAINER_STATS_H
#define SKEP_CTL_CLIENT_CONTAINER_STATS_H

#include <jansson.h>

struct cpu_counters {
    double used_ns, system_ns, cpus;
};

/* member is "cpu_stats" or "precpu_stats". */
struct cpu_counters container_cpu_counters(const json_t *stats, const char *member);
/* 100 is one core. */
double container_cpu_between(struct cpu_counters before, struct cpu_counters now);
/* Returns the usage between the two readings that stats has. */
double container_cpu_percent(const json_t *stats);
/* Returns bytes without the inactive page cache, from cgroup v1 or else v2 statistics. */
double container_memory_used(const json_t *stats);

#endif
