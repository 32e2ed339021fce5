/* Turns objects into the rows that the page gets (page/types.js). Every field is chosen here, so
 * nothing else of an object reaches the page. The caller owns the results. Pure. */
#ifndef SKEP_CTL_UI_ROWS_H
#define SKEP_CTL_UI_ROWS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/model/data.h"
#include "common/model/verdict.h"

/* What a row shows of other objects. */
struct ui_totals {
    int64_t nano_cpus, memory_bytes; /* of a node: the reservations of its tasks */
};

/* The objects must have their meta and spec, a service its task spec, and a task its status. */
json_t *ui_cluster_row(const Skep__Cluster *c);
json_t *ui_node_row(const Skep__Node *n, const struct ui_totals *t);
json_t *ui_service_row(const Skep__Service *s, const struct verdict *v);
json_t *ui_task_row(const Skep__Task *t, bool outdated);
json_t *ui_network_row(const Skep__Network *n);
json_t *ui_volume_row(const struct data_facts *d);

#endif
