/* Asks git which commit a checkout has. */
#ifndef SKEP_CTL_OPS_GIT_H
#define SKEP_CTL_OPS_GIT_H

#include <stdbool.h>

#include "common/arena.h"

/* Returns it as in common/model/commit.h. Returns NULL if git is missing, fails, takes more than a
 * few seconds, or tracks nothing in the folder. */
const char *git_commit_of(struct arena *a, const char *folder);
/* Tells whether the checkout certainly lacks the commit, which a shallow clone cannot tell. One
 * with the same files counts as having it, as after a squash or a new message. */
bool git_lacks(struct arena *a, const char *folder, const char *commit);

#endif
