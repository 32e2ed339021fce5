/* Waits for the leader's verdict on the release of a protected project, and explains it. */
#ifndef SKEP_CTL_STACK_RELEASE_WAIT_H
#define SKEP_CTL_STACK_RELEASE_WAIT_H

#include "ctl/stack/deployment.h"

struct release_wait {
    const struct deployment *deployment;
    uint64_t deadline_ms; /* on the client's clock; 0: none */
    bool start_failed;    /* the command has seen a failure, for which a verdict may never come */
};

enum {
    RELEASE_CAME_AGAIN = 1
}; /* its rollback was undone, so the failure that the command saw is over */

/* Returns an error if the release has failed, and 0 at once if the deployment is part of none. */
int release_wait(const struct release_wait *o, struct err *e) MUST_CHECK;
/* Returns the release that the deployment is part of, without waiting; NULL if none is known. */
const Skep__Release *release_peek(const struct deployment *d, struct arena *a);
/* Returns how much the release's trials add to --wait-timeout so far. */
uint64_t release_trials_ms(const struct deployment *d);

#endif
