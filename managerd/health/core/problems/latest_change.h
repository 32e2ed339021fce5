/* Describes the latest change of a stack, for a problem that it may have caused. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_LATEST_CHANGE_H
#define SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_LATEST_CHANGE_H

#include "managerd/health/core/problems/scan.h"

/* Returns a sentence and a blank, or "" if the stack has no known change. With `advises`, it names
 * the rollback that undoes the change, unless that would return to a release that has failed. A
 * change after the problem began may be its repair, so that gets no such advice either. */
const char *latest_change(const struct scan *s, const char *stack, bool advises, int64_t began_ns);

#endif
