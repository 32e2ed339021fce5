/* This file is not in test/lib, because every program that links that library would get its
 * poll(). */
#include "test/unit/virtual_clock.h"

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/mem.h"

#define NS_PER_US INT64_C(1000)
#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S INT64_C(1000000000)

enum { SPEED_MAX = 5, STEP_NS_MAX = 10 * NS_PER_MS, PROCESSES_MAX = 256, WAITERS_MAX = 128 };

/* Forked children share this with the test. It is NULL while the time is real. */
static struct shared {
    _Atomic int64_t now_ns; /* the virtual time since boot */
    pthread_mutex_t looking;
    _Atomic int64_t real_looked_ns; /* when a waiting thread last looked at the others */
    int64_t boot_wall_ns;
    pid_t test;
} * shared;

/* Evaluates to the function of the C library, or of the sanitizer, that this file hides. */
#define REAL(name)                                                                                 \
    ({                                                                                             \
        static void *_Atomic found;                                                                \
        if (found == NULL)                                                                         \
            found = dlsym(RTLD_NEXT, #name);                                                       \
        (typeof(name) *)found;                                                                     \
    })

/* Declares virtual_NAME as the program's NAME. */
#define REPLACES(name) typeof(name) virtual_##name __asm__(#name)

static int64_t ns_of(const struct timespec *t)
{
    return MIN(t->tv_sec, INT64_MAX / NS_PER_S - 1) * NS_PER_S + t->tv_nsec;
}

static struct timespec timespec_of(int64_t ns)
{
    return (struct timespec){ .tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S };
}

static int64_t real_ns(clockid_t id)
{
    struct timespec t;

    ASSERT(REAL(clock_gettime)(id, &t) == 0);
    return ns_of(&t);
}

void virtual_clock_start(void)
{
    struct shared *s =
        mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t kind;

    ASSERT(shared == NULL && s != MAP_FAILED);
    ASSERT(pthread_mutexattr_init(&kind) == 0 &&
           pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED) == 0 &&
           pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST) == 0 &&
           pthread_mutex_init(&s->looking, &kind) == 0);
    s->now_ns = real_ns(CLOCK_BOOTTIME);
    s->boot_wall_ns = real_ns(CLOCK_REALTIME) - s->now_ns;
    s->test = getpid();
    shared = s;
}

/* ---- whether all threads wait ---- */

/* Nothing here allocates memory, because a forked child may find the allocator locked. */
struct family {
    pid_t pids[PROCESSES_MAX];
    size_t count, at; /* the test comes first */
    bool has_children;
};

