#include "managerd/health/core/timeline/bounds.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/text.h"

#define DAY_NS (TEXT_NS_PER_S * 24 * 3600)

enum {
    SHARE = 10,     /* what a sort has beyond so many entries gives way first */
    STEPS_MIN = 10, /* a time without entries counts for at most this part of their life */
};

struct pool {
    int64_t life_ns;
    size_t count, bytes; /* that are left */
    int64_t at_ns, age_ns;
};

struct item {
    const Skep__TimelineEntry *entry;
    struct pool *pool;
    int64_t rank, key, tie; /* the last two give the order */
    bool goes;
};

static int compare(const void *left, const void *right)
{
    const struct item *a = left, *b = right;

    if (a->key != b->key)
        return a->key < b->key ? -1 : 1;
    if (a->tie != b->tie)
        return a->tie < b->tie ? -1 : 1;
    return strcmp(a->entry->id, b->entry->id);
}

/* Takes the entries from the newest to the oldest. A long time without any may be a jump of the
 * clock, which must not make all before it expire. */
static bool has_expired(struct pool *p, const Skep__TimelineEntry *e)
{
    int64_t step_ns = MAX(p->at_ns - timeline_last_ns(e), 0);

    p->at_ns -= step_ns;
    p->age_ns += MIN(step_ns, p->life_ns / STEPS_MIN);
    return p->age_ns > p->life_ns && e->what->ended_at != 0;
}

static bool take_room(struct pool *p, const Skep__TimelineEntry *e)
{
    size_t bytes = message_measure(&e->base).packed;

    if (p->count == 0 || p->bytes < bytes)
        return false;
    p->count--;
    p->bytes -= bytes;
    return true;
}

size_t timeline_bound(struct timeline_entries all, int64_t now_ns, struct timeline_extent *extent)
{
    struct pool story = {
        .life_ns = 30 * DAY_NS, .count = 2000, .bytes = 3 << 19, .at_ns = now_ns
    };
    struct pool traffic = { .life_ns = DAY_NS, .count = 400, .bytes = 1 << 19, .at_ns = now_ns };
    struct item *items = xcalloc(all.count + 1, sizeof(*items)), *end = items + all.count;
    size_t kept = 0;

    for (size_t i = 0; i < all.count; i++)
        items[i].entry = all.at[i];
    qsort(items, all.count, sizeof(*items), compare);
    for (struct item *it = items; it < end; it++) {
        if (it > items && strncmp(it->entry->id, it[-1].entry->id, TIMELINE_SORT_CHARS) == 0)
            it->rank = it[-1].rank + 1;
        it->pool = it->entry->type == SKEP__TIMELINE_ENTRY__TYPE__TRAFFIC ? &traffic : &story;
        it->tie = -timeline_last_ns(it->entry);
    }
    qsort(items, all.count, sizeof(*items), compare); /* the newest first */
    for (struct item *it = items; it < end; it++) {
        it->goes = has_expired(it->pool, it->entry);
        if (it->goes && it->pool == &story)
            extent->begin_ns = MAX(extent->begin_ns, timeline_last_ns(it->entry));
        it->key = it->entry->what->ended_at == 0 ? 0 : MAX(it->rank + 1, (int64_t)SHARE);
    }
    qsort(items, all.count, sizeof(*items), compare); /* the best claim to room first */
    for (struct item *it = items; it < end; it++) {
        if (!it->goes && !take_room(it->pool, it->entry)) {
            it->goes = true;
            extent->dropped_ns = MAX(extent->dropped_ns, timeline_last_ns(it->entry));
        }
        kept += !it->goes;
        it->key = it->goes;
        it->tie = it->entry->what->started_at;
    }
    qsort(items, all.count, sizeof(*items), compare);
    for (size_t i = 0; i < all.count; i++)
        all.at[i] = items[i].entry;
    free(items);
    return kept;
}
