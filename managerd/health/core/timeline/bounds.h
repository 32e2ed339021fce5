/* Decides which entries the timeline keeps. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_TIMELINE_BOUNDS_H
#define SKEP_MANAGERD_HEALTH_CORE_TIMELINE_BOUNDS_H

#include "managerd/health/core/timeline/timeline.h"

enum { TIMELINE_SORT_CHARS = 16 }; /* the ids of one sort share so many */

struct timeline_extent {
    int64_t begin_ns;
    int64_t dropped_ns; /* the end of the latest entry that was dropped for lack of room */
};

static inline int64_t timeline_last_ns(const Skep__TimelineEntry *e)
{
    return MAX(e->latest_at, e->what->ended_at);
}

/* Moves the entries that stay to the front, by their start, and returns their number. */
size_t timeline_bound(struct timeline_entries all, int64_t now_ns, struct timeline_extent *extent);

#endif
