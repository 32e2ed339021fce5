/* Starts threads that leave the process's signals to the main thread. Any thread. */
#ifndef SKEP_COMMON_THREAD_H
#define SKEP_COMMON_THREAD_H

#include <pthread.h>

#include "common/err.h"

/* The thread is detached if ret_thread is NULL. Fails with -ERR_BUSY when resources are short. */
int thread_start(void *(*run)(void *), void *ctx, pthread_t *ret_thread, struct err *e) MUST_CHECK;
/* Gives up the raised priority that the calling thread has inherited, if any. That priority
 * protects heartbeats, and long computations must not compete with them. Only for the daemons. */
void thread_drop_priority(void);

#endif
