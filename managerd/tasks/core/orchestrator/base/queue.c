/* Keeps the services and nodes that the orchestrator has to look at. */
#include <string.h>

#include "managerd/tasks/core/orchestrator/base/base.h"

static int watched_order(const struct tree_node *a, const struct tree_node *b)
{
    return strcmp(CONTAINER_OF(a, struct watched, by_id)->id,
                  CONTAINER_OF(b, struct watched, by_id)->id);
}

static int watched_key(const void *key, const struct tree_node *n)
{
    return strcmp(key, CONTAINER_OF(n, struct watched, by_id)->id);
}

static int due_order(const struct tree_node *a, const struct tree_node *b)
{
    return strcmp(CONTAINER_OF(a, struct watched, by_due)->id,
                  CONTAINER_OF(b, struct watched, by_due)->id);
}

static int due_key(const void *key, const struct tree_node *n)
{
    return strcmp(key, CONTAINER_OF(n, struct watched, by_due)->id);
}

static int touched_order(const struct tree_node *a, const struct tree_node *b)
{
    return strcmp(CONTAINER_OF(a, struct touched, by_id)->id,
                  CONTAINER_OF(b, struct touched, by_id)->id);
}

static int touched_key(const void *key, const struct tree_node *n)
{
    return strcmp(key, CONTAINER_OF(n, struct touched, by_id)->id);
}

void queue_set_due(struct orchestrator *o, struct watched *w)
{
    /* A sweep goes on, or frequent changes would keep it from ever reaching the last slots. */
    if (w->bookmark.missing > 0)
        w->bookmark = (struct bookmark){ 0 };
    w->sweep |= w->bookmark.slot != 0;
    queue_resume(o, w);
}

void queue_resume(struct orchestrator *o, struct watched *w)
{
    if (w->due)
        return;
    w->due = true;
    tree_insert(&o->due, &w->by_due, due_order);
}

void queue_set_done(struct orchestrator *o, struct watched *w)
{
    w->due = false;
    tree_remove(&o->due, &w->by_due);
}

struct watched *queue_find(const struct orchestrator *o, const char *service_id)
{
    struct tree_node *n = tree_find(&o->services, service_id, watched_key);

    return n != NULL ? CONTAINER_OF(n, struct watched, by_id) : NULL;
}

struct watched *queue_watch(struct orchestrator *o, const char *service_id)
{
    struct watched *w = queue_find(o, service_id);

    if (w == NULL) {
        w = xcalloc(1, sizeof(*w));
        copy_id(w->id, service_id);
        tree_insert(&o->services, &w->by_id, watched_order);
    }
    queue_set_due(o, w);
    return w;
}

void queue_forget(struct orchestrator *o, struct watched *w)
{
    if (w->due)
        queue_set_done(o, w);
    o->watching_count -= w->watching;
    timer_cancel(&o->timers, &w->timer);
    tree_remove(&o->services, &w->by_id);
    free(w);
}

struct watched *queue_next_due(const struct orchestrator *o)
{
    struct tree_node *n = tree_after(&o->due, o->turn, due_key);

    if (n == NULL)
        n = tree_first(&o->due);
    return n != NULL ? CONTAINER_OF(n, struct watched, by_due) : NULL;
}

void queue_touch_node(struct orchestrator *o, const char *node_id)
{
    struct tree_node *n = tree_find(&o->nodes, node_id, touched_key);

    if (n != NULL) {
        CONTAINER_OF(n, struct touched, by_id)->deferred = false;
        return;
    }
    struct touched *t = xcalloc(1, sizeof(*t));
    copy_id(t->id, node_id);
    tree_insert(&o->nodes, &t->by_id, touched_order);
}

void queue_forget_node(struct orchestrator *o, struct touched *t)
{
    tree_remove(&o->nodes, &t->by_id);
    free(t);
}
