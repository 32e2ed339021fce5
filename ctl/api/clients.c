#include "ctl/api/clients.h"

#include <pthread.h>

#include "common/clock.h"
#include "ctl/api/http/limits.h"

struct clients {
    struct client_options options;
    pthread_mutex_t lock;
    pthread_cond_t given;
    size_t lent;
    size_t idle_count;
    struct client *idle[CLIENTS_IDLE_MAX];
};

struct clients *clients_new(const struct client_options *o)
{
    struct clients *p = xcalloc(1, sizeof(*p));

    p->options = *o;
    (void)pthread_mutex_init(&p->lock, NULL);
    (void)pthread_cond_init(&p->given, NULL);
    return p;
}

/* Waits for a free connection, with the lock held. Returns false on timeout. */
static bool wait_for_one(struct clients *p)
{
    struct timespec until = clock_after(CLIENTS_WAIT_MS);

    while (p->lent >= CLIENTS_MAX) {
        if (pthread_cond_clockwait(&p->given, &p->lock, CLOCK_MONOTONIC, &until) != 0)
            return p->lent < CLIENTS_MAX;
    }
    return true;
}

struct client *clients_take(struct clients *p, struct err *e)
{
    struct client *c = NULL;
    bool free;

    (void)pthread_mutex_lock(&p->lock);
    free = wait_for_one(p);
    p->lent += free;
    if (free && p->idle_count > 0)
        c = p->idle[--p->idle_count];
    (void)pthread_mutex_unlock(&p->lock);
    if (!free) {
        limit_reached(LIMIT_REQUESTS);
        (void)err_set(e, ERR_BUSY,
                      "%d requests are being answered already: end some logs, events or exec "
                      "sessions, or ask another manager",
                      CLIENTS_MAX);
        return NULL;
    }
    if (c == NULL)
        c = client_open(&p->options, e);
    if (c == NULL)
        clients_give(p, NULL, true);
    return c;
}

void clients_give(struct clients *p, struct client *c, bool broken)
{
    if (c != NULL)
        client_act_for(c, NULL);
    (void)pthread_mutex_lock(&p->lock);
    p->lent--;
    if (c != NULL && !broken && p->idle_count < CLIENTS_IDLE_MAX) {
        p->idle[p->idle_count++] = c;
        c = NULL;
    }
    (void)pthread_cond_signal(&p->given);
    (void)pthread_mutex_unlock(&p->lock);
    client_close(c);
}
