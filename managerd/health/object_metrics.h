/* Writes the metrics that have a sample per service, node or problem. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_OBJECT_METRICS_H
#define SKEP_MANAGERD_HEALTH_OBJECT_METRICS_H

#include "managerd/model/exposition.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "proto/problems.pb-c.h"

/* The text must fit into one RPC message, and is written on the main loop. */
enum { OBJECT_METRICS_ROWS = 2000, OBJECT_METRICS_TASKS = 100000 };

struct object_metrics_limits {
    size_t rows;  /* services, and likewise nodes, that are written; those with a problem first */
    size_t tasks; /* that are counted for services, and likewise for nodes */
};

void object_metrics_write(struct exposition *x, const struct store *s, struct dispatcher *d,
                          const struct object_metrics_limits *limits, int64_t now_ns);
/* Writes what heartbeats say of memory and disks. */
void object_metrics_write_hosts(struct exposition *x, const struct store *s,
                                const Skep__ClusterHealthResponse *health);
void object_metrics_write_problems(struct exposition *x, const Skep__ProblemListResponse *list);

#endif
