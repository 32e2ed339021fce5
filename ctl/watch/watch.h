/* Waits for a state of the cluster. Every command that waits uses this loop, so all of them treat a
 * deadline, an outage of the managers and Ctrl-C alike, and none is silent at a terminal. One
 * thread. */
#ifndef SKEP_CTL_WATCH_WATCH_H
#define SKEP_CTL_WATCH_WATCH_H

#include "ctl/client/objects.h"

enum { WATCH_TIMED_OUT = 1 };

struct watch {
    /* Reads the cluster once, and sets w->done when the wait is over. The arena of `scratch` lasts
     * until the next look. An error ends the wait, unless it is an outage (client_is_outage()) and
     * w->done is false. */
    int (*look)(struct watch *w, struct context *scratch, struct err *e);
    void *ctx;
    uint32_t pause_ms;    /* between looks; 0 if the look blocks by itself. A look may change it. */
    uint64_t deadline_ms; /* on the client's clock; 0: none */
    bool catch_interrupt; /* Ctrl-C ends the wait instead of the process */
    bool done;
    const char *awaited; /* a look may refine watch_run()'s text; NULL: its own output says it */

    /* The loop sets these for the look and for the caller. */
    bool overdue;     /* the deadline has passed, so this look is the last */
    int outage;       /* the error of the previous look; 0 if it was answered */
    uint64_t version; /* of the store, for watch_for_change() */
};

/* Looks at least once. Returns 0 when the wait is done, WATCH_TIMED_OUT, -ERR_CANCELED after
 * Ctrl-C, or the error of the last look. An outage is an error after CLIENT_OUTAGE_MS.
 * `awaited` is a format that completes "Waiting for ", with the names that the user knows. */
int watch_run(const struct context *c, struct watch *w, struct err *e, const char *awaited, ...)
    PRINTF(4, 5) MUST_CHECK;

/* Returns the deadline for an option such as --wait-timeout, for which 0 means no limit. */
uint64_t watch_deadline(uint64_t start_ms, int64_t timeout_ns);
/* Shortens the time for which a look blocks, so that it ends at the deadline. Never returns 0 for
 * a wait_ms above 0. */
uint32_t watch_limit_ms(const struct watch *w, const struct context *c, uint32_t wait_ms);
/* Asks for the changes of services, tasks and nodes after the version `since`, and waits at most
 * wait_ms for one. With 0 the answer has only the version. service_id may be "" for all. */
int watch_query(struct context *c, const char *service_id, uint64_t since, uint32_t wait_ms,
                const Skep__WatchResponse **ret, struct err *e) MUST_CHECK;
/* Blocks a look until a service, task or node has changed, for a fraction of a second at most. It
 * does not block the first look, or the first after an outage. */
int watch_for_change(struct watch *w, struct context *c, struct err *e) MUST_CHECK;

#endif