/* Leaves the text empty if the thread has ended. */
static void read_of_thread(int threads, const char *thread, const char *name, char text[PIPE_BUF])
{
    (void)snprintf(text, PIPE_BUF, "%s/%s", thread, name);
    int fd = openat(threads, text, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd >= 0 ? read(fd, text, PIPE_BUF - 1) : 0;

    text[size > 0 ? size : 0] = '\0';
    if (fd >= 0)
        (void)close(fd);
}

/* Also adds the thread's children to the family. */
static bool thread_waits(struct family *f, int threads, const char *thread)
{
    char text[PIPE_BUF];

    if (f->has_children) {
        read_of_thread(threads, thread, "children", text);
        for (char *at = text; *at != '\0' && f->count < PROCESSES_MAX; at += strspn(at, " \n"))
            f->pids[f->count++] = (pid_t)strtol(at, &at, 10);
    }
    if (strtol(thread, NULL, 10) == gettid())
        return true;
    read_of_thread(threads, thread, "stat", text);
    const char *name_end = strrchr(text, ')');

    /* These states are runnable, waiting for the disk, and stopped. A child is stopped only by its
     * test, which then wants time to pass. */
    return name_end == NULL || strchr(f->at == 0 ? "RDTt" : "RDt", name_end[2]) == NULL;
}

static bool process_waits(struct family *f)
{
    _Alignas(struct dirent64) char buffer[PIPE_BUF];
    bool waits = true;

    (void)snprintf(buffer, sizeof(buffer), "/proc/%d/task", f->pids[f->at]);
    int threads = open(buffer, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (threads < 0)
        return true;
    for (ssize_t size; waits && (size = getdents64(threads, buffer, sizeof(buffer))) > 0;) {
        for (ssize_t at = 0; waits && at < size;) {
            const struct dirent64 *entry = (const void *)(buffer + at);

            waits = entry->d_name[0] == '.' || thread_waits(f, threads, entry->d_name);
            at += entry->d_reclen;
        }
    }
    (void)close(threads);
    return waits;
}

static bool all_wait(void)
{
    struct family f = { .pids = { shared->test }, .count = 1 };
    siginfo_t child;

    f.has_children =
        getpid() != shared->test || waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) == 0;
    for (; f.at < f.count; f.at++) {
        if (!process_waits(&f))
            return false;
    }
    return true;
}

/* ---- the passing of time ---- */

/* Returns how long a thread sleeps in real time before it calls advance(). Other threads than the
 * test's wake less often: each is runnable for a moment then, which holds the time up. */
static int64_t nap_ns(int64_t until_ns)
{
    int64_t longest_ns = gettid() == shared->test ? STEP_NS_MAX / SPEED_MAX : STEP_NS_MAX;
    int64_t left_ns = until_ns - shared->now_ns;

    return left_ns > 0 ? MIN(left_ns / SPEED_MAX, longest_ns) : 0;
}

static struct timespec nap_end(clockid_t id, int64_t until_ns)
{
    return timespec_of(real_ns(id) + nap_ns(until_ns));
}

/* Without the lock, threads that look at the same time would each see the other run. The wait for
 * it is limited, because a child may be stopped while it holds the lock. */
static bool lock_looking(void)
{
    const struct timespec end = timespec_of(real_ns(CLOCK_REALTIME) + 2 * (int64_t)STEP_NS_MAX);
    int rc = pthread_mutex_timedlock(&shared->looking, &end);

    return rc == 0 || (rc == EOWNERDEAD && pthread_mutex_consistent(&shared->looking) == 0);
}

/* Moves the time one step towards until_ns if all threads wait. Returns whether it is there. */
static bool advance(int64_t until_ns)
{
    int error = errno;
    bool locked = lock_looking();
    int64_t now_ns = shared->now_ns, real_now_ns = real_ns(CLOCK_MONOTONIC);
    int64_t step_ns = MIN((real_now_ns - shared->real_looked_ns) * SPEED_MAX, (int64_t)STEP_NS_MAX);

    shared->real_looked_ns = real_now_ns;
    /* The exchange fails if another thread has read the clock meanwhile, and so was not waiting. */
    if (now_ns < until_ns && all_wait())
        (void)atomic_compare_exchange_strong(&shared->now_ns, &now_ns,
                                             MIN(now_ns + step_ns, until_ns));
    if (locked)
        (void)REAL(pthread_mutex_unlock)(&shared->looking); /* a test replaces that function */
    errno = error;
    return shared->now_ns >= until_ns;
}

/* A condition variable does not tell which clock it uses, but the size of the deadline does. */
static int64_t deadline_ns(const struct timespec *t)
{
    return ns_of(t) >= shared->boot_wall_ns ? ns_of(t) - shared->boot_wall_ns : ns_of(t);
}

static int poll_until(struct pollfd *fds, nfds_t count, int64_t until_ns)
{
    for (bool late = false;; late = advance(until_ns)) {
        const struct timespec nap = timespec_of(nap_ns(until_ns));
        int ready = ppoll(fds, count, &nap, NULL);

        if (ready != 0 || late)
            return ready;
    }
}

/* ---- in the place of the C library ---- */

REPLACES(clock_gettime);
int virtual_clock_gettime(clockid_t id, struct timespec *t)
{
    bool wall = id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE;

    if (shared == NULL || id < 0 || id == CLOCK_THREAD_CPUTIME_ID || id == CLOCK_PROCESS_CPUTIME_ID)
        return REAL(clock_gettime)(id, t);
    *t = timespec_of((shared->now_ns += NS_PER_US) + (wall ? shared->boot_wall_ns : 0));
    return 0;
}

REPLACES(time);
time_t virtual_time(time_t *copy)
{
    struct timespec t;

    ASSERT(virtual_clock_gettime(CLOCK_REALTIME, &t) == 0);
    if (copy != NULL)
        *copy = t.tv_sec;
    return t.tv_sec;
}

REPLACES(poll);
int virtual_poll(struct pollfd *fds, nfds_t count, int ms)
{
    if (shared == NULL || ms <= 0)
        return REAL(poll)(fds, count, ms);
    return poll_until(fds, count, shared->now_ns + ms * NS_PER_MS);
}

REPLACES(epoll_wait);
int virtual_epoll_wait(int fd, struct epoll_event *events, int count, int ms)
{
    if (shared == NULL || ms <= 0)
        return REAL(epoll_wait)(fd, events, count, ms);
    int64_t until_ns = shared->now_ns + ms * NS_PER_MS;
    struct pollfd p = { .fd = fd, .events = POLLIN };
    int ready;

    while ((ready = REAL(epoll_wait)(fd, events, count, 0)) == 0 &&
           (ready = poll_until(&p, 1, until_ns)) > 0)
        continue;
    return ready;
}

REPLACES(nanosleep);
int virtual_nanosleep(const struct timespec *span, struct timespec *left)
{
    if (shared == NULL)
        return REAL(nanosleep)(span, left);
    int64_t until_ns = shared->now_ns + ns_of(span);
    int rc = poll_until(NULL, 0, until_ns);

    if (rc < 0 && left != NULL)
        *left = timespec_of(MAX(until_ns - shared->now_ns, INT64_C(0)));
    return rc;
}

REPLACES(usleep);
int virtual_usleep(useconds_t us)
{
    const struct timespec span = timespec_of(us * NS_PER_US);

    return virtual_nanosleep(&span, NULL);
}

/* A signal that comes between two naps reaches no waiter. So a thread enters its condition variable
 * here, and a signal replaces the entry by the mark. */
static pthread_cond_t *_Atomic awaited[WAITERS_MAX];
static pthread_cond_t signalled_mark;

static bool replace_awaited(size_t i, pthread_cond_t *old, pthread_cond_t *new)
{
    return awaited[i] == old && atomic_compare_exchange_strong(&awaited[i], &old, new);
}

static void mark_signalled(pthread_cond_t *cond)
{
    for (size_t i = 0; shared != NULL && i < WAITERS_MAX; i++)
        (void)replace_awaited(i, cond, &signalled_mark);
}

REPLACES(pthread_cond_signal);
int virtual_pthread_cond_signal(pthread_cond_t *cond)
{
    mark_signalled(cond);
    return REAL(pthread_cond_signal)(cond);
}

REPLACES(pthread_cond_broadcast);
int virtual_pthread_cond_broadcast(pthread_cond_t *cond)
{
    mark_signalled(cond);
    return REAL(pthread_cond_broadcast)(cond);
}

REPLACES(pthread_cond_clockwait);
int virtual_pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *lock, clockid_t id,
                                   const struct timespec *until)
{
    size_t i = 0;
    int rc = ETIMEDOUT;

    if (shared == NULL)
        return REAL(pthread_cond_clockwait)(cond, lock, id, until);
    while (!replace_awaited(i, NULL, cond)) {
        i++;
        ASSERT(i < WAITERS_MAX);
    }
    for (bool late = false; rc == ETIMEDOUT && !late && awaited[i] == cond;) {
        const struct timespec end = nap_end(CLOCK_MONOTONIC, deadline_ns(until));

        rc = REAL(pthread_cond_clockwait)(cond, lock, CLOCK_MONOTONIC, &end);
        if (rc == ETIMEDOUT) {
            /* A thread that needs the lock would seem to wait. */
            (void)REAL(pthread_mutex_unlock)(lock);
            late = advance(deadline_ns(until));
            (void)pthread_mutex_lock(lock);
        }
    }
    return atomic_exchange(&awaited[i], NULL) == cond ? rc : 0;
}

