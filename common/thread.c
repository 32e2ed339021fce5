#include "common/thread.h"

#include <signal.h>
#include <sys/resource.h>

int thread_start(void *(*run)(void *), void *ctx, pthread_t *ret_thread, struct err *e)
{
    /* A fault whose signal is blocked would end the process before the log reports it. From
     * glibc 2.41 on, so would abort(). */
    static const int faults[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT };
    sigset_t blocked, before;
    pthread_t detached;

    (void)sigfillset(&blocked);
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        (void)sigdelset(&blocked, faults[i]);
    (void)pthread_sigmask(SIG_SETMASK, &blocked, &before);
    int error = pthread_create(ret_thread != NULL ? ret_thread : &detached, NULL, run, ctx);

    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error != 0)
        return err_errno(e, error, "cannot start a thread");
    if (ret_thread == NULL)
        (void)pthread_detach(detached); /* cannot fail with a thread that was just made */
    return 0;
}

void thread_drop_priority(void)
{
    /* On Linux, a priority belongs to a thread, and 0 names the calling one. */
    if (getpriority(PRIO_PROCESS, 0) < 0)
        (void)setpriority(PRIO_PROCESS, 0, 0); /* the thread works with either priority */
}
