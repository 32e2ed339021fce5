#include "ctl/api/cache/response_cache.h"

#include <pthread.h>
#include <string.h>
#include <utlist.h>

#include "common/assert.h"
#include "common/hash.h"
#include "common/map.h"
#include "common/mem.h"

/* A request waits for the answer that is being built, which may be too old, and for the next. */
enum { WAITS_MAX = 2 };

struct page {
    char *key;
    uint64_t version, view;    /* from struct changes, when the answer was read */
    uint32_t kinds;            /* kinds that the answer depends on: set of 1 << Skep__Kind */
    struct api_shared *shared; /* NULL: no answer that others may use */
};

/* An answer that a thread is building. */
struct build {
    struct page page;
    bool done;
    size_t users; /* the builder and those who wait */
    struct build *next;
};

struct response_cache {
    struct confirm *confirm;
    pthread_mutex_t lock;
    pthread_cond_t built;
    struct map by_key;
    size_t bytes;
    struct build *builds;
    struct changes newest; /* what the last request saw; not the highest, as a restore goes back */
};

struct response_cache *response_cache_new(void)
{
    struct response_cache *k = xcalloc(1, sizeof(*k));

    (void)pthread_mutex_init(&k->lock, NULL);
    (void)pthread_cond_init(&k->built, NULL);
    k->confirm = confirm_new();
    return k;
}

static void page_free(struct page *p)
{
    free(p->key);
    api_shared_unref(p->shared);
    free(p);
}

static void forget_all(struct response_cache *k)
{
    struct page *p;
    size_t at = 0;

    while ((p = map_each(&k->by_key, &at)) != NULL)
        page_free(p);
    map_deinit(&k->by_key);
    k->by_key = (struct map){ 0 };
    k->bytes = 0;
}

void response_cache_free(struct response_cache *k)
{
    forget_all(k);
    confirm_free(k->confirm);
    (void)pthread_cond_destroy(&k->built);
    (void)pthread_mutex_destroy(&k->lock);
    free(k);
}

void response_cache_forget_requester(struct response_cache *k, const void *requester)
{
    confirm_forget(k->confirm, requester);
}

size_t response_cache_waiting(struct response_cache *k)
{
    size_t count = 0;

    (void)pthread_mutex_lock(&k->lock);
    for (const struct build *b = k->builds; b != NULL; b = b->next)
        count += b->users - 1;
    (void)pthread_mutex_unlock(&k->lock);
    return count;
}

static bool has_key(const void *value, const void *key)
{
    return strcmp(((const struct page *)value)->key, key) == 0;
}

static bool still_right(const struct page *p, const struct changes *now)
{
    for (size_t i = 0; i < 32; i++) {
        if ((p->kinds & 1u << i) != 0 && (i >= now->kind_count || now->kinds[i] > p->version))
            return false;
    }
    return p->view == now->view;
}

/* Answers with a page, if that is possible. Needs the lock. */
static bool serve(const struct page *p, const struct changes *now, struct api_answer *a)
{
    if (p == NULL || p->shared == NULL || !still_right(p, now))
        return false;
    const struct buf *text = &p->shared->text;

    a->status = 200;
    a->list.size_max = API_LIST_BYTES_MAX;
    if (text->size > RESPONSE_CACHE_COPY_BYTES_MAX ||
        buf_append(&a->list, text->data, text->size - 1) < 0) {
        a->shared = p->shared;
        a->shared->refs++;
    }
    return true;
}

static size_t page_bytes(const struct page *p)
{
    return sizeof(*p) + strlen(p->key) + p->shared->text.capacity;
}

/* Stores a copy of a page in the cache. Needs the lock. */
static void put(struct response_cache *k, const struct page *from)
{
    struct page *new = xmemdup(from, sizeof(*from)), *old;
    uint64_t hash = hash_str(from->key, 0);

    new->key = xstrdup(from->key);
    new->shared->refs++;
    if (k->bytes + page_bytes(new) > RESPONSE_CACHE_BYTES_MAX)
        forget_all(k);
    old = map_find(&k->by_key, hash, has_key, new->key);
    if (old != NULL) {
        k->bytes -= page_bytes(old);
        map_remove(&k->by_key, hash, old);
        page_free(old);
    }
    map_add(&k->by_key, hash, new);
    k->bytes += page_bytes(new);
}

