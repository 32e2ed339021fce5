/* Validates a readiness check, and fills in its defaults. Clients, managers and agents share these
 * rules. A check has no way to name a host. Pure. */
#ifndef SKEP_COMMON_MODEL_READY_CHECK_H
#define SKEP_COMMON_MODEL_READY_CHECK_H

#include <stdint.h>

#include "common/err.h"
#include "proto/types.pb-c.h"

enum {
    READY_INTERVAL_MS = 5000, /* the defaults */
    READY_TIMEOUT_MS = 3000,
    READY_RETRIES = 3,
    READY_DURATION_MS_MIN = 100,
    READY_DURATION_MS_MAX = 60 * 60 * 1000,
    READY_RETRIES_MAX = 1000,
    READY_COMMAND_BYTES_MAX = 4096,
    READY_HTTP_BYTES_MAX = 1024,
};

struct ready_check {     /* the strings are borrowed from the message */
    const char *command; /* NULL for an HTTP or TCP check */
    const char *path;    /* NULL unless it is an HTTP check */
    uint16_t port;
    uint32_t interval_ms, timeout_ms, retries;
};

/* -ERR_INVALID names the option and what it takes. */
int ready_check_read(const Skep__ReadyCheck *m, struct ready_check *ret, struct err *e) MUST_CHECK;
int ready_check_validate(const Skep__ReadyCheck *m, struct err *e) MUST_CHECK;

#endif
