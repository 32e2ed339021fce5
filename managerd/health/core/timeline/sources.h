/* Finds all entries of the timeline but the problems: in the store's changes (changes.c), in the
 * ends of tasks and the hosts' heartbeats (tasks.c), and in the proxies' reports (requests.c). */
#ifndef SKEP_MANAGERD_HEALTH_CORE_TIMELINE_SOURCES_H
#define SKEP_MANAGERD_HEALTH_CORE_TIMELINE_SOURCES_H

#include "common/map.h"
#include "common/model/traffic.h"
#include "common/text.h"
#include "managerd/health/core/timeline/timeline.h"

struct sources {
    struct timeline *timeline;
    const struct store *store;
    struct arena arena;
    int64_t since_ns, at_ns; /* when this leader began, and when the present event happened */
    int64_t minute;          /* whose requests are being counted */
    bool replays;            /* a former leader may have recorded the present event */
    struct map kills, requests;
};

/* Records what the former leader has left unwritten, and the takeover. The nodes may be NULL. */
void sources_start(struct sources *s, struct timeline *t, const struct core_env *env,
                   const Skep__Node *self, const Skep__Node *former);
/* Records that this new leader has seen no leader for so long. */
void sources_put_leaderless(struct sources *s, const Skep__Node *self, int64_t lasted_ns);
void sources_deinit(struct sources *s);
void sources_on_event(void *sources, const struct store_event *ev);
void sources_on_requests(struct sources *s, const Skep__RouteCounts *m, int64_t now_ns);
/* Call these two about once a second. */
void sources_read_heartbeats(struct sources *s, const struct core_env *env);
void sources_put_requests(struct sources *s, int64_t now_ns);
/* Makes a clause the detail of a problem or an entry. It changes `text`. */
char *problem_sentence(struct arena *a, char *text);

/* ---- for this folder ---- */

#define WORDS(s, ...) arena_printf(&(s)->arena, __VA_ARGS__)
/* Holds from the announcement of a shutdown until the host can run tasks again. */
#define IS_SHUT_DOWN(node) ((node)->description != NULL && (node)->description->shutting_down)
#define SOURCE_WARNING SKEP__PROBLEM__SEVERITY__WARNING
#define SOURCE_MINUTE_NS (60 * TEXT_NS_PER_S)

/* Returns a notice of the present moment about a stored object. */
Skep__TimelineEntry *source_entry(struct sources *s, Skep__TimelineEntry__Type type,
                                  const char *code, const void *subject, const char *summary);
const Skep__TimelineEntry *source_latest(struct sources *s, const Skep__TimelineEntry *like);
/* Tells whether a former leader has recorded this. */
bool source_is_known(struct sources *s, const Skep__TimelineEntry *e);
/* Records e. It continues the latest of its sort, if that has lasted until joins_ns. */
void source_join(struct sources *s, Skep__TimelineEntry *e, int64_t joins_ns);
void source_put(struct sources *s, Skep__TimelineEntry *e);
/* Returns "" for "". */
char *source_sentence(struct sources *s, const char *clause);
/* Finds a value that begins with its struct id, or adds one of this size unless that is 0. */
void *source_memo(struct map *m, const char *id, size_t size);
void source_forget(struct map *m, const char *id);
void source_end_requests(struct sources *s, const Skep__Service *service);
void source_on_task(struct sources *s, const Skep__Task *before, const Skep__Task *t);

#endif
