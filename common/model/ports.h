/* Limits the published ports of a service, and offers a set of them, so that lists of thousands are
 * compared in linear time. Pure. */
#ifndef SKEP_COMMON_MODEL_PORTS_H
#define SKEP_COMMON_MODEL_PORTS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    PORTS_MAX = 16384,        /* of one service, with ranges written out */
    PORTS_LEVEL_3_MAX = 1024, /* older managers and agents refuse a service with more */
    PORTS_PROTOCOLS = 3,      /* values of Skep__Protocol */
    /* Ports that are published without a number get one of these, as in SwarmKit and Kubernetes. */
    PORTS_DYNAMIC_FIRST = 30000,
    PORTS_DYNAMIC_LAST = 32767,
};

struct port_set { /* zero-initialise */
    uint8_t bits[PORTS_PROTOCOLS][(UINT16_MAX + 1) / 8];
};

/* Ignores numbers that are no protocol or no port. */
static inline void port_set_add(struct port_set *s, uint32_t protocol, uint32_t port)
{
    if (protocol < PORTS_PROTOCOLS && port > 0 && port <= UINT16_MAX)
        s->bits[protocol][port / 8] |= (uint8_t)(1u << port % 8);
}

static inline bool port_set_has(const struct port_set *s, uint32_t protocol, uint32_t port)
{
    return protocol < PORTS_PROTOCOLS && port <= UINT16_MAX &&
           (s->bits[protocol][port / 8] & 1u << port % 8) != 0;
}

#endif
