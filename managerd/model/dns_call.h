/* Describes one call to the DNS provider, and its answer. Pure. */
#ifndef SKEP_MANAGERD_MODEL_DNS_CALL_H
#define SKEP_MANAGERD_MODEL_DNS_CALL_H

#include <stdbool.h>

#include "proto/dns.pb-c.h"

enum {
    PROVIDER_VALUES_MAX = 64, /* a list leaves further records out */
    PROVIDER_POLL_MS = 2000,  /* Hetzner's actions take at least this long */
};

enum provider_action { PROVIDER_LIST, PROVIDER_CREATE, PROVIDER_DELETE };

/* Stands for a change that the provider has accepted, and has yet to finish. */
struct provider_ticket {
    int64_t id; /* 0: there is none */
    uint64_t deadline_ms;
};

struct provider_call {
    enum provider_action action;
    const char *name, *type;
    const char *value;             /* NULL for a list */
    const Skep__DnsTraits *traits; /* of the last answer about the name; may be NULL */
    struct provider_ticket ticket; /* makes the call only ask whether its change has finished */
    bool wants_quota;
};

struct provider_answer {
    const char *error; /* NULL: the call has succeeded */
    char **values;     /* of a list; addresses are written as ip_format() writes them */
    size_t count;
    Skep__DnsTraits *traits; /* NULL: the call has learned nothing about them */
    uint32_t cost_ms;        /* what its requests take of the pace; 0: they were not counted */
    uint32_t pause_ms;       /* the provider wants no request for so long */
    struct provider_ticket ticket; /* the call must be repeated with it after PROVIDER_POLL_MS */
    bool locked;                   /* the error is that another change is under way */
    uint32_t quota, usage;         /* the zone's records; a quota of 0 is unknown */
};

#endif
