#include "agentd/images/core/policy.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/model/image_name.h"

/* ---- disks ---- */

/* Each limit is a share of the disk, but no more than a fixed amount: a large disk is not full with
 * many gigabytes free. */
enum {
    FULL_PERCENT = 5,
    FULL_MIB = 512,
    FULL_INODES = 10000,
    LOW_PERCENT = 10,
    LOW_MIB = 4096,
    LOW_INODES = 100000,
};

static bool is_short(uint64_t total, uint64_t free_now, uint64_t per_mille, uint64_t amount)
{
    return total > 0 &&
           free_now <= MIN((uint64_t)((double)total * (double)per_mille / 1000), amount);
}

enum disk_state disk_judge(const struct disk_space *s, bool was_full)
{
    const uint64_t tenths = was_full ? 15 : 10, mib = 1 << 20;

    if (is_short(s->bytes, s->bytes_free, FULL_PERCENT * tenths, FULL_MIB * mib * tenths / 10))
        return DISK_NO_BYTES;
    if (is_short(s->inodes, s->inodes_free, FULL_PERCENT * tenths, FULL_INODES * tenths / 10))
        return DISK_NO_INODES;
    if (is_short(s->bytes, s->bytes_free, LOW_PERCENT * UINT64_C(10), LOW_MIB * mib) ||
        is_short(s->inodes, s->inodes_free, LOW_PERCENT * UINT64_C(10), LOW_INODES))
        return DISK_LOW;
    return DISK_OK;
}

/* ---- lists of names ---- */

struct name {
    const char *text;
    size_t size;
};

/* Advances n, which begins as { list, 0 }, to the next name. */
static bool next_name(struct name *n)
{
    n->text += n->size;
    n->text += strspn(n->text, " ");
    n->size = strcspn(n->text, " ");
    return n->size > 0;
}

static bool is_tag(struct name n)
{
    return memchr(n.text, '@', n.size) == NULL;
}

static bool has_name(const char *list, struct name wanted)
{
    for (struct name n = { list, 0 }; next_name(&n);) {
        if (n.size == wanted.size && memcmp(n.text, wanted.text, n.size) == 0)
            return true;
    }
    return false;
}

/* Counts the tags, or the digests, of `names` that `known` lacks. */
static size_t count_new(const char *names, const char *known, bool tags)
{
    size_t count = 0;

    for (struct name n = { names, 0 }; next_name(&n);)
        count += is_tag(n) == tags && !has_name(known, n);
    return count;
}

/* ---- the agent's own images ---- */

static void remove_at(struct owned *o, size_t i)
{
    free(o->images[i].id);
    free(o->images[i].names);
    memmove(&o->images[i], &o->images[i + 1], (--o->count - i) * sizeof(*o->images));
    o->changed = true;
}

void owned_deinit(struct owned *o)
{
    while (o->count > 0)
        remove_at(o, o->count - 1);
    free(o->images);
    *o = (struct owned){ .count = 0 };
}

struct owned_image *owned_find(const struct owned *o, const char *id)
{
    for (size_t i = 0; i < o->count; i++) {
        if (strcmp(o->images[i].id, id) == 0)
            return &o->images[i];
    }
    return NULL;
}

void owned_forget(struct owned *o, const char *id)
{
    for (size_t i = 0; i < o->count; i++) {
        if (strcmp(o->images[i].id, id) == 0) {
            remove_at(o, i);
            return; /* id may have been the image's own */
        }
    }
}

void owned_add(struct owned *o, const char *id, const char *names, uint64_t pulled_ms)
{
    const struct owned_image *last = o->count > 0 ? &o->images[o->count - 1] : NULL;
    bool changed =
        o->changed || last == NULL || strcmp(last->id, id) != 0 || strcmp(last->names, names) != 0;

    owned_forget(o, id);
    if (o->count == OWNED_MAX)
        remove_at(o, 0);
    o->images = xrealloc_array(o->images, o->count + 1, sizeof(*o->images));
    o->images[o->count++] =
        (struct owned_image){ .id = xstrdup(id), .names = xstrdup(names), .pulled_ms = pulled_ms };
    o->changed = changed;
}

