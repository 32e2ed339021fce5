/* Keeps the timeline. An entry waits in memory only until the store has it. Pure. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_TIMELINE_TIMELINE_H
#define SKEP_MANAGERD_HEALTH_CORE_TIMELINE_TIMELINE_H

#include "managerd/model/core.h"

#define ENTRY(NAME) SKEP__TIMELINE_ENTRY__TYPE__##NAME

struct timeline;
extern const struct core_ops timeline_ops;
void *timeline_new(void);
void timeline_free(void *core);

struct timeline_entries {
    const Skep__TimelineEntry **at;
    size_t count;
};

/* Returns the entries in no order. Each is valid until it is replaced, or the loop goes on. */
struct timeline_entries timeline_all(struct timeline *t, const struct store *s, struct arena *a);
/* Answers from the store alone unless this manager leads. */
Skep__TimelineListResponse *timeline_list(struct timeline *t, const struct core_env *env,
                                          const Skep__TimelineListRequest *req, struct arena *a);
/* Returns the newest entry with this type, code and subject's id, stored or waiting, or NULL. */
const Skep__TimelineEntry *timeline_latest(struct timeline *t, const struct store *s,
                                           Skep__TimelineEntry__Type type, const char *code,
                                           const char *subject_id);
/* Copies an entry. One with an id replaces that entry, and one without is new. */
void timeline_put(struct timeline *t, const struct store *s, const Skep__TimelineEntry *entry);
/* Tells whether a repeat follows `last` soon, with no release, move or verdict between them. */
bool timeline_continues(struct timeline *t, const struct store *s, const Skep__TimelineEntry *last,
                        int64_t at_ns);
/* Counts a new entry in the one that it continues, unless it is worse. Otherwise puts it. */
void timeline_repeat(struct timeline *t, const struct store *s, const Skep__TimelineEntry *entry);

#endif
