/* Registers the HTTPS routes: their certificates and their traffic. */
#ifndef SKEP_MANAGERD_HTTPS_PART_H
#define SKEP_MANAGERD_HTTPS_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/https/core/traffic/traffic.h"

extern const struct part https_part;

struct https_state {
    struct acme *acme;
    struct traffic traffic;
};

static inline struct https_state *https_of(const struct calls *calls)
{
    return calls_state(calls, &https_part);
}

HTTPS_METHODS(METHOD_DECLARE)

#endif
