/* Keeps the timeline. An entry waits in memory only until the store has it. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_TIMELINE_TIMELINE_H
#define SKEP_MANAGERD_HEALTH_CORE_TIMELINE_TIMELINE_H

#include "managerd/model/core.h"

struct timeline;
extern const struct core_ops timeline_ops;

/* Returns the newest entry with this type, code and subject's id, stored or waiting, or NULL. */
const Skep__TimelineEntry *timeline_latest(struct timeline *t, const struct store *s,
                                           Skep__TimelineEntry__Type type, const char *code,
                                           const char *subject_id);
/* Copies an entry. One with an id replaces that entry, and one without is new. */
void timeline_put(struct timeline *t, const struct store *s, const Skep__TimelineEntry *entry);
/* Like timeline_put() for a new entry, but counts it in the latest of its sort if that is recent. */
void timeline_repeat(struct timeline *t, const struct store *s, const Skep__TimelineEntry *entry);

#endif
