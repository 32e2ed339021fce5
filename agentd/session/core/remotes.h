/* Keeps the managers that this node may ask, each with a weight, like swarmkit's remotes. Managers
 * that the cluster no longer names stay in the list with the least weight: when the named ones are
 * gone, a former one may still know the leader, or be a manager again. They are asked in rounds,
 * because every miss lengthens the back-off: chance alone could pass the leader over for long.
 * Pure. */
#ifndef SKEP_AGENTD_SESSION_CORE_REMOTES_H
#define SKEP_AGENTD_SESSION_CORE_REMOTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/prng.h"

enum {
    REMOTES_MAX = 64,
    REMOTES_ADDRESS_BYTES_MAX = 280,
    REMOTES_WEIGHT_MAX = 100, /* swarmkit: +10 on success, -10 on failure */
    REMOTES_WEIGHT_STEP = 10,
};

struct remote {
    char address[REMOTES_ADDRESS_BYTES_MAX]; /* host:port */
    int32_t weight;                          /* 1 for former managers */
    bool asked;                              /* in this round */
};

struct remotes {
    struct remote list[REMOTES_MAX];
    size_t count;
    size_t named_count; /* the first in the list; the others are former managers */
};

/* Sets the list to the named managers, then the former ones. A manager that stays named keeps its
 * weight, and one in neither list becomes a former manager; a full list drops its last entries.
 * Changes nothing when named_count is 0. */
void remotes_set(struct remotes *r, const char *const *named, size_t named_count,
                 const char *const *former, size_t former_count);
/* Returns whether the cluster named this manager last, as opposed to a former or unknown one. */
bool remotes_is_named(const struct remotes *r, const char *address);
/* Changes a manager's weight: by REMOTES_WEIGHT_STEP after a success, by minus that after a
 * failure. */
void remotes_observe(struct remotes *r, const char *address, int32_t change);
/* Notes that a manager is being asked. The round ends with the last one. */
void remotes_note_asked(struct remotes *r, const char *address);
void remotes_end_round(struct remotes *r);
/* Picks a manager at random by weight, among those for which skip() is false, and if possible one
 * that was not asked in this round. Returns its address, or NULL when there is none. */
const char *remotes_pick(const struct remotes *r, struct prng *prng,
                         bool (*skip)(const void *ctx, const char *address), const void *ctx);

#endif
