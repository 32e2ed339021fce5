/* Implements --progress=json and --detailed-exit-code for the commands that wait for services.
 *
 * A command gets both by listing FLAG_EXIT_CODE and FLAG_PROGRESS in its table, provided that it
 * waits with progress_wait(). With JSON, c->out is standard error while the command runs, so that
 * standard output has nothing but the objects. */
#ifndef SKEP_CTL_CLI_REPORT_H
#define SKEP_CTL_CLI_REPORT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "common/err.h"
#include "proto/objects.pb-c.h"

struct ctl;

/* How a wait has ended. Of several, the last in this order counts. */
enum outcome {
    OUTCOME_CONVERGED,
    OUTCOME_AWAITS_PROMOTION,
    OUTCOME_ROLLED_BACK,
    OUTCOME_PAUSED,
    OUTCOME_TIMED_OUT,
    OUTCOME_FAILED,
    OUTCOME_INTERRUPTED,
};

struct report {
    FILE *json; /* standard output with --progress=json, else NULL */
    bool detailed;
    enum outcome outcome;
    char error[ERR_RELAYED_BYTES_MAX]; /* the last one that the command printed */
};

/* Calls run with the reporting that the options of c->cmd ask for; returns the exit status. */
int report_run(struct ctl *c, int (*run)(struct ctl *c));

/* Records how the wait for a service has ended. s is NULL if the service could not be read. */
void report_outcome(struct ctl *c, const Skep__Service *s, enum outcome outcome);
/* These print an object with --progress=json, and do nothing otherwise. */
void report_progress(struct ctl *c, const Skep__Service *s, const char *message);
void report_counts(struct ctl *c, const Skep__Service *s, uint64_t running, uint64_t desired);
/* Prints the members of `details` as a progress object. */
void report_details(struct ctl *c, json_t *details);
void report_task(struct ctl *c, const Skep__Service *s, const Skep__Task *t);

#endif
