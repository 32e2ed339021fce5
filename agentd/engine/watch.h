/* Watches the engine: whether it answers (ping), what runs on it (events as hints, lists as the
 * truth), and what kind of node it makes (info). Each has its own deadline, so that an engine which
 * hangs in only one of them is noticed. Loop thread. */
#ifndef SKEP_AGENTD_ENGINE_WATCH_H
#define SKEP_AGENTD_ENGINE_WATCH_H

#include "agentd/part/part.h"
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
    uint64_t run; /* differs after each restart of the engine; 0 while one might be missed */
};

/* Asks the engine for a new list of containers. */
void watch_list(struct watch *w);

#endif
