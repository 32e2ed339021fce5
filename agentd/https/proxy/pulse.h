/* Tests that HAProxy answers a fresh request, and ends one that is frozen, so that skep-proxy.path
 * starts another. It runs on the loop thread, because a frozen HAProxy blocks the passes. */
#ifndef SKEP_AGENTD_HTTPS_PROXY_PULSE_H
#define SKEP_AGENTD_HTTPS_PROXY_PULSE_H

#include "agentd/https/proxy/haproxy.h"
#include "common/model/host_check.h"

struct pulse {
    int request_fd, admin_fd; /* each waits for an answer, or is -1 */
    int worker;               /* the last one that a pass has found, or 0 */
    uint64_t worker_ms;       /* its processor time at the last tick */
    Skep__Symptom__Cause fault;
    uint32_t silent_ticks, full_ticks;
    uint32_t ignored_ticks; /* those in which HAProxy had its socket, and so was not starting */
    uint32_t ticks_since_restart, restarts;
};
#define PULSE_INIT ((struct pulse){ .request_fd = -1, .admin_fd = -1 })

void pulse_tick(struct pulse *p, const struct haproxy *h, bool may_restart);
void pulse_reset(struct pulse *p);

#endif
