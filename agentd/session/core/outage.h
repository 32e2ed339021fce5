/* Decides whether a request that somebody waits for asks the leader again. A change of leader must
 * not fail it, and a cluster without a leader must not hold it for ever. Pure. */
#ifndef SKEP_AGENTD_SESSION_CORE_OUTAGE_H
#define SKEP_AGENTD_SESSION_CORE_OUTAGE_H

#include <stdint.h>

/* This outlasts an election and several of the session's back-offs. */
enum { OUTAGE_MS_MAX = 20 * 1000 };

struct outage {
    uint64_t since_ms; /* when the first of the latest failures in a row came; 0: none has */
};

/* Notes the result of link_call() or of its call. Returns the pause before the call is repeated, or
 * 0 if rc stands. */
uint32_t outage_pause_ms(struct outage *o, int rc, uint64_t now_ms);

#endif
