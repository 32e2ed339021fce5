/* Registers the cluster's images and its logins to registries. */
#ifndef SKEP_MANAGERD_IMAGES_PART_H
#define SKEP_MANAGERD_IMAGES_PART_H

#include "common/linux/job.h"
#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/images/core/outdated.h"
#include "managerd/images/core/sources.h"

extern const struct part images_part;

struct images_state {
    struct image_sources image_sources;
    struct renewal *renewal;
    int64_t since_ns; /* until wanted_ms, a command waits for answers from this time on */
    uint64_t wanted_ms, due_ms;
    bool proposing;
    struct job *job;
    struct arena arena;           /* the job's while it runs, like the question */
    struct tag_question question; /* has a check until that is stored */
};

static inline struct images_state *images_of(const struct calls *calls)
{
    return calls_state(calls, &images_part);
}

IMAGES_METHODS(METHOD_DECLARE)
/* Asks about the next tag that is due, or proposes the answer. */
void image_calls_run(struct calls *calls);
/* Blocks, and fills in q->check, also after a failure. Any thread. */
void tag_client_ask(struct arena *a, const struct tag_question *q, int cancel_fd);

#endif
