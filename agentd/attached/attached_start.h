/* Follows the start of a container in attachable networks and reports whether its program runs: the
 * engine reports a container as running while it still waits at its gate. Loop thread. */
#ifndef SKEP_AGENTD_ATTACHED_ATTACHED_START_H
#define SKEP_AGENTD_ATTACHED_ATTACHED_START_H

#include "agentd/internal.h"

struct attached_start;
struct attached_start_ops {
    /* Called when the start request may be sent to the engine. */
    void (*on_ready)(void *ctx);
    /* Called when the program runs (why is NULL) or has failed to. May free s. */
    void (*on_end)(void *ctx, const struct err *why);
};

/* Prepares the start of the container with id or name ref. Callbacks run later, never from inside
 * this function. */
struct attached_start *attached_start_new(struct agent *ag, const char *ref,
                                          const struct attached_start_ops *ops, void *ctx);
/* Waits for the program after the engine has started the container. on_end follows, at once for a
 * container without a gate. */
void attached_start_wait(struct attached_start *s);
/* Frees s; no callback follows. NULL is allowed. */
void attached_start_free(struct attached_start *s);

#endif
