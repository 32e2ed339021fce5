/* Stores who holds each floating address, tells the agents their roles, and decides when the hook
 * is called (../README.md). Pure. */
#ifndef SKEP_MANAGERD_ENTRANCE_CORE_FLOATING_H
#define SKEP_MANAGERD_ENTRANCE_CORE_FLOATING_H

#include "common/arena.h"
#include "managerd/model/core.h"

enum {
    FLOATING_FINISH_MS = 30 * 1000, /* for the former holder's connections after a planned move */
    FLOATING_RETRY_MS_FIRST = 1000, /* after the hook has failed */
    FLOATING_RETRY_MS_MAX = 30 * 1000,
};

struct floating;
extern const struct core_ops floating_ops;
struct floating *floating_new(void);
void floating_free(struct floating *f);

/* ---- agents ---- */

size_t floating_assignments(struct arena *a, const struct store *s, const char *node_id,
                            Skep__FloatingAssignment ***ret);
/* Names the nodes whose assignments may have changed, until it returns false. */
bool floating_next_changed(struct floating *f, const struct store *s, struct id *ret_node);

/* ---- the hook ---- */

struct floating_call {
    const char *hook, *address, *node_id, *hostname, *node_address;
};

/* Returns 0 and copies the next call into the arena if one is due. Otherwise it returns the time to
 * ask again, or CORE_NEVER for the next event. The caller makes one call at a time. */
uint64_t floating_next_call(struct floating *f, const struct core_env *env, struct arena *a,
                            struct floating_call *ret);
/* Tells whether the holder, the address or the hook has changed since that call began. */
bool floating_call_is_superseded(const struct floating *f, const struct store *s);
/* Takes the result of that call; `error` is "" after a success. The core must then run. */
void floating_end_call(struct floating *f, const char *error, uint64_t now_ms);

#endif
