/* Divides a limit among the viewers and deployers, so that one of them cannot use it up. Pure. */
#ifndef SKEP_COMMON_MODEL_SHARE_H
#define SKEP_COMMON_MODEL_SHARE_H

#include <stdbool.h>
#include <stddef.h>

/* Tells whether a user who holds `own` of the `used` places may take another. A user gets half of
 * what the others leave. */
static inline bool share_has_room(size_t own, size_t used, size_t limit)
{
    return used + own < limit;
}

#endif
