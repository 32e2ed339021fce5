#include "common/arena.h"

#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"

/* Blocks double, so that large uses take few of them. The first is small enough for malloc's
 * per-thread cache: most arenas live for one call. */
enum { BLOCK_BYTES_MIN = 992, BLOCK_BYTES_MAX = 1 << 18 };

struct arena_block {
    struct arena_block *next;
    size_t used, size;
    size_t before; /* the sizes of all older blocks */
    _Alignas(max_align_t) uint8_t data[];
};

void arena_deinit(struct arena *a)
{
    while (a->blocks != NULL) {
        struct arena_block *next = a->blocks->next;

        mem_wipe(a->blocks->data, a->blocks->used); /* the block may have held secrets */
        free(a->blocks);
        a->blocks = next;
    }
}

void arena_reset(struct arena *a)
{
    struct arena_block *kept = NULL;

    for (struct arena_block *b = a->blocks, *next; b != NULL; b = next) {
        next = b->next;
        if (kept == NULL || b->size > kept->size) {
            free(kept);
            kept = b;
        } else {
            free(b);
        }
    }
    if (kept != NULL) {
        memset(kept->data, 0, kept->used);
        kept->used = 0;
        kept->before = 0;
        kept->next = NULL;
    }
    a->blocks = kept;
}

size_t arena_size(const struct arena *a)
{
    return a->blocks != NULL ? a->blocks->before + a->blocks->size : 0;
}

void *arena_alloc(struct arena *a, size_t size)
{
    size_t need = (size + _Alignof(max_align_t) - 1) & ~(_Alignof(max_align_t) - 1);
    struct arena_block *b = a->blocks;

    if (b == NULL || b->size - b->used < need) {
        size_t grown = b == NULL ? BLOCK_BYTES_MIN : MIN(b->size * 2, (size_t)BLOCK_BYTES_MAX);
        size_t bytes = MAX(need, grown);

        b = xcalloc(1, sizeof(*b) + bytes);
        b->size = bytes;
        b->before = arena_size(a);
        b->next = a->blocks;
        a->blocks = b;
    }
    void *mem = b->data + b->used;
    b->used += need;
    return mem;
}

void *arena_array(struct arena *a, size_t count, size_t size)
{
    ASSERT(size > 0 && count <= SIZE_MAX / 2 / size);
    return arena_alloc(a, count * size);
}

void *arena_dup(struct arena *a, const void *mem, size_t size)
{
    void *copy = arena_alloc(a, size);

    if (size > 0)
        memcpy(copy, mem, size);
    return copy;
}

/* Precedes the arrays of arena_grow_list(). */
struct list_head {
    const void *mark;
    size_t capacity;
};
static const char list_mark;

/* Returns 0 for a list that arena_grow_list() has not made in this arena. */
static size_t list_capacity(const struct arena *a, const void *list)
{
    struct list_head head;

    for (const struct arena_block *b = a->blocks; b != NULL; b = b->next) {
        uintptr_t offset = (uintptr_t)list - (uintptr_t)b->data;

        if (offset >= sizeof(head) && offset < b->used) {
            memcpy(&head, b->data + offset - sizeof(head), sizeof(head));
            return head.mark == &list_mark ? head.capacity : 0;
        }
    }
    return 0;
}

void *arena_grow_list(struct arena *a, void *list, size_t count)
{
    /* An emptied list gets a new array, because its owner may still be reading the old one. */
    if (count > 0 && count < list_capacity(a, list))
        return list;
    size_t capacity = MAX(2 * count, (size_t)2);
    struct list_head *head = arena_alloc(a, sizeof(*head) + capacity * sizeof(void *));

    *head = (struct list_head){ &list_mark, capacity };
    if (count > 0)
        memcpy(head + 1, list, count * sizeof(void *));
    return head + 1;
}

char *arena_strdup(struct arena *a, const char *s)
{
    return arena_dup(a, s, strlen(s) + 1);
}

char *arena_printf(struct arena *a, const char *format, ...)
{
    char first[256]; /* most texts fit, and so are formatted only once */
    va_list args;
    va_start(args, format);
    int size = vsnprintf(first, sizeof(first), format, args);
    va_end(args);

    ASSERT(size >= 0);
    if ((size_t)size < sizeof(first))
        return arena_dup(a, first, (size_t)size + 1);
    char *text = arena_alloc(a, (size_t)size + 1);
    va_start(args, format);
    (void)vsnprintf(text, (size_t)size + 1, format, args);
    va_end(args);
    return text;
}
