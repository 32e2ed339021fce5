/* Declares the tests that a host repeats on its own engine and disk. They count ticks instead of
 * time, so that a stall of the agent or of the whole machine is held against neither. Loop thread.
 */
#ifndef SKEP_AGENTD_CHECKS_INTERNAL_H
#define SKEP_AGENTD_CHECKS_INTERNAL_H

#include "agentd/mirrors/core/hang.h"
#include "common/loop.h"
#include "common/model/host_check.h"

enum { CHECKS_TICK_MS = 2000 };

/* engine.c */
struct daemon_line {
    int fd;        /* -1: nobody listens */
    bool answered; /* on this connection */
    uint32_t silent_ticks;
};
struct engine_check {
    struct daemon_line docker, containerd;
};
Skep__Symptom__Cause engine_check_tick(struct engine_check *c, const char *engine_socket);

/* disk.c */
struct disk_check {
    struct test_write *write; /* under way */
    struct hang_watch hang;
    bool rests, failed_once;
    Skep__Symptom__Cause fault;
};
void disk_check_tick(struct disk_check *c, struct loop *loop, const char *folder);
void disk_check_deinit(struct disk_check *c);

#endif
