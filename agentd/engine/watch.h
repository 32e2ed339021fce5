/* Watches the engine: whether it answers (ping), what runs on it (events as hints, lists as the
 * truth), and what kind of node it makes (info). Each has its own deadline, so that an engine which
 * hangs in only one of them is noticed. Loop thread. */
#ifndef SKEP_AGENTD_ENGINE_WATCH_H
#define SKEP_AGENTD_ENGINE_WATCH_H

#include "agentd/session/description.h"
#include "agentd/engine/host_policy.h"
#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/engine.h"
#include "agentd/engine/docker/engine_paths.h"
#include "agentd/engine/docker/info.h"
#include "agentd/session/node_ids.h"

/* What is known of the engine. */
struct engine_state {
    struct info_files files;
    struct engine_paths engine_paths;
    bool files_known;              /* these two were read since the engine last came up */
    bool live_restore;             /* containers survive a restart of the engine */
    bool listed;                   /* `found` is a list of this identity's containers */
    struct container_entry *found; /* the last list, ordered by task id */
    size_t found_count;
};

/* Callbacks never run inside a function of this header, and may call all of them but watch_free().
 */
struct watch_options { /* pointers are borrowed */
    struct loop *loop;
    struct engine *engine;
    const struct node_ids *ids;
    struct description *description;
    const struct host_policy *policy;
    uint32_t ping_ms; /* 0 = 5000 */
    /* The engine answers again, or has described itself for the first time since then. */
    void (*on_ready)(void *ctx);
    /* The event stream broke: the engine may be restarting, which stops its containers. */
    void (*on_lost)(void *ctx);
    /* The event stream is open; events may have been missed. was_lost: on_lost came before. */
    void (*on_stream)(void *ctx, bool was_lost);
    /* Something happened to a container. task_id is "" if it has no task. */
    void (*on_container)(void *ctx, const char *container_id, const char *task_id);
    /* The state holds a new list of containers. */
    void (*on_listed)(void *ctx);
    /* The engine is about to be asked for /info; other facts about it are due for a refresh too. */
    void (*on_refresh)(void *ctx);
    /* Passes on the engine's answer to /info. */
    void (*on_info)(void *ctx, const char *info, size_t size);
    void *ctx;
};

struct watch;
struct watch *watch_new(const struct watch_options *o);
/* NULL is allowed. */
void watch_free(struct watch *w);

/* The result lives as long as w, and follows every change. */
const struct engine_state *watch_state(const struct watch *w);
/* Asks the engine for a new list of containers. */
void watch_list(struct watch *w);
/* Forgets the list and starts again: with the identity, the set of our containers has changed. */
void watch_restart(struct watch *w);

#endif
