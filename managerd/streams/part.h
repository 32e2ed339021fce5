/* Registers the services' logs, and the streams to nodes' Docker engines. */
#ifndef SKEP_MANAGERD_STREAMS_PART_H
#define SKEP_MANAGERD_STREAMS_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"

extern const struct part streams_part;

struct streams_state {
    struct log_broker *logs;
    uint64_t logs_due_ms; /* when calls for logs are checked next */
    struct exchanges *exchanges;
};

static inline struct streams_state *streams_of(const struct calls *calls)
{
    return calls_state(calls, &streams_part);
}

STREAMS_METHODS(METHOD_DECLARE)

void log_calls_run(struct calls *calls);
void log_calls_drop(struct calls *calls);
void exchange_calls_init(struct calls *calls);
/* Checks a METHOD_EXCHANGE_OPEN without answering or recording it. */
bool exchange_would_refuse(struct incoming *in);
void exchange_calls_run(struct calls *calls);
void exchange_calls_drop(struct calls *calls);

#endif
