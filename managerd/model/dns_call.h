/* Describes one call to the DNS provider, and its answer. Pure. */
#ifndef SKEP_MANAGERD_MODEL_DNS_CALL_H
#define SKEP_MANAGERD_MODEL_DNS_CALL_H

#include "proto/dns.pb-c.h"

enum { PROVIDER_VALUES_MAX = 64 }; /* a list leaves further records out */

enum provider_action { PROVIDER_LIST, PROVIDER_CREATE, PROVIDER_DELETE };

struct provider_call {
    enum provider_action action;
    const char *name, *type;
    const char *value;             /* NULL for a list */
    const Skep__DnsTraits *traits; /* of the last answer about the name; may be NULL */
};

struct provider_answer {
    const char *error; /* NULL: the call has succeeded */
    char **values;     /* of a list; addresses are written as ip_format() writes them */
    size_t count;
    Skep__DnsTraits *traits; /* NULL: the call has learned nothing about them */
    uint32_t cost_ms;        /* what its requests take of the pace; 0: they were not counted */
    uint32_t pause_ms;       /* the provider wants no request for so long */
};

#endif
