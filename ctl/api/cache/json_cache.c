#include "ctl/api/cache/json_cache.h"

#include <pthread.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/mem.h"

struct text {
    char *id;
    uint64_t version;
    size_t size;
    char *data;
};

struct json_cache {
    pthread_mutex_t lock;
    struct map by_id;
    size_t bytes;
};

struct json_cache *json_cache_new(void)
{
    struct json_cache *t = xcalloc(1, sizeof(*t));

    (void)pthread_mutex_init(&t->lock, NULL);
    return t;
}

static void text_free(struct text *x)
{
    free(x->id);
    free(x->data);
    free(x);
}

static void forget_all(struct json_cache *t)
{
    struct text *x;
    size_t at = 0;

    while ((x = map_each(&t->by_id, &at)) != NULL)
        text_free(x);
    map_deinit(&t->by_id);
    t->by_id = (struct map){ 0 };
    t->bytes = 0;
}

void json_cache_free(struct json_cache *t)
{
    forget_all(t);
    (void)pthread_mutex_destroy(&t->lock);
    free(t);
}

static bool has_id(const void *value, const void *key)
{
    return strcmp(((const struct text *)value)->id, key) == 0;
}

bool json_cache_get(struct json_cache *t, const char *id, uint64_t version, struct buf *ret)
{
    const struct text *x;
    bool found;

    (void)pthread_mutex_lock(&t->lock);
    x = map_find(&t->by_id, hash_str(id, 0), has_id, id);
    found = x != NULL && x->version == version && buf_append(ret, x->data, x->size) == 0;
    (void)pthread_mutex_unlock(&t->lock);
    return found;
}

void json_cache_put(struct json_cache *t, const char *id, uint64_t version, const char *text,
                    size_t size)
{
    uint64_t hash = hash_str(id, 0);
    struct text *x;

    (void)pthread_mutex_lock(&t->lock);
    if (t->bytes + size > JSON_CACHE_BYTES_MAX)
        forget_all(t);
    x = map_find(&t->by_id, hash, has_id, id);
    if (x == NULL) {
        x = xcalloc(1, sizeof(*x));
        x->id = xstrdup(id);
        map_add(&t->by_id, hash, x);
    }
    t->bytes += size - x->size;
    free(x->data);
    x->data = xmemdup(text, size);
    x->size = size;
    x->version = version;
    (void)pthread_mutex_unlock(&t->lock);
}
