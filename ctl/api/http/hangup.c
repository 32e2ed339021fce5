#include "ctl/api/http/hangup.h"

#include <pthread.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/mem.h"

struct hangup {
    struct hangup *next;
    uint64_t number; /* unique, whereas the struct's address may be reused */
    int fd;          /* a dup(): the connection may close its descriptor first */
    void (*gone)(void *ctx);
    void *ctx;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static int epoll_fd = -1;
static struct hangup *watched; /* protected by the lock */
static uint64_t last_number;   /* protected by the lock */

static void *watch(void *ctx)
{
    (void)ctx;
    for (;;) {
        struct epoll_event event;

        if (epoll_wait(epoll_fd, &event, 1, -1) != 1)
            continue;
        (void)pthread_mutex_lock(&lock);
        for (struct hangup *h = watched; h != NULL; h = h->next) {
            if (h->number == event.data.u64) /* no match: the watch has ended meanwhile */
                h->gone(h->ctx);
        }
        (void)pthread_mutex_unlock(&lock);
    }
    return NULL;
}

static void start(void)
{
    pthread_t thread;

    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (epoll_fd >= 0 && pthread_create(&thread, NULL, watch, NULL) == 0)
        (void)pthread_detach(thread);
}

struct hangup *hangup_watch(int fd, void (*gone)(void *ctx), void *ctx)
{
    struct hangup *h = xcalloc(1, sizeof(*h));
    struct epoll_event event = { .events = EPOLLONESHOT /* EPOLLHUP is implied */ };

    (void)pthread_once(&once, start);
    *h = (struct hangup){ .fd = dup(fd), .gone = gone, .ctx = ctx };
    (void)pthread_mutex_lock(&lock);
    event.data.u64 = h->number = ++last_number;
    h->next = watched;
    watched = h;
    (void)pthread_mutex_unlock(&lock);
    if (h->fd >= 0 && epoll_ctl(epoll_fd, EPOLL_CTL_ADD, h->fd, &event) == 0)
        return h;
    hangup_end(h);
    return NULL;
}

void hangup_end(struct hangup *h)
{
    if (h == NULL)
        return;
    (void)pthread_mutex_lock(&lock);
    for (struct hangup **at = &watched; *at != NULL; at = &(*at)->next) {
        if (*at == h) {
            *at = h->next;
            break;
        }
    }
    (void)pthread_mutex_unlock(&lock);
    /* Unregisters the descriptor: after close() alone, epoll would keep its number taken for the
     * next watch of this connection. */
    if (h->fd >= 0) {
        (void)epoll_ctl(epoll_fd, EPOLL_CTL_DEL, h->fd, NULL);
        (void)close(h->fd);
    }
    free(h);
}
