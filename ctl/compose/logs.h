/* Prints the logs of several services, each line after the name of its replica: "web-1  | ". */
#ifndef SKEP_CTL_COMPOSE_LOGS_H
#define SKEP_CTL_COMPOSE_LOGS_H

#include "ctl/cli/cli.h"
#include "ctl/client/objects.h"

struct project_logs;

struct project_logs_options {
    const struct objects *services; /* must outlive the reader */
    struct strings muted;           /* names in the file; their lines are left out */
    uint64_t slot;                  /* only this replica, or 0 */
    int64_t tail;                   /* lines of each task; -1: all */
    int64_t since_ns, until_ns;     /* 0: no limit */
    Skep__KeptLogSelector *kept;    /* may be NULL */
    bool sorted, follow, timestamps, no_prefix;
    uint32_t wait_ms; /* the longest wait in project_logs_print() */
};

int project_logs_open(struct ctl *c, const struct project_logs_options *o,
                      struct project_logs **ret, struct err *e) MUST_CHECK;
/* Prints the next lines, possibly none. Sets *ret_done when no more will come. */
int project_logs_print(struct project_logs *l, bool *ret_done, struct err *e) MUST_CHECK;
/* l may be NULL. */
void project_logs_free(struct project_logs *l);
/* Prints all lines. Returns -ERR_UNAVAILABLE when some are missing. */
int project_logs_print_all(struct ctl *c, const struct project_logs_options *o,
                           struct err *e) MUST_CHECK;

#endif