/* Tells whether a tag among the names was given by the agent, to an earlier image. */
static bool had_tag(const struct owned *o, const char *names)
{
    for (size_t i = 0; i < o->count; i++) {
        if (count_new(names, o->images[i].names, true) == 0)
            return true;
    }
    return false;
}

void owned_note_pull(struct owned *o, const struct owned_pull *p)
{
    const struct owned_image *known = owned_find(o, p->id);
    size_t new_tags = count_new(p->names, known != NULL ? known->names : "", true);
    bool tags_explained = new_tags == 0 || (new_tags == 1 && !p->by_digest &&
                                            (!p->was_present || had_tag(o, p->names)));

    if (!tags_explained)
        owned_forget(o, p->id);
    else if (known != NULL || p->downloaded)
        owned_add(o, p->id, p->names, p->ended_ms);
}

bool image_has_only_cluster_names(const char *names)
{
    for (struct name n = { names, 0 }; next_name(&n);) {
        if (strncmp(n.text, IMAGE_NAME_PREFIX, strlen(IMAGE_NAME_PREFIX)) != 0)
            return false;
    }
    /* A build has no record yet, so the leader would call it unneeded. */
    return names[0] != '\0' && strstr(names, IMAGE_NAME_OF_BUILDS) == NULL;
}

void owned_note_listed(struct owned *o, const char *id, const char *names, uint64_t now_ms)
{
    /* In a full list each new image would displace another, and all would stay fresh for ever. */
    if (o->count < OWNED_MAX && owned_find(o, id) == NULL && image_has_only_cluster_names(names))
        owned_add(o, id, names, now_ms);
}

void owned_note_event(struct owned *o, const char *action, const char *subject, uint64_t now_ms)
{
    static const char *const claims[] = { "load", "import", "tag", "create", "delete" };

    for (size_t i = 0; i < ARRAY_LEN(claims); i++) {
        if (strcmp(action, claims[i]) == 0)
            owned_forget(o, subject);
    }
    for (size_t i = 0; strcmp(action, "pull") == 0 && i < o->count; i++) {
        if (has_name(o->images[i].names, (struct name){ subject, strlen(subject) }))
            o->images[i].event_ms = now_ms;
    }
}

void owned_judge_events(struct owned *o, uint64_t now_ms)
{
    for (size_t i = o->count; i-- > 0;) {
        struct owned_image *image = &o->images[i];

        if (image->event_ms == 0 || now_ms < image->event_ms + OWNED_SAME_PULL_MS)
            continue;
        if (image->pulled_ms == 0 || image->event_ms > image->pulled_ms + OWNED_SAME_PULL_MS)
            remove_at(o, i);
        else
            image->event_ms = 0;
    }
}

static bool may_go(const struct owned_image *own, const struct engine_image *image, uint64_t now_ms)
{
    return !image->needed && own->event_ms == 0 &&
           (own->pulled_ms == 0 || now_ms >= own->pulled_ms + OWNED_FRESH_MS) &&
           (own->refused_ms == 0 || now_ms >= own->refused_ms + OWNED_REFUSED_MS) &&
           count_new(image->names, own->names, true) == 0 &&
           count_new(image->names, own->names, false) == 0;
}

const struct engine_image *owned_choose(const struct owned *o, const struct engine_image *images,
                                        size_t count, uint64_t now_ms)
{
    const struct engine_image *chosen = NULL;
    uint64_t refused_ms = UINT64_MAX;

    /* Images that the engine keeps refusing must not take all turns. */
    for (size_t i = 0; i < o->count; i++) {
        for (size_t k = 0; k < count && o->images[i].refused_ms < refused_ms; k++) {
            if (strcmp(images[k].id, o->images[i].id) == 0 &&
                may_go(&o->images[i], &images[k], now_ms)) {
                chosen = &images[k];
                refused_ms = o->images[i].refused_ms;
            }
        }
    }
    return chosen;
}

char *image_removal_name(const struct engine_image *image)
{
    struct name first = { image->names, 0 };

    if ((count_new(image->names, "", true) > 1 || count_new(image->names, "", false) > 1) &&
        next_name(&first))
        return xstrndup(first.text, first.size);
    return xstrdup(image->id);
}
