#include "ctl/api/http/idle_tracker.h"

#include <pthread.h>
#include <sys/socket.h>
#include <utlist.h>

#include "common/mem.h"
#include "common/text.h"

struct visit {
    struct visit *prev, *next;
    const void *door;
    int fd;
    int64_t since_ns; /* when the wait for a request began; 0: a request is being served */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct visit *visits; /* the lock protects the list and its entries */

struct visit *visit_new(const void *door, int fd, int64_t now_ns)
{
    struct visit *v = xcalloc(1, sizeof(*v));

    *v = (struct visit){ .door = door, .fd = fd, .since_ns = now_ns };
    (void)pthread_mutex_lock(&lock);
    DL_APPEND(visits, v);
    (void)pthread_mutex_unlock(&lock);
    return v;
}

void visit_free(struct visit *v)
{
    (void)pthread_mutex_lock(&lock);
    DL_DELETE(visits, v);
    (void)pthread_mutex_unlock(&lock);
    free(v);
}

void visit_served(struct visit *v)
{
    visit_waits(v, 0);
}

void visit_waits(struct visit *v, int64_t now_ns)
{
    (void)pthread_mutex_lock(&lock);
    v->since_ns = now_ns;
    (void)pthread_mutex_unlock(&lock);
}

/* Under the lock. */
static void end(struct visit *v)
{
    (void)shutdown(v->fd, SHUT_RDWR); /* the connection's thread cleans up */
    v->since_ns = 0;
}

bool visits_make_room(const void *door)
{
    struct visit *v, *longest = NULL;

    (void)pthread_mutex_lock(&lock);
    DL_FOREACH(visits, v)
    {
        if (v->door == door && v->since_ns != 0 &&
            (longest == NULL || v->since_ns < longest->since_ns))
            longest = v;
    }
    if (longest != NULL)
        end(longest);
    (void)pthread_mutex_unlock(&lock);
    return longest != NULL;
}

size_t visits_end_late(int64_t now_ns)
{
    struct visit *v;
    size_t count = 0;

    (void)pthread_mutex_lock(&lock);
    DL_FOREACH(visits, v)
    {
        if (v->since_ns == 0 || now_ns - v->since_ns < VISITS_REQUEST_S_MAX * TEXT_NS_PER_S)
            continue;
        end(v);
        count++;
    }
    (void)pthread_mutex_unlock(&lock);
    return count;
}
