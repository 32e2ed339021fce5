/* Runs the keeper of DNS records (core/dns.h) on the leader, with a job for each call to the
 * provider. Loop thread. */
#ifndef SKEP_MANAGERD_ENTRANCE_DNS_RECORDS_H
#define SKEP_MANAGERD_ENTRANCE_DNS_RECORDS_H

#include "managerd/consensus/part.h"

extern const struct part dns_part;
DNS_METHODS(METHOD_DECLARE)

struct dns_state {
    struct dns_keeper *keeper; /* NULL unless this manager leads */
    struct loop_timer timer;
    bool proposing;
    struct dns_job *job;     /* NULL: no call is under way */
    struct dns_trial *trial; /* NULL: no settings are being tried */
};

static inline struct dns_state *dns_of(const struct calls *calls)
{
    return calls_state(calls, &dns_part);
}

/* Ends the trial of settings, and fails its call. dns_calls.c */
void dns_calls_drop(struct calls *calls);

#endif
