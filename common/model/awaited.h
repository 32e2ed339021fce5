/* Defines the text that says what a task or an update waits for. The leader writes it into the
 * task's error or the update's message, where every client shows it:
 *
 *   waiting for service db to be healthy
 *   waiting for service seed to complete, but migrate has failed (task ID) */
#ifndef SKEP_COMMON_MODEL_AWAITED_H
#define SKEP_COMMON_MODEL_AWAITED_H

#define AWAITED_PREFIX "waiting for service "
#define AWAITED_FAILURE ", but "
#define AWAITED_TASK " (task "
#define AWAITED_PROMOTION " has not been promoted"

#endif
