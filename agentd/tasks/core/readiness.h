/* Decides from the results of a task's readiness checks whether it is ready, and when the managers
 * are told. One check that passes makes a task ready; `retries` failures in a row make it unready.
 * Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_READINESS_H
#define SKEP_AGENTD_TASKS_CORE_READINESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/types.pb-c.h"

enum {
    READINESS_REASON_BYTES = 200,
    /* A reason may differ every time, and each report is a write to the managers' log. */
    READINESS_REASON_MS = 30 * 1000,
    READINESS_FIRST_MS = 1000, /* the longest interval until a task is first ready */
};

struct readiness {
    bool checked; /* the task has a readiness check */
    bool ready;
    bool was_ready; /* at any time */
    uint32_t retries, interval_ms;
    uint32_t failures;                   /* in a row */
    char reason[READINESS_REASON_BYTES]; /* of the last failure that was reported */
    uint64_t reason_due_ms;              /* no other reason is reported before */
};

/* Goes on from what the managers know, so that a restart of the agent changes nothing. Both
 * pointers may be NULL. */
void readiness_init(struct readiness *r, const Skep__ReadyCheck *check,
                    const Skep__TaskStatus *reported);
/* Takes the result of a check; reason is NULL when it passed. Returns whether to report. */
bool readiness_take(struct readiness *r, const char *reason, uint64_t now_ms);
/* Notes that the container has a new process, which has passed no check yet. */
void readiness_restart(struct readiness *r);
/* Tells whether the task has a check that keeps it out of service. */
bool readiness_withholds(const struct readiness *r);
/* Returns the time from the end of one check to the start of the next. */
uint32_t readiness_interval_ms(const struct readiness *r);

/* Finds the final status code in the start of an HTTP response. Returns 0 when more bytes are
 * needed, and -1 when the text is not HTTP. */
int readiness_http_status(const char *text, size_t size);

#endif
