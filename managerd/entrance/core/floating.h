/* Stores who holds each floating address, tells the agents their roles, and decides when the hook
 * is called (../README.md). Pure. */
#ifndef SKEP_MANAGERD_ENTRANCE_CORE_FLOATING_H
#define SKEP_MANAGERD_ENTRANCE_CORE_FLOATING_H

#include "common/arena.h"
#include "managerd/https/core/traffic/traffic.h"
#include "managerd/model/core.h"

enum {
    FLOATING_FINISH_MS = 30 * 1000, /* for the former holder's connections after a planned move */
    FLOATING_RETRY_MS_FIRST = 1000, /* after the hook has failed */
    FLOATING_RETRY_MS_MAX = 30 * 1000,
    FLOATING_REFUSALS = 3,          /* in a row, before the next host is tried */
    FLOATING_LOOK_MS = 10 * 1000,   /* from the arrival to the first comparison of requests */
    FLOATING_WATCH_MS = 120 * 1000, /* to the last one, if the site is quiet */
};

struct floating;
extern const struct core_ops floating_ops;
struct floating *floating_new(void);
void floating_free(struct floating *f);
/* Lends the leader's counts of requests, by which a move is judged. */
void floating_use_traffic(struct floating *f, const struct traffic *traffic);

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
/* Takes the result of that call; `error` is "" after a success. `refused` is false for a failure
 * that says nothing about the host, such as a timeout. The core must then run. */
void floating_end_call(struct floating *f, const char *error, bool refused, uint64_t now_ms);

#endif