REPLACES(pthread_cond_timedwait);
int virtual_pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *lock,
                                   const struct timespec *until)
{
    if (shared == NULL)
        return REAL(pthread_cond_timedwait)(cond, lock, until);
    return virtual_pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, until);
}

REPLACES(pthread_timedjoin_np);
int virtual_pthread_timedjoin_np(pthread_t thread, void **result, const struct timespec *until)
{
    if (shared == NULL)
        return REAL(pthread_timedjoin_np)(thread, result, until);
    for (bool late = false;; late = advance(deadline_ns(until))) {
        const struct timespec end = nap_end(CLOCK_REALTIME, deadline_ns(until));
        int rc = REAL(pthread_timedjoin_np)(thread, result, &end);

        if (rc != ETIMEDOUT || late)
            return rc;
    }
}

REPLACES(sem_timedwait);
int virtual_sem_timedwait(sem_t *sem, const struct timespec *until)
{
    if (shared == NULL)
        return REAL(sem_timedwait)(sem, until);
    for (bool late = false;; late = advance(deadline_ns(until))) {
        const struct timespec end = nap_end(CLOCK_REALTIME, deadline_ns(until));
        int rc = REAL(sem_timedwait)(sem, &end);

        if (rc == 0 || errno != ETIMEDOUT || late)
            return rc;
    }
}
