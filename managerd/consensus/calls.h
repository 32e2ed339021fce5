/* Holds what the handlers of all parts (part.h) share, and each part's state. Runs on the loop
 * thread. */
#ifndef SKEP_MANAGERD_CONSENSUS_CALLS_H
#define SKEP_MANAGERD_CONSENSUS_CALLS_H

#include "common/loop.h"
#include "common/prng.h"
#include "proto/rpc.pb-c.h"

struct manager_options;
struct part;

struct calls {
    /* These are borrowed. */
    const struct part *const *parts; /* ends with NULL */
    const struct manager_options *options;
    struct loop *loop;
    struct inbox *inbox;
    struct worker *worker; /* for short jobs */
    struct replica *replica;
    struct peers *peers;
    struct host *host;

    struct prng prng;
    void **states; /* one for each part */
};

/* Copies the borrowed members of setup, and initialises the parts. */
struct calls *calls_new(const struct calls *setup);
/* Starts the parts' threads. */
int calls_start(struct calls *calls, struct err *e) MUST_CHECK;
/* No call may wait any more, and the parts' threads must have ended. */
void calls_free(struct calls *calls);

void *calls_state(const struct calls *calls, const struct part *part);
/* Returns NULL for a method without a row. */
const struct method *calls_method(const struct calls *calls, Skep__Method method);

#endif
