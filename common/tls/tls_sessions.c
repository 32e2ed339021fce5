#include "common/tls/tls_sessions.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/assert.h"

struct entry {
    struct tls_session session;
    struct entry *prev, *next;
};

struct tls_sessions {
    pthread_mutex_t lock;
    struct entry *entries; /* under the lock; the most recently used first */
    unsigned count;
};

struct tls_sessions *tls_sessions_new(void)
{
    struct tls_sessions *all = xcalloc(1, sizeof(*all));

    ASSERT(pthread_mutex_init(&all->lock, NULL) == 0);
    return all;
}

static void drop(struct tls_sessions *all, struct entry *entry)
{
    DL_DELETE(all->entries, entry);
    all->count--;
    buf_deinit(&entry->session.data);
    free(entry);
}

void tls_sessions_free(struct tls_sessions *all)
{
    for (struct entry *entry = all->entries, *next; entry != NULL; entry = next) {
        next = entry->next;
        buf_deinit(&entry->session.data);
        free(entry);
    }
    (void)pthread_mutex_destroy(&all->lock);
    free(all);
}

static struct entry *find(const struct tls_sessions *all, const char *address)
{
    struct entry *entry = all->entries;

    while (entry != NULL && strcmp(entry->session.address, address) != 0)
        entry = entry->next;
    return entry;
}

void tls_sessions_put(struct tls_sessions *all, struct tls_session *session)
{
    struct entry *entry = xcalloc(1, sizeof(*entry));

    entry->session = *session;
    buf_init(&session->data, session->data.size_max);
    (void)pthread_mutex_lock(&all->lock);
    struct entry *old = find(all, session->address);

    if (old == NULL && all->count == TLS_SESSIONS_MAX)
        old = all->entries->prev; /* the last one */
    DL_PREPEND(all->entries, entry);
    all->count++;
    if (old != NULL)
        drop(all, old);
    (void)pthread_mutex_unlock(&all->lock);
}

static bool is_usable(const struct entry *entry, const struct tls_session_query *q)
{
    return entry->session.credentials_version == q->credentials_version &&
           entry->session.expires_ns > q->now_ns;
}

static struct entry *find_usable(const struct tls_sessions *all, const struct tls_session_query *q)
{
    struct entry *entry = find(all, q->address);

    if (entry != NULL && is_usable(entry, q))
        return entry;
    entry = q->or_any ? all->entries : NULL;
    while (entry != NULL && !is_usable(entry, q))
        entry = entry->next;
    return entry;
}

bool tls_sessions_get(struct tls_sessions *all, const struct tls_session_query *q,
                      struct tls_session *ret)
{
    (void)pthread_mutex_lock(&all->lock);
    struct entry *entry = find_usable(all, q);

    if (entry != NULL) {
        const struct buf *data = &entry->session.data;

        *ret = entry->session;
        buf_init(&ret->data, data->size_max);
        ASSERT(buf_append(&ret->data, data->data, data->size) == 0);
        DL_DELETE(all->entries, entry);
        DL_PREPEND(all->entries, entry);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return entry != NULL;
}

void tls_sessions_forget(struct tls_sessions *all, const char *address)
{
    (void)pthread_mutex_lock(&all->lock);
    struct entry *entry = find(all, address);

    if (entry != NULL)
        drop(all, entry);
    (void)pthread_mutex_unlock(&all->lock);
}
