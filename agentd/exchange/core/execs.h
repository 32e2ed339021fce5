/* Remembers the execs that deployers have created, so that they can use no others. An exec's
 * container would not prove enough: an admin may have prepared a privileged exec in it. Pure. */
#ifndef SKEP_AGENTD_EXCHANGE_CORE_EXECS_H
#define SKEP_AGENTD_EXCHANGE_CORE_EXECS_H

#include "common/err.h"
#include "proto/exchange.pb-c.h"

enum { EXECS_MAX = 1024 };

struct execs {
    struct known_exec {
        char *path, *stack; /* "/exec/ID/" */
    } items[EXECS_MAX];
    size_t count; /* ever; the oldest is overwritten */
};

void execs_deinit(struct execs *x);
/* Takes the engine's answer to the creation of an exec. Ignores one without an id. */
void execs_add(struct execs *x, const char *stack, const char *answer);
/* Refuses a deployer's request for an exec that is not one of its stacks. */
int execs_check(const struct execs *x, const Skep__ExchangeRequest *r, struct err *e) MUST_CHECK;

#endif
