/* Has the agents check a project's containers early if a command's --wait-timeout would pass before
 * their regular health checks. Nothing is stored, so the next command finds the same specs. */
#ifndef SKEP_CTL_SHOW_HURRY_H
#define SKEP_CTL_SHOW_HURRY_H

#include "ctl/cli/cli.h"
#include "ctl/watch/tracker.h"

struct hurry {
    /* The caller lists the awaited services in it, and calls tracker_deinit(). */
    struct tracker tracker;
    bool monitors; /* the command waits for the monitor period of an update */
    bool verifies; /* it does so without an update too */

    /* How long dependents have waited for regular checks. Nothing tells how long they take
     * themselves, so a timeout that sufficed with early checks needs this much more. */
    uint64_t waited_ms;

    int64_t counted_until_ms;
    bool begun;
    struct hurried *tasks;
};

/* Call it in each look. It does nothing without a deadline. */
void hurry_look(struct hurry *h, struct ctl *c, struct context *scratch, uint64_t deadline_ms);

/* Tells whether an early pass of such a task may stand for a regular one. */
bool hurry_is_safe(const Skep__ServiceSpec *spec, Skep__TaskCause cause);
/* Returns the time until the result of the next regular check should be known. */
int64_t hurry_next_check_ms(int64_t interval_ms, int64_t age_ms);

#endif