static void build_leave(struct build *b)
{
    if (--b->users > 0)
        return;
    api_shared_unref(b->page.shared);
    free(b->page.key);
    free(b);
}

/* Answers from the cache, or with what another thread is building. Needs the lock. */
static bool find(struct response_cache *k, const char *key, const struct changes *now,
                 struct api_answer *a)
{
    bool found = serve(map_find(&k->by_key, hash_str(key, 0), has_key, key), now, a);

    for (int waits = 0; !found && waits < WAITS_MAX; waits++) {
        struct build *b = k->builds;

        while (b != NULL && strcmp(b->page.key, key) != 0)
            b = b->next;
        if (b == NULL)
            break;
        b->users++;
        while (!b->done)
            (void)pthread_cond_wait(&k->built, &k->lock);
        found = serve(&b->page, now, a) ||
                serve(map_find(&k->by_key, hash_str(key, 0), has_key, key), now, a);
        build_leave(b);
    }
    return found;
}

/* Begins an answer that is new enough for all requests that have arrived. Needs the lock. */
static struct build *build_begin(struct response_cache *k, const char *key,
                                 const struct changes *now)
{
    const struct changes *base = k->newest.version > now->version ? &k->newest : now;
    struct build *b = xcalloc(1, sizeof(*b));

    b->page = (struct page){ .key = xstrdup(key), .version = base->version, .view = base->view };
    b->users = 1;
    LL_PREPEND(k->builds, b);
    return b;
}

/* Makes a's text available to others. Takes a long one over, and copies a short one. */
static struct api_shared *share(struct api_answer *a)
{
    struct api_shared *s = xcalloc(1, sizeof(*s));

    s->refs = 1;
    buf_init(&s->text, API_LIST_BYTES_MAX);
    if (a->list.size > RESPONSE_CACHE_COPY_BYTES_MAX) {
        s->text = a->list;
        a->list = (struct buf){ 0 };
        a->shared = s;
        s->refs++;
    } else {
        ASSERT(buf_append(&s->text, a->list.data, a->list.size) == 0);
    }
    s->text.size_max = s->text.size + 1;
    ASSERT(buf_append_str(&s->text, "\n") == 0);
    return s;
}

static void build_end(struct response_cache *k, struct build *b)
{
    (void)pthread_mutex_lock(&k->lock);
    if (b->page.shared != NULL && b->page.shared->text.size < RESPONSE_CACHE_BYTES_MAX / 4)
        put(k, &b->page);
    LL_DELETE(k->builds, b);
    b->done = true;
    (void)pthread_cond_broadcast(&k->built);
    build_leave(b);
    (void)pthread_mutex_unlock(&k->lock);
}

/* Serializes a->json into a->list, so that it can be cached as lists are. */
static int write_json(struct api_answer *a)
{
    CLEANUP_FREE char *text = a->json != NULL ? json_dumps(a->json, JSON_COMPACT) : NULL;

    if (text == NULL)
        return -ERR_INVALID;
    json_decref(a->json);
    a->json = NULL;
    a->list.size_max = API_LIST_BYTES_MAX;
    return buf_append_str(&a->list, text);
}

int response_cache_answer(struct api_request *r, struct api_answer *a, api_handler *handler,
                          struct err *e)
{
    const char *key = arena_printf(r->c->arena, "%u%s", r->version, r->tail);
    struct changes now;
    int rc = confirm_changes(r->responses->confirm, r->c, r->requester, &now, e);

    if (rc == -ERR_UNSUPPORTED)
        return handler(r, a, e);
    if (rc < 0)
        return rc;
    (void)pthread_mutex_lock(&r->responses->lock);
    r->responses->newest = now;
    struct build *b =
        find(r->responses, key, &now, a) ? NULL : build_begin(r->responses, key, &now);

    (void)pthread_mutex_unlock(&r->responses->lock);
    if (b == NULL)
        return 0;
    r->c->at_least = b->page.version;
    r->c->kinds_read = 0;
    rc = handler(r, a, e);
    b->page.kinds = r->c->kinds_read;
    if (rc == 0 && a->status == 200 && (a->list.size > 0 || write_json(a) == 0) &&
        (b->page.kinds & 1u << SKEP__KIND__KIND_NONE) == 0)
        b->page.shared = share(a);
    build_end(r->responses, b);
    return rc;
}
