/* Defines the text that says what a task or an update waits for. The leader writes it into the
 * task's error or the update's message, where every client shows it, and ctl reads it back:
 *
 *   waiting for service db to be healthy
 *   waiting for service seed to complete, but migrate has failed (task ID) */
#ifndef SKEP_COMMON_MODEL_AWAITED_H
#define SKEP_COMMON_MODEL_AWAITED_H

#include <stdbool.h>
#include <string.h>

#define AWAITED_PREFIX "waiting for service "
#define AWAITED_FAILURE ", but "
#define AWAITED_TASK " (task "
#define AWAITED_PROMOTION " has not been promoted"

static inline bool awaited_is(const char *text)
{
    return strncmp(text, AWAITED_PREFIX, strlen(AWAITED_PREFIX)) == 0;
}

/* Returns the end of text that names a failure, or NULL if the wait may end by itself. */
static inline const char *awaited_failure(const char *text)
{
    return awaited_is(text) ? strstr(text, AWAITED_FAILURE) : NULL;
}

/* Tells whether the wait ends when a user promotes the canaries of a dependency. */
static inline bool awaited_promotion(const char *text)
{
    return awaited_failure(text) != NULL && strstr(text, AWAITED_PROMOTION) != NULL;
}

#endif
