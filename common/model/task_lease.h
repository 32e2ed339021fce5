/* Defines the timing of --stop-after-disconnect, on which agents and managers must agree.
 *
 * Such a task runs under a lease, which its agent renews with the managers. The lease counts from
 * the moment at which the agent sent its last successful request. The agent sends the stop signal
 * after `stop_ms` and kills the task after `kill_ms`. The managers renew no lease on a node that is
 * Down, so the task has ended once the node has been Down for `replace_ms`. Pure. */
#ifndef SKEP_COMMON_MODEL_TASK_LEASE_H
#define SKEP_COMMON_MODEL_TASK_LEASE_H

#include <stdint.h>

#include "proto/specs.pb-c.h"

enum { TASK_LEASE_S_MIN = 5, TASK_LEASE_S_MAX = 12 * 3600 };

struct task_lease_terms { /* all are 0 for a task without a lease */
    uint64_t stop_ms, kill_ms, replace_ms;
};

/* spec may be NULL. */
struct task_lease_terms task_lease_terms(const Skep__ServiceSpec *spec);

#endif
