/* Explains why this manager has no leader. */
#ifndef SKEP_MANAGERD_HOST_NO_LEADER_H
#define SKEP_MANAGERD_HOST_NO_LEADER_H

#include "common/err.h"
#include "managerd/consensus/calls.h"

/* Sets e to why there is no leader, which managers are missing since when, and what to do. */
void calls_explain_no_leader(struct calls *calls, struct err *e);
/* Tells whether this manager has no leader because the other managers refuse it, as they do after
 * its removal. */
bool calls_refused(const struct calls *calls);
/* Tells whether the other managers may have a leader without this one, because they do not count it
 * or it has not asked them yet. Nobody may then be advised to force a new cluster. */
bool calls_may_be_left_out(const struct calls *calls);

#endif
