#include "ctl/api/kept.h"

#include <pthread.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/mem.h"

struct page {
    char *key;
    uint64_t version, view; /* from struct changes, when the answer was read */
    uint32_t kinds;         /* kinds that the answer depends on: set of 1 << Skep__Kind */
    void *text;
    size_t size;
};

struct kept {
    struct confirm *confirm;
    pthread_mutex_t lock;
    struct map by_key;
    size_t bytes;
};

struct kept *kept_new(void)
{
    struct kept *k = xcalloc(1, sizeof(*k));

    (void)pthread_mutex_init(&k->lock, NULL);
    k->confirm = confirm_new();
    return k;
}

static void page_free(struct page *p)
{
    free(p->key);
    free(p->text);
    free(p);
}

static void forget_all(struct kept *k)
{
    struct page *p;
    size_t at = 0;

    while ((p = map_each(&k->by_key, &at)) != NULL)
        page_free(p);
    map_deinit(&k->by_key);
    k->by_key = (struct map){ 0 };
    k->bytes = 0;
}

void kept_free(struct kept *k)
{
    forget_all(k);
    confirm_free(k->confirm);
    (void)pthread_mutex_destroy(&k->lock);
    free(k);
}

void kept_forget_asker(struct kept *k, const void *asker)
{
    confirm_forget(k->confirm, asker);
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

static bool find(struct kept *k, const char *key, const struct changes *now, struct api_answer *a)
{
    const struct page *p;
    bool found;

    (void)pthread_mutex_lock(&k->lock);
    p = map_find(&k->by_key, hash_str(key, 0), has_key, key);
    a->list.size_max = API_LIST_BYTES_MAX;
    found = p != NULL && still_right(p, now) && buf_append(&a->list, p->text, p->size) == 0;
    (void)pthread_mutex_unlock(&k->lock);
    return found;
}

static size_t page_bytes(const struct page *p)
{
    return sizeof(*p) + strlen(p->key) + p->size;
}

/* Stores a page in the cache, and takes ownership of it. */
static void put(struct kept *k, struct page *new)
{
    uint64_t hash = hash_str(new->key, 0);
    struct page *old;

    (void)pthread_mutex_lock(&k->lock);
    if (k->bytes + page_bytes(new) > KEPT_BYTES_MAX)
        forget_all(k);
    old = map_find(&k->by_key, hash, has_key, new->key);
    if (old != NULL) {
        k->bytes -= page_bytes(old);
        map_remove(&k->by_key, hash, old);
        page_free(old);
    }
    map_add(&k->by_key, hash, new);
    k->bytes += page_bytes(new);
    (void)pthread_mutex_unlock(&k->lock);
}

static void keep(struct api_request *r, const struct api_answer *a, const char *key,
                 const struct changes *now)
{
    const struct page p = { .key = xstrdup(key),
                            .version = now->version,
                            .view = now->view,
                            .kinds = r->c->kinds_read,
                            .text = xmemdup(a->list.data, a->list.size),
                            .size = a->list.size };

    put(r->kept, xmemdup(&p, sizeof(p)));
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

int kept_answer(struct api_request *r, struct api_answer *a, api_handler *handler, struct err *e)
{
    const char *key = arena_printf(&r->c->arena, "%u%s", r->version, r->tail);
    struct changes now;
    int rc = confirm_changes(r->kept->confirm, r->c, r->asker, &now, e);

    if (rc == -ERR_UNSUPPORTED)
        return handler(r, a, e);
    if (rc < 0)
        return rc;
    if (find(r->kept, key, &now, a)) {
        a->status = 200;
        return 0;
    }
    r->c->at_least = now.version;
    r->c->kinds_read = 0;
    rc = handler(r, a, e);
    if (rc == 0 && a->status == 200 && (a->list.size > 0 || write_json(a) == 0) &&
        a->list.size < KEPT_BYTES_MAX / 4 && (r->c->kinds_read & 1u << SKEP__KIND__KIND_NONE) == 0)
        keep(r, a, key, &now);
    return rc;
}
