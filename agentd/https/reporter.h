/* Sends the counts of this host's requests to the leader. They have a call of their own, so that
 * heartbeats stay small and a host without requests sends nothing. Loop thread. */
#ifndef SKEP_AGENTD_HTTPS_REPORTER_H
#define SKEP_AGENTD_HTTPS_REPORTER_H

#include "agentd/https/core/tally.h"
#include "agentd/session/link/link.h"

struct reporter { /* zero-initialise, and set the first two */
    struct loop *loop;
    struct link *link;
    struct tally tally;
    struct arena arena;
    Skep__TrafficReportRequest *report; /* NULL, or the leader has yet to confirm it */
    uint64_t aged_ms;                   /* the time to which its ages refer */
    uint64_t not_before_ms;
    struct loop_timer timer;
    bool calling;
};

/* The link must be closed by now. */
void reporter_deinit(struct reporter *r);
void reporter_count(struct reporter *r, const struct proxy_request *request);

#endif
